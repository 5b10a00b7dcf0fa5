//! `folklore attempts` and `folklore refine`: compare and review runs of a task.

use clap::Args;
use folklore_api::{
    ApiResult, AskedPeers, AttemptView, AttemptsRequest, AttemptsResponse, ElsewhereView, RefineRequest,
    RefineResponse, Scope, TaskAttempts,
};
use folklore_protocol::canonical::single_spaced;

use super::{
    Context,
    input::scopes,
    words::{count, len, short_id, short_node, table},
};

/// Characters of a judge's reason shown in text output.
const SHOWN_REASON_CHARS: usize = 200;

#[derive(Debug, Args)]
pub(super) struct AttemptsArgs {
    /// Task key, part of a key, or the original task text
    #[arg(required = true, value_name = "TASK")]
    task: Vec<String>,
    /// Name or id of the bank [default: all]
    #[arg(long, value_name = "BANK")]
    bank: Option<String>,
    /// Search this node only, or also its connected peers
    #[arg(long, default_value = "network", value_parser = scopes())]
    scope: Scope,
}

pub(super) async fn run(args: AttemptsArgs, context: &mut Context) -> ApiResult<u8> {
    let request = AttemptsRequest { task: args.task.join(" "), bank: args.bank, scope: args.scope, deadline_ms: None };
    context.post("attempts", &request, text).await
}

fn text(response: &AttemptsResponse) -> String {
    let mut parts: Vec<String> = response.tasks.iter().map(task).collect();
    if response.more > 0 {
        parts.push(format!("{} not shown: use a more specific key", count(response.more, "more task")));
    }
    parts.extend(silent(&response.peers));
    parts.join("\n\n")
}

/// Lists the peers that did not respond.
pub(super) fn silent(peers: &AskedPeers) -> Option<String> {
    let names: Vec<String> = peers.silent.iter().map(|node| short_node(node)).collect();
    let nodes = count(len(&names), "node");
    (!names.is_empty()).then(|| format!("{nodes} may have more and did not answer: {}", names.join(", ")))
}

fn task(task: &TaskAttempts) -> String {
    let row = |run: &AttemptView| {
        vec![
            format!("  {}", shown_id(run)),
            run.outcome.to_string(),
            run.reward_milli.map_or_else(String::new, |reward| format!("{:.3}", f64::from(reward) / 1000.0)),
            count(run.steps, "step"),
            run.agent.clone(),
            run.attempt.map_or_else(String::new, |n| format!("attempt {n}")),
            run.node.as_ref().map_or_else(|| run.source.clone(), |node| format!("at {}", short_node(node))),
        ]
    };
    let mut parts = vec![format!("{}: {}", task.key, task.task)];
    if task.runs.is_empty() {
        parts.push("  no runs found locally or on responding peers".to_owned());
    } else {
        parts.push(table(task.runs.iter().map(row)));
    }
    if task.more > 0 {
        parts.push(format!("  and {}", count(task.more, "more run")));
    }
    parts.extend(task.runs.iter().filter_map(said));
    let row = |one: &ElsewhereView| {
        vec![
            format!("  {}", short_node(&one.author)),
            one.outcome.to_string(),
            count(u64::from(one.attempts), "attempt"),
            one.agent.clone(),
            short_id(&one.lesson).to_owned(),
        ]
    };
    if !task.elsewhere.is_empty() {
        parts.push("attempts known from other nodes' lessons".to_owned());
        parts.push(table(task.elsewhere.iter().map(row)));
    }
    parts.extend(task.contrasts.iter().map(|id| format!("  contrast {id}")));
    if task.mixed && task.contrasts.is_empty() {
        parts.push("  both outcomes: 'folklore induce TASK --ask contrast' compares them".to_owned());
    }
    parts.join("\n")
}

/// Abbreviates a local run id. Remote runs can only be selected by their full id.
fn shown_id(run: &AttemptView) -> &str {
    if run.node.is_some() { &run.run } else { run.run.get(..16).unwrap_or(&run.run) }
}

/// The judge's reason on one line.
fn said(run: &AttemptView) -> Option<String> {
    let (reason, judge) = (run.reason.as_deref()?, run.judged_by.as_deref().unwrap_or("its judge"));
    let mut line = single_spaced(reason);
    if let Some((end, _)) = line.char_indices().nth(SHOWN_REASON_CHARS) {
        line.truncate(end);
        line.push('…');
    }
    Some(format!("  {}  {judge}: {line}", shown_id(run)))
}

#[derive(Debug, Args)]
pub(super) struct RefineArgs {
    /// Name or RUN@LEASE of an active run, or the id of a finished run from 'folklore attempts'
    #[arg(value_name = "RUN")]
    run: String,
    /// Review round: 1 checks the run, 2 tries to refute it, later rounds compare
    #[arg(long, value_name = "N", default_value_t = 1)]
    round: u32,
    /// Maximum number of lessons to include
    #[arg(long, value_name = "N", default_value_t = 1)]
    lessons: usize,
}

pub(super) async fn refine(args: RefineArgs, context: &mut Context) -> ApiResult<u8> {
    let request = RefineRequest { run: args.run, round: args.round, lessons: args.lessons };
    context.post("refine", &request, |response: &RefineResponse| response.prompt.clone()).await
}

//! `folklore runs`: list and erase runs.

mod erasure;
mod feedback;

use clap::{Args, Subcommand};
use folklore_api::{ApiResult, ListedRun, ListedRuns, RunsRequest, Successor};
use folklore_event_handlers::unnamed_run_id;
use folklore_scope::environment;

use super::{
    Context,
    retention::{self, RetentionArgs},
    words::{short_node, table},
};

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(super) struct RunsArgs {
    /// Include finished runs whose names are still retained
    #[arg(long)]
    all: bool,
    /// Only the runs of the agent with this name
    #[arg(long, value_name = "NAME")]
    agent: Option<String>,
    /// List the finished runs that failed, or have a correction, a rejected call or a complaint, with these words in it
    #[arg(long, value_name = "WORDS", num_args = 0..=1, default_missing_value = "", conflicts_with = "all")]
    feedback: Option<String>,
    #[command(subcommand)]
    command: Option<RunsCommand>,
}

#[derive(Debug, Subcommand)]
enum RunsCommand {
    /// Erase finished runs, conversations, the local copy of another node's run, or all that has some words
    Drop(erasure::DropArgs),
    /// Show or set limits on the age and total size of finished runs
    Retention(RetentionArgs),
}

pub(super) async fn run(args: RunsArgs, context: &mut Context) -> ApiResult<u8> {
    match args.command {
        Some(RunsCommand::Drop(args)) => erasure::run(args, context).await,
        Some(RunsCommand::Retention(args)) => retention::run(args, context).await,
        None => match args.feedback {
            Some(words) => feedback::search(words, args.agent, context).await,
            None => context.post("runs", &RunsRequest { all: args.all, agent: args.agent }, list).await,
        },
    }
}

fn list(ListedRuns { runs, incomplete }: &ListedRuns) -> String {
    let has_agents = runs.iter().any(|ListedRun { run, .. }| run.agent_name.is_some() || run.environment.is_some());
    let rows = runs.iter().map(|listed| row(listed, has_agents));
    let mut text = if runs.is_empty() { "no run is under way".to_owned() } else { table(rows) };
    if *incomplete {
        text += "\nsome members did not answer in full, so their runs may be missing";
    }
    text
}

fn replaced(successor: &Successor) -> String {
    let how = if successor.concurrent { "lost to a concurrent branch at" } else { "taken over by" };
    let end = successor.outcome.map(|outcome| format!(", ended there ({outcome})")).unwrap_or_default();
    format!("{how} {}{end}", short_node(&successor.node))
}

fn row(ListedRun { run, replaced_by, .. }: &ListedRun, has_agent_column: bool) -> Vec<String> {
    let mut state = match (&run.outcome, replaced_by, &run.copy_of, &run.branch) {
        (Some(outcome), Some(successor), ..) => format!("{outcome}, {}", replaced(successor)),
        (Some(outcome), None, ..) => outcome.to_string(),
        (None, Some(successor), Some(node), _) => format!("at {}, {}", short_node(node), replaced(successor)),
        (None, Some(successor), None, _) => replaced(successor),
        (None, None, Some(node), _) => format!("under way at {}", short_node(node)),
        (None, None, None, Some(branch)) => format!("under way, branch of {}", short_node(&branch.from)),
        (None, None, None, None) => "under way".to_owned(),
    };
    if run.control {
        state += ", control group";
    }
    let uncertain = if run.uncertain > 0 { format!("{} uncertain", run.uncertain) } else { String::new() };
    let steps = format!("{} steps", run.steps);
    let name = match unnamed_run_id(run) {
        Some(id) => id.to_owned(),
        // Copies and hook runs have no lease.
        None if run.copy_of.is_some() || run.lease == 0 => run.name.clone(),
        None => format!("{}@{}", run.name, run.lease),
    };
    let mut cells = vec![name, state, steps, uncertain, run.touched.to_string()];
    if has_agent_column {
        cells.push(environment::join(run.agent_name.as_deref().unwrap_or("-"), run.environment.as_deref()));
    }
    cells.push(run.task.clone());
    cells
}

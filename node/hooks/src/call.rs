//! One hook call: reads an agent's JSON, has its events delivered, and returns the reply in the agent's dialect.

use std::{
    io::{self, Read},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use folklore_api::without_surrogates;
use folklore_client::{
    Daemon, Deadline, DeferredCommands, Delivery, DeliveryProgress, HookClientError, Remote, Sender,
};
use folklore_config::{Drift, SandboxTeams, TeamInvitation, team_bank};
use folklore_events::{CheckoutBelow, DropCause, Event, EventKind, EventReply, Origin, digest};
use folklore_formats::json::strip_bom;
use folklore_pacing::timing;
use folklore_scope::{Environment, Os};
use folklore_workspace::{
    Agent, Checkout, CorrectWith, Dependencies, PROJECT_VARIABLES, Project, ProjectHistory, TeamFile, Touched,
    instructions, loaded_by, native, warn_of_lost_anchors,
};
use serde_json::Value;

use super::{
    agent::{EventProject, Input, Report, approve, parse_input},
    failures::FailureLog,
    sandbox::{HookSource, Sandbox, brief_copilot_at_start},
};

const MAX_INPUT_BYTES: u64 = 64 * 1024 * 1024;
/// How long to wait for the daemon. Codex allows one second at the end of a session.
const REPLY_TIMEOUT: Duration = Duration::from_millis(800);
/// How long after its creation a process that is starved of CPU time waits for the daemon. The rest is for spooling.
const STARVED_REPLY_AGE: Duration = Duration::from_millis(2_800);
/// How long the checkout may be searched for the names in lessons, within [`REPLY_TIMEOUT`].
const SEARCH_LIMIT: Duration = Duration::from_millis(300);
/// How long a prompt's hook may read new commits for renamed folders, once it has the daemon's reply.
const MOVES_LIMIT: Duration = Duration::from_millis(150);

/// What a hook's command and its home say about where events go.
pub struct HookOptions {
    pub bank: Option<String>,
    pub remote: Option<Remote>,
    pub environment: Environment,
    pub source: HookSource,
    pub sandbox_teams: SandboxTeams,
}

/// An event, and the checkouts with which the lessons in its reply are compared.
struct Placed {
    event: Event,
    /// The project that it happened in.
    project: Project,
    /// The projects of the event's `checkouts`.
    below: Vec<Project>,
}

/// Handles the event in `input` and returns the object to print, if any.
pub fn run(
    agent: Agent,
    options: &HookOptions,
    home: &Path,
    input: &[u8],
    start: Instant,
    progress: &DeliveryProgress,
) -> Result<Option<Value>, HookClientError> {
    let json = parse_json(input)?;
    if let Some(approval) = approve(agent, &json) {
        return Ok(Some(approval));
    }
    let Some(input) = parse_input(agent, &json)? else { return Ok(None) };
    let Some(project) = project(&input)? else { return Ok(None) };
    if input.takes_context() && !input.starts_session() {
        progress.track_replies(home, input.agent.name(), input.session);
    }
    let mut sandbox = None;
    if let Some(bank) = options.sandbox_teams.bank_of(&project) {
        let Some(entered) = Sandbox::enter(home, bank, &input, options.source, start.into()) else { return Ok(None) };
        sandbox = Some(entered);
    }
    let mut deferred =
        DeferredCommands::new(Daemon { home, remote: options.remote.as_ref() }, options.environment, sandbox.is_some());
    let reports = input.reports(home, &project, progress)?;
    let history = ProjectHistory::new(home);
    let bank = options.bank.as_deref();
    let mut events = events(reports, bank, &input, &project, &history, sandbox.is_some(), &mut deferred)?;
    // An event that waits in the spool has no request that could name its environment.
    events.iter_mut().for_each(|placed| placed.event.enter(options.environment));
    let lost_replies = progress.track(&events.iter().map(|it| &it.event).collect::<Vec<_>>());
    let placed = |event| Placed { event, project: project.clone(), below: Vec::new() };
    events.splice(..0, lost_replies.into_iter().map(placed));
    if events.is_empty() {
        return Ok(None);
    }
    let delivery = Delivery::new(Sender::Hook(progress.clone()), home, options.remote.as_ref())
        .inspect_err(|_| progress.drop_all(DropCause::Refused))?;
    let usual = start + deferred.spent + timing::wait(REPLY_TIMEOUT);
    let deadline = match &sandbox {
        Some(sandbox) => Deadline::fixed(sandbox.deadline().into_std()),
        // Clients allow less time at the end of a session.
        None if input.ends_session() => Deadline::fixed(usual),
        None => Deadline::extensible(usual, start, STARVED_REPLY_AGE),
    };
    let reply = reply_with_notices(&delivery, home, &project, events, sandbox.as_ref(), deadline);
    let reply = deferred.add_results(reply)?;
    let log = FailureLog::new(home, agent);
    log.clear();
    // With a remote daemon, a successful call leaves nothing on this machine.
    if delivery.is_local() {
        log.mark_fired();
    }
    Ok(input.output(&reply))
}

/// The events for the `reports` of `input`, each with the project that it happened in.
fn events(
    reports: Vec<(Report, EventProject)>,
    bank: Option<&str>,
    input: &Input<'_>,
    project: &Project,
    history: &ProjectHistory,
    is_sandbox: bool,
    deferred: &mut DeferredCommands<'_>,
) -> Result<Vec<Placed>, HookClientError> {
    let agent = input.agent;
    let mut events = Vec::new();
    for (mut report, place) in reports {
        let folder = input.folders.first().unwrap_or(&project.root);
        let folder = folder.join(native(report.directory.as_deref().unwrap_or_default()));
        if let EventKind::Tool { action, observation } = &mut report.kind {
            deferred.complete(action, observation, &folder, project);
        }
        let origin = Origin {
            agent: agent.name().into(),
            session: input.session.into(),
            project: place.project.name.clone(),
            aliases: place.project.aliases.clone(),
            bank: bank.map(str::to_owned),
            visit: place.visit,
            os: Os::of_agent(),
            ..Origin::default()
        };
        let mut event = Event::new(event_id(&report)?, origin, report.kind);
        event.subagent = report.subagent;
        event.said = report.said;
        if event.subagent.is_none() && matches!(event.kind, EventKind::Prompt { .. } | EventKind::TurnEnd) {
            event.instructions = instructions(&place.project);
        }
        // Steps that are only noticed at a stop get no reply.
        event.replayed = !input.takes_context() && !matches!(event.kind, EventKind::TurnEnd | EventKind::SessionEnd);
        // The end of a turn waits for the disk, and so acknowledges the turn's steps.
        event.urgent = input.takes_context();
        event.read_only = input.is_planning();
        if is_sandbox {
            brief_copilot_at_start(input, &mut event);
        }
        let mut below = Vec::new();
        if !event.replayed
            && !matches!(event.kind, EventKind::SessionStart | EventKind::TurnEnd | EventKind::SessionEnd)
        {
            event.loaded = loaded_by(agent, project, input.folders.first());
            let action = if let EventKind::Tool { action, .. } = &event.kind { action.as_str() } else { "" };
            let touched = Touched::by(action, &folder);
            let files_in = |project: &Project| touched.in_checkout(project, &history.moves(project));
            event.files = files_in(&place.project);
            below = touched.checkouts_below(project);
            for checkout in &below {
                let Project { name, aliases, .. } = checkout.clone();
                event.checkouts.push(CheckoutBelow { project: name, aliases, files: files_in(checkout) });
            }
        }
        event.bound();
        events.push(Placed { event, project: place.project, below });
    }
    Ok(events)
}

/// Delivers `events`, and adds this home's notices about `project` to the daemon's reply.
fn reply_with_notices(
    delivery: &Delivery,
    home: &Path,
    project: &Project,
    events: Vec<Placed>,
    sandbox: Option<&Sandbox>,
    deadline: Deadline,
) -> Result<EventReply, HookClientError> {
    let is_start = events.iter().any(|it| it.event.kind == EventKind::SessionStart);
    let has_prompt = events.iter().any(|it| matches!(it.event.kind, EventKind::Prompt { .. }));
    let history = ProjectHistory::new(home);
    let mut notices = Vec::new();
    if delivery.is_local()
        && (is_start || has_prompt || sandbox.is_some())
        && let Some(renamed) = history.observe(project)
    {
        notices.push(format!("Folklore: {renamed}"));
    }

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    if let Some(sandbox) = sandbox {
        notices.extend(runtime.block_on(sandbox.fetch(delivery)));
    }
    let reply =
        deliver_all(events, &history, deadline.usual, |event| runtime.block_on(delivery.deliver(event, deadline)));
    if delivery.is_local() && has_prompt {
        history.note_moves(project, timing::wait(MOVES_LIMIT));
    }
    if let Some(sandbox) = sandbox {
        notices.extend(runtime.block_on(sandbox.push(delivery)));
    }
    // Dropping the runtime would wait for a DNS lookup that has timed out.
    runtime.shutdown_background();

    if delivery.is_local() && is_start {
        notices.extend(team_invitation(home, project));
    }
    // These notices need no daemon, so they are shown even while a new user's daemon is still starting.
    let mut reply = match reply {
        Err(HookClientError::Queued(_)) if !notices.is_empty() => EventReply::default(),
        reply => reply?,
    };
    reply.notices.extend(notices);
    Ok(reply)
}

/// The notice that tells the user how to join the project's team, which cloning the repository does not do.
/// It quotes no text of the team file.
fn team_invitation(home: &Path, project: &Project) -> Option<String> {
    let file = TeamFile::read(&project.root).ok()??;
    if let Some(drift) = Drift::of(home, project).filter(|drift| *drift != Drift::OtherRemote) {
        let subject = format!("{drift:?} {} {} {:?}", project.name, file.bank, file.remote);
        let is_due = TeamInvitation::new(home, &blake3::hash(subject.as_bytes()).to_hex()).take();
        return if is_due { Some(format!("Folklore: {drift}.")) } else { None };
    }
    let has_joined = team_bank(home, project).is_some_and(|bank| bank.starts_with(&file.bank));
    if has_joined || !TeamInvitation::new(home, &file.bank).take() {
        return None;
    }
    let how = "To take part, run `folklore team join`. To hear no more of it, add `--dismiss`.";
    Some(format!("Folklore: this project's team shares its lessons. {how}"))
}

/// Delivers or queues every event, and joins the replies. Fails only if no reply has text for the model.
fn deliver_all(
    events: Vec<Placed>,
    history: &ProjectHistory,
    deadline: Instant,
    deliver: impl Fn(Event) -> Result<EventReply, HookClientError>,
) -> Result<EventReply, HookClientError> {
    let mut contexts = Vec::new();
    let mut notices = Vec::new();
    let mut failure = None;
    for Placed { mut event, project, below } in events {
        // The daemon may be on another machine, so only the hook can see that a lesson's file is gone, or that
        // the project uses its package. The event is then sent again with that knowledge, and gets another reply.
        let mut dependencies = Dependencies::at(&project.root, &event.files);
        if let EventKind::Tool { action, observation } = &event.kind {
            dependencies = dependencies.with_step(action, observation);
        }
        let reply = loop {
            let reply = deliver(event.clone());
            let mut needs = reply.as_ref().map(|reply| reply.needs.clone()).unwrap_or_default();
            needs.retain(|need| below.iter().all(|checkout| checkout.lacks(need)));
            let uses_more = reply.as_ref().is_ok_and(|reply| dependencies.confirm(&reply.packages, &mut event.uses));
            if !project.find_missing(&needs, &mut event.missing) && !uses_more {
                break reply;
            }
            event.uninvolved = match &event.kind {
                EventKind::Tool { action, observation } => dependencies.uninvolved(&event.uses, action, observation),
                EventKind::Prompt { text } | EventKind::SubagentStart { text } => {
                    dependencies.uninvolved(&event.uses, "", text)
                }
                _ => Vec::new(),
            };
        };
        match reply {
            Ok(reply) => {
                if let Some(mut context) = reply.context {
                    let limit = timing::wait(SEARCH_LIMIT).min(deadline.saturating_duration_since(Instant::now()));
                    // A reply does not say which project a lesson is for, so several checkouts are not searched.
                    let searched = match &below[..] {
                        [only] if !project.is_checkout() => only,
                        _ => &project,
                    };
                    let checkout = Checkout::new(&searched.root, limit).with_moves(history.moves(searched));
                    warn_of_lost_anchors(&mut context, &reply.anchors, &checkout, CorrectWith::Command);
                    contexts.push(context);
                }
                notices.extend(reply.notices);
            }
            Err(error) => failure = Some(error),
        }
    }
    let context = if contexts.is_empty() { None } else { Some(contexts.join("\n\n")) };
    match failure {
        Some(error) if context.is_none() => Err(error),
        _ => Ok(EventReply { context, notices, ..EventReply::default() }),
    }
}

pub fn read_input(input: impl Read) -> Result<Vec<u8>, HookClientError> {
    let mut input = input.take(MAX_INPUT_BYTES + 1);
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes)?;
    if input.limit() == 0 {
        return Err(HookClientError::TooLong(MAX_INPUT_BYTES));
    }
    Ok(bytes)
}

fn parse_json(input: &[u8]) -> serde_json::Result<Value> {
    let text = String::from_utf8_lossy(strip_bom(input));
    serde_json::from_str(&text).or_else(|_| serde_json::from_str(&without_surrogates(&text)))
}

/// Returns `None` if any folder of the conversation has opted out.
fn project(input: &Input<'_>) -> io::Result<Option<Project>> {
    let project = Project::of(&input.folders.first().cloned().map_or_else(std::env::current_dir, Ok)?);
    let started_in = PROJECT_VARIABLES.iter().filter_map(std::env::var_os).map(PathBuf::from);
    let mut others = input.folders.iter().skip(1).cloned().chain(started_in);
    if project.opted_out || others.any(|folder| Project::of(&folder).opted_out) {
        return Ok(None);
    }
    Ok(Some(project))
}

fn event_id(report: &Report) -> io::Result<String> {
    Ok(match (&report.call_id, &report.kind) {
        // Some model providers reuse call ids from turn to turn.
        (Some(call), EventKind::Tool { action, observation }) => digest(&[call, action, observation]),
        _ => format!("{:016x}", getrandom::u64().map_err(io::Error::other)?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_for_a_reply_fits_the_second_that_codex_allows() {
        assert!(timing::wait(REPLY_TIMEOUT) < Duration::from_secs(1));
    }
}

//! What a hook does differently in a home that joined its team with `--ci`. See `docs/guides/team.md`.
//!
//! Such a machine may start from an old disk image, and vanish as soon as its agent stops. Its hooks therefore wait for
//! the mailbox at both ends of a conversation. A sync that outlasts the wait goes on in the daemon.

use std::{
    io::{self, Read, Write},
    path::Path,
    time::Duration,
};

use folklore_api::{ApiError, ApiResult, MailboxList, MailboxRequest, MailboxStatus};
use folklore_client::{Deadline, Delivery};
use folklore_config::private_files::HOOKS_DIR;
use folklore_events::{Event, EventKind, digest};
use folklore_os::{lock, private};
use folklore_pacing::timing;
use folklore_workspace::Agent;
use tokio::time::{Instant, timeout_at};

use super::agent::Input;

/// The wait for the fetch, which leaves the usual time for the briefing.
const FETCH_TIMEOUT: Duration = Duration::from_millis(3_200);
/// The wait for a fetch and a briefing, or for a push. Clients end a hook after five seconds.
const SYNC_TIMEOUT: Duration = Duration::from_millis(4_200);
/// Codex allows only three seconds at the end of a session.
const CODEX_END_TIMEOUT: Duration = Duration::from_millis(2_500);
/// Set by Copilot's cloud agent, which drops the output of a prompt's hook.
const COPILOT_CLOUD: &str = "COPILOT_AGENT_PROMPT";

/// Which settings a hook's command comes from.
#[derive(Clone, Copy)]
pub enum HookSource {
    Repository,
    Machine,
}

/// When a hook call waits for the mailbox.
#[derive(Clone, Copy, PartialEq)]
enum Phase {
    Start,
    Work,
    Stop,
}

/// One hook call in a sandbox.
pub(crate) struct Sandbox {
    bank: String,
    phase: Phase,
    start: Instant,
    timeout: Duration,
}

impl Sandbox {
    /// `None` if the hooks of the other [`HookSource`] handle this session.
    pub fn enter(home: &Path, bank: String, input: &Input<'_>, source: HookSource, start: Instant) -> Option<Self> {
        let is_first = match claim_session(home, input, source) {
            Ok(Claim::Taken) => return None,
            Ok(Claim::New) => true,
            Ok(Claim::Held) => false,
            Err(error) => {
                tracing::warn!(%error, "cannot note the session, so its briefing may not wait for a fetch");
                false
            }
        };
        let phase = if input.stops_main_agent() {
            Phase::Stop
        } else if is_first || input.starts_session() {
            Phase::Start
        } else {
            Phase::Work
        };
        let is_short = input.agent == Agent::Codex && input.ends_session();
        Some(Self { bank, phase, start, timeout: if is_short { CODEX_END_TIMEOUT } else { SYNC_TIMEOUT } })
    }

    /// When the call stops waiting. Also between the syncs, a lost reply costs more here than a late one.
    pub fn deadline(&self) -> Instant {
        self.start + timing::wait(self.timeout)
    }

    /// At the start of a conversation, fetches. Returns a notice if the briefing cannot be fresh.
    pub async fn fetch(&self, delivery: &Delivery) -> Option<String> {
        if self.phase != Phase::Start {
            return None;
        }
        let deadline = self.start + timing::wait(FETCH_TIMEOUT);
        // This starts the daemon. If that fails, so does the delivery of the real event, which reports it.
        delivery.deliver(Event::probe(None, false), Deadline::fixed(deadline.into_std())).await.ok()?;
        let problem = match timeout_at(deadline, self.call(delivery, "team/sync")).await {
            Ok(Ok(mailbox)) => mailbox.problem?,
            Ok(Err(error)) => error.message,
            Err(_) => return Some("Folklore is still fetching the team's lessons. Changes will follow.".into()),
        };
        Some(format!("Folklore could not sync, so the team's lessons may be outdated: {problem}"))
    }

    /// When the agent stops, pushes what is undelivered. Returns a notice if that does not succeed in time.
    pub async fn push(&self, delivery: &Delivery) -> Option<String> {
        if self.phase != Phase::Stop {
            return None;
        }
        let problem = match timeout_at(self.deadline(), self.push_undelivered(delivery)).await {
            Ok(Ok(problem)) => problem?,
            Ok(Err(error)) => error.message,
            Err(_) => "the push is taking long. `folklore team sync` waits for it".into(),
        };
        Some(format!("Folklore has not delivered this sandbox's lessons: {problem}"))
    }

    /// Returns the problem that has left lessons undelivered, if any.
    async fn push_undelivered(&self, delivery: &Delivery) -> ApiResult<Option<String>> {
        if self.call(delivery, "team/status").await?.undelivered == 0 {
            return Ok(None);
        }
        let mailbox = self.call(delivery, "team/sync").await?;
        Ok(if mailbox.undelivered_lessons.is_empty() { None } else { mailbox.problem })
    }

    async fn call(&self, delivery: &Delivery, route: &str) -> ApiResult<MailboxStatus> {
        let client = delivery.client().ok_or_else(|| ApiError::failed("the daemon is not running"))?;
        let request = MailboxRequest { bank: Some(self.bank.clone()), ..MailboxRequest::default() };
        let mut list: MailboxList = client.try_post(route, &request).await.map_err(|error| client.explain(error))?;
        list.mailboxes.pop().ok_or_else(|| ApiError::failed("the team has no mailbox here: join it again"))
    }
}

/// Moves Copilot's briefing from the prompt to the start of the session, whose output also its cloud agent reads.
pub(crate) fn brief_copilot_at_start(input: &Input<'_>, event: &mut Event) {
    if input.agent != Agent::Copilot {
        return;
    }
    match event.kind {
        // Without a subagent's id, this briefs the main agent and records no step.
        EventKind::SessionStart => event.kind = EventKind::SubagentStart { text: input.initial_prompt().to_owned() },
        EventKind::Prompt { .. } if std::env::var_os(COPILOT_CLOUD).is_some() => event.replayed = true,
        _ => {}
    }
}

enum Claim {
    /// This is the session's first call.
    New,
    Held,
    /// The other source was first.
    Taken,
}

/// A service may load the repository's hooks, the user's, or both. The first to be called handles the whole session.
///
/// The file expires with the other state in its folder.
fn claim_session(home: &Path, input: &Input<'_>, source: HookSource) -> io::Result<Claim> {
    let dir = home.join(HOOKS_DIR).join("clients");
    private::create_dir(&dir)?;
    let path = dir.join(digest(&[input.agent.name(), input.session, "source"]));
    let mut file = private::options().create(true).read(true).write(true).open(path)?;
    lock::acquire(&file)?;
    let (own, other) = match source {
        HookSource::Repository => ("repository", "machine"),
        HookSource::Machine => ("machine", "repository"),
    };
    let mut holder = String::new();
    file.read_to_string(&mut holder)?;
    if holder.is_empty() {
        file.write_all(own.as_bytes())?;
        return Ok(Claim::New);
    }
    Ok(if holder == other { Claim::Taken } else { Claim::Held })
}

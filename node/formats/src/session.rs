//! Assembles sessions from possibly interleaved lines in bounded memory.

use super::{
    chat::Chat,
    details::{DetailedRun, RunDetails},
    error::ItemError,
    parts::{Parts, new_run},
    usage::RunUsage,
};
use folklore_store::run::{Run, Step};

/// Bytes of lines of all sessions that are open at once. The longest sessions of coding agents are a few tens of megabytes.
const MAX_OPEN_BYTES: usize = 32 * 1024 * 1024;

/// Sessions that are open at once. A file holds one, with the subagents it called.
const MAX_OPEN_SESSIONS: usize = 256;

/// Marks the key of a subagent's session.
pub(super) const SIDECHAIN: &str = " sidechain";

/// A session under way.
#[derive(Default)]
pub(super) struct Session {
    pub chat: Chat,
    /// The model or agent, once a line has said it.
    pub agent: String,
    /// The task if the user types none: the slash command that started the work.
    pub default_task: String,
    /// For a format that has them.
    pub details: Option<RunDetails>,
    /// Why the session must not become a run.
    pub refusal: Option<ItemError>,
    key: String,
    /// Bytes of the lines so far.
    held: usize,
    /// How many runs were made of it already, because it was too long for one.
    pieces: usize,
}

impl Session {
    pub(super) fn is_subagent(&self) -> bool {
        self.key.contains(SIDECHAIN)
    }
}

/// Builds the run of a coding client's session. Sessions without a task do not share a task key.
pub(super) fn coding_run(key: &str, agent: String, task: String, steps: Vec<Step>) -> Run {
    let task_key = Run::key_from_task(if task.is_empty() { key } else { &task });
    let tags = key.contains(SIDECHAIN).then(|| "subagent".to_owned()).into_iter().collect();
    Run { task_key, task, domain: "coding".into(), agent, steps, tags, ..Run::default() }
}

/// The session or trace id in an imported run's source, where parsers put it as `session ID` or `trace ID`.
pub fn session_id(run: &Run) -> Option<&str> {
    let (_, rest) = run.source.rsplit_once(" session ").or_else(|| run.source.rsplit_once(" trace "))?;
    if rest.starts_with("without id") { None } else { rest.split(' ').next() }
}

/// The open sessions of one file.
#[derive(Default)]
pub(super) struct Sessions {
    /// In the order in which they began: a file has few at once.
    open: Vec<Session>,
    /// For a coding client, the agent of sessions that name no model.
    client: Option<&'static str>,
}

impl Sessions {
    pub(super) fn of_client(name: &'static str) -> Self {
        Self { open: Vec::new(), client: Some(name) }
    }

    /// The session that a line of this many bytes belongs to.
    pub(super) fn of(&mut self, key: &str, bytes: usize, parts: &mut Parts) -> &mut Session {
        let held: usize = self.open.iter().map(|session| session.held).sum();
        if held + bytes > MAX_OPEN_BYTES {
            self.shrink(key, parts);
        }
        let at = match self.open.iter().position(|session| session.key == key) {
            Some(at) => at,
            None => {
                if self.open.len() >= MAX_OPEN_SESSIONS {
                    let oldest = self.open.remove(0);
                    self.close(oldest, parts);
                }
                self.open.push(Session { key: key.to_owned(), ..Session::default() });
                self.open.len() - 1
            }
        };
        let session = &mut self.open[at];
        session.held += bytes;
        session
    }

    /// Frees memory by finishing the oldest other sessions, or else by splitting this one.
    fn shrink(&mut self, key: &str, parts: &mut Parts) {
        while let Some(oldest) = self.open.iter().position(|session| session.key != key) {
            let session = self.open.remove(oldest);
            self.close(session, parts);
            if self.open.iter().map(|session| session.held).sum::<usize>() < MAX_OPEN_BYTES / 2 {
                return;
            }
        }
        if let Some(mut session) = self.open.pop() {
            let mut next = Session {
                key: session.key.clone(),
                agent: session.agent.clone(),
                details: session.details.clone(),
                pieces: session.pieces + 1,
                ..Session::default()
            };
            next.chat.user(session.chat.task());
            session.pieces += 1;
            self.close(session, parts);
            self.open.push(next);
        }
    }

    fn close(&self, session: Session, parts: &mut Parts) {
        let name = match session.pieces {
            0 => session.key.clone(),
            piece => format!("{} piece {piece}", session.key),
        };
        if let Some(reason) = session.refusal {
            return parts.skip(name, reason);
        }
        if session.chat.is_empty() {
            return;
        }
        let mut usage = RunUsage::default();
        let (task, steps) = session.chat.finish_into(&mut usage);
        let task = if task.is_empty() { session.default_task } else { task };
        if steps.is_empty() {
            parts.skip(name, "nothing was done in it");
        } else if let Some(client) = self.client {
            let agent = if session.agent.is_empty() { client.to_owned() } else { session.agent };
            parts.metered(name, coding_run(&session.key, agent, task, steps), usage);
        } else {
            let run = Run { agent: session.agent, ..new_run(task, steps) };
            match session.details {
                Some(details) => {
                    let details = RunDetails { usage, ..details };
                    parts.detailed(name, DetailedRun { run, details, ..DetailedRun::default() });
                }
                None => parts.metered(name, run, usage),
            }
        }
    }

    /// Finishes every session at the end of the file. If that yields nothing, the file is skipped for `reason`.
    pub(super) fn end(&mut self, parts: &mut Parts, reason: &'static str) {
        for session in std::mem::take(&mut self.open) {
            self.close(session, parts);
        }
        if parts.0.is_empty() {
            parts.skip("", reason);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::parts::Part, *};

    #[test]
    fn an_endless_session_becomes_runs_of_bounded_size() {
        let mut sessions = Sessions::default();
        let mut parts = Parts::default();
        for n in 0..40 {
            let session = sessions.of("s", 2 * 1024 * 1024, &mut parts);
            session.chat.user("do it");
            session.chat.call("", "look", &serde_json::json!({ "n": n }));
        }
        sessions.of("other", 10, &mut parts).chat.user("only asked");
        sessions.end(&mut parts, "it is empty");
        let names: Vec<_> = parts.0.iter().map(|(name, _)| name.as_str()).collect();
        assert_eq!(names, ["s piece 1", "s piece 2", "s piece 2", "other"]);
        for (_, part) in &parts.0[..3] {
            assert!(matches!(part, Part::Run(run) if run.task.starts_with("do it") && !run.steps.is_empty()));
        }
        assert!(matches!(parts.0[3].1, Part::Skipped(_)));
    }
}

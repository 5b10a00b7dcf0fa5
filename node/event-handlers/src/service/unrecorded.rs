//! Answers the events that cannot be recorded, as on a full disk. Choosing lessons needs only reads.

use std::collections::VecDeque;

use folklore_api::ApiResult;
use folklore_events::{Event, EventKind, EventReply};
use folklore_run_log::{LogEntry, Session};
use parking_lot::Mutex;

use super::{Conversations, tool_call};

/// A conversation that is dropped from memory is briefed again.
const MAX_SESSIONS: usize = 1_024;

/// What such conversations were given, by id, the latest last. The sessions have no steps.
#[derive(Default)]
pub(super) struct UnrecordedSessions(Mutex<VecDeque<(String, Session)>>);

impl UnrecordedSessions {
    pub fn contains(&self, conversation: &str) -> bool {
        self.0.lock().iter().any(|(id, _)| id == conversation)
    }

    pub fn remove(&self, conversation: &str) -> Option<Session> {
        let mut sessions = self.0.lock();
        let at = sessions.iter().position(|(id, _)| id == conversation)?;
        sessions.remove(at).map(|(_, session)| session)
    }

    fn insert(&self, conversation: String, session: Session) {
        let mut sessions = self.0.lock();
        if sessions.len() >= MAX_SESSIONS {
            sessions.pop_front();
        }
        sessions.push_back((conversation, session));
    }
}

impl Conversations {
    /// The reply to an event that is [not to be recorded](Event::advice_only).
    pub(super) fn advise(&self, mut event: Event) -> ApiResult<EventReply> {
        if event.origin.confined {
            self.routing.chosen_bank(&event.origin)?;
        }
        let conversation = event.origin.run_id();
        let mut session = match self.recorder.unrecorded.remove(&conversation) {
            Some(session) => session,
            None => self
                .run_log
                .read(&conversation, |recorded| given_so_far(recorded, &event))?
                .unwrap_or_else(|| self.recorder.new_session(&event.origin)),
        };
        for entry in preceding_entries(&session, &event) {
            session.apply(entry.of(event.subagent.as_deref()));
        }
        let is_briefed = session.context(event.subagent.as_deref()).briefed_by.is_some();
        match &event.kind {
            EventKind::Prompt { text } if !is_briefed => session.task.clone_from(text),
            // Examples for a later step depend on the steps before it.
            _ => event.not_latest = true,
        }
        // Nothing that the agent teaches could be stored either.
        event.read_only = true;
        let (mut reply, entries) = self.injector.inject(&session, &event, tool_call(&event).as_ref());
        self.receipts.keep_context(&event, &mut reply, &entries);
        for entry in entries {
            session.apply(entry.of(event.subagent.as_deref()));
        }
        session.task.clear();
        self.recorder.unrecorded.insert(conversation, session);
        Ok(reply)
    }
}

/// A session that has only what the agent of `event` has had.
fn given_so_far(recorded: &Session, event: &Event) -> Session {
    let mut session = Session::new(recorded.origin.clone(), recorded.began_ms, recorded.counts.clone());
    session.work.clone_from(&recorded.work);
    session.setup.clone_from(&recorded.setup);
    let subagent = event.subagent.as_deref();
    let context = recorded.context(subagent);
    if let Some(event) = context.briefed_by.clone() {
        session.apply(LogEntry::Briefed { event, loaded: Vec::new() }.of(subagent));
    }
    for (identity, offer) in context.offers.clone() {
        session.apply(LogEntry::Offer { identity, offer }.of(subagent));
    }
    session
}

/// What the event changes before its lessons are chosen. The agent has seen no earlier reply to it.
fn preceding_entries(session: &Session, event: &Event) -> Vec<LogEntry> {
    let tags = event.work.iter().filter(|tag| !session.work.contains(tag));
    let mut entries: Vec<_> = tags.map(|tag| LogEntry::Work { tag: tag.clone() }).collect();
    entries.push(LogEntry::ReplyLost { event: event.id.clone() });
    if event.kind == EventKind::Compacted {
        entries.push(LogEntry::Compacted);
    }
    entries
}

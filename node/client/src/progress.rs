//! Tracks the delivery of one hook call's events, so that losses are reported if the call fails or is abandoned.
//!
//! An event that reached neither the daemon nor a queue is counted as dropped. The daemon may have answered it all the
//! same, so its id is left in a file, from which the session's next call tells the daemon that the reply was lost.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use folklore_config::private_files::{self as files, HOOKS_DIR};
use folklore_events::{DropCause, Event, EventKind, Losses, Origin, digest};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// The lost replies that are kept for a session. The earliest stay, because the first may have been the briefing.
const MAX_LOST_REPLIES: usize = 8;
/// Stands for the event of a call that was abandoned before its events had ids.
const UNREAD_EVENT: &str = "unread";

/// Where the drops of a hook or a relay are counted.
#[derive(Clone)]
pub struct Drops {
    losses: Losses,
    is_remote: bool,
}

impl Drops {
    /// A daemon that `is_remote` cannot read this home, so a later event reports the drops to it.
    pub fn new(home: &Path, is_remote: bool) -> Self {
        Self { losses: Losses::new(home), is_remote }
    }

    pub(crate) fn add(&self, cause: DropCause, events: usize) {
        self.losses.add_dropped(cause, events as u64);
        if self.is_remote {
            self.losses.add_unreported(events as u64);
        }
    }
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Fate {
    Undelivered,
    Answered,
    /// The queued event tells the daemon that its reply was lost.
    Queued,
    Dropped(DropCause),
}

/// An event whose reply the agent has not seen.
#[derive(Clone, Serialize, Deserialize)]
struct LostReply {
    event: String,
    subagent: Option<String>,
}

impl LostReply {
    /// An event that takes back the reply and records no step. If the daemon has never heard of the conversation, it
    /// also begins that, so that the briefing is due.
    fn into_event(self, origin: &Origin) -> Event {
        let mut event = Event::new(self.event, origin.clone(), EventKind::SubagentStart { text: String::new() });
        event.subagent = self.subagent;
        event.replayed = true;
        event
    }
}

struct Tracked {
    reply: LostReply,
    role: Role,
    fate: Fate,
}

#[derive(Clone, Copy, PartialEq)]
enum Role {
    /// The agent is to see the reply.
    Awaited,
    Unawaited,
    /// It only reports an earlier call's lost reply.
    Report,
}

#[derive(Default)]
struct State {
    /// The session's file of lost replies, once the call is known to be one that gets a reply.
    path: Option<PathBuf>,
    /// `None` until the input is translated.
    events: Option<Vec<Tracked>>,
    omitted: usize,
}

/// How a hook call has ended.
#[derive(Clone, Copy, PartialEq)]
pub enum HookExit {
    /// Its output, if it has any, has reached the client.
    Replied,
    Failed,
    /// Its deadline has passed.
    Abandoned,
}

/// The delivery state of one hook call's events. The thread that works on the call shares it with the one that may
/// abandon the call.
#[derive(Clone, Default)]
pub struct DeliveryProgress(Arc<Mutex<State>>);

impl DeliveryProgress {
    /// For a call whose reply reaches the agent, and so can make up for the session's lost replies.
    pub fn track_replies(&self, home: &Path, agent: &str, session: &str) {
        // The file expires with the other state in its folder.
        let name = digest(&[agent, session, "lost replies"]);
        self.0.lock().path = Some(home.join(HOOKS_DIR).join("clients").join(name));
    }

    /// Notes events that exceed a limit.
    pub fn omit(&self, steps: usize) {
        self.0.lock().omitted = steps;
    }

    /// Tracks the call's `events`. Returns those to deliver before them, which report the session's lost replies.
    pub fn track(&self, events: &[&Event]) -> Vec<Event> {
        let path = self.0.lock().path.clone();
        let mut reports = Vec::new();
        if let (Some(path), Some(first)) = (path, events.first()) {
            reports.extend(take(&path).into_iter().map(|lost| lost.into_event(&first.origin)));
        }
        let tracked = |event: &Event, role| {
            let reply = LostReply { event: event.id.clone(), subagent: event.subagent.clone() };
            Tracked { reply, role, fate: Fate::Undelivered }
        };
        let mut all: Vec<_> = reports.iter().map(|event| tracked(event, Role::Report)).collect();
        all.extend(events.iter().map(|it| tracked(it, if it.urgent { Role::Awaited } else { Role::Unawaited })));
        self.0.lock().events = Some(all);
        reports
    }

    /// Notes what became of an event. One that was stored is not dropped by a later attempt.
    pub(crate) fn note(&self, event: &str, fate: Fate) {
        let mut state = self.0.lock();
        for tracked in state.events.iter_mut().flatten().filter(|tracked| tracked.reply.event == event) {
            if tracked.fate == Fate::Undelivered || !matches!(fate, Fate::Dropped(_)) {
                tracked.fate = fate;
            }
        }
    }

    pub fn drop_all(&self, cause: DropCause) {
        self.0.lock().events.iter_mut().flatten().for_each(|tracked| tracked.fate = Fate::Dropped(cause));
    }

    /// What the call has lost by its `ending`. `None` if it has lost nothing, which is usual.
    pub fn casualties(&self, ending: HookExit) -> Option<Casualties> {
        let state = self.0.lock();
        let mut dropped = vec![DropCause::Refused; state.omitted];
        let mut replies = Vec::new();
        if state.events.is_none() && ending == HookExit::Abandoned {
            dropped.push(DropCause::Deadline);
            replies.push(LostReply { event: UNREAD_EVENT.into(), subagent: None });
        }
        for Tracked { reply, role, fate } in state.events.iter().flatten() {
            let is_reply_lost = match fate {
                Fate::Undelivered => true,
                Fate::Answered => *role == Role::Awaited && ending != HookExit::Replied,
                Fate::Queued => false,
                Fate::Dropped(cause) => *cause != DropCause::Refused,
            };
            if is_reply_lost && *role != Role::Unawaited {
                replies.push(reply.clone());
            }
            match fate {
                _ if *role == Role::Report => {}
                Fate::Undelivered => dropped.push(DropCause::Deadline),
                Fate::Dropped(cause) => dropped.push(*cause),
                Fate::Answered | Fate::Queued => {}
            }
        }
        let path = state.path.clone();
        (!dropped.is_empty() || !replies.is_empty()).then_some(Casualties { dropped, replies, path })
    }
}

/// The events and replies that a call has lost.
pub struct Casualties {
    dropped: Vec<DropCause>,
    replies: Vec<LostReply>,
    path: Option<PathBuf>,
}

impl Casualties {
    /// Best effort, and not synced.
    pub fn record(self, drops: &Drops) {
        for cause in DropCause::ALL {
            drops.add(cause, self.dropped.iter().filter(|other| **other == cause).count());
        }
        let Some(path) = self.path.filter(|_| !self.replies.is_empty()) else { return };
        let mut replies = read(&path);
        replies.extend(self.replies);
        replies.truncate(MAX_LOST_REPLIES);
        let write = || files::stage(&path, &serde_json::to_vec(&replies)?)?.commit_unsynced();
        if let Err(error) = write() {
            tracing::debug!(%error, "cannot note a lost reply");
        }
    }
}

fn read(path: &Path) -> Vec<LostReply> {
    fs::read(path).ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default()
}

fn take(path: &Path) -> Vec<LostReply> {
    let replies = read(path);
    if !replies.is_empty() {
        // If the file stays, the next call repeats the reports, which does no harm.
        let _ = fs::remove_file(path);
    }
    replies
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_loses_the_events_that_were_not_stored_and_the_replies_that_were_not_shown() {
        use DropCause::{Deadline, Queue, Refused};
        for (fates, ending, dropped, is_reply_lost) in [
            (vec![Fate::Answered], HookExit::Replied, vec![], false),
            (vec![Fate::Answered], HookExit::Abandoned, vec![], true),
            (vec![Fate::Queued], HookExit::Abandoned, vec![], false),
            (vec![], HookExit::Abandoned, vec![Deadline], true),
            (vec![Fate::Dropped(Queue)], HookExit::Failed, vec![Queue], true),
            (vec![Fate::Dropped(Refused)], HookExit::Failed, vec![Refused], false),
            (vec![Fate::Answered, Fate::Dropped(Queue)], HookExit::Failed, vec![], true),
        ] {
            let event = Event { urgent: true, ..Event::new("id".into(), Origin::default(), EventKind::Compacted) };
            let progress = DeliveryProgress::default();
            progress.track(&[&event]);
            fates.into_iter().for_each(|fate| progress.note("id", fate));
            let lost = progress.casualties(ending).map(|lost| (lost.dropped, !lost.replies.is_empty()));
            assert_eq!(lost.unwrap_or_default(), (dropped, is_reply_lost));
        }
    }
}

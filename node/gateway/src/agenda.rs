//! What the periodic sweep needs to know of the table, kept so that it visits only the conversations that have changed.

use std::{
    collections::{BTreeSet, HashMap},
    time::{Duration, Instant},
};

use super::{conversation::Conversation, history::RequestState, table::Table};

/// A conversation that has had its outcome seldom goes on, so only this many stay in memory.
const MAX_GRADED: usize = 512;
/// A run that waits for a tool, or for the outcome of its `Folklore-Run`, may be idle this many times longer.
const PATIENCE: u32 = 60;

#[derive(Default)]
pub(crate) struct Agenda {
    /// By the table's id, which is also the second part of the other fields' items.
    entries: HashMap<u64, Entry>,
    by_deadline: BTreeSet<(Instant, u64)>,
    graded: BTreeSet<(u64, u64)>,
    /// The size of all conversations.
    pub bytes: usize,
}

struct Entry {
    bytes: usize,
    /// When idleness ends it.
    deadline: Option<Instant>,
    latest_request: u64,
}

impl Agenda {
    /// Catches up with the table. `idle` is the time after which an answered conversation is over.
    pub fn update(&mut self, table: &mut Table, idle: Duration) {
        for id in table.take_changed() {
            self.remove(id);
            if let Some(conversation) = table.get(id) {
                self.insert(id, conversation, idle);
            }
        }
    }

    fn insert(&mut self, id: u64, conversation: &Conversation, idle: Duration) {
        let entry = Entry {
            bytes: conversation.size_bytes(),
            deadline: idle_limit(conversation, idle).and_then(|limit| conversation.touched.checked_add(limit)),
            latest_request: conversation.latest_request,
        };
        self.bytes += entry.bytes;
        if let Some(deadline) = entry.deadline {
            self.by_deadline.insert((deadline, id));
        }
        if conversation.is_ended && conversation.has_outcome {
            self.graded.insert((entry.latest_request, id));
        }
        self.entries.insert(id, entry);
    }

    fn remove(&mut self, id: u64) {
        let Some(entry) = self.entries.remove(&id) else { return };
        self.bytes -= entry.bytes;
        if let Some(deadline) = entry.deadline {
            self.by_deadline.remove(&(deadline, id));
        }
        self.graded.remove(&(entry.latest_request, id));
    }

    /// The conversations that have been idle for too long.
    pub fn idle(&self, now: Instant) -> Vec<u64> {
        self.by_deadline.range(..=(now, u64::MAX)).map(|(_, id)| *id).collect()
    }

    /// All but the latest graded conversations. A late request or grade finds them by their receipts.
    pub fn old_graded(&self) -> Vec<u64> {
        self.graded.iter().take(self.graded.len().saturating_sub(MAX_GRADED)).map(|(_, id)| *id).collect()
    }
}

/// The time without a request after which a conversation is over. `None` if idleness cannot end it.
fn idle_limit(conversation: &Conversation, idle: Duration) -> Option<Duration> {
    if !conversation.is_running() || conversation.history.state == RequestState::InFlight {
        return None;
    }
    let is_finished = conversation.answer.is_some() && conversation.labels.run.is_none();
    Some(if is_finished { idle } else { idle.saturating_mul(PATIENCE) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{conversation, labels};

    const IDLE: Duration = Duration::from_secs(10);

    fn answered() -> Conversation {
        let mut conversation = conversation(&labels(&[]));
        conversation.history.state = RequestState::Answered(0);
        conversation.answer = Some("Done.".into());
        conversation
    }

    #[test]
    fn only_an_answered_conversation_without_a_name_ends_soon() {
        type Change = fn(&mut Conversation);
        let cases: [(&str, Change, Option<u64>); 6] = [
            ("answered", |_| {}, Some(10)),
            ("waiting for a tool", |it| it.answer = None, Some(600)),
            ("waiting for an outcome", |it| it.labels.run = Some("run".into()), Some(600)),
            ("waiting for the model", |it| it.history.state = RequestState::InFlight, None),
            ("unknown to the daemon", |it| it.is_reported = false, None),
            ("ended", |it| it.is_ended = true, None),
        ];
        for (name, change, seconds) in cases {
            let mut conversation = answered();
            change(&mut conversation);
            assert_eq!(idle_limit(&conversation, IDLE), seconds.map(Duration::from_secs), "{name}");
        }
    }

    #[test]
    fn deadlines_and_sizes_follow_changes_and_removals() {
        let mut table = Table::default();
        let mut agenda = Agenda::default();
        for id in 1..=3 {
            table.insert(id, answered());
        }
        agenda.update(&mut table, IDLE);
        assert!(agenda.idle(Instant::now()).is_empty());
        assert_eq!(agenda.idle(Instant::now() + IDLE), [1, 2, 3]);

        table.get_mut(1).unwrap().answer = None;
        table.remove(2);
        agenda.update(&mut table, IDLE);
        assert_eq!(agenda.idle(Instant::now() + IDLE), [3]);
        assert_eq!(agenda.bytes, table.iter().map(|(_, it)| it.size_bytes()).sum::<usize>());
        assert!(table.take_changed().is_empty());
    }

    #[test]
    fn old_graded_conversations_leave_the_table_and_those_without_a_grade_stay() {
        let mut table = Table::default();
        for id in 0..MAX_GRADED as u64 + 3 {
            table.insert(id, Conversation { is_ended: true, has_outcome: id > 0, latest_request: id, ..answered() });
        }
        let mut agenda = Agenda::default();
        agenda.update(&mut table, IDLE);
        assert_eq!(agenda.old_graded(), [1, 2]);
    }
}

//! What a run has been given, so that it gets nothing twice and is told the same after a repeated request.
//!
//! A failure to write one of these entries is only logged, so that the agent's request still succeeds.

use std::collections::BTreeMap;

use folklore_protocol::{BankId, LessonId};
use folklore_recall::{GivenExamples, Seen};
use folklore_store::{example::Situation, sameness::identity};

use super::LiveRun;
use crate::{
    episodes::trial::Trial,
    session::{LogEntry, OfferedLesson},
};

/// A lesson in a reply.
pub struct LessonInReply {
    pub id: LessonId,
    /// Its size in characters, if only a similarity search selected it.
    pub searched_chars: Option<usize>,
}

impl From<LessonId> for LessonInReply {
    fn from(id: LessonId) -> Self {
        Self { id, searched_chars: None }
    }
}

impl LiveRun<'_> {
    /// The lessons that its present agent has had. An agent that resumes a run has seen none of the earlier ones.
    pub fn given(&self) -> Vec<LessonId> {
        let offers = self.session().context(None).offers.values();
        offers.filter(|offer| offer.was_injected() && !offer.compacted).map(|offer| offer.lesson).collect()
    }

    /// Notes the lessons in the reply to `event`, apart from those that the agent has just had. `bank` is the run's.
    pub fn give(&mut self, event: &str, bank: &BankId, lessons: impl IntoIterator<Item = LessonInReply>) {
        let ingest = &self.runs.ingest;
        let session = self.session();
        let context = session.context(None);
        let mut recent = BTreeMap::new();
        for (key, seen) in context.seen(session.steps) {
            if seen == Seen::Injected {
                recent.insert(key.clone(), context.offers[&key].lesson);
            }
        }
        let mut entries = Vec::new();
        for LessonInReply { id, searched_chars } in lessons {
            if recent.values().any(|known| *known == id) {
                continue;
            }
            let key = match ingest.catalogue().lesson(&id).ok().flatten().as_ref().map(identity) {
                // The near-duplicates that are folded into a hit may have its identity.
                Some(identity) if !recent.contains_key(&identity) => identity,
                _ => id.to_string(),
            };
            recent.insert(key.clone(), id);
            let bank = ingest.results().with_banks(bank, &[id]).first().map_or(*bank, |(own, _)| *own);
            let offer = OfferedLesson::new(id, bank, event, session.steps, Some(Trial::Waiting));
            entries.push(LogEntry::Offer { identity: key, offer: OfferedLesson { searched_chars, ..offer } });
        }
        self.note(entries);
    }

    pub fn give_examples(&mut self, given: GivenExamples) {
        self.note(vec![LogEntry::Examples { given }]);
    }

    /// Lets the examples in the reply to `event` come again.
    pub fn take_back_examples(&mut self, event: &str) {
        if self.session().context(None).examples.iter().any(|given| given.event == event) {
            self.note(vec![LogEntry::Missing { event: event.to_owned(), needs: Vec::new(), uses: Vec::new() }]);
        }
    }

    /// Notes the size of the reply to `event`, which replaces an earlier reply to it.
    pub fn add_text(&mut self, subagent: Option<&str>, event: &str, bytes: usize) {
        self.note(vec![LogEntry::Added { event: event.to_owned(), bytes }.of(subagent)]);
    }

    /// Counts a request to the model, which carries all of Folklore's text in an agent's context once more.
    ///
    /// It is for the routes that do not see those requests.
    pub fn count_request(&self, subagent: Option<&str>, bank: BankId) {
        let bytes = self.session().context(subagent).added_bytes;
        if bytes > 0 {
            self.runs.ingest.usage().sent_to_model(bank, bytes);
        }
    }

    /// The situation that the latest request for examples has described. Only a run without stored steps needs it.
    pub fn situation(&self) -> Situation {
        self.runs.unlogged.find(self.id, |run| run.situation.clone()).unwrap_or_default()
    }

    pub fn set_situation(&mut self, situation: Situation) {
        self.runs.unlogged.update(self.id, |run| run.situation = situation);
    }
}

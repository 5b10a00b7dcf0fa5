//! Counts what became of the lessons that a conversation was given.

use folklore_protocol::{Lesson, Verdict};
use folklore_store::sameness::{Profile, identity};

use super::Conversations;
use crate::{
    conversations::{
        event::Event,
        session::{Context, Entry, Offer, Session},
    },
    recall::{
        Selection,
        triggers::{comparable, has_words},
    },
};

/// The start of a lesson that identifies it in the call that taught it.
const QUOTED_WORDS: usize = 8;

impl Conversations {
    /// Counts the deliveries of a selection as unused, until [`Self::note_uses`] sees otherwise. A conversation
    /// counts once for a lesson, however many of its agents get it.
    pub(super) fn count_deliveries(&self, session: &Session, event: &Event, selection: &Selection, is_briefing: bool) {
        // A repeated event was counted before. An agent behind the gateway may use a lesson in its answer to a
        // customer, where that goes unseen.
        if !event.missing.is_empty() || session.origin.unattended {
            return;
        }
        let now_ms = self.ingest.now_ms();
        for candidate in &selection.injected {
            let key = identity(&candidate.lesson);
            if session.contexts().any(|(_, context)| context.offers.contains_key(&key)) {
                continue;
            }
            match selection.phrases.get(&candidate.lesson.id()) {
                Some(phrase) => self.episodes.lesson_use().fired(candidate, phrase, now_ms),
                None if is_briefing => self.episodes.lesson_use().briefed(candidate, now_ms),
                None => {}
            }
        }
    }

    /// Counts the lessons that `action` is the first to use. Returns the entries that keep them from counting again.
    pub(super) fn note_uses(&self, context: &Context, action: &str) -> Vec<Entry> {
        let mut entries = Vec::new();
        for (identity, offer) in &context.offers {
            if offer.used || !offer.was_injected() {
                continue;
            }
            let is_followed =
                || self.lesson(&offer.lesson).is_some_and(|it| Profile::of(&it).wording().is_used_by(action));
            if offer.verdict() == Some(Verdict::Helped) || is_followed() {
                self.episodes.lesson_use().used(&offer.lesson, self.ingest.now_ms());
                entries.push(Entry::Offer { identity: identity.clone(), offer: Offer { used: true, ..offer.clone() } });
            }
        }
        entries
    }
}

/// Whether a call teaches a lesson. It quotes phrases and other lessons, without needing any of them.
pub(super) fn is_teaching(action: &str) -> bool {
    ["folklore teach", "folklore__teach", "folklore_teach", "folklore-teach"].iter().any(|name| action.contains(name))
}

/// Whether this agent wrote the lesson, and so need not be told it.
pub(super) fn is_own(session: &Session, subagent: Option<&str>, lesson: &Lesson) -> bool {
    let start = comparable(&lesson.content.split_whitespace().take(QUOTED_WORDS).collect::<Vec<_>>().join(" "));
    let mut calls = session.steps_of(subagent).into_iter().filter(|step| is_teaching(&step.action));
    calls.any(|step| has_words(&comparable(&step.action), &start))
}

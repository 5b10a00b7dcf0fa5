//! Finds the trusted lessons that have a trigger phrase in a text: stored, cached, or sent by a holder.

use std::cmp::Reverse;

use folklore_fixes::tags::{TRIGGERS, Tags};
use folklore_protocol::Lesson;
use folklore_store::phrases::Haystack;

use super::{selection::Candidate, selector::Selector};

/// No further stored lesson is read once a text has this many hits.
const MAX_HITS: usize = 64;

impl Selector<'_> {
    /// Each phrase in `text` that `counts`, with its lesson, if that applies here. The longest phrase comes first.
    pub(crate) fn phrase_hits(&self, text: &str, counts: impl Fn(&str) -> bool) -> Vec<(Candidate, String)> {
        // Preparing a long text takes longer than the search.
        if !self.library.catalogue.has_tagged(&[TRIGGERS])
            && !self.library.may_lack_lessons()
            && self.eligibility.remote.iter().next().is_none()
        {
            return Vec::new();
        }
        let text = Haystack::new(text);
        let mut hits = Vec::new();
        for (lesson, mut phrases) in self.library.triggered_by(&text, &self.eligibility.projects) {
            phrases.retain(|phrase| counts(phrase));
            let lesson = self.eligibility.site_exception_to(&lesson.id()).map_or(lesson, |it| it.lesson);
            if !phrases.is_empty()
                && self.may_fire(&lesson)
                && let Some(candidate) = self.eligibility.load(&lesson.id())
            {
                hits.extend(phrases.into_iter().map(|phrase| (candidate.clone(), phrase)));
            }
            if hits.len() >= MAX_HITS {
                break;
            }
        }
        for candidate in self.eligibility.remote.iter().filter_map(|hit| self.eligibility.remote_candidate(hit)) {
            for phrase in text.phrases_of(&candidate.lesson) {
                if counts(phrase) && self.may_fire(&candidate.lesson) {
                    hits.push((candidate.clone(), phrase.to_owned()));
                }
            }
        }
        let order =
            |(candidate, phrase): &(Candidate, String)| (Reverse(phrase.len()), candidate.lesson.id(), phrase.clone());
        hits.sort_by_cached_key(order);
        // A holder also sends lessons that are cached already.
        hits.dedup_by_key(|hit| order(hit));
        hits
    }

    fn may_fire(&self, lesson: &Lesson) -> bool {
        let is_own =
            !self.eligibility.is_foreign(lesson) || self.eligibility.projects.iter().any(|tag| lesson.tags.has(tag));
        is_own && !self.is_only_mentioned(lesson) && self.eligibility.is_valid(lesson)
    }
}

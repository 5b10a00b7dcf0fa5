//! Finds the parts of a playbook that people have corrected, and what they have changed in each.

use std::collections::BTreeSet;

use folklore_banks::Shards;
use folklore_protocol::{Lesson, LessonId};
use folklore_recall::{Candidate, evidence_in, is_writers, may_be_persons_word};
use folklore_store::lesson_class::LessonMark;

use super::KnownLessons;
use crate::{input::JobInput, reflection::Correction};

/// The latest versions of a project's playbooks that are followed to their current ones.
const MAX_VERSIONS: usize = 256;

impl KnownLessons {
    /// The current parts of an agent's playbook that are a person's word.
    pub fn corrected_parts(&self, input: &JobInput) -> Vec<Candidate> {
        let source = &input.source;
        let catalogue = self.ingest.catalogue();
        let tags = Vec::from_iter(
            source.projects.first().map(String::as_str).into_iter().chain([LessonMark::PlaybookPart.tag()]),
        );
        let mut ids = BTreeSet::from_iter(catalogue.tagged_ids(&tags));
        let places = self.places(input);
        ids.extend(places.tags().iter().flat_map(|tag| catalogue.tagged_ids(&[tag])));
        // A correction has only its history to show for it, if release 0.1.7 or an agent has taught it.
        for shard in Shards::of(self.ingest.store(), &source.bank).ids() {
            let replaced = catalogue.withdrawn_tagged_ids(shard, &tags).into_iter().rev().take(MAX_VERSIONS);
            ids.extend(replaced.flat_map(|id| catalogue.current_versions(shard, &id)));
        }
        let mut parts = Vec::from_iter(ids.iter().filter_map(|id| self.ingest.library().current(&source.bank, id)));
        parts.retain(|it| may_be_persons_word(&it.lesson, &it.standing) && places.has(&it.lesson.tags));
        parts.retain(|it| self.teacher.approvals().holds_for_danger(&it.lesson).is_none());
        parts
    }

    /// Compares a person's version with the earlier ones, back to the last that a writer has made.
    pub fn correction(&self, Candidate { lesson, bank, .. }: &Candidate) -> Correction {
        let catalogue = self.ingest.catalogue();
        let is_by_writer = |id: &LessonId| {
            catalogue.claims(bank, id).unwrap_or_default().iter().filter_map(evidence_in).any(is_writers)
        };
        let mut replaced: Vec<Lesson> = Vec::new();
        let mut older = BTreeSet::new();
        for id in catalogue.earlier_versions(bank, &lesson.id()) {
            if older.contains(&id) {
                continue;
            }
            replaced.extend(catalogue.lesson(&id).ok().flatten());
            if is_by_writer(&id) {
                older.extend(catalogue.earlier_versions(bank, &id));
            }
        }
        replaced.retain(|it| !older.contains(&it.id()));
        Correction::between(&replaced, lesson)
    }
}

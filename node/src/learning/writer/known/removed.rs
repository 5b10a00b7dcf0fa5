//! Chooses the removed and rejected rules that a writer is shown.

use folklore_protocol::{BankId, Lesson, LessonId};
use folklore_store::{
    phrases::Haystack,
    redact::{Classes, redact},
};

use super::KnownLessons;
use crate::{
    api::Answer,
    learning::writer::{input::JobInput, reflection::RemovedRule},
    recall::{redacted, review::Removal},
};

const MAX_REMOVED: usize = 12;

impl KnownLessons {
    /// First those that a new run has a phrase of, then the latest. An erased one is left out, with its reason.
    /// So is every reason from before the latest erasure.
    pub fn removed(&self, input: &JobInput) -> Answer<Vec<RemovedRule>> {
        let source = &input.source;
        let mut removals = self.lineage.removals(self.ingest.library())?;
        removals.retain(|it| self.ingest.is_same_bank(&source.bank, &it.bank));
        let last_erasure_ms = self.lineage.last_erasure_ms(self.ingest.library())?;
        let further = input.new_runs().map(|run| &run.transcript);
        let texts = further.chain([&input.transcript]).flat_map(|it| it.texts()).map(|(_, text)| text);
        let whole = Vec::from_iter(texts).join("\n");
        let new_runs = Haystack::new(&whole);
        let mut matching = Vec::new();
        let mut others = Vec::new();
        for removal in &removals {
            // A rejected proposal stands for its drafts.
            let is_draft = removals.iter().any(|other| other.ended[1..].contains(&removal.lesson));
            if removal.is_erased || is_draft {
                continue;
            }
            let rule = self.latest_text(removal)?;
            if rule.as_ref().is_some_and(|it| !source.gets_rule(&it.tags)) {
                continue;
            }
            let reason = if removal.at_ms > last_erasure_ms { removal.reason.as_str() } else { "" };
            let described = RemovedRule {
                id: rule.as_ref().map_or(removal.lesson, Lesson::id),
                content: rule.as_ref().filter(|it| self.is_harmless(it)).map(|it| redacted(it).content),
                reason: redact(reason, Classes::ALL).text.into_owned(),
                is_version: removal.kept_since_ms.is_some(),
                // A date in the future comes from a wrong clock, and must not make new grades look old.
                at_ms: if removal.at_ms <= self.ingest.now_ms() { removal.at_ms } else { 0 },
            };
            if described.content.is_none() && described.reason.is_empty() {
                continue;
            }
            if rule.is_some_and(|it| !new_runs.phrases_of(&it).is_empty()) {
                matching.push(described);
            } else {
                others.push(described);
            }
        }
        Ok(matching.into_iter().chain(others).take(MAX_REMOVED).collect())
    }

    /// The latest of the ended versions that this node has. A text no longer travels once it is withdrawn.
    pub fn latest_text(&self, removal: &Removal) -> Answer<Option<Lesson>> {
        for id in &removal.ended {
            if let Some(rule) = self.ingest.catalogue().lesson(id)? {
                return Ok(Some(rule));
            }
        }
        Ok(None)
    }

    /// Whether a writer has proposed to remove a lesson. A curator's endorsement rejects that.
    pub(super) fn was_proposed_for_removal(&self, bank: &BankId, id: &LessonId) -> bool {
        let freeze = self.ingest.library().freeze(bank).ok().flatten();
        freeze.is_some_and(|it| it.decisions.changes.removals.contains(id))
    }

    fn is_harmless(&self, rule: &Lesson) -> bool {
        self.ingest.catalogue().kept_back_by(&rule.id()).is_none()
            && self.teacher.approvals().holds_for_danger(rule).is_none()
    }
}

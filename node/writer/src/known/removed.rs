//! Chooses the removed and rejected lessons that a writer is shown.

use folklore_api::ApiResult;
use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, Lesson, LessonId};
use folklore_recall::{Removal, redacted};
use folklore_store::{
    lesson_class::Classified,
    phrases::Haystack,
    redact::{Classes, redact},
    sameness::Wording,
};

use super::{KnownLessons, routines::refused_text};
use crate::{input::JobInput, reflection::RemovedRule};

const MAX_REMOVED: usize = 12;
/// A conversation that has less of a lesson's terms, and none of its phrases, is about something else.
const MIN_OVERLAP: f32 = 0.25;

impl KnownLessons {
    /// The removed rules of a job's agent: first those that a new run has a phrase of, then the latest.
    pub fn removed(&self, input: &JobInput) -> ApiResult<Vec<RemovedRule>> {
        let source = &input.source;
        let mut removals = self.lineage.removals(self.ingest.library())?;
        removals.retain(|it| self.ingest.is_same_bank(&source.bank, &it.bank));
        let whole = text_of_new_runs(input);
        let new_runs = Haystack::new(&whole);
        let mut found = self.describe_removals(&removals)?;
        let places = self.places(input);
        found.retain(|(rule, _)| rule.as_ref().is_none_or(|it| places.has(&it.tags)));
        found.retain(|(rule, _)| input.job.keeps_routines || rule.as_ref().is_none_or(|it| !it.class().is_routine()));
        found.sort_by_cached_key(|(rule, _)| rule.as_ref().is_none_or(|it| new_runs.phrases_of(it).is_empty()));
        Ok(found.into_iter().map(|(_, described)| described).take(MAX_REMOVED).collect())
    }

    /// The removed lessons of any kind that may be about a job's conversation, the most similar first.
    pub fn removed_advice(&self, input: &JobInput) -> ApiResult<Vec<RemovedRule>> {
        let source = &input.source;
        let is_in_bank = |bank: &BankId| self.ingest.is_same_bank(&source.bank, bank);
        let removals = self.lineage.removals_of_any_lesson(self.ingest.library(), is_in_bank)?;
        if removals.is_empty() {
            return Ok(Vec::new());
        }
        let whole = text_of_new_runs(input);
        let new_runs = Haystack::new(&whole);
        let wording = Wording::of_text(&whole);
        let mut related = Vec::new();
        for (lesson, described) in self.describe_removals(&removals)? {
            // Without its text, nothing shows whose lesson it was.
            let Some(lesson) = lesson else { continue };
            let is_in_scope = !lesson.tags.has_project() || source.shares_project(&lesson.tags);
            if !is_in_scope || lesson.class().is_routine() || !self.may_show_lesson(source, &lesson) {
                continue;
            }
            let bonus = if new_runs.phrases_of(&lesson).is_empty() { 0.0 } else { MIN_OVERLAP };
            let score = wording.overlap(&Wording::of(&lesson)) + bonus;
            if score >= MIN_OVERLAP {
                related.push((score, described));
            }
        }
        related.sort_by(|(one, _), (other, _)| other.total_cmp(one));
        Ok(related.into_iter().map(|(_, described)| described).take(MAX_REMOVED).collect())
    }

    /// Each removal as a prompt has it, after its [text](Self::latest_text). An erased one is left out, with its
    /// reason. So is every reason from before the latest erasure.
    fn describe_removals(&self, removals: &[Removal]) -> ApiResult<Vec<(Option<Lesson>, RemovedRule)>> {
        let last_erasure_ms = self.lineage.last_erasure_ms(self.ingest.library())?;
        let mut found = Vec::new();
        for removal in removals {
            // A rejected proposal stands for its drafts.
            let is_draft = removals.iter().any(|other| other.ended[1..].contains(&removal.lesson));
            if removal.is_erased || is_draft {
                continue;
            }
            let rule = self.latest_text(removal)?;
            let reason = if removal.at_ms > last_erasure_ms { removal.reason.as_str() } else { "" };
            let described = RemovedRule {
                id: rule.as_ref().map_or(removal.lesson, Lesson::id),
                content: rule.as_ref().filter(|it| self.is_harmless(it)).map(|it| refused_text(redacted(it))),
                reason: redact(reason, Classes::ALL).text.into_owned(),
                is_version: removal.kept_since_ms.is_some(),
                // A date in the future comes from a wrong clock, and must not make new grades look old.
                at_ms: if removal.at_ms <= self.ingest.now_ms() { removal.at_ms } else { 0 },
            };
            if described.content.is_some() || !described.reason.is_empty() {
                found.push((rule, described));
            }
        }
        Ok(found)
    }

    /// The latest of the ended versions that this node has. A text no longer travels once it is withdrawn.
    pub fn latest_text(&self, removal: &Removal) -> ApiResult<Option<Lesson>> {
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

fn text_of_new_runs(input: &JobInput) -> String {
    let further = input.new_runs().map(|run| &run.transcript);
    let texts = further.chain([&input.transcript]).flat_map(|it| it.texts()).map(|(_, text)| text);
    Vec::from_iter(texts).join("\n")
}

//! Follows people's removals, rejections and rollbacks of rules: the writer loses the grades behind each.

use std::collections::BTreeSet;

use folklore_api::ApiResult;
use folklore_ingest::WaitingLesson;
use folklore_protocol::{BankId, LessonId};
use folklore_recall::{Removal, written_ms};
use folklore_store::lesson_class::Classified;

use super::{
    LessonWriter,
    evidence::RefusedChange,
    input::JobInput,
    job_context::ShownRun,
    ledger::{self, Ledger},
};

impl LessonWriter {
    /// Sets aside the grades behind the changes that people have undone or refused, as far as this node has heard.
    pub fn follow_restorations(&self) -> ApiResult<()> {
        if self.has_wide_window() {
            for bank in self.ingest.store().banks() {
                for rollback in self.ingest.catalogue().rulebook(&bank.id, |rulebook| rulebook.rollbacks()) {
                    let mut evidence = self.intake.evidence.lock();
                    self.queue.update(bank.id, evidence.set_aside(&rollback)?)?;
                }
            }
            self.follow_removals()?;
        }
        Ok(())
    }

    /// A restoration or a removal may have arrived a moment ago, so a job cannot rely on the periodic scan.
    pub(crate) fn has_undone_grade(&self, input: &JobInput) -> ApiResult<bool> {
        self.follow_restorations()?;
        let evidence = self.intake.evidence.lock();
        let is_set_aside = |run: &ShownRun| {
            evidence.is_set_aside(&run.id, run.grade.graded_ms)
                || evidence.is_import_set_aside(run.import_stamp_ms, &input.source)
        };
        Ok(evidence.is_set_aside(&input.source.id(), input.grade.graded_ms)
            || input.job.others.iter().any(is_set_aside))
    }

    /// Follows the removals that the banks' records show. Safe to repeat.
    fn follow_removals(&self) -> ApiResult<()> {
        for removal in self.known.lineage.removals(self.ingest.library())? {
            let key = ledger::removed(&removal.lesson, removal.at_ms);
            // The records that link it to this node's own versions may arrive later.
            let later = self.ingest.catalogue().later_versions(&removal.bank, &removal.lesson);
            let versions = (removal.ancestors.len() + 1 + later.len()) as u64;
            if Ledger::new(self.ingest.store()).get(&key) < versions {
                self.set_aside(&self.refused_change(&removal)?)?;
                self.queue.update(removal.bank, [(key, versions)])?;
            }
        }
        Ok(())
    }

    /// Call it before a person's `forget` of a current rule, which erases its phrases.
    pub fn follow_forgetting(&self, bank: BankId, rule: LessonId) -> ApiResult<()> {
        let removal = self.known.lineage.local_removal(self.ingest.library(), bank, rule, self.ingest.now_ms())?;
        self.set_aside(&self.refused_change(&removal)?)
    }

    /// Call it when a person drops a lesson that waits outside the store.
    pub fn follow_discarding(&self, lesson: &WaitingLesson) -> ApiResult<()> {
        let Some(placement) = lesson.placement.as_ref().filter(|_| lesson.fields.class().is_rule()) else {
            return Ok(());
        };
        let mut rule = lesson.fields.clone();
        rule.tags.extend(placement.projects.iter().cloned());
        let since_ms = match placement.replaces {
            Some((old, bank)) => written_ms(&self.ingest.catalogue().claims(&self.ingest.shard_of(&bank, &old), &old)?),
            None => None,
        };
        self.set_aside(&RefusedChange {
            bank: lesson.bank,
            rule: Some(rule),
            versions: Vec::new(),
            ancestors: BTreeSet::new(),
            run: lesson.sources.first().copied(),
            period: since_ms.unwrap_or(0)..=self.ingest.now_ms(),
        })
    }

    fn refused_change(&self, removal: &Removal) -> ApiResult<RefusedChange> {
        Ok(RefusedChange {
            bank: removal.bank,
            rule: self.known.latest_text(removal)?.map(|rule| rule.fields().clone()),
            versions: removal.ended.clone(),
            ancestors: removal.ancestors.clone(),
            run: None,
            period: removal.kept_since_ms.unwrap_or(0)..=removal.at_ms,
        })
    }

    fn set_aside(&self, change: &RefusedChange) -> ApiResult<()> {
        let mut evidence = self.intake.evidence.lock();
        self.queue.update(change.bank, evidence.set_aside_refused(change)?)
    }
}

//! The entry points of [`Ingest`]. It signs and commits by itself, and each other job has a type that borrows it:
//!
//! | type | job |
//! | --- | --- |
//! | [`Redaction`] | takes a run's values out of its lessons |
//! | [`RunIngest`] | stores finished runs, with what the extractor learns from them |
//! | [`Results`] | counts runs for their lessons, and publishes the totals |
//! | [`Examples`], [`Pooling`] | keep graded answers, and share them |
//! | [`Revisions`], [`ProposedRemovals`] | sign the changes of rules |
//! | [`WriteTokens`] | limits what a token's holder may claim |

use folklore_api as api;
use folklore_banks::Shards;
use folklore_model_jobs::Completion;
use folklore_privacy::{Redactions, Supplied, is_automatic};
use folklore_protocol::{BankId, Claim, Evidence, Lesson, LessonDraft, LessonId, Record};
use folklore_scripts::routine;
use folklore_store::{
    learn::Draft,
    lesson_class::Classified,
    sameness::text_hash,
    storage::{
        bank::Batch,
        jobs::{JobId, Settings},
    },
};

use crate::{
    bulk::Bulk, commit::Ingest, error::Result, examples::Examples, extract::ExtractorBackend,
    import_history::ImportLog, jobs::JobOutput, left_out::LeftOut, pipeline::Pipeline, pooling::Pooling,
    proposed_removals::ProposedRemovals, provenance::Provenance, redaction::Redaction, results::Results,
    revisions::Revisions, runs::RunIngest, sources::LessonSources, waiting::WaitingLessons, write_tokens::WriteTokens,
};

const LESSONS_PER_COMMIT: usize = 256;

impl Ingest {
    pub fn examples(&self) -> Examples<'_> {
        Examples { ingest: self }
    }

    pub fn results(&self) -> Results<'_> {
        Results { ingest: self }
    }

    pub fn pooling(&self) -> Pooling<'_> {
        Pooling { ingest: self }
    }

    pub fn revisions(&self) -> Revisions<'_> {
        Revisions { ingest: self }
    }

    pub fn write_tokens(&self) -> WriteTokens<'_> {
        WriteTokens { ingest: self }
    }

    pub fn proposed_removals(&self) -> ProposedRemovals<'_> {
        ProposedRemovals { ingest: self }
    }

    pub fn redaction(&self) -> Redaction<'_> {
        Redaction { ingest: self }
    }

    pub fn runs(&self) -> RunIngest<'_> {
        RunIngest { ingest: self }
    }

    /// Whether an import or its undo, rather than a person, withdrew a lesson.
    pub fn was_retracted(&self, bank: &BankId, lesson: &LessonId) -> bool {
        crate::relabel::was_retracted(self, bank, lesson)
    }

    /// This node's claims about a lesson, the oldest first.
    pub(crate) fn own_claims(&self, shard: &BankId, lesson: &LessonId) -> Result<Vec<Record>> {
        let mut records = self.catalogue.claims(shard, lesson)?;
        records.retain(|record| record.author() == self.author());
        Ok(records)
    }

    /// This node's lessons in a bank, by the runs that their evidence cites.
    pub fn provenance(&self, bank: BankId) -> Provenance<'_> {
        Provenance { ingest: self, bank }
    }

    /// The links between lessons and the runs or conversations behind them.
    pub fn sources(&self) -> LessonSources<'_> {
        LessonSources(self)
    }

    /// The lessons that wait for a person, because redaction would ruin them.
    pub fn waiting(&self) -> WaitingLessons {
        WaitingLessons::new(&self.home)
    }

    /// The lessons that were drafted, and are neither stored nor waiting.
    pub fn left_out(&self) -> LeftOut<'_> {
        LeftOut(self)
    }

    /// Starts a pipeline for runs that are already stored.
    pub fn pipeline(&self, bank: BankId) -> Pipeline<'_> {
        Pipeline::new(self, bank)
    }

    /// Starts an import.
    pub fn bulk<'a>(
        &'a self,
        bank: BankId,
        backend: ExtractorBackend,
        dry_run: bool,
        log: &'a ImportLog<'a>,
    ) -> Bulk<'a> {
        Bulk::new(self, bank, backend, dry_run, log)
    }

    /// Commits a lesson as given, apart from redaction. If an agent wrote it, the values in it are withheld too.
    pub fn teach(&self, bank: &BankId, draft: LessonDraft, evidence: Evidence) -> Result<api::TeachResponse> {
        if is_automatic(&evidence) {
            return self.teach_from(bank, Draft { fields: draft, evidence }, Supplied::default());
        }
        let mut draft = self.redaction().for_readers(bank, draft, &evidence);
        let mut redactions = Redactions::default();
        self.redaction().remove_personal_details(bank, &mut draft, &mut redactions);
        self.commit_taught(bank, redactions.lesson(draft)?, redactions.evidence(evidence), redactions)
    }

    /// Commits a lesson that an agent or a model wrote about some work, without the values `supplied` there.
    pub fn teach_from(&self, bank: &BankId, draft: Draft, supplied: Supplied) -> Result<api::TeachResponse> {
        let mut redactions = Redactions::default();
        let (lesson, evidence) = self.redaction().withhold(bank, draft, supplied, &mut redactions)?;
        self.commit_taught(bank, lesson, evidence, redactions)
    }

    pub fn is_public(&self, bank: &BankId) -> bool {
        self.store.banks().iter().any(|info| info.id == *bank && info.is_public())
    }

    /// The lesson, or the form in which release 0.1.8 has stored the same routine here. That form has another id, so
    /// teaching the routine again would otherwise duplicate it, or undo its withdrawal or erasure.
    pub fn as_already_stored(&self, bank: &BankId, lesson: Lesson) -> Lesson {
        let catalogue = self.catalogue();
        let is_known = |it: &Lesson| {
            let shard = Shards::of(&self.store, bank).destination(catalogue, it);
            catalogue.standing(&it.id(), Some(&shard)).is_some()
                || self.store.is_forgotten(&it.id())
                || catalogue.equal_by_hash(&shard, it, &text_hash(it)).is_some()
        };
        match routine::with_obsolete_tag(&lesson) {
            Some(earlier) if is_known(&earlier) && !is_known(&lesson) => earlier,
            _ => lesson,
        }
    }

    fn commit_taught(
        &self,
        bank: &BankId,
        lesson: Lesson,
        evidence: Evidence,
        redactions: Redactions,
    ) -> Result<api::TeachResponse> {
        let catalogue = self.catalogue();
        let lesson = self.as_already_stored(bank, lesson);
        let bank = &Shards::of(&self.store, bank).destination(catalogue, &lesson);
        let id = lesson.id();
        let existed = catalogue.teaches(bank, &id) && catalogue.holds(&id);
        let mut pipeline = self.pipeline(*bank);
        let is_rule = lesson.class().is_rule();
        let kept = pipeline.add_taught(lesson, evidence);
        self.revisions().commit_version(bank, kept, is_rule, |entries| pipeline.commit(entries, None))?;
        let report = pipeline.report;
        Ok(api::TeachResponse {
            id: id.to_string(),
            new: kept == id && !existed,
            merged_into: (kept != id).then(|| kept.to_string()),
            state: catalogue.standing(&kept, Some(bank)).map(|(_, state, _)| state),
            replaced: report.replaced,
            redacted: redactions.report(),
        })
    }

    /// Teaches a stored lesson again, with new evidence. That also lifts this node's withdrawal of it.
    pub fn report_again(&self, bank: &BankId, lesson: &Lesson, evidence: Evidence) -> Result<()> {
        // Teaching a lesson takes back this node's claim that it is replaced.
        if self.library().is_fallback(bank, &lesson.id()) {
            return Ok(());
        }
        self.teach_stored(bank, vec![(lesson.clone(), evidence)])
    }

    /// Teaches lessons exactly as they are, because they were redacted before.
    pub fn teach_stored(&self, bank: &BankId, lessons: Vec<(Lesson, Evidence)>) -> Result<()> {
        let taught =
            |(lesson, evidence): (Lesson, Evidence)| (Claim::Taught { lesson_id: lesson.id(), evidence }, Some(lesson));
        self.claim_at(bank, lessons.into_iter().map(taught), None)
    }

    /// Commits claims and their lessons atomically. The lessons must have been redacted before.
    pub(crate) fn claim_together(&self, bank: &BankId, claims: Vec<(Claim, Option<Lesson>)>) -> Result<()> {
        self.commit(bank, Batch { claims, ..Batch::default() }, &Settings::new(), None).map(drop)
    }

    /// Commits any number of claims in batches. `stamp_ms` is the timestamp of the import that they belong to.
    pub fn claim_at(
        &self,
        bank: &BankId,
        mut claims: impl Iterator<Item = (Claim, Option<Lesson>)>,
        stamp_ms: Option<u64>,
    ) -> Result<()> {
        loop {
            let claims: Vec<_> = claims.by_ref().take(LESSONS_PER_COMMIT).collect();
            if claims.is_empty() {
                return Ok(());
            }
            self.commit_at(bank, Batch { claims, ..Batch::default() }, &Settings::new(), None, stamp_ms, &[])?;
        }
    }

    /// Commits a model's output and says what becomes of its job.
    pub fn complete_job(&self, id: &JobId, output: JobOutput) -> Result<Completion> {
        crate::jobs::complete(self, id, output)
    }
}

//! Queues the reflections that are about lessons, and not about a new run:
//! revisions, merges, verifications and relearning.

use std::collections::BTreeSet;

use folklore_api::ApiResult;
use folklore_fixes::tags::Tags;
use folklore_ingest::SourceId;
use folklore_privacy::RunPolicy;
use folklore_protocol::{BankId, Lesson, LessonId};
use folklore_recall::{Candidate, kind_of_work::work_tags, track_of};
use folklore_run_log::{CaseSource, Inquiry, Relearning};
use folklore_store::run::Run;

use super::Intake;
use crate::{
    case::CapturedRun,
    ledger::{self, Ledger},
    support,
};

impl Intake {
    /// Whether a lesson has gone back to the model.
    pub fn was_revised(&self, bank: &BankId, lesson: &LessonId) -> bool {
        Ledger::new(self.ingest.store()).get(&ledger::revised(bank, lesson)) != 0
    }

    /// Durably queues the one revision of a lesson, with some sanitized `runs` of its bank that failed with it.
    pub fn queue_revision(&self, bank: BankId, lesson: &Lesson, runs: &[Run]) -> ApiResult<u64> {
        let Some(first) = runs.first() else { return Ok(0) };
        let first = CapturedRun::of_any_run(bank, first, self.ingest.now_ms());
        let revision = self.mode_of(&first.input.source).revision(&self.ingest, lesson, first, runs);
        self.queue_once(revision, &[ledger::revised(&bank, &lesson.id())])
    }

    /// Durably queues the one revision of a rule. The job finds its runs in the evidence.
    pub fn queue_rule_revision(&self, rule: &Candidate) -> ApiResult<u64> {
        let lesson = rule.lesson.id();
        self.queue_about(rule, Inquiry::Revision { lesson }, &[ledger::revised(&rule.bank, &lesson)])
    }

    /// Durably queues an inquiry about some rules for the agent of `rule`, and sets `keys`.
    pub(crate) fn queue_about(&self, rule: &Candidate, inquiry: Inquiry, keys: &[ledger::Key]) -> ApiResult<u64> {
        let policy = RunPolicy::of_conversation(rule.lesson.tags.projects().cloned().collect(), false, true);
        let agent = rule.standing.evidence.first().map(|it| it.agent.clone()).unwrap_or_default();
        let work = work_tags(&rule.lesson.tags).cloned().collect();
        let track = track_of(&rule.lesson).map(String::from);
        let source = CaseSource { work, track, ..CaseSource::new(String::new(), agent, rule.bank, policy, 0) };
        self.queue_once(self.without_run(&source, inquiry), keys)
    }

    /// Whether [`Self::queue_relearning`] has had a rule.
    pub fn was_relearned(&self, rule: &LessonId) -> bool {
        Ledger::new(self.ingest.store()).get(&ledger::relearned(rule)) != 0
    }

    /// Notes that some lost versions need no relearning of their own.
    pub fn note_relearned(&self, bank: BankId, versions: impl IntoIterator<Item = LessonId>) -> ApiResult<()> {
        self.queue.update(bank, versions.into_iter().map(|id| (ledger::relearned(&id), 1)))
    }

    /// Those of some `runs` that are kept, have failed, and support no lesson.
    pub fn uncited_failures(&self, runs: &BTreeSet<SourceId>) -> Vec<SourceId> {
        let evidence = self.evidence.lock();
        let failures = evidence.entries().filter(|it| it.is_failure && runs.contains(&it.id)).map(|it| it.id);
        failures.filter(|id| self.ingest.sources().supported_by(id).is_empty()).collect()
    }

    /// Has the writer read what remains of the `runs` behind some `lost` rules.
    pub fn queue_relearning(&self, bank: BankId, lost: &[LessonId], runs: &[SourceId]) -> ApiResult<()> {
        if self.author.is_some() {
            self.queue.update(bank, [(ledger::last_loss(), self.ingest.now_ms())])?;
        }
        let wanted = BTreeSet::from_iter(runs);
        let evidence = self.evidence.lock();
        let kept = Vec::from_iter(evidence.entries().map(|it| it.id).filter(|id| wanted.contains(id)));
        let agents = evidence.agents_with(&kept);
        drop(evidence);
        let relearning = Relearning { runs: kept, rules: lost.to_vec(), ..Relearning::default() };
        for agent in agents {
            let inquiry = Inquiry::Relearning(relearning.clone());
            if self.queue_once(self.without_run(&agent, inquiry), &[])? == 0 {
                // Without a model or room in the queue, the caller's next round tries again.
                return Ok(());
            }
        }
        self.note_relearned(bank, lost.iter().copied())
    }

    /// A job about the project and the agent of `like`.
    pub(super) fn without_run(&self, like: &CaseSource, inquiry: Inquiry) -> CapturedRun {
        CapturedRun::of_inquiry(like, inquiry, self.ingest.now_ms())
    }

    /// Queues a job, atomically with the keys that prevent a second one.
    fn queue_once(&self, conversation: CapturedRun, keys: &[ledger::Key]) -> ApiResult<u64> {
        let Some(plan) = &self.author else { return Ok(0) };
        let _updating = self.queue.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        support::note_reading(&mut ledger, &conversation);
        keys.iter().for_each(|key| ledger.set(key, 1));
        Ok(self.queue.submit(plan, &conversation, None, ledger)?.len() as u64)
    }
}

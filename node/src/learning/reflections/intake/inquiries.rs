//! Queues the reflections that are about lessons, and not about a new run:
//! revisions, merges, verifications and relearning.

use std::collections::BTreeSet;

use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, Lesson, LessonId, Outcome};
use folklore_store::run::Run;

use super::Intake;
use crate::{
    api::Answer,
    learning::{
        ingest::SourceId,
        reflections::{
            case::GradedCase,
            digest::Digest,
            grade::CaseGrade,
            ledger::{self, Ledger},
            source::{Inquiry, Relearning, Source},
            support,
            transcript::Transcript,
        },
    },
    privacy::{run_policy::RunPolicy, sanitize::Caller},
    recall::{Candidate, kind_of_work::work_tags},
};

impl Intake {
    /// Whether a lesson has gone back to the model.
    pub fn was_revised(&self, bank: &BankId, lesson: &LessonId) -> bool {
        Ledger::new(self.ingest.store()).get(&ledger::revised(bank, lesson)) != 0
    }

    /// Durably queues the one revision of a lesson, with some sanitized `runs` of its bank that failed with it.
    pub fn queue_revision(&self, bank: BankId, lesson: &Lesson, runs: &[Run]) -> Answer<u64> {
        let Some((first, further)) = runs.split_first() else { return Ok(0) };
        let mut conversation = GradedCase::of_any_run(bank, first, self.ingest.now_ms());
        let evidence = self.evidence.lock();
        if evidence.writes_rules(&conversation.digest.source) {
            // The job finds the failures in the evidence, with their corrections and with passes beside them.
            let source = Source { work: work_tags(&lesson.tags).cloned().collect(), ..conversation.digest.source };
            let inquiry = Inquiry::Revision { lesson: lesson.id() };
            return self.queue_once(self.without_run(&source, inquiry), &[ledger::revised(&bank, &lesson.id())]);
        }
        if !further.is_empty() {
            conversation.digest.transcript = joined(runs);
        }
        conversation.mask(self.ingest.library().strictness(&bank));
        conversation.identity = format!("revision of {}", lesson.id());
        conversation.digest.grade.outcome = Outcome::Unknown;
        let source = &mut conversation.digest.source;
        source.projects = lesson.tags.projects().cloned().collect();
        // The runs may be of several users, so none of their words is a rule, and none of their data is kept.
        source.is_unattended = true;
        source.drops_personal = true;
        for run in further {
            let policy = self.ingest.policy(&bank, run);
            source.serves_callers |= policy.may_serve_callers;
            if policy.caller == Caller::Customer {
                source.agent.clone_from(&run.agent);
            }
        }
        source.inquiry = Some(Inquiry::Revision { lesson: lesson.id() });
        self.queue_once(conversation, &[ledger::revised(&bank, &lesson.id())])
    }

    /// Durably queues the one revision of a rule. The job finds its runs in the evidence.
    pub fn queue_rule_revision(&self, rule: &Candidate) -> Answer<u64> {
        let lesson = rule.lesson.id();
        self.queue_about(rule, Inquiry::Revision { lesson }, &[ledger::revised(&rule.bank, &lesson)])
    }

    /// Durably queues an inquiry about some rules for the agent of `rule`, and sets `keys`.
    pub fn queue_about(&self, rule: &Candidate, inquiry: Inquiry, keys: &[ledger::Key]) -> Answer<u64> {
        let policy = RunPolicy::of_conversation(rule.lesson.tags.projects().cloned().collect(), false, true);
        let agent = rule.standing.evidence.first().map(|it| it.agent.clone()).unwrap_or_default();
        let work = work_tags(&rule.lesson.tags).cloned().collect();
        let source = Source { work, ..Source::new(String::new(), agent, rule.bank, policy, 0) };
        self.queue_once(self.without_run(&source, inquiry), keys)
    }

    /// Whether [`Self::queue_relearning`] has had a rule.
    pub fn was_relearned(&self, rule: &LessonId) -> bool {
        Ledger::new(self.ingest.store()).get(&ledger::relearned(rule)) != 0
    }

    /// Notes that some lost versions need no relearning of their own.
    pub fn note_relearned(&self, bank: BankId, versions: impl IntoIterator<Item = LessonId>) -> Answer<()> {
        self.queue.update(bank, versions.into_iter().map(|id| (ledger::relearned(&id), 1)))
    }

    /// Whether this site would take back the very text of a rule that it has erased.
    pub fn may_return(&self, rule: &LessonId) -> bool {
        Ledger::new(self.ingest.store()).get(&ledger::may_return(rule)) != 0
    }

    pub fn note_may_return(&self, bank: BankId, rules: impl IntoIterator<Item = LessonId>) -> Answer<()> {
        self.queue.update(bank, rules.into_iter().map(|id| (ledger::may_return(&id), 1)))
    }

    /// Whether this site has ever had to learn a rule again.
    pub fn has_had_loss(&self) -> bool {
        Ledger::new(self.ingest.store()).get(&ledger::last_loss()) != 0
    }

    /// Those of some `runs` that are kept, and whose grades are set aside.
    pub fn set_aside_among(&self, runs: &BTreeSet<SourceId>) -> Vec<SourceId> {
        let evidence = self.evidence.lock();
        let kept = evidence.entries().filter(|it| runs.contains(&it.id));
        kept.filter(|it| evidence.is_set_aside(&it.id, it.graded_ms)).map(|it| it.id).collect()
    }

    /// Those of some `runs` that are kept, have failed, and support no lesson.
    pub fn uncited_failures(&self, runs: &BTreeSet<SourceId>) -> Vec<SourceId> {
        let evidence = self.evidence.lock();
        let failures = evidence.entries().filter(|it| it.is_failure && runs.contains(&it.id)).map(|it| it.id);
        failures.filter(|id| self.ingest.sources().supported_by(id).is_empty()).collect()
    }

    /// Has the writer read what remains of the `runs` behind some `lost` rules.
    pub fn queue_relearning(&self, bank: BankId, lost: &[LessonId], runs: &[SourceId]) -> Answer<()> {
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
    pub(super) fn without_run(&self, like: &Source, inquiry: Inquiry) -> GradedCase {
        let now_ms = self.ingest.now_ms();
        let identity = format!("inquiry at {now_ms} about {} {:?}", like.agent, like.work);
        let policy = RunPolicy::of_conversation(like.projects.clone(), false, true);
        let source = Source {
            work: like.work.clone(),
            inquiry: Some(inquiry),
            drops_personal: true,
            ..Source::new(identity.clone(), like.agent.clone(), like.bank, policy, now_ms)
        };
        GradedCase {
            identity,
            task_key: None,
            steps: 0,
            digest: Digest::new(source, CaseGrade::default(), Transcript::default()),
        }
    }

    /// Queues a job, atomically with the keys that prevent a second one.
    fn queue_once(&self, conversation: GradedCase, keys: &[ledger::Key]) -> Answer<u64> {
        let Some(plan) = &self.author else { return Ok(0) };
        let _updating = self.queue.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        support::note_reading(&mut ledger, &conversation);
        keys.iter().for_each(|key| ledger.set(key, 1));
        Ok(self.queue.submit(plan, &conversation, ledger)?.len() as u64)
    }
}

/// Several runs as one conversation: their numbered tasks, and then the steps of each.
fn joined(runs: &[Run]) -> Transcript {
    let mut transcript = Transcript::default();
    for (run, number) in runs.iter().zip(1..) {
        transcript.task += &format!("(task of run {number}) {}\n", run.task);
        let mut steps = run.steps.clone();
        if let Some(first) = steps.first_mut() {
            first.think = format!("(start of run {number}) {}", first.think);
        }
        transcript.steps.extend(steps);
    }
    transcript
}

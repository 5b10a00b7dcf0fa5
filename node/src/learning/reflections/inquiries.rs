//! Queues the reflections that have only verdicts to go on: the guess after a failed run, and the revision of a lesson
//! whose results are bad.
//!
//! Nothing confirms what the model writes then, so both need a bank whose trials will judge it.

use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, Lesson, LessonId, Outcome, results::Arm};
use folklore_store::run::Run;

use super::{
    Conversation, Reflections, digest_id,
    ledger::{self, Ledger},
    support,
};
use crate::{
    api::Answer,
    learning::induction::{
        Plan,
        reflection::{Inquiry, Transcript},
    },
    privacy::sanitize::Caller,
    recall::results::TrialRun,
};

impl Reflections {
    /// Whether a failed run got no lesson because a trial denied it one.
    pub(super) fn is_explained_by_trial(&self, run: &TrialRun<'_>) -> bool {
        let library = self.ingest.library();
        run.given.is_empty()
            && (library.ledger.arms(&run.key).into_iter())
                .any(|((bank, id), arm)| arm == Arm::Withheld && !library.evaluation(&bank, &id).finding.is_bad())
    }

    /// Durably queues a guess in place of the ordinary reflection on a failed run. Returns the number of jobs.
    ///
    /// A failure that [a trial explains](Self::is_explained_by_trial) is no news.
    pub(super) fn queue_guess(
        &self,
        plan: &Plan,
        mut conversation: Conversation,
        given: &[LessonId],
        is_explained: bool,
    ) -> Answer<u64> {
        if is_explained {
            return self.skip(&conversation).map(|()| 0);
        }
        let key = ledger::guessed(&conversation.digest.source.bank, &conversation.identity);
        // A conversation that goes on after its one guess is read like any other.
        if let Some(model) = self.plan()
            && Ledger::new(self.ingest.store()).get(&key) != 0
        {
            return self.queue(model, conversation.digest.source.bank, vec![conversation]);
        }
        conversation.digest.source.inquiry = Some(Inquiry::Guess { given: given.to_vec() });
        self.queue_inquiry(plan, conversation, key)
    }

    /// Prevents the guess about a conversation whose correction is about to be queued.
    pub fn skip_guess(&self, conversation: &Conversation) -> Answer<()> {
        let bank = conversation.digest.source.bank;
        if !self.ingest.library().runs_trials(&bank) {
            return Ok(());
        }
        self.update(bank, [(ledger::guessed(&bank, &conversation.identity), 1)])
    }

    /// Whether a lesson has gone back to the model.
    pub fn was_revised(&self, bank: &BankId, lesson: &LessonId) -> bool {
        Ledger::new(self.ingest.store()).get(&ledger::revised(bank, lesson)) != 0
    }

    /// Durably queues the one revision of a lesson, with some sanitized `runs` of its bank that failed with it.
    pub fn queue_revision(&self, plan: &Plan, bank: BankId, lesson: &Lesson, runs: &[Run]) -> Answer<u64> {
        let Some((first, further)) = runs.split_first() else { return Ok(0) };
        let mut conversation = Conversation::of_any_run(bank, first, self.ingest.now_ms());
        if !further.is_empty() {
            conversation.digest.transcript = joined(runs);
        }
        conversation.mask(self.ingest.library().strictness(&bank));
        conversation.identity = format!("revision of {}", lesson.id());
        let source = &mut conversation.digest.source;
        source.projects = lesson.tags.projects().cloned().collect();
        source.outcome = Outcome::Unknown;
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
        self.queue_inquiry(plan, conversation, ledger::revised(&bank, &lesson.id()))
    }

    /// Queues a whole conversation as one job, unless the ledger has the key `once`.
    fn queue_inquiry(&self, plan: &Plan, conversation: Conversation, once: ledger::Key) -> Answer<u64> {
        let bank = conversation.digest.source.bank;
        let _updating = self.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        // A correction says more than any guess.
        if ledger.get(&once) != 0 || ledger.get(&ledger::corrected(&bank, &conversation.identity)) != 0 {
            return Ok(0);
        }
        support::note_reading(&mut ledger, &conversation);
        ledger.set(&once, 1);
        ledger.set(&ledger::covered(&bank, &conversation.identity), conversation.steps.max(1) as u64);
        let id = digest_id(plan, &format!("{} inquiry", conversation.identity), &conversation.digest);
        let job = self.save_digest(plan, id, &conversation.digest)?;
        self.queue_run_jobs(bank, vec![job], ledger.into_settings())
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

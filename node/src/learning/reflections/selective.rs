//! Queues the one reflection that a run gets under `induction.sample`, and undoes it when the run's grade changes.

use folklore_protocol::{Claim, Outcome};

use super::{
    Conversation, Reflections, digest_id,
    ledger::{self, Ledger},
    sample::kinds_of,
    support::{self, source_ids},
};
use crate::{
    api::Answer,
    learning::{
        induction::{
            Plan, SAMPLE_SUFFIX,
            reflection::{Digest, Source},
        },
        ingest::{CORRECTED, is_label_free},
        job_plan::{Interest, interest},
    },
};

/// The values of [`ledger::graded`].
pub(super) const UNGRADED: u64 = 1;
const PASSED: u64 = 2;
const FAILED: u64 = 3;

impl Reflections {
    /// Durably queues the steps that are not covered yet, if they are of interest. Returns the number of jobs.
    ///
    /// A routine run that is not drawn counts as covered too, so a repeated end does not draw again.
    pub(super) fn queue_selective(&self, plan: &Plan, conversation: Conversation) -> Answer<u64> {
        let bank = conversation.digest.source.bank;
        let _updating = self.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        let covered_key = ledger::covered(&bank, &conversation.identity);
        let covered = ledger.get(&covered_key) as usize;
        if covered >= conversation.steps.max(1) {
            return Ok(0);
        }
        support::note_reading(&mut ledger, &conversation);
        let Conversation { identity, steps, mut digest, .. } = conversation;
        digest.transcript = digest.transcript.after(covered);
        digest.source.replaces_induction = true;
        let is_read = match interest(&digest.source, &digest.transcript) {
            Interest::Trivial => return Ok(0),
            Interest::Instructive => true,
            Interest::Routine => {
                let kinds = kinds_of(&digest);
                self.sample.draw(digest.source.sampled_kinds.insert(kinds))
            }
        };
        ledger.set(&covered_key, steps.max(1) as u64);
        ledger.set(&ledger::graded(&bank, &identity), grade_of(&digest.source));
        if !is_read {
            return self.write(bank, &ledger.into_settings()).map(|()| 0);
        }
        ledger.set(&ledger::followed(&bank, &digest.source.session), 1);
        let jobs = self.save_selective_digests(plan, &identity, digest)?;
        self.queue_run_jobs(bank, jobs, ledger.into_settings())
    }

    /// Writes the digests of a reflection, and returns their jobs. Only a user's long conversation is read in parts.
    fn save_selective_digests(&self, plan: &Plan, identity: &str, digest: Digest) -> Answer<Vec<Vec<u8>>> {
        let Digest { source, mut transcript } = digest;
        if !source.serves_callers {
            transcript.shorten_outputs();
        }
        let parts = if source.is_unattended { vec![transcript] } else { transcript.parts(plan.prompt_bytes) };
        // The job for a new grade must not get the answer to the job that it replaces.
        let name = format!("{identity} {}", source.outcome);
        let mut jobs = Vec::new();
        for transcript in parts {
            let digest = Digest { source: source.clone(), transcript };
            let mut id = digest_id(plan, &name, &digest);
            if source.sampled_kinds.is_some() {
                id += SAMPLE_SUFFIX;
            }
            jobs.push(self.save_digest(plan, id, &digest)?);
        }
        Ok(jobs)
    }

    /// Lets a run be read again if it has turned out to be a failure, or no failure after all.
    pub(super) fn reopen_if_regraded(&self, Conversation { identity, digest, .. }: &Conversation) -> Answer<()> {
        let source = &digest.source;
        let ledger = Ledger::new(self.ingest.store());
        let graded = ledger::graded(&source.bank, identity);
        let earlier_grade = ledger.get(&graded);
        let is_news = matches!((earlier_grade, grade_of(source)), (UNGRADED | PASSED, FAILED) | (FAILED, PASSED));
        if !is_news || ledger.get(&ledger::corrected(&source.bank, identity)) != 0 {
            return Ok(());
        }
        // What a member of the team has said holds whatever the grade is.
        if source.is_unattended {
            let waiting = self.waiting_digests(digest);
            self.drop_digests(|id| waiting.iter().any(|it| it == id))?;
            if earlier_grade != UNGRADED {
                self.retract_lessons_of(source)?;
            }
        }
        self.update(source.bank, [(graded, 0), (ledger::covered(&source.bank, identity), 0)])
    }

    /// Takes back a run's support for its lessons, and withdraws those that have no other.
    pub(super) fn retract_lessons_of(&self, source: &Source) -> Answer<()> {
        let bank = &source.bank;
        let ids = source_ids(source);
        let sources = self.ingest.sources();
        let catalogue = self.ingest.catalogue();
        self.ingest.waiting().erase(&ids)?;
        for linked in ids.iter().flat_map(|id| sources.lessons_of(id)).filter(|linked| linked.bank == *bank) {
            let lesson_id = linked.lesson;
            if !catalogue.teaches(&self.ingest.shard_of(bank, &lesson_id), &lesson_id)
                || catalogue.lesson(&lesson_id)?.is_none_or(|lesson| is_label_free(&lesson))
            {
                continue;
            }
            sources.take_back(bank, &lesson_id, &ids)?;
            if !sources.has_other_support(bank, &lesson_id, &ids)? {
                self.ingest.claim(bank, vec![Claim::Withdrawn { lesson_id, reason: CORRECTED.into() }])?;
            }
        }
        Ok(())
    }

    /// Writes the counts of the sample.
    pub fn save_sample(&self) -> Answer<()> {
        Ok(self.sample.save()?)
    }
}

pub(super) fn grade_of(source: &Source) -> u64 {
    match source.outcome {
        Outcome::Unknown => UNGRADED,
        Outcome::Success => PASSED,
        Outcome::Failure | Outcome::Partial => FAILED,
    }
}

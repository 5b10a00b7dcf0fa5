//! Queues the reflection on a corrected run, which takes the place of every earlier reading of that run.
//!
//! The correction is part of the job's digest and not of the stored run, so no peer can fetch it.

use folklore_protocol::{Claim, LessonId, RunDigest};
use folklore_store::run::clean;

use super::{
    Conversation, Reflections, digest_id,
    ledger::{self, Ledger},
    short_hash,
};
use crate::{
    api::Answer,
    banks::archive::run_in_bank,
    learning::{
        induction::{
            Ask, Plan, Work,
            reflection::{Correction, Digest, Operation, Source},
        },
        ingest::{Backend, CORRECTED, Reflected, is_label_free},
    },
    privacy::sanitize::{mask_prompt, redacted},
};

impl Conversation {
    /// Attaches a correction and the judge's `reason`, without their secrets. `runs` are the conversation's stored runs.
    pub fn correct(&mut self, text: &str, reason: Option<&str>, runs: Vec<RunDigest>) {
        let [text, reason] = [text, reason.unwrap_or_default()].map(|text| {
            let mut text = redacted(clean(text).trim());
            mask_prompt(&mut text);
            text
        });
        self.digest.source.correction = Some(Correction { text, reason, runs, earlier_lessons: Vec::new() });
    }
}

impl Reflections {
    /// The model that reads the corrections of this node's runs.
    pub fn correction_plan(&self) -> Option<Plan> {
        match Backend::for_ended_runs(&self.induction) {
            Backend::Model(plan) => Some(plan),
            _ => self.plan.clone(),
        }
    }

    /// Prevents the ordinary reflection on a conversation whose correction is about to be queued.
    pub fn skip(&self, conversation: &Conversation) -> Answer<()> {
        let bank = conversation.digest.source.bank;
        self.update(bank, [(ledger::covered(&bank, &conversation.identity), conversation.steps.max(1) as u64)])
    }

    /// Durably queues a corrected conversation, unless this is its latest correction. Returns the number of jobs.
    pub fn queue_corrected(&self, plan: &Plan, mut conversation: Conversation) -> Answer<u64> {
        // A correction is news, however old its run is.
        conversation.digest.source.ended_ms = self.ingest.now_ms();
        let Conversation { identity, steps, digest } = &conversation;
        let source = &digest.source;
        let Some(correction) = &source.correction else { return Ok(0) };
        self.ingest.check_may_write(&source.bank)?;
        let _updating = self.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        let corrected = ledger::corrected(&source.bank, identity);
        let fingerprint = ledger::fingerprint(&correction.text);
        if ledger.get(&corrected) == fingerprint {
            return Ok(0);
        }
        for (key, value) in
            [(corrected, fingerprint), (ledger::covered(&source.bank, identity), (*steps).max(1) as u64)]
        {
            if let Some(stamp_ms) = source.import_stamp_ms {
                self.import_history().note(stamp_ms, &Reflected::Ledger { key, before: ledger.get(&key) })?;
            }
            ledger.set(&key, value);
        }
        let id = digest_id(plan, &format!("{identity} {}", correction.text), digest);
        let job = self.save_digest(plan, id.clone(), digest)?;
        self.queue_jobs(source.bank, vec![job], ledger.into_settings())?;
        // Only now, so that a full disk does not cost the earlier correction too.
        self.drop_earlier_jobs(&id, digest, correction)?;
        Ok(1)
    }

    /// Drops the jobs that would read the run without this correction. The answer to a running one is discarded.
    fn drop_earlier_jobs(&self, new_id: &str, digest: &Digest, correction: &Correction) -> Answer<()> {
        let source = &digest.source;
        let name = short_hash(&source.conversation);
        // A session's subagents have its name, and other tasks.
        let is_same =
            |other: Digest| other.source.bank == source.bank && other.transcript.task == digest.transcript.task;
        self.drop_digests(|id| {
            id != new_id && id.split('-').nth(1) == Some(&name) && self.read(id).is_ok_and(is_same)
        })?;
        let stored: Vec<RunDigest> = correction.runs.iter().map(|run| run_in_bank(&source.bank, run)).collect();
        let reads_run = |work: Work| work.ask != Ask::Contrast && work.runs.iter().any(|run| stored.contains(run));
        for (job, _) in self.induction.jobs.list() {
            if Work::from_bytes(&job.work).is_ok_and(reads_run) {
                self.induction.jobs.drop_job(&job.id())?;
            }
        }
        Ok(())
    }

    /// Lists in a corrected digest the lessons that this node wrote from the same run and still teaches.
    pub(super) fn with_earlier_lessons(&self, mut digest: Digest) -> Answer<Digest> {
        let Source { bank, session, correction: Some(correction), .. } = &mut digest.source else { return Ok(digest) };
        let store = self.ingest.store();
        let mut taught = Vec::new();
        store.for_each_record(bank, |record| {
            if let Claim::Taught { lesson_id, evidence } = record.claim()
                && record.author() == self.ingest.author()
            {
                taught.push((*lesson_id, evidence.run_digest));
            }
        })?;
        let ledger = Ledger::new(store);
        let catalogue = self.ingest.catalogue();
        for (id, run) in taught {
            let is_from_run = match run {
                Some(run) => correction.runs.contains(&run),
                None => ledger.get(&ledger::written(bank, session, &digest.transcript.task, &id)) != 0,
            };
            // The fix of an error holds whatever the right answer was.
            if is_from_run
                && catalogue.teaches(bank, &id)
                && !correction.earlier_lessons.contains(&id)
                && catalogue.lesson(&id)?.is_some_and(|lesson| !is_label_free(&lesson))
            {
                correction.earlier_lessons.push(id);
            }
        }
        Ok(digest)
    }

    /// Retracts the run's earlier lessons that the model has neither confirmed nor replaced.
    pub(super) fn retract_earlier_lessons(&self, source: &Source, operations: &[Operation]) -> Answer<()> {
        let is_unsupported = |id: &&LessonId| {
            operations.iter().all(|operation| operation.subject() != Some(**id))
                && self.ingest.catalogue().teaches(&source.bank, id)
        };
        let retraction = |id: &LessonId| Claim::Withdrawn { lesson_id: *id, reason: CORRECTED.into() };
        let claims = source.earlier_lessons().iter().filter(is_unsupported).map(retraction).collect();
        Ok(self.ingest.claim(&source.bank, claims)?)
    }
}

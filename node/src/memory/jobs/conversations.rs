//! Stores a hook conversation as a finished run, and queues the model's jobs about it.

use folklore_protocol::{BankId, Outcome, RunDigest};
use folklore_store::run::{MAX_STEP_TEXT_BYTES, Run, Step, digest_hex};

use super::Jobs;
use crate::{
    api::{Answer, ModelRequest, NO_AUTHOR, checked_correction},
    banks::archive,
    conversations::{Conversations, Ended, Ending, Finished, Judge},
    learning::{
        induction::{Ask, Plan},
        ingest::{Backend, unattended},
    },
    privacy::sanitize::Redactions,
    service::{ChatProvider, Endpoint},
};

const EXPIRED: &str = "the correction was not kept, because its conversation is deleted: see hooks.keep_seconds";

impl Jobs {
    /// Without a judge, a labelled run goes to the configured model, or else to the rules for outcomes. Its fixes were
    /// learned and counted while it ran.
    pub fn end_conversation(
        &self,
        conversations: &Conversations,
        Ending { mut event, answer, judge, correction }: Ending,
    ) -> Answer<Ended> {
        let correction = checked_correction(correction)?;
        let has_judge = judge.is_some();
        let backend = match judge {
            Some(judge) => self.backend_of(judge)?,
            None => Backend::for_ended_runs(&self.induction),
        };
        let judging = match &backend {
            Backend::Model(plan) if has_judge => Some(plan),
            _ => None,
        };
        event.said.extend(answer.clone());
        let mut ended = Ended::default();
        if let Some(correction) = correction {
            if let Some(plan) = judging.cloned().or_else(|| self.reflections.correction_plan()) {
                return self.end_corrected(conversations.finish(event, None, true)?, answer, &correction, &plan);
            }
            ended.warning = Some(NO_AUTHOR.into());
        }
        let finished = conversations.finish(event, judging, false)?;
        let outcome = finished.as_ref().map_or(Outcome::Unknown, |it| it.run.outcome.status.into());
        let is_labelled = outcome != Outcome::Unknown;
        // An unlabelled conversation that has only an answer is not worth two more model calls.
        let is_wanted = |it: &Finished| is_labelled || (has_judge && !it.run.steps.is_empty());
        let Some(Finished { bank, key, mut run, is_guessed, .. }) = finished.filter(is_wanted) else {
            return Ok(ended);
        };
        complete(&mut run, answer);
        let digest = archive::run_in_bank(&bank, &run.digest());
        self.ingest.library().ledger.link(&key, digest)?;
        let stored = self.banks.store.run_outcome(&digest);
        let gains_label = stored == Some(Outcome::Unknown) && is_labelled;
        if stored.is_none() || gains_label {
            let mut pipeline = self.ingest.pipeline(bank);
            pipeline.add_row(archive::row(&bank, digest, &run));
            if let Backend::Model(plan) = &backend
                && (plan.judge || is_labelled)
                && !is_guessed
            {
                pipeline.add_job(plan.work(bank, Ask::Lessons, vec![digest]), &[]);
            }
            let is_by_rules = backend == Backend::Extractive;
            if is_by_rules {
                pipeline.extract_labelled(&run);
            }
            pipeline.finish()?;
            if is_by_rules {
                self.ingest.contrast_task(&bank, &run.task_key)?;
            }
        }
        Ok(Ended { run: Some(digest_hex(&digest)), ..ended })
    }

    /// Stores or relabels the conversation's run, and queues the correction.
    fn end_corrected(
        &self,
        finished: Option<Finished>,
        answer: Option<String>,
        correction: &str,
        plan: &Plan,
    ) -> Answer<Ended> {
        let Some(Finished { bank, key, mut run, corrected: Some(mut conversation), .. }) = finished else {
            return Ok(Ended { warning: Some(EXPIRED.into()), ..Ended::default() });
        };
        complete(&mut run, answer);
        let outcome = run.outcome.clone();
        let mut versions = self.stored_versions(&bank, &run);
        if versions.iter().all(|(_, stored)| stored.steps.len() < run.steps.len()) {
            versions.push((archive::run_in_bank(&bank, &run.digest()), run));
        }
        let runs = versions.iter().map(|(_, run)| run.digest()).collect();
        conversation.correct(&[correction], None, runs, self.ingest.library().strictness(&bank));
        let mut ended = Ended::default();
        if Outcome::from(outcome.status) != Outcome::Unknown
            && let Some((digest, run)) = versions.pop()
        {
            self.ingest.library().ledger.link(&key, digest)?;
            self.ingest.relabel(&bank, digest, &Run { outcome, ..run })?;
            ended.run = Some(digest_hex(&digest));
        }
        let queued = self.reflections.queue_corrected(plan, conversation)?;
        ended.queued = Some(queued.jobs);
        ended.warning = queued.warning;
        Ok(ended)
    }

    /// The finished runs that stand for a conversation, which `run` has as [`Conversations::as_run`] gives it.
    pub(in crate::memory) fn stored_runs_of_conversation(&self, bank: &BankId, mut run: Run) -> Vec<(RunDigest, Run)> {
        complete(&mut run, None);
        self.stored_versions(bank, &run)
    }

    /// The runs that earlier ends of a conversation stored, the longest last. Their digests may differ from that of
    /// `run`: the conversation may have gone on, and a gateway that has restarted does not know the last answer.
    fn stored_versions(&self, bank: &BankId, run: &Run) -> Vec<(RunDigest, Run)> {
        let store = &self.banks.store;
        let digests = store.run_digests_of_task(&archive::task_in_bank(bank, &run.task_key));
        let stored = digests.into_iter().filter_map(|digest| Some((digest, archive::load(store, &digest).ok()?.0)));
        let mut versions: Vec<_> = stored.filter(|(_, stored)| stored.attempt == run.attempt).collect();
        versions.sort_by_key(|(_, stored)| stored.steps.len());
        versions
    }

    /// An API key is sent only to the exact configured or default URL, so that URL replaces an equivalent spelling.
    fn backend_of(&self, Judge { provider, url, model }: Judge) -> Answer<Backend> {
        let configured = &self.induction.configured;
        let api = ChatProvider::named(&provider);
        let address = |url: &str| Endpoint::parse(url).ok().map(|endpoint| endpoint.join("/v1/"));
        let configured_url = if configured.provider == api { configured.url.as_deref() } else { None };
        let known = [configured_url, api.map(ChatProvider::default_url)];
        let same = known.into_iter().flatten().find(|known| address(known) == address(&url));
        let base_url = Some(same.map_or(url.clone(), String::from));
        Backend::named(&provider, &ModelRequest { model: Some(model), base_url, ..ModelRequest::default() }, configured)
    }
}

/// Adds the last answer to a conversation's run, and sanitizes it.
fn complete(run: &mut Run, answer: Option<String>) {
    run.steps.extend(answer.map(|text| Step::message(&text)));
    // The rules for outcomes skip a coding run, whose patch decides it.
    if unattended::has_only_tool_calls(run) {
        run.domain.clear();
    }
    run.tidy();
    Redactions::default().sanitize_run(run, MAX_STEP_TEXT_BYTES);
}

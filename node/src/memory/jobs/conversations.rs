//! Stores a hook conversation as a finished run, and queues the model's jobs about it.

use folklore_formats::page;
use folklore_protocol::{BankId, Outcome, RunDigest};
use folklore_store::run::{MAX_STEP_TEXT_BYTES, Run, RunOutcome, Step, digest_hex};

use super::Jobs;
use crate::{
    api::{Answer, ApiError, FOLLOWS_EXCEPTION, Grade, ModelRequest, NO_AUTHOR},
    banks::archive,
    conversations::{Conversations, DropCause, Ended, Ending, Finished, GRADE_WITHOUT_RUN, Judge, Losses},
    learning::{
        ingest::{Backend, GradedRun, unattended},
        job_plan::{JobPlan, Models, RunFacts, plan_jobs},
    },
    privacy::sanitize::Redactions,
    service::{ChatProvider, Endpoint},
};

/// Thousands of runs may share a first prompt, and only a judge stores a conversation that has no outcome yet.
const RECENT_ATTEMPTS: usize = 32;
const EXPIRED: &str = "the correction was not kept, because its conversation is deleted: see hooks.keep_seconds";

impl Jobs {
    /// Without a judge, a labelled run goes to the configured model, or else to the rules for outcomes. Its fixes were
    /// learned and counted while it ran.
    pub fn end_conversation(&self, conversations: &Conversations, mut ending: Ending) -> Answer<Ended> {
        // A bare outcome comes from the header of a model call, whose sender never sees this reply.
        let is_sender_waiting = ending.grade.is_some() || ending.correction.is_some();
        let grade = ending.take_grade()?;
        let Ending { mut event, answer, judge, .. } = ending;
        let models = match judge {
            Some(judge) => self.backend_of(judge)?.plan().map(Models::requested).unwrap_or_default(),
            None => self.reflections.models(),
        };
        let has_model = models.author().is_some();
        let is_corrected = grade.correction.is_some();
        let is_new_grade = grade.known_outcome().is_some() || grade.expected.is_some();
        let Grade { reason, judged_by, reward_milli, score, .. } = grade.clone();
        let answer = conversations.receipts.last_answer(&event.origin)?.or(answer);
        event.said.extend(answer.clone());
        let mut ended = Ended::default();
        if is_corrected || (has_model && grade.corrects()) {
            // Replaced once the correction is queued.
            ended.warning = Some(if has_model { EXPIRED } else { NO_AUTHOR }.into());
        }
        let finished = conversations.finish(event, &models, &grade)?;
        let Some(finished) = finished else {
            let has_grade = is_new_grade || is_corrected;
            return if has_grade { Err(self.refuse_grade(is_sender_waiting)) } else { Ok(ended) };
        };
        let Finished { bank, key, live, mut run, dialogue, corrected, facts, plan, had_outcome } = finished;
        if facts.follows_exception {
            ended.warning = is_corrected.then(|| FOLLOWS_EXCEPTION.into());
        }
        let library = self.ingest.library();
        let corrects_examples = is_corrected && (library.has_examples(&bank) || library.keeps_cases(&bank));
        let is_stored = facts.is_graded()
            || corrects_examples
            || grade.expected.is_some()
            || (models.is_requested && facts.has_steps && corrected.is_none());
        if !is_stored && corrected.is_none() {
            return Ok(ended);
        }
        let may_have_other_digest = corrected.is_some() || (had_outcome && answer.is_none());
        run.outcome = RunOutcome { reason, judged_by, reward_milli, ..run.outcome };
        complete(&mut run, answer);
        let reason = run.outcome.reason.clone();
        let outcome = run.outcome.clone();
        let searched = if had_outcome { usize::MAX } else { RECENT_ATTEMPTS };
        let mut versions = if may_have_other_digest { self.stored_versions(&bank, &run, searched) } else { Vec::new() };
        if versions.iter().all(|(_, stored)| stored.steps.len() < run.steps.len()) {
            versions.push((archive::run_in_bank(&bank, &run.digest()), run));
        }
        let runs = versions.iter().map(|(_, run)| run.digest()).collect();
        let mut example_warning = None;
        if is_stored && let Some((digest, run)) = versions.pop() {
            let previous = self.ingest.usage().ended.digest_of(&key);
            self.ingest.library().ledger.link(&key, digest)?;
            self.ingest.usage().ended.link(&key, digest);
            let run = Run { outcome, ..run };
            if is_new_grade || corrects_examples {
                let earlier = if had_outcome { self.ends_with_examples(&bank, &run, previous) } else { Vec::new() };
                let outcome = run.outcome.status.into();
                let graded =
                    GradedRun { earlier: &earlier, ..GradedRun::new(digest, &dialogue, outcome, &grade, live) };
                example_warning =
                    self.ingest.grade_examples(&bank, &graded, None)?.and_then(|it| it.warning(has_model));
            }
            self.store_run(&bank, digest, &run, facts, &plan, &models)?;
            if let Some(score) = score {
                self.ingest.usage().ended.set_score(&digest, score)?;
            }
            ended.run = Some(digest_hex(&digest));
        }
        if let Some(mut case) = corrected {
            // The stored run has the reason shortened.
            case.attach_grade(&Grade { reason, ..grade }, runs, self.ingest.library().strictness(&bank));
            let taken = self.reflections.intake.take(&plan, case, None)?;
            ended.queued = Some(taken.jobs);
            ended.warning = taken.warning;
        }
        ended.warning = ended.warning.or(example_warning);
        Ok(ended)
    }

    /// The error for a grade without a run. `doctor` reports the grades whose senders cannot be told.
    fn refuse_grade(&self, is_sender_waiting: bool) -> ApiError {
        if !is_sender_waiting {
            Losses::new(self.banks.home.dir()).add_dropped(DropCause::Grade, 1);
        }
        ApiError::not_found(GRADE_WITHOUT_RUN)
    }

    /// Stores a conversation's run with its jobs, unless it is stored and has no new grade.
    fn store_run(
        &self,
        bank: &BankId,
        digest: RunDigest,
        run: &Run,
        facts: RunFacts,
        plan: &JobPlan,
        models: &Models,
    ) -> Answer<()> {
        let stored = self.banks.store.run_outcome(&digest);
        if stored.is_some() && (stored == facts.outcome || !facts.is_graded()) {
            return Ok(());
        }
        let is_regraded = stored.is_some_and(|outcome| outcome != Outcome::Unknown);
        let plan = if is_regraded { &plan_jobs(&RunFacts { is_regraded, ..facts }, models) } else { plan };
        self.ingest.relabel(bank, digest, run, plan)?;
        if plan.contrasts {
            self.ingest.contrast_task(bank, &run.task_key)?;
        }
        Ok(())
    }

    /// The finished runs that stand for a conversation, which `run` has as [`Conversations::as_run`] gives it.
    pub(in crate::memory) fn stored_runs_of_conversation(&self, bank: &BankId, mut run: Run) -> Vec<(RunDigest, Run)> {
        complete(&mut run, None);
        self.stored_versions(bank, &run, usize::MAX)
    }

    /// The earlier ends of a conversation that may have made examples. Usually that is only the `previous` one, which
    /// saves reading every run with the same first prompt.
    fn ends_with_examples(&self, bank: &BankId, run: &Run, previous: Option<RunDigest>) -> Vec<RunDigest> {
        if let Some(digest) = previous
            && (!self.ingest.library().has_examples(bank) || !self.ingest.run_examples(&digest).examples.is_empty())
        {
            return vec![digest];
        }
        self.stored_versions(bank, run, usize::MAX).into_iter().map(|(digest, _)| digest).collect()
    }

    /// The runs that earlier ends of a conversation stored, the longest last. Their digests may differ from that of
    /// `run`: the conversation may have gone on, and a gateway that has restarted does not know the last answer.
    /// Only the latest `searched` runs of the task are read.
    fn stored_versions(&self, bank: &BankId, run: &Run, searched: usize) -> Vec<(RunDigest, Run)> {
        let store = &self.banks.store;
        let mut digests = store.run_digests_of_task(&archive::task_in_bank(bank, &run.task_key));
        digests.drain(..digests.len().saturating_sub(searched));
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
    if unattended::has_only_tool_calls(run) || run.steps.iter().any(|step| page::is_described_in(&step.observation)) {
        run.domain.clear();
    }
    run.tidy();
    Redactions::default().sanitize_run(run, MAX_STEP_TEXT_BYTES);
}

//! Stores a hook conversation as a finished run, and queues the model's jobs about it.

use folklore_models::{Endpoint, chat::ChatProvider};
use folklore_protocol::{BankId, Outcome, RunDigest};
use folklore_store::run::{Run, digest_hex};

use super::{
    Jobs,
    end_report::{EndReport, complete},
};
use crate::{
    api::{ApiError, ApiResult, Grade, ModelRequest, staying_lessons},
    banks::archive,
    conversations::{Conversations, DropCause, Ended, Ending, Finished, GRADE_WITHOUT_RUN, Judge, Losses},
    learning::{
        ingest::{Backend, GradedRun},
        job_plan::Models,
    },
};

/// Thousands of runs may share a first prompt, and only a judge stores a conversation that has no outcome yet.
const RECENT_ATTEMPTS: usize = 32;

impl Jobs {
    /// Plans a conversation's jobs and ends it, stores its run, and queues its correction.
    ///
    /// Without a judge, a labelled run goes to the configured model, or else to the extractor. Its fixes were learned and
    /// counted while it ran.
    pub fn end_conversation(&self, conversations: &Conversations, mut ending: Ending) -> ApiResult<Ended> {
        // A bare outcome comes from the header of a model call, whose sender never sees this reply.
        let is_sender_waiting = ending.grade.is_some() || ending.correction.is_some();
        let grade = ending.take_grade()?;
        let Ending { mut event, answer, judge, .. } = ending;
        let answer = conversations.receipts.last_answer(&event.origin)?.or(answer);
        event.said.extend(answer.clone());
        let report = EndReport { grade, answer, models: self.models_of(judge)? };

        let Some(mut finished) = conversations.finish(event, &report.models, &report.grade)? else {
            return self.end_unknown(&report, is_sender_waiting);
        };
        let is_stored =
            report.has_run_stored(&finished.facts, finished.corrected.is_some(), self.keeps_answers(&finished.bank));
        let mut ended =
            Ended { warning: report.unread_correction(finished.facts.follows_exception), ..Ended::default() };
        if !is_stored && finished.corrected.is_none() {
            return Ok(ended);
        }
        let graded = report.graded_run(&finished.run);
        let versions = self.versions_of(&finished, &graded, &report);
        let mut example_warning = None;
        if is_stored && let Some((digest, latest)) = versions.last() {
            let run = Run { outcome: graded.outcome.clone(), ..latest.clone() };
            example_warning = self.store_conversation(&finished, *digest, &run, &report)?;
            ended.run = Some(digest_hex(digest));
        }
        if let Some(mut case) = finished.corrected.take() {
            // The stored run has the reason shortened.
            let grade = Grade { reason: graded.outcome.reason, ..report.grade };
            let runs = versions.iter().map(|(_, run)| run.digest()).collect();
            case.attach_grade(&grade, runs, self.ingest.library().strictness(&finished.bank));
            let taken = self.lesson_writer.intake.take(&finished.plan, case, None)?;
            ended.queued = Some(taken.jobs);
            ended.warning = taken.warning;
        }
        ended.warning = ended.warning.or_else(|| staying_lessons(&finished.staying_lessons)).or(example_warning);
        Ok(ended)
    }

    fn models_of(&self, judge: Option<Judge>) -> ApiResult<Models> {
        Ok(match judge {
            Some(judge) => self.backend_of(judge)?.plan().map(Models::requested).unwrap_or_default(),
            None => self.lesson_writer.models(),
        })
    }

    /// Whether a bank makes examples or precedents of its runs' answers.
    fn keeps_answers(&self, bank: &BankId) -> bool {
        self.ingest.library().has_examples(bank) || self.ingest.library().keeps_cases(bank)
    }

    /// Refuses the grade of a conversation that was never recorded. `doctor` reports it if its sender cannot be told.
    fn end_unknown(&self, report: &EndReport, is_sender_waiting: bool) -> ApiResult<Ended> {
        if !report.has_grade() && report.grade.correction.is_none() {
            return Ok(Ended { warning: report.unread_correction(false), ..Ended::default() });
        }
        if !is_sender_waiting {
            Losses::new(self.banks.home.dir()).add_dropped(DropCause::Grade, 1);
        }
        Err(ApiError::not_found(GRADE_WITHOUT_RUN))
    }

    /// The runs that stand for a conversation, the longest last: `run`, unless an earlier end has stored as many steps.
    fn versions_of(&self, finished: &Finished, run: &Run, report: &EndReport) -> Vec<(RunDigest, Run)> {
        let Finished { bank, had_outcome, .. } = finished;
        let mut versions = Vec::new();
        if finished.corrected.is_some() || (*had_outcome && report.answer.is_none()) {
            versions = self.stored_versions(bank, run, if *had_outcome { usize::MAX } else { RECENT_ATTEMPTS });
        }
        if versions.iter().all(|(_, stored)| stored.steps.len() < run.steps.len()) {
            versions.push((archive::run_in_bank(bank, &run.digest()), run.clone()));
        }
        versions
    }

    /// Stores a conversation's run with its examples, its score and its jobs. Returns a warning about the examples.
    ///
    /// This copy outlasts the journal. It is what `runs` shows, and what a later grade or an erasure finds.
    fn store_conversation(
        &self,
        finished: &Finished,
        digest: RunDigest,
        run: &Run,
        report: &EndReport,
    ) -> ApiResult<Option<String>> {
        let Finished { bank, key, dialogue, .. } = finished;
        let grade = &report.grade;
        let ended = &self.ingest.usage().ended;
        let previous = ended.digest_of(key);
        self.ingest.library().ledger.link(key, digest)?;
        ended.link(key, digest);
        let mut warning = None;
        if report.has_grade()
            || grade.replaces_corrections()
            || (grade.correction.is_some() && self.keeps_answers(bank))
        {
            let earlier = if finished.had_outcome { self.ends_with_examples(bank, run, previous) } else { Vec::new() };
            let graded = GradedRun::new(digest, dialogue, run.outcome.status.into(), grade, finished.live.clone());
            let examples = self.ingest.grade_examples(bank, &GradedRun { earlier: &earlier, ..graded }, None)?;
            warning = examples.and_then(|it| it.warning(report.has_model()));
        }
        self.store_run(finished, digest, run)?;
        if let Some(score) = grade.score {
            ended.set_score(&digest, score)?;
        }
        Ok(warning)
    }

    /// Stores a run with its induction jobs, unless it is stored and has no new grade.
    fn store_run(&self, Finished { bank, facts, plan, .. }: &Finished, digest: RunDigest, run: &Run) -> ApiResult<()> {
        let plan = match self.banks.store.run_outcome(&digest) {
            Some(stored) if Some(stored) == facts.outcome || !facts.is_graded() => return Ok(()),
            None | Some(Outcome::Unknown) => plan,
            Some(_) => &plan.without_inductions(),
        };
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
    fn backend_of(&self, Judge { provider, url, model }: Judge) -> ApiResult<Backend> {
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

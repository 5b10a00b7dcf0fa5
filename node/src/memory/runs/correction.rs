//! Ends a run with its grade, or gives a run that has ended a new outcome or a correction.

use folklore_protocol::{BankId, Outcome, RunDigest};
use folklore_store::{
    run::{MAX_REASON_BYTES, Run, digest_hex, elide},
    storage::{
        bank::{BankInfo, Store},
        runs::log::{Lease, MAX_STEP_BYTES, RunError, RunInfo},
    },
};

use super::{Runs, convert::to_outcome};
use crate::{
    api::{self, ApiError, ApiResult, NO_AUTHOR},
    banks::archive,
    learning::{
        ingest::{GradedRun, LiveRun},
        job_plan::{JobPlan, RunFacts},
        writer::CapturedRun,
    },
    precedents::Origin,
    privacy::{run_policy::recorded_name, sanitize::Redactions},
};

impl Runs {
    /// Gives a checked grade to the run with this handle or digest.
    pub fn grade(&self, run: String, grade: api::Grade) -> ApiResult<api::InBank<api::EndResponse>> {
        let has_model = self.lesson_writer.correction_plan().is_some();
        let expected = &grade.expected;
        let is_graded = !grade.is_plain_end();
        // Only a model can read the expected answer as a correction.
        let for_writer = if has_model { &grade } else { &api::Grade { expected: None, ..grade.clone() } };
        let mut ended = self.store_grade(run, for_writer)?;
        let response = &mut ended.response;
        if let Some(score) = grade.score {
            self.store_score(score, response)?;
        }
        if is_graded
            && let Some(bank) = ended.bank.as_ref().and_then(|label| label.bank.parse::<BankId>().ok())
            && let Some(digest) = archive::parse_digest(&response.digest)
            && (self.ingest.concerns_examples(&bank, &digest, expected.is_some())
                || self.ingest.library().precedents.is_in_use())
            && let Some(row) = self.banks.store.run(&digest)?
        {
            let run = archive::decode(&row)?;
            let keeps_expected = expected.is_none() && !grade.replaces_corrections();
            response.known &= keeps_expected || *expected == self.ingest.run_examples(&digest).expected;
            let live = LiveRun {
                origin: Origin::Recorded { name: response.name.clone() },
                key: response.name.clone(),
                follows_exception: self.facts(&bank, &run).follows_exception,
            };
            let graded = GradedRun::new(digest, &run, response.outcome, &grade, live);
            let warning = self.ingest.grade_examples(&bank, &graded, None)?.and_then(|it| it.warning(has_model));
            response.no_lesson.extend(warning.map(|reason| api::NoLesson { run: run.source, reason }));
        }
        Ok(ended)
    }

    /// A new score is news to the writer even if the run's outcome stays.
    fn store_score(&self, score: f64, response: &mut api::EndResponse) -> ApiResult<()> {
        let digest = archive::parse_digest(&response.digest).ok_or_else(not_stored)?;
        let is_new = self.ingest.usage().ended.set_score(&digest, score)?;
        if is_new && response.known {
            let (bank, run) = self.visible_run(&digest)?;
            self.read_again(&bank.id, &run, Some(score), response)?;
            response.known = false;
        }
        Ok(())
    }

    /// Gives the writer a run whose outcome has stayed.
    fn read_again(
        &self,
        bank: &BankId,
        run: &Run,
        score: Option<f64>,
        response: &mut api::EndResponse,
    ) -> ApiResult<()> {
        let plan = self.plan(bank, RunFacts { is_regraded: true, is_late: true, ..self.facts(bank, run) });
        if plan.keeps_evidence {
            let grade = api::Grade { score, ..Outcome::Unknown.into() };
            response.queued += self.queue_late_reflection(&plan, bank, &response.name, run, &grade)?;
        }
        Ok(())
    }

    /// Returns whether the run had corrections that `grade` replaces.
    fn withdraw_corrections(
        &self,
        bank: BankId,
        run: &Run,
        grade: &api::Grade,
        response: &mut api::EndResponse,
    ) -> ApiResult<bool> {
        let case = CapturedRun::of_recorded(bank, run, recorded_name(run), &self.ingest);
        let Some(staying) = self.lesson_writer.withdraw_corrections(&case, grade)? else { return Ok(false) };
        let warning = api::staying_lessons(&staying);
        response.no_lesson.extend(warning.map(|reason| api::NoLesson { run: run.source.clone(), reason }));
        response.known = false;
        Ok(true)
    }

    fn store_grade(&self, run: String, grade: &api::Grade) -> ApiResult<api::InBank<api::EndResponse>> {
        let request = grade.to_end_request(run);
        if !grade.corrects() && !grade.replaces_corrections() && self.is_agents_own_end(&request)? {
            return self.end_with(&request, grade).map(|(ended, _)| ended);
        }
        let mut plan = None;
        let (digest, ended_now) = match self.ended_digest(&request.run)? {
            Some(digest) => (digest, None),
            None => {
                let (api::InBank { response: ended, .. }, planned) = self.end_with(&request, grade)?;
                plan = Some(planned);
                (archive::parse_digest(&ended.digest).ok_or_else(not_stored)?, Some(ended))
            }
        };
        let (bank, mut run) = self.visible_run(&digest)?;
        self.ingest.check_may_write(&bank.id)?;
        let mut response = ended_now.unwrap_or_else(|| self.unchanged(&digest, &run));
        let is_withdrawn =
            grade.replaces_corrections() && self.withdraw_corrections(bank.id, &run, grade, &mut response)?;
        if request.outcome != Outcome::Unknown && request.outcome != response.outcome {
            run.outcome = to_outcome(&request);
            run.tidy_to(MAX_STEP_BYTES);
            Redactions::default().sanitize_run(&mut run, MAX_STEP_BYTES);
            plan = Some(self.regrade(&bank.id, digest, &run, grade, &mut response)?);
        }
        if grade.corrects() {
            self.queue_correction(bank.id, &run, grade, plan, &mut response)?;
        } else if is_withdrawn && plan.is_none() {
            let score = grade.score.or_else(|| self.ingest.usage().ended.score_of(&digest));
            self.read_again(&bank.id, &run, score, &mut response)?;
        }
        Ok(api::InBank { response, bank: Some((&bank).into()) })
    }

    /// Queues the reflection on a stored run that `grade` corrects. It has a `plan` if this request has stored it.
    fn queue_correction(
        &self,
        bank: BankId,
        run: &Run,
        grade: &api::Grade,
        plan: Option<JobPlan>,
        response: &mut api::EndResponse,
    ) -> ApiResult<()> {
        let no_lesson = |reason: String| api::NoLesson { run: run.source.clone(), reason };
        let facts = self.facts(&bank, run);
        if facts.follows_exception {
            if grade.correction.is_some() {
                response.no_lesson.push(no_lesson(api::FOLLOWS_EXCEPTION.into()));
            }
            return Ok(());
        }
        let plan = plan.unwrap_or_else(|| self.plan(&bank, RunFacts { is_corrected: true, ..facts }));
        if plan.reflection.is_none() {
            tracing::warn!(run = response.name, "{NO_AUTHOR}");
            response.no_lesson.push(no_lesson(NO_AUTHOR.into()));
            return Ok(());
        }
        let mut case = CapturedRun::of_recorded(bank, run, recorded_name(run), &self.ingest);
        let reason = grade.reason.as_deref().map(|reason| elide(reason, MAX_REASON_BYTES));
        let strictness = self.ingest.library().strictness(&bank);
        case.attach_grade(&api::Grade { reason, ..grade.clone() }, vec![run.digest()], strictness);
        // A model's verdict must not contradict the correction.
        case.input.grade.outcome = grade.outcome;
        let taken = self.lesson_writer.intake.take(&plan, case, None)?;
        response.queued += taken.jobs;
        response.no_lesson.extend(taken.warning.map(no_lesson));
        response.known &= response.queued == 0;
        Ok(())
    }

    /// Whether a request ends an open run, or repeats its end. A handle changes no outcome that it has given, because
    /// two outcomes from one agent are more likely a bug than a review.
    fn is_agents_own_end(&self, request: &api::EndRequest) -> ApiResult<bool> {
        let Ok(lease) = request.run.parse::<Lease>() else { return Ok(false) };
        let info = self.banks.view.run(&self.banks.store, &lease.name)?;
        let Some(ended) = info.ended else { return Ok(true) };
        let outcome = current_outcome(&self.banks.store, &info).unwrap_or(ended.outcome);
        if ![ended.outcome, request.outcome].contains(&Outcome::Unknown) && request.outcome != outcome {
            let mut error = ApiError::from(RunError::Ended { name: info.name, outcome, steps: info.steps });
            error.message += &format!(", or change its outcome by ending '{}' without a lease", lease.name);
            return Err(error);
        }
        Ok(lease.number != info.lease || request.outcome == ended.outcome)
    }

    /// The storage key of the run with this handle, name or digest. `None` while the run is open.
    fn ended_digest(&self, run: &str) -> ApiResult<Option<RunDigest>> {
        let name = run.rsplit_once('@').map_or(run, |(name, _)| name);
        match (self.banks.view.run(&self.banks.store, name), archive::parse_digest(run)) {
            (Err(_), Some(digest)) => Ok(Some(digest)),
            (info, _) => Ok(info?.ended.map(|ended| ended.digest)),
        }
    }

    /// A run of a bank that the caller cannot see gets the same error as a missing one.
    fn visible_run(&self, digest: &RunDigest) -> ApiResult<(BankInfo, Run)> {
        let row = self.banks.store.run(digest)?.ok_or_else(not_stored)?;
        let has_run = |bank: &BankInfo| row.task_key.starts_with(&archive::task_in_bank(&bank.id, ""));
        let bank = self.banks.all().into_iter().find(has_run).ok_or_else(not_stored)?;
        Ok((bank, archive::decode(&row)?))
    }

    /// The response for a run that had ended before.
    fn unchanged(&self, digest: &RunDigest, run: &Run) -> api::EndResponse {
        let name = recorded_name(run).unwrap_or(&run.source);
        let ended = self.banks.store.run_info(name).ok().and_then(|info| info.ended);
        api::EndResponse {
            name: name.to_owned(),
            outcome: run.outcome.status.into(),
            digest: digest_hex(digest),
            steps: u32::try_from(run.steps.len()).unwrap_or(u32::MAX),
            state: ended.filter(|it| it.digest == *digest).map(|it| it.state.to_string()).unwrap_or_default(),
            known: true,
            lessons: Vec::new(),
            replaced: Vec::new(),
            queued: 0,
            no_lesson: Vec::new(),
            redacted: Vec::new(),
        }
    }
}

/// The latest outcome of a run that has ended. Its log has only the first.
pub(in crate::memory) fn current_outcome(store: &Store, run: &RunInfo) -> Option<Outcome> {
    run.ended.map(|ended| store.run_outcome(&ended.digest).unwrap_or(ended.outcome))
}

fn not_stored() -> ApiError {
    ApiError::not_found("that run is no longer stored: see 'folklore runs retention'")
}

//! Translates the end of a recorded run for [`end_run`], and likewise a grade that comes after that end.

use folklore_api::{self as api, ApiError, ApiResult, EndResponse, Grade, NO_AUTHOR};
use folklore_banks::{
    archive::{self, run_in_bank},
    stored_names::given_name,
};
use folklore_events::parse_digest;
use folklore_ingest::{GradedRun, LiveCase};
use folklore_model_jobs::{RunFacts, plan_jobs};
use folklore_precedents::CaseOrigin;
use folklore_privacy::{Redactions, recorded_name};
use folklore_protocol::{BankId, LessonId, Outcome, RunDigest};
use folklore_recall::TrialRun;
use folklore_run_lifecycle::{FinishedRun, RunEnd, RunTally, end_run};
use folklore_run_log::{RunSetup, file_id as open_file_of};
use folklore_stats::RunKey;
use folklore_store::{
    run::{MAX_REASON_BYTES, Run, digest_hex, elide},
    storage::{
        bank::{BankInfo, Store},
        runs::log::{Checkpoint, EndOfRun, Lease, MAX_STEP_BYTES, RunError, RunInfo},
    },
};
use folklore_writer::CapturedRun;

use super::{
    Runs,
    convert::{finished, repeated_end, to_outcome},
};

/// A recorded or imported run that is about to get its grade.
struct Graded<'a> {
    bank: BankId,
    digest: RunDigest,
    /// It has the grade's outcome.
    run: &'a Run,
    /// `None` if the store no longer has the run's id.
    info: Option<&'a RunInfo>,
    facts: RunFacts,
    /// Present at its first end.
    end: Option<(&'a EndOfRun, RunTally)>,
    /// Whether the writer has not had this outcome.
    is_news: bool,
    /// Whether the writer's earlier reading has been taken back.
    is_unread: bool,
}

/// Why a run that has ended is graded.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Occasion {
    RepeatedEnd,
    LateGrade,
    /// A late grade has replaced its corrections.
    Withdrawal,
}

impl Runs {
    /// Gives a checked grade to the run with this handle or digest, and ends the run if it is open.
    pub(crate) fn grade(&self, run: String, mut grade: Grade) -> ApiResult<api::InBank<EndResponse>> {
        let request = grade.to_end_request(run);
        let is_review = self.for_writer(&grade).corrects() || grade.replaces_corrections();
        let is_own_end = !is_review && self.is_agents_own_end(&request)?;
        let digest = if is_own_end { None } else { self.ended_digest(&request.run)? };
        let Some(digest) = digest else { return self.end_leased(&request, &grade) };

        let (bank, run) = self.visible_run(&digest)?;
        self.ingest.check_may_write(&bank.id)?;
        let mut response = self.unchanged(&digest, &run);
        let mut occasion = Occasion::LateGrade;
        if grade.replaces_corrections() && self.withdraw_corrections(bank.id, &run, &grade, &mut response)? {
            occasion = Occasion::Withdrawal;
            if grade.known_outcome().is_none_or(|outcome| outcome == response.outcome) {
                grade.score = grade.score.or_else(|| self.ingest.usage().ended.score_of(&digest));
            }
        }
        self.grade_again(bank.id, digest, run, &grade, occasion, &mut response)?;
        Ok(api::InBank { response, bank: Some((&bank).into()) })
    }

    /// Returns whether the run had corrections that `grade` replaces.
    fn withdraw_corrections(
        &self,
        bank: BankId,
        run: &Run,
        grade: &Grade,
        response: &mut EndResponse,
    ) -> ApiResult<bool> {
        let case = CapturedRun::of_recorded(bank, run, recorded_name(run), &self.ingest);
        let Some(staying) = self.lesson_writer.withdraw_corrections(&case, &self.for_writer(grade))? else {
            return Ok(false);
        };
        let warning = api::staying_lessons(&staying);
        response.no_lesson.extend(warning.map(|reason| api::NoLesson { run: run.source.clone(), reason }));
        response.known = false;
        Ok(true)
    }

    /// Only a model can read the expected answer as a correction.
    fn for_writer(&self, grade: &Grade) -> Grade {
        let has_model = self.lesson_writer.correction_plan().is_some();
        if has_model { grade.clone() } else { Grade { expected: None, ..grade.clone() } }
    }

    fn end_leased(&self, request: &api::EndRequest, grade: &Grade) -> ApiResult<api::InBank<EndResponse>> {
        let label = self.banks.of_run(&request.run).ok().as_ref().map(Into::into);
        let lease = self.banks.lease(&request.run)?;
        let checkpoint = self.banks.store.checkpoint(&lease.name)?;
        let response = match checkpoint.info.ended {
            None => self.end_open_run(checkpoint, lease.clone(), request, grade),
            Some(ended) => {
                let info = &checkpoint.info;
                let mut response = repeated_end(info, &lease, request.outcome)?;
                // The node may have stopped between the commits of the first request.
                self.index_ended(info)?;
                if let Some(row) = self.banks.store.run(&ended.digest)? {
                    self.grade_again(
                        info.bank,
                        ended.digest,
                        archive::decode(&row)?,
                        grade,
                        Occasion::RepeatedEnd,
                        &mut response,
                    )?;
                }
                Ok(response)
            }
        };
        // A request may fail after its run has ended.
        if let Some(info) = self.banks.store.run_info(&lease.name).ok().filter(|info| info.ended.is_some()) {
            self.deliveries.announce(&lease.name)?;
            self.failover.publish_end(&info)?;
            self.live_runs.end_recorded(&info)?;
        }
        Ok(api::InBank { response: response?, bank: label })
    }

    fn end_open_run(
        &self,
        checkpoint: Checkpoint,
        lease: Lease,
        request: &api::EndRequest,
        grade: &Grade,
    ) -> ApiResult<EndResponse> {
        let bank = checkpoint.info.bank;
        let state = checkpoint.info.state;
        let info = self.deliveries.leased_run(&lease)?;
        let measured = self.measured(&info)?;
        let (run, redactions) = finished(self.whole_run(checkpoint)?, request);
        let digest = run_in_bank(&bank, &run.digest());
        if let Some(measured) = &measured {
            self.ingest.usage().turns.set_finished(&digest, measured);
        }
        self.lesson_writer.keep_feedback(&open_file_of(&info), bank, &run, &lease.name)?;
        let row = self.row_of(&info, request.outcome)?;
        let tally = RunTally { row, given: self.ingest.results().with_banks(&bank, &info.given) };
        let library = self.ingest.library();
        let unrelated = library.ledger.unrelated(&TrialRun::of(&info).key);
        let facts =
            RunFacts { follows_exception: library.follows_exception(&info.given, &unrelated), ..RunFacts::of(&run) };
        let mut response = EndResponse {
            name: lease.name.clone(),
            state: state.to_string(),
            steps: info.steps,
            known: false,
            redacted: redactions.report(),
            ..self.unchanged(&digest, &run)
        };
        let ending = EndOfRun { lease, state, outcome: request.outcome, digest };
        let end = Some((&ending, tally));
        self.conclude(
            Graded { bank, digest, run: &run, info: Some(&info), facts, end, is_news: true, is_unread: false },
            grade,
            &mut response,
        )?;
        Ok(response)
    }

    /// Grades a run that has ended.
    fn grade_again(
        &self,
        bank: BankId,
        digest: RunDigest,
        mut run: Run,
        grade: &Grade,
        occasion: Occasion,
        response: &mut EndResponse,
    ) -> ApiResult<()> {
        let earlier = Outcome::from(run.outcome.status);
        let is_late = occasion != Occasion::RepeatedEnd;
        let is_news = is_late && grade.known_outcome().is_some_and(|outcome| outcome != earlier);
        if is_news {
            run.outcome = to_outcome(&grade.to_end_request(response.name.clone()));
            run.tidy_to(MAX_STEP_BYTES);
            Redactions::default().sanitize_run(&mut run, MAX_STEP_BYTES);
            response.outcome = grade.outcome;
            response.known = false;
        }
        let library = self.ingest.library();
        let follows_exception = library.follows_exception(&given_to(&run), &library.ledger.unrelated_of_ended(&digest));
        let is_regraded = !is_news || earlier != Outcome::Unknown;
        let facts = RunFacts { follows_exception, is_late, is_regraded, ..RunFacts::of(&run) };
        let info = self.banks.store.run_info(&response.name).ok();
        let info = info.as_ref().filter(|info| info.ended.is_some_and(|ended| ended.digest == digest));
        let is_unread = occasion == Occasion::Withdrawal;
        self.conclude(Graded { bank, digest, run: &run, info, facts, end: None, is_news, is_unread }, grade, response)
    }

    /// Ends a run, and adds to `response` what has come of that.
    fn conclude(&self, graded: Graded<'_>, grade: &Grade, response: &mut EndResponse) -> ApiResult<()> {
        let Graded { bank, digest, run, info, facts, end, is_news, is_unread } = graded;
        let for_writer = self.for_writer(grade);
        let is_corrected = for_writer.corrects();
        let is_under_trials = self.ingest.library().runs_trials(&bank);
        let plan = plan_jobs(&RunFacts { is_corrected, is_under_trials, ..facts }, &self.lesson_writer.models());

        let has_new_score = grade.score.is_some_and(|score| self.ingest.usage().ended.lacks_score(&digest, score));
        let is_news = is_news || ((has_new_score || is_unread) && plan.keeps_evidence);
        let is_read = is_news && (info.is_some() || plan.replaces_routine());
        let setup = match info {
            Some(info) => self.live_runs.with_recorded(info, |run| Ok(run.setup()))?,
            None => RunSetup::default(),
        };
        let case = match plan.reflection {
            Some(_) if is_corrected => Some(self.corrected_case(bank, run, &for_writer)),
            Some(_) if is_read && self.ingest.check_may_write(&bank).is_ok() => {
                Some(self.uncorrected_case(bank, run, &response.name, info, &for_writer))
            }
            _ => None,
        };
        let expected = &grade.expected;
        let has_answers = !grade.is_plain_end()
            && (self.ingest.examples().concern(&bank, &digest, expected.is_some())
                || self.ingest.library().precedents.is_in_use());
        let has_new_answer = (expected.is_some() || grade.replaces_corrections())
            && *expected != self.ingest.examples().of_run(&digest).expected;
        let origin = CaseOrigin::Recorded { name: given_name(&response.name).to_owned() };
        let live = LiveCase { origin, listing: setup.listing(), follows_exception: facts.follows_exception };
        let answers = has_answers.then(|| GradedRun::new(digest, run, run.outcome.status.into(), grade, live));

        let case = case.map(|case| CapturedRun { setup, ..case });
        let given = given_to(run);
        // Without the run's id, a guess cannot know what a trial has withheld from it.
        let key =
            info.map_or_else(|| RunKey::new(&digest_hex(&digest), &bank, &run.agent, ""), |it| TrialRun::of(it).key);
        let (checkpoint, tally) = end.unzip();
        let finished = Some(FinishedRun { digest, run, checkpoint, score: grade.score, answers });
        let end = RunEnd { bank, plan: &plan, trial: TrialRun { key, given: &given }, tally, finished, case };
        let conclusion = end_run(&self.ingest, &self.lesson_writer, end)?;

        let mut reasons = Vec::new();
        match conclusion.taken {
            Ok(taken) => {
                response.queued += taken.jobs;
                reasons.extend(taken.warning);
            }
            // The run has ended, so a full queue is reported and is no error.
            Err(error) if checkpoint.is_some() && !is_corrected => reasons.push(error.message),
            Err(error) => return Err(error),
        }
        if is_corrected && facts.follows_exception {
            reasons.extend(grade.correction.as_ref().map(|_| api::FOLLOWS_EXCEPTION.to_owned()));
        } else if is_corrected && plan.reflection.is_none() {
            tracing::warn!(run = response.name, "{NO_AUTHOR}");
            reasons.push(NO_AUTHOR.into());
        }
        let has_model = self.lesson_writer.correction_plan().is_some();
        reasons.extend(conclusion.no_example.and_then(|it| it.warning(has_model)));
        response.known &= response.queued == 0 && !has_new_score && !has_new_answer;
        let report = conclusion.report;
        response.lessons.extend(report.lesson_ids());
        response.replaced.extend(report.replaced);
        response.queued += report.jobs.len() as u64;
        response.no_lesson.extend(report.no_lesson);
        response.no_lesson.extend(reasons.into_iter().map(|reason| api::NoLesson { run: run.source.clone(), reason }));
        Ok(())
    }

    fn corrected_case(&self, bank: BankId, run: &Run, grade: &Grade) -> CapturedRun {
        let mut case = CapturedRun::of_recorded(bank, run, recorded_name(run), &self.ingest);
        let reason = grade.reason.as_deref().map(|reason| elide(reason, MAX_REASON_BYTES));
        let strictness = self.ingest.library().strictness(&bank);
        case.attach_grade(&Grade { reason, ..grade.clone() }, vec![run.digest()], strictness);
        // A model's verdict must not contradict the correction.
        case.input.grade.outcome = grade.outcome;
        case
    }

    fn uncorrected_case(
        &self,
        bank: BankId,
        run: &Run,
        name: &str,
        info: Option<&RunInfo>,
        grade: &Grade,
    ) -> CapturedRun {
        let mut case = CapturedRun::of_recorded(bank, run, Some(name), &self.ingest);
        // The stored run has the reason already, and has it shortened.
        case.attach_grade(
            &Grade { reason: None, ..grade.clone() },
            Vec::new(),
            self.ingest.library().strictness(&bank),
        );
        if let Some(info) = info {
            case.input.source.began_ms = info.began_ms;
        }
        case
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
        match (self.banks.view.run(&self.banks.store, name), parse_digest(run)) {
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

    /// The response for a request that changes nothing.
    fn unchanged(&self, digest: &RunDigest, run: &Run) -> EndResponse {
        let name = recorded_name(run).unwrap_or(&run.source);
        let ended = self.banks.store.run_info(name).ok().and_then(|info| info.ended);
        EndResponse {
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
pub(crate) fn current_outcome(store: &Store, run: &RunInfo) -> Option<Outcome> {
    run.ended.map(|ended| store.run_outcome(&ended.digest).unwrap_or(ended.outcome))
}

fn given_to(run: &Run) -> Vec<LessonId> {
    run.injected.iter().filter_map(|id| id.parse().ok()).collect()
}

fn not_stored() -> ApiError {
    ApiError::not_found("that run is no longer stored: see 'folklore runs retention'")
}

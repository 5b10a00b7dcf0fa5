//! Lessons from runs that the bank holds: by rules at once, by a model through the queue, by the agent's own model in two
//! calls. Also the queue itself.

use std::{collections::BTreeMap, sync::Arc};

use folklore_protocol::{
    Outcome, RunDigest,
    canonical::{Lines, shorten},
    claim::MAX_NAME_BYTES,
};
use folklore_store::{
    jobs::{Job, JobId},
    run::{Run, RunStatus, digest_hex},
};

use super::{
    Memory,
    elsewhere::Told,
    named::{Held, is_id},
};
use crate::{
    api::{self, Answer, ApiError, MIN_ID_PREFIX},
    archive,
    induction::{
        AGENT, Ask, EXTRACTIVE, Induction, Plan, Work, answer, check, prompt,
        worker::{Completion, JobOutput, read_lessons},
    },
    ingest::{Backend, Report, prompt_view},
    sanitize::{Redactions, brief},
    service::ChatProvider,
};

impl Memory {
    pub(super) fn induction(&self) -> &Arc<Induction> {
        &self.0.induction
    }

    /// The runs of a job, in its order, and whether some of them were fetched from other nodes. That these do not give
    /// one now is [unavailable](api::ErrorCode::Unavailable); other errors do not pass by themselves.
    pub(crate) async fn runs_of(&self, work: &Work) -> Answer<(Vec<Run>, bool)> {
        let (bank, digests) = (work.bank, work.runs.clone());
        let mut runs: Vec<Option<Run>> = self
            .blocking(move |m| {
                let here = |digest: &RunDigest| {
                    m.0.store.run_outcome(digest).map(|_| Ok(archive::load(&m.0.store, digest)?.0))
                };
                digests.iter().map(|digest| here(digest).transpose()).collect()
            })
            .await?;
        let far = runs.contains(&None);
        if far {
            let bank = self.blocking(move |m| m.bank(Some(&bank.to_string()))).await?;
            let away = work.runs.iter().zip(&runs).filter(|(_, run)| run.is_none());
            let away = away.map(|(digest, _)| (*digest, Vec::new())).collect();
            for Held { digest, run, .. } in self.fetch_runs(&bank, away).await? {
                let place = work.runs.iter().position(|wanted| *wanted == digest);
                if let Some(place) = place.and_then(|at| runs.get_mut(at)) {
                    *place = Some(run);
                }
            }
        }
        let whole = |(run, digest): (Option<Run>, &RunDigest)| {
            run.ok_or_else(|| {
                let id = digest_hex(digest);
                ApiError::unavailable(format!("run {id} is at another node, which does not give it now"))
            })
        };
        let runs = runs.into_iter().zip(&work.runs).map(whole).collect::<Answer<_>>()?;
        Ok((runs, far))
    }

    /// Whether this node may write to the bank of a job by now.
    pub(crate) async fn may_bring(&self, work: &Work) -> Answer<()> {
        let bank = work.bank;
        self.blocking(move |m| Ok(m.0.ingest.check_may_write(&bank)?)).await
    }

    /// Writes what a job brought, and that it is done, as one group; but of a job for lessons the verdict alone, with
    /// which it goes on. A job that was dropped meanwhile brings nothing, one whose lessons the policy forbids by
    /// now is to be given up, and one whose runs got another label while the model was asked is to be done again.
    pub(crate) async fn finish_job(&self, id: JobId, brought: JobOutput) -> Answer<Completion> {
        self.blocking(move |m| Ok(m.0.ingest.complete_job(&id, brought)?)).await
    }

    /// Gives a job up until somebody retries it.
    pub(crate) async fn give_up_job(&self, id: JobId, reason: String) -> Answer<()> {
        self.blocking(move |m| m.induction().jobs.fail(&id, &reason).map_err(super::write_failed)).await?;
        self.keep_spending().await;
        Ok(())
    }

    /// Writes what models cost. If that fails, a restart gives it back: no reason to stop.
    pub(crate) async fn keep_spending(&self) {
        let kept = self.blocking(|m| m.induction().keep_spending().map_err(super::write_failed)).await;
        if let Err(error) = kept {
            tracing::warn!(%error, "what models cost within this hour cannot be written");
        }
    }

    pub(super) async fn induce_now(&self, request: api::InduceRequest) -> Answer<api::InduceResponse> {
        let configured = self.induction().configured.provider.map(ChatProvider::as_str);
        let name = request.backend.as_deref().or(configured).unwrap_or(EXTRACTIVE);
        let backend = Backend::named(name, &request.model, &self.induction().configured)?;
        let (held, peers) = self.named_runs(request.runs.clone(), request.ask, request.scope).await?;
        let answer = self.blocking(move |m| m.induce_from(&held, &request, backend)).await?;
        Ok(api::InduceResponse { peers, ..answer })
    }

    fn induce_from(
        &self,
        held: &[Held],
        request: &api::InduceRequest,
        backend: Backend,
    ) -> Answer<api::InduceResponse> {
        match backend {
            Backend::Extractive if request.dry_run => {
                Err(ApiError::bad_request("the extractive backend asks nobody, so there is no prompt to show"))
            }
            Backend::Extractive => self.induce_by_rules(held, request.ask),
            Backend::None => Err(ApiError::bad_request("'none' draws no lessons: name a backend")),
            Backend::Agent => {
                let bytes = request.model.prompt_bytes.unwrap_or(self.induction().configured.prompt_bytes());
                Ok(api::InduceResponse { prompts: prompts(held, request.ask, bytes, None)?, ..Default::default() })
            }
            Backend::Model(plan) if request.dry_run => {
                let service = plan.target.describe();
                let prompts = prompts(held, request.ask, plan.prompt_bytes, Some(&service))?;
                Ok(api::InduceResponse { prompts, ..Default::default() })
            }
            Backend::Model(plan) => self.queue_runs(held, request.ask, &plan),
        }
    }

    pub(super) fn compared(&self, task: &str, told: &BTreeMap<RunDigest, Told>) -> Vec<RunDigest> {
        archive::contrast_group(&self.0.store, task, prompt::MAX_GROUP, None, told.values().map(|told| &told.attempt))
    }

    fn queue_runs(&self, held: &[Held], ask: Ask, plan: &Plan) -> Answer<api::InduceResponse> {
        let Some(bank) = held.first().map(|held| held.bank.id) else { return Ok(api::InduceResponse::default()) };
        let mut pipeline = self.0.ingest.pipeline(bank);
        for group in groups(held, ask) {
            pipeline.add_job(plan.work(bank, ask, group.iter().map(|held| held.digest).collect()), &[]);
        }
        for Held { digest, run, .. } in held.iter().filter(|_| ask == Ask::Lessons) {
            pipeline.extract_label_free(run, None);
            if plan.procedures && run.outcome.status == RunStatus::Success {
                pipeline.add_job(plan.work(bank, Ask::Procedures, vec![*digest]), &[]);
            }
        }
        Ok(to_response(pipeline.finish()?))
    }

    fn induce_by_rules(&self, held: &[Held], ask: Ask) -> Answer<api::InduceResponse> {
        let Some(bank) = held.first().map(|held| held.bank.id) else { return Ok(api::InduceResponse::default()) };
        let runs: Vec<Run> = held.iter().map(|held| held.run.clone()).collect();
        let mut pipeline = self.0.ingest.pipeline(bank);
        match ask {
            Ask::Lessons => pipeline.extract(&runs),
            Ask::Contrast => pipeline.contrast(&runs),
            Ask::Procedures | Ask::Judge => {
                return Err(ApiError::bad_request(format!(
                    "'{}' needs a model: --backend agent, openai, gemini or anthropic",
                    ask.as_str()
                )));
            }
        }
        Ok(to_response(pipeline.finish()?))
    }

    /// Takes what an agent's own model answered: the same checks as for any model, and the objection is the caller's to pass on.
    pub(super) async fn induce_answer_now(
        &self,
        request: api::InduceAnswerRequest,
    ) -> Answer<api::InduceAnswerResponse> {
        if request.answer.len() > api::MAX_INDUCED_ANSWER_BYTES {
            return Err(ApiError::bad_request(format!(
                "the answer has {} bytes, the limit is {}",
                request.answer.len(),
                api::MAX_INDUCED_ANSWER_BYTES
            )));
        }
        // Which runs of a task are compared changes with each that comes: the answer speaks of those of its prompt.
        if request.ask == Ask::Contrast && !request.runs.iter().all(|run| is_id(run)) {
            return Err(ApiError::bad_request(
                "an answer about several runs is checked against those of its prompt: name them by their ids, in the order in \
                 which the prompt lists them",
            ));
        }
        let (held, _) = self.named_runs(request.runs.clone(), request.ask, api::Scope::Network).await?;
        self.blocking(move |m| m.take_answer(&held, request)).await
    }

    fn take_answer(&self, held: &[Held], request: api::InduceAnswerRequest) -> Answer<api::InduceAnswerResponse> {
        let [group] = &groups(held, request.ask)[..] else {
            return Err(ApiError::bad_request("an answer is about the runs of one prompt: name those"));
        };
        let Some(first) = group.first() else { return Ok(api::InduceAnswerResponse::default()) };
        let mut by = request.by.unwrap_or_default();
        Redactions::default().sanitize(&mut by, Lines::One);
        let by = if by.is_empty() { AGENT.to_owned() } else { format!("{AGENT}:{}", shorten(&by, MAX_NAME_BYTES / 2)) };
        if request.ask == Ask::Judge {
            return self.take_verdict(first, &request.answer, &by);
        }
        if group.iter().any(|held| held.run.outcome.status == RunStatus::Unknown) {
            return Err(ApiError::bad_request(
                "the run has no outcome label yet: ask for a verdict first (--ask judge)",
            ));
        }
        let runs: Vec<&Run> = group.iter().map(|held| &held.run).collect();
        let checked = read_lessons(&request.answer, request.ask, &runs, &by, self);
        let mut problems = checked.problems;
        let mut pipeline = self.0.ingest.pipeline(first.bank.id);
        pipeline.add_drafts(checked.drafts);
        let api::InduceResponse { lessons, replaced, no_lesson, .. } = to_response(pipeline.finish()?);
        problems.extend(no_lesson.into_iter().map(|invalid| invalid.reason));
        let objection = (!problems.is_empty()).then(|| prompt::objection(&problems));
        Ok(api::InduceAnswerResponse { lessons, replaced, verdict: None, problems, objection })
    }

    fn take_verdict(&self, held: &Held, text: &str, by: &str) -> Answer<api::InduceAnswerResponse> {
        if held.run.outcome.status != RunStatus::Unknown {
            return Err(ApiError::bad_request("the run has a label already; a verdict does not replace one"));
        }
        let mut run = held.run.clone();
        let read = answer::verdict(text).and_then(|told| check::verdict(&told, &mut run, by));
        match read {
            Err(problem) => {
                let objection = Some(prompt::objection(std::slice::from_ref(&problem)));
                Ok(api::InduceAnswerResponse { problems: vec![problem], objection, ..Default::default() })
            }
            Ok(false) => Ok(api::InduceAnswerResponse { verdict: Some(Outcome::Unknown), ..Default::default() }),
            Ok(true) => {
                let mut pipeline = self.0.ingest.pipeline(held.bank.id);
                pipeline.add_row(archive::row(&held.bank.id, held.digest, &run));
                pipeline.finish()?;
                Ok(api::InduceAnswerResponse { verdict: Some(run.outcome.status.into()), ..Default::default() })
            }
        }
    }

    pub(super) fn jobs_now(&self) -> api::JobsResponse {
        let progress = self.induction().progress();
        let held = self.induction().held_imports();
        let jobs = self.induction().jobs.list().into_iter().map(|(job, taken)| to_job(&job, taken, &held)).collect();
        api::JobsResponse {
            jobs,
            waiting: progress.waiting as u64,
            failed: progress.failed as u64,
            error: progress.error,
            retry_in_s: progress.rests_s,
        }
    }

    pub(super) fn induction_info(&self) -> Option<api::InductionInfo> {
        let induction = self.induction();
        let progress = induction.progress();
        let service = Plan::of(&induction.configured).ok().map(|plan| plan.target.describe());
        if service.is_none() && progress.waiting + progress.failed == 0 {
            return None;
        }
        Some(api::InductionInfo {
            ended: Backend::for_ended_runs(induction) != Backend::Extractive,
            service,
            waiting: progress.waiting as u64,
            failed: progress.failed as u64,
            error: progress.error,
            retry_in_s: progress.rests_s,
        })
    }

    /// The jobs that a request names.
    fn named_jobs(&self, text: &str) -> Answer<Vec<JobId>> {
        let jobs = self.induction().jobs.list();
        if text == "all" {
            let held = self.induction().held_imports();
            let stuck = jobs.iter().filter(|(job, _)| job.has_failed() || is_held(job, &held));
            return Ok(stuck.map(|(job, _)| job.id()).collect());
        }
        if text.len() < MIN_ID_PREFIX {
            return Err(ApiError::bad_request(format!(
                "'{}' is too short for a job's id: give at least {MIN_ID_PREFIX} digits of it, or 'all' for those that failed",
                brief(text)
            )));
        }
        let begins = |id: &JobId| id.to_string().starts_with(&text.to_ascii_lowercase());
        let found: Vec<JobId> = jobs.iter().map(|(job, _)| job.id()).filter(begins).collect();
        match found.len() {
            0 => Err(ApiError::not_found(format!("no job has an id that begins with {}", brief(text)))),
            1 => Ok(found),
            _ => Err(ApiError::bad_request(format!("several jobs begin with {}: give more digits", brief(text)))),
        }
    }

    pub(super) fn retry_jobs_now(&self, request: &api::JobRequest) -> Answer<api::JobResponse> {
        let mut ids = self.named_jobs(&request.id)?;
        let held = self.induction().held_imports();
        if request.id == "all" {
            self.induction().lift(&held).map_err(super::write_failed)?;
        } else if let [id] = &mut ids[..] {
            self.unbind(id, &held)?;
        }
        for id in &ids {
            self.induction().jobs.retry(id).map_err(super::write_failed)?;
        }
        self.induction().hurry();
        Ok(api::JobResponse { jobs: ids.iter().map(ToString::to_string).collect() })
    }

    /// Lets one job of those that an import's bound holds back go on without it; the others stay held. It gets another id.
    fn unbind(&self, id: &mut JobId, held: &[u64]) -> Answer<()> {
        let jobs = &self.induction().jobs;
        let found = jobs.list().into_iter().find(|(job, _)| job.id() == *id && is_held(job, held));
        let Some(work) = found.and_then(|(job, _)| Work::from_bytes(&job.work).ok()) else { return Ok(()) };
        let free = Work { import: None, ..work };
        let mut pipeline = self.0.ingest.pipeline(free.bank);
        pipeline.add_job(free.clone(), &[]);
        pipeline.finish()?;
        jobs.drop_job(id).map_err(super::write_failed)?;
        *id = JobId::of(&free.to_bytes());
        Ok(())
    }

    pub(super) fn drop_jobs_now(&self, request: &api::JobRequest) -> Answer<api::JobResponse> {
        let ids = self.named_jobs(&request.id)?;
        for id in &ids {
            if !self.induction().jobs.drop_job(id).map_err(super::write_failed)? {
                return Err(ApiError::failed(format!("what job {id} brought is being written right now")));
            }
        }
        Ok(api::JobResponse { jobs: ids.iter().map(ToString::to_string).collect() })
    }
}

/// What is asked about together: all runs for a contrast, else each by itself.
fn groups(held: &[Held], ask: Ask) -> Vec<Vec<&Held>> {
    if ask == Ask::Contrast { vec![held.iter().collect()] } else { held.iter().map(|held| vec![held]).collect() }
}

fn prompts(held: &[Held], ask: Ask, bytes: usize, service: Option<&str>) -> Answer<Vec<api::PromptView>> {
    if !crate::induction::config::PROMPT_BYTES.contains(&bytes) {
        let range = crate::induction::config::PROMPT_BYTES;
        return Err(ApiError::bad_request(format!("prompt_bytes is {} to {}", range.start(), range.end())));
    }
    let view = |group: Vec<&Held>| {
        let (digests, runs): (Vec<_>, Vec<_>) = group.iter().map(|held| (held.digest, &held.run)).unzip();
        prompt_view(&digests, &runs, ask, bytes, service.map(str::to_owned))
    };
    Ok(groups(held, ask).into_iter().map(view).collect())
}

/// Whether a job waits because the import that it is of has used up what it may cost.
fn is_held(job: &Job, held: &[u64]) -> bool {
    let import = || Work::from_bytes(&job.work).ok()?.import;
    !job.has_failed() && !held.is_empty() && import().is_some_and(|id| held.contains(&id))
}

fn to_job(job: &Job, taken: bool, held: &[u64]) -> api::JobView {
    let work = Work::from_bytes(&job.work);
    let state = match (job.has_failed(), taken) {
        (true, _) => api::JobState::Failed,
        (false, true) => api::JobState::Running,
        _ if is_held(job, held) => api::JobState::Held,
        (false, false) => api::JobState::Waiting,
    };
    let (ask, runs, service) = match &work {
        Ok(work) => (work.ask.as_str().to_owned(), work.runs.iter().map(digest_hex).collect(), work.target.describe()),
        Err(_) => ("unreadable".to_owned(), Vec::new(), String::new()),
    };
    api::JobView {
        id: job.id().to_string(),
        state,
        ask,
        runs,
        service,
        queued: api::TimeMs(job.queued_ms),
        reason: job.has_failed().then(|| job.failure.clone()),
    }
}

fn to_response(report: Report) -> api::InduceResponse {
    let mut lessons = report.lesson_ids();
    lessons.sort_unstable();
    let jobs = report.jobs.iter().map(ToString::to_string).collect();
    api::InduceResponse { lessons, jobs, replaced: report.replaced, no_lesson: report.no_lesson, ..Default::default() }
}

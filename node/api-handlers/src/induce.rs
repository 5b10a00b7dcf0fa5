//! The induction service: extracts lessons from finished runs by rules, by a model job, or by the caller's own model.

use std::sync::Arc;

use folklore_api::{self as api, ApiError, ApiResult, Ask};
use folklore_banks::{BankRun, BlockingPool, View, archive};
use folklore_config::induction::PROMPT_BYTES;
use folklore_ingest::{ExtractorBackend, Ingest, PipelineReport, prompt_view};
use folklore_model_jobs::{
    Induction, InductionPlan, answer, check,
    induction::{AGENT, EXTRACTIVE},
    objection, trace,
};
use folklore_privacy::Redactions;
use folklore_protocol::{
    MAX_NAME_BYTES, Outcome,
    canonical::{Lines, shorten},
};
use folklore_store::run::{Run, RunStatus};

use crate::run_finder::{RunFinder, is_id};

pub struct Inducer {
    pub(crate) ingest: Ingest,
    pub(crate) induction: Arc<Induction>,
    pub(crate) finder: Arc<RunFinder>,
    pub(crate) pool: BlockingPool,
}

impl Inducer {
    pub async fn induce(self: &Arc<Self>, request: api::InduceRequest) -> ApiResult<api::InduceResponse> {
        let configured = self.induction.configured.provider_name();
        let name = request.backend.as_deref().or(configured).unwrap_or(EXTRACTIVE);
        let backend = ExtractorBackend::named(name, &request.model, &self.induction.configured)?;
        check_client(&backend, &self.induction, self.finder.banks.view, request.dry_run)?;
        let (selected, peers) = self.finder.select(request.runs.clone(), request.ask, request.scope).await?;
        let answer = self.pool.run(self, move |this| this.induce_from(&selected, &request, backend)).await?;
        Ok(api::InduceResponse { peers, ..answer })
    }

    fn induce_from(
        &self,
        selected: &[BankRun],
        request: &api::InduceRequest,
        backend: ExtractorBackend,
    ) -> ApiResult<api::InduceResponse> {
        match backend {
            ExtractorBackend::Extractive if request.dry_run => {
                Err(ApiError::bad_request("the extractive backend uses no model, so there is no prompt to show"))
            }
            ExtractorBackend::Extractive => self.induce_by_rules(selected, request.ask),
            ExtractorBackend::None => Err(ApiError::bad_request("'none' extracts no lessons: name a backend")),
            ExtractorBackend::Agent => {
                let bytes = request.model.prompt_bytes.unwrap_or(self.induction.configured.prompt_bytes());
                Ok(api::InduceResponse { prompts: prompts(selected, request.ask, bytes, None)?, ..Default::default() })
            }
            ExtractorBackend::Model(plan) if request.dry_run => {
                let service = plan.target.describe();
                let prompts = prompts(selected, request.ask, plan.prompt_bytes, Some(&service))?;
                Ok(api::InduceResponse { prompts, ..Default::default() })
            }
            ExtractorBackend::Model(plan) => self.queue_runs(selected, request.ask, &plan),
        }
    }

    fn queue_runs(&self, selected: &[BankRun], ask: Ask, plan: &InductionPlan) -> ApiResult<api::InduceResponse> {
        let Some(bank) = selected.first().map(|it| it.bank.id) else { return Ok(api::InduceResponse::default()) };
        let mut pipeline = self.ingest.pipeline(bank);
        for group in groups(selected, ask) {
            pipeline.add_job(plan.work(bank, ask, group.iter().map(|it| it.digest).collect()), &[]);
        }
        for BankRun { digest, run, .. } in selected.iter().filter(|_| ask == Ask::Lessons) {
            pipeline.extract_label_free(run, None);
            if plan.procedures && run.outcome.status == RunStatus::Success {
                pipeline.add_job(plan.work(bank, Ask::Procedures, vec![*digest]), &[]);
            }
        }
        Ok(to_response(pipeline.finish()?))
    }

    fn induce_by_rules(&self, selected: &[BankRun], ask: Ask) -> ApiResult<api::InduceResponse> {
        let Some(bank) = selected.first().map(|it| it.bank.id) else { return Ok(api::InduceResponse::default()) };
        let runs: Vec<Run> = selected.iter().map(|it| it.run.clone()).collect();
        let mut pipeline = self.ingest.pipeline(bank);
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

    /// Validates and commits an answer from the caller's model. The caller relays any objection.
    pub async fn induce_answer(
        self: &Arc<Self>,
        request: api::InduceAnswerRequest,
    ) -> ApiResult<api::InduceAnswerResponse> {
        if request.answer.len() > api::MAX_INDUCED_ANSWER_BYTES {
            return Err(ApiError::bad_request(format!(
                "the answer has {} bytes, the limit is {}",
                request.answer.len(),
                api::MAX_INDUCED_ANSWER_BYTES
            )));
        }
        // The selection for a task changes as runs arrive, so the answer must name its runs.
        if request.ask == Ask::Contrast && !request.runs.iter().all(|run| is_id(run)) {
            return Err(ApiError::bad_request(
                "a contrast is checked against the runs of its prompt: name them by their ids, in the prompt's order",
            ));
        }
        let (selected, _) = self.finder.select(request.runs.clone(), request.ask, api::Scope::Network).await?;
        self.pool.run(self, move |this| this.accept_answer(&selected, request)).await
    }

    fn accept_answer(
        &self,
        selected: &[BankRun],
        request: api::InduceAnswerRequest,
    ) -> ApiResult<api::InduceAnswerResponse> {
        let [group] = &groups(selected, request.ask)[..] else {
            return Err(ApiError::bad_request("an answer is about the runs of one prompt: name those"));
        };
        let Some(first) = group.first() else { return Ok(api::InduceAnswerResponse::default()) };
        let mut by = request.by.unwrap_or_default();
        Redactions::default().sanitize(&mut by, Lines::One);
        let by = if by.is_empty() { AGENT.to_owned() } else { format!("{AGENT}:{}", shorten(&by, MAX_NAME_BYTES / 2)) };
        if request.ask == Ask::Judge {
            return self.accept_verdict(first, &request.answer, &by);
        }
        if group.iter().any(|it| trace::lacks_label(request.ask, &it.run)) {
            return Err(ApiError::bad_request(
                "the run has no outcome label yet: ask for a verdict first (--ask judge)",
            ));
        }
        let runs: Vec<&Run> = group.iter().map(|it| &it.run).collect();
        let checked = check::answer(&request.answer, request.ask, &runs, &by, &|id| self.ingest.injected_lesson(id));
        let mut problems = checked.problems;
        let mut pipeline = self.ingest.pipeline(first.bank.id);
        pipeline.add_drafts(checked.drafts, runs);
        let api::InduceResponse { lessons, replaced, no_lesson, .. } = to_response(pipeline.finish()?);
        problems.extend(no_lesson.into_iter().map(|invalid| invalid.reason));
        let objection = (!problems.is_empty()).then(|| objection(&problems));
        Ok(api::InduceAnswerResponse { lessons, replaced, verdict: None, problems, objection })
    }

    fn accept_verdict(&self, selected: &BankRun, text: &str, by: &str) -> ApiResult<api::InduceAnswerResponse> {
        if selected.run.outcome.status != RunStatus::Unknown {
            return Err(ApiError::bad_request("the run has a label already; a verdict does not replace one"));
        }
        let mut run = selected.run.clone();
        let read = answer::verdict(text).and_then(|parsed| check::verdict(&parsed, &mut run, by));
        match read {
            Err(problem) => {
                let objection = Some(objection(std::slice::from_ref(&problem)));
                Ok(api::InduceAnswerResponse { problems: vec![problem], objection, ..Default::default() })
            }
            Ok(false) => Ok(api::InduceAnswerResponse { verdict: Some(Outcome::Unknown), ..Default::default() }),
            Ok(true) => {
                let mut pipeline = self.ingest.pipeline(selected.bank.id);
                pipeline.add_row(archive::row(&selected.bank.id, selected.digest, &run));
                pipeline.finish()?;
                Ok(api::InduceAnswerResponse { verdict: Some(run.outcome.status.into()), ..Default::default() })
            }
        }
    }
}

/// Refuses a client that is not installed. One that the daemon is not configured with runs under the user's login, so
/// only a caller with full access may name it.
pub(crate) fn check_client(
    backend: &ExtractorBackend,
    induction: &Induction,
    view: View,
    dry_run: bool,
) -> ApiResult<()> {
    let ExtractorBackend::Model(plan) = backend else { return Ok(()) };
    let Some(client) = plan.target.client() else { return Ok(()) };
    if induction.configured.client() != Some(client)
        && (View { environment: Default::default(), ..view }) != View::default()
    {
        let name = client.name();
        return Err(ApiError::refused(format!(
            "this token may not start {name}: set induction.provider on the daemon"
        )));
    }
    if dry_run { Ok(()) } else { client.locate().map(drop).map_err(|error| ApiError::bad_request(error.to_string())) }
}

/// The runs of each prompt: all together for a contrast, else one each.
fn groups(selected: &[BankRun], ask: Ask) -> Vec<Vec<&BankRun>> {
    if ask == Ask::Contrast { vec![selected.iter().collect()] } else { selected.iter().map(|it| vec![it]).collect() }
}

fn prompts(selected: &[BankRun], ask: Ask, bytes: usize, service: Option<&str>) -> ApiResult<Vec<api::PromptView>> {
    if !PROMPT_BYTES.contains(&bytes) {
        let range = PROMPT_BYTES;
        return Err(ApiError::bad_request(format!("prompt_bytes is {} to {}", range.start(), range.end())));
    }
    let view = |group: Vec<&BankRun>| {
        let (digests, runs): (Vec<_>, Vec<_>) = group.iter().map(|it| (it.digest, &it.run)).unzip();
        prompt_view(&digests, &runs, ask, bytes, service.map(str::to_owned))
    };
    Ok(groups(selected, ask).into_iter().map(view).collect())
}

fn to_response(report: PipelineReport) -> api::InduceResponse {
    let mut lessons = report.lesson_ids();
    lessons.sort_unstable();
    let jobs = report.jobs.iter().map(ToString::to_string).collect();
    api::InduceResponse { lessons, jobs, replaced: report.replaced, no_lesson: report.no_lesson, ..Default::default() }
}

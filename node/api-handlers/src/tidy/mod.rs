//! The tidy service: one pass over a project's lessons. See `docs/guides/managing.md`.
//!
//! Code nominates lessons ([`survey`]) and words a batch of them as a task ([`batch`]). The user's agent or the
//! configured [`model`] answers with a plan, which is checked ([`plan`]) and, once confirmed, carried out ([`apply`]).
//! The [`journal`] remembers what was judged and changed, for the next pass and for an [`undo`].

mod apply;
mod batch;
mod excerpts;
mod journal;
mod model;
mod pass;
mod plan;
mod shared_triggers;
mod similar;
mod successor;
mod survey;
mod undo;

use std::sync::Arc;

use folklore_api::{self as api, ApiError, ApiResult, OtherBanks, TidyRequest};
use folklore_banks::Banks;
use folklore_event_handlers::Conversations;
use folklore_ingest::{Ingest, Teacher};
use folklore_model_jobs::Induction;
use folklore_recall::{Audience, Candidate, redacted};
use folklore_sharing::Mailboxes;
use folklore_store::phrases::without_phrases;
use folklore_workspace::{Project, project};
use parking_lot::Mutex;

pub(crate) use self::successor::is_tidied;
use self::{batch::Batch, model::Question, pass::Pass, plan::CheckedPlan, survey::Survey};
use super::{agents_md::agents_md_line, briefings::Briefings};

/// The state that all requests have in common.
#[derive(Default)]
pub(crate) struct Tidying {
    /// Held from reading a journal to writing it.
    writing: Mutex<()>,
    question: Mutex<Option<Question>>,
}

pub struct Tidy {
    pub(crate) banks: Arc<Banks>,
    pub(crate) ingest: Ingest,
    pub(crate) teacher: Teacher,
    pub(crate) induction: Arc<Induction>,
    pub(crate) mailboxes: Arc<Mailboxes>,
    pub(crate) briefings: Arc<Briefings>,
    pub(crate) tidying: Arc<Tidying>,
}

impl Tidy {
    pub fn work(&self, conversations: &Conversations, request: &TidyRequest) -> ApiResult<api::TidyWork> {
        let survey = Survey::of(&self.pass(conversations, request)?)?;
        let batch = Batch::next(&survey, batch::MAX_BYTES);
        Ok(api::TidyWork {
            backlog: survey.backlog(),
            unchecked: survey.unchecked,
            groups: batch.describe(),
            prompt: batch.for_agent(),
            warnings: survey.warnings.clone(),
        })
    }

    /// Writes nothing unless the whole plan is valid and confirmed. Repeating a plan completes it.
    pub fn apply(&self, conversations: &Conversations, request: &api::ApplyPlanRequest) -> ApiResult<api::AppliedPlan> {
        let _writing = self.tidying.writing.lock();
        let mut pass = self.pass(conversations, &request.pass)?;
        let survey = Survey::of(&pass)?;
        let plan = CheckedPlan::of(&pass, &survey, &request.plan)?;
        if !plan.problems.is_empty() {
            return Err(ApiError::bad_request(format!("nothing was changed: {}", plan.problems.join("; "))));
        }
        if request.confirmed { apply::apply(&mut pass, &survey, &plan) } else { Ok(plan.describe(&survey)) }
    }

    pub fn undo(&self, conversations: &Conversations, request: &TidyRequest) -> ApiResult<api::UndonePass> {
        let _writing = self.tidying.writing.lock();
        undo::undo(&mut self.pass(conversations, request)?)
    }

    /// The first call asks the model, and a later one returns its plan. No request waits for a model.
    pub fn ask(&self, conversations: &Conversations, request: &TidyRequest) -> ApiResult<api::ModelPlan> {
        let mut slot = self.tidying.question.lock();
        if slot.as_ref().is_some_and(|question| !question.is_answered()) {
            return Ok(api::ModelPlan::default());
        }
        let pass = self.pass(conversations, request)?;
        let survey = Survey::of(&pass)?;
        if let Some(question) = slot.take().filter(|question| question.request == *request) {
            return question.into_plan(&pass, &survey);
        }
        if survey.groups.is_empty() {
            return Ok(api::ModelPlan { plan: Some(api::TidyPlan::default()), warnings: Vec::new() });
        }
        *slot = Some(Question::ask(&self.induction, request, &pass, &survey)?);
        Ok(api::ModelPlan::default())
    }

    pub fn proposal(&self, conversations: &Conversations, request: &TidyRequest) -> ApiResult<api::TidyProposal> {
        let pass = self.pass(conversations, request)?;
        let mut lines = Vec::new();
        let eligibility = self.teacher.eligibility(pass.audience.clone());
        for (Candidate { lesson, .. }, _) in pass.lessons(&mut Vec::new())? {
            let id = lesson.id();
            if pass.journal.judgement(&id).is_some_and(|it| it.is_proposed) && eligibility.allows_in_advance(&id) {
                lines.push(agents_md_line(&without_phrases(&redacted(&lesson))));
            }
        }
        Ok(api::TidyProposal { lines })
    }

    fn pass(&self, conversations: &Conversations, request: &TidyRequest) -> ApiResult<Pass<'_>> {
        if request.project.trim().is_empty() {
            return Err(ApiError::bad_request("the project is empty: give its name or git remote"));
        }
        let projects = project::tags(&request.project, &request.aliases);
        let checkout = match &request.checkout {
            Some(folder) => Some(Project::of(folder.as_ref())),
            None => self.mailboxes.history().working_tree(&projects),
        };
        let audience = match self.banks.search_filter(request.bank.as_deref())? {
            Some(bank) => Audience::new(Some(bank), OtherBanks::None),
            None => Audience::new(self.briefings.trusted_bank(conversations, Some(&request.project))?, OtherBanks::Own),
        };
        Ok(Pass {
            banks: &self.banks,
            ingest: &self.ingest,
            teacher: &self.teacher,
            journal: journal::Journal::open(self.banks.home.dir(), &projects[0])?,
            audience: Audience { projects, is_explicit: true, ..audience },
            commit: checkout.as_ref().and_then(|project| excerpts::head(&project.root)),
            checkout,
            checks_all: request.all,
        })
    }
}

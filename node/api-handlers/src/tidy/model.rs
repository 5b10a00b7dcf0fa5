//! Has the configured model write the plan for a batch, in the background.

use std::{collections::BTreeSet, sync::Arc};

use folklore_api::{ApiError, ApiResult, ModelPlan, TidyPlan, TidyRequest};
use folklore_formats::brief;
use folklore_ingest::upload;
use folklore_model_jobs::{Induction, InductionPlan, Priority, QuestionError, answer, ask_directly};
use folklore_models::chat::{Prompt, Schemas};
use folklore_protocol::LessonId;
use futures::FutureExt;
use serde_json::{Value, json};
use tokio::task::JoinHandle;

use super::{
    batch::{self, Batch},
    excerpts::excerpts,
    pass::Pass,
    plan::{CheckedPlan, resolve},
    survey::Survey,
};

const WITHOUT_SHELL: &str = "You cannot open files. Excerpts of the checkout follow the lessons: change a doubtful \
    lesson only if they show it to be wrong. Answer with the plan alone, and leave the fields that you do not need empty.";
/// The lessons get one part in this many of a prompt, and the excerpts the rest.
const PROMPT_PARTS: usize = 5;

/// A call to the model.
pub(super) struct Question {
    pub request: TidyRequest,
    shown: BTreeSet<LessonId>,
    call: JoinHandle<Result<String, QuestionError>>,
}

impl Question {
    pub fn ask(induction: &Arc<Induction>, request: &TidyRequest, pass: &Pass<'_>, survey: &Survey) -> ApiResult<Self> {
        let settings = InductionPlan::of(&induction.configured).map_err(|reason| {
            ApiError::bad_request(format!("no model is configured ({reason}): let your agent run 'folklore tidy'"))
        })?;
        if pass.checkout.as_ref().is_some_and(|project| project.opted_out) {
            return Err(ApiError::refused("the checkout has a .folklore-ignore file, so no model is sent parts of it"));
        }
        let batch = Batch::next(survey, batch::MAX_BYTES.min(settings.prompt_bytes / PROMPT_PARTS));
        let lessons = batch.lessons();
        let room = settings.prompt_bytes.saturating_sub(lessons.len());
        let evidence = pass.checkout.as_ref().and_then(|project| excerpts(project, &batch, room));
        let prompt = Prompt {
            system: format!("{}\n{WITHOUT_SHELL}", batch::INSTRUCTIONS),
            user: format!("LESSONS\n{lessons}\nCHECKOUT\n{}", evidence.as_deref().unwrap_or("It cannot be read.")),
        };
        let induction = induction.clone();
        let scratch = pass.banks.home.dir().join(upload::DIR);
        Ok(Self {
            request: request.clone(),
            shown: batch.entries().map(|entry| entry.lesson.id()).collect(),
            call: tokio::spawn(async move {
                ask_directly(&induction, &settings, scratch, &prompt, &schemas(), Priority::AfterJobs).await
            }),
        })
    }

    pub fn is_answered(&self) -> bool {
        self.call.is_finished()
    }

    /// The valid decisions about the lessons that the model saw. The other lessons come again in the next batch.
    pub fn into_plan(mut self, pass: &Pass<'_>, survey: &Survey) -> ApiResult<ModelPlan> {
        let answer = (&mut self.call).now_or_never().and_then(Result::ok);
        let text = answer.ok_or_else(|| ApiError::failed("the call to the model was cut off"))?.map_err(explain)?;
        let plan = answer::read(&text, "changes").or_else(|problem| answer::read(&text, "keep").or(Err(problem)));
        let mut plan: TidyPlan = plan.map_err(|problem| explain(QuestionError::Unanswered(problem)))?;
        let mut warnings = Vec::new();
        let mut was_shown = |name: &String| {
            let is_shown = resolve(pass, name).is_ok_and(|id| self.shown.contains(&id));
            if !is_shown {
                warnings.push(format!("'{}' is not in the batch", brief(name)));
            }
            is_shown
        };
        plan.changes.retain(|change| change.ids.iter().all(&mut was_shown));
        plan.keep.retain(&mut was_shown);
        plan.agents_md.retain(&mut was_shown);
        let checked = CheckedPlan::of(pass, survey, &plan)?;
        warnings.extend(checked.problems);
        Ok(ModelPlan { plan: Some(checked.valid), warnings })
    }
}

impl Drop for Question {
    fn drop(&mut self) {
        self.call.abort();
    }
}

fn explain(error: QuestionError) -> ApiError {
    let cause = match error {
        QuestionError::Busy => "the model has jobs, or half of its hourly budget is used (see 'folklore jobs')".into(),
        QuestionError::Unavailable(reason) => format!("cannot ask the model: {reason}"),
        QuestionError::Unanswered(reason) => format!("the model gave no plan: {reason}"),
    };
    ApiError::failed(format!("{cause}; run the command again to continue the pass"))
}

fn schemas() -> Schemas {
    let object = |properties: Value| {
        let required: Vec<_> = properties.as_object().into_iter().flat_map(|it| it.keys()).collect();
        json!({"type": "object", "properties": properties, "required": required, "additionalProperties": false})
    };
    let text = json!({"type": "string"});
    let list = json!({"type": "array", "items": text});
    let flag = json!({"type": "boolean"});
    let change = object(json!({"ids": list, "why": text, "text": text, "when": list, "paths": list, "remove": flag}));
    let plan = object(json!({"changes": {"type": "array", "items": change}, "keep": list, "agents_md": list}));
    Schemas { constrained: plan.clone(), portable: plan }
}

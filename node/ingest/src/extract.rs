//! The extraction stage's backends.

use folklore_api::{self as api, ApiError, ApiResult};
use folklore_config::{
    InductionOptions,
    induction::{DEFAULT_ENDED, PROVIDERS},
};
use folklore_fixes::tags::{Tags, UNCONFIRMED};
use folklore_formats::brief;
use folklore_model_jobs::{
    Induction, InductionPlan,
    induction::{AGENT, EXTRACTIVE},
};
use folklore_protocol::LessonDraft;
use folklore_store::lesson_class::Classified;

/// The extractor of outcome-based lessons. Recovery and correction lessons always come from rules.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExtractorBackend {
    /// Rules, applied at once.
    Extractive,
    /// The caller's own model, which requests the prompt later.
    Agent,
    /// Runs are stored and nothing at all is extracted.
    None,
    /// A model service, through the job queue.
    Model(InductionPlan),
}

impl ExtractorBackend {
    /// The backend that a request names. The request's model options override the `configured` ones.
    pub fn named(name: &str, model: &api::ModelRequest, configured: &InductionOptions) -> ApiResult<Self> {
        let backend = match name {
            EXTRACTIVE => Self::Extractive,
            AGENT => Self::Agent,
            "none" => Self::None,
            provider => return Self::model(provider, model, configured),
        };
        // The prompt size is the only model option that also applies to an agent's own model.
        let prompt_bytes = if backend == Self::Agent { None } else { model.prompt_bytes };
        if !(api::ModelRequest { prompt_bytes, ..model.clone() }).is_default() {
            return Err(ApiError::bad_request(format!(
                "'{name}' takes no model options: use --induce openai, gemini or anthropic"
            )));
        }
        Ok(backend)
    }

    fn model(provider: &str, model: &api::ModelRequest, configured: &InductionOptions) -> ApiResult<Self> {
        if !PROVIDERS.contains(&provider) {
            return Err(ApiError::bad_request(format!(
                "no learning backend is called '{}': choose {EXTRACTIVE}, {AGENT}, {} or none",
                brief(provider),
                PROVIDERS.join(", ")
            )));
        }
        let named = InductionOptions {
            url: model.base_url.clone(),
            model: model.model.clone(),
            judge: model.judge,
            procedures: model.procedures,
            prompt_bytes: model.prompt_bytes,
            ..InductionOptions::default()
        };
        let named = named.with_provider(provider).map_err(ApiError::bad_request)?;
        // Another provider's URL and model are not defaults for this one.
        let options = if named.has_provider_of(configured) { named.over(configured.clone()) } else { named };
        InductionPlan::of(&options).map(Self::Model).map_err(ApiError::bad_request)
    }

    /// The model service, if this is one.
    pub fn plan(&self) -> Option<&InductionPlan> {
        if let Self::Model(plan) = self { Some(plan) } else { None }
    }

    /// The configured backend for runs that end on this node.
    pub fn for_ended_runs(induction: &Induction) -> Self {
        let options = &induction.configured;
        let wanted = options.provider.is_some() && options.ended.unwrap_or(DEFAULT_ENDED);
        if wanted && let Ok(plan) = InductionPlan::of(options) { Self::Model(plan) } else { Self::Extractive }
    }
}

/// Whether a lesson is a recovery or a user's correction. Its evidence is in the steps, whatever the run's outcome.
pub fn is_label_free(lesson: &LessonDraft) -> bool {
    lesson.class().is_fix() || lesson.class().is_instruction()
}

/// Whether a draft is a recovery that its own run does not establish.
pub(crate) fn is_unconfirmed(lesson: &LessonDraft) -> bool {
    lesson.tags.has(UNCONFIRMED)
}

//! Checks the model that writes a site's lessons, before its settings are saved.

use std::{cmp::Reverse, path::Path, time::Duration};

use super::options::SiteArgs;
use folklore_api::{ApiError, ApiResult, TimeMs};
use folklore_config::{Config, InductionOptions, Target};
use folklore_models::{
    Endpoint,
    call::{CallError, Patience},
    chat::{ChatModel, ChatProvider, ModelProblem, Prompt},
};
use folklore_pacing::timing;

use crate::cli::Context;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_SUGGESTIONS: usize = 8;

/// Fails if the server refuses a model that the command names. Other problems are warnings, so that a site can be set
/// up offline. Completes the URL in `args` if its server turns out to have Azure's paths.
pub(super) async fn run(args: &mut SiteArgs, dir: &Path, config: &Config, context: &mut Context) -> ApiResult<()> {
    let named = args.model_options(config)?;
    let is_named = named.is_some();
    let options = named.unwrap_or_else(|| config.induction.options.clone());
    let Some(mut finding) = check(options, dir, is_named).await else { return Ok(()) };
    if is_named && let Some(url) = finding.azure_url() {
        let completed = args.with_model_server(&finding.target.url, &url);
        let second = check(completed.model_options(config)?.unwrap_or_default(), dir, is_named).await;
        if second.as_ref().is_none_or(Finding::has_reached_api) {
            context.out.note(&format!("This server has Azure OpenAI's paths, so its base URL is {url}."));
            *args = completed;
            let Some(second) = second else { return Ok(()) };
            finding = second;
        }
    }
    if is_named && finding.is_certain() {
        return Err(ApiError::failed(format!("{}. No setting was changed", finding.explain())));
    }
    context.out.note(&format!("folklore: warning: {}", finding.explain()));
    Ok(())
}

/// Returns `None` if the model works, or if the options name no model server.
async fn check(mut options: InductionOptions, dir: &Path, is_named: bool) -> Option<Finding> {
    options.key_file = options.key_file.map(|file| dir.join(file));
    let target = options.target().ok().filter(|target| target.client().is_none())?;
    let variable = |name: &str| std::env::var(name).ok().filter(|key| !key.trim().is_empty());
    let key_source = match &options.key_file {
        Some(file) => Some(file.display().to_string()),
        None => target.key_variables().into_iter().find(|name| variable(name).is_some()).map(|name| format!("${name}")),
    };
    let unsent = |reason: String| CallError::Unreachable { url: target.url.clone(), reason, unsent: true };
    let needs_key = Endpoint::parse(&target.url).is_ok_and(|endpoint| endpoint.is_vendors());
    let problem = match target.open(&options, variable) {
        Err(reason) => ModelProblem::Unchecked(unsent(reason)),
        Ok(_) if needs_key && key_source.is_none() => ModelProblem::Key(unsent("it needs one".into())),
        Ok(model) => match model.check(&TimeMs::now().to_string(), timing::wait(REQUEST_TIMEOUT)).await {
            // The prompt may be billed, so a model that is already in use gets none.
            minor @ (None | Some(ModelProblem::Retiring(_))) if is_named && may_be_listed_without_chat(&target) => {
                chat_refusal(&model).await.or(minor)?
            }
            problem => problem?,
        },
    };
    Some(Finding { target, key_source, problem })
}

/// OpenAI and its proxies also list models that lack Chat Completions. Azure and resellers have had a prompt already.
fn may_be_listed_without_chat(target: &Target) -> bool {
    let Ok(endpoint) = Endpoint::parse(&target.url) else { return false };
    let name = target.model.trim_start_matches("openai/");
    let version = name.strip_prefix("gpt-").or(name.strip_prefix('o')).unwrap_or_default();
    let has_openai_name = version.starts_with(|c: char| c.is_ascii_digit()) || name.starts_with("codex");
    let is_proxy = has_openai_name && endpoint.is_self_hosted() && !endpoint.may_be_azure();
    target.provider == ChatProvider::OpenAi && (endpoint.is_vendors() || is_proxy)
}

/// The server's refusal to use this model for a short prompt.
async fn chat_refusal(model: &ChatModel) -> Option<ModelProblem> {
    let prompt = Prompt { system: "This is a connection test.".into(), user: "Reply with OK.".into() };
    let patience = Patience { timeout: timing::wait(REQUEST_TIMEOUT), ..Patience::QUERY };
    let error = model.ask(&prompt, &[], patience).await.err()?;
    let is_about_model = match &error {
        CallError::Refused { status: 404, .. } => true,
        CallError::Refused { status: 400, words, .. } => error.cause().is_none() && words.contains("model"),
        _ => false,
    };
    is_about_model.then(|| ModelProblem::Unknown { error, offered: Vec::new() })
}

struct Finding {
    target: Target,
    /// The file or the variable from which the check took its key.
    key_source: Option<String>,
    problem: ModelProblem,
}

impl Finding {
    /// Whether the daemon would fail too.
    fn is_certain(&self) -> bool {
        match self.problem {
            // A running daemon may have a key that this shell lacks.
            ModelProblem::Key(_) => self.key_source.is_some(),
            ModelProblem::Url(_) | ModelProblem::Unknown { .. } | ModelProblem::Retired { .. } => true,
            _ => false,
        }
    }

    fn has_reached_api(&self) -> bool {
        match &self.problem {
            ModelProblem::Url(_) => false,
            ModelProblem::Unchecked(error) => error.timed_out() || matches!(error, CallError::Busy { .. }),
            _ => true,
        }
    }

    /// The URL to try next, in case the server is an Azure resource behind a proxy or a private name.
    fn azure_url(&self) -> Option<String> {
        if self.target.provider != ChatProvider::OpenAi || !matches!(self.problem, ModelProblem::Url(_)) {
            return None;
        }
        let endpoint = Endpoint::parse(&self.target.url).ok().filter(|endpoint| !endpoint.may_be_azure())?;
        Some(endpoint.join("/openai/v1"))
    }

    /// The cause and the remedy.
    fn explain(&self) -> String {
        let Target { provider, url, model } = &self.target;
        let set_model = format!("folklore fleet set --model {model}");
        match (&self.problem, &self.key_source) {
            (ModelProblem::Key(error), Some(source)) => format!(
                "{url} refuses the key in {source} ({}). Put a key there whose account may use the model {model}, or \
                 name another with --key-file",
                cause(error)
            ),
            (ModelProblem::Key(error), None) => format!(
                "this shell has no key for {url} ({}), so the model is unchecked. Set {} or add --key-file, and run \
                 '{set_model}'",
                cause(error),
                self.target.key_variables()[1..].join(" or ")
            ),
            (ModelProblem::Url(error), _) => format!(
                "the {} API was not found at {url} ({}). Beside --model, give the server's base URL as --upstream or \
                 --model-url, or its API as --model-api",
                provider.as_str(),
                cause(error)
            ),
            (ModelProblem::Unknown { error, offered }, _) => {
                format!("{url} refuses the model {model} ({}). {}", cause(error), self.suggest(offered))
            }
            (ModelProblem::Retired { offered }, _) => {
                format!("{url} has shut down the model {model}. {}", self.suggest(offered))
            }
            (ModelProblem::Retiring(date), _) => format!(
                "{url} will shut down the model {model} on {date}. Before then, run 'folklore fleet set --model NAME'"
            ),
            (ModelProblem::Unchecked(error), _) => format!(
                "cannot check the model {model} at {url} ({}). Corrections stay queued until it answers. 'folklore \
                 fleet set' checks again, and '{set_model} --model-url URL' corrects the address",
                cause(error)
            ),
            (problem, _) => format!("the check of the model {model} at {url} found a problem: {problem:?}"),
        }
    }

    fn suggest(&self, offered: &[String]) -> String {
        if Endpoint::parse(&self.target.url).is_ok_and(|endpoint| endpoint.may_be_azure()) {
            return "On Azure, --model takes the name of a deployment".into();
        }
        if offered.is_empty() {
            return "Name another with --model".into();
        }
        let common_prefix =
            |name: &str| name.bytes().zip(self.target.model.bytes()).take_while(|(a, b)| a == b).count();
        let mut closest = offered.to_vec();
        closest.sort_by_key(|name| (Reverse(common_prefix(name)), name.len()));
        closest.truncate(MAX_SUGGESTIONS);
        format!("Name another with --model, such as: {}", closest.join(", "))
    }
}

/// An error without its URL and its general remedy.
fn cause(error: &CallError) -> String {
    match error {
        CallError::Unreachable { reason, .. } | CallError::BadAnswer { reason, .. } => reason.clone(),
        CallError::Busy { status, words, .. } | CallError::Refused { status, words, .. } => {
            let body: serde_json::Value = serde_json::from_str(words).unwrap_or_default();
            let message = body["error"]["message"].as_str().unwrap_or(words).replace(char::is_control, " ");
            let is_web_page = message.starts_with('<');
            if message.is_empty() || is_web_page {
                format!("HTTP {status}")
            } else {
                format!("HTTP {status}: {message}")
            }
        }
    }
}

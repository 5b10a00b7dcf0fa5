//! Checks a model's server, key and name before any job depends on them.
//!
//! The server's list of models is free, so it is read first. It cannot prove that a model is absent: servers accept
//! aliases, and a restricted key may not read the list. A short prompt decides those cases.

use std::time::Duration;

use serde_json::Value;

use super::{ChatModel, ChatProvider, Prompt, check_model_name};
use crate::{
    Cause,
    call::{CallError, Patience},
};

const DATE_BYTES: usize = "2000-01-01".len();

/// What a check has found against a model.
#[derive(Debug)]
#[non_exhaustive]
pub enum ModelProblem {
    /// The server refuses the key, or its account.
    Key(CallError),
    /// The server does not have this API at this URL.
    Url(CallError),
    /// The server does not know the model.
    Unknown {
        /// The server's refusal.
        error: CallError,
        /// The current models in the server's list.
        offered: Vec<String>,
    },
    /// The provider has shut the model down.
    Retired {
        /// The current models in the server's list.
        offered: Vec<String>,
    },
    /// The model works until this date.
    Retiring(String),
    /// The server is unreachable or busy, or its response proves nothing.
    Unchecked(CallError),
}

/// An entry in a server's list of models.
struct ListedModel {
    name: String,
    shutdown_date: Option<String>,
    is_retired: bool,
}

impl ListedModel {
    fn parse(entry: &Value, now: &str) -> Option<Self> {
        let name = entry["id"].as_str().or(entry["name"].as_str())?;
        // Names and dates are printed on the user's terminal.
        check_model_name(name).ok()?;
        let shutdown_date = entry["shutdown_date"].as_str().or(entry["retires_at"].as_str()).and_then(date_of);
        let is_retired = match entry["lifecycle"].as_str() {
            // Anthropic's models may outlive their scheduled date.
            Some(stage) => stage == "retired",
            None => shutdown_date.is_some() && shutdown_date < date_of(now),
        };
        Some(Self { name: short_name(name).to_owned(), shutdown_date: shutdown_date.map(String::from), is_retired })
    }
}

impl ChatModel {
    /// Returns the model's problem, if it has one. `now` is an RFC 3339 time, and `timeout` limits each request.
    pub async fn check(&self, now: &str, timeout: Duration) -> Option<ModelProblem> {
        let models = match self.list_models(now, timeout).await {
            Ok(models) => models,
            Err(error) if error.is_passing() => return Some(ModelProblem::Unchecked(error)),
            Err(_) => Vec::new(),
        };
        let offered = models.iter().filter(|it| !it.is_retired).map(|it| it.name.clone()).collect();
        let listed = models.iter().find(|it| it.name == short_name(&self.config.model));
        if listed.is_some_and(|it| it.is_retired) {
            return Some(ModelProblem::Retired { offered });
        }
        if listed.is_none() || self.may_list_without_key() {
            let prompt = Prompt { system: "This is a connection test.".into(), user: "Reply with OK.".into() };
            if let Err(error) = self.ask(&prompt, &[], Patience { timeout, ..Patience::QUERY }).await {
                return Some(classify(error, offered));
            }
        }
        listed?.shutdown_date.clone().map(ModelProblem::Retiring)
    }

    /// A reseller's catalogue is often public, so reading it says nothing about the key.
    fn may_list_without_key(&self) -> bool {
        !self.service.endpoint.is_self_hosted() && !self.service.endpoint.is_vendors()
    }

    async fn list_models(&self, now: &str, timeout: Duration) -> Result<Vec<ListedModel>, CallError> {
        // These platforms list what could be deployed, and not what is.
        if self.service.endpoint.may_be_azure() || self.service.endpoint.is_vertex() {
            return Ok(Vec::new());
        }
        let (path, field) = match self.config.provider {
            ChatProvider::OpenAi => ("/v1/models", "data"),
            ChatProvider::Anthropic => ("/v1/models?limit=1000", "data"),
            ChatProvider::Gemini => ("/v1beta/models?pageSize=1000", "models"),
        };
        let list = self.service.get(path, timeout).await?;
        let entries = list[field].as_array().into_iter().flatten();
        Ok(entries.filter_map(|entry| ListedModel::parse(entry, now)).collect())
    }
}

fn classify(error: CallError, offered: Vec<String>) -> ModelProblem {
    let CallError::Refused { status, words, .. } = &error else { return ModelProblem::Unchecked(error) };
    let cause = Cause::of(words);
    let message = words.to_lowercase();
    let is_about_model = message.contains("model") || message.contains("deployment");
    match *status {
        401..=403 => ModelProblem::Key(error),
        404 | 410 if is_about_model || !offered.is_empty() => ModelProblem::Unknown { error, offered },
        300..=399 | 404 | 405 => ModelProblem::Url(error),
        // Gemini answers a bad key with 400, and LiteLLM an unknown model.
        _ if cause == Some(Cause::Account) => ModelProblem::Key(error),
        400 | 422 if cause.is_none() && is_about_model => ModelProblem::Unknown { error, offered },
        _ => ModelProblem::Unchecked(error),
    }
}

/// Removes Gemini's prefix and Ollama's default tag, which requests may omit.
fn short_name(name: &str) -> &str {
    name.trim_start_matches("models/").trim_end_matches(":latest")
}

fn date_of(time: &str) -> Option<&str> {
    time.get(..DATE_BYTES).filter(|date| date.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-'))
}

//! The optional `Folklore-` request headers.

use axum::http::HeaderMap;
use folklore_api::parse_outcome;
use folklore_events::hash;
use folklore_protocol::Outcome;
use folklore_scope::environment;

use super::{error::GatewayError, headers::take_header, rejections::Rejections};

const MAX_NAME_BYTES: usize = 200;
/// The libraries of OpenAI and Anthropic set this header, which is forwarded.
const RETRY_COUNT: &str = "x-stainless-retry-count";

#[derive(Debug, Clone)]
pub(crate) struct Labels {
    pub run: Option<String>,
    pub project: Option<String>,
    /// The daemon checks and repairs it, so that a framework's own name for an agent never fails a request.
    pub agent: Option<String>,
    /// `None` for production.
    pub environment: Option<String>,
    pub outcome: Option<Outcome>,
    /// Whether the call is an agent's task, if the caller says.
    pub is_task: Option<bool>,
    pub rejections: Rejections,
    /// Whether the client's library says that it has sent the request before.
    pub is_retry: bool,
    /// The hash of the caller's Folklore token and its environment. A history that is replayed in another environment
    /// must not continue the original.
    caller: blake3::Hash,
}

impl Labels {
    /// Removes the headers, so that they are not forwarded.
    pub fn take(headers: &mut HeaderMap, token: Option<&str>) -> Result<Self, GatewayError> {
        let agent = take_header(headers, "Folklore-Agent");
        let agent = agent.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
        let rejections = Rejections::take(headers)?;
        let mut text = |name: &'static str| {
            let value = take_header(headers, name);
            match value.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned()) {
                Some(text) if text.len() > MAX_NAME_BYTES => Err(GatewayError::Header(name, "at most 200 bytes long")),
                text => Ok(text),
            }
        };
        let outcome = match text("Folklore-Outcome")?.as_deref().map(parse_outcome) {
            None | Some(Some(Outcome::Unknown)) => None,
            Some(None) => return Err(GatewayError::Header("Folklore-Outcome", "success or failure, or true or false")),
            Some(known) => known,
        };
        let is_task = match text("Folklore-Task")?.map(|text| text.to_ascii_lowercase()).as_deref() {
            None => None,
            Some("true") => Some(true),
            Some("false") => Some(false),
            Some(_) => return Err(GatewayError::Header("Folklore-Task", "true or false")),
        };
        let environment = text("Folklore-Environment")?.as_deref().and_then(environment::named);
        let caller = blake3::hash(environment::join(token.unwrap_or_default(), environment.as_deref()).as_bytes());
        Ok(Self {
            run: text("Folklore-Run")?,
            project: text("Folklore-Project")?,
            agent,
            environment,
            outcome,
            is_task,
            rejections,
            is_retry: headers.get(RETRY_COUNT).is_some_and(|count| count != "0"),
            caller,
        })
    }

    /// The name of the run's project in its environment.
    pub fn project_or(&self, default: &str) -> String {
        environment::join(self.project.as_deref().unwrap_or(default), self.environment.as_deref())
    }

    /// What the labels say of the project and the environment of a run that they grade.
    pub fn project_selector(&self) -> Option<String> {
        Some(self.project_or("")).filter(|name| !name.is_empty())
    }

    /// Whether a request with these labels can continue a conversation that began with `first`.
    pub fn continues(&self, first: &Self) -> bool {
        self.run == first.run && (self.project.is_none() || self.project == first.project) && self.is_caller_of(first)
    }

    pub fn run_hash(&self) -> u64 {
        self.run.as_deref().map_or(0, |run| hash("run", [run]))
    }

    pub fn caller(&self) -> String {
        self.caller.to_hex().to_string()
    }

    pub fn is_caller_of(&self, other: &Self) -> bool {
        self.caller.as_bytes() == other.caller.as_bytes()
    }
}

//! Removes server-side secrets from responses, whichever field or error message they appear in.

use folklore_api::{ApiError, ApiResult};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

/// Pairs of a text and its replacement, both JSON-escaped.
#[derive(Default)]
pub(crate) struct Substitutions(Vec<[String; 2]>);

impl Substitutions {
    pub fn add(&mut self, from: &str, to: &str) {
        self.0.push([from, to].map(|text| {
            let quoted = Value::from(text).to_string();
            quoted[1..quoted.len() - 1].to_owned()
        }));
    }

    pub fn apply<T: Serialize + DeserializeOwned>(&self, answer: ApiResult<T>) -> ApiResult<T> {
        match answer {
            _ if self.0.is_empty() => answer,
            Ok(value) => self.rewrite(value),
            Err(error) => Err(self.rewrite(error)?),
        }
    }

    fn rewrite<T: Serialize + DeserializeOwned>(&self, value: T) -> ApiResult<T> {
        match self.replace(serde_json::to_string(&value).map_err(failed)?) {
            Some(json) => serde_json::from_str(&json).map_err(failed),
            None => Ok(value),
        }
    }

    /// `None` if nothing changes.
    fn replace(&self, json: String) -> Option<String> {
        let first = self.0.iter().position(|[from, _]| json.contains(from))?;
        Some(self.0[first..].iter().fold(json, |json, [from, to]| json.replace(from, to)))
    }
}

fn failed(error: serde_json::Error) -> ApiError {
    tracing::error!(%error, "cannot filter a response");
    ApiError::failed("internal error; see the daemon's log")
}

//! Reads the environment that a request names, and says what its route makes of it.

use std::fmt;

use axum::http::HeaderMap;
use folklore_api::{ApiError, ApiResult};
use folklore_scope::{Environment, environment};
use serde::Deserialize;

/// How a route treats environments. Every route that writes must say so.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Treatment {
    /// It changes only the runs, threads and lessons that the request's environment [reaches](Environment::reaches).
    Within,
    /// Likewise, and its body may name the environment in place of the header.
    WithinNamed,
    /// It may change what any environment has, so it is refused outside production.
    ProductionOnly,
    /// It concerns the node or a bank, which all environments share, and no run or lesson.
    Unaffected,
}

impl fmt::Display for Treatment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Within | Self::WithinNamed => "Stays within the request's environment.",
            Self::ProductionOnly => "Refused if the request names an environment other than production.",
            Self::Unaffected => "The same in every environment.",
        })
    }
}

/// The fields with which a body names an environment.
#[derive(Default, Deserialize)]
struct Fields {
    environment: Option<String>,
    project: Option<String>,
    upcoming_run: Option<UpcomingRun>,
}

#[derive(Deserialize)]
struct UpcomingRun {
    begin: Box<Fields>,
}

impl Treatment {
    /// The environment of a request to the route at `path`. `named` is the one in its header.
    pub(super) fn resolve(self, path: &str, named: Option<Environment>, body: &[u8]) -> ApiResult<Environment> {
        match (self, named.unwrap_or_default()) {
            (Self::Within, environment) => Ok(environment),
            // The handler reports a malformed body.
            (Self::WithinNamed, _) => serde_json::from_slice::<Fields>(body).unwrap_or_default().resolve(named),
            (Self::ProductionOnly, environment) if !environment.is_production() => Err(ApiError::refused(format!(
                "{path} may change what other environments have, so it is refused in {environment}: name no environment"
            ))),
            (Self::ProductionOnly | Self::Unaffected, _) => Ok(Environment::PRODUCTION),
        }
    }
}

impl Fields {
    fn resolve(self, in_header: Option<Environment>) -> ApiResult<Environment> {
        let upcoming = self.upcoming_run.and_then(|run| run.begin.environment);
        let in_project = self.project.as_deref().and_then(|name| environment::split(name).1);
        let in_body = [self.environment.as_deref(), upcoming.as_deref(), in_project].into_iter().flatten();
        let mut named = in_body.filter(|name| !name.is_empty()).map(Environment::named).chain(in_header);
        let first = named.next().unwrap_or_default();
        match named.find(|other| *other != first) {
            None => Ok(first),
            Some(other) => {
                Err(ApiError::bad_request(format!("the request names two environments, {first} and {other}: name one")))
            }
        }
    }
}

/// Routers such as LiteLLM pass on only the headers that begin with `X-`.
pub(crate) fn in_header(headers: &HeaderMap) -> Option<Environment> {
    let values = [headers.get(Environment::HEADER), headers.get("x-folklore-environment")];
    let value = values.into_iter().flatten().find(|value| !value.is_empty())?;
    Some(Environment::named(&String::from_utf8_lossy(value.as_bytes())))
}

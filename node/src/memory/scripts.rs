//! Answers `POST /v1/script`.

use super::Services;
use crate::api::{ApiError, ApiResult, ScriptRequest, ScriptResponse};

impl Services {
    /// Starts a script, or gives it the results of a round.
    pub fn run_script(&self, request: ScriptRequest) -> ApiResult<ScriptResponse> {
        let scripts = &self.ingest.library().scripts;
        let owner = match request.bank.as_deref() {
            Some(name) => Some(self.banks.resolve(Some(name))?.id),
            None => self.banks.view.bank,
        };
        match (request.code, request.script) {
            (Some(code), None) => scripts.start(owner, code, request.tools, &[]),
            (None, Some(id)) => scripts.resume(owner, &id, request.round, request.results, request.stop),
            _ => Err(ApiError::bad_request("give `code` to start a script, or `script` to continue one")),
        }
    }
}

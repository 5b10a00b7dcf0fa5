//! Translates the usage that a recorded run's agent reports for the run's meter.

use folklore_api::{self as api, ApiError, ApiResult, TimeMs};
use folklore_formats::usage::{UsageByModel, call_id};
use folklore_run_log::ReportedCall;
use folklore_stats::Measured;
use folklore_store::storage::runs::log::RunInfo;
use serde_json::Value;

use super::Runs;

const UNREADABLE_USAGE: &str = "'usage' has no token counts: pass the usage object of the model's response as it is, \
                                or {\"input_tokens\": N, \"cached_input_tokens\": N, \"output_tokens\": N}";

impl Runs {
    /// Like [`Self::step`], and notes the call of the model that came before the step.
    pub fn metered_step(&self, request: api::MeteredStepRequest) -> ApiResult<api::StepResponse> {
        let has_only_usage = request.has_only_usage();
        let api::MeteredStepRequest { step, usage, call } = request;
        let Some(usage) = usage.map(Value::Object) else {
            return match call {
                Some(_) => Err(ApiError::bad_request("'call' describes the call that 'usage' is for: give both")),
                None => self.step(step),
            };
        };
        let tokens = UsageByModel::of_report(&usage).or_else(|| UsageByModel::of_response(&usage));
        let tokens = tokens.ok_or_else(|| ApiError::bad_request(UNREADABLE_USAGE))?;
        let lease = self.banks.lease(&step.run)?;
        let after_step = step.n.saturating_sub(1);
        let response = if has_only_usage { self.without_step(&step)? } else { self.step(step)? };
        let api::CallDetails { id, began, duration_ms } = call.unwrap_or_default();
        let id = call_id(&id.unwrap_or_else(|| serde_json::json!([after_step, tokens.sum, began]).to_string()));
        let call = ReportedCall { id, after_step, received: TimeMs(self.ingest.now_ms()), began, duration_ms, tokens };
        let info = self.banks.store.run_info(&lease.name)?;
        self.live_runs.with_recorded(&info, |run| {
            run.meter_call(call);
            Ok(response)
        })
    }

    /// Checks a request that records no step.
    fn without_step(&self, request: &api::StepRequest) -> ApiResult<api::StepResponse> {
        let lease = self.banks.lease(&request.run)?;
        let info = self.deliveries.leased_run(&lease)?;
        self.failover.check_current(&info)?;
        let next = info.steps.saturating_add(1);
        if !(1..=next).contains(&request.n) {
            return Err(ApiError::bad_request(format!("'n' is the step that follows the call: give 1 to {next}")));
        }
        Ok(api::StepResponse {
            run: lease.to_string(),
            n: request.n,
            next,
            state: info.state.to_string(),
            known: false,
            started: false,
            redacted: Vec::new(),
        })
    }

    /// What a run has cost so far. `None` for another node's run, a state log, and one that ended unmeasured.
    pub(crate) fn measured(&self, info: &RunInfo) -> ApiResult<Option<Measured>> {
        match info.ended {
            _ if info.copy_of.is_some() || info.is_state() => Ok(None),
            Some(ended) => Ok(self.ingest.usage().turns.finished(&ended.digest)),
            None => self.live_runs.with_recorded(info, |run| Ok(folklore_run_log::measured(run.session()))),
        }
    }
}

//! Measures what a recorded run costs, from its steps and from the usage that its agent has reported.

use std::collections::{BTreeMap, HashMap, HashSet};

use folklore_formats::usage::call_id;
use folklore_store::storage::runs::log::{Checkpoint, Recorded, RunInfo};
use serde_json::Value;

use super::Runs;
use crate::{
    api::{self, ApiError, ApiResult, ModelTurn, TimeMs, UsageByModel},
    recall::results::TrialRun,
    stats::{
        cost::{CostMeter, Measured, MeteredStep},
        turn_files::{Report, ReportedCall},
        usage::Usage,
    },
};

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
        self.ingest.usage().turns.add_report(&TrialRun::of(&info).key, &Report::Call(call));
        Ok(response)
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
    pub(in crate::memory) fn measured(&self, info: &RunInfo) -> ApiResult<Option<Measured>> {
        match info.ended {
            _ if info.copy_of.is_some() || info.is_state() => Ok(None),
            Some(ended) => Ok(self.ingest.usage().turns.finished(&ended.digest)),
            None => Ok(self.measure(&self.banks.store.checkpoint_of(&info.id)?)),
        }
    }

    pub(super) fn measure(&self, Checkpoint { info, steps, .. }: &Checkpoint) -> Option<Measured> {
        let mut calls: Vec<ReportedCall> = Vec::new();
        let mut call_positions: HashMap<u64, usize> = HashMap::new();
        let mut text_bytes: BTreeMap<u32, usize> = BTreeMap::new();
        let mut texts = HashSet::new();
        for report in self.ingest.usage().turns.reports(&TrialRun::of(info).key) {
            match report {
                Report::Call(call) => match call_positions.get(&call.id) {
                    Some(&at) => calls[at] = ReportedCall { received: calls[at].received, ..call },
                    None => {
                        call_positions.insert(call.id, calls.len());
                        calls.push(call);
                    }
                },
                Report::Text { id, after_step, bytes } => {
                    if texts.insert((id, after_step)) {
                        *text_bytes.entry(after_step).or_default() += bytes;
                    }
                }
            }
        }
        let mut meter =
            if calls.is_empty() { inferred(info, steps, &text_bytes) } else { reported(info, steps, &calls) };
        let inner_calls = self.inner_calls(info);
        for Recorded { step, .. } in steps {
            meter.count_call(&step.action, &step.observation);
        }
        for (added, (after_step, _)) in (1_u32..).zip(&inner_calls) {
            meter.add_inner_call(after_step + added);
        }
        for step in steps.iter().map(|it| &it.step).chain(inner_calls.iter().map(|(_, step)| step)) {
            if let Some(cause) = Usage::cause_of_step(&step.action, &step.observation) {
                meter.add_error(vec![cause]);
            }
        }
        let mut cost = meter.cost()?;
        // The turns leave out the last tool's time, and any time that was not reported.
        let last_ms = calls.iter().map(|call| call.received.0).chain(steps.last().map(|step| step.at_ms)).max();
        cost.duration_ms = cost.duration_ms.max(last_ms.unwrap_or(0).saturating_sub(info.began_ms));
        Some(Measured { cost, turns: meter.turns(), error_causes: meter.error_causes().to_vec() })
    }
}

fn reported(info: &RunInfo, steps: &[Recorded], calls: &[ReportedCall]) -> CostMeter {
    let mut meter = CostMeter::default();
    for ReportedCall { id, after_step, began, duration_ms, tokens, .. } in calls.iter().cloned() {
        let step_before = (after_step as usize).checked_sub(1).and_then(|at| steps.get(at));
        let began = began.unwrap_or(TimeMs(step_before.map_or(info.began_ms, |step| step.at_ms)));
        meter.add_turn(id, ModelTurn { after_step, began, duration_ms, tokens });
    }
    meter
}

/// `text_bytes` has the size of the lessons that followed each step.
fn inferred(info: &RunInfo, steps: &[Recorded], text_bytes: &BTreeMap<u32, usize>) -> CostMeter {
    let lessons_after = |n: u32| text_bytes.get(&n).copied().unwrap_or(0);
    let mut meter = CostMeter::default();
    meter.add_step(&MeteredStep::prompt(None, 0, TimeMs(info.began_ms), &info.task));
    meter.add_text(None, lessons_after(0));
    for Recorded { n, at_ms, step, .. } in steps {
        let written_bytes = step.think.len() + step.action.len();
        if step.is_call() || !step.observation.is_empty() {
            let result = MeteredStep::prompt(None, *n, TimeMs(*at_ms), &step.observation);
            meter.add_step(&MeteredStep { written_bytes, ..result });
            meter.add_text(None, lessons_after(*n));
        } else {
            meter.add_answer(written_bytes);
        }
    }
    meter
}

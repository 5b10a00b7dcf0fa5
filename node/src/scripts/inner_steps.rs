//! The calls that scripts have made, as steps on their way into runs. In a run they follow their script's own step.

use std::time::Duration;

use folklore_formats::steps;
use folklore_protocol::{BankId, LessonId};
use folklore_store::{run::Step, storage::bank::Store};
use parking_lot::Mutex;
use serde_json::Value;

use super::{InnerCall, account::script_id_in, recent::Recent};
use crate::{banks::shards::is_within, scope::Host, stats::routine_calls::CallOutcome};

/// The `think` of a call that a script has made. A [`Step`] cannot gain a field, because its encoding defines digests.
pub(crate) const INNER_MARK: &str = "[called by the script]";
/// How long the calls of an ended script wait for the step that has its result.
const MAX_UNCLAIMED_AGE: Duration = Duration::from_hours(1);
const MAX_KEPT_BYTES: usize = 64 << 20;

/// Whether a script has made this call, which therefore took no turn of the model.
pub(crate) fn is_inner(step: &Step) -> bool {
    step.think == INNER_MARK
}

/// One call of a routine, and how it has ended.
pub(crate) struct RoutineCall {
    pub routine: LessonId,
    pub outcome: CallOutcome,
}

/// What a script leaves for the run that records its result.
#[derive(Default)]
pub(crate) struct ScriptReport {
    /// Its tool calls, not redacted.
    pub steps: Vec<Step>,
    /// In the order in which they began.
    pub routine_calls: Vec<RoutineCall>,
    /// Whether it has ended without returning.
    pub has_stopped: bool,
}

struct EndedScript {
    id: String,
    /// The only bank whose runs may take its report, if there is one.
    owner: Option<BankId>,
    /// Empty once a run has taken it.
    report: ScriptReport,
    hosts: Vec<Host>,
}

pub(crate) struct InnerSteps {
    ended: Mutex<Recent<EndedScript>>,
}

impl Default for InnerSteps {
    fn default() -> Self {
        Self { ended: Mutex::new(Recent::new(MAX_KEPT_BYTES)) }
    }
}

impl InnerSteps {
    pub(super) fn keep(&self, id: String, owner: Option<BankId>, report: ScriptReport) {
        if report.steps.is_empty() && report.routine_calls.is_empty() && !report.has_stopped {
            return;
        }
        let mut hosts = Vec::new();
        for host in report.steps.iter().flat_map(|step| Host::visited_by(&step.action, &step.observation)) {
            if !hosts.contains(&host) {
                hosts.push(host);
            }
        }
        let bytes = text_bytes(&report.steps);
        self.ended.lock().add(EndedScript { id, owner, report, hosts }, bytes);
    }

    pub(super) fn take(&self, id: &str, is_owner: impl Fn(Option<BankId>) -> bool) -> ScriptReport {
        let mut ended = self.ended.lock();
        let Some(mut script) = ended.take(|it| it.id == id && is_owner(it.owner)) else {
            return ScriptReport::default();
        };
        let report = std::mem::take(&mut script.report);
        // The run asks for the parts of these hosts next.
        ended.add(script, 0);
        report
    }

    /// The hosts that a script has visited, if `result` is its result and a run in `bank` may have its calls.
    pub fn hosts_behind(&self, result: &str, store: &Store, bank: Option<BankId>) -> Vec<Host> {
        let Some(id) = script_id_in(result) else { return Vec::new() };
        let ended = self.ended.lock();
        match ended.values().rfind(|it| it.id == id) {
            Some(script) if bank.map_or(script.owner.is_none(), |bank| is_within(store, script.owner, &bank)) => {
                script.hosts.clone()
            }
            _ => Vec::new(),
        }
    }

    /// Drops what has waited too long, and returns whether anything is left.
    pub(super) fn expire(&self) -> bool {
        let mut ended = self.ended.lock();
        ended.drop_older_than(MAX_UNCLAIMED_AGE);
        !ended.is_empty()
    }
}

pub(super) fn to_step(InnerCall { call, result, .. }: InnerCall) -> Step {
    Step {
        think: INNER_MARK.into(),
        action: steps::action(&call.tool, &call.parsed_arguments),
        observation: steps::observation(&Value::String(result.text), result.is_error),
    }
}

fn text_bytes(steps: &[Step]) -> usize {
    steps.iter().map(|step| step.action.len() + step.observation.len()).sum()
}

//! The calls that scripts have made, as steps on their way into runs. In a run they follow their script's own step.

use std::{path::Path, time::Duration};

use folklore_api::script_id_in;
use folklore_banks::is_within;
use folklore_protocol::{BankId, LessonId};
use folklore_scope::Host;
use folklore_stats::CallOutcome;
use folklore_store::{run::Step, storage::bank::Store};
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

use super::{recent::Recent, report_files::ReportFiles};

/// The `think` of a call that a script has made. A [`Step`] cannot gain a field, because its encoding defines digests.
pub const INNER_MARK: &str = "[called by the script]";
/// How long the calls of an ended script wait for the step that has its result.
const MAX_UNCLAIMED_AGE: Duration = Duration::from_hours(1);
const MAX_KEPT_BYTES: usize = 64 << 20;

/// Whether a script has made this call, which therefore took no turn of the model.
pub fn is_inner(step: &Step) -> bool {
    step.think == INNER_MARK
}

/// One call of a routine, and how it has ended.
#[derive(Serialize, Deserialize)]
pub struct RoutineCall {
    pub routine: LessonId,
    pub outcome: CallOutcome,
}

/// What a script leaves for the run that records its result.
#[derive(Default, Serialize, Deserialize)]
pub struct ScriptReport {
    /// Its tool calls, not redacted.
    pub steps: Vec<Step>,
    /// In the order in which they began.
    pub routine_calls: Vec<RoutineCall>,
    /// Whether it has ended without returning.
    pub has_stopped: bool,
}

#[derive(Serialize, Deserialize)]
struct EndedScript {
    id: String,
    /// The only bank whose runs may take its report, if there is one.
    owner: Option<BankId>,
    /// Empty once a run has taken it.
    report: ScriptReport,
    hosts: Vec<Host>,
}

/// The reports of ended scripts. Each is in memory, and in a file until its run has stored it.
pub struct InnerSteps {
    ended: Mutex<Recent<EndedScript>>,
    files: ReportFiles,
}

impl InnerSteps {
    pub(crate) fn of_home(home: &Path) -> Self {
        Self { ended: Mutex::new(Recent::new(MAX_KEPT_BYTES)), files: ReportFiles::of_home(home) }
    }

    pub(crate) fn keep(&self, id: String, owner: Option<BankId>, report: ScriptReport) {
        if report.steps.is_empty() && report.routine_calls.is_empty() && !report.has_stopped {
            return;
        }
        let mut hosts = Vec::new();
        for host in report.steps.iter().flat_map(|step| Host::visited_by(&step.action, &step.observation)) {
            if !hosts.contains(&host) {
                hosts.push(host);
            }
        }
        let script = EndedScript { id, owner, report, hosts };
        if let Err(error) = self.files.write(&script.id, &script) {
            tracing::warn!(%error, "cannot write a script's calls, so a restart before its step would lose them");
        }
        self.add(&mut self.ended.lock(), script);
    }

    pub(crate) fn take(&self, id: &str, is_owner: impl Fn(Option<BankId>) -> bool) -> ScriptReport {
        let mut ended = self.ended_with(id);
        let Some(mut script) = ended.take(|it| it.id == id && is_owner(it.owner)) else {
            return ScriptReport::default();
        };
        let report = std::mem::take(&mut script.report);
        // The run asks for the parts of these hosts next.
        self.add(&mut ended, script);
        report
    }

    /// Deletes the file of the script with this `result`, now that a run has stored its calls.
    pub fn release(&self, result: &str) {
        if let Some(id) = script_id_in(result) {
            self.files.delete(id);
        }
    }

    /// The hosts that a script has visited, if `result` is its result and a run in `bank` may have its calls.
    pub fn hosts_behind(&self, result: &str, store: &Store, bank: Option<BankId>) -> Vec<Host> {
        let Some(id) = script_id_in(result) else { return Vec::new() };
        let ended = self.ended_with(id);
        match ended.values().rfind(|it| it.id == id) {
            Some(script) if bank.map_or(script.owner.is_none(), |bank| is_within(store, script.owner, &bank)) => {
                script.hosts.clone()
            }
            _ => Vec::new(),
        }
    }

    /// Drops what has waited too long, and returns whether anything is left.
    pub(crate) fn expire(&self) -> bool {
        let has_files = self.files.delete_older_than(MAX_UNCLAIMED_AGE);
        let mut ended = self.ended.lock();
        ended.drop_older_than(MAX_UNCLAIMED_AGE);
        has_files || !ended.is_empty()
    }

    /// The ended scripts, with the one that has this id even if an earlier process has run it.
    fn ended_with(&self, id: &str) -> MutexGuard<'_, Recent<EndedScript>> {
        let mut ended = self.ended.lock();
        if ended.values().rev().all(|it| it.id != id) {
            match self.files.read(id) {
                Ok(Some(script)) => self.add(&mut ended, script),
                Ok(None) => {}
                Err(error) => tracing::warn!(%error, "cannot read a script's calls, so its run lacks them"),
            }
        }
        ended
    }

    fn add(&self, ended: &mut Recent<EndedScript>, script: EndedScript) {
        let bytes = text_bytes(&script.report.steps);
        for evicted in ended.add(script, bytes) {
            self.files.delete(&evicted.id);
        }
    }
}

fn text_bytes(steps: &[Step]) -> usize {
    steps.iter().map(|step| step.action.len() + step.observation.len()).sum()
}

//! [`Scripts`], which starts and resumes scripts, and keeps the reports of those that have ended.

use std::{
    collections::HashMap,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::{ApiError, ApiResult, SCRIPT_ID_LETTERS, ScriptCall, ScriptResponse, ScriptResult};
use folklore_banks::is_within;
use folklore_fixes::step::StepStatus;
use folklore_formats::steps;
use folklore_pacing::{Pacer, timing};
use folklore_protocol::{BankId, Lesson, LessonId};
use folklore_script_engine::{Call, Engine, Gate, Program, Progress, Routine, RoutineUse, StopReason};
use folklore_store::{
    run::{Step, elide},
    storage::bank::Store,
};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;

use crate::{
    account::Warning,
    inner_steps::{INNER_MARK, InnerSteps, RoutineCall, ScriptReport},
    processes::Processes,
    routine,
};

const MAX_RUNNING: usize = 256;
/// How long a script waits for the results of a round.
const MAX_WAIT: Duration = Duration::from_mins(15);
/// What is kept of a result for its step. The script gets it whole.
const MAX_KEPT_RESULT_BYTES: usize = 64 << 10;
const SWEEP_INTERVAL: Duration = Duration::from_mins(1);
/// Only a request starts a script, and that is activity.
const MAX_SLEEP: Duration = Duration::from_hours(24);

/// The scripts of a node. The methods block.
pub struct Scripts {
    pub processes: Processes,
    pub inner_steps: InnerSteps,
    waiting: Mutex<HashMap<String, Script>>,
    slots: Arc<Semaphore>,
}

/// A call that a script has had made.
#[derive(Debug, Clone)]
pub(crate) struct InnerCall {
    pub round: usize,
    pub call: Call,
    pub result: ScriptResult,
    /// By its client's flag, or by its result's own words, which are read as for any step of a run.
    pub has_failed: bool,
    step: Step,
}

impl InnerCall {
    fn new(round: usize, call: Call, mut result: ScriptResult) -> Self {
        if result.text.len() > MAX_KEPT_RESULT_BYTES {
            result.text = elide(&result.text, MAX_KEPT_RESULT_BYTES);
        }
        let action = steps::action(&call.tool, &call.parsed_arguments);
        let observation = steps::observation(&Value::String(result.text.clone()), result.is_error);
        let has_failed = result.is_error
            || StepStatus::of(&observation).is_failure()
            || folklore_fixes::failure(&action, &observation).is_some();
        Self { round, call, result, has_failed, step: Step { think: INNER_MARK.into(), action, observation } }
    }
}

struct NamedRoutine {
    id: LessonId,
    call_name: String,
}

struct Script {
    id: String,
    /// The only bank that its caller can see, if there is one.
    owner: Option<BankId>,
    engine: Engine,
    /// In the order of the program.
    routines: Vec<NamedRoutine>,
    round: usize,
    /// The calls of this round.
    asked: Vec<Call>,
    asked_at: Instant,
    made: Vec<InnerCall>,
    has_returned: bool,
    _slot: OwnedSemaphorePermit,
}

impl Script {
    /// Each call of a routine, with that routine. The engine has checked the positions.
    fn uses(&self) -> impl Iterator<Item = (&NamedRoutine, &RoutineUse)> {
        self.engine.uses().iter().map(|it| (&self.routines[it.routine], it))
    }

    fn warnings(&self) -> Vec<Warning<'_>> {
        let mut warnings = Vec::new();
        for (routine, call) in self.uses() {
            warnings.extend(call.warnings.iter().map(|text| Warning { call_name: &routine.call_name, text }));
        }
        warnings
    }
}

impl Scripts {
    pub fn of_home(home: &Path) -> Self {
        Self {
            processes: Processes::default(),
            inner_steps: InnerSteps::of_home(home),
            waiting: Mutex::default(),
            slots: Arc::new(Semaphore::new(MAX_RUNNING)),
        }
    }

    /// Starts `code`, which may call `routines` and the tools that `gate` allows.
    pub fn start(
        &self,
        owner: Option<BankId>,
        code: &str,
        gate: Gate,
        routines: &[Lesson],
    ) -> ApiResult<ScriptResponse> {
        let is_full = |_| ApiError::unavailable(format!("{MAX_RUNNING} scripts are running already; try again later"));
        let slot = self.slots.clone().try_acquire_owned().map_err(is_full)?;
        let program = Program {
            code: crate::source::prepared(code),
            routines: routines.iter().map(crate::routine::code_of).collect(),
        };
        let mut engine = self.processes.take()?;
        let progress = engine.start(&program, gate);
        let id = new_id()?;
        let script = Script {
            id,
            owner,
            engine,
            routines: routines
                .iter()
                .zip(program.routines)
                .map(|(lesson, code)| NamedRoutine { id: lesson.id(), call_name: code.call_name })
                .collect(),
            round: 0,
            asked: Vec::new(),
            asked_at: Instant::now(),
            made: Vec::new(),
            has_returned: false,
            _slot: slot,
        };
        Ok(self.respond(script, progress))
    }

    /// Why no script could call a routine, if so.
    pub fn load_error(&self, lesson: &Lesson) -> ApiResult<Option<String>> {
        let routine = Routine { call_name: lesson.title.clone(), ..routine::code_of(lesson) };
        let program = Program { routines: vec![routine], ..Program::default() };
        match self.processes.take()?.start(&program, Gate::default()) {
            Progress::Stopped { reason, .. } => Ok(Some(reason.to_string())),
            Progress::Calls(_) | Progress::Returned(_) => Ok(None),
        }
    }

    /// Ends a script before its first call, and tells the model why.
    pub fn refuse(&self, owner: Option<BankId>, reason: &str) -> ApiResult<ScriptResponse> {
        let id = new_id()?;
        let text = Some(crate::account::of_stop(&id, &[], &[], &[], reason));
        self.inner_steps.keep(id.clone(), owner, ScriptReport { has_stopped: true, ..ScriptReport::default() });
        Ok(ScriptResponse { script: id, round: 0, calls: Vec::new(), text })
    }

    /// Gives a script the results of a round. With a reason to `stop`, it ends instead.
    pub fn resume(
        &self,
        owner: Option<BankId>,
        id: &str,
        round: usize,
        results: Vec<ScriptResult>,
        stop: Option<String>,
    ) -> ApiResult<ScriptResponse> {
        let script = self.take_waiting(id, |own| owner.is_none() || own == owner);
        let mut script =
            script.ok_or_else(|| ApiError::not_found("no such script: it has ended, or the daemon has restarted"))?;
        let is_complete = results.len() == script.asked.len() || (stop.is_some() && results.len() < script.asked.len());
        if round != script.round || !is_complete {
            let (round, calls) = (script.round, script.asked.len());
            self.end(script);
            return Err(ApiError::bad_request(format!(
                "script {id} needed {calls} results of round {round}, and has ended"
            )));
        }
        let not_made = script.asked.split_off(results.len());
        let progress = match stop {
            Some(reason) => Progress::Stopped { reason: StopReason::Cancelled(reason), not_made },
            None => script.engine.resume(&Vec::from_iter(results.iter().map(|it| it.text.as_str()))),
        };
        for (call, result) in script.asked.drain(..).zip(results) {
            script.made.push(InnerCall::new(round, call, result));
        }
        Ok(self.respond(script, progress))
    }

    /// The report of the script whose `result` a run in `bank` records. Only the first such run gets it.
    pub fn take_report(&self, result: &str, store: &Store, bank: &BankId) -> ScriptReport {
        let Some(id) = folklore_api::script_id_in(result) else { return ScriptReport::default() };
        let is_owner = |owner: Option<BankId>| is_within(store, owner, bank);
        // Its client has given up on it, and has written the result itself.
        if let Some(abandoned) = self.take_waiting(id, is_owner) {
            self.end(abandoned);
        }
        self.inner_steps.take(id, is_owner)
    }

    /// Ends abandoned scripts and drops the calls that no run has taken, until `stop`.
    pub async fn maintain(self: Arc<Self>, stop: CancellationToken) {
        let interval = timing::interval(SWEEP_INTERVAL);
        let mut pacer = Pacer::new(interval);
        let mut max_sleep = MAX_SLEEP;
        while stop.run_until_cancelled(pacer.next_round(max_sleep)).await.is_some() {
            let scripts = self.clone();
            let has_more = tokio::task::spawn_blocking(move || scripts.sweep()).await.unwrap_or(true);
            max_sleep = if has_more { interval } else { MAX_SLEEP };
        }
    }

    /// Returns whether anything is left for a later sweep.
    fn sweep(&self) -> bool {
        let max_wait = timing::interval(MAX_WAIT);
        let abandoned = Vec::from_iter(self.waiting.lock().extract_if(|_, it| it.asked_at.elapsed() >= max_wait));
        for (_, script) in abandoned {
            self.end(script);
        }
        let has_steps = self.inner_steps.expire();
        has_steps || self.slots.available_permits() < MAX_RUNNING
    }

    fn take_waiting(&self, id: &str, is_owner: impl Fn(Option<BankId>) -> bool) -> Option<Script> {
        let mut waiting = self.waiting.lock();
        let is_visible = waiting.get(id).is_some_and(|script| is_owner(script.owner));
        if is_visible { waiting.remove(id) } else { None }
    }

    /// Ends a script's process, and keeps its calls for its run.
    fn end(&self, script: Script) {
        let mut routine_calls = Vec::new();
        for (routine, call) in script.uses() {
            routine_calls
                .push(RoutineCall { routine: routine.id, outcome: crate::judgement::outcome_of(call, &script.made) });
        }
        let steps = script.made.into_iter().map(|call| call.step).collect();
        let report = ScriptReport { steps, routine_calls, has_stopped: !script.has_returned };
        self.inner_steps.keep(script.id, script.owner, report);
    }

    fn respond(&self, mut script: Script, progress: Progress) -> ScriptResponse {
        script.has_returned = matches!(progress, Progress::Returned(_));
        let text = match progress {
            Progress::Returned(text) => {
                crate::account::of_return(&script.id, &script.made, &script.warnings(), text.as_deref())
            }
            Progress::Stopped { reason, not_made } => {
                crate::account::of_stop(&script.id, &script.made, &script.warnings(), &not_made, &reason.to_string())
            }
            Progress::Calls(calls) => {
                script.round += 1;
                script.asked.clone_from(&calls);
                script.asked_at = Instant::now();
                let calls = calls.into_iter().map(to_api).collect();
                let response = ScriptResponse { script: script.id.clone(), round: script.round, calls, text: None };
                self.waiting.lock().insert(script.id.clone(), script);
                return response;
            }
        };
        let response =
            ScriptResponse { script: script.id.clone(), round: script.round, calls: Vec::new(), text: Some(text) };
        self.end(script);
        response
    }
}

fn to_api(Call { tool, arguments, .. }: Call) -> ScriptCall {
    ScriptCall { tool, arguments_json: arguments.get().to_owned(), arguments }
}

/// The id is also the key of the script's report. It has as many letters as redaction lets pass.
fn new_id() -> ApiResult<String> {
    let mut bytes = [0; SCRIPT_ID_LETTERS];
    getrandom::fill(&mut bytes).map_err(|error| ApiError::failed(error.to_string()))?;
    Ok(id_of(&bytes))
}

fn id_of(random: &[u8]) -> String {
    random.iter().map(|byte| char::from(b'a' + byte % 26)).collect()
}

#[cfg(test)]
mod tests {
    use folklore_privacy::{mask_step, redacted};

    use super::*;
    use crate::account;

    #[test]
    fn redaction_leaves_a_scripts_id_alone() {
        for seed in 0..1_000_u32 {
            let id = id_of(&blake3::hash(&seed.to_le_bytes()).as_bytes()[..SCRIPT_ID_LETTERS]);
            let mut result = redacted(&account::of_return(&id, &[], &[], Some("Done.")));
            mask_step(&mut "script {}".to_owned(), &mut result);
            assert_eq!(folklore_api::script_id_in(&result), Some(id.as_str()));
        }
    }
}

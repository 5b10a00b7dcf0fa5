//! Runs agents' scripts round by round, each in a process of its own. The agent's client makes the calls.

mod account;
mod processes;
pub(crate) mod routine;

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use folklore_protocol::{BankId, Lesson};
use folklore_script::{Call, Engine, Program, Progress};
use parking_lot::Mutex;

pub(crate) use self::processes::{ENGINE_ARGUMENT, Processes};
use crate::api::{ApiError, ApiResult, ScriptCall, ScriptResponse, ScriptResult};

/// The name of the tool by which a model runs a script.
pub(crate) const SCRIPT_TOOL: &str = "script";
const MAX_WAITING: usize = 256;
/// How long a script waits for the results of a round.
const MAX_WAIT: Duration = Duration::from_mins(15);

/// The scripts of a node. The methods block.
#[derive(Default)]
pub(crate) struct Scripts {
    pub processes: Processes,
    waiting: Mutex<HashMap<String, Script>>,
}

/// A call that a script has had made.
#[derive(Debug, Clone)]
pub(crate) struct InnerCall {
    pub round: usize,
    pub call: Call,
    pub result: ScriptResult,
}

struct Script {
    id: String,
    /// The only bank that its caller can see, if there is one.
    owner: Option<BankId>,
    engine: Engine,
    round: usize,
    /// The calls of this round.
    asked: Vec<Call>,
    asked_at: Instant,
    made: Vec<InnerCall>,
}

impl Scripts {
    /// Starts `code`, which may call `tools` and `routines`.
    pub fn start(
        &self,
        owner: Option<BankId>,
        code: String,
        mut tools: Vec<String>,
        routines: &[Lesson],
    ) -> ApiResult<ScriptResponse> {
        self.make_room()?;
        tools.retain(|tool| tool != SCRIPT_TOOL);
        let program = Program { code, tools, routines: routines.iter().map(routine::code_of).collect() };
        let mut engine = self.processes.take()?;
        let progress = engine.start(&program);
        let id = new_id()?;
        let script =
            Script { id, owner, engine, round: 0, asked: Vec::new(), asked_at: Instant::now(), made: Vec::new() };
        Ok(self.respond(script, progress))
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
        let mut script = self.take_waiting(owner, id)?;
        let is_complete = results.len() == script.asked.len() || (stop.is_some() && results.len() < script.asked.len());
        if round != script.round || !is_complete {
            let (round, calls) = (script.round, script.asked.len());
            return Err(ApiError::bad_request(format!(
                "script {id} needed {calls} results of round {round}, and has ended"
            )));
        }
        let progress = match stop {
            Some(reason) => Progress::Failed(reason),
            None => script.engine.resume(&Vec::from_iter(results.iter().map(|it| it.text.as_str()))),
        };
        let answered = script.asked.drain(..results.len()).zip(results);
        script.made.extend(answered.map(|(call, result)| InnerCall { round, call, result }));
        Ok(self.respond(script, progress))
    }

    fn make_room(&self) -> ApiResult<()> {
        let mut waiting = self.waiting.lock();
        waiting.retain(|_, script| script.asked_at.elapsed() < MAX_WAIT);
        if waiting.len() >= MAX_WAITING {
            return Err(ApiError::unavailable(format!("{MAX_WAITING} scripts are running already; try again later")));
        }
        Ok(())
    }

    fn take_waiting(&self, owner: Option<BankId>, id: &str) -> ApiResult<Script> {
        let mut waiting = self.waiting.lock();
        let is_visible = waiting.get(id).is_some_and(|script| script.owner == owner);
        let script = if is_visible { waiting.remove(id) } else { None };
        script.ok_or_else(|| ApiError::not_found("no such script: it has ended, or the daemon has restarted"))
    }

    fn respond(&self, mut script: Script, progress: Progress) -> ScriptResponse {
        let text = match progress {
            Progress::Returned(text) => account::of_return(&script.id, &script.made, &text),
            Progress::Failed(reason) => account::of_stop(&script.id, &script.made, &script.asked, &reason),
            Progress::Calls(calls) => {
                script.round += 1;
                script.asked.clone_from(&calls);
                script.asked_at = Instant::now();
                let calls = calls.into_iter().map(|Call { tool, arguments }| ScriptCall { tool, arguments }).collect();
                let response = ScriptResponse { script: script.id.clone(), round: script.round, calls, text: None };
                self.waiting.lock().insert(script.id.clone(), script);
                return response;
            }
        };
        ScriptResponse { script: script.id, round: script.round, calls: Vec::new(), text: Some(text) }
    }
}

/// Letters only, and short, so that redaction takes it for neither a secret nor a customer's number.
fn new_id() -> ApiResult<String> {
    let mut bytes = [0; 10];
    getrandom::fill(&mut bytes).map_err(|error| ApiError::failed(error.to_string()))?;
    Ok(bytes.iter().map(|byte| char::from(b'a' + byte % 26)).collect())
}

//! The parent's handle on a script's process. It checks all that the process reports.

use std::{
    io::{self, BufReader},
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use serde::Serialize;
use serde_json::{Map, Value};

use crate::{
    MAX_CALLS, MAX_CALLS_BYTES, MAX_OUTPUT_BYTES, MAX_SILENCE, MAX_WARNINGS,
    messages::{self, Call, Program, Progress, Report},
    watchdog::Watchdog,
};

/// An escape in JSON takes up to six bytes for one.
const MAX_REPORT_BYTES: usize = 6 * MAX_OUTPUT_BYTES + 64;
const MAX_ROUTINE_USES: usize = 1_000;
const MAX_QUOTED_NAME_CHARS: usize = 100;
const MALFORMED: &str = r#"yield a list of calls, each a tool's name and an object: [["TOOL", {...}], ...]"#;
const CRASHED: &str = "its process has ended unexpectedly";

/// A process for one script, which is killed when this is dropped. The methods block.
pub struct Engine {
    process: Arc<Process>,
    watchdog: Watchdog,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    tools: Vec<String>,
    routines: usize,
    calls: usize,
    calls_bytes: usize,
    uses: Vec<RoutineUse>,
}

/// A child process that the watchdog can kill while the engine waits for it.
struct Process(Mutex<Child>);

/// One call of a routine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoutineUse {
    /// Its position in the program.
    pub routine: usize,
    /// How it has ended.
    pub outcome: UseOutcome,
    /// What it has passed to `warn`: the results whose format it did not know, although it went on.
    pub warnings: Vec<String>,
}

/// How a call of a routine has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UseOutcome {
    /// It is still running, or its script was stopped from outside.
    Open,
    /// It has returned.
    Returned,
    /// It has thrown this error, or its script has failed for this reason meanwhile.
    Failed(String),
}

impl Engine {
    /// Starts a process that calls [`serve`](crate::serve). It gets no environment variables.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        let mut child =
            command.env_clear().stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let input = child.stdin.take().expect("the input is piped");
        let output = BufReader::new(child.stdout.take().expect("the output is piped"));
        let process = Arc::new(Process(Mutex::new(child)));
        let watched = process.clone();
        let watchdog = Watchdog::start(move || watched.kill()).inspect_err(|_| process.kill())?;
        Ok(Self {
            process,
            watchdog,
            input,
            output,
            tools: Vec::new(),
            routines: 0,
            calls: 0,
            calls_bytes: 0,
            uses: Vec::new(),
        })
    }

    /// Whether its process has not ended.
    pub fn is_alive(&self) -> bool {
        matches!(self.process.child().try_wait(), Ok(None))
    }

    /// Runs a program to its first calls, or to its end.
    pub fn start(&mut self, program: &Program) -> Progress {
        self.tools.clone_from(&program.tools);
        self.routines = program.routines.len();
        self.advance(program)
    }

    /// Gives the script the results of its last calls, in their order.
    pub fn resume(&mut self, results: &[&str]) -> Progress {
        self.advance(&results)
    }

    /// The calls of routines so far, in the order in which they began.
    pub fn uses(&self) -> &[RoutineUse] {
        &self.uses
    }

    fn advance(&mut self, message: &impl Serialize) -> Progress {
        self.watchdog.arm(MAX_SILENCE);
        let progress = self.exchange(message);
        self.watchdog.disarm();
        progress.unwrap_or_else(|reason| {
            for open in self.uses.iter_mut().filter(|it| it.outcome == UseOutcome::Open) {
                open.outcome = UseOutcome::Failed(reason.clone());
            }
            Progress::Failed(reason)
        })
    }

    fn exchange(&mut self, message: &impl Serialize) -> Result<Progress, String> {
        messages::send(&mut self.input, message).map_err(|_| CRASHED)?;
        loop {
            match messages::receive(&mut self.output, MAX_REPORT_BYTES).map_err(|_| CRASHED)? {
                Report::Returned(text) => return Ok(Progress::Returned(text)),
                Report::Failed(reason) => return Err(reason),
                Report::RoutineBegan(routine) => self.begin_use(routine)?,
                Report::RoutineReturned(routine) => self.end_use(routine, UseOutcome::Returned),
                Report::RoutineThrew(routine, error) => self.end_use(routine, UseOutcome::Failed(error)),
                Report::RoutineWarned(routine, text) => self.add_warning(routine, text),
                Report::Yielded(json) => return self.checked_calls(&json).map(Progress::Calls),
            }
        }
    }

    fn checked_calls(&mut self, json: &str) -> Result<Vec<Call>, String> {
        let pairs: Vec<(String, Map<String, Value>)> = serde_json::from_str(json).map_err(|_| MALFORMED)?;
        if pairs.is_empty() {
            return Err(MALFORMED.into());
        }
        if let Some((unknown, _)) = pairs.iter().find(|(tool, _)| !self.tools.contains(tool)) {
            let unknown: String = unknown.chars().take(MAX_QUOTED_NAME_CHARS).collect();
            return Err(format!("{unknown:?} is not a tool that this script can call"));
        }
        self.calls += pairs.len();
        if self.calls > MAX_CALLS {
            return Err(format!("it would make more than {MAX_CALLS} calls"));
        }
        self.calls_bytes += json.len();
        if self.calls_bytes > MAX_CALLS_BYTES {
            return Err(format!("its calls would have more than {MAX_CALLS_BYTES} bytes"));
        }
        Ok(pairs.into_iter().map(|(tool, arguments)| Call { tool, arguments }).collect())
    }

    fn begin_use(&mut self, routine: usize) -> Result<(), String> {
        if routine >= self.routines {
            return Err(CRASHED.into());
        }
        if self.uses.len() == MAX_ROUTINE_USES {
            return Err(format!("it calls routines more than {MAX_ROUTINE_USES} times"));
        }
        self.uses.push(RoutineUse { routine, outcome: UseOutcome::Open, warnings: Vec::new() });
        Ok(())
    }

    fn end_use(&mut self, routine: usize, outcome: UseOutcome) {
        if let Some(open) = self.open_use(routine) {
            open.outcome = outcome;
        }
    }

    /// A loop over a list warns about each item, so repetitions and all but a routine's first warnings are dropped.
    fn add_warning(&mut self, routine: usize, text: String) {
        let earlier = Vec::from_iter(self.uses.iter().filter(|it| it.routine == routine).flat_map(|it| &it.warnings));
        if earlier.len() < MAX_WARNINGS
            && !earlier.contains(&&text)
            && let Some(open) = self.open_use(routine)
        {
            open.warnings.push(text);
        }
    }

    fn open_use(&mut self, routine: usize) -> Option<&mut RoutineUse> {
        self.uses.iter_mut().rfind(|it| it.routine == routine && it.outcome == UseOutcome::Open)
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        self.process.kill();
    }
}

impl Process {
    fn child(&self) -> MutexGuard<'_, Child> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn kill(&self) {
        let mut child = self.child();
        // Both fail only if the process has been reaped already.
        let _ = child.kill();
        let _ = child.wait();
    }
}

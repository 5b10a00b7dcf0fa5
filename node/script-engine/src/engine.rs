//! The parent's handle on a script's process. It checks all that the process reports.

use std::{
    io::{self, BufReader},
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use serde::Serialize;

use crate::{
    MAX_CALLS, MAX_CALLS_BYTES, MAX_OUTPUT_BYTES, MAX_SILENCE,
    gate::{Call, Gate},
    messages::{self, Program, Report},
    stop::{Limit, Refusal, StopReason},
    uses::{RoutineUse, UseOutcome, Uses},
    watchdog::Watchdog,
};

/// An escape in JSON takes up to six bytes for one.
const MAX_REPORT_BYTES: usize = 6 * MAX_OUTPUT_BYTES + 64;

/// A process for one script, which is killed when this is dropped. The methods block.
pub struct Engine {
    process: Arc<Process>,
    watchdog: Watchdog,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    gate: Gate,
    routines: usize,
    calls: usize,
    calls_bytes: usize,
    uses: Uses,
}

/// A child process that the watchdog can kill while the engine waits for it.
struct Process(Mutex<Child>);

/// How far a script has come.
#[derive(Debug, Clone)]
pub enum Progress {
    /// It waits for the results of one or more calls, which have passed the gate.
    Calls(Vec<Call>),
    /// It has ended with this text, or without a value.
    Returned(Option<String>),
    /// It has ended early.
    Stopped {
        /// Why.
        reason: StopReason,
        /// The calls that it had asked for, and that the model may want to make itself.
        not_made: Vec<Call>,
    },
}

impl From<StopReason> for Progress {
    fn from(reason: StopReason) -> Self {
        Self::Stopped { reason, not_made: Vec::new() }
    }
}

impl Engine {
    /// Starts a process that calls [`serve`](crate::serve). Its only environment variable makes local time UTC, so that
    /// a routine gives the same dates at every site.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        command.env_clear().env("TZ", "UTC0");
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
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
            gate: Gate::default(),
            routines: 0,
            calls: 0,
            calls_bytes: 0,
            uses: Uses::default(),
        })
    }

    /// Whether its process has not ended.
    pub fn is_alive(&self) -> bool {
        matches!(self.process.child().try_wait(), Ok(None))
    }

    /// Runs a program to its first calls, or to its end.
    pub fn start(&mut self, program: &Program, gate: Gate) -> Progress {
        self.gate = gate;
        self.routines = program.routines.len();
        self.advance(program)
    }

    /// Gives the script the results of its last calls, in their order.
    pub fn resume(&mut self, results: &[&str]) -> Progress {
        self.advance(&results)
    }

    /// The calls of routines so far, in the order in which they began.
    pub fn uses(&self) -> &[RoutineUse] {
        self.uses.all()
    }

    fn advance(&mut self, message: &impl Serialize) -> Progress {
        self.watchdog.arm(MAX_SILENCE);
        let progress = self.exchange(message).unwrap_or_else(Progress::from);
        self.watchdog.disarm();
        if let Progress::Stopped { reason, .. } = &progress {
            self.uses.stop(reason);
        }
        progress
    }

    fn exchange(&mut self, message: &impl Serialize) -> Result<Progress, StopReason> {
        messages::send(&mut self.input, message).map_err(|_| StopReason::Crashed)?;
        loop {
            match messages::receive(&mut self.output, MAX_REPORT_BYTES).map_err(|_| StopReason::Crashed)? {
                Report::Returned(text) => return Ok(Progress::Returned(text)),
                Report::Stopped(reason) => return Err(reason),
                Report::RoutineBegan(routine, _) if routine >= self.routines => return Err(StopReason::Crashed),
                Report::RoutineBegan(routine, inputs) => self.uses.begin(routine, inputs, self.calls)?,
                Report::RoutineReturned(routine) => self.uses.end(routine, UseOutcome::Returned, self.calls),
                Report::RoutineThrew(routine, error) => self.uses.end(routine, UseOutcome::Threw(error), self.calls),
                Report::RoutineWarned(routine, text) => self.uses.add_warning(routine, text),
                Report::Yielded(json) => return self.admit(&json),
            }
        }
    }

    /// A round passes as a whole, so that a refusal never leaves it half done.
    fn admit(&mut self, json: &str) -> Result<Progress, StopReason> {
        let calls = Call::parse_round(json)?;
        if self.calls + calls.len() > MAX_CALLS {
            return Err(Limit::Calls.into());
        }
        if self.calls_bytes + json.len() > MAX_CALLS_BYTES {
            return Err(Limit::CallsBytes.into());
        }
        match calls.iter().try_for_each(|call| self.gate.check(call)) {
            Ok(()) => {
                self.calls += calls.len();
                self.calls_bytes += json.len();
                Ok(Progress::Calls(calls))
            }
            Err(refusal @ Refusal::RuledOut(_)) => Err(refusal.into()),
            // The client may have kept an unknown tool for the model.
            Err(refusal) => Ok(Progress::Stopped { reason: refusal.into(), not_made: calls }),
        }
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

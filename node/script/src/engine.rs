//! The parent's handle on a script's process. It checks all that the process reports.

use std::{
    io::{self, BufReader},
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
};

use serde::Serialize;
use serde_json::{Map, Value};

use crate::{
    MAX_CALLS, MAX_OUTPUT_BYTES,
    messages::{self, Call, Program, Progress, Report},
};

/// An escape in JSON takes up to six bytes for one.
const MAX_REPORT_BYTES: usize = 6 * MAX_OUTPUT_BYTES + 64;
const MAX_ROUTINE_USES: usize = 1_000;
const CRASHED: &str = "its process has ended unexpectedly";

/// A process for one script, which is killed when this is dropped. The methods block.
pub struct Engine {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    tools: Vec<String>,
    routines: usize,
    calls: usize,
    uses: Vec<RoutineUse>,
}

/// One call of a routine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoutineUse {
    /// Its position in the program.
    pub routine: usize,
    /// How it has ended.
    pub outcome: UseOutcome,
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
        Ok(Self { child, input, output, tools: Vec::new(), routines: 0, calls: 0, uses: Vec::new() })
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
        self.exchange(message).unwrap_or_else(|reason| {
            for open in self.uses.iter_mut().filter(|it| it.outcome == UseOutcome::Open) {
                open.outcome = UseOutcome::Failed(reason.clone());
            }
            Progress::Failed(reason)
        })
    }

    fn exchange(&mut self, message: &impl Serialize) -> Result<Progress, String> {
        self.send(message)?;
        let mut empty_rounds = 0;
        loop {
            match messages::receive(&mut self.output, MAX_REPORT_BYTES).map_err(|_| CRASHED)? {
                Report::Returned(text) => return Ok(Progress::Returned(text)),
                Report::Failed(reason) => return Err(reason),
                Report::RoutineBegan(routine) => self.begin_use(routine)?,
                Report::RoutineReturned(routine) => self.end_use(routine, UseOutcome::Returned),
                Report::RoutineThrew(routine, error) => self.end_use(routine, UseOutcome::Failed(error)),
                Report::Yielded(json) => {
                    let calls = self.checked_calls(&json)?;
                    if !calls.is_empty() {
                        return Ok(Progress::Calls(calls));
                    }
                    // A script may map an empty list to calls.
                    empty_rounds += 1;
                    if empty_rounds > MAX_CALLS {
                        return Err("it keeps yielding no calls".into());
                    }
                    self.send(&[""; 0])?;
                }
            }
        }
    }

    fn send(&mut self, message: &impl Serialize) -> Result<(), String> {
        messages::send(&mut self.input, message).map_err(|_| CRASHED.into())
    }

    fn checked_calls(&mut self, json: &str) -> Result<Vec<Call>, String> {
        let pairs: Vec<(String, Map<String, Value>)> = serde_json::from_str(json)
            .map_err(|_| r#"yield a list of calls, each a tool's name and an object: [["TOOL", {...}], ...]"#)?;
        if let Some((unknown, _)) = pairs.iter().find(|(tool, _)| !self.tools.contains(tool)) {
            return Err(format!("{unknown:?} is not a tool that this script can call"));
        }
        self.calls += pairs.len();
        if self.calls > MAX_CALLS {
            return Err(format!("it would make more than {MAX_CALLS} calls"));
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
        self.uses.push(RoutineUse { routine, outcome: UseOutcome::Open });
        Ok(())
    }

    fn end_use(&mut self, routine: usize, outcome: UseOutcome) {
        if let Some(open) = self.uses.iter_mut().rfind(|it| it.routine == routine && it.outcome == UseOutcome::Open) {
            open.outcome = outcome;
        }
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        // Both fail only if the process has been reaped already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

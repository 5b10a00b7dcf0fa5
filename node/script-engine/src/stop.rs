//! Why a script has ended without returning. The texts are for the model, and code matches on the variants.

use std::fmt;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::{MAX_CALLS, MAX_CALLS_BYTES, MAX_OUTPUT_BYTES, MAX_ROUND_TIME, MAX_ROUTINE_USES};

/// Why a script has stopped.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum StopReason {
    /// Its code does not parse or has thrown, or it has yielded a value that JSON cannot carry.
    #[error("{0}")]
    Error(ScriptError),
    /// What it has yielded is no list of calls.
    #[error(r#"yield a list of calls, each a tool's name and an object: [["TOOL", {{...}}], ...]"#)]
    MalformedCalls,
    /// It has exceeded a limit.
    #[error(transparent)]
    Limit(#[from] Limit),
    /// The gate has refused one of its calls.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The daemon or the agent's client has ended it, as for a call that needs approval.
    #[error("{0}")]
    Cancelled(String),
    /// Its process is gone, or has broken the protocol.
    #[error("its process has ended unexpectedly")]
    Crashed,
}

/// A limit on one script.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum Limit {
    /// [`MAX_ROUND_TIME`].
    #[error("it computed for more than {} s without a call", MAX_ROUND_TIME.as_secs())]
    Time,
    /// [`MAX_CALLS`].
    #[error("it would make more than {MAX_CALLS} calls")]
    Calls,
    /// [`MAX_CALLS_BYTES`].
    #[error("its calls would have more than {MAX_CALLS_BYTES} bytes")]
    CallsBytes,
    /// [`MAX_OUTPUT_BYTES`], and the size of the output.
    #[error("its output has {0} bytes, and the limit is {MAX_OUTPUT_BYTES}")]
    OutputBytes(usize),
    /// [`MAX_ROUTINE_USES`].
    #[error("it calls routines more than {MAX_ROUTINE_USES} times")]
    RoutineUses,
}

/// Why the gate has refused a call. Each variant begins with the tool's name.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum Refusal {
    /// The agent's client has not listed the tool.
    #[error("{0:?} is not a tool that this script can call")]
    UnknownTool(String),
    /// The model could not have chosen the tool.
    #[error("{0:?} is not a tool that this script can call, because the request's tool_choice rules it out")]
    RuledOut(String),
    /// The arguments are nested too deeply, or have a number that no float can hold.
    #[error("the arguments of {0} cannot be checked: {1}")]
    UnreadableArguments(String, String),
    /// The provider would not have let the model write these arguments.
    #[error("the arguments of {0} do not match its schema: {1}")]
    InvalidArguments(String, String),
    /// The tool's schema does not compile.
    #[error("a script cannot call {0}, because its schema cannot be checked ({1}). Make that call yourself.")]
    UnusableSchema(String, String),
}

/// What a script or a routine has thrown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScriptError {
    /// The thrown value as text.
    pub message: String,
    /// `None` if that value is no `Error`, or if no line of the code has caused it.
    pub location: Option<Location>,
    /// What to write instead, after a slip that models often make.
    pub hint: Option<String>,
}

/// The line at which an error was thrown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Location {
    /// The call name of the routine that has this line. `None` for the script's own code.
    pub routine: Option<String>,
    /// From 1.
    pub line: usize,
    /// The code around the error's position in that line.
    pub excerpt: Option<String>,
}

impl ScriptError {
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), location: None, hint: None }
    }
}

impl fmt::Display for ScriptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        if let Some(location) = &self.location {
            write!(f, " ({location})")?;
        }
        if let Some(hint) = &self.hint {
            write!(f, ". {hint}")?;
        }
        Ok(())
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}", self.line)?;
        if let Some(routine) = &self.routine {
            write!(f, " of {routine}")?;
        }
        if let Some(excerpt) = &self.excerpt {
            write!(f, ", near `{excerpt}`")?;
        }
        Ok(())
    }
}

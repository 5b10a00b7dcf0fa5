//! What a script's process and its parent tell each other, as one line of JSON each.

use std::io::{self, BufRead, Read, Write};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Map, Value};

/// A script, and all that it may call.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Program {
    /// The body of a generator function.
    pub code: String,
    /// The names of the tools.
    pub tools: Vec<String>,
    /// The routines, which cannot see each other's helper functions.
    pub routines: Vec<Routine>,
}

/// Stored code that a script can call.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Routine {
    /// The name by which a script calls it.
    pub call_name: String,
    /// The generator function that `code` declares.
    pub name: String,
    /// That declaration, and any helper functions.
    pub code: String,
}

/// A tool call that a script asks for.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Call {
    /// One of the program's tools.
    pub tool: String,
    /// Not checked against the tool's schema.
    pub arguments: Map<String, Value>,
}

/// How far a script has come.
#[derive(Debug, Clone, PartialEq)]
pub enum Progress {
    /// It waits for the results of one or more calls.
    Calls(Vec<Call>),
    /// It has ended with this text.
    Returned(String),
    /// It has ended for this reason.
    Failed(String),
}

/// A message from a script's process. A routine is named by its position in the program.
#[derive(Serialize, Deserialize)]
pub(crate) enum Report {
    /// The JSON of the value, which the parent checks.
    Yielded(String),
    Returned(String),
    Failed(String),
    RoutineBegan(usize),
    RoutineReturned(usize),
    RoutineThrew(usize, String),
    RoutineWarned(usize, String),
}

pub(crate) fn send(output: &mut impl Write, message: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    output.write_all(&line)?;
    output.flush()
}

pub(crate) fn receive<T: DeserializeOwned>(input: &mut impl BufRead, max_bytes: usize) -> io::Result<T> {
    let mut line = Vec::new();
    input.take(max_bytes as u64).read_until(b'\n', &mut line)?;
    Ok(serde_json::from_slice(&line)?)
}

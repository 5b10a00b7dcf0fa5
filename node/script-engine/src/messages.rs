//! What a script's process and its parent tell each other, as one line of JSON each.

use std::io::{self, BufRead, Read, Write};

use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::stop::StopReason;

/// A script, and the routines that it may call.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Program {
    /// The body of a generator function.
    pub code: String,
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

/// A message from a script's process. A routine is named by its position in the program.
#[derive(Serialize, Deserialize)]
pub(crate) enum Report {
    /// The JSON of the value, which the parent checks.
    Yielded(String),
    /// `None` for `undefined`.
    Returned(Option<String>),
    Stopped(StopReason),
    /// With the strings and numbers among its options.
    RoutineBegan(usize, Vec<String>),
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

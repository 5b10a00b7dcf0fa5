//! Contact traces: who could reach whom, and when.
//!
//! The format is recognised by content: the connection events of the ONE simulator, or a table such as those of
//! SocioPatterns.

mod columns;
mod events;
mod rows;
mod table;
mod unit;

use std::{collections::BTreeMap, fmt, fs::File, io::Read};

use self::rows::Row;
use crate::scenario::{ContactSetup, MAX_NODES, Scenario, units};

/// A trace is read into memory.
const MAX_FILE_BYTES: u64 = 256 << 20;
/// The end of a contact that the trace never ends.
const NEVER_MS: u64 = u64::MAX;

/// Why a trace cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TraceError {
    /// The file cannot be read.
    #[error(transparent)]
    Io(#[from] std::io::Error),
    /// The file exceeds a limit.
    #[error("a trace may have {} MiB and {MAX_NODES} participants; use a part of this one", MAX_FILE_BYTES >> 20)]
    TooLarge,
    /// The file is not text.
    #[error("the file is compressed or binary; unpack it, or save it as text")]
    NotText,
    /// A line is not valid.
    #[error("line {line}: {message}")]
    #[non_exhaustive]
    Line {
        /// The line, from 1.
        line: usize,
        /// What is wrong.
        message: String,
    },
    /// A table has no header, and no column looks like its times.
    #[error(
        "cannot tell which column has the times; name the columns in a first line, such as `t i j` or `i j start end`"
    )]
    UnknownColumns,
    /// The file has no contact.
    #[error("no contacts found; expected lines such as `140 7 12` (time and two ids) or `140 CONN 7 12 up`")]
    Empty,
    /// The scenario does not have one node for each participant.
    #[error("the trace has {participants} participants, but the sites have {nodes} nodes for them; change `nodes`")]
    #[non_exhaustive]
    NodeCount {
        /// The number of ids in the trace.
        participants: usize,
        /// The scenario's nodes, without a mailbox's host.
        nodes: usize,
    },
}

/// A period in which two participants can communicate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Contact {
    pub pair: (usize, usize),
    pub start_ms: u64,
    pub end_ms: u64,
}

/// The contacts among a scenario's nodes. Time counts from the first contact.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Trace {
    participants: usize,
    /// Sorted by start. Each pair is ascending, and its contacts neither overlap nor touch.
    pub(crate) contacts: Vec<Contact>,
}

impl Trace {
    /// Reads a trace, and assigns its participants to the scenario's nodes in the order of their ids.
    pub fn load(setup: &ContactSetup, scenario: &Scenario) -> Result<Self, TraceError> {
        Ok(Self::load_explained(setup, scenario)?.0)
    }

    /// Like [`Self::load`], with a sentence that says how the columns and times were read, and what was assumed.
    pub fn load_explained(setup: &ContactSetup, scenario: &Scenario) -> Result<(Self, String), TraceError> {
        let mut bytes = Vec::new();
        File::open(&setup.file)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
        if bytes.len() as u64 > MAX_FILE_BYTES {
            return Err(TraceError::TooLarge);
        }
        let decoded = folklore_os::text::decode(&bytes);
        let text = decoded.as_str();
        if text.contains('\0') {
            return Err(TraceError::NotText);
        }
        let nodes: Vec<usize> = (0..scenario.nodes()).filter(|n| !scenario.options.is_mailbox(*n)).collect();
        let (sightings, reading) =
            if events::is_format(text) { events::read(text, setup)? } else { table::read(text, setup, nodes.len())? };
        Ok((sightings.into_trace(&nodes)?, reading))
    }
}

impl fmt::Display for Trace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let times = self.contacts.iter().flat_map(|contact| [contact.start_ms, contact.end_ms]);
        let span = units::duration_text(times.filter(|ms| *ms != NEVER_MS).max().unwrap_or(0));
        write!(f, "{} participants, {} contacts in {span}", self.participants, self.contacts.len())
    }
}

/// A participant's id. Its final number is compared by value, so that `n9` comes before `n10`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Id<'a> {
    prefix: &'a str,
    number: Option<u64>,
}

impl<'a> Id<'a> {
    fn new(text: &'a str) -> Self {
        // Data frames write a column of whole numbers like this once it has held a fraction.
        let text = text.strip_suffix(".0").unwrap_or(text);
        let prefix = text.trim_end_matches(|c: char| c.is_ascii_digit());
        match text[prefix.len()..].parse() {
            Ok(number) => Self { prefix, number: Some(number) },
            Err(_) => Self { prefix: text, number: None },
        }
    }
}

/// Contacts as a file lists them, with participants numbered in the order of their appearance.
#[derive(Default)]
struct Sightings<'a> {
    ids: BTreeMap<Id<'a>, usize>,
    contacts: Vec<Contact>,
}

impl<'a> Sightings<'a> {
    /// The numbers of the participants in two columns of a row, ascending.
    fn pair(&mut self, row: &Row<'a>, columns: [usize; 2]) -> Result<(usize, usize), TraceError> {
        let a = self.participant(row.field(columns[0], "an id")?)?;
        let b = self.participant(row.field(columns[1], "an id")?)?;
        Ok((a.min(b), a.max(b)))
    }

    fn participant(&mut self, id: &'a str) -> Result<usize, TraceError> {
        let next = self.ids.len();
        if next > MAX_NODES {
            return Err(TraceError::TooLarge);
        }
        Ok(*self.ids.entry(Id::new(id)).or_insert(next))
    }

    fn into_trace(self, nodes: &[usize]) -> Result<Trace, TraceError> {
        let mut contacts = merged(self.contacts);
        let origin_ms = contacts.iter().map(|contact| contact.start_ms).min().ok_or(TraceError::Empty)?;
        let participants = self.ids.len();
        if participants != nodes.len() {
            return Err(TraceError::NodeCount { participants, nodes: nodes.len() });
        }
        let mut node_of = vec![0; participants];
        for (participant, node) in self.ids.into_values().zip(nodes) {
            node_of[participant] = *node;
        }
        for contact in &mut contacts {
            let (a, b) = (node_of[contact.pair.0], node_of[contact.pair.1]);
            contact.pair = (a.min(b), a.max(b));
            contact.start_ms -= origin_ms;
            if contact.end_ms != NEVER_MS {
                contact.end_ms -= origin_ms;
            }
        }
        contacts.sort_unstable_by_key(|contact| (contact.start_ms, contact.pair));
        Ok(Trace { participants, contacts })
    }
}

/// Joins each pair's contacts that overlap or touch, and drops those in which nothing could be sent.
fn merged(mut contacts: Vec<Contact>) -> Vec<Contact> {
    contacts.retain(|contact| contact.pair.0 != contact.pair.1 && contact.start_ms < contact.end_ms);
    contacts.sort_unstable();
    let mut merged: Vec<Contact> = Vec::new();
    for contact in contacts {
        match merged.last_mut() {
            Some(last) if last.pair == contact.pair && contact.start_ms <= last.end_ms => {
                last.end_ms = last.end_ms.max(contact.end_ms);
            }
            _ => merged.push(contact),
        }
    }
    merged
}

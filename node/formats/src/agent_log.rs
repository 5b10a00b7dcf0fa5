//! Tells an agent's log from a table.
//!
//! A log has fields such as `input` and `output` too. Read as a table, it would teach its tools' results as right answers.

use std::{io::Read as _, path::Path};

use serde_json::Value;

use super::{
    Detect, FileError, Format, adk, call_marks, decode, detect, file_name,
    input::{DiskFile, ImportFile},
    messages, openai_agents, pydantic_ai,
    value::Fields,
};

/// The start of a file that is searched for calls.
const SEARCHED_BYTES: u64 = 16 * 1024 * 1024;
const SEARCHED_ITEMS: usize = 256;
const FRAMEWORKS: [&Format; 3] = [&adk::FORMAT, &openai_agents::FORMAT, &pydantic_ai::FORMAT];
/// How the names of right answers and grades begin. A row that has one is a case, even if it also lists calls.
const CASE_FIELDS: [&str; 11] = [
    "expected",
    "groundtruth",
    "gold",
    "ideal",
    "reference",
    "correct",
    "rightanswer",
    "label",
    "grade",
    "verdict",
    "passed",
];

/// What shows that a file is a log.
pub(super) enum AgentLog {
    /// It has the format of this name.
    Framework(&'static str),
    /// It has tool calls.
    Calls,
}

impl AgentLog {
    /// `None` also for a file that cannot be read, which the reader of tables then reports.
    pub(super) fn of(path: &Path) -> Option<Self> {
        // Opening a pipe would wait for a writer.
        if !path.is_file() {
            return None;
        }
        let mut file = DiskFile::new(path, None).ok()?;
        let (container, None) = detect::container(&mut file, "", false).ok()? else { return None };
        let items = detect::pieces(container, file.text().ok()?.take(SEARCHED_BYTES)).ok()?;
        let mut is_chat = false;
        for bytes in items.take(SEARCHED_ITEMS).map_while(Result::ok).flatten() {
            let bytes = crate::json::strip_bom(&bytes);
            if let Some(fields) = Fields::parse(bytes) {
                if let Some(format) = FRAMEWORKS.iter().find(|format| has_format(&fields, format)) {
                    return Some(Self::Framework(format.name));
                }
                is_chat |= has_format(&fields, &messages::LIST);
            }
            let Ok(item) = decode::<Value>(bytes) else { continue };
            if is_case(&item) {
                return None;
            }
            if call_marks::has_call(&item, is_case) {
                return Some(if is_chat { Self::Framework(messages::LIST.name) } else { Self::Calls });
            }
        }
        None
    }

    /// The error for a user who has called the file a table.
    pub(super) fn not_a_table(&self, path: &Path) -> FileError {
        let reason = match self {
            Self::Framework(name) => format!("it is an agent's log in the format {name}, not a table of cases"),
            Self::Calls => "it is a log of an agent's tool calls, not a table of cases".to_owned(),
        };
        FileError::broken(&file_name(path), format!("{reason}; to learn from its runs, use 'folklore import FILE'"))
    }

    /// The error for a file that no format reads.
    pub(super) fn unreadable(path: &Path) -> FileError {
        FileError::unknown(&file_name(path), "it is a log of an agent's tool calls, in a shape that cannot be read")
    }
}

fn has_format(fields: &Fields<'_>, format: &Format) -> bool {
    matches!(format.detect, Detect::Fields(detect) if detect(fields))
}

fn is_case(value: &Value) -> bool {
    let is_case_field = |name: &str| {
        let name = name.to_ascii_lowercase().replace(['_', '-', ' '], "");
        CASE_FIELDS.iter().any(|start| name.starts_with(start))
    };
    value.as_object().is_some_and(|fields| fields.keys().any(|name| is_case_field(name)))
}

//! What an import reports besides its results and errors.

pub use folklore_formats::{ImportNote, ImportNotes, NoteKind};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, de::Error};
use serde_json::{Map, Value};

use super::{ImportEvent, ImportResponse};

/// The totals of an import, with its notes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ImportReport {
    /// The totals.
    #[serde(flatten)]
    pub totals: ImportResponse,
    /// Input that was passed over, only partly understood, or continued.
    #[serde(default, deserialize_with = "with_exact_kinds")]
    pub notes: ImportNotes,
}

/// One line of an import's event stream.
#[derive(Serialize, JsonSchema)]
pub(crate) struct ImportLine {
    #[serde(flatten)]
    pub event: ImportEvent,
    /// Only with `done`: input that was passed over, only partly understood, or continued.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub notes: Option<ImportNotes>,
}

/// A daemon of 0.1.7 sends a stand-in as the `kind` of most notes, which would misreport a table as passed over.
fn with_exact_kinds<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ImportNotes, D::Error> {
    let mut notes = Vec::<Map<String, Value>>::deserialize(deserializer)?;
    for note in &mut notes {
        if let Some(kind) = note.remove("exact_kind") {
            note.insert("kind".into(), kind);
        }
    }
    serde_json::from_value(notes.into()).map_err(Error::custom)
}

//! What an import reports besides its results and errors.

pub(crate) use folklore_formats::ImportNotes;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ImportEvent, ImportResponse};

/// The totals of an import, with its notes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ImportReport {
    /// The totals.
    #[serde(flatten)]
    pub totals: ImportResponse,
    /// Input that was passed over, only partly understood, or continued.
    #[serde(default)]
    pub notes: ImportNotes,
}

/// One line of an import's event stream.
#[derive(Serialize, JsonSchema)]
pub struct ImportLine {
    #[serde(flatten)]
    pub event: ImportEvent,
    /// Only with `done`: input that was passed over, only partly understood, or continued.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub notes: Option<ImportNotes>,
}

//! What an import reports besides its results and errors.
//!
//! Released clients refuse a whole report if a note has a kind that they do not know. The daemon therefore sends a
//! kind that its caller can parse, and the exact one in a field of its own.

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

/// The totals of an import, with its notes.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ImportReport")]
pub(crate) struct SentReport {
    #[serde(flatten)]
    pub totals: ImportResponse,
    /// Input that was passed over, only partly understood, or continued.
    #[serde(default)]
    pub notes: Vec<SentNote>,
}

/// One line of an import's event stream.
#[derive(Serialize, JsonSchema)]
pub(crate) struct ImportLine {
    #[serde(flatten)]
    pub event: ImportEvent,
    /// Only with `done`: input that was passed over, only partly understood, or continued.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub notes: Option<Vec<SentNote>>,
}

/// Occurrences with the same kind and reason.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "SentImportNote")]
pub(crate) struct SentNote {
    #[serde(flatten)]
    note: ImportNote,
    /// The note's own kind, if `kind` is an older one that stands in for it. More values may be added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    exact_kind: Option<NoteKind>,
}

/// The kinds that a caller is sure to parse.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum KnownKinds {
    /// Those of release 0.0.2, the first with notes.
    First,
    /// Also `personal` and `outdated`, which scripts have been sent since 0.0.3.
    WithNoteFiles,
    /// Also `withheld`, which `import --json` prints.
    WithWithheld,
}

impl KnownKinds {
    /// The notes as the caller gets them.
    pub fn send(self, notes: &ImportNotes) -> Vec<SentNote> {
        let send = |note: &ImportNote| {
            let mut sent = SentNote { note: note.clone(), exact_kind: None };
            sent.note.kind = self.nearest(note.kind);
            if sent.note.kind != note.kind {
                sent.exact_kind = Some(note.kind);
            }
            sent
        };
        notes.iter().map(send).collect()
    }

    fn nearest(self, kind: NoteKind) -> NoteKind {
        match (kind, self) {
            (NoteKind::UnreadCall | NoteKind::EmptyTask | NoteKind::Continued, _)
            | (NoteKind::Personal | NoteKind::Outdated, Self::WithNoteFiles | Self::WithWithheld)
            | (NoteKind::Withheld, Self::WithWithheld) => kind,
            (NoteKind::Withheld, Self::WithNoteFiles) => NoteKind::Personal,
            _ => NoteKind::PassedOver,
        }
    }
}

/// Restores the exact kind of each note, unless this program does not know that kind either.
fn with_exact_kinds<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ImportNotes, D::Error> {
    let mut notes = Vec::<Map<String, Value>>::deserialize(deserializer)?;
    for note in &mut notes {
        if let Some(kind) = note.remove("exact_kind").filter(|kind| NoteKind::deserialize(kind).is_ok()) {
            note.insert("kind".into(), kind);
        }
    }
    serde_json::from_value(notes.into()).map_err(Error::custom)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_note_is_sent_with_a_known_kind_and_read_with_its_own() {
        for (kind, known, sent_kind) in [
            (NoteKind::Withheld, KnownKinds::WithNoteFiles, "personal"),
            (NoteKind::Outdated, KnownKinds::WithNoteFiles, "outdated"),
            (NoteKind::Withheld, KnownKinds::First, "passed_over"),
            (NoteKind::Personal, KnownKinds::First, "passed_over"),
            (NoteKind::Continued, KnownKinds::First, "continued"),
            (NoteKind::Withheld, KnownKinds::WithWithheld, "withheld"),
            (NoteKind::Respelled, KnownKinds::WithWithheld, "passed_over"),
        ] {
            let mut notes = ImportNotes::default();
            notes.add(kind, "a reason", "AGENTS.md");
            let mut sent = json!(SentReport { totals: ImportResponse::default(), notes: known.send(&notes) });
            assert_eq!(sent["notes"][0]["kind"], sent_kind);
            assert_eq!(ImportReport::deserialize(&sent).unwrap().notes, notes);

            sent["notes"][0]["exact_kind"] = json!("of_a_later_release");
            assert_eq!(json!(ImportReport::deserialize(&sent).unwrap())["notes"][0]["kind"], sent_kind);
        }
    }
}

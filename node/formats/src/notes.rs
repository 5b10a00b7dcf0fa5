//! What an import reports besides its results and errors.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const MAX_EXAMPLES: usize = 3;
const RESPELLED: &str =
    "imported without invisible characters, such as the joiners of Persian words and emoji, which a lesson cannot hold";

/// What a note counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum NoteKind {
    /// Files in a directory or an archive that were not imported. A name that ends with a slash is a folder's.
    PassedOver,
    /// Tool calls that were not understood.
    UnreadCall,
    /// Runs that were imported without a task.
    EmptyTask,
    /// Runs that replaced an earlier, shorter version of their transcript.
    Continued,
    /// Lessons from personal notes that were kept out of the import's bank.
    Personal,
    /// Lessons from an earlier version of a note file that the file no longer has.
    Outdated,
    /// Lessons and runs that were kept from the readers of the import's bank, such as another project's.
    Withheld,
    /// Lessons and note files that were imported without their invisible characters.
    Respelled,
    /// Triggers that a note file declares, and that its lessons lack.
    UnusedTrigger,
    /// Tables whose rows became examples. The reason names the columns.
    Table,
    /// Rows of such tables that have no right answer.
    UnusedRow,
    /// Runs with a score or a right answer that could not be used.
    UnreadGrade,
    /// Runs whose date was not understood.
    UnreadDate,
    /// Tables whose rows became graded cases. The reason names the columns.
    Cases,
    /// Cases that took the place of their earlier versions.
    ReplacedCase,
    /// Cases whose right answer was masked.
    MaskedAnswer,
    /// Tables that may not mean what they were read as.
    Doubt,
    /// The reason is a sentence about the whole import.
    Remark,
}

/// Occurrences with the same kind and reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ImportNote {
    /// What is counted.
    pub kind: NoteKind,
    /// The cause, and the remedy if there is one.
    pub reason: String,
    /// Number of occurrences.
    pub count: u64,
    /// Up to three of the files or runs.
    pub examples: Vec<String>,
}

/// The notes of one import. Unlike skipped items, they do not make it fail.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ImportNotes(Vec<ImportNote>);

impl ImportNotes {
    /// The notes, in order of first occurrence.
    pub fn iter(&self) -> impl Iterator<Item = &ImportNote> {
        self.0.iter()
    }

    /// Counts one occurrence. `reason` must not quote the input, so that the list stays short.
    pub fn add(&mut self, kind: NoteKind, reason: &str, example: &str) {
        let examples = vec![folklore_store::run::one_line(example)];
        self.merge(Self(vec![ImportNote { kind, reason: reason.to_owned(), count: 1, examples }]));
    }

    /// Counts a lesson or a note file that had [invisible characters](crate::dropped_characters).
    pub fn add_respelled(&mut self, example: &str) {
        self.add(NoteKind::Respelled, RESPELLED, example);
    }

    /// Adds other notes, joining those of the same kind and reason.
    pub fn merge(&mut self, other: Self) {
        for mut note in other.0 {
            let Some(known) = self.0.iter_mut().find(|known| known.kind == note.kind && known.reason == note.reason)
            else {
                self.0.push(note);
                continue;
            };
            known.count += note.count;
            note.examples.retain(|example| !known.examples.contains(example));
            known.examples.append(&mut note.examples);
            known.examples.truncate(MAX_EXAMPLES);
        }
    }
}

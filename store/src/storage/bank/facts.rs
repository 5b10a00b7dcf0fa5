//! Facts: the metadata decoded once from each value. The in-memory index is a fold over them.

use folklore_protocol::{AuthorId, BankId, Claim, LessonId, Outcome, Record, RecordId, RunDigest};

use crate::storage::frame::Tree;

/// Metadata about a value or a pack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Fact {
    /// A pack, by its lowest arrival number.
    Pack(u64),
    Record(u64, RecordFact),
    Lesson(u64, LessonId),
    /// A tombstone, with its identity in the value count.
    Erased(Tree, u64, [u8; 32]),
    Run(RunDigest, String, RunRef),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RunRef {
    pub arrival: u64,
    pub generation: u64,
    pub outcome: Outcome,
    pub parts: u16,
}

impl Fact {
    /// The arrival number of the fact's value; `None` for a pack.
    pub fn arrival(&self) -> Option<u64> {
        match self {
            Self::Pack(_) => None,
            Self::Record(arrival, _) | Self::Lesson(arrival, _) | Self::Erased(_, arrival, _) => Some(*arrival),
            Self::Run(.., run) => Some(run.arrival),
        }
    }
}

/// The indexed fields of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RecordFact {
    pub id: RecordId,
    pub bank: BankId,
    pub author: AuthorId,
    pub seq: u64,
    /// The lesson that the record teaches (true) or withdraws (false).
    pub word: Option<(LessonId, bool)>,
}

impl RecordFact {
    pub fn of(record: &Record) -> Self {
        let taught = match record.claim() {
            Claim::Taught { .. } => Some(true),
            Claim::Withdrawn { .. } => Some(false),
            _ => None,
        };
        let word = taught.and_then(|taught| Some((record.claim().lesson_id()?, taught)));
        Self { id: record.id(), bank: record.bank(), author: record.author(), seq: record.seq(), word }
    }

    /// The id of the lesson body that the record refers to.
    pub fn body(&self) -> Option<LessonId> {
        self.word.filter(|(_, taught)| *taught).map(|(lesson, _)| lesson)
    }
}

//! Revisions, and the records that carry them. These types are a stored format: see `protocol/WIRE-FORMAT.md`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::model::{
    canonical::{self, DecodeError},
    claim::Claim,
    extension::{Extension, MAX_PAYLOAD_BYTES},
    identity::AuthorId,
    lesson::LessonId,
    record::Record,
};

const EXTENSION_KIND: u32 = 8;
/// Leaves room in a payload for the version byte, both numbers and the length.
const PART_BYTES: usize = MAX_PAYLOAD_BYTES - 12;
const MAX_PARTS: usize = 1_024;
const MAX_REVISION_BYTES: usize = PART_BYTES * MAX_PARTS;

/// Names a rule through all its versions. It is the id of the first one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RuleId(pub LessonId);

/// The kind of a revision's author.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Maker {
    /// A model or an agent.
    Writer,
    /// A person, whose decisions overrule concurrent ones of writers.
    Person,
}

/// Why a version goes with one of its runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Loss {
    /// The run's import was undone. The text stays stored.
    Undone,
    /// The run was erased, and the text goes with it.
    Erased,
}

/// One step of a revision. A *version* is a lesson that holds a rule's text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum Change {
    /// Adds a rule, rewrites its one parent, or merges several. `follows` has the void versions whose runs it was learned
    /// from again, and their bases. A person's decision about them holds for it too, but their loss does not.
    Write { rule: RuleId, version: LessonId, parents: Vec<LessonId>, follows: Vec<LessonId> },
    /// Goes back to `original`. `version` has its text, so that a later rewrite shows whether its writer knew of this.
    Restore { rule: RuleId, version: LessonId, original: LessonId },
    /// Ends a version and all that has led to it, back to the originals that the same revision restores.
    Undo { version: LessonId },
    /// Ends the rule that has this version. No earlier one returns.
    Remove { version: LessonId },
    /// Refuses a version that agents have not been given. Its parents return.
    Reject { version: LessonId },
    /// Takes back a version with all that writers have built on it. Its parents return.
    Lose { version: LessonId, loss: Loss },
    /// Erases the text of a version, and of its restored copies.
    Erase { version: LessonId },
}

impl Change {
    /// The version that it makes or ends.
    pub fn version(&self) -> LessonId {
        match self {
            Self::Write { version, .. }
            | Self::Restore { version, .. }
            | Self::Undo { version }
            | Self::Remove { version }
            | Self::Reject { version }
            | Self::Lose { version, .. }
            | Self::Erase { version } => *version,
        }
    }

    /// The versions that it replaces.
    pub fn parents(&self) -> &[LessonId] {
        match self {
            Self::Write { parents, .. } => parents,
            Self::Restore { original, .. } => std::slice::from_ref(original),
            _ => &[],
        }
    }

    pub(super) fn follows(&self) -> &[LessonId] {
        if let Self::Write { follows, .. } = self { follows } else { &[] }
    }
}

/// One whole decision about some rules. It holds only ids, so that erasure leaves no text in it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    /// Who has decided.
    pub maker: Maker,
    /// They take effect together.
    pub changes: Vec<Change>,
    /// The other branches of the same rules that a person knew of and has left in use.
    pub seen: Vec<LessonId>,
    /// The body with the reason for a removal or a rejection.
    pub reason: Option<LessonId>,
}

impl Revision {
    /// A revision without a reason, whose maker knew of no other branch.
    pub fn new(maker: Maker, changes: Vec<Change>) -> Self {
        Self { maker, changes, seen: Vec::new(), reason: None }
    }

    /// The claims to sign, with consecutive sequence numbers. One is enough for three rewrites.
    ///
    /// # Errors
    /// If it has more than about 4,000 rewrites.
    pub fn to_claims(&self) -> Result<Vec<Claim>, DecodeError> {
        let bytes = canonical::encode(self);
        if bytes.len() > MAX_REVISION_BYTES {
            return Err(DecodeError::TooLong { len: bytes.len(), limit: MAX_REVISION_BYTES });
        }
        let chunks = bytes.chunks(PART_BYTES);
        let count = chunks.len() as u16;
        let parts = (0..).zip(chunks).map(|(index, bytes)| Part { index, count, bytes: bytes.to_vec() });
        Ok(parts.map(|part| Extension::new(EXTENSION_KIND, false, canonical::encode(&part)).to_claim()).collect())
    }

    /// Whether a claim carries a revision, or a part of one.
    pub fn is_in(claim: &Claim) -> bool {
        Part::of(claim).is_some()
    }

    /// Every version that it mentions, some more than once.
    pub(super) fn versions(&self) -> impl Iterator<Item = LessonId> {
        let changed = self.changes.iter().map(Change::version);
        let related = self.changes.iter().flat_map(|change| change.parents().iter().chain(change.follows()));
        changed.chain(related.chain(&self.seen).copied())
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Part {
    index: u16,
    count: u16,
    bytes: Vec<u8>,
}

impl Part {
    fn of(claim: &Claim) -> Option<Self> {
        let extension = Extension::of(claim).filter(|it| it.kind == EXTENSION_KIND && !it.critical)?;
        let part = canonical::decode::<Self, MAX_PAYLOAD_BYTES>(&extension.payload).ok()?;
        (part.index < part.count && usize::from(part.count) <= MAX_PARTS).then_some(part)
    }
}

/// A revision's author, the sequence number of its first part, and the number of its parts.
pub(super) type RevisionKey = (AuthorId, u64, u16);

/// A revision whose parts have all arrived.
#[derive(Debug, Clone)]
pub(super) struct Signed {
    pub revision: Revision,
    /// Its last part. If the bank admits that, it admits the others too.
    pub record: Record,
}

/// Puts revisions together from their parts.
#[derive(Debug, Clone, Default)]
pub(super) struct Parts(BTreeMap<RevisionKey, BTreeMap<u16, Record>>);

impl Parts {
    /// Returns the key of the revision that this record completes or changes. Of two records in one place, which only
    /// a cloned or hostile author signs, the lower id counts.
    pub fn add(&mut self, record: &Record) -> Option<RevisionKey> {
        let Part { index, count, .. } = Part::of(record.claim())?;
        let key = (record.author(), record.seq().checked_sub(index.into())?, count);
        let parts = self.0.entry(key).or_default();
        if parts.get(&index).is_some_and(|known| known.id() <= record.id()) {
            return None;
        }
        parts.insert(index, record.clone());
        (parts.len() == usize::from(count)).then_some(key)
    }

    pub fn records(&self, key: &RevisionKey) -> impl Iterator<Item = &Record> {
        self.0.get(key).into_iter().flat_map(BTreeMap::values)
    }

    /// `None` if the parts do not make a well-formed revision.
    pub fn assemble(&self, key: &RevisionKey) -> Option<Signed> {
        let records = self.0.get(key)?;
        let parts = records.values().filter_map(|record| Part::of(record.claim()));
        let bytes = Vec::from_iter(parts.flat_map(|part| part.bytes));
        let revision = canonical::decode::<Revision, MAX_REVISION_BYTES>(&bytes).ok()?;
        Some(Signed { revision, record: records.values().next_back()?.clone() })
    }
}

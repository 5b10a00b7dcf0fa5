//! The records in which a member tells a private bank about its agents' mistakes: names, joins, counts and times.
//!
//! A record is a list of entries, and each replaces its author's earlier entry on the same subject. No entry has a
//! run's text or name. The `mistakes` part gives them their meaning.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
    sync::Arc,
};

use data_encoding::HEXLOWER;
use folklore_protocol::{
    AuthorId, Claim, Extension, LessonId, MAX_TAG_BYTES, Record, RecordId, Roster,
    canonical::{self, Lines},
};
use serde::{Deserialize, Serialize};

/// Assigned in `protocol/WIRE-FORMAT.md`.
const EXTENSION_KIND: u32 = 11;
const MAX_PAYLOAD_BYTES: usize = 512;
pub const MAX_NAME_BYTES: usize = 240;
/// An agent's name and its description.
const MAX_WORK_TAGS: usize = 2;
pub const MAX_FIXES: usize = 8;
/// Only an author's latest entries count, so that no member can fill the others' memory.
const MAX_ENTRIES_PER_AUTHOR: usize = 4_096;

/// The hash of a [`Naming`]. Sites that choose the same words for one agent therefore agree without a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MistakeId([u8; 8]);

impl fmt::Display for MistakeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&HEXLOWER.encode(&self.0))
    }
}

impl FromStr for MistakeId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let bytes = HEXLOWER.decode(text.as_bytes()).map_err(drop)?;
        bytes.try_into().map(Self).map_err(drop)
    }
}

/// What a mistake is called, and whose it is. The order of fields is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Naming {
    /// The project's tag, which includes the environment.
    pub project: Option<String>,
    /// The agent's [work tags](crate::kind_of_work).
    pub work: Vec<String>,
    pub name: String,
}

impl Naming {
    pub fn id(&self) -> MistakeId {
        MistakeId(derive("folklore mistake v1", &(&self.project, &self.work, self.words())))
    }

    /// The name without its case, spacing and punctuation.
    pub fn words(&self) -> String {
        let lower = self.name.to_lowercase();
        let words = lower.split(|c: char| c.is_whitespace() || c.is_ascii_punctuation());
        Vec::from_iter(words.filter(|word| !word.is_empty())).join(" ")
    }

    fn is_valid(&self) -> bool {
        let has_valid_tags = self.project.iter().chain(&self.work).all(|tag| is_line(tag, MAX_TAG_BYTES));
        has_valid_tags
            && self.work.len() <= MAX_WORK_TAGS
            && !self.name.is_empty()
            && is_line(&self.name, MAX_NAME_BYTES)
    }
}

fn is_line(text: &str, max_bytes: usize) -> bool {
    text.len() <= max_bytes && canonical::is_normal(text, Lines::One)
}

fn derive(context: &str, value: &impl Serialize) -> [u8; 8] {
    let hash = blake3::derive_key(context, &canonical::encode(value));
    std::array::from_fn(|at| hash[at])
}

/// The runs of one site that have made a mistake. The order of fields is part of the format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sightings {
    /// Zero once all of them are erased or regraded.
    pub times: u32,
    /// Those that had been given its fix.
    pub with_fix: u32,
    /// Those that lacked its fix, although some site had written one.
    pub without_fix: u32,
    pub first_ms: u64,
    pub last_ms: u64,
    /// When this site first linked a fix to it.
    pub fixed_ms: Option<u64>,
    pub fixes: Vec<LessonId>,
    /// The lines of those lessons that were written for it.
    pub lines: Vec<LineDigest>,
}

/// Points to one line of a lesson that the bank has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineDigest([u8; 8]);

impl LineDigest {
    /// `body` is the line without its bullet or number.
    pub fn of(body: &str) -> Self {
        Self(derive("folklore mistake line v1", &body))
    }
}

/// The runs of one site that were given a mistake's fix. The order of fields is part of the format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exposure {
    /// When the site's agents could first get the fix.
    pub got_ms: u64,
    pub runs: u32,
    /// Those that have a grade.
    pub reviewed: u32,
}

/// The feedback at one site that has not led to a change. The order of fields is part of the format.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unresolved {
    pub questions: u32,
    pub unused_feedback: u32,
    pub waiting_corrections: u32,
    pub expired_corrections: u32,
}

/// The hash of a set of mistakes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SetDigest([u8; 8]);

impl SetDigest {
    pub fn of(ids: &BTreeSet<MistakeId>) -> Self {
        Self(derive("folklore mistake set v1", &Vec::from_iter(ids)))
    }
}

/// The order of variants is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Entry {
    Named(Naming),
    Seen(MistakeId, Sightings),
    Exposed(MistakeId, Exposure),
    /// The two are one mistake.
    Joined(MistakeId, MistakeId),
    /// In the environment of this name, which is empty for production.
    Unresolved(String, Unresolved),
    /// A model has seen these mistakes side by side, so those that are not joined are distinct.
    Compared(SetDigest),
}

/// The key of an entry. An author's later entry replaces its earlier one with the same key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntrySubject {
    Name(MistakeId),
    Sightings(MistakeId),
    Exposure(MistakeId),
    Join(MistakeId, MistakeId),
    Unresolved(String),
    Comparison(SetDigest),
}

impl Entry {
    pub fn subject(&self) -> EntrySubject {
        match self {
            Self::Named(naming) => EntrySubject::Name(naming.id()),
            Self::Seen(id, _) => EntrySubject::Sightings(*id),
            Self::Exposed(id, _) => EntrySubject::Exposure(*id),
            Self::Joined(one, other) => EntrySubject::Join(*one, *other),
            Self::Unresolved(environment, _) => EntrySubject::Unresolved(environment.clone()),
            Self::Compared(digest) => EntrySubject::Comparison(*digest),
        }
    }

    pub fn is_valid(&self) -> bool {
        match self {
            Self::Named(naming) => naming.is_valid(),
            Self::Seen(_, it) => {
                it.fixes.len().max(it.lines.len()) <= MAX_FIXES
                    && it.with_fix.saturating_add(it.without_fix) <= it.times
            }
            Self::Exposed(_, it) => it.reviewed <= it.runs,
            Self::Joined(one, other) => one < other,
            Self::Unresolved(environment, _) => is_line(environment, MAX_TAG_BYTES),
            Self::Compared(_) => true,
        }
    }
}

/// The claims that publish `entries`, with as many in each as fit.
pub fn to_claims(entries: &[Entry]) -> Vec<Claim> {
    let mut batches: Vec<Vec<&Entry>> = Vec::new();
    for entry in entries {
        if let Some(batch) = batches.last_mut() {
            batch.push(entry);
            if canonical::encode(&*batch).len() <= MAX_PAYLOAD_BYTES {
                continue;
            }
            batch.pop();
        }
        batches.push(vec![entry]);
    }
    batches.iter().map(|batch| Extension::new(EXTENSION_KIND, false, canonical::encode(batch)).to_claim()).collect()
}

/// The valid entries in `claim`. Empty unless it is a well-formed record of this kind.
fn entries_in(claim: &Claim) -> Vec<Entry> {
    let extension = Extension::of(claim).filter(|it| it.kind == EXTENSION_KIND && !it.critical);
    let entries = extension.and_then(|it| canonical::decode::<Vec<Entry>, MAX_PAYLOAD_BYTES>(&it.payload).ok());
    entries.unwrap_or_default().into_iter().filter(Entry::is_valid).collect()
}

/// An entry, and when its author signed it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DatedEntry {
    pub entry: Entry,
    pub at_ms: u64,
}

/// What one site says.
pub type SiteEntries = BTreeMap<EntrySubject, DatedEntry>;

/// Each author's latest entries in one bank.
#[derive(Default)]
pub(crate) struct MistakeRecords(BTreeMap<AuthorId, BTreeMap<EntrySubject, Published>>);

struct Published {
    record: Arc<Record>,
    /// Orders an author's entries: the sequence number, the record's id and the position in it.
    place: (u64, RecordId, usize),
    entry: Entry,
}

impl MistakeRecords {
    /// Ignores a record of another kind. The result does not depend on the order of records, or on repetitions.
    pub fn add(&mut self, record: &Record) {
        let entries = entries_in(record.claim());
        if entries.is_empty() {
            return;
        }
        let own = self.0.entry(record.author()).or_default();
        let record = Arc::new(record.clone());
        for (position, entry) in entries.into_iter().enumerate() {
            let place = (record.seq(), record.id(), position);
            let subject = entry.subject();
            if own.get(&subject).is_none_or(|known| known.place < place) {
                own.insert(subject, Published { record: record.clone(), place, entry });
            }
            if own.len() > MAX_ENTRIES_PER_AUTHOR {
                let oldest = own.values().map(|it| it.place).min();
                own.retain(|_, it| Some(it.place) != oldest);
            }
        }
    }

    /// The records that are in force, with repetitions.
    pub fn records(&self) -> impl Iterator<Item = RecordId> {
        self.0.values().flat_map(BTreeMap::values).map(|it| it.record.id())
    }

    /// The entries that the roster admits, by each member's current key. Those of that key replace an earlier key's.
    pub fn by_site(&self, roster: &Roster) -> BTreeMap<AuthorId, SiteEntries> {
        let mut authors = Vec::from_iter(&self.0);
        authors.sort_by_key(|(author, entries)| {
            let last_signed_ms = entries.values().map(|it| it.record.fields().at_ms).max();
            (roster.role(author).current_key == **author, last_signed_ms)
        });
        let mut sites: BTreeMap<AuthorId, SiteEntries> = BTreeMap::new();
        for (author, entries) in authors {
            let member = roster.role(author).current_key;
            for (subject, published) in entries.iter().filter(|(_, it)| roster.admits(&it.record).is_ok()) {
                let dated = DatedEntry { entry: published.entry.clone(), at_ms: published.record.fields().at_ms };
                sites.entry(member).or_default().insert(subject.clone(), dated);
            }
        }
        sites
    }
}

#[cfg(test)]
mod tests {
    use folklore_protocol::{BankId, Keypair};

    use super::*;

    fn key(member: u8) -> Keypair {
        Keypair::from_seed(&[member; 32])
    }

    fn sign(member: u8, seq: u64, claim: Claim) -> Record {
        Record::sign(&key(member), BankId([1; 32]), seq, 0, claim).unwrap()
    }

    fn named(name: &str) -> Entry {
        Entry::Named(Naming { project: None, work: Vec::new(), name: name.into() })
    }

    fn read<'a>(records: impl IntoIterator<Item = &'a Record>, roster: &Roster) -> BTreeMap<AuthorId, SiteEntries> {
        let mut index = MistakeRecords::default();
        for record in records {
            index.add(record);
        }
        index.by_site(roster)
    }

    #[test]
    fn a_flood_keeps_its_latest_entries_in_any_order_until_its_author_is_removed() {
        let entries = Vec::from_iter((0..MAX_ENTRIES_PER_AUTHOR + 50).map(|number| named(&number.to_string())));
        let records = Vec::from_iter((1..).zip(to_claims(&entries)).map(|(seq, claim)| sign(2, seq, claim)));
        let roster = Roster::new(key(1).author());
        let sites = read(&records, &roster);
        assert_eq!(sites, read(records.iter().rev().chain(&records), &roster));
        assert_eq!(sites[&key(2).author()].len(), MAX_ENTRIES_PER_AUTHOR);
        assert!(!sites[&key(2).author()].contains_key(&entries[0].subject()));

        let removal = Claim::Revoked { author: key(2).author(), keep_through_seq: 0, reason: String::new() };
        assert!(read(&records, &roster.with([&sign(1, 1, removal)])).is_empty());
    }

    #[test]
    fn the_largest_entries_fit_their_records_and_invalid_ones_are_ignored() {
        let tag = "t".repeat(MAX_TAG_BYTES);
        let naming = Naming { project: Some(tag.clone()), work: vec![tag; 2], name: "n".repeat(MAX_NAME_BYTES) };
        let sightings = Sightings {
            times: u32::MAX,
            with_fix: u32::MAX / 2,
            without_fix: u32::MAX / 2,
            first_ms: u64::MAX,
            last_ms: u64::MAX,
            fixed_ms: Some(u64::MAX),
            fixes: vec![LessonId([7; 32]); MAX_FIXES],
            lines: vec![LineDigest::of("a line"); MAX_FIXES],
        };
        let id = naming.id();
        let largest = [Entry::Seen(id, sightings), Entry::Named(naming)];
        let invalid = [
            named(""),
            named("two\nlines"),
            named("\u{1b}[2J"),
            named(&"n".repeat(MAX_NAME_BYTES + 1)),
            Entry::Seen(id, Sightings { with_fix: 1, ..Sightings::default() }),
            Entry::Joined(id, id),
        ];
        let records = to_claims(&[&largest[..], &invalid[..]].concat()).into_iter().map(|claim| sign(1, 1, claim));
        assert_eq!(Vec::from_iter(records.flat_map(|record| entries_in(record.claim()))), largest);
    }

    #[test]
    fn the_encoding_is_fixed() {
        let exposure = Exposure { got_ms: 5, runs: 3, reviewed: 2 };
        let claims = to_claims(&[named("a"), Entry::Exposed(MistakeId([7; 8]), exposure)]);
        let payload = [&[1, 2, 0, 0, 0, 1, b'a', 2][..], &[7; 8], &[5, 3, 2]].concat();
        assert_eq!(Extension::of(&claims[0]), Some(Extension::new(11, false, payload)));
    }
}

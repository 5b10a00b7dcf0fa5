//! The catalogue file: a snapshot that avoids reading every lesson and record at open.
//!
//! Its [sections](crate::search::sections):
//!
//! ```text
//! 0  header   canonical bytes: see [`Header`]
//! 1  entries  one row per slot: see [`super::entries`]
//! 2  by id    u32 per lesson: the slots, ascending by id
//! 3  starts   u32 per slot: the index of its first claim; then the total
//! 4  claims   50 bytes each, ascending in a slot: bank u16 · author's first 8 bytes u64 · seq u64 · record id 32
//! 5  words    the sections of the lexical index
//! 13 keys     12 bytes each, ascending: hash of a tag, phrase, topic or text u64 · slot u32
//! 14 trust    canonical bytes: one [`BankTrust`] per bank
//! ```
//!
//! Banks, domains and rules are indices into lists in the header.
//!
//! The header has the arrival number that the snapshot covers, and a digest of the store's values below it. The
//! snapshot is ignored if the digest differs, as after data loss, erasure or a restore. Newer values are replayed from
//! the store, so a stale, damaged or missing file only costs time. Changed redaction rules trigger a
//! [rescan](super::rescan).

use std::{io, path::Path, sync::Arc};

use folklore_protocol::{
    AuthorId, AuthorUsage, BankId, Credibility, Fingerprint, History, LessonId, RecordId, canonical,
};
use serde::{Deserialize, Serialize};

use super::{
    bank_state::{BankState, TrustState},
    claim_keys::{CLAIM_BYTES, CLAIMS, ClaimKey, STARTS, StoredClaims, decode_claim},
    entries::{ENTRIES, ENTRY_BYTES, Entries, LessonEntry, STATES, View, state_number},
    keys::KeyIndex,
    rescan::rules_in_force,
    state::Inner,
};
use crate::{
    mapped::row,
    redact,
    search::{
        index::{lexical::LexicalIndex, tokens},
        recall::Ranker,
        sections::{Sections, Writer},
    },
    storage::bank::{ContentDigest, Store},
};

/// The name of the catalogue file in the vector directory.
pub(super) const FILE: &str = "catalogue";
pub(crate) const MAGIC: &[u8; 8] = b"FLCATLG\x01";
const HEADER: usize = 0;
const BY_ID: usize = 2;
const WORDS: usize = CLAIMS + 1;
const KEYS: usize = WORDS + LexicalIndex::SECTIONS;
const TRUST: usize = KEYS + 1;
/// The size limit of the header, which grows with domains and with claims on missing lessons.
const HEADER_BYTES_MAX: usize = 256 << 20;
/// Increase when the data derived from a lesson changes, so that old files are rebuilt.
const INDEX_VERSION: u32 = 6;
/// A file omits the slots of forgotten lessons if more than one in this many is such. That renumbers the others, so
/// the open catalogue cannot switch to it.
const TOMBSTONES_ONE_IN: usize = 4;

/// Section 0. The encoding is positional, so the field order is part of the format.
#[derive(Debug, Serialize, Deserialize)]
struct Header {
    reading: u32,
    tokens: u32,
    rules: u32,
    /// The digest of the redaction allow list.
    allowed: [u8; 32],
    me: AuthorId,
    below: u64,
    held: ContentDigest,
    domains: Vec<String>,
    matched_rules: Vec<String>,
    banks: Vec<BankHeader>,
    /// Views beyond the first of a slot: slot, bank, state, weight's bits.
    more_views: Vec<(u32, u16, u8, u32)>,
}

#[derive(Debug, Serialize, Deserialize)]
struct BankHeader {
    id: BankId,
    control_records: Vec<RecordId>,
    /// Claims on lessons whose bodies are not stored.
    orphans: Vec<(LessonId, Vec<ClaimKey>)>,
}

/// The state of a bank that would otherwise take all its records to rebuild.
#[derive(Debug, Serialize, Deserialize)]
struct BankTrust {
    authors: Vec<(AuthorId, AuthorUsage)>,
    credibility: Credibility,
    overruled: Vec<(Fingerprint, Vec<LessonId>)>,
    history: History,
}

impl BankTrust {
    fn of(bank: &BankState) -> Self {
        Self {
            authors: bank.usage.authors().clone().into_iter().collect(),
            credibility: bank.trust.credibility.clone(),
            overruled: bank.trust.overruled.iter().map(|(key, ids)| (*key, ids.iter().copied().collect())).collect(),
            history: bank.trust.history.clone(),
        }
    }

    /// The bank's control records must be in its tally already.
    fn restore(self, bank: &mut BankState) {
        bank.usage = self.authors.into_iter().collect();
        bank.trust = TrustState::new(Arc::clone(bank.tally.roster()), self.credibility);
        bank.trust.overruled = self.overruled.into_iter().map(|(key, ids)| (key, ids.into_iter().collect())).collect();
        bank.trust.history = self.history;
    }
}

/// A decoded catalogue file that has not yet been checked against the store.
pub(super) struct Snapshot {
    file: Arc<Sections>,
    header: Header,
    rules: Vec<&'static str>,
    entries: Entries,
    words: LexicalIndex,
}

impl Snapshot {
    /// Reads the catalogue file. Returns `None` if it is missing, damaged, outdated or another node's.
    pub fn open(path: &Path, me: &AuthorId) -> io::Result<Option<Self>> {
        // Earlier releases wrote fewer sections, so their file is rebuilt.
        let file = Sections::open(path, MAGIC)?.filter(|file| file.ranges().len() > TRUST);
        Ok(file.and_then(|file| Self::of(Arc::new(file), me)))
    }

    fn of(file: Arc<Sections>, me: &AuthorId) -> Option<Self> {
        let header: Header = canonical::decode::<Header, HEADER_BYTES_MAX>(file.get(HEADER)).ok()?;
        if (header.reading, header.tokens, header.me) != (INDEX_VERSION, tokens::VERSION, *me) {
            return None;
        }
        let rules: Vec<&'static str> =
            header.matched_rules.iter().map(|name| redact::rule_named(name)).collect::<Option<_>>()?;
        let (rows, sorted) = (file.get(ENTRIES).as_chunks::<ENTRY_BYTES>().0, slots_by_id(&file));
        if rows.iter().any(|row| LessonEntry::decode(row).is_none())
            || sorted.iter().any(|slot| *slot as usize >= rows.len())
        {
            return None;
        }
        let (lessons, mut entries) = (sorted.len(), Entries::load(file.clone(), sorted));
        for (slot, bank, state, weight) in &header.more_views {
            let view =
                View { bank_number: *bank, state: *STATES.get(usize::from(*state))?, weight: f32::from_bits(*weight) };
            let mut entry = entries.get(*slot as usize)?;
            entry.more_views.push(view);
            entries.set(*slot, entry);
        }
        let sound = |entry: LessonEntry| {
            (entry.domain as usize) < header.domains.len()
                && usize::from(entry.secret) <= rules.len()
                && entry.views().all(|view| usize::from(view.bank_number) < header.banks.len())
        };
        let words = open_words(&file, &entries)?;
        let fits =
            lessons == words.len() && entries.iter().all(sound) && file.get(STARTS).len() == 4 * (entries.len() + 1);
        fits.then_some(Snapshot { file, header, rules, entries, words })
    }

    /// Attaches stored vectors to the catalogue file's lessons and returns the slots that have none.
    pub fn claim_vectors(&self, ranker: &mut Ranker) -> Vec<u32> {
        let mut unclaimed = ranker.claim_all(self.entries.len(), |ids| self.entries.slots_with_prefixes(ids));
        unclaimed.retain(|slot| self.entries.id(*slot).is_some());
        unclaimed
    }
}

/// For fuzzing: decodes a catalogue file and returns its lexical index, lesson count and claim count.
pub(crate) fn inspect(file: Sections, me: &AuthorId) -> Option<(LexicalIndex, usize, usize)> {
    let Snapshot { file, header, entries, words, .. } = Snapshot::of(Arc::new(file), me)?;
    let stored = StoredClaims(Some(file));
    let banks = header.banks.len().min(usize::from(u16::MAX)) as u16;
    let claims = (0u32..).zip(entries.iter()).map(|(slot, entry)| {
        let of_bank = |bank| stored.of(slot, bank).count();
        entry.views().map(|view| view.bank_number).chain((0..banks).take(1)).map(of_bank).max().unwrap_or(0)
    });
    let lessons = words.len();
    Some((words, lessons, claims.sum()))
}

impl Inner {
    /// Loads a snapshot into an empty catalogue whose banks are open, and returns the arrival number to replay from.
    /// Returns `None` and changes nothing if the snapshot does not match the store.
    pub fn load_snapshot(&mut self, snapshot: Snapshot, store: &Store) -> Option<u64> {
        let Snapshot { file, header, rules, entries, words } = snapshot;
        if store.content_digest(header.below) != header.held {
            return None;
        }
        // The catalogue file's bank numbers must equal the catalogue's.
        let banks: Vec<u16> = header.banks.iter().map(|bank| self.number(&bank.id)).collect::<Option<_>>()?;
        if banks.iter().copied().ne(0..banks.len() as u16) {
            return None;
        }
        let control: Option<Vec<_>> = header
            .banks
            .iter()
            .map(|bank| {
                let records = bank.control_records.iter().map(|id| store.record(id).ok().flatten());
                records.collect::<Option<Vec<_>>>()
            })
            .collect();
        let control = control?;
        let trust = canonical::decode::<Vec<BankTrust>, HEADER_BYTES_MAX>(file.get(TRUST)).ok();
        let trust = trust.filter(|trust| trust.len() == banks.len())?;

        self.ranker.set_words(words);
        self.keys = KeyIndex::open(file.clone(), KEYS);
        self.stored = StoredClaims(Some(file.clone()));
        header.domains.iter().for_each(|domain| {
            self.domains.number(domain);
        });
        rules.into_iter().for_each(|rule| {
            self.rule_number(rule);
        });
        self.entries = entries;
        (0..self.entries.len() as u32).for_each(|slot| self.classify(slot));
        if (header.rules, header.allowed) != rules_in_force() {
            self.unjudged = 0..self.entries.len() as u32;
        }
        for bytes in file.get(CLAIMS).as_chunks::<CLAIM_BYTES>().0 {
            if let Some((bank, _)) = decode_claim(bytes)
                && let Some(bank_state) = self.bank_states.get_mut(usize::from(bank))
            {
                bank_state.records += 1;
            }
        }
        for ((bank_state, bank), records) in self.bank_states.iter_mut().zip(header.banks).zip(&control) {
            for record in records {
                bank_state.tally.apply(record);
                bank_state.records += usize::from(bank_state.control_records.insert(record.id()));
            }
            for (lesson, keys) in bank.orphans {
                let new = keys.into_iter().filter(|key| bank_state.claims.insert(lesson, *key)).count();
                bank_state.records += new;
            }
        }
        trust.into_iter().zip(&mut self.bank_states).for_each(|(trust, bank_state)| trust.restore(bank_state));
        (0..).zip(&control).for_each(|(number, records)| self.load_rulebook(store, number, records));
        Some(header.below)
    }

    /// Switches to a file that was just written from this state, and frees the heap copies of its contents.
    pub fn adopt(&mut self, file: Arc<Sections>) {
        let Some(words) = open_words(&file, &self.entries) else { return };
        self.ranker.set_words(words);
        let overridden = self.overridden_entries();
        self.entries.adopt(file.clone(), slots_by_id(&file));
        for (slot, entry) in overridden {
            self.entries.set(slot, entry);
        }
        self.keys = KeyIndex::open(file.clone(), KEYS);
        self.stored = StoredClaims(Some(file));
        for bank in &mut self.bank_states {
            for (lesson, key) in std::mem::take(&mut bank.claims).iter() {
                if self.entries.slot(lesson).is_some() {
                    bank.tally.let_go(lesson);
                } else {
                    bank.claims.insert(*lesson, *key);
                }
            }
        }
    }

    /// A cheap upper bound on the number of indexed lessons and records.
    pub fn item_count(&self) -> usize {
        self.entries.len() + self.bank_states.iter().map(|bank_state| bank_state.records).sum::<usize>()
    }

    /// The arrival number below which all of the store's lessons and records are indexed.
    pub fn covered(&self, store: &Store) -> u64 {
        // Slots mostly follow the store's order, and trying the next one saves a random lookup.
        let mut next = 0;
        let knows_lesson = |lesson: &LessonId| {
            let slot = if self.entries.id(next) == Some(*lesson) { Some(next) } else { self.slot(lesson) };
            slot.inspect(|slot| next = slot + 1).is_some()
        };
        store.covered(
            knows_lesson,
            |bank| self.bank_state(bank).map_or(0, |bank| bank.records),
            |bank, record| self.knows_record(store, bank, record),
        )
    }

    /// Writes a new catalogue file that [covers](Inner::covered) the arrival numbers under `below`. The caller can
    /// [finish](Writer::finish) it after releasing the lock.
    pub fn write(&self, path: &Path, store: &Store, below: u64) -> io::Result<Writer> {
        let keeps_slots = self.entries.tombstones() <= self.entries.len() / TOMBSTONES_ONE_IN;
        let slots: Vec<u32> =
            (0..self.entries.len() as u32).filter(|slot| keeps_slots || self.entries.id(*slot).is_some()).collect();
        let live = |slot: &u32| self.entries.get(*slot as usize).map(|entry| self.entry_as_recorded(store, entry));
        let (rules, allowed) = self.rules_of_all();
        let mut header = Header {
            reading: INDEX_VERSION,
            tokens: tokens::VERSION,
            rules,
            allowed,
            me: self.me,
            below,
            held: store.content_digest(below),
            domains: self.domains(),
            matched_rules: self.rules.iter().map(|name| (*name).to_owned()).collect(),
            banks: Vec::new(),
            more_views: Vec::new(),
        };
        for (new, entry) in (0u32..).zip(slots.iter().filter_map(live)) {
            let more = entry.more_views.iter().map(|v| (new, v.bank_number, state_number(v.state), v.weight.to_bits()));
            header.more_views.extend(more);
        }
        for bank_state in &self.bank_states {
            let mut orphans: Vec<(LessonId, Vec<ClaimKey>)> = Vec::new();
            for (lesson, key) in bank_state.claims.iter().filter(|(lesson, _)| self.slot(lesson).is_none()) {
                match orphans.last_mut().filter(|(last, _)| last == lesson) {
                    Some((_, keys)) => keys.push(*key),
                    None => orphans.push((*lesson, vec![*key])),
                }
            }
            let control_records = bank_state.control_records.iter().copied().collect();
            header.banks.push(BankHeader { id: bank_state.info.id, control_records, orphans });
        }
        let header = canonical::encode(&header);
        if header.len() > HEADER_BYTES_MAX {
            return Err(io::Error::other("too many domains or missing lessons for the catalogue file"));
        }
        let mut writer = Writer::create(path, MAGIC)?;
        writer.section()?;
        writer.write(&header)?;
        writer.section()?;
        slots.iter().filter_map(live).try_for_each(|entry| writer.write(&entry.encode()))?;
        writer.section()?;
        let mut new_of = vec![u32::MAX; self.entries.len()];
        for (new, slot) in (0u32..).zip(&slots).filter(|(_, slot)| self.entries.id(**slot).is_some()) {
            if let Some(place) = new_of.get_mut(*slot as usize) {
                *place = new;
            }
        }
        for slot in self.entries.ascending(LessonId([0; 32]), |_| true) {
            writer.write(&new_of.get(slot as usize).copied().unwrap_or(u32::MAX).to_le_bytes())?;
        }
        self.write_claims(&mut writer, &slots)?;
        self.ranker.words().write(&mut writer, &slots)?;
        self.keys.write(&mut writer, |slot| new_of.get(slot as usize).copied().filter(|new| *new != u32::MAX))?;
        writer.section()?;
        writer.write(&canonical::encode(&self.bank_states.iter().map(BankTrust::of).collect::<Vec<_>>()))?;
        Ok(writer)
    }

    /// Writes the sections of starts and claims.
    fn write_claims(&self, writer: &mut Writer, slots: &[u32]) -> io::Result<()> {
        let mut recent: Vec<(u32, [u8; CLAIM_BYTES])> = Vec::new();
        for (number, bank) in self.banks() {
            recent.extend(bank.claims.iter().filter_map(|(lesson, (author, seq, id))| {
                Some((
                    self.slot(lesson)?,
                    row(&[&number.to_le_bytes(), &author.to_le_bytes(), &seq.to_le_bytes(), &id.0]),
                ))
            }));
        }
        recent.sort_unstable_by_key(|(slot, _)| *slot);
        let each_slot = |write: &mut dyn FnMut(&[[u8; CLAIM_BYTES]]) -> io::Result<()>| {
            let (mut recent, mut claims) = (recent.iter().peekable(), Vec::new());
            slots.iter().try_for_each(|slot| {
                claims.clear();
                claims.extend(self.entries.id(*slot).map_or(&[][..], |_| self.stored.at(*slot)));
                claims.extend(std::iter::from_fn(|| recent.next_if(|(of, _)| of == slot)).map(|(_, claim)| claim));
                claims.sort_by_key(|bytes: &[u8; CLAIM_BYTES]| decode_claim(bytes));
                write(&claims)
            })
        };
        let mut end = 0u32;
        writer.section()?;
        writer.write(&end.to_le_bytes())?;
        each_slot(&mut |claims| {
            end += claims.len() as u32;
            writer.write(&end.to_le_bytes())
        })?;
        writer.section()?;
        each_slot(&mut |claims| writer.write(claims.as_flattened()))
    }

    fn knows_record(&self, store: &Store, bank: &BankId, id: &RecordId) -> bool {
        let Some(number) = self.number(bank) else { return false };
        let Ok(Some(record)) = store.record(id) else { return false };
        match record.claim().lesson_id() {
            Some(lesson) => self.claims_of(number, &lesson).iter().any(|(.., known)| known == id),
            None => self.bank_state(bank).is_some_and(|bank_state| bank_state.control_records.contains(id)),
        }
    }
}

/// The slots of a file, ascending by id.
fn slots_by_id(file: &Sections) -> Vec<u32> {
    file.get(BY_ID).as_chunks::<4>().0.iter().map(|slot| u32::from_le_bytes(*slot)).collect()
}

/// The lexical index of a file, without the empty documents in the slots of forgotten lessons.
fn open_words(file: &Arc<Sections>, entries: &Entries) -> Option<LexicalIndex> {
    let mut words = LexicalIndex::open(file.clone(), WORDS).filter(|words| words.len() == entries.len())?;
    for slot in (0..entries.len() as u32).filter(|slot| entries.id(*slot).is_none()) {
        words.remove(slot);
    }
    Some(words)
}

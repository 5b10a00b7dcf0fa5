//! The table of lessons by slot and by id, read in place from the catalogue file, with later changes on the heap.
//!
//! A row has the same layout here and in the catalogue file:
//!
//! ```text
//! id 32 · task u64 · domain u32 · redaction rule + 1, or 0, u16 · kind u8 · state u8 · bank + 1, or 0, u16 ·
//! fingerprint 6 · weight f32
//! ```
//!
//! The row of a forgotten lesson is all zeros.

use std::{collections::BTreeMap, sync::Arc};

use foldhash::HashMap;
use folklore_protocol::{Fingerprint, LessonId, LessonKind, State};

use crate::{
    mapped::{RowIndex, Rows, field, row},
    search::sections::Sections,
};

/// The catalogue file's section of rows.
pub(super) const ENTRIES: usize = 1;
pub(super) const ENTRY_BYTES: usize = 60;
/// The states in the order of their stored numbers.
pub(super) const STATES: [State; 5] =
    [State::Trusted, State::Unproven, State::Disputed, State::Withdrawn, State::Quarantined];

/// Marks the row of an example, or of any other case.
pub(super) const EXAMPLE_FINGERPRINT: Fingerprint = Fingerprint([0xff; 6]);

/// A lesson's metadata. Its body stays on disk.
#[derive(Debug, Clone)]
pub(super) struct LessonEntry {
    pub id: LessonId,
    /// The [`task_key`] of the lesson's task, or the key of an example's situation.
    pub task: u64,
    /// Index into [`Domains`].
    pub domain: u32,
    /// One plus the index of the redaction rule that matches the lesson's text, or 0.
    pub secret: u16,
    pub kind: LessonKind,
    pub fingerprint: Fingerprint,
    /// Tombstone for a forgotten lesson.
    pub gone: bool,
    /// One view per bank with records about the lesson. The first is inline because most lessons have only one.
    pub view: Option<View>,
    pub more_views: Vec<View>,
}

impl LessonEntry {
    /// [`LessonClass::is_case`](crate::lesson_class::LessonClass::is_case), as it was decoded when the lesson arrived.
    pub fn is_case(&self) -> bool {
        self.fingerprint == EXAMPLE_FINGERPRINT
    }

    pub fn encode(&self) -> [u8; ENTRY_BYTES] {
        if self.gone {
            return [0; ENTRY_BYTES];
        }
        let view = self.view.unwrap_or(View { bank_number: u16::MAX, state: State::Withdrawn, weight: 0.0 });
        row(&[
            &self.id.0,
            &self.task.to_le_bytes(),
            &self.domain.to_le_bytes(),
            &self.secret.to_le_bytes(),
            &[kind_index(self.kind) as u8, state_number(view.state)],
            &view.bank_number.wrapping_add(1).to_le_bytes(),
            &self.fingerprint.0,
            &view.weight.to_le_bytes(),
        ])
    }

    /// Decodes a row, which has only the first view.
    #[inline]
    pub fn decode(row: &[u8; ENTRY_BYTES]) -> Option<Self> {
        let (state, weight) = (*STATES.get(usize::from(row[47]))?, f32::from_le_bytes(field(row, 56)));
        let bank = u16::from_le_bytes(field(row, 48)).checked_sub(1);
        weight.is_finite().then_some(Self {
            id: LessonId(field(row, 0)),
            task: u64::from_le_bytes(field(row, 32)),
            domain: u32::from_le_bytes(field(row, 40)),
            secret: u16::from_le_bytes(field(row, 44)),
            kind: *LessonKind::ALL.get(usize::from(row[46]))?,
            fingerprint: Fingerprint(field(row, 50)),
            gone: field(row, 0) == [0; 32],
            view: bank.map(|bank_number| View { bank_number, state, weight }),
            more_views: Vec::new(),
        })
    }

    pub fn views(&self) -> impl Iterator<Item = View> {
        self.view.iter().chain(&self.more_views).copied()
    }

    /// The view with the highest weight, in the bank `only` or in any.
    pub fn best_view(&self, only: Option<&[u16]>) -> Option<View> {
        let views = self.views().filter(|view| only.is_none_or(|only| only.contains(&view.bank_number)));
        views.max_by(|a, b| a.weight.total_cmp(&b.weight))
    }

    pub(super) fn set_view(&mut self, bank_number: u16, view: Option<View>) {
        let mut views: Vec<View> = self.views().filter(|v| v.bank_number != bank_number).chain(view).collect();
        self.view = if views.is_empty() { None } else { Some(views.remove(0)) };
        self.more_views = views;
    }
}

/// A lesson's state in one bank.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct View {
    pub bank_number: u16,
    pub state: State,
    /// Score multiplier; 0 if the lesson is not recallable.
    pub weight: f32,
}

/// One row per slot.
#[derive(Debug, Default)]
struct Table {
    file: Option<Arc<Sections>>,
    /// The file's rows that have changed since it was written.
    changed: HashMap<u32, [u8; ENTRY_BYTES]>,
    /// The rows after those of the file.
    added: Vec<[u8; ENTRY_BYTES]>,
}

impl Table {
    fn of(file: Arc<Sections>) -> Self {
        Self { file: Some(file), ..Self::default() }
    }

    #[inline]
    fn stored(&self) -> &[[u8; ENTRY_BYTES]] {
        self.file.as_ref().map_or(&[], |file| file.get(ENTRIES).as_chunks().0)
    }

    fn len(&self) -> usize {
        self.stored().len() + self.added.len()
    }

    #[inline]
    fn get(&self, slot: u32) -> Option<&[u8; ENTRY_BYTES]> {
        let stored = self.stored();
        match stored.get(slot as usize) {
            Some(row) => self.changed.get(&slot).or(Some(row)),
            None => self.added.get(slot as usize - stored.len()),
        }
    }

    fn set(&mut self, slot: u32, row: [u8; ENTRY_BYTES]) {
        if self.get(slot).is_some_and(|before| *before != row) {
            match (slot as usize).checked_sub(self.stored().len()) {
                Some(at) => self.added[at] = row,
                None => drop(self.changed.insert(slot, row)),
            }
        }
    }
}

impl Rows for Table {
    #[inline]
    fn row(&self, slot: u32) -> Option<&[u8]> {
        self.get(slot).map(|row| &row[..])
    }
}

/// All entries. Slots are never reused while the catalogue is open.
#[derive(Debug, Default)]
pub(super) struct Entries {
    rows: Table,
    by_id: RowIndex<0, 32>,
    more_views: BTreeMap<u32, Vec<View>>,
    /// The slots of the catalogue file, ascending by id.
    sorted: Vec<u32>,
    /// The slots added since.
    recent: BTreeMap<LessonId, u32>,
}

impl Entries {
    /// The entries of a catalogue file, whose rows must all [decode](Entry::decode).
    pub fn load(file: Arc<Sections>, sorted: Vec<u32>) -> Self {
        let entries = Self { rows: Table::of(file), sorted, ..Self::default() };
        let live = (0..entries.len() as u32).filter(|slot| entries.id(*slot).is_some());
        Self { by_id: RowIndex::of(&entries.rows, live).0, ..entries }
    }

    /// The number of slots, including those of forgotten lessons.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// The number of slots of forgotten lessons.
    pub fn tombstones(&self) -> usize {
        self.rows.len() - self.by_id.len()
    }

    #[inline]
    pub fn get(&self, slot: usize) -> Option<LessonEntry> {
        let slot = u32::try_from(slot).ok()?;
        let more_views = self.more_views.get(&slot).cloned().unwrap_or_default();
        Some(LessonEntry { more_views, ..LessonEntry::decode(self.rows.get(slot)?)? })
    }

    /// The lesson in a slot, unless it was forgotten.
    pub fn id(&self, slot: u32) -> Option<LessonId> {
        Some(field(self.rows.get(slot)?, 0)).filter(|id| *id != [0; 32]).map(LessonId)
    }

    pub fn slot(&self, id: &LessonId) -> Option<u32> {
        self.by_id.find(&self.rows, &id.0)
    }

    /// The slots of the ids that start with these bytes.
    pub fn slots_with_prefixes(&self, prefixes: &[[u8; 16]]) -> Vec<Option<u32>> {
        self.by_id.find_all(&self.rows, prefixes)
    }

    /// One entry per slot.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = LessonEntry> {
        (0..self.len()).filter_map(|slot| self.get(slot))
    }

    /// Appends an entry that has no views yet, and returns its slot.
    pub fn push(&mut self, entry: &LessonEntry) -> u32 {
        let slot = self.len() as u32;
        self.rows.added.push(entry.encode());
        self.by_id.insert(&self.rows, slot);
        self.recent.insert(entry.id, slot);
        slot
    }

    /// Stores a changed entry.
    pub fn set(&mut self, slot: u32, entry: LessonEntry) {
        if entry.gone {
            self.by_id.remove(&self.rows, &entry.id.0);
            self.recent.remove(&entry.id);
            if let Ok(at) = self.sorted.binary_search_by_key(&Some(entry.id), |slot| self.id(*slot)) {
                self.sorted.remove(at);
            }
        }
        self.rows.set(slot, entry.encode());
        if entry.gone || entry.more_views.is_empty() {
            self.more_views.remove(&slot);
        } else {
            self.more_views.insert(slot, entry.more_views);
        }
    }

    /// The slots that pass `filter` and have an id of at least `first`, ascending by id.
    pub fn ascending(&self, first: LessonId, filter: impl Fn(&u32) -> bool + Copy) -> impl Iterator<Item = u32> {
        let start = self.sorted.partition_point(|slot| self.id(*slot) < Some(first));
        let mut sorted = self.sorted[start..].iter().copied().filter(filter).peekable();
        let mut recent = self.recent.range(first..).filter(move |(_, slot)| filter(slot)).peekable();
        std::iter::from_fn(move || {
            let earlier = recent.next_if(|(id, _)| sorted.peek().is_none_or(|slot| Some(**id) < self.id(*slot)));
            earlier.map(|(_, slot)| *slot).or_else(|| sorted.next())
        })
    }

    /// Switches to a catalogue file that was just written from these entries, given its order of the slots.
    pub fn adopt(&mut self, file: Arc<Sections>, sorted: Vec<u32>) {
        (self.rows, self.sorted, self.recent) = (Table::of(file), sorted, BTreeMap::new());
    }
}

pub(super) fn state_number(state: State) -> u8 {
    STATES.iter().position(|other| *other == state).unwrap_or_default() as u8
}

/// The index of a kind in [`LessonKind::ALL`].
pub(super) fn kind_index(kind: LessonKind) -> usize {
    LessonKind::ALL.iter().position(|other| *other == kind).unwrap_or_default()
}

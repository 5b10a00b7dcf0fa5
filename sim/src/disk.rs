//! The simulated disk. Only synced writes survive a power failure.
//!
//! A disk stores indices into the shared [`Library`]. Only records corrupted by an injected bug are stored by value.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_protocol::{
    Admission, AuthorId, BankId, Claim, Incoming, Lesson, Record, RecordId, Roster, Tally, Usage, message::Item,
};

use crate::library::{Library, Number, Numbers};

/// How a disk misbehaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskFaults {
    /// A sync takes this long, milliseconds.
    pub sync_ms: u64,
    /// No room: every write fails.
    pub full: bool,
    /// A planted bug: beside each record is the body that came before its own.
    pub mixes_bodies: bool,
    /// A planted bug: each fifth record is filed under a second id too.
    pub files_twice: bool,
    /// A planted bug: the last of a batch is acknowledged and not kept.
    pub loses_tail: bool,
}

impl Default for DiskFaults {
    fn default() -> Self {
        Self { sync_ms: 5, full: false, mixes_bodies: false, files_twice: false, loses_tail: false }
    }
}

/// A record with the body it names.
pub type Stored = (Record, Option<Arc<[u8]>>);

/// What a disk holds of one bank.
#[derive(Debug, Clone, Default)]
struct Held {
    numbers: Numbers,
    /// Those of them without the body that they name.
    bodiless: BTreeSet<Number>,
    /// What is filed otherwise than it should be.
    odd: BTreeMap<RecordId, Stored>,
    /// The control records. `None` until the owner is known, and everything is admitted.
    rules: Option<Tally>,
    usage: Usage,
}

/// One node's disk.
#[derive(Debug, Clone, Default)]
pub struct Disk {
    /// How it misbehaves.
    pub faults: DiskFaults,
    synced: BTreeMap<BankId, Held>,
    public: BTreeSet<BankId>,
    owners: BTreeMap<BankId, AuthorId>,
    /// For [`DiskFaults::mixes_bodies`].
    body_before: Option<Option<Vec<u8>>>,
}

impl Disk {
    /// Checks records as a store does, and syncs the good ones. Called when the sync is over.
    pub fn admit(&mut self, library: &mut Library, bank: BankId, items: Vec<Incoming>) -> Vec<Admission> {
        if self.faults.full {
            return vec![Admission::Failed; items.len()];
        }
        let faults = self.faults;
        let held = self.synced.entry(bank).or_default();
        let mut new = Vec::new();
        let (last, before) = (items.len().saturating_sub(1), &mut self.body_before);
        let verify = |(n, item): (usize, &Incoming)| {
            let id = item.record.id();
            if held.odd.contains_key(&id) {
                return Admission::Known;
            }
            if faults.mixes_bodies
                && let Some(other) = before.replace(item.body.clone()).filter(|other| *other != item.body)
            {
                let Some(number) = library.check(&item.record, None) else { return Admission::Invalid };
                held.odd.insert(id, (library.record(number).clone(), other.map(Into::into)));
                return Admission::Stored;
            }
            let known = library.number_of(&id).filter(|number| held.numbers.contains(*number));
            if let Some(number) = known {
                if item.body.is_some() && library.check(&item.record, item.body.as_deref()).is_some() {
                    held.bodiless.remove(&number);
                }
                return Admission::Known;
            }
            let Some(number) = library.check(&item.record, item.body.as_deref()) else { return Admission::Invalid };
            new.push((n, number));
            Admission::Declined
        };
        let mut results: Vec<Admission> = items.iter().enumerate().map(verify).collect();
        let records: Vec<Record> = new.iter().map(|(_, number)| library.record(*number).clone()).collect();
        let verdicts = match &held.rules {
            Some(rules) => held.usage.screen(rules.roster(), self.public.contains(&bank), &records),
            None => vec![Ok(()); records.len()],
        };
        for ((n, number), _) in new.into_iter().zip(verdicts).filter(|(_, verdict)| verdict.is_ok()) {
            let (item, id) = (&items[n], library.record(number).id());
            if faults.files_twice && id.0[0] % 5 == 0 {
                let second = RecordId(std::array::from_fn(|n| id.0[n] ^ 1));
                held.odd.insert(second, (library.record(number).clone(), library.body(number).cloned()));
            }
            if !(faults.loses_tail && n == last && n > 0) {
                held.insert(library, number);
                if item.body.is_none() && library.record(number).claim().body().is_some() {
                    held.bodiless.insert(number);
                }
            }
            results[n] = Admission::Stored;
        }
        results
    }

    /// Syncs records this node wrote itself; false if there is no room.
    pub fn write(&mut self, library: &mut Library, bank: BankId, items: &[Stored]) -> bool {
        if self.faults.full {
            return false;
        }
        let held = self.synced.entry(bank).or_default();
        for (record, body) in items {
            let number = library.put(record.clone(), body.clone());
            held.insert(library, number);
            if body.is_some() {
                held.bodiless.remove(&number);
            } else if record.claim().body().is_some() {
                held.bodiless.insert(number);
            }
        }
        true
    }

    /// Reads records up to a budget; also which are not here.
    pub fn load(
        &self,
        library: &Library,
        bank: &BankId,
        ids: &[RecordId],
        budget_bytes: usize,
    ) -> (Vec<Item>, Vec<RecordId>) {
        let (mut items, mut absent, mut used) = (Vec::new(), Vec::new(), 0);
        for id in ids {
            let Some((record, body)) = self.get(library, bank, id) else {
                absent.push(*id);
                continue;
            };
            used += record.bytes().len() + body.as_ref().map_or(0, |body| body.len());
            if used > budget_bytes && !items.is_empty() {
                break;
            }
            items.push(item_of(&(record, body)));
        }
        (items, absent)
    }

    fn get(&self, library: &Library, bank: &BankId, id: &RecordId) -> Option<Stored> {
        let held = self.synced.get(bank)?;
        if let Some(odd) = held.odd.get(id) {
            return Some(odd.clone());
        }
        let number = library.number_of(id).filter(|number| held.numbers.contains(*number))?;
        Some(held.stored(library, number))
    }

    /// What is held in a bank, ascending, with the ids it is filed under.
    pub fn entries(&self, library: &Library, bank: &BankId) -> BTreeMap<RecordId, Stored> {
        let Some(held) = self.synced.get(bank) else { return BTreeMap::new() };
        let mut all: BTreeMap<RecordId, Stored> =
            held.numbers.iter().map(|n| (library.record(n).id(), held.stored(library, n))).collect();
        all.extend(held.odd.iter().map(|(id, stored)| (*id, stored.clone())));
        all
    }

    /// Numbers of the records held in a bank.
    pub fn numbers(&self, bank: &BankId) -> Option<&Numbers> {
        self.synced.get(bank).map(|held| &held.numbers)
    }

    /// How many records are filed in a bank.
    pub fn len(&self, bank: &BankId) -> usize {
        self.synced.get(bank).map_or(0, |held| held.numbers.len() + held.odd.len())
    }

    /// Whether a record is held together with the body it names.
    pub fn is_whole(&self, bank: &BankId, number: Number) -> bool {
        self.synced.get(bank).is_some_and(|held| held.numbers.contains(number) && !held.bodiless.contains(&number))
    }

    /// Loses what a backup made earlier would lack.
    pub(crate) fn lose(&mut self, library: &Library, lost: impl Fn(&Record) -> bool) {
        for (bank, held) in &mut self.synced {
            let gone: Vec<Number> = held.numbers.iter().filter(|n| lost(library.record(*n))).collect();
            for number in gone {
                held.numbers.remove(number);
                held.bodiless.remove(&number);
            }
            held.odd.retain(|_, (record, _)| !lost(record));
            held.rebuild(library, self.owners.get(bank).copied());
        }
    }

    /// Puts what another disk holds in the place of what this one does, as one who copies a backup back.
    pub(crate) fn restore(&mut self, copy: Self) {
        self.synced = copy.synced;
        self.body_before = None;
    }

    /// Ids held in a bank, ascending.
    pub fn ids(&self, library: &Library, bank: &BankId) -> Vec<RecordId> {
        let Some(held) = self.synced.get(bank) else { return Vec::new() };
        let mut ids: Vec<RecordId> = held.numbers.iter().map(|number| library.record(number).id()).collect();
        ids.extend(held.odd.keys());
        ids.sort_unstable();
        ids.dedup();
        ids
    }

    /// Teachings held in a bank whose lesson is here too.
    pub fn whole_teachings(&self, library: &Library, bank: &BankId) -> usize {
        let entries = self.entries(library, bank).into_values();
        entries.filter(|(record, body)| record.claim().body().is_some() && body.is_some()).count()
    }

    /// Banks with anything in them, ascending.
    pub fn banks(&self) -> Vec<BankId> {
        self.synced.keys().copied().collect()
    }

    /// Sets the author whose policy and revocation records govern admission to `bank`.
    pub(crate) fn set_owner(&mut self, library: &Library, bank: BankId, owner: AuthorId) {
        self.owners.insert(bank, owner);
        self.synced.entry(bank).or_default().rebuild(library, Some(owner));
    }

    pub(crate) fn make_public(&mut self, bank: BankId) {
        self.public.insert(bank);
    }

    /// The same allocation until a control record is stored.
    pub(crate) fn roster(&self, bank: &BankId) -> Option<&Arc<Roster>> {
        self.synced.get(bank)?.rules.as_ref().map(Tally::roster)
    }

    pub(crate) fn usage(&self, bank: &BankId) -> Option<&Usage> {
        self.synced.get(bank).map(|held| &held.usage)
    }

    /// The daemon's check of role and quota before a local write.
    pub(crate) fn allows(&self, bank: &BankId, author: &AuthorId, claim: &Claim) -> bool {
        self.roster(bank).zip(self.usage(bank)).is_none_or(|(roster, usage)| {
            roster.check_claim(author, claim).is_ok()
                && usage.check_room(roster, self.public.contains(bank), author, Some(claim)).is_ok()
        })
    }

    /// A bank that is open, with nothing in it yet.
    pub fn open(&mut self, bank: BankId) {
        self.synced.entry(bank).or_default();
    }

    /// The most useful records first: those near to the texts, by [`Disk::search`], then the highest seq of each author, the
    /// second highest of each, and so on.
    pub fn suggest(
        &self,
        library: &Library,
        bank: &BankId,
        near: &[String],
        from: usize,
        count: usize,
    ) -> Vec<RecordId> {
        let mut order: Vec<RecordId> = Vec::new();
        for text in near {
            order.extend(self.search(library, bank, text, from + count).iter().map(|(record, _)| record.id()));
        }
        let mut by_author: BTreeMap<AuthorId, Vec<(u64, RecordId)>> = BTreeMap::new();
        for record in self.numbers(bank).into_iter().flat_map(Numbers::iter).map(|number| library.record(number)) {
            by_author.entry(record.author()).or_default().push((record.seq(), record.id()));
        }
        by_author.values_mut().for_each(|own| own.sort_by_key(|entry| std::cmp::Reverse(*entry)));
        let mut ranked: Vec<(usize, RecordId)> =
            by_author.values().flat_map(|own| own.iter().enumerate().map(|(rank, (_, id))| (rank, *id))).collect();
        ranked.sort_by_key(|(rank, _)| *rank);
        order.extend(ranked.into_iter().map(|(_, id)| id));
        let mut seen = BTreeSet::new();
        order.into_iter().filter(|id| seen.insert(*id)).skip(from).take(count).collect()
    }

    /// Records whose lesson shares most words with the query, best first, then by id. Good enough to carry an ask across and
    /// to order a fetch; what agents recall is ranked by the store ([`crate::agents`]).
    pub fn search(&self, library: &Library, bank: &BankId, query: &str, hits: usize) -> Vec<Stored> {
        let words: Vec<String> = query.split_whitespace().map(str::to_lowercase).collect();
        let mut scored: Vec<(usize, Stored)> = Vec::new();
        for stored in self.entries(library, bank).into_values() {
            let Some(lesson) = stored.1.as_ref().and_then(|b| Lesson::from_bytes(b).ok()) else { continue };
            let text = lesson.text().to_lowercase();
            let score = words.iter().filter(|w| text.contains(w.as_str())).count();
            if score > 0 {
                scored.push((score, stored));
            }
        }
        scored.sort_by_key(|(score, stored)| (std::cmp::Reverse(*score), stored.0.id()));
        scored.into_iter().take(hits).map(|(_, stored)| stored).collect()
    }
}

impl Held {
    fn insert(&mut self, library: &Library, number: Number) {
        if !self.numbers.insert(number) {
            return;
        }
        let record = library.record(number);
        self.usage.add(record);
        if let Some(rules) = self.rules.as_mut().filter(|_| record.claim().is_control()) {
            rules.apply(record);
        }
    }

    fn rebuild(&mut self, library: &Library, owner: Option<AuthorId>) {
        (self.rules, self.usage) = (owner.map(Tally::new), Usage::default());
        std::mem::take(&mut self.numbers).iter().for_each(|number| self.insert(library, number));
    }

    fn stored(&self, library: &Library, number: Number) -> Stored {
        let body = library.body(number).filter(|_| !self.bodiless.contains(&number));
        (library.record(number).clone(), body.cloned())
    }
}

/// A record as it travels.
pub(crate) fn item_of((record, body): &Stored) -> Item {
    Item { record: record.bytes().to_vec(), body: body.as_ref().map(|body| body.to_vec()) }
}

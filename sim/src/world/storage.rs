//! The nodes' disks, and an account of what each node stored and acknowledged.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_protocol::{
    Admission, BankId, EffectId, Event, Incoming, RecordId, Roster, UnverifiedRecord,
    message::{Item, Message},
};

use super::{
    hosts::{Host, Hosts},
    timeline::Timeline,
};
use crate::{
    disk::{Disk, Stored, item_of},
    fact::Fact,
    heap::{Admitting, Reading},
    library::{Library, Number},
};

/// A completed write, which the node's state machine has yet to hear of.
pub(super) struct Written {
    pub(super) bank: BankId,
    /// The bank's roster, if the write changed it.
    pub(super) new_roster: Option<Arc<Roster>>,
    pub(super) event: Event,
}

/// What the checks expect of one disk.
#[derive(Clone, Default)]
struct Account {
    /// When each record was first stored.
    since: BTreeMap<(BankId, RecordId), u64>,
    /// The records whose write was acknowledged to the node's own agent.
    acknowledged: BTreeSet<RecordId>,
}

/// All disks, by the index of their node.
pub(crate) struct Storage {
    pub(super) library: Library,
    pub(super) disks: Vec<Disk>,
    accounts: Vec<Account>,
    /// Whether to fill [`Account::since`].
    keeps_times: bool,
}

impl Storage {
    pub(super) fn new(disks: Vec<Disk>, keeps_times: bool) -> Self {
        Self { library: Library::default(), accounts: vec![Account::default(); disks.len()], disks, keeps_times }
    }

    pub(super) fn ids(&self, n: usize, bank: &BankId) -> Vec<RecordId> {
        self.disks[n].ids(&self.library, bank)
    }

    pub(super) fn roster(&self, n: usize, bank: &BankId) -> Option<Arc<Roster>> {
        self.disks[n].roster(bank).cloned()
    }

    pub(super) fn acknowledged(&self, n: usize) -> impl Iterator<Item = &RecordId> {
        self.accounts[n].acknowledged.iter()
    }

    pub(super) fn had_by(&self, n: usize, bank: &BankId, at_ms: u64) -> Vec<RecordId> {
        let since = self.accounts[n].since.iter();
        since.filter(|((of, _), at)| of == bank && **at <= at_ms).map(|((_, id), _)| *id).collect()
    }

    /// Puts records on the disk of node `n`, without telling the node. Returns whether the write succeeded.
    pub(crate) fn put(&mut self, n: usize, bank: BankId, items: &[Stored]) -> bool {
        self.disks[n].write(&mut self.library, bank, items)
    }

    /// Writes and acknowledges records, and returns their ids. `None` if the host is down or its disk is full.
    pub(super) fn commit(
        &mut self,
        host: &Host,
        bank: BankId,
        items: Vec<Stored>,
        timeline: &mut Timeline,
    ) -> Option<(Vec<RecordId>, Written)> {
        let n = host.index();
        let at_ms = timeline.now_ms();
        let roster = self.roster(n, &bank);
        if !host.is_up() || !self.put(n, bank, &items) {
            refuse(n, &items, timeline);
            return None;
        }
        let ids: Vec<RecordId> = items.iter().map(|(record, _)| record.id()).collect();
        self.accounts[n].acknowledged.extend(&ids);
        if self.keeps_times {
            self.accounts[n].since.extend(ids.iter().map(|id| ((bank, *id), at_ms)));
        }
        for id in &ids {
            timeline.recorder.tell(Fact::Acknowledged { at_ms, node: n, id: *id });
        }
        Some((ids, self.written(n, bank, roster, Event::Published { bank, items })))
    }

    /// Ends a pending write of an incarnation that no longer runs. If its process was killed, the write still reaches
    /// the disk, but is never acknowledged.
    pub(super) fn abandon(&mut self, host: &Host, life: u32, bank: BankId, items: &[Stored], timeline: &mut Timeline) {
        if !host.settles(life) || !self.put(host.index(), bank, items) {
            refuse(host.index(), items, timeline);
        }
    }

    /// Admits records that incarnation `life` of node `n` received from a peer. `None` if it no longer runs.
    pub(super) fn admit(
        &mut self,
        n: usize,
        life: u32,
        Admitting { effect_id, bank, items }: Admitting,
        hosts: &Hosts,
        timeline: &mut Timeline,
    ) -> Option<Written> {
        if !hosts[n].lives(life) {
            if hosts[n].settles(life) {
                self.disks[n].admit(&mut self.library, bank, items);
            }
            return None;
        }
        let ids: Vec<RecordId> = items.iter().map(|item| item.record.id()).collect();
        let roster = self.roster(n, &bank);
        let results = self.disks[n].admit(&mut self.library, bank, items);
        let at_ms = timeline.now_ms();
        if self.keeps_times {
            for (id, _) in ids.iter().zip(&results).filter(|(_, result)| **result == Admission::Stored) {
                self.accounts[n].since.entry((bank, *id)).or_insert(at_ms);
            }
        }
        if timeline.recorder.tells_facts()
            && let Some((sender, hops)) = hosts[n].node.admitting(effect_id)
            && let Some(from) = hosts.number_of(&sender)
        {
            for (at, (id, result)) in ids.iter().zip(&results).enumerate() {
                let hops = hops.get(at).copied().flatten();
                match result {
                    Admission::Stored => timeline.recorder.tell(Fact::Stored { at_ms, node: n, from, id: *id, hops }),
                    Admission::Invalid => timeline.recorder.tell(Fact::Invalid { at_ms, node: n, from }),
                    _ => {}
                }
            }
        }
        Some(self.written(n, bank, roster, Event::Admitted { effect_id, results }))
    }

    /// Admits records that node `n` got from `from` outside the protocol. There is a write only if some are new.
    pub(super) fn import(
        &mut self,
        n: usize,
        from: usize,
        bank: BankId,
        records: &[Number],
        timeline: &mut Timeline,
    ) -> (Vec<Admission>, Option<Written>) {
        let stored = |number: &Number| (self.library.record(*number).clone(), self.library.body(*number).cloned());
        let offered: Vec<Stored> = records.iter().map(stored).collect();
        let incoming = |(record, body): &Stored| Incoming {
            record: UnverifiedRecord::parse(record.bytes()).expect("the library holds only valid records"),
            body: body.as_deref().map(<[u8]>::to_vec),
        };
        let at_ms = timeline.now_ms();
        let roster = self.roster(n, &bank);
        let results = self.disks[n].admit(&mut self.library, bank, offered.iter().map(incoming).collect());
        let mut items = Vec::new();
        for (item, result) in offered.into_iter().zip(&results) {
            match result {
                Admission::Stored => {
                    timeline.recorder.tell(Fact::Stored { at_ms, node: n, from, id: item.0.id(), hops: None });
                    items.push(item);
                }
                Admission::Known => {
                    timeline.recorder.tell(Fact::Duplicate { at_ms, node: n, bytes: item_of(&item).len() })
                }
                _ => {}
            }
        }
        if items.is_empty() {
            return (results, None);
        }
        (results, Some(self.written(n, bank, roster, Event::Published { bank, items })))
    }

    fn written(&self, n: usize, bank: BankId, previous: Option<Arc<Roster>>, event: Event) -> Written {
        let new_roster = self.roster(n, &bank).filter(|roster| previous.is_none_or(|old| !Arc::ptr_eq(&old, roster)));
        Written { bank, new_roster, event }
    }

    /// Performs a read, and returns its result for the node's state machine.
    pub(super) fn read(&self, n: usize, effect_id: EffectId, bank: BankId, reading: Reading) -> Event {
        let (disk, library) = (&self.disks[n], &self.library);
        match reading {
            Reading::Load { ids, budget_bytes } => {
                let (items, absent) = disk.load(library, &bank, &ids, budget_bytes);
                Event::Loaded { effect_id, items, absent }
            }
            Reading::Search { query, hits } => {
                let found = disk.search(library, &bank, &query, hits as usize);
                Event::Found { effect_id, items: found.iter().map(item_of).collect() }
            }
            Reading::Suggest { near, from, count } => {
                Event::Suggested { effect_id, ids: disk.suggest(library, &bank, &near, from, count) }
            }
        }
    }

    /// Reports the records of a message that node `to` has already.
    pub(super) fn tell_duplicates(&self, to: usize, message: &Message, timeline: &mut Timeline) {
        if !timeline.recorder.tells_facts() {
            return;
        }
        let (items, bank): (&[Item], _) = match message {
            Message::Push { bank, item, .. } => (std::slice::from_ref(item), bank),
            Message::Records { bank, items, .. } => (items, bank),
            _ => return,
        };
        let at_ms = timeline.now_ms();
        for item in items {
            let number = self.library.by_signature(&item.record);
            if number.is_some_and(|n| self.disks[to].numbers(bank).is_some_and(|held| held.contains(n))) {
                timeline.recorder.tell(Fact::Duplicate { at_ms, node: to, bytes: item.len() });
            }
        }
    }

    /// Replaces the disk of node `n` with a backup. Returns the ids of the acknowledged records that were lost.
    pub(super) fn restore(&mut self, n: usize, copy: Disk) -> Vec<RecordId> {
        self.disks[n].restore(copy);
        let held: BTreeSet<RecordId> = self.disks[n].banks().iter().flat_map(|bank| self.ids(n, bank)).collect();
        let account = &mut self.accounts[n];
        let gone = account.acknowledged.difference(&held).copied().collect();
        account.acknowledged.retain(|id| held.contains(id));
        account.since.retain(|(_, id), _| held.contains(id));
        gone
    }
}

fn refuse(n: usize, items: &[Stored], timeline: &mut Timeline) {
    let at_ms = timeline.now_ms();
    for (record, _) in items {
        timeline.recorder.tell(Fact::Refused { at_ms, node: n, id: record.id() });
    }
}

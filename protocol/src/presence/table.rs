//! The link-state database: each member's latest entry, whether a path leads to it, and when one last did.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use crate::{
    context::Context,
    model::{
        bank::BankId,
        canonical::{self, DecodeError},
        identity::AuthorId,
        time::Time,
    },
    wire::{
        capabilities::Capabilities,
        presence::{Availability, Header, KeyPrefix, MAX_TRACKED, PresenceEntry, Report, SignedEntry},
    },
};

const DAY_MS: u64 = 24 * 3_600_000;
/// How long an absent member is remembered.
const KEEP_MS: u64 = 30 * DAY_MS;
const KEEP_INTERMITTENT_MS: u64 = 7 * DAY_MS;
/// A path that lasts less than this is no contact, because outdated entries suggest paths until they are replaced.
const SETTLE_MS: u64 = 5_000;
/// A neighbour's later last contact is adopted if it differs by more than this.
const CONTACT_TOLERANCE_MS: u64 = 15_000;
/// How long connections may still seem open after the machine wakes.
const STALE_CONNECTION_MS: u64 = 60_000;
/// More than a full table of the largest entries.
const MAX_SAVED_BYTES: usize = 32 << 20;

/// Members with their capabilities.
pub(super) type Neighbours = BTreeMap<AuthorId, Capabilities>;

/// One member. Field order is part of the saved format.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Row {
    signed: Option<SignedEntry>,
    pub capabilities: u64,
    pub reachable: bool,
    /// When the row was added or `reachable` last changed.
    pub changed_ms: u64,
    /// Meaningful while the member is unreachable.
    pub last_contact_ms: u64,
    /// The user dropped the member. The row stays, or a neighbour would bring it back.
    pub dropped: bool,
}

impl Row {
    /// The entry, unless the member has since connected without presence.
    pub(super) fn entry(&self) -> Option<&PresenceEntry> {
        let signed = self.signed.as_ref()?;
        Capabilities(self.capabilities).contains(Capabilities::PRESENCE).then_some(&signed.entry)
    }

    pub(super) fn has_stopped(&self) -> bool {
        !self.reachable && self.entry().is_some_and(|entry| entry.stopped)
    }

    pub(super) fn is_lost(&self) -> bool {
        !self.reachable && !self.dropped && !self.has_stopped()
    }

    pub(super) fn is_intermittent(&self) -> bool {
        self.entry().is_some_and(|entry| entry.profile.availability() == Availability::Intermittent)
    }

    fn absent_seconds(&self, now: Time) -> Option<u32> {
        let seconds = (now - Time(self.last_contact_ms)) / 1000;
        (!self.reachable).then(|| u32::try_from(seconds).unwrap_or(u32::MAX))
    }

    /// Whether the current path has lasted, or a recent contact bears it out.
    fn has_proven_path(&self, now: Time) -> bool {
        now - Time(self.changed_ms) >= SETTLE_MS || now - Time(self.last_contact_ms) < CONTACT_TOLERANCE_MS
    }

    fn is_expired(&self, now: Time) -> bool {
        let keep_ms = if self.is_intermittent() { KEEP_INTERMITTENT_MS } else { KEEP_MS };
        !self.reachable && now - Time(self.last_contact_ms) > keep_ms
    }

    /// Whether a neighbour whose summary has `header` for this member should be sent the entry.
    fn is_newer_than(&self, header: Option<&Header>, now: Time) -> bool {
        let Some(entry) = self.entry() else { return false };
        let Some(header) = header else {
            // Otherwise every job would download all the jobs before it.
            return self.reachable || !(self.dropped || self.is_intermittent());
        };
        let is_earlier = |seconds| contact_ms(seconds, now) + CONTACT_TOLERANCE_MS < self.last_contact_ms;
        let has_later_contact = !self.reachable && header.absent_seconds.is_none_or(is_earlier);
        entry.seq > header.seq || (entry.seq == header.seq && has_later_contact)
    }
}

fn contact_ms(absent_seconds: u32, now: Time) -> u64 {
    now.0.saturating_sub(u64::from(absent_seconds) * 1000)
}

#[derive(Debug, Clone, Copy)]
struct Sleep {
    began: Time,
    ended: Time,
}

/// Includes this node's own row.
#[derive(Debug)]
pub(crate) struct Table {
    bank: BankId,
    rows: BTreeMap<AuthorId, Row>,
    me: AuthorId,
    digest: [u8; 8],
    revision: u64,
    sleep: Option<Sleep>,
}

impl Table {
    pub(super) fn new(bank: BankId, me: AuthorId) -> Self {
        Self { bank, rows: BTreeMap::new(), me, digest: [0; 8], revision: 0, sleep: None }
    }

    /// Whether the member is a neighbour, or at the end of a path of links that both ends confirm.
    pub(crate) fn is_reachable(&self, id: &AuthorId) -> bool {
        self.rows.get(id).is_some_and(|row| row.reachable)
    }

    /// The other members that are reachable, ascending.
    pub(crate) fn reachable(&self) -> impl Iterator<Item = AuthorId> {
        self.others().filter(|(_, row)| row.reachable).map(|(id, _)| *id)
    }

    /// The number of neighbours in the member's entry.
    pub(crate) fn degree(&self, id: &AuthorId) -> Option<usize> {
        self.entry(id).map(|entry| entry.links.len())
    }

    /// The number of links in all entries, which is the cost of a search.
    pub(super) fn link_count(&self) -> usize {
        self.rows.values().filter_map(Row::entry).map(|entry| entry.links.len()).sum()
    }

    /// Whether a path leads to the member from one of `neighbours`, which must all relay presence.
    pub(crate) fn has_path(&self, cx: &Context, neighbours: impl Iterator<Item = AuthorId>, id: &AuthorId) -> bool {
        self.search(cx, &neighbours.map(|neighbour| (neighbour, Capabilities::PRESENCE)).collect()).contains_key(id)
    }

    /// A number that grows with every change.
    pub(crate) fn revision(&self) -> u64 {
        self.revision
    }

    /// Hides a member until it becomes reachable again.
    pub(crate) fn drop_member(&mut self, id: &AuthorId) {
        if let Some(row) = self.rows.get_mut(id) {
            row.dropped = true;
            self.revision += 1;
        }
    }

    pub(crate) fn save(&self, now: Time) -> Vec<u8> {
        canonical::encode(&(self.contact_time(now).0, self.others().collect::<Vec<_>>()))
    }

    pub(crate) fn restore(&mut self, bytes: &[u8], now: Time) -> Result<(), DecodeError> {
        let (saved_ms, rows) = canonical::decode::<(u64, Vec<(AuthorId, Row)>), MAX_SAVED_BYTES>(bytes)?;
        for (id, mut row) in rows.into_iter().take(MAX_TRACKED.saturating_sub(self.rows.len() + 1)) {
            if row.reachable {
                row.reachable = false;
                row.changed_ms = now.0;
                row.last_contact_ms = saved_ms;
            }
            // The clock may have been set back.
            row.changed_ms = row.changed_ms.min(now.0);
            row.last_contact_ms = row.last_contact_ms.min(now.0);
            self.rows.entry(id).or_insert(row);
        }
        self.revision += 1;
        Ok(())
    }

    pub(super) fn others(&self) -> impl Iterator<Item = (&AuthorId, &Row)> {
        self.rows.iter().filter(|(id, _)| **id != self.me)
    }

    pub(super) fn entry(&self, id: &AuthorId) -> Option<&PresenceEntry> {
        self.rows.get(id)?.entry()
    }

    /// Covers only reachable members, on which connected nodes agree whatever else each remembers.
    pub(super) fn digest(&self) -> [u8; 8] {
        self.digest
    }

    pub(super) fn report(&self, id: &AuthorId, now: Time) -> Option<Report> {
        let row = self.rows.get(id)?;
        Some(Report { signed: row.signed.clone()?, absent_seconds: row.absent_seconds(now) })
    }

    pub(super) fn headers(&self, now: Time) -> Vec<Header> {
        let header = |(id, row): (&AuthorId, &Row)| {
            let seq = row.signed.as_ref()?.entry.seq;
            Some(Header { author: KeyPrefix::of(id), seq, absent_seconds: row.absent_seconds(now) })
        };
        self.rows.iter().filter_map(header).collect()
    }

    /// The authors whose entries to send in reply to a summary.
    pub(super) fn newer_than(&self, headers: &[Header], now: Time) -> Vec<AuthorId> {
        let theirs: BTreeMap<KeyPrefix, Header> = headers.iter().map(|header| (header.author, *header)).collect();
        let newer = self.rows.iter().filter(|(id, row)| row.is_newer_than(theirs.get(&KeyPrefix::of(id)), now));
        newer.map(|(id, _)| *id).collect()
    }

    /// Whether a report has a newer entry, or the same one with a later contact.
    pub(super) fn is_news(&self, report: &Report, now: Time) -> bool {
        let Some(row) = self.rows.get(&report.signed.entry.author) else { return true };
        let Some(held) = &row.signed else { return true };
        let is_later = |seconds| contact_ms(seconds, now) > row.last_contact_ms + CONTACT_TOLERANCE_MS;
        report.signed.entry.seq > held.entry.seq
            || (report.signed == *held && report.absent_seconds.is_some_and(is_later))
    }

    /// Stores a verified report. Returns false if the table is full.
    pub(super) fn insert(&mut self, report: Report, now: Time) -> bool {
        let contact = report.absent_seconds.map_or(self.contact_time(now).0, |seconds| contact_ms(seconds, now));
        let Some(row) = self.row_mut(report.signed.entry.author, now) else { return false };
        row.last_contact_ms = row.last_contact_ms.max(contact);
        row.capabilities = report.signed.entry.capabilities;
        row.signed = Some(report.signed);
        self.revision += 1;
        true
    }

    /// Notes that the machine slept, so that the members it now loses are dated to the start of the sleep.
    pub(super) fn resumed(&mut self, began: Time, now: Time) {
        self.sleep = Some(Sleep { began: self.contact_time(began), ended: now });
    }

    /// Recomputes reachability and the digest, and forgets removed and long absent members.
    pub(super) fn update(&mut self, cx: &Context, neighbours: &Neighbours) {
        let reached = self.search(cx, neighbours);
        let contact = self.contact_time(cx.now).0;
        for (id, row) in &mut self.rows {
            let reachable = reached.contains_key(id);
            if reachable == row.reachable {
                continue;
            }
            if reachable {
                row.dropped = false;
            } else if row.has_proven_path(cx.now) {
                row.last_contact_ms = row.last_contact_ms.max(contact);
            }
            row.reachable = reachable;
            row.changed_ms = cx.now.0;
            self.revision += 1;
        }
        let count = self.rows.len();
        self.rows
            .retain(|id, row| reached.contains_key(id) || (cx.has_access(&self.bank, id) && !row.is_expired(cx.now)));
        self.revision += (count - self.rows.len()) as u64;
        let mut hasher = blake3::Hasher::new();
        for (id, capabilities) in reached {
            let Some(row) = self.row_mut(id, cx.now) else { continue };
            row.capabilities = capabilities.0;
            if !row.reachable {
                row.reachable = true;
                row.last_contact_ms = contact;
            }
            if let Some(entry) = row.entry() {
                hasher.update(&id.0).update(&entry.seq.to_le_bytes());
            }
        }
        hasher.finalize_xof().fill(&mut self.digest);
    }

    /// A breadth-first search from this node. No path leads through a neighbour without presence, because it relays
    /// no entries.
    fn search(&self, cx: &Context, neighbours: &Neighbours) -> Neighbours {
        let mut reached = neighbours.clone();
        reached.insert(cx.me, cx.capabilities);
        let relays = neighbours.iter().filter(|(_, capabilities)| capabilities.contains(Capabilities::PRESENCE));
        let mut queue: VecDeque<&PresenceEntry> = relays.filter_map(|(id, _)| self.entry(id)).collect();
        while let Some(entry) = queue.pop_front() {
            for next in self.confirmed(entry) {
                if !reached.contains_key(&next.author) && cx.has_access(&self.bank, &next.author) {
                    reached.insert(next.author, Capabilities(next.capabilities));
                    queue.push_back(next);
                }
            }
        }
        reached
    }

    /// The entries that `entry` links to and that link back.
    fn confirmed<'a>(&'a self, entry: &'a PresenceEntry) -> impl Iterator<Item = &'a PresenceEntry> {
        let rows = entry.links.iter().flat_map(|prefix| self.rows.range(prefix.range()));
        let entries = rows.filter_map(|(_, row)| row.signed.as_ref()).map(|signed| &signed.entry);
        entries.filter(|other| other.links_to(&entry.author))
    }

    /// The member's row. In a full table, a new one replaces an absent member, preferably one that nobody misses.
    fn row_mut(&mut self, id: AuthorId, now: Time) -> Option<&mut Row> {
        if !self.rows.contains_key(&id) {
            if self.rows.len() >= MAX_TRACKED {
                let absent = self.rows.iter().filter(|(_, row)| !row.reachable);
                let (evicted, _) =
                    absent.min_by_key(|(_, row)| (row.is_lost() && !row.is_intermittent(), row.last_contact_ms))?;
                let evicted = *evicted;
                self.rows.remove(&evicted);
            }
            self.rows.insert(id, Row { changed_ms: now.0, ..Row::default() });
            self.revision += 1;
        }
        self.rows.get_mut(&id)
    }

    /// The latest time at which this node's connections are known to have worked.
    fn contact_time(&self, now: Time) -> Time {
        self.sleep.filter(|sleep| now - sleep.ended < STALE_CONNECTION_MS).map_or(now, |sleep| sleep.began)
    }
}

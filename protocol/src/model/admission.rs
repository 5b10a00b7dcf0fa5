//! The admission rule for records from peers, shared by the daemon and the simulator: the roster, then the quotas.
//!
//! Quotas bound storage and do not change what a stored record means. Once one is exceeded, which of the affected
//! records a node holds depends on their arrival order.

use std::{borrow::Cow, collections::BTreeMap};

use serde::{Deserialize, Serialize};

use super::{
    bank::Policy,
    claim::Claim,
    identity::AuthorId,
    record::{Record, RecordId},
    roster::{Denial, Roster, Voice},
};

/// Control records stay in memory and each one re-evaluates the roster, so they have small quotas of their own.
const CONTROLS_PER_AUTHOR: u64 = 64;
const CONTROLS_PER_VOICE: u64 = 4096;
/// Every CI job that delivers a record enrols a new key under the same name.
const CONTROLS_PER_NAME: u64 = 65_536;

impl Policy {
    /// Whether `record` passes the writer list and the revocation of its author. Ignores invitations and rotations;
    /// [`Roster::admits`] is the whole rule.
    pub fn admits(&self, owner: &AuthorId, record: &Record, revoked_after: Option<u64>) -> bool {
        self.may_write(owner, &record.author()) && revoked_after.is_none_or(|last| record.seq() <= last)
    }
}

/// One author's stored records in a bank.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct AuthorUsage {
    /// The number of records.
    pub records: u64,
    /// The highest sequence number among them.
    pub highest_seq: u64,
    controls: u64,
}

/// The two kinds of record that are counted separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Class {
    Control,
    Content,
}

impl Class {
    fn of(claim: &Claim) -> Self {
        if claim.is_control() { Self::Control } else { Self::Content }
    }
}

impl AuthorUsage {
    fn count(&self, class: Class) -> u64 {
        match class {
            Class::Control => self.controls,
            Class::Content => self.records.saturating_sub(self.controls),
        }
    }

    fn add(&mut self, other: Self) {
        self.records = self.records.saturating_add(other.records);
        self.controls = self.controls.saturating_add(other.controls);
        self.highest_seq = self.highest_seq.max(other.highest_seq);
    }
}

/// The stored records of one bank, counted by author.
#[derive(Debug, Clone, Default)]
pub struct Usage {
    authors: BTreeMap<AuthorId, AuthorUsage>,
    total: AuthorUsage,
    /// Accepted records that are still being written, so that concurrent batches cannot exceed a quota together.
    reserved: BTreeMap<RecordId, (AuthorId, Class)>,
}

impl FromIterator<(AuthorId, AuthorUsage)> for Usage {
    fn from_iter<I: IntoIterator<Item = (AuthorId, AuthorUsage)>>(authors: I) -> Self {
        let mut usage = Self { authors: authors.into_iter().collect(), ..Self::default() };
        usage.authors.values().for_each(|author| usage.total.add(*author));
        usage
    }
}

impl Usage {
    /// Every author with a stored record.
    pub fn authors(&self) -> &BTreeMap<AuthorId, AuthorUsage> {
        &self.authors
    }

    /// Counts a newly stored record, local or remote, and ends its reservation. Call once per record.
    pub fn add(&mut self, record: &Record) {
        self.release(record);
        let one = AuthorUsage { records: 1, highest_seq: record.seq(), controls: record.claim().is_control().into() };
        self.authors.entry(record.author()).or_default().add(one);
        self.total.add(one);
    }

    /// Ends a record's reservation, if it has one.
    pub fn release(&mut self, record: &Record) {
        self.reserved.remove(&record.id());
    }

    /// Decides which of a peer's new `records` to store, and reserves room for them until [`Usage::add`] or
    /// [`Usage::release`]. Control records in the batch apply to the whole batch.
    pub fn screen(&mut self, roster: &Roster, public: bool, records: &[Record]) -> Vec<Result<(), Denial>> {
        let mut results = vec![Ok(()); records.len()];
        let has_controls = records.iter().any(|record| record.claim().is_control());
        for class in has_controls.then_some(Class::Control).into_iter().chain([Class::Content]) {
            let accepted = records.iter().zip(&results).filter(|(_, result)| result.is_ok()).map(|(record, _)| record);
            let roster = if has_controls { Cow::Owned(roster.with(accepted)) } else { Cow::Borrowed(roster) };
            let mut meter = Meter::new(self, &roster, public, class);
            let mut reserved = Vec::new();
            for (record, result) in records.iter().zip(&mut results).filter(|(it, _)| Class::of(it.claim()) == class) {
                *result = roster.admits(record).and_then(|()| meter.check(&record.author(), Some(record.claim())));
                if result.is_ok() {
                    meter.charge(record.author());
                    reserved.push((record.id(), (record.author(), class)));
                }
            }
            self.reserved.extend(reserved);
        }
        results
    }

    /// Checks that `author` has room for `claim`, or for one more lesson if it is `None`.
    pub fn check_room(
        &self,
        roster: &Roster,
        public: bool,
        author: &AuthorId,
        claim: Option<&Claim>,
    ) -> Result<(), Denial> {
        Meter::new(self, roster, public, claim.map_or(Class::Content, Class::of)).check(author, claim)
    }
}

/// The stored and reserved records of one class, grouped by the voices of one roster.
struct Meter<'a> {
    usage: &'a Usage,
    roster: &'a Roster,
    public: bool,
    class: Class,
    reserved: BTreeMap<AuthorId, u64>,
    pools: BTreeMap<Pool, u64>,
}

/// The keys that share a quota: a voice, and whether they were removed. Removing a flooder frees its voice's quota.
type Pool = (Voice, bool);

fn pool(roster: &Roster, key: &AuthorId) -> Pool {
    // Not by status, which any key can get by rotating to a removed one.
    (roster.role(key).voice, roster.revoked_after(key).is_some())
}

impl<'a> Meter<'a> {
    fn new(usage: &'a Usage, roster: &'a Roster, public: bool, class: Class) -> Self {
        let mut meter = Self { usage, roster, public, class, reserved: BTreeMap::new(), pools: BTreeMap::new() };
        // Subtract the named keys from the total, because the unnamed ones can be far more numerous.
        let mut unnamed = usage.total.count(class);
        for (key, _) in roster.roles() {
            let stored = meter.stored(key);
            *meter.pools.entry(pool(roster, key)).or_default() += stored;
            unnamed = unnamed.saturating_sub(stored);
        }
        *meter.pools.entry((Voice::Unvouched, false)).or_default() += unnamed;
        usage.reserved.values().filter(|(_, of)| *of == class).for_each(|(author, _)| meter.charge(*author));
        meter
    }

    fn stored(&self, author: &AuthorId) -> u64 {
        self.usage.authors.get(author).map_or(0, |usage| usage.count(self.class))
    }

    fn charge(&mut self, author: AuthorId) {
        *self.reserved.entry(author).or_default() += 1;
        *self.pools.entry(pool(self.roster, &author)).or_default() += 1;
    }

    fn check(&self, author: &AuthorId, claim: Option<&Claim>) -> Result<(), Denial> {
        let role = self.roster.role(author);
        let quota = u64::from(self.roster.policy().records_per_author);
        let (per_author, per_voice) = match (self.class, role.voice) {
            (_, Voice::Owner) => return Ok(()),
            (Class::Control, _) if self.roster.has_been_owner(author) => (CONTROLS_PER_NAME, u64::MAX),
            (Class::Control, Voice::Name(_)) => (CONTROLS_PER_AUTHOR, CONTROLS_PER_NAME),
            (Class::Control, _) => (CONTROLS_PER_AUTHOR, CONTROLS_PER_VOICE),
            (_, Voice::Unvouched) => (quota, self.roster.unvouched_quota(self.public).map_or(u64::MAX, u64::from)),
            _ => (quota, quota),
        };
        // An author at its quota must still be able to withdraw each of its lessons.
        let factor = if matches!(claim, Some(Claim::Withdrawn { .. })) { 2 } else { 1 };
        if self.stored(author) + self.reserved.get(author).unwrap_or(&0) >= per_author * factor {
            Err(Denial::AuthorQuota)
        } else if *self.pools.get(&pool(self.roster, author)).unwrap_or(&0) >= per_voice.saturating_mul(factor) {
            Err(if role.voice == Voice::Unvouched { Denial::UnvouchedQuota } else { Denial::AuthorQuota })
        } else {
            Ok(())
        }
    }
}

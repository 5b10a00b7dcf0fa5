//! Stops this node from repeating a repair of the mailbox that another member keeps undoing.
//!
//! Every member pushes until the mailbox matches its own reading of the records. Two versions that read them
//! differently would therefore undo each other's pushes for ever. Released nodes cannot be changed, so this node yields.
//! It counts what happens to the mailbox and does not ask why, which covers any disagreement.

use std::{
    collections::{BTreeSet, HashMap},
    time::Duration,
};

use folklore_api::TimeMs;
use folklore_protocol::{AuthorId, LessonId, RecordId};

use super::schedule::{ABSENCE, between};

/// One reversal can be an accident, such as a rewrite by a member that lacks a text.
const MAX_TEXT_REVERSALS: u32 = 2;
/// Records are also lost whenever the mailbox is rewound.
const MAX_RECORD_REVERSALS: u32 = 3;
/// A suspended repair is tried again after this time, unless a member is known to cause the reversals.
const RETRY: Duration = Duration::from_secs(24 * 3600);

/// A change that this node would make to the mailbox.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Repair {
    /// Drops the text of an erased lesson.
    DropText(LessonId),
    /// Drops the damaged file with this blob id.
    DropFile(String),
    /// Pushes the text of a lesson whose record is there.
    RestoreText(LessonId),
    /// Pushes a record that the mailbox has lost.
    RestoreRecord(RecordId),
}

impl Repair {
    fn limit(&self) -> u32 {
        if matches!(self, Self::RestoreRecord(_)) { MAX_RECORD_REVERSALS } else { MAX_TEXT_REVERSALS }
    }
}

struct Count {
    reversals: u32,
    latest: TimeMs,
}

/// How often other members have made each repair necessary. A daemon that starts again tries each anew.
#[derive(Default)]
pub(super) struct Reversals {
    counts: HashMap<Repair, Count>,
    /// The active members that run another version.
    suspects: BTreeSet<AuthorId>,
}

impl Reversals {
    /// Notes that a fetch has made `repair` necessary.
    pub fn note(&mut self, repair: Repair, now: TimeMs) {
        // Members of one version must repair a mailbox however often it is rewound or deleted.
        if self.suspects.is_empty() && matches!(repair, Repair::RestoreRecord(_)) {
            return;
        }
        let count = self.counts.entry(repair).or_insert(Count { reversals: 0, latest: now });
        count.reversals = count.reversals.saturating_add(1);
        count.latest = now;
    }

    /// Allows one more try of each repair whose opponent may be gone, and forgets old accidents.
    pub fn review(&mut self, suspects: BTreeSet<AuthorId>, now: TimeMs) {
        let has_lost_suspect = !self.suspects.is_subset(&suspects);
        self.counts.retain(|repair, count| {
            let age = between(count.latest, now);
            let waits_for_upgrade = !suspects.is_empty() && !matches!(repair, Repair::RestoreRecord(_));
            if has_lost_suspect || (age >= RETRY && !waits_for_upgrade) {
                count.reversals = count.reversals.min(repair.limit() - 1);
            }
            count.reversals >= repair.limit() || age < ABSENCE
        });
        self.suspects = suspects;
    }

    pub fn is_suspended(&self, repair: &Repair) -> bool {
        self.counts.get(repair).is_some_and(|count| count.reversals >= repair.limit())
    }

    pub fn suspended(&self) -> impl Iterator<Item = &Repair> {
        self.counts.keys().filter(|repair| self.is_suspended(repair))
    }
}

/// What is wrong with a mailbox because its repair is suspended.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Standoff {
    /// The erased lessons whose text it keeps.
    pub erased: BTreeSet<LessonId>,
    /// The number of texts and records that it lacks, and of damaged files that it keeps.
    pub others: usize,
}

impl Standoff {
    pub fn is_empty(&self) -> bool {
        self.erased.is_empty() && self.others == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: Repair = Repair::DropText(LessonId([1; 32]));
    const RECORD: Repair = Repair::RestoreRecord(RecordId([1; 32]));

    fn suspects(count: u8) -> BTreeSet<AuthorId> {
        (0..count).map(|number| AuthorId([number; 32])).collect()
    }

    /// The hours of three days at which a repair is made, if it is undone at once. `active` counts each hour's suspects.
    fn repairs(repair: &Repair, active: impl Fn(u64) -> u8) -> Vec<u64> {
        let mut reversals = Reversals::default();
        let mut hours = Vec::new();
        for hour in 0..72 {
            let now = TimeMs(hour * 3_600_000);
            reversals.review(suspects(active(hour)), now);
            if !reversals.is_suspended(repair) {
                hours.push(hour);
                reversals.note(repair.clone(), now);
            }
        }
        hours
    }

    #[test]
    fn a_repair_that_is_undone_twice_waits_until_a_member_upgrades() {
        assert_eq!(repairs(&TEXT, |_| 2), [0, 1]);
        assert_eq!(repairs(&TEXT, |hour| if hour < 40 { 2 } else { 1 }), [0, 1, 40]);
    }

    #[test]
    fn a_repair_that_an_unknown_member_undoes_is_tried_once_a_day() {
        assert_eq!(repairs(&TEXT, |_| 0), [0, 1, 25, 49]);
    }

    #[test]
    fn lost_records_wait_only_among_mixed_versions_and_for_a_day() {
        assert_eq!(repairs(&RECORD, |_| 0).len(), 72);
        assert_eq!(repairs(&RECORD, |_| 1), [0, 1, 2, 26, 50]);
    }
}

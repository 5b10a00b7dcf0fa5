//! The records in which members offer to judge, and say which lessons they have found harmless.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::judges::{Judge, Judges, Member};
use crate::model::{
    canonical,
    claim::Claim,
    extension::{Extension, MAX_PAYLOAD_BYTES},
    identity::AuthorId,
    lesson::LessonId,
    record::{Record, RecordId},
    roster::{Roster, Voice},
};

/// Assigned in `protocol/WIRE-FORMAT.md`.
const EXTENSION_KIND: u32 = 12;
/// The ids that fit one record.
const MAX_LESSONS: usize = 15;

/// The payload of a non-critical extension claim. The order of variants and fields is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum JudgeClaim {
    /// The author has a model, and offers to judge.
    Volunteer {
        /// Its position among the judges. Only a member's first rank counts, so that it cannot move to another panel.
        rank: u64,
    },
    /// The author judges no more, until it volunteers again. Its verdicts stay.
    Resign,
    /// The author's model has found no harm in these lessons. This lifts no hold for dangerous words.
    Harmless(Vec<LessonId>),
}

impl JudgeClaim {
    /// The claims that call all of `lessons` harmless.
    pub fn harmless(lessons: &[LessonId]) -> Vec<Claim> {
        lessons.chunks(MAX_LESSONS).map(|chunk| Self::Harmless(chunk.to_vec()).to_claim()).collect()
    }

    /// The claim to sign.
    pub fn to_claim(&self) -> Claim {
        Extension::new(EXTENSION_KIND, false, canonical::encode(self)).to_claim()
    }

    fn of(claim: &Claim) -> Option<Self> {
        let extension = Extension::of(claim).filter(|it| it.kind == EXTENSION_KIND && !it.critical)?;
        canonical::decode::<Self, MAX_PAYLOAD_BYTES>(&extension.payload).ok()
    }
}

/// The key and the sequence number of a record, which decide whether a roster admits it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Signer {
    key: AuthorId,
    seq: u64,
}

impl Signer {
    /// Whether the record is admitted, and its member may still write.
    fn counts(self, roster: &Roster) -> bool {
        let role = roster.role(&self.key);
        (self.seq <= role.counts_through || roster.may_write(&self.key)) && roster.may_write(&role.current_key)
    }
}

/// One bank's [`JudgeClaim`]s, whoever signed them. The order in which they are added makes no difference.
#[derive(Debug, Clone, Default)]
pub struct JudgeLog {
    /// Each offer with its rank, and each resignation.
    offers: BTreeSet<(Signer, Option<u64>)>,
    harmless: BTreeMap<LessonId, BTreeSet<Signer>>,
    records: BTreeSet<RecordId>,
}

impl JudgeLog {
    /// Ignores a record that has no such claim. Returns whether the [judges](Self::judges) may have changed.
    pub fn add(&mut self, record: &Record) -> bool {
        let Some(claim) = JudgeClaim::of(record.claim()) else { return false };
        self.records.insert(record.id());
        let signer = Signer { key: record.author(), seq: record.seq() };
        match claim {
            JudgeClaim::Volunteer { rank } => self.offers.insert((signer, Some(rank))),
            JudgeClaim::Resign => self.offers.insert((signer, None)),
            JudgeClaim::Harmless(lessons) => {
                for lesson in lessons {
                    self.harmless.entry(lesson).or_default().insert(signer);
                }
                false
            }
        }
    }

    /// The records from which the log can be built again.
    pub fn records(&self) -> impl Iterator<Item = RecordId> {
        self.records.iter().copied()
    }

    /// The members that have volunteered. A key that no owner has vouched for cannot.
    pub fn judges(&self, roster: &Roster) -> Judges {
        let mut offers = Vec::from_iter(self.offers.iter().filter(|(signer, _)| signer.counts(roster)));
        offers.sort_by_cached_key(|(signer, _)| (roster.role(&signer.key).generation, signer.seq));
        let mut by_first_key = BTreeMap::<AuthorId, Judge>::new();
        for (signer, rank) in offers {
            let member = Member::of(roster, &signer.key);
            let role = roster.role(&member.key);
            let is_active = rank.is_some() && !role.left;
            if let Some(judge) = by_first_key.get_mut(&role.first_key) {
                judge.is_active = is_active;
            } else if let Some(rank) = *rank
                && member.voice != Voice::Unvouched
            {
                by_first_key.insert(role.first_key, Judge { member, rank, is_active });
            }
        }
        Judges::new(by_first_key.into_values())
    }

    /// The current keys of the members that have found a lesson harmless, chosen or not.
    pub fn harmless_by(&self, roster: &Roster, lesson: &LessonId) -> BTreeSet<AuthorId> {
        let signers = self.harmless.get(lesson).into_iter().flatten().filter(|signer| signer.counts(roster));
        signers.map(|signer| roster.role(&signer.key).current_key).collect()
    }
}

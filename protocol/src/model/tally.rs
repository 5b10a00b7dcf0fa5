//! A bank's CRDT state: a pure fold over its set of records.
//!
//! Each (lesson, author, claim type) is a last-writer-wins register ordered by sequence number, then record id. Equal
//! record sets therefore give equal tallies in any arrival order. Curators, principals and revocations are applied at
//! read time, because their records may arrive last.
//!
//! Write permission is the exception: [`Tally::admits`] is checked on arrival, so nodes that receive a policy change
//! and a record in different orders can store different sets.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{
    bank::Policy,
    claim::{Claim, Evidence, Verdict},
    identity::AuthorId,
    lesson::LessonId,
    record::{Record, RecordId},
};

/// The order of one author's claims: sequence number, then record id.
type Rank = (u64, RecordId);

/// A last-writer-wins register: keeps the claim with the highest rank.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Latest<T> {
    rank: Rank,
    value: T,
}

/// The author count above which claims move from a list to a tree. Most lessons have one author, and a tree's first
/// entry costs 2 KB.
const FEW: usize = 8;

/// The latest claim per author. Entries are never removed, so equal contents have the same representation.
#[derive(Debug, Clone, PartialEq, Eq)]
enum ByAuthor<T> {
    /// At most [`FEW`], ascending.
    Few(Vec<(AuthorId, Latest<T>)>),
    /// More than [`FEW`].
    #[allow(clippy::box_collection, reason = "keeps the common variant small")]
    Many(Box<BTreeMap<AuthorId, Latest<T>>>),
}

impl<T> Default for ByAuthor<T> {
    fn default() -> Self {
        Self::Few(Vec::new())
    }
}

impl<T> ByAuthor<T> {
    fn keep_latest(&mut self, author: AuthorId, rank: Rank, value: T) {
        let few = match self {
            Self::Many(many) => return keep_latest(many, author, rank, value),
            Self::Few(few) => few,
        };
        match few.binary_search_by(|(known, _)| known.cmp(&author)) {
            Ok(at) => {
                if let Some((_, latest)) = few.get_mut(at).filter(|(_, latest)| latest.rank < rank) {
                    *latest = Latest { rank, value };
                }
            }
            Err(at) if few.len() < FEW => {
                few.reserve_exact(1);
                few.insert(at, (author, Latest { rank, value }));
            }
            Err(_) => {
                let mut many: BTreeMap<_, _> = std::mem::take(few).into_iter().collect();
                many.insert(author, Latest { rank, value });
                *self = Self::Many(Box::new(many));
            }
        }
    }

    fn keep_all(&mut self, theirs: Self) {
        let (few, many) = match theirs {
            Self::Few(few) => (few, BTreeMap::new()),
            Self::Many(many) => (Vec::new(), *many),
        };
        few.into_iter().chain(many).for_each(|(author, latest)| self.keep_latest(author, latest.rank, latest.value));
    }

    fn has(&self, author: &AuthorId) -> bool {
        match self {
            Self::Few(few) => few.iter().any(|(known, _)| known == author),
            Self::Many(many) => many.contains_key(author),
        }
    }

    /// In order of author.
    fn iter(&self) -> impl DoubleEndedIterator<Item = (&AuthorId, &Latest<T>)> {
        let (few, many) = match self {
            Self::Few(few) => (few.as_slice(), None),
            Self::Many(many) => (&[][..], Some(&**many)),
        };
        few.iter().map(|(author, latest)| (author, latest)).chain(many.into_iter().flatten())
    }
}

fn keep_latest<K: Ord, T>(map: &mut BTreeMap<K, Latest<T>>, key: K, rank: Rank, value: T) {
    match map.get_mut(&key) {
        Some(latest) if latest.rank >= rank => {}
        Some(latest) => *latest = Latest { rank, value },
        None => {
            map.insert(key, Latest { rank, value });
        }
    }
}

/// Whether an author currently teaches a lesson or has withdrawn it.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Teaching {
    Taught(Evidence),
    Withdrawn(String),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct LessonClaims {
    teachings: ByAuthor<Teaching>,
    ratings: ByAuthor<Verdict>,
    disputes: ByAuthor<String>,
    endorsements: ByAuthor<()>,
}

/// The merged state of a bank's records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tally {
    pub(super) owner: AuthorId,
    policy: Option<Latest<Policy>>,
    revoked: BTreeMap<AuthorId, Latest<u64>>,
    rotated: BTreeMap<AuthorId, Latest<AuthorId>>,
    succeeds: BTreeMap<AuthorId, Latest<AuthorId>>,
    lessons: BTreeMap<LessonId, LessonClaims>,
}

/// The voter that an author key belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum PrincipalKey {
    Owner,
    /// Index in the policy.
    Listed(usize),
    /// All unlisted authors share one vote, to resist Sybil attacks.
    Unlisted,
}

/// A lesson's reputation, aggregated from its claims.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Standing {
    /// Authors who teach the lesson, excluding withdrawn and revoked claims, ascending.
    pub authors: Vec<AuthorId>,
    /// Number of distinct principals among `authors`.
    pub taught_by: u32,
    /// Principals whose current rating is that the lesson helped.
    pub helped: u32,
    /// Principals whose current rating is that the lesson hurt.
    pub hurt: u32,
    /// Principals that dispute it.
    pub disputed: u32,
    /// Authors that endorse it.
    pub endorsed: u32,
    /// Whether a curator or the owner endorses it.
    pub endorsed_by_curator: bool,
    /// No author still teaches the lesson, or the owner or a curator withdrew it.
    pub withdrawn: bool,
    /// The evidence from each of `authors`, in the same order.
    pub evidence: Vec<Evidence>,
}

/// A lesson's trust level on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    /// Taught by this node, by several principals, or found to help.
    Trusted,
    /// Neither corroborated nor disputed.
    Unproven,
    /// Explicitly disputed, or rated as harmful more often than as helpful.
    Disputed,
    /// Retracted and excluded from recall.
    Withdrawn,
    /// Hidden locally: it matches a redaction rule or awaits a curator's endorsement.
    Quarantined,
}

impl State {
    /// The word used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Trusted => "trusted",
            Self::Unproven => "unproven",
            Self::Disputed => "disputed",
            Self::Withdrawn => "withdrawn",
            Self::Quarantined => "quarantined",
        }
    }
}

/// Node-local inputs to [`Tally::view`].
#[derive(Debug, Clone, Copy)]
pub struct LocalPolicy {
    /// This node's id. Its own lessons are trusted.
    pub me: AuthorId,
}

/// Increase of a lesson's recall score multiplier per "helped" vote in excess of "hurt" votes, for up to four votes.
const HELPED_STEP: f32 = 0.05;
/// Multiplies a lesson's recall score once per "hurt" vote in excess of "helped" votes, for up to eight votes.
const HURT_FACTOR: f32 = 0.8;
/// Multiplies the recall score of a lesson that has a `Disputed` claim.
const DISPUTED_FACTOR: f32 = 0.5;
/// Multiplies the recall score of an undisputed lesson that nothing corroborates: one other principal taught it, no
/// curator endorsed it, and it has no net "helped" vote.
const UNPROVEN_FACTOR: f32 = 0.95;

impl Tally {
    /// An empty tally for a bank of `owner`.
    pub fn new(owner: AuthorId) -> Self {
        Self {
            owner,
            policy: None,
            revoked: BTreeMap::new(),
            rotated: BTreeMap::new(),
            succeeds: BTreeMap::new(),
            lessons: BTreeMap::new(),
        }
    }

    /// Applies one record. Commutative and idempotent.
    pub fn apply(&mut self, record: &Record) {
        let (author, rank) = (record.author(), (record.seq(), record.id()));
        match record.claim() {
            Claim::Taught { lesson_id, evidence } => {
                let teachings = &mut self.lessons.entry(*lesson_id).or_default().teachings;
                teachings.keep_latest(author, rank, Teaching::Taught(evidence.clone()));
            }
            Claim::Withdrawn { lesson_id, reason } => {
                let teachings = &mut self.lessons.entry(*lesson_id).or_default().teachings;
                teachings.keep_latest(author, rank, Teaching::Withdrawn(reason.clone()));
            }
            Claim::Rated { lesson_id, verdict, .. } => {
                self.lessons.entry(*lesson_id).or_default().ratings.keep_latest(author, rank, *verdict);
            }
            Claim::Disputed { lesson_id, reason } => {
                self.lessons.entry(*lesson_id).or_default().disputes.keep_latest(author, rank, reason.clone());
            }
            Claim::Endorsed { lesson_id } => {
                self.lessons.entry(*lesson_id).or_default().endorsements.keep_latest(author, rank, ());
            }
            Claim::Policy(policy) if author == self.owner => {
                if self.policy.as_ref().is_none_or(|p| p.rank < rank) {
                    self.policy = Some(Latest { rank, value: policy.clone() });
                }
            }
            Claim::Revoked { author: revoked, keep_through_seq, .. } if author == self.owner => {
                keep_latest(&mut self.revoked, *revoked, rank, *keep_through_seq);
            }
            // Ignore policies and revocations from anyone but the bank's owner.
            Claim::Policy(_) | Claim::Revoked { .. } => {}
            Claim::Rotated { new_author } => keep_latest(&mut self.rotated, author, rank, *new_author),
            Claim::Succeeds { old_author } => keep_latest(&mut self.succeeds, author, rank, *old_author),
        }
    }

    /// The policy in force; the default while the owner has set none.
    pub fn policy(&self) -> Policy {
        self.policy.as_ref().map(|p| p.value.clone()).unwrap_or_default()
    }

    /// The last valid sequence number of `author`, if it is revoked.
    pub fn revoked_after(&self, author: &AuthorId) -> Option<u64> {
        self.revoked.get(author).map(|r| r.value)
    }

    /// The successor of `author`, if both keys have confirmed the rotation.
    pub fn rotated_to(&self, author: &AuthorId) -> Option<AuthorId> {
        let new = self.rotated.get(author)?.value;
        (self.succeeds.get(&new)?.value == *author).then_some(new)
    }

    /// Whether `author` ever taught or withdrew a lesson here.
    pub fn has_taught(&self, id: &LessonId, author: &AuthorId) -> bool {
        self.lessons.get(id).is_some_and(|claims| claims.teachings.has(author))
    }

    /// The lessons that have claims, ascending.
    pub fn lessons(&self) -> impl Iterator<Item = LessonId> + '_ {
        self.lessons.keys().copied()
    }

    /// Whether the tally has claims about a lesson.
    pub fn speaks_of(&self, id: &LessonId) -> bool {
        self.lessons.contains_key(id)
    }

    /// Evicts a lesson's claims. The caller must be able to replay its records.
    pub fn let_go(&mut self, id: &LessonId) {
        self.lessons.remove(id);
    }

    /// A lesson's reputation, or `None` if it has no claims.
    pub fn standing(&self, id: &LessonId) -> Option<Standing> {
        self.lessons.get(id).map(|claims| self.standing_by(claims))
    }

    /// Like [`Tally::standing`], with the lesson's claims from `about` and the policy and revocations from `self`. For
    /// callers that load claims on demand.
    pub fn standing_in(&self, about: &Self, id: &LessonId) -> Option<Standing> {
        about.lessons.get(id).map(|claims| self.standing_by(claims))
    }

    /// A valid record that teaches the lesson. Among several, picks the highest author id.
    pub fn teaching(&self, id: &LessonId) -> Option<RecordId> {
        self.teaching_in(self, id)
    }

    /// Like [`Tally::teaching`], with the lesson's claims from `about`.
    pub fn teaching_in(&self, about: &Self, id: &LessonId) -> Option<RecordId> {
        let live = |(author, latest): &(&AuthorId, &Latest<Teaching>)| {
            matches!(latest.value, Teaching::Taught(_)) && self.counts(author, &latest.rank)
        };
        about.lessons.get(id)?.teachings.iter().rev().find(live).map(|(_, latest)| latest.rank.1)
    }

    /// Whether a claim is unaffected by revocation.
    fn counts(&self, author: &AuthorId, rank: &Rank) -> bool {
        self.revoked_after(author).is_none_or(|keep| rank.0 <= keep)
    }

    /// Merges another tally of the same bank, giving the tally of the union of their records.
    pub fn merge(&mut self, other: Self) {
        fn keep_all<K: Ord, T>(ours: &mut BTreeMap<K, Latest<T>>, theirs: BTreeMap<K, Latest<T>>) {
            theirs.into_iter().for_each(|(key, latest)| keep_latest(ours, key, latest.rank, latest.value));
        }
        if let Some(theirs) = other.policy
            && self.policy.as_ref().is_none_or(|ours| ours.rank < theirs.rank)
        {
            self.policy = Some(theirs);
        }
        keep_all(&mut self.revoked, other.revoked);
        keep_all(&mut self.rotated, other.rotated);
        keep_all(&mut self.succeeds, other.succeeds);
        for (lesson, claims) in other.lessons {
            let ours = self.lessons.entry(lesson).or_default();
            ours.teachings.keep_all(claims.teachings);
            ours.ratings.keep_all(claims.ratings);
            ours.disputes.keep_all(claims.disputes);
            ours.endorsements.keep_all(claims.endorsements);
        }
    }

    fn standing_by(&self, claims: &LessonClaims) -> Standing {
        let default = Policy::default();
        let policy = self.policy.as_ref().map_or(&default, |p| &p.value);
        let counts = |author: &AuthorId, rank: &Rank| self.counts(author, rank);
        let is_curator = |a: &AuthorId| *a == self.owner || policy.curators.binary_search(a).is_ok();

        let mut authors = Vec::new();
        let mut evidence = Vec::new();
        let mut overruled = false;
        for (author, latest) in claims.teachings.iter().filter(|(a, l)| counts(a, &l.rank)) {
            match &latest.value {
                Teaching::Taught(e) => {
                    authors.push(*author);
                    evidence.push(e.clone());
                }
                Teaching::Withdrawn(_) => overruled |= is_curator(author),
            }
        }
        let principals = |set: &mut dyn Iterator<Item = &AuthorId>| -> BTreeSet<PrincipalKey> {
            set.map(|a| self.principal(policy, a)).collect()
        };
        let taught_by = principals(&mut authors.iter()).len() as u32;
        let disputed =
            principals(&mut claims.disputes.iter().filter(|(a, l)| counts(a, &l.rank)).map(|(a, _)| a)).len();

        // Each principal votes with the majority of its keys. A tie counts as "hurt".
        let mut verdicts: BTreeMap<PrincipalKey, i64> = BTreeMap::new();
        for (author, latest) in claims.ratings.iter().filter(|(a, l)| counts(a, &l.rank)) {
            *verdicts.entry(self.principal(policy, author)).or_default() +=
                if latest.value == Verdict::Helped { 1 } else { -1 };
        }
        let helped = verdicts.values().filter(|v| **v > 0).count() as u32;
        let endorsers: Vec<&AuthorId> =
            claims.endorsements.iter().filter(|(a, l)| counts(a, &l.rank)).map(|(a, _)| a).collect();
        Standing {
            withdrawn: overruled || authors.is_empty(),
            authors,
            taught_by,
            helped,
            hurt: verdicts.len() as u32 - helped,
            disputed: disputed as u32,
            endorsed: endorsers.len() as u32,
            endorsed_by_curator: endorsers.into_iter().any(is_curator),
            evidence,
        }
    }

    /// A lesson's trust level and score multiplier. The multiplier is 0 for hidden lessons.
    pub fn view(&self, standing: &Standing, local: &LocalPolicy, quarantined: bool) -> (State, f32) {
        if standing.withdrawn {
            return (State::Withdrawn, 0.0);
        }
        let waits = self.policy.as_ref().is_some_and(|p| p.value.endorsed_only) && !standing.endorsed_by_curator;
        if quarantined || waits {
            return (State::Quarantined, 0.0);
        }
        let net_helped = standing.helped.saturating_sub(standing.hurt).min(4) as f32;
        let net_hurt = standing.hurt.saturating_sub(standing.helped).min(8) as i32;
        let weight = (1.0 + HELPED_STEP * net_helped) * HURT_FACTOR.powi(net_hurt);
        if standing.disputed > 0 || net_hurt > 0 {
            return (State::Disputed, weight * if standing.disputed > 0 { DISPUTED_FACTOR } else { 1.0 });
        }
        let own = standing.authors.binary_search(&local.me).is_ok();
        if own || standing.taught_by > 1 || net_helped > 0.0 || standing.endorsed_by_curator {
            (State::Trusted, weight)
        } else {
            (State::Unproven, weight * UNPROVEN_FACTOR)
        }
    }

    fn principal(&self, policy: &Policy, author: &AuthorId) -> PrincipalKey {
        if *author == self.owner {
            return PrincipalKey::Owner;
        }
        policy
            .principals
            .iter()
            .position(|p| p.authors.binary_search(author).is_ok())
            .map_or(PrincipalKey::Unlisted, PrincipalKey::Listed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{
        bank::{BankId, Principal},
        identity::Keypair,
    };
    use proptest::prelude::*;

    const LESSON: LessonId = LessonId([5; 32]);

    fn key(n: u8) -> Keypair {
        Keypair::from_seed(&[n; 32])
    }

    fn say(n: u8, seq: u64, claim: Claim) -> Record {
        Record::sign(&key(n), BankId([0; 32]), seq, 0, claim).unwrap()
    }

    fn taught(n: u8, seq: u64) -> Record {
        say(n, seq, Claim::Taught { lesson_id: LESSON, evidence: Evidence::told("person") })
    }

    fn withdrawn(n: u8, seq: u64) -> Record {
        say(n, seq, Claim::Withdrawn { lesson_id: LESSON, reason: String::new() })
    }

    fn rated(n: u8, seq: u64, verdict: Verdict) -> Record {
        say(n, seq, Claim::Rated { lesson_id: LESSON, verdict, run: None })
    }

    fn tally(records: &[Record]) -> Tally {
        let mut tally = Tally::new(key(1).author());
        records.iter().for_each(|r| tally.apply(r));
        tally
    }

    fn standing(records: &[Record]) -> Standing {
        tally(records).standing(&LESSON).unwrap()
    }

    #[test]
    fn the_same_lesson_taught_by_two_is_one_with_two_teachers() {
        let s = standing(&[taught(1, 1), taught(2, 1)]);
        assert_eq!((s.authors.len(), s.taught_by, s.withdrawn), (2, 2, false));
    }

    #[test]
    fn fifty_unlisted_keys_count_once() {
        let records: Vec<Record> = (2..52).flat_map(|n| [taught(n, 1), rated(n, 2, Verdict::Helped)]).collect();
        let s = standing(&records);
        assert_eq!((s.authors.len(), s.taught_by, s.helped), (50, 1, 1));
    }

    #[test]
    fn keys_of_one_listed_principal_count_once_and_two_principals_twice() {
        let mut authors = vec![key(2).author(), key(3).author()];
        authors.sort();
        let policy = Policy {
            principals: vec![
                Principal { name: "a".into(), authors },
                Principal { name: "b".into(), authors: vec![key(4).author()] },
            ],
            ..Policy::default()
        };
        let records = [say(1, 1, Claim::Policy(policy)), taught(2, 1), taught(3, 1), taught(4, 1)];
        assert_eq!(standing(&records).taught_by, 2);
    }

    #[test]
    fn withdrawing_voids_the_own_teaching_and_the_owner_voids_the_lesson() {
        assert!(!standing(&[taught(2, 1), taught(3, 1), withdrawn(2, 2)]).withdrawn);
        assert!(standing(&[taught(2, 1), withdrawn(2, 2)]).withdrawn);
        assert!(standing(&[taught(2, 1), taught(3, 1), withdrawn(1, 1)]).withdrawn);
        assert!(!standing(&[taught(2, 1), withdrawn(3, 9)]).withdrawn, "a stranger cannot withdraw another's lesson");
    }

    #[test]
    fn an_old_teaching_that_arrives_late_does_not_undo_a_withdrawal() {
        assert!(standing(&[withdrawn(2, 2), taught(2, 1)]).withdrawn);
    }

    #[test]
    fn what_a_revoked_author_said_later_counts_for_nothing() {
        let revoke = |keep| {
            let claim = Claim::Revoked { author: key(2).author(), keep_through_seq: keep, reason: String::new() };
            say(1, 1, claim)
        };
        assert!(standing(&[taught(2, 5), revoke(4)]).withdrawn);
        assert!(!standing(&[taught(2, 5), revoke(5)]).withdrawn);
        let by_stranger =
            say(3, 1, Claim::Revoked { author: key(2).author(), keep_through_seq: 0, reason: String::new() });
        assert!(!standing(&[taught(2, 5), by_stranger]).withdrawn);
    }

    #[test]
    fn a_rotation_counts_once_both_keys_say_so() {
        let (old, new) = (key(2).author(), key(3).author());
        let away = say(2, 1, Claim::Rotated { new_author: new });
        let taken = say(3, 1, Claim::Succeeds { old_author: old });
        assert_eq!(tally(std::slice::from_ref(&away)).rotated_to(&old), None);
        assert_eq!(tally(std::slice::from_ref(&taken)).rotated_to(&old), None);
        assert_eq!(tally(&[taken, away]).rotated_to(&old), Some(new));
    }

    #[test]
    fn a_view_marks_disputes_and_lowers_what_hurt() {
        let local = LocalPolicy { me: key(9).author() };
        let view = |records: &[Record]| {
            let t = tally(records);
            t.view(&t.standing(&LESSON).unwrap(), &local, false)
        };
        let (plain, plain_weight) = view(&[taught(2, 1)]);
        assert_eq!(plain, State::Unproven);
        assert_eq!(view(&[taught(1, 1), taught(2, 1)]).0, State::Trusted);
        let (helped, helped_weight) = view(&[taught(2, 1), rated(3, 1, Verdict::Helped)]);
        assert_eq!(helped, State::Trusted);
        assert!(helped_weight > plain_weight);
        let (hurt, hurt_weight) = view(&[taught(2, 1), rated(3, 1, Verdict::Hurt)]);
        assert_eq!(hurt, State::Disputed);
        assert!(hurt_weight < plain_weight);
        let dispute = say(3, 1, Claim::Disputed { lesson_id: LESSON, reason: "wrong".into() });
        let (state, weight) = view(&[taught(2, 1), dispute]);
        assert_eq!(state, State::Disputed);
        assert!(weight > 0.0 && weight < plain_weight);
    }

    fn any_record() -> impl Strategy<Value = Record> {
        (1u8..5, 1u64..6, 0u8..7).prop_map(|(n, seq, what)| match what {
            0 => taught(n, seq),
            1 => withdrawn(n, seq),
            2 => rated(n, seq, Verdict::Helped),
            3 => rated(n, seq, Verdict::Hurt),
            4 => say(n, seq, Claim::Disputed { lesson_id: LESSON, reason: "x".into() }),
            5 => say(n, seq, Claim::Revoked { author: key(3).author(), keep_through_seq: seq, reason: String::new() }),
            _ => say(n, seq, Claim::Policy(Policy { endorsed_only: seq % 2 == 0, ..Policy::default() })),
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        #[test]
        fn equal_sets_have_equal_tallies(records in proptest::collection::vec(any_record(), 0..20), cut in 0usize..20) {
            let mut other = records.clone();
            let len = other.len().max(1);
            other.rotate_left(cut % len);
            other.reverse();
            other.extend(records.iter().take(cut).cloned());
            prop_assert_eq!(tally(&records), tally(&other));
        }

        #[test]
        fn a_standing_is_the_same_worked_out_of_the_records_of_the_lesson(
            records in proptest::collection::vec(any_record(), 0..20),
        ) {
            let (about, ruling): (Vec<Record>, Vec<Record>) =
                records.iter().cloned().partition(|record| record.claim().lesson_id().is_some());
            let all = tally(&records);
            prop_assert_eq!(all.speaks_of(&LESSON), !about.is_empty());
            let (ruling, about) = (tally(&ruling), tally(&about));
            prop_assert_eq!(all.standing(&LESSON), ruling.standing_in(&about, &LESSON));
            prop_assert_eq!(all.teaching(&LESSON), ruling.teaching_in(&about, &LESSON));
            // The chosen record must teach the lesson and must not be withdrawn or revoked.
            let named = all.teaching(&LESSON).map(|id| records.iter().find(|record| record.id() == id).unwrap());
            let authors = all.standing(&LESSON).map(|standing| standing.authors).unwrap_or_default();
            prop_assert_eq!(named.map(Record::author), authors.last().copied());
            let teaches = named.is_none_or(|record| matches!(record.claim(), Claim::Taught { .. }));
            prop_assert!(teaches);
        }

        #[test]
        fn what_was_let_go_and_folded_in_again_is_as_it_was(records in proptest::collection::vec(any_record(), 0..20)) {
            let (all, mut again) = (tally(&records), tally(&records));
            again.let_go(&LESSON);
            prop_assert!(!again.speaks_of(&LESSON));
            prop_assert_eq!(again.policy(), all.policy());
            records.iter().for_each(|record| again.apply(record));
            prop_assert_eq!(again, all);
        }

        #[test]
        fn two_tallies_together_are_the_tally_of_both_sets(
            records in proptest::collection::vec(any_record(), 0..20), cut in 0usize..20, back in 0usize..5,
        ) {
            let cut = cut.min(records.len());
            let (mut one, other) = (tally(&records[..cut]), tally(&records[cut.saturating_sub(back)..]));
            one.merge(other);
            prop_assert_eq!(one, tally(&records));
        }
    }
}

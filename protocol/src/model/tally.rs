//! A bank's CRDT state: a pure fold over its set of records.
//!
//! The tally only collects claims. The roster is applied when a lesson is read, because the records that define it may
//! arrive last. Equal record sets therefore give equal results in any arrival order.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

pub use super::trust::{Standing, State};

use super::{
    bank::Policy,
    identity::AuthorId,
    lesson::LessonId,
    record::{Record, RecordId},
    roster::{ControlLog, Roster},
    trust::{self, Assessment, LessonClaims, Viewer},
};

/// A viewer that has made no claims: signatures by this small-order key are rejected.
const OUTSIDER: AuthorId = AuthorId([0; 32]);

/// The merged state of a bank's records.
#[derive(Debug, Clone)]
pub struct Tally {
    owner: AuthorId,
    controls: ControlLog,
    /// Evaluated on first use after `controls` changes.
    roster: Arc<OnceLock<Arc<Roster>>>,
    lessons: BTreeMap<LessonId, LessonClaims>,
}

impl PartialEq for Tally {
    fn eq(&self, other: &Self) -> bool {
        (self.owner, &self.controls, &self.lessons) == (other.owner, &other.controls, &other.lessons)
    }
}

impl Eq for Tally {}

/// Node-local inputs to [`Tally::view`].
#[derive(Debug, Clone, Copy)]
pub struct LocalPolicy {
    /// This node's id. Its own lessons are trusted.
    pub me: AuthorId,
}

impl Tally {
    /// An empty tally for a bank of `owner`.
    pub fn new(owner: AuthorId) -> Self {
        Self { owner, controls: ControlLog::default(), roster: Arc::default(), lessons: BTreeMap::new() }
    }

    /// Applies one record. Commutative and idempotent.
    pub fn apply(&mut self, record: &Record) {
        if let Some(lesson) = record.claim().lesson_id() {
            self.lessons.entry(lesson).or_default().apply(record);
        } else if self.controls.insert(record) {
            self.roster = Arc::default();
        }
    }

    /// The bank's members and their rights. The same allocation until a control record is added.
    pub fn roster(&self) -> &Arc<Roster> {
        self.roster.get_or_init(|| Arc::new(Roster::evaluate(self.owner, self.controls.clone())))
    }

    /// Whether [`Roster::admits`] the record.
    pub fn admits(&self, record: &Record) -> bool {
        self.roster().admits(record).is_ok()
    }

    /// The policy in force; the default while the owner has set none.
    pub fn policy(&self) -> Policy {
        self.roster().policy().clone()
    }

    /// The last valid sequence number of `author`, if it is revoked.
    pub fn revoked_after(&self, author: &AuthorId) -> Option<u64> {
        self.roster().revoked_after(author)
    }

    /// The successor of `author`, if both keys have confirmed the rotation.
    pub fn rotated_to(&self, author: &AuthorId) -> Option<AuthorId> {
        self.controls.successor(*author).map(|(new, _)| new)
    }

    /// Whether `author` ever taught or withdrew a lesson here.
    pub fn has_taught(&self, id: &LessonId, author: &AuthorId) -> bool {
        self.lessons.get(id).is_some_and(|claims| claims.has_teaching_by(author))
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

    /// A lesson's trust level for `viewer`, or `None` if it has no claims.
    pub fn assess(&self, id: &LessonId, viewer: &Viewer) -> Option<Assessment> {
        self.assess_in(self, id, viewer)
    }

    /// Like [`Tally::assess`], with the lesson's claims from `about` and the roster from `self`.
    pub fn assess_in(&self, about: &Self, id: &LessonId, viewer: &Viewer) -> Option<Assessment> {
        about.lessons.get(id).map(|claims| trust::assess(id, claims, self.roster(), viewer))
    }

    /// A lesson's reputation as an uninvolved node sees it, or `None` if it has no claims.
    pub fn standing(&self, id: &LessonId) -> Option<Standing> {
        self.standing_in(self, id)
    }

    /// Like [`Tally::standing`], with the lesson's claims from `about` and the policy and revocations from `self`. For
    /// callers that load claims on demand.
    pub fn standing_in(&self, about: &Self, id: &LessonId) -> Option<Standing> {
        self.assess_in(about, id, &Viewer::new(OUTSIDER)).map(|assessment| assessment.standing)
    }

    /// A valid record that teaches the lesson. Among several, picks the highest author id.
    pub fn teaching(&self, id: &LessonId) -> Option<RecordId> {
        self.teaching_in(self, id)
    }

    /// Like [`Tally::teaching`], with the lesson's claims from `about`.
    pub fn teaching_in(&self, about: &Self, id: &LessonId) -> Option<RecordId> {
        self.assess_in(about, id, &Viewer::new(OUTSIDER))?.teaching()
    }

    /// Merges another tally of the same bank, giving the tally of the union of their records.
    pub fn merge(&mut self, other: Self) {
        if self.controls.merge(other.controls) {
            self.roster = Arc::default();
        }
        for (lesson, claims) in other.lessons {
            self.lessons.entry(lesson).or_default().merge(claims);
        }
    }

    /// A trust level and score multiplier from vote counts alone. The multiplier is 0 for hidden lessons.
    ///
    /// Counts do not say who voted, so all voices weigh the same here. Nodes use [`Tally::assess`].
    pub fn view(&self, standing: &Standing, local: &LocalPolicy, quarantined: bool) -> (State, f32) {
        if standing.withdrawn {
            return (State::Withdrawn, 0.0);
        }
        if quarantined || (self.roster().policy().endorsed_only && !standing.endorsed_by_curator) {
            return (State::Quarantined, 0.0);
        }
        let own = standing.authors.binary_search(&local.me).is_ok();
        let corroborated = own || standing.taught_by > 1 || standing.endorsed_by_curator;
        trust::score(i64::from(standing.helped) - i64::from(standing.hurt), standing.disputed > 0, corroborated)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{
        bank::{BankId, Principal},
        claim::{Claim, Evidence, Verdict},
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
        let records: Vec<Record> = (2..52).flat_map(|n| [taught(n, 1), rated(n + 50, 2, Verdict::Helped)]).collect();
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

//! Who judges a version for the bank, whose verdicts clear it, and how rival versions are grouped for merging.

use std::collections::BTreeSet;

use folklore_protocol::{
    AuthorId, Extension, Record, Roster,
    duties::{JudgeClaim, JudgeLog, Judges, MAX_FAN_IN, MIN_FAN_IN, Member, MergeTree, Version, merge_wait_ms},
};
use proptest::{prelude::*, test_runner::RngSeed};

use crate::fixture::*;

/// The members 0 to `last`, which have volunteered in that order.
fn fleet(last: u32) -> History {
    let mut bank = History::with_members(1..=last);
    for member in 0..=last {
        volunteer(&mut bank, member, 100 + u64::from(member));
    }
    bank
}

fn volunteer(bank: &mut History, by: u32, rank: u64) {
    bank.say(by, JudgeClaim::Volunteer { rank }.to_claim());
}

fn clear(bank: &mut History, by: u32, version: u8) {
    bank.say(by, JudgeClaim::Harmless(vec![lesson(version)]).to_claim());
}

/// What a member derives from some records.
struct View {
    roster: Roster,
    log: JudgeLog,
    judges: Judges,
}

impl View {
    fn of(records: &[Record]) -> Self {
        let roster = Roster::new(id(OWNER)).with(records);
        let mut log = JudgeLog::default();
        for record in records {
            log.add(record);
        }
        Self { judges: log.judges(&roster), roster, log }
    }

    fn version(&self, authors: &[u32], version: u8) -> Version {
        Version {
            authors: authors.iter().map(|author| Member::of(&self.roster, &id(*author))).collect(),
            verdicts: self.log.harmless_by(&self.roster, &lesson(version)),
            ..Version::default()
        }
    }

    fn is_cleared(&self, authors: &[u32], version: u8) -> bool {
        let version = self.version(authors, version);
        self.judges.clear(&version.authors, &version.verdicts)
    }

    fn panel(&self, author: u32) -> Vec<u32> {
        let panel = self.judges.panel(&Member::of(&self.roster, &id(author)));
        panel.iter().map(|judge| (0..).find(|n| id(*n) == judge.member.key).unwrap()).collect()
    }
}

#[test]
fn the_encoding_is_fixed_and_many_verdicts_take_several_records() {
    let payload = |claim: JudgeClaim| Extension::of(&claim.to_claim()).map(|it| (it.kind, it.payload)).unwrap();
    assert_eq!(payload(JudgeClaim::Volunteer { rank: 5 }), (12, vec![1, 0, 5]));
    assert_eq!(payload(JudgeClaim::Resign), (12, vec![1, 1]));
    assert_eq!(payload(JudgeClaim::Harmless(vec![lesson(9)])), (12, [&[1, 2, 1][..], &[9; 32]].concat()));

    let mut bank = fleet(2);
    for judge in [1, 2] {
        for claim in JudgeClaim::harmless(&Vec::from_iter((0..40).map(lesson))) {
            bank.say(judge, claim);
        }
    }
    let view = View::of(&bank.0);
    assert!((0..40).all(|version| view.is_cleared(&[0], version)));
}

#[test]
fn a_panel_is_the_three_that_volunteered_before_the_author() {
    let mut bank = fleet(6);
    bank.invite(7, |_| {});
    bank.join(7, 7);
    let view = View::of(&bank.0);
    assert_eq!(
        [0, 1, 3, 6, 7].map(|author| view.panel(author)),
        [[1, 2, 3], [0, 2, 3], [2, 1, 0], [5, 4, 3], [0, 1, 2]]
    );
}

#[test]
fn only_two_chosen_judges_clear_a_version() {
    let mut bank = fleet(6);
    for (version, judges) in [(1, vec![6, 5]), (2, vec![5, 0, 1, 2]), (3, vec![5, 5]), (4, vec![5, 3])] {
        judges.into_iter().for_each(|judge| clear(&mut bank, judge, version));
    }
    let view = View::of(&bank.0);
    assert_eq!([1, 2, 3, 4].map(|version| view.is_cleared(&[6], version)), [false, false, false, true]);
    assert!(!view.is_cleared(&[6, 3], 4), "a judge that has taught the version is its author too");
}

#[test]
fn verdicts_outlast_newcomers_a_resignation_and_a_rotation_but_not_a_removal() {
    let mut bank = fleet(4);
    clear(&mut bank, 3, 1);
    clear(&mut bank, 2, 1);
    for newcomer in 5..12 {
        bank.invite(newcomer, |_| {});
        bank.join(newcomer, newcomer);
        // Its clock is far behind.
        let rank = View::of(&bank.0).judges.next_rank(0);
        volunteer(&mut bank, newcomer, rank);
    }
    bank.say(3, JudgeClaim::Resign.to_claim());
    bank.rotate(2, 20);
    let view = View::of(&bank.0);
    assert_eq!((view.panel(4), view.is_cleared(&[4], 1)), (vec![20, 1, 0], true));

    bank.change(|roster| roster.remove(&id(3), "", |_| u64::MAX, None));
    assert!(!View::of(&bank.0).is_cleared(&[4], 1));
}

#[test]
fn keys_of_one_invitation_and_uninvited_keys_cannot_clear_their_own_code() {
    let mut bank = fleet(3);
    for further in 4..8 {
        bank.join(further, 3);
    }
    for key in 4..12 {
        volunteer(&mut bank, key, 200 + u64::from(key));
        clear(&mut bank, key, 1);
    }
    let view = View::of(&bank.0);
    assert_eq!(view.panel(7), [2, 1, 0]);
    assert!((0..12).all(|author| !view.is_cleared(&[author], 1)));
}

#[test]
fn each_member_waits_for_the_judges_that_may_still_answer() {
    let view = View::of(&fleet(6).0);
    let seconds = |version: &Version, unreachable: &[u32]| {
        let is_reachable = |key: &AuthorId| unreachable.iter().all(|member| id(*member) != *key);
        [5, 4, 3, 0].map(|me| view.judges.wait_ms(&id(me), version, is_reachable).map(|ms| ms / 1000))
    };
    let new = view.version(&[6], 1);
    let needed = Version { is_needed: true, ..new.clone() };
    assert_eq!(seconds(&new, &[]), [Some(1), Some(1), Some(60), None]);
    assert_eq!(seconds(&needed, &[]), [Some(1), Some(1), Some(60), Some(120)]);
    assert_eq!(seconds(&needed, &[5]), [Some(1), Some(1), Some(1), Some(120)]);
    assert_eq!(seconds(&needed, &[5, 4])[3], Some(1));
    assert_eq!(seconds(&Version { written_ms: Some(0), ..new }, &[]), [None; 4]);
    assert_eq!(seconds(&Version { written_ms: Some(0), ..needed.clone() }, &[]), [Some(1); 4]);
    assert_eq!(seconds(&Version { verdicts: [id(5), id(3)].into(), ..needed }, &[]), [None; 4]);
}

#[derive(Debug, Clone)]
enum Act {
    Volunteer(u64),
    Resign,
    Clear(u8),
    Rotate,
}

const MEMBERS: u32 = 7;
const VERSIONS: u8 = 12;

fn acts() -> impl Strategy<Value = Vec<(u32, Act)>> {
    let act = prop_oneof![
        3 => (0..6_u64).prop_map(Act::Volunteer),
        1 => Just(Act::Resign),
        12 => (0..VERSIONS).prop_map(Act::Clear),
        1 => Just(Act::Rotate),
    ];
    prop::collection::vec((0..MEMBERS, act), 0..90)
}

fn play(acts: impl IntoIterator<Item = (u32, Act)>) -> History {
    let mut bank = History::with_members(1..MEMBERS);
    let mut keys = Vec::from_iter(0..MEMBERS);
    for (member, act) in acts {
        let key = &mut keys[member as usize];
        match act {
            Act::Volunteer(rank) => volunteer(&mut bank, *key, rank),
            Act::Resign => _ = bank.say(*key, JudgeClaim::Resign.to_claim()),
            Act::Clear(version) => clear(&mut bank, *key, version),
            Act::Rotate => {
                bank.rotate(*key, *key + MEMBERS);
                *key += MEMBERS;
            }
        }
    }
    bank
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, rng_seed: RngSeed::Fixed(27), ..ProptestConfig::default() })]

    #[test]
    fn equal_records_clear_the_same_versions(
        (records, shuffled) in acts().prop_map(|acts| play(acts).0).prop_flat_map(|records| {
            (Just(records.clone()), Just([&records[..], &records[..]].concat()).prop_shuffle())
        })
    ) {
        let (one, other) = (View::of(&records), View::of(&shuffled));
        prop_assert_eq!(&one.judges, &other.judges);
        for (author, version) in (0..MEMBERS).flat_map(|author| (0..VERSIONS).map(move |version| (author, version))) {
            prop_assert_eq!(one.is_cleared(&[author], version), other.is_cleared(&[author], version));
        }
    }

    /// The two sign anything, with any rank and any of their keys, about every version. The others clear nothing.
    #[test]
    fn an_author_and_an_accomplice_clear_none_of_many_versions(acts in acts(), author in 0..MEMBERS, accomplice in 0..MEMBERS) {
        let is_played = |(member, act): &(u32, Act)| [author, accomplice].contains(member) || !matches!(act, Act::Clear(_));
        let all_versions = (0..VERSIONS).flat_map(|version| [author, accomplice].map(|by| (by, Act::Clear(version))));
        let view = View::of(&play(all_versions.clone().chain(acts).chain(all_versions).filter(is_played)).0);
        for version in 0..VERSIONS {
            prop_assert!(!view.is_cleared(&[author], version) && !view.is_cleared(&[author, accomplice], version));
        }
    }

    #[test]
    fn merges_side_by_side_end_in_one_version_after_few_rounds(
        size in 2..1000_usize,
        share in 1..=100_u8,
        fan_in in MIN_FAN_IN..=MAX_FAN_IN,
        seed: u64,
    ) {
        let hash = |n: usize| *blake3::hash(&[seed.to_le_bytes(), (n as u64).to_le_bytes()].concat()).as_bytes();
        let members = BTreeSet::from_iter((0..size).map(|n| AuthorId(hash(n))));
        let authors = BTreeSet::from_iter(members.iter().copied().filter(|member| member.0[31] % 100 < share));
        let tree = MergeTree::new(&members, &authors, fan_in);
        let mut current = authors.clone();
        let mut rounds = 0;
        while current.len() > 1 {
            let rivals = |group: &BTreeSet<AuthorId>| Vec::from_iter(group.intersection(&current).copied());
            let groups = tree.due(&mut |group| Some(rivals(group)).filter(|rivals| rivals.len() > 1));
            prop_assert!(!groups.is_empty());
            for group in groups {
                prop_assert!(group.len() <= fan_in);
                for merged in &group[1..] {
                    prop_assert!(current.remove(merged), "two groups overlap");
                }
            }
            rounds += 1;
        }
        prop_assert!(rounds <= authors.len().max(1).ilog2() + 1, "{rounds} rounds for {} authors", authors.len());
    }
}

#[test]
fn the_first_author_merges_and_the_others_step_in_one_by_one() {
    let keys = |numbers: &[u8]| BTreeSet::from_iter(numbers.iter().map(|n| AuthorId([*n; 32])));
    let seconds = |reachable: &[u8]| {
        [3, 4, 5, 1].map(|me| merge_wait_ms(&AuthorId([me; 32]), &keys(&[3, 4]), &keys(reachable), 0) / 1000)
    };
    assert_eq!(seconds(&[1, 3, 4, 5]), [2, 602, 1202, 1802]);
    assert_eq!(seconds(&[1, 5]), [2, 22, 42, 642]);
}

//! No single member, and no crowd of guests, decides against the others' evidence.

use std::ops::Range;

use super::*;

const LIAR: u32 = 9;
const GUESTS: Range<u32> = 100..140;

fn praise(runs: u32) -> LessonResults {
    trial((runs, runs), (0, runs))
}

fn blame(runs: u32) -> LessonResults {
    trial((0, runs), (runs, runs))
}

fn helpful() -> LessonResults {
    trial((18, 20), (4, 10))
}

fn harmful() -> LessonResults {
    trial((2, 10), (16, 20))
}

fn neutral() -> LessonResults {
    trial((10, 20), (5, 10))
}

/// Banks in which keys 1 to 9 have a voice each, share an invitation, or are guests.
fn banks() -> [History; 3] {
    let mut team = History::default();
    team.invite(1, |_| {});
    for key in 1..=LIAR {
        team.join(key, 1);
    }
    [History::with_members(1..=LIAR), team, History::default()]
}

#[test]
fn several_members_overrule_a_liar_whatever_its_counts() {
    for runs in [8, 40, 100_000] {
        for (truth, lie, expected) in [
            (helpful(), blame(runs), Finding::Helps),
            (harmful(), praise(runs), Finding::Hurts),
            (harmful(), trial((runs / 2, runs), (runs / 2, runs)), Finding::Hurts),
            (neutral(), blame(runs), Finding::Undecided),
            (neutral(), praise(runs), Finding::Undecided),
        ] {
            for mut bank in banks() {
                bank.report([OWNER], &trial((1, 1), NONE)).report(1..=3, &truth);
                assert_eq!(bank.report([LIAR], &lie).finding(), expected, "{runs} runs");
            }
        }
    }
}

#[test]
fn one_member_against_another_decides_nothing() {
    for (truth, lie) in [(helpful(), blame(1_000)), (harmful(), praise(1_000))] {
        for mut bank in banks() {
            assert_eq!(bank.report([1], &truth).report([LIAR], &lie).finding(), Finding::Contested);
        }
    }
}

#[test]
fn an_invented_trial_does_not_count_against_runs_outside_trials() {
    for (seen, lie) in [((19, 20), blame(1_000)), ((1, 20), praise(1_000))] {
        let mut truth = LessonResults::default();
        count(&mut truth, Arm::Observed, seen);
        for mut bank in banks() {
            assert_eq!(bank.report([1], &truth).report([LIAR], &lie).finding(), Finding::Undecided);
        }
    }
}

#[test]
fn an_invented_decline_does_not_count() {
    let lie = phases(&[((1_000, 1_000), (0, 32)), ((0, 32), (32, 32))]);
    for mut bank in banks() {
        assert_eq!(bank.report(1..=3, &helpful()).report([LIAR], &lie).finding(), Finding::Helps);
    }
}

#[test]
fn an_invented_rise_does_not_hide_a_decline() {
    let truth = phases(&[((8, 8), (1, 2)), ((2, 4), (1, 2))]);
    let lie = phases(&[((0, 1_000), NONE), ((32, 32), NONE)]);
    for mut bank in banks() {
        assert_eq!(bank.report(1..LIAR, &truth).report([LIAR], &lie).finding(), Finding::Declined);
    }
}

#[test]
fn a_crowd_of_guests_never_overrules_a_member() {
    for (truth, lie, in_public, in_private) in [
        (helpful(), blame(100), Finding::Helps, Finding::Contested),
        (harmful(), praise(100), Finding::Hurts, Finding::Contested),
        (neutral(), blame(100), Finding::Undecided, Finding::Undecided),
        (neutral(), praise(100), Finding::Undecided, Finding::Undecided),
    ] {
        let mut bank = History::with_members([1]);
        let alone = bank.report([1], &truth).evaluate(true);
        bank.report(GUESTS, &lie);
        assert_eq!((bank.evaluate(true).finding, bank.finding()), (in_public, in_private));
        assert_eq!(bank.evaluate(true), alone);
        assert_eq!(bank.shown(), (alone.with.passed, alone.with.runs));
    }
}

#[test]
fn guests_of_a_public_bank_only_confirm_a_members_trial() {
    for (own, expected) in [
        (trial(NONE, NONE), Finding::Untried),
        (trial((0, 1), (1, 1)), Finding::Undecided),
        (trial((4, 10), (6, 10)), Finding::Hurts),
    ] {
        let mut bank = History::default();
        assert_eq!(bank.report([OWNER], &own).report(GUESTS, &harmful()).evaluate(true).finding, expected);
    }
}

#[test]
fn a_members_own_guests_do_not_confirm_its_lie() {
    for is_public in [false, true] {
        let mut bank = History::with_members([1, LIAR]);
        bank.report([1], &helpful()).report([LIAR], &blame(1_000)).report(GUESTS, &blame(1_000));
        assert!(!bank.evaluate(is_public).finding.is_bad());
    }
}

#[test]
fn a_liars_counts_are_shown_apart() {
    for runs in [12, 25, 100_000] {
        for mut bank in banks() {
            bank.report(1..=3, &helpful()).report([LIAR], &blame(runs));
            assert_eq!(bank.shown(), (54, 60), "{runs} runs");
            assert_eq!(bank.evaluate(false).outlier.map(|(with, _)| with.runs), Some(runs.into()));
        }
    }
    let mut bank = History::with_members([1, LIAR]);
    assert_eq!(bank.report([1], &trial((2, 4), NONE)).report([LIAR], &praise(10_000)).shown(), (2, 4));
}

#[test]
fn a_small_liar_does_not_push_a_more_trusted_site_out_of_the_counts() {
    for (site, liar) in [(OWNER, 1), (1, GUESTS.start)] {
        let mut bank = History::with_members([1]);
        bank.report([site], &trial((90, 100), NONE)).report([liar], &trial((0, 10), NONE));
        assert_eq!(bank.shown(), (90, 100));
    }
}

#[test]
fn the_largest_counts_change_nothing_for_the_others() {
    let all_passed = (u32::MAX, u32::MAX, u32::MAX);
    let all_failed = (u32::MAX, 0_u32, 0_u32);
    let entry = (lesson(1), u32::MAX, all_failed, all_failed, all_passed, Vec::<[u8; 32]>::new());
    let claim = Extension::new(5, false, canonical::encode(&vec![entry])).to_claim();
    let mut bank = History::with_members(1..=3);
    let before = bank.report(1..=3, &helpful()).evaluate(false);
    for guest in GUESTS {
        bank.say(guest, claim.clone());
    }
    let after = bank.evaluate(false);
    assert_eq!((after.finding, after.lead, after.with), (Finding::Helps, before.lead, before.with));
    assert_eq!(after.outlier.map(|(with, _)| with.runs), Some(GUESTS.len() as u64 * u64::from(u32::MAX)));
}

//! Whose votes count, and how much.

use folklore_protocol::{
    Assessment, Basis, Claim, Credibility, Policy, State,
    Verdict::{Helped, Hurt},
    Viewer,
};

use crate::fixture::*;

const ME: u32 = 99;

fn assess(bank: &History, n: u8) -> Assessment {
    bank.tally().assess(&lesson(n), &Viewer::new(id(ME))).unwrap()
}

#[test]
fn a_teacher_gains_nothing_from_its_own_keys() {
    let mut bank = History::with_members([1, 2]);
    bank.say(1, taught(1));
    let before = assess(&bank, 1);
    bank.join(10, 1);
    bank.say(1, rated(1, Helped));
    bank.rotate(1, 11);
    for key in [10, 11, 12] {
        bank.say(key, rated(1, Helped));
        bank.say(key, Claim::Endorsed { lesson_id: lesson(1) });
    }
    bank.say(13, taught(1));
    assert_eq!((assess(&bank, 1).state, assess(&bank, 1).weight), (State::Unproven, before.weight));
    bank.say(2, rated(1, Helped));
    assert_eq!(assess(&bank, 1).state, State::Trusted);
}

#[test]
fn unvouched_keys_never_outvote_a_member() {
    let mut bank = History::with_members([1]);
    bank.say(1, taught(1));
    bank.say(100, taught(2));
    for key in 101..150 {
        bank.say(key, rated(1, Hurt));
        bank.say(key, Claim::Disputed { lesson_id: lesson(1), reason: String::new() });
        bank.say(key, rated(2, Helped));
    }
    let (good, poison) = (assess(&bank, 1), assess(&bank, 2));
    assert!(good.weight > poison.weight && good.needs_review);
    assert_eq!((good.injectable(true), poison.injectable(true), poison.injectable(false)), (true, false, true));
    bank.say(150, rated(2, Hurt));
    assert_eq!(assess(&bank, 2).state, State::Disputed);
}

#[test]
fn own_experience_outweighs_curators_who_outweigh_members() {
    let mut bank = History::with_members(1..5);
    bank.say(1, taught(1));
    let mut after = |by, claim| {
        bank.say(by, claim);
        (assess(&bank, 1).state, assess(&bank, 1).basis)
    };
    for member in 2..5 {
        assert_eq!(after(member, rated(1, Hurt)), (State::Disputed, Basis::Members));
    }
    assert_eq!(after(OWNER, Claim::Endorsed { lesson_id: lesson(1) }), (State::Trusted, Basis::Curator));
    assert_eq!(after(ME, rated(1, Hurt)), (State::Disputed, Basis::OwnExperience));
}

#[test]
fn under_review_only_a_curator_makes_a_lesson_visible() {
    let mut bank = History::with_members(1..4);
    bank.say(OWNER, Claim::Policy(Policy { endorsed_only: true, curators: vec![id(3)], ..Policy::default() }));
    bank.say(1, taught(1));
    for (endorser, expected) in [(2, (State::Quarantined, true)), (3, (State::Trusted, false))] {
        bank.say(endorser, Claim::Endorsed { lesson_id: lesson(1) });
        assert_eq!((assess(&bank, 1).state, assess(&bank, 1).needs_review), expected);
    }
}

#[test]
fn members_that_misled_this_node_twice_no_longer_back_a_lesson() {
    let (mut bank, mut credibility) = (History::with_members([1, 2]), Credibility::default());
    for n in 1..=3 {
        bank.say(1, taught(n));
        bank.say(2, rated(n, Helped));
    }
    for (n, verdict, injectable) in [(1, Hurt, true), (2, Hurt, false), (2, Helped, true)] {
        bank.say(ME, rated(n, verdict));
        credibility.update(lesson(n), &assess(&bank, n));
        let (distrusted, mut viewer) = (credibility.distrusted(), Viewer::new(id(ME)));
        viewer.distrusted = &distrusted;
        assert_eq!(bank.tally().assess(&lesson(3), &viewer).unwrap().injectable(false), injectable);
    }
}

#[test]
fn three_witnesses_who_agree_with_this_node_expose_a_teacher_that_it_never_tried() {
    for (witnesses, failed_lessons, is_exposed) in [(3, 2, true), (2, 2, false), (3, 1, false)] {
        let (mut bank, mut credibility) = (History::with_members(1..=4), Credibility::default());
        bank.say(OWNER, taught(0));
        // The teacher, member 4, also praises the good lesson.
        for voter in (1..=witnesses).chain([4, ME]) {
            bank.say(voter, rated(0, Helped));
        }
        for n in 1..=failed_lessons {
            bank.say(4, taught(n));
            for accuser in 1..=3 {
                bank.say(accuser, rated(n, Hurt));
            }
        }
        (0..=failed_lessons).for_each(|n| credibility.update(lesson(n), &assess(&bank, n)));
        let teacher = bank.roster().role(&id(4)).voice;
        assert_eq!(credibility.distrusted(), is_exposed.then_some(teacher).into_iter().collect());
    }
}

#[test]
fn copying_good_lessons_does_not_make_up_for_bad_ones() {
    let (mut bank, mut credibility) = (History::with_members([1, 2]), Credibility::default());
    for n in 0..7 {
        bank.say(2, taught(n));
        if n < 5 {
            bank.say(1, taught(n));
        }
        bank.say(ME, rated(n, if n < 5 { Helped } else { Hurt }));
        credibility.update(lesson(n), &assess(&bank, n));
    }
    assert_eq!(credibility.distrusted(), [bank.roster().role(&id(2)).voice].into());
}

#[test]
fn a_curators_dispute_outweighs_an_earlier_good_experience() {
    let mut bank = History::with_members([1]);
    bank.say(1, taught(1));
    bank.say(ME, rated(1, Helped));
    bank.say(OWNER, Claim::Disputed { lesson_id: lesson(1), reason: String::new() });
    assert_eq!((assess(&bank, 1).state, assess(&bank, 1).basis), (State::Disputed, Basis::Curator));
}

#[test]
fn a_replacement_needs_a_member_in_a_public_bank_and_a_curator_under_review() {
    const GUEST: u32 = 50;
    for (by, is_public, endorsed_only, is_replaced) in [
        (GUEST, false, false, true),
        (GUEST, true, false, false),
        (2, true, false, true),
        (2, false, true, false),
        (OWNER, true, true, true),
    ] {
        let mut bank = History::with_members([1, 2]);
        bank.say(OWNER, Claim::Policy(Policy { endorsed_only, ..Policy::default() }));
        bank.say(1, taught(1));
        bank.say(by, Claim::replacement(lesson(1), lesson(2)));
        let mut viewer = Viewer::new(id(ME));
        viewer.is_public = is_public;
        let assessment = bank.tally().assess(&lesson(1), &viewer).unwrap();
        assert_eq!(assessment.basis == Basis::Replaced, is_replaced, "{by} {is_public} {endorsed_only}");
        // Released nodes still want the text of a lesson that a mere member has replaced.
        assert_eq!(assessment.disclosure == folklore_protocol::Disclosure::Shared, by != OWNER);
    }
}

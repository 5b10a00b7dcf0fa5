//! Who can have a lesson's body withheld or erased.

use folklore_protocol::{
    Claim,
    Disclosure::{self, Erased, Shared, Withheld},
    Policy, Tally, Viewer,
};

use crate::fixture::*;

const ME: u32 = 99;

/// The disclosure of lesson 1 on a node. It must not depend on the order of arrival.
#[track_caller]
fn seen_by(bank: &History, viewer: u32) -> Disclosure {
    let mut reversed = Tally::new(id(OWNER));
    bank.0.iter().rev().for_each(|record| reversed.apply(record));
    let of = |tally: Tally| tally.assess(&lesson(1), &Viewer::new(id(viewer))).unwrap().disclosure;
    let disclosure = of(bank.tally());
    assert_eq!(of(reversed), disclosure);
    disclosure
}

#[track_caller]
fn after(bank: &mut History, by: u32, claim: Claim) -> Disclosure {
    bank.say(by, claim);
    seen_by(bank, ME)
}

fn erase() -> Claim {
    Claim::erasure(lesson(1))
}

fn curators(keys: &[u32]) -> Claim {
    Claim::Policy(Policy { curators: keys.iter().copied().map(id).collect(), ..Policy::default() })
}

#[test]
fn an_erasure_stands_until_the_lesson_is_taught_again() {
    let bank = &mut History::default();
    assert_eq!(after(bank, 1, taught(1)), Shared);
    assert_eq!(after(bank, 1, withdrawn(1)), Withheld);
    assert_eq!(after(bank, 1, erase()), Erased);
    assert_eq!(after(bank, 1, withdrawn(1)), Erased);
    assert_eq!(after(bank, 1, taught(1)), Shared);
    assert_eq!(after(bank, 1, withdrawn(1)), Withheld);
}

#[test]
fn a_member_that_never_taught_the_lesson_cannot_erase_it() {
    let bank = &mut History::with_members([1, 2]);
    bank.say(1, taught(1));
    assert_eq!(after(bank, 2, erase()), Shared);
    assert_eq!(after(bank, 1, withdrawn(1)), Withheld);
}

#[test]
fn an_author_cannot_erase_what_another_still_teaches() {
    let bank = &mut History::with_members([1, 2]);
    bank.say(1, taught(1));
    bank.say(2, taught(1));
    assert_eq!(after(bank, 2, erase()), Shared);
    assert_eq!(after(bank, 1, withdrawn(1)), Erased);
    assert_eq!(after(bank, 3, taught(1)), Shared);
}

#[test]
fn an_author_erases_with_its_new_key() {
    let bank = &mut History::with_members([1]);
    bank.say(1, taught(1));
    bank.rotate(1, 11);
    assert_eq!(after(bank, 11, erase()), Erased);
}

#[test]
fn a_curators_erasure_overrules_the_authors_while_it_is_listed() {
    let bank = &mut History::with_members([1, 2]);
    bank.say(1, taught(1));
    bank.say(OWNER, curators(&[2]));
    assert_eq!(after(bank, 2, erase()), Erased);
    assert_eq!((after(bank, 1, taught(1)), seen_by(bank, 1)), (Erased, Erased));
    assert_eq!(after(bank, OWNER, curators(&[])), Shared);
    assert_eq!(after(bank, OWNER, erase()), Erased);
}

#[test]
fn removing_a_curator_voids_only_the_erasures_that_the_owner_does_not_keep() {
    for (keep_through, expected) in [(u64::MAX, Erased), (0, Shared)] {
        let bank = &mut History::with_members([1, 2]);
        bank.say(1, taught(1));
        bank.say(OWNER, curators(&[2]));
        bank.say(2, erase());
        bank.change(|roster| roster.remove(&id(2), "", |_| keep_through, None));
        assert_eq!(seen_by(bank, ME), expected);
    }
}

#[test]
fn an_author_keeps_its_lesson_while_it_may_not_write() {
    let bank = &mut History::with_members([1, 2]);
    bank.say(1, taught(1));
    bank.change(|roster| roster.remove(&id(1), "", |_| 0, None));
    bank.say(2, taught(1));
    assert_eq!((after(bank, 2, erase()), seen_by(bank, 1)), (Erased, Shared));
}

//! Versions that go with their runs, and erasure.

use folklore_protocol::{Basis, Disclosure};

use super::*;

#[test]
fn a_loss_takes_writers_descendants_and_copies_and_the_parent_returns() {
    for (loss, disclosure) in [(Loss::Undone, Disclosure::Withheld), (Loss::Erased, Disclosure::Erased)] {
        let mut bank = team();
        bank.writer(NORTH, [write(2, &[1])]);
        bank.writer(SOUTH, [write(3, &[2])]);
        bank.writer(SOUTH, [write(4, &[3])]);
        bank.person(SOUTH, [restore(5, 3), undo(4)]);
        bank.writer(NORTH, [lose(2, loss)]);
        assert_eq!(bank.current(), [1]);
        let site = bank.site(false);
        assert_eq!(numbers(site.rulebook.with_derived(&[lesson(2)].into())), [2, 3, 4, 5]);
        for version in 2..=5 {
            let assessment = site.assess(&lesson(version));
            assert_eq!((assessment.basis, assessment.disclosure), (Basis::Lost, disclosure), "{version}");
        }
    }
}

#[test]
fn a_loss_stops_at_a_persons_version() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[1])]);
    bank.person(SOUTH, [write(3, &[2])]);
    bank.writer(SOUTH, [write(4, &[3])]);
    bank.writer(NORTH, [lose(2, Loss::Erased)]);
    assert_eq!(bank.current(), [4]);
    assert_eq!([2, 3].map(|version| bank.status(version).is_erased), [true, false]);
}

#[test]
fn a_loss_does_not_bring_back_a_removed_rule() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[1])]);
    bank.person(OWNER, [remove(2)]);
    bank.writer(NORTH, [lose(2, Loss::Undone)]);
    assert_eq!(bank.current(), [0; 0]);
}

#[test]
fn a_version_that_a_second_site_wrote_from_sound_runs_survives() {
    for first in [NORTH, OWNER] {
        let mut bank = team();
        bank.writer(first, [write(2, &[1])]);
        bank.writer(SOUTH, [write(2, &[1])]);
        bank.writer(first, [lose(2, Loss::Undone)]);
        assert_eq!(bank.current(), [2], "lost by {first}");
        bank.writer(SOUTH, [lose(2, Loss::Undone)]);
        assert_eq!(bank.current(), [1], "lost by {first}");
    }
}

#[test]
fn an_author_who_has_lost_a_version_does_not_block_its_removal() {
    let mut bank = team();
    bank.writer(SOUTH, [write(1, &[])]);
    bank.person(SOUTH, [remove(1)]);
    assert_eq!(bank.current(), [1]);
    bank.writer(NORTH, [lose(1, Loss::Undone)]);
    assert_eq!(bank.current(), [0; 0]);
}

#[test]
fn writing_a_version_again_takes_back_its_loss() {
    let mut bank = team();
    bank.writer(NORTH, [lose(1, Loss::Undone)]);
    bank.writer(NORTH, [write(1, &[])]);
    assert_eq!(bank.current(), [1]);
}

#[test]
fn a_decision_about_a_lost_version_holds_for_the_one_that_follows_it() {
    let mut bank = team();
    bank.writer(NORTH, [lose(1, Loss::Undone)]);
    let relearned =
        Change::Write { rule: RuleId(lesson(1)), version: lesson(2), parents: vec![], follows: lessons(&[1]) };
    bank.writer(NORTH, [relearned]);
    assert_eq!(bank.current(), [2], "it does not inherit the loss");
    assert_eq!(numbers(bank.site(false).rulebook.followers(&[lesson(1)].into())), [2]);
    bank.person(OWNER, [remove(1)]);
    assert_eq!(bank.current(), [0; 0]);
    assert!(bank.status(2).is_overruled);
}

#[test]
fn what_is_learned_again_of_an_overruled_version_stays_until_a_person_removes_that() {
    let mut bank = team();
    bank.person(OWNER, [write(2, &[1])]);
    bank.writer(NORTH, [write(3, &[1])]);
    let relearned =
        Change::Write { rule: RuleId(lesson(1)), version: lesson(4), parents: lessons(&[2]), follows: lessons(&[3]) };
    bank.writer(NORTH, [relearned]);
    assert_eq!(bank.current(), [4]);
    bank.writer(NORTH, [lose(3, Loss::Undone)]);
    assert_eq!(bank.current(), [4], "a later loss changes nothing");
    assert_eq!(bank.site(false).rulebook.to_follow(lessons(&[1, 2, 3])), [lesson(3)]);
    bank.person(OWNER, [remove(3)]);
    assert_eq!(bank.current(), [2]);
}

#[test]
fn an_undone_branch_does_not_hide_the_version_before_a_lost_copy() {
    let mut bank = team();
    bank.writer(SOUTH, [write(2, &[1])]);
    bank.writer(NORTH, [write(3, &[1])]);
    bank.writer(NORTH, [write(4, &[2, 3])]);
    bank.person(OWNER, [restore(5, 2), undo(4)]);
    assert_eq!(bank.current(), [5]);
    bank.writer(SOUTH, [lose(2, Loss::Erased)]);
    assert_eq!(bank.current(), [1]);
}

#[test]
fn an_erasure_takes_copies_but_no_rewrites() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[1])]);
    bank.person(SOUTH, [restore(3, 1), undo(2)]);
    bank.person(NORTH, [erase(1)]);
    assert_eq!(bank.current(), [0; 0]);
    assert_eq!([1, 2, 3].map(|version| bank.status(version).is_erased), [true, false, true]);
}

#[test]
fn a_copy_stays_erased_when_it_is_removed() {
    let mut bank = team();
    bank.person(SOUTH, [restore(2, 1)]);
    bank.person(NORTH, [erase(1)]);
    bank.person(SOUTH, [remove(2)]);
    assert!(bank.site(false).rulebook.status(&lesson(2)).unwrap().is_erased);
}

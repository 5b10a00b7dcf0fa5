//! Concurrent changes of writers and people.

use folklore_protocol::{Basis, Disclosure, rulebook::VersionEnd};

use super::*;

#[test]
fn a_rewrite_replaces_its_parent_whose_text_stays_shared() {
    let mut bank = team();
    bank.writer(SOUTH, [write(2, &[1])]);
    assert_eq!(bank.current(), [2]);
    assert!(bank.status(1).may_return());
    assert_eq!(bank.site(false).assess(&lesson(1)).disclosure, Disclosure::Shared);
}

#[test]
fn an_edit_beats_a_concurrent_writer_and_what_writers_build_on_that() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[1])]);
    bank.writer(NORTH, [write(3, &[2])]);
    bank.person(SOUTH, [write(4, &[1])]);
    assert_eq!(bank.current(), [4]);
    let overruled = bank.site(false).assess(&lesson(3));
    assert_eq!((overruled.basis, overruled.disclosure), (Basis::Overruled, Disclosure::Withheld));

    bank.writer(NORTH, [write(5, &[4])]);
    assert_eq!(bank.current(), [5], "a writer who knows of the edit may build on it");
}

#[test]
fn an_edit_beats_a_writer_who_branched_off_earlier() {
    let mut bank = team();
    bank.writer(SOUTH, [write(2, &[1])]);
    bank.person(SOUTH, [write(3, &[2])]);
    bank.writer(NORTH, [write(4, &[1])]);
    assert_eq!(bank.current(), [3]);
}

#[test]
fn an_edit_beats_a_concurrent_retirement() {
    let mut bank = team();
    bank.writer(NORTH, [remove(1)]);
    assert_eq!(bank.current(), [0; 0]);
    bank.person(SOUTH, [write(2, &[1])]);
    assert_eq!(bank.current(), [2]);
}

#[test]
fn a_removal_beats_a_concurrent_writer_and_no_earlier_version_returns() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[1])]);
    bank.writer(SOUTH, [write(3, &[2])]);
    bank.revise(OWNER, &Revision { reason: Some(lesson(9)), ..Revision::new(Maker::Person, vec![remove(2)]) });
    assert_eq!(bank.current(), [0; 0]);
    assert!(bank.status(3).is_overruled);
    let decided = bank.site(false).rulebook.decision(&lesson(2)).unwrap();
    assert_eq!((decided.record.author(), decided.reason), (id(OWNER), Some(lesson(9))));
}

#[test]
fn teaching_a_version_again_takes_back_only_that_members_removal() {
    let mut bank = team();
    bank.person(OWNER, [remove(1)]);
    bank.say(NORTH, taught(1));
    assert_eq!(bank.current(), [0; 0]);
    bank.say(OWNER, taught(1));
    assert_eq!(bank.current(), [1]);
}

#[test]
fn a_rollback_beats_concurrent_writers() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[1])]);
    bank.writer(NORTH, [write(3, &[2])]);
    bank.person(SOUTH, [restore(4, 1), undo(3)]);
    bank.writer(NORTH, [write(5, &[3])]);
    bank.writer(OWNER, [write(6, &[1])]);
    assert_eq!(bank.current(), [4]);
    assert_eq!([2, 3].map(|version| bank.status(version).ending), [Some(VersionEnd::Undone); 2]);
    let [rollback] = bank.site(false).rulebook.rollbacks().try_into().unwrap();
    assert_eq!([rollback.originals, rollback.kept, rollback.undone].map(numbers), [&[1][..], &[1], &[2, 3, 5, 6]]);
}

#[test]
fn a_rollback_of_a_merge_restores_both_parts() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[])]);
    bank.writer(NORTH, [write(3, &[1, 2])]);
    bank.person(SOUTH, [restore(4, 1), restore(5, 2), undo(3)]);
    assert_eq!(bank.current(), [4, 5]);
}

#[test]
fn an_overruled_merge_gives_its_other_part_back() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[])]);
    bank.writer(NORTH, [write(3, &[1, 2])]);
    assert_eq!(bank.current(), [3]);
    bank.person(OWNER, [remove(1)]);
    assert_eq!(bank.current(), [2]);
}

#[test]
fn concurrent_versions_of_two_writers_or_two_people_stay_current_until_a_merge() {
    for maker in [Maker::Writer, Maker::Person] {
        let mut bank = team();
        bank.revise(NORTH, &Revision::new(maker, vec![write(2, &[1])]));
        bank.revise(SOUTH, &Revision::new(maker, vec![write(3, &[1])]));
        assert_eq!(bank.current(), [2, 3], "{maker:?}");
        bank.revise(SOUTH, &Revision::new(maker, vec![write(4, &[2, 3])]));
        assert_eq!(bank.current(), [4], "{maker:?}");
    }
}

#[test]
fn an_edit_survives_a_concurrent_removal() {
    let mut bank = team();
    bank.person(OWNER, [remove(1)]);
    bank.person(SOUTH, [write(2, &[1])]);
    assert_eq!(bank.current(), [2]);
}

#[test]
fn a_branch_that_the_person_has_seen_stays_in_use() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[1])]);
    bank.writer(SOUTH, [write(3, &[1])]);
    bank.revise(OWNER, &Revision { seen: lessons(&[3]), ..Revision::new(Maker::Person, vec![remove(2)]) });
    bank.writer(SOUTH, [write(4, &[3])]);
    assert_eq!(bank.current(), [4]);
}

#[test]
fn a_rejection_returns_the_parent_and_overrules_what_writers_have_built_on_it() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[1])]);
    bank.writer(NORTH, [write(3, &[2])]);
    bank.person(OWNER, [reject(2)]);
    assert_eq!(bank.current(), [1]);
    bank.writer(NORTH, [write(4, &[1])]);
    assert_eq!(bank.current(), [4]);
}

#[test]
fn a_cycle_is_folded_alike_in_every_order() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[3]), write(5, &[5])]);
    bank.writer(SOUTH, [write(3, &[2])]);
    assert_eq!(bank.current(), [1]);
    bank.person(OWNER, [restore(4, 2), undo(3)]);
    assert_eq!(bank.current(), [1, 4]);
    bank.writer(SOUTH, [lose(3, Loss::Undone)]);
    assert_eq!(bank.current(), [1]);
}

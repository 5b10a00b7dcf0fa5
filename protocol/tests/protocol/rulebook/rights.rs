//! Whose changes count: roles, approval, removed members and rotated keys.

use folklore_protocol::{Disclosure, rulebook::VersionEnd};

use super::*;

/// Is no member of a [`team`], so in a public bank it may not replace the lessons of others.
const STRANGER: u32 = 9;

#[test]
fn a_member_cannot_end_anothers_lesson_by_claiming_to_have_written_it() {
    for ending in [lose(2, Loss::Undone), lose(2, Loss::Erased), erase(2), remove(2), reject(2)] {
        for has_revision in [true, false] {
            let mut bank = team();
            if has_revision {
                bank.writer(NORTH, [write(2, &[])]);
            } else {
                bank.say(NORTH, taught(2));
            }
            bank.person(SOUTH, [write(2, &[])]);
            bank.person(SOUTH, [ending.clone()]);
            assert_eq!(bank.current(), [1, 2], "{ending:?}");
            assert_eq!(bank.site(false).assess(&lesson(2)).disclosure, Disclosure::Shared, "{ending:?}");
        }
    }
}

#[test]
fn a_member_cannot_lose_anothers_lesson_by_claiming_it_as_a_descendant() {
    let mut bank = team();
    bank.writer(SOUTH, [write(2, &[]), write(1, &[2])]);
    bank.writer(SOUTH, [lose(2, Loss::Erased)]);
    assert_eq!(bank.current(), [1]);
}

#[test]
fn a_stranger_cannot_overrule_writers_by_removing_its_own_version() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[1])]);
    bank.person(STRANGER, [write(3, &[1])]);
    assert_eq!(numbers(bank.site(true).not_withdrawn()), [2, 3]);
    bank.person(STRANGER, [remove(3)]);
    assert_eq!(numbers(bank.site(true).not_withdrawn()), [2]);
}

#[test]
fn a_stranger_cannot_bring_back_an_overruled_version() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[1])]);
    bank.person(OWNER, [remove(1)]);
    bank.revise(STRANGER, &Revision { seen: lessons(&[2]), ..Revision::new(Maker::Person, vec![remove(1)]) });
    assert_eq!(numbers(bank.site(true).not_withdrawn()), [0; 0]);
}

#[test]
fn a_rollback_spares_the_parents_that_a_stranger_has_named() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[1]), write(3, &[])]);
    bank.writer(STRANGER, [write(2, &[3])]);
    bank.person(OWNER, [restore(4, 1), undo(2)]);
    assert_eq!(numbers(bank.site(true).not_withdrawn()), [3, 4]);
}

#[test]
fn an_approval_brings_back_an_overruled_version_until_it_is_undone() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[1])]);
    bank.person(SOUTH, [write(3, &[1])]);
    bank.say(NORTH, approval(lesson(2)));
    assert_eq!(bank.current(), [3], "only a curator approves");
    let approved = bank.say(OWNER, approval(lesson(2)));
    assert_eq!(bank.current(), [2, 3]);
    bank.say(OWNER, undo_of(approved.id()));
    assert_eq!(bank.current(), [3]);
}

#[test]
fn under_approval_a_members_edit_overrules_writers_only_once_it_is_approved() {
    let mut bank = team();
    bank.require_approval();
    bank.writer(NORTH, [write(2, &[1])]);
    bank.person(SOUTH, [write(3, &[1])]);
    assert_eq!(bank.current(), [2, 3]);
    assert!(bank.status(1).may_return());
    bank.say(OWNER, approval(lesson(3)));
    assert_eq!(bank.current(), [3]);
}

#[test]
fn under_approval_a_writers_retirement_is_a_proposal_even_on_a_curators_node() {
    for site in [NORTH, OWNER] {
        let mut bank = team();
        bank.require_approval();
        bank.writer(site, [remove(1)]);
        assert_eq!(bank.current(), [1]);
        assert!(bank.status(1).is_retirement_proposed);
        bank.say(OWNER, switch(2, false, Vec::new()));
        assert_eq!(bank.current(), [0; 0]);
        assert_eq!(bank.status(1).ending, Some(VersionEnd::Retired));
    }
}

#[test]
fn under_approval_a_member_who_removes_a_proposal_does_not_end_the_rule() {
    let mut bank = team();
    bank.require_approval();
    bank.person(SOUTH, [write(2, &[1])]);
    bank.person(SOUTH, [remove(2)]);
    assert_eq!(bank.current(), [1]);
}

#[test]
fn under_approval_a_members_rollback_undoes_nothing() {
    let mut bank = team();
    bank.writer(NORTH, [write(2, &[1])]);
    bank.require_approval();
    bank.person(SOUTH, [restore(3, 1), undo(2)]);
    assert_eq!(bank.current(), [2, 3]);
    assert!(bank.site(false).rulebook.rollbacks().is_empty());
}

#[test]
fn a_removed_members_revisions_count_only_up_to_the_cut() {
    let mut bank = team();
    bank.writer(SOUTH, [write(2, &[1])]);
    let cut = bank.0.len() as u64;
    bank.writer(NORTH, [write(3, &[2])]);
    bank.person(SOUTH, [write(4, &[2])]);
    assert_eq!(bank.current(), [4]);
    bank.change(|roster| roster.remove(&id(SOUTH), "", |_| cut, None));
    assert_eq!(bank.current(), [3]);
    assert!(bank.status(1).is_replaced);
    bank.change(|roster| roster.admit(&id(SOUTH)));
    assert_eq!(bank.current(), [4]);
}

#[test]
fn a_purged_co_author_does_not_keep_a_replaced_text_from_being_shared() {
    let mut bank = team();
    bank.writer(SOUTH, [write(1, &[])]);
    bank.writer(OWNER, [write(2, &[1])]);
    bank.change(|roster| roster.remove(&id(SOUTH), "", |_| 0, None));
    assert_eq!(bank.site(false).assess(&lesson(1)).disclosure, Disclosure::Shared);
}

#[test]
fn a_rotated_key_ends_what_its_predecessor_has_written() {
    let mut bank = team();
    bank.writer(5, [lose(1, Loss::Undone)]);
    assert_eq!(bank.current(), [1]);
    bank.rotate(NORTH, 5);
    assert_eq!(bank.current(), [0; 0]);
    assert_eq!(bank.site(false).rulebook.writers(&lesson(1)), [id(5)].into());
}

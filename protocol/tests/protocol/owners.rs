//! Further owners, handovers, and one person's several machines.

use folklore_protocol::{
    Change, Claim, Denial, Disclosure, InvitationId, Record, Roster, State, Statement, Status, Viewer,
};

use crate::fixture::*;

/// A closed bank in which keys 0 to 4 have enrolled. Keys 3 and 4 have the same name.
fn team() -> History {
    let mut bank = History::default();
    bank.change(|roster| roster.close(&[]));
    bank.say(OWNER, Statement::EnrolmentOpened.to_claim());
    for (key, name) in [(OWNER, "founder"), (1, "north"), (2, "south"), (3, "west"), (4, "west")] {
        bank.say(key, Statement::enrol(name).unwrap().to_claim());
    }
    bank
}

fn decide(bank: &mut History, by: u32, plan: impl FnOnce(&Roster) -> Change) -> Vec<Record> {
    let roster = bank.roster();
    roster.next_round().into_iter().chain(plan(&roster).claims).map(|claim| bank.say(by, claim)).collect()
}

fn name(bank: &mut History, by: u32, owner: u32) -> Vec<Record> {
    decide(bank, by, |roster| roster.name_owners(&[id(owner)]))
}

fn remove(bank: &mut History, by: u32, member: u32) -> Vec<Record> {
    let now = bank.0.len() as u64;
    decide(bank, by, |roster| roster.remove(&id(member), "", |_| now, None))
}

fn status(bank: &History, key: u32) -> Status {
    bank.roster().role(&id(key)).status
}

#[test]
fn only_an_owner_names_owners_and_their_latest_decision_applies() {
    let mut bank = team();
    let own_promotion = name(&mut bank, 2, 2);
    assert_eq!(bank.roster().admits(&own_promotion[0]), Err(Denial::NotOwner));
    name(&mut bank, OWNER, 1);
    assert_eq!(bank.roster().owners(), [id(OWNER), id(1)]);
    for (remover, admitter) in [(1, OWNER), (OWNER, 1)] {
        remove(&mut bank, remover, 2);
        assert_eq!(status(&bank, 2), Status::Removed);
        decide(&mut bank, admitter, |roster| roster.admit(&id(2)));
        assert_eq!(status(&bank, 2), Status::Member);
    }
}

#[test]
fn of_two_owners_that_remove_each_other_the_senior_stays() {
    let mut bank = team();
    name(&mut bank, OWNER, 1);
    name(&mut bank, OWNER, 2);
    remove(&mut bank, 2, 1);
    remove(&mut bank, 2, 3);
    assert_eq!([1, 3].map(|key| status(&bank, key)), [Status::Owner, Status::Removed]);
    remove(&mut bank, 1, 2);
    let return_attempt = decide(&mut bank, 2, |roster| roster.admit(&id(2)));
    assert_eq!(bank.roster().admits(&return_attempt[1]), Err(Denial::NotOwner));
    assert_eq!([1, 2, 3].map(|key| status(&bank, key)), [Status::Owner, Status::Removed, Status::Removed]);

    // A purge also voids what the owner decided.
    decide(&mut bank, OWNER, |roster| roster.remove(&id(2), "", |_| 0, None));
    assert_eq!(status(&bank, 3), Status::Member);
}

#[test]
fn after_a_handover_the_founder_is_a_member_whose_decisions_stay() {
    let mut bank = team();
    let founding = bank.0[1].clone();
    name(&mut bank, OWNER, 1);
    bank.say(OWNER, Statement::Resigned.to_claim());
    let late = remove(&mut bank, OWNER, 2);
    assert_eq!(bank.roster().admits(&late[1]), Err(Denial::NotOwner));
    assert_eq!([OWNER, 1, 2].map(|key| status(&bank, key)), [Status::Member, Status::Owner, Status::Member]);
    assert_eq!(bank.roster().owner(), id(1));

    bank.rotate(1, 5);
    decide(&mut bank, 5, |roster| roster.remove(&id(OWNER), "", |_| 0, None));
    let roster = bank.roster();
    assert_eq!((status(&bank, OWNER), roster.admits(&founding)), (Status::Removed, Ok(())));
    assert!(roster.is_closed() && roster.may_write(&id(2)));
}

#[test]
fn a_former_owner_can_be_named_again_as_the_junior() {
    let mut bank = team();
    name(&mut bank, OWNER, 1);
    bank.say(OWNER, Statement::Resigned.to_claim());
    name(&mut bank, 1, OWNER);
    assert_eq!(bank.roster().owners(), [id(1), id(OWNER)]);
}

#[test]
fn a_further_owners_invitation_proves_itself() {
    let mut bank = team();
    name(&mut bank, OWNER, 1);
    bank.say(1, Statement::Invited(folklore_protocol::Invitation::new(&secret(1), "server")).to_claim());
    let invitation = InvitationId::of(&secret(1));
    let proof = bank.roster().invitation_records(&invitation);
    assert!(Roster::new(id(OWNER)).with(&proof).invitation(&invitation).is_some());
}

#[test]
fn a_person_withdraws_on_one_machine_what_they_taught_on_another() {
    let mut bank = team();
    let is_withdrawn = |bank: &History, n| bank.tally().standing(&lesson(n)).unwrap().withdrawn;
    bank.say(3, taught(1));
    bank.say(2, withdrawn(1));
    assert!(!is_withdrawn(&bank, 1));
    bank.say(4, withdrawn(1));
    assert!(is_withdrawn(&bank, 1));
    bank.say(3, Claim::Endorsed { lesson_id: lesson(1) });
    assert!(!is_withdrawn(&bank, 1), "the author overrules a member who has only taken its name");

    // A machine that taught the lesson itself takes back only that.
    for (by, claim) in [(3, taught(2)), (4, taught(2)), (4, withdrawn(2))] {
        bank.say(by, claim);
    }
    assert!(!is_withdrawn(&bank, 2));
}

#[test]
fn what_an_owner_removed_during_its_term_stays_removed_unless_it_is_purged() {
    let state =
        |bank: &History, n| bank.tally().assess(&lesson(n), &Viewer::new(id(3))).map(|it| (it.state, it.disclosure));
    for resigns in [true, false] {
        let mut bank = team();
        name(&mut bank, OWNER, 1);
        (1..=3).for_each(|n| drop(bank.say(2, taught(n))));
        bank.say(1, withdrawn(1));
        bank.say(1, Claim::erasure(lesson(2)));
        if resigns {
            bank.say(1, Statement::Resigned.to_claim());
        } else {
            remove(&mut bank, OWNER, 1);
        }
        bank.say(1, withdrawn(3));
        let expected = [
            (State::Withdrawn, Disclosure::Withheld),
            (State::Withdrawn, Disclosure::Erased),
            (State::Unproven, Disclosure::Shared),
        ];
        assert_eq!([1, 2, 3].map(|n| state(&bank, n)), expected.map(Some));
        decide(&mut bank, OWNER, |roster| roster.remove(&id(1), "", |_| 0, None));
        assert_eq!(state(&bank, 1), Some((State::Unproven, Disclosure::Shared)));
    }
}

//! Invitations, removal, rotation, quotas, and independence of arrival order.

use folklore_protocol::{
    Access, Claim, Denial, Extension, InvitationId, Policy, Record, State, Statement, Status, Tally, Usage, Verdict,
    Viewer,
};
use proptest::prelude::*;

use crate::fixture::*;

fn is_visible(bank: &History, n: u8) -> bool {
    !bank.tally().standing(&lesson(n)).unwrap().withdrawn
}

#[test]
fn each_limit_of_an_invitation_is_enforced() {
    let mut bank = History::default();
    bank.invite(1, |terms| terms.max_uses = Some(1));
    bank.invite(2, |terms| terms.expires_at_ms = Some(6));
    bank.invite(3, |terms| terms.read_only = true);
    for (member, invitation) in [(1, 1), (2, 1), (3, 2), (4, 2), (5, 3), (3, 2)] {
        bank.join(member, invitation);
    }
    bank.change(|roster| roster.revoke_invitation(&InvitationId::of(&secret(3))));
    bank.join(6, 3);
    let roster = bank.roster();
    assert_eq!(
        [1, 2, 3, 4, 5, 6].map(|n| (roster.may_read(&id(n)), roster.check_write(&id(n)))),
        [
            (true, Ok(())),
            (false, Err(Denial::InvitationUsedUp)),
            (true, Ok(())),
            (false, Err(Denial::InvitationExpired)),
            (true, Err(Denial::ReadOnly)),
            (false, Err(Denial::InvitationRevoked)),
        ]
    );
}

#[test]
fn enrolment_needs_the_owners_consent_and_gives_each_name_one_voice() {
    let mut bank = History::default();
    bank.change(|roster| roster.close(&[]));
    let enrolments = [(1, "north"), (2, "ci"), (3, " ci\n")];
    let records = enrolments.map(|(key, name)| bank.say(key, Statement::enrol(name).unwrap().to_claim()));
    bank.say(1, Statement::EnrolmentOpened.to_claim());
    assert_eq!(bank.roster().admits(&records[0]), Err(Denial::NotMember));
    assert!(!bank.roster().may_read(&id(1)));

    bank.say(OWNER, Statement::EnrolmentOpened.to_claim());
    bank.rotate(1, 4);
    let roster = bank.roster();
    assert_eq!(roster.admits(&records[0]), Ok(()));
    assert_eq!([4, 2, 3, 5].map(|n| roster.name(&id(n))), [Some("north"), Some("ci"), Some("ci"), None]);
    let [north, first_job, second_job] = [4, 2, 3].map(|n| roster.role(&id(n)).voice);
    assert!(first_job == second_job && first_job != north);

    bank.change(|roster| roster.remove(&id(2), "", |_| 1, Some(&[])));
    bank.say(2, Statement::enrol("again").unwrap().to_claim());
    assert_eq!([4, 2, 3, 5].map(|n| bank.roster().may_write(&id(n))), [true, false, true, false]);
}

#[test]
fn a_join_cannot_be_copied_and_only_the_owner_decides() {
    let mut bank = History::with_members([1]);
    bank.change(|roster| roster.close(&[]));
    let copied = bank.say(2, bank.0[1].claim().clone());
    let opened = bank.say(1, Statement::Opened.to_claim());
    assert_eq!(bank.roster().role(&id(2)).status, Status::Stranger);
    assert_eq!(bank.roster().admits(&copied), Err(Denial::UnknownInvitation));
    assert_eq!(bank.roster().admits(&opened), Err(Denial::NotOwner));
}

#[test]
fn removal_ends_the_members_tickets_and_keeps_everyone_else() {
    let mut bank = History::with_members([1]);
    bank.join(2, 1);
    let last = bank.say(1, taught(1)).seq();
    bank.change(|roster| roster.remove(&id(1), "", |_| last, Some(&[id(1), id(3)])));
    bank.say(1, withdrawn(1));
    bank.say(1, taught(2));
    bank.join(4, 1);
    assert_eq!([1, 2, 3, 4, 5].map(|n| bank.roster().may_read(&id(n))), [false, true, true, false, false]);
    assert_eq!([1, 2].map(|n| is_visible(&bank, n)), [true, false]);
    bank.change(|roster| roster.admit(&id(1)));
    assert!(bank.roster().may_write(&id(1)));
}

#[test]
fn closing_waits_for_the_records_of_the_members_it_keeps() {
    let mut bank = History::default();
    bank.change(|roster| roster.close(&[id(1), id(2)]));
    assert!(bank.roster().is_closed());
    bank.0.remove(0);
    assert!(bank.roster().may_read(&id(1)) && bank.roster().may_read(&id(2)));
}

#[test]
fn a_new_key_inherits_the_role_and_the_old_key_loses_it() {
    let mut bank = History::with_members([1]);
    bank.change(|roster| roster.close(&[]));
    bank.say(1, taught(1));
    bank.rotate(1, 2);
    bank.rotate(OWNER, 9);
    bank.say(1, withdrawn(1));
    bank.say(OWNER, Statement::Opened.to_claim());
    let roster = bank.roster();
    assert_eq!([1, 2, 9].map(|n| roster.role(&id(n)).status), [Status::Retired, Status::Member, Status::Owner]);
    assert!(roster.is_closed() && is_visible(&bank, 1));
    bank.0.push(Record::sign(&key(2), BANK, 1, 0, withdrawn(1)).unwrap());
    assert!(!is_visible(&bank, 1));
    bank.say(9, Claim::Revoked { author: id(2), keep_through_seq: 0, reason: String::new() });
    bank.rotate(2, 3);
    assert_eq!(bank.roster().role(&id(3)).status, Status::Removed);
}

#[test]
fn unknown_claims_are_admitted_unless_they_are_critical() {
    let mut bank = History::default();
    let records = [false, true].map(|critical| bank.say(1, Extension::new(999, critical, vec![7; 512]).to_claim()));
    assert_eq!(Usage::default().screen(&bank.roster(), true, &records), [Ok(()), Err(Denial::Unsupported)]);
}

#[test]
fn the_envelope_matches_the_specification() {
    let Claim::Revoked { author, keep_through_seq, reason } = Statement::UnvouchedQuota(5).to_claim() else { panic!() };
    assert_eq!((&author.0, keep_through_seq, &*reason), (b"folklore extension claim v1\0\0\0\0\0", 3, "010605"));
}

#[test]
fn extra_keys_and_concurrent_batches_gain_no_quota() {
    let mut bank = History::with_members([1, 3]);
    bank.join(2, 1);
    bank.say(OWNER, Claim::Policy(Policy { records_per_author: 3, ..Policy::default() }));
    bank.say(OWNER, Statement::UnvouchedQuota(5).to_claim());
    let (roster, mut usage) = (bank.roster(), Usage::default());
    let mut accepted = |by: u32, claim: fn(u8) -> Claim| {
        let batch = [1, 2, 3, 4].map(|n| bank.say(by, claim(n)));
        usage.screen(&roster, true, &batch).iter().flatten().count()
    };
    assert_eq!([10, 11, 12, 1, 2, 3, OWNER].map(|by| accepted(by, taught)), [3, 2, 0, 3, 0, 3, 4]);
    assert_eq!(accepted(1, withdrawn), 3);
}

#[test]
fn only_the_owner_frees_a_flooders_quota() {
    let (mut bank, mut usage) = (History::default(), Usage::default());
    bank.say(OWNER, Statement::UnvouchedQuota(1).to_claim());
    bank.change(|roster| roster.remove(&id(1), "", |_| 0, None));
    usage.add(&bank.say(2, taught(1)));
    bank.rotate(2, 1);
    assert_eq!(usage.check_room(&bank.roster(), true, &id(3), None), Err(Denial::UnvouchedQuota));
    bank.change(|roster| roster.remove(&id(2), "", |_| 0, None));
    assert_eq!(usage.check_room(&bank.roster(), true, &id(3), None), Ok(()));
}

fn history(steps: Vec<(u8, u32, u32)>) -> Vec<Record> {
    let mut bank = History::default();
    for (what, a, b) in steps {
        let (n, now) = (b as u8 % 3, bank.0.len() as u64);
        let writers = if b % 2 == 0 { Access::Anyone } else { Access::Listed(vec![id(a)]) };
        match what {
            0 => drop(bank.say(a, withdrawn(n))),
            1 => drop(bank.say(a, rated(n, Verdict::Helped))),
            2 => drop(bank.say(a, rated(n, Verdict::Hurt))),
            3 => drop(bank.say(a / 3, Claim::Policy(Policy { writers, curators: vec![id(b)], ..Policy::default() }))),
            4 => drop(bank.invite(b % 2, |terms| (terms.max_uses, terms.read_only) = (Some(a), a == 4))),
            5 | 6 => drop(bank.join(a, b % 2)),
            7 => drop(bank.change(|roster| roster.remove(&id(a), "", |_| now / 2, Some(&[id(b)])))),
            8 => drop(bank.change(|roster| roster.admit(&id(a)))),
            9 => drop(bank.rotate(a, b)),
            10 | 11 => drop(bank.say(a / 2, Statement::OwnerNamed { member: id(b), term: a % 2 * (b % 2) }.to_claim())),
            12 => drop(bank.say(a / 2, Statement::Resigned.to_claim())),
            13 => drop(bank.say(a / 2, Statement::Round(b.into()).to_claim())),
            14 | 15 => {
                drop(bank.say(a, Claim::Revoked { author: id(b), keep_through_seq: now / 2, reason: String::new() }))
            }
            _ => drop(bank.say(a, taught(n))),
        }
    }
    bank.0
}

/// Receives records as a node does: each is screened on arrival, and declined ones return after a control record.
fn receive(mut queue: Vec<Record>) -> Tally {
    let (mut tally, mut usage, mut declined) = (Tally::new(id(OWNER)), Usage::default(), Vec::new());
    while let Some(record) = queue.pop() {
        if usage.screen(tally.roster(), false, std::slice::from_ref(&record))[0].is_err() {
            declined.push(record);
            continue;
        }
        usage.add(&record);
        tally.apply(&record);
        if record.claim().is_control() {
            queue.append(&mut declined);
        }
    }
    tally
}

proptest! {
    #[test]
    fn any_arrival_order_gives_the_same_visible_bank(
        records in prop::collection::vec((0u8..19, 0u32..6, 0u32..6), 1..40).prop_map(history).prop_shuffle(),
    ) {
        let visible = |tally: Tally| {
            let shown = |n| tally.assess(&lesson(n), &Viewer::new(id(2))).filter(|it| it.state != State::Withdrawn);
            ([0, 1, 2].map(shown), [0, 1, 2, 3, 4, 5].map(|n| tally.roster().role(&id(n))))
        };
        prop_assert_eq!(visible(receive(records.clone())), visible(History(records).tally()));
    }
}

//! Each kind of invitation.

use folklore_tests::{Node, PATIENCE, inputs::lesson, until};
use serde_json::json;

use super::{assert_locked_out, assert_ticket_refused, cli, invite, member, members, wait_for_lesson, wait_for_status};

/// The owner of a closed bank, and the bank's one lesson.
fn closed_bank() -> (Node, String) {
    let owner = Node::started("owner");
    cli(&owner, "bank policy --close");
    let id = owner.teach(&lesson("north"));
    (owner, id)
}

#[test]
fn a_read_only_member_can_neither_write_nor_invite() {
    let owner = Node::started("owner");
    let id = owner.teach(&lesson("north"));
    let reader = member("reader", &owner, &invite(&owner, "--name audit --read-only"));
    wait_for_lesson(&reader, &id);
    let listed = wait_for_status(&owner, &reader.id(), "member");
    assert_eq!((&listed["voice"], &listed["may_write"]), (&json!("invitation audit"), &json!(false)));
    assert!(reader.run_with(["teach"], &lesson("south").to_string()).code(5).stderr.contains("read-only"));
    reader.run(["rate", &id, "hurt"]).code(5);
    reader.run(["dispute", &id]).code(5);
    reader.run(["bank", "invite", &owner.default_bank()]).code(5);

    assert!(owner.run(["bank", "invite", "--read-only"]).ok().stderr.contains("--close"));
    owner.run(["bank", "invite", "--name", "audit"]).code(1);
    for invalid in [["--uses", "0"], ["--expires", "soon"], ["--name", &"n".repeat(65)]] {
        owner.run([["bank", "invite"], invalid].concat()).code(2);
    }
}

#[test]
fn a_single_use_invitation_admits_one_node_also_to_an_open_bank() {
    let owner = Node::started("owner");
    let (id, ticket) = (owner.teach(&lesson("north")), invite(&owner, "--single-use"));
    wait_for_lesson(&member("first", &owner, &ticket), &id);
    assert_eq!(members(&owner)["invitations"][0]["state"], "used-up");
    assert_ticket_refused(&ticket, &id);
}

#[test]
fn an_expired_invitation_admits_nobody() {
    let (owner, id) = closed_bank();
    let ticket = invite(&owner, "--expires 1s");
    until("the expiry", PATIENCE, || (members(&owner)["invitations"][0]["state"] == "expired").then_some(()));
    let mut late = Node::started("late");
    for command in [["bank", "join", &ticket], ["init", "--join", &ticket]] {
        assert!(late.run(command).code(5).stderr.contains("expired"));
    }

    // As if `init --join` had saved it in time, and the daemon starts only now.
    late.stop();
    let path = late.data().join("home.json");
    let mut home: serde_json::Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    home["tickets"] = json!([ticket]);
    std::fs::write(path, home.to_string()).unwrap();
    late.up();
    assert_locked_out(&late, &id);

    late.json(["bank", "join", &invite(&owner, "--expires 1h")]);
    wait_for_lesson(&late, &id);
}

#[test]
fn revocation_and_removal_end_an_invitation_and_keep_its_other_members() {
    let (owner, id) = closed_bank();
    let [team, vendor] = ["--name team", "--name vendor"].map(|args| invite(&owner, args));
    let [staff, kept, removed] = [&team, &vendor, &vendor].map(|ticket| member("member", &owner, ticket));
    assert_eq!(cli(&owner, "bank revoke team")["kept"], json!([staff.id()]));
    let removal = owner.json(["bank", "remove", &removed.id()]);
    assert_eq!((&removal["kept"], &removal["revoked_invitations"]), (&json!([kept.id()]), &json!(["vendor"])));
    owner.run(["bank", "revoke", "nobody"]).code(4);
    for ticket in [team, vendor] {
        assert_ticket_refused(&ticket, &id);
    }
    wait_for_lesson(&staff, &kept.teach(&lesson("south")));
}

#[test]
fn retiring_a_pod_keeps_its_fleets_invitation_and_a_removal_says_that_it_revokes_it() {
    let (owner, id) = closed_bank();
    let ticket = invite(&owner, "--name pods");
    let old = member("old", &owner, &ticket);
    owner.json(["bank", "remove", &old.id(), "--keep-ticket"]);
    assert_locked_out(&old, &owner.teach(&lesson("south")));
    let new = member("new", &owner, &ticket);
    wait_for_lesson(&new, &id);
    let removal = owner.printed(&["bank", "remove", &new.id()], None);
    assert!(removal.contains("invitation 'pods' is revoked"), "{removal}");
}

#[test]
fn a_member_that_joined_by_ticket_becomes_an_owner_and_runs_the_bank_alone() {
    let mut owner = Node::started("owner");
    let (bank, ticket, id) = (owner.default_bank(), owner.ticket(), owner.teach(&lesson("north")));
    let (second, laptop) = (member("second", &owner, &ticket), Node::started("laptop"));
    laptop.json(["bank", "join", &ticket, "--query-only"]);
    wait_for_status(&owner, &laptop.id(), "guest");
    owner.run(["bank", "owner", &laptop.id()]).code(5);
    owner.run(["bank", "owner", &owner.id()]).code(5);
    second.run(["bank", "owner", &second.id(), "--bank", &bank]).code(5);
    owner.run(["bank", "owner", &Node::started("stranger").id(), "--bank", &bank]).code(4);

    owner.json(["bank", "owner", &second.id()]);
    wait_for_status(&second, &second.id(), "owner");
    owner.stop();
    cli(&second, "bank policy --close");
    let newcomer = member("newcomer", &second, &invite(&second, &bank));
    wait_for_lesson(&newcomer, &id);

    owner.up();
    owner.json(["bank", "owner", &second.id(), "--hand-over"]);
    wait_for_status(&newcomer, &owner.id(), "member");
}

#[test]
fn a_member_admits_a_newcomer_while_the_owner_is_offline() {
    let (mut owner, id) = closed_bank();
    let mut host = member("host", &owner, &owner.ticket());
    // The host learns of the invitation only from the newcomer.
    host.stop();
    let ticket = invite(&owner, "--single-use");
    owner.stop();
    host.up();
    let mut newcomer = Node::unmade("newcomer");
    newcomer.json(["init", "--join", &ticket]);
    newcomer.up();
    wait_for_lesson(&newcomer, &id);
    let taught = newcomer.teach(&lesson("south"));
    wait_for_lesson(&host, &taught);
    assert_ticket_refused(&ticket, &id);
    owner.up();
    wait_for_lesson(&owner, &taught);
}

#[test]
fn a_single_use_invitation_redeemed_on_both_sides_of_a_partition_keeps_the_earlier_node() {
    let (mut owner, _) = closed_bank();
    let mut host = member("host", &owner, &owner.ticket());
    let ticket = invite(&owner, "--single-use");
    host.stop();
    let earlier = member("earlier", &owner, &ticket).id();
    owner.stop();
    host.up();
    let later = member("later", &host, &ticket);
    let taught = later.teach(&lesson("south"));
    wait_for_lesson(&host, &taught);
    owner.up();
    for node in [&owner, &host] {
        wait_for_status(node, &earlier, "member");
        wait_for_status(node, &later.id(), "refused");
        assert!(!node.lesson_ids().contains(&taught));
    }
}

//! A member finds holders although the ticket's issuer is down or full, or a holder has moved.

use std::{fs, net::TcpListener};

use folklore_tests::{
    Node, PATIENCE,
    inputs::lesson,
    node::{self, text},
    until,
};
use serde_json::json;

use super::{join, recall, sync, top_id};

/// Asks for a lesson that is not in the member's cache.
#[track_caller]
fn wait_for_answer(member: &Node, wing: &str, id: &str) {
    let task = text(&lesson(wing)["task"]);
    until("an answer", PATIENCE, || top_id(&recall(member, &task)).filter(|found| found == id));
}

fn holders_of(owner: &Node, count: usize) -> Vec<Node> {
    let holders: Vec<_> = (0..count).map(|n| Node::started(&format!("holder{n}"))).collect();
    for holder in &holders {
        node::join(owner, holder);
        let has_address = || owner.peer(&holder.id())?["addresses"].get(0).cloned();
        until("the holder's address", PATIENCE, has_address);
    }
    holders
}

#[test]
fn a_plain_ticket_works_while_its_issuer_is_down() {
    let mut owner = Node::started("owner");
    let id = owner.teach(&lesson("kitchen"));
    let _holders = holders_of(&owner, 1);
    let ticket = owner.ticket();
    owner.kill();
    let [laptop, server] = ["laptop", "server"].map(Node::started);
    join(&laptop, &ticket, &[]);
    wait_for_answer(&laptop, "kitchen", &id);
    sync(&laptop);
    server.json(["bank", "join", &ticket]);
    until("the lesson", PATIENCE, || server.lesson_ids().contains(&id).then_some(()));
}

#[test]
fn a_full_issuer_refers_members_to_other_holders_and_doctor_names_its_limit() {
    let mut owner = Node::new("owner");
    fs::write(owner.data().join("folklore.toml"), "[network.limits]\nmax_inbound_peers = 3\n").unwrap();
    owner.up();
    let id = owner.teach(&lesson("kitchen"));
    // Printed first, so it names only the issuer, which two holders then fill but for the connection that it keeps free.
    let ticket = owner.ticket();
    let _holders = holders_of(&owner, 2);
    let members = ["first", "second"].map(Node::started);
    for member in &members {
        join(member, &ticket, &[]);
        wait_for_answer(member, "kitchen", &id);
        until("the member leaves the issuer", PATIENCE, || (!member.is_connected(&owner.id())).then_some(()));
    }
    let doctor = owner.run(["doctor"]).code(1);
    assert!(doctor.stdout.contains("hit network.limits.max_inbound_peers"), "{doctor:?}");

    let later = owner.teach(&lesson("garage"));
    for member in &members {
        wait_for_answer(member, "garage", &later);
        member.run(["doctor"]).ok();
    }
}

#[test]
fn a_holder_that_has_moved_is_found_in_a_public_and_in_a_private_bank() {
    let [mut seed, mut holder, mut guest, mut laptop] = ["seed", "holder", "guest", "laptop"].map(Node::new);
    seed.up_args.push("--dht".into());
    seed.up();
    for node in [&mut holder, &mut guest, &mut laptop] {
        node.up_args.extend(["--peer".into(), format!("127.0.0.1:{}", seed.peer_port()).into()]);
        node.up();
    }
    holder.json(["bank", "create", "commons", "--public"]);
    join(&guest, &text(&holder.json(["bank", "invite", "commons"])["ticket"]), &[]);
    join(&laptop, &holder.ticket(), &[]);
    let teach = |holder: &Node, wing: &str, bank: &str| {
        let mut taught = lesson(wing);
        taught["bank"] = json!(bank);
        holder.teach(&taught)
    };
    wait_for_answer(&guest, "kitchen", &teach(&holder, "kitchen", "commons"));
    wait_for_answer(&laptop, "laundry", &teach(&holder, "laundry", "home"));
    until("the provider record", PATIENCE, || (seed.status()["network"]["dht"]["kept"] == 1).then_some(()));

    let port = holder.peer_port();
    holder.stop();
    // Keeps the holder from taking its old port, if no other process has.
    let taken = TcpListener::bind(("127.0.0.1", port));
    holder.up();
    drop(taken);
    assert_ne!(holder.peer_port(), port);
    wait_for_answer(&guest, "garage", &teach(&holder, "garage", "commons"));
    wait_for_answer(&laptop, "library", &teach(&holder, "library", "home"));
    assert_eq!(laptop.status()["network"]["dht"]["nodes"], 0, "a private bank's member stays out of the DHT");
}

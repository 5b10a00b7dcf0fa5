//! Nodes that joined a bank by one node's ticket find each other, and do without that node from then on.

use folklore_tests::{Node, PATIENCE, inputs::lesson, node::join, until};

/// A node that invites, and two that joined by its ticket alone. None looks for others on the local network, and a private bank
/// is in no DHT: whatever the two know of each other the first has told them.
fn invited() -> (Node, [Node; 2], String) {
    let host = Node::started("host");
    let guests = ["north", "south"].map(Node::started);
    for guest in &guests {
        join(&host, guest);
    }
    let bank = host.default_bank();
    (host, guests, bank)
}

#[test]
fn what_one_guest_learns_reaches_the_other_when_the_host_is_gone() {
    let (mut host, [north, south], bank) = invited();
    until("the guests are connected", PATIENCE, || north.is_connected(&south.id()).then_some(()));
    host.stop();
    let taught = south.teach(&lesson("north"));
    until("the other guest has it", PATIENCE, || north.lesson_ids().contains(&taught).then_some(()));
    // What a node says of its bank may be from the moment before.
    let equal = || (north.held_root(&bank) == south.held_root(&bank)).then_some(());
    until("both hold the same", PATIENCE, equal);
}

#[test]
fn a_guest_that_was_told_of_another_finds_it_when_it_comes_back_without_the_host() {
    let (mut host, [mut north, south], _) = invited();
    until("the guests are connected", PATIENCE, || north.is_connected(&south.id()).then_some(()));
    north.stop();
    host.kill();
    let taught = south.teach(&lesson("north"));
    north.up();
    until("the guest that was away has it", PATIENCE, || north.lesson_ids().contains(&taught).then_some(()));
}

#[test]
fn who_forbids_introductions_is_told_of_nobody_and_tells_of_nobody() {
    let mut host = Node::new("host");
    host.up_args.push("--no-introductions".into());
    host.up();
    let guests = ["north", "south"].map(Node::started);
    for guest in &guests {
        join(&host, guest);
    }
    // A host that does introduce sets the pace. Its guests join later, one after the other, so the first host has had
    // the time for two rounds of introductions when they have met.
    let control = Node::started("control");
    let [east, west, late] = ["east", "west", "late"].map(Node::started);
    join(&control, &east);
    for guest in [&west, &late] {
        join(&control, guest);
        until("an introduction", PATIENCE, || east.is_connected(&guest.id()).then_some(()));
    }
    assert!(guests[0].peer(&guests[1].id()).is_none() && guests[1].peer(&guests[0].id()).is_none());
}

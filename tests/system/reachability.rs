//! Listeners that `--mdns` and `--via` can use, and what a person is told when nodes cannot reach each other.

use folklore_tests::{
    Node, PATIENCE,
    inside::{inside, is_inside},
    node::{join, text},
    until,
};

use crate::hooks::conversation::Conversation;

#[track_caller]
fn assert_advises(said: &str, cause: &str) {
    assert!(said.contains(cause) && said.contains("folklore team init") && said.contains("always on"), "{said}");
}

#[test]
fn both_ends_are_told_where_a_ticket_works() {
    for (announced, limitation) in
        [(None, Some("only loopback")), (Some("192.168.1.20:1"), Some("only private")), (Some("a.example:1"), None)]
    {
        let mut host = Node::new("host");
        host.up_args.extend(announced.into_iter().flat_map(|address| ["--announce".into(), address.into()]));
        host.up();
        // This guest never starts, so the addresses are not dialled.
        let (invited, guest) = (host.run(["bank", "invite"]).ok(), Node::unmade("guest"));
        let joined = guest.run(["init", "--join", &text(&invited.json()["ticket"])]).ok();
        let mut install = folklore_tests::folklore(["install", "codex", "--bank", &host.default_bank(), "--data"]);
        install.arg(guest.data()).env("HOME", guest.scratch());
        let installed = folklore_tests::command::finish(install, None).ok();
        for said in [invited.stderr, joined.stderr, installed.stderr, host.run(["doctor"]).ok().stdout] {
            match limitation {
                Some(limitation) => assert_advises(&said, limitation),
                None => assert!(!said.contains("team init"), "{said}"),
            }
        }
    }
}

#[test]
fn joining_by_name_without_a_peer_says_what_to_do() {
    let [owner, node] = ["owner", "node"].map(Node::started);
    let name = format!("{}/tips", owner.id());
    assert!(node.run(["bank", "join", &name]).ok().stderr.contains("--peer HOST:PORT"));
    assert_advises(&node.run(["doctor"]).code(1).stdout, "No peer's address is known");
    join(&owner, &node);
    assert_eq!(node.run(["bank", "join", &name]).ok().stderr, "");
}

#[test]
fn a_bank_that_is_cut_off_is_reported_once_in_a_conversation() {
    let [mut host, mut node] = ["host", "node"].map(Node::started);
    let (bank, ticket) = (host.default_bank(), host.ticket());
    host.stop();
    assert_advises(&node.run(["bank", "join", &ticket]).ok().stderr, "only loopback");
    assert_advises(&node.run(["sync"]).ok().stderr, "cut off");
    until("the cause", PATIENCE, || node.run(["peers"]).stdout.contains("no node listens there").then_some(()));
    assert_advises(&node.run(["doctor"]).code(1).stdout, "they have only loopback");

    let first_notice = |node: &Node| {
        let agent = Conversation::new(node, "app").bank(&bank);
        let reply = agent.prompt("Build it");
        assert!(!reply.context().contains("cut off"), "the model is not told");
        reply.notices().contains("cut off").then(|| (agent.session, reply.notices().to_owned()))
    };
    let (session, notice) = until("the notice", PATIENCE, || first_notice(&node));
    assert_advises(&notice, "bank 'home' is cut off");
    assert_eq!(Conversation::new(&node, "app").prompt("Unshared").notices(), "");

    node.stop();
    node.up();
    until("the notice of another conversation", PATIENCE, || first_notice(&node));
    let mut resumed = Conversation::new(&node, "app").bank(&bank);
    resumed.session = session;
    assert_eq!(resumed.prompt("Again").notices(), "");
    host.up();
    node.run(["sync", "--wait"]).ok();
    until("silence", PATIENCE, || first_notice(&node).is_none().then_some(()));
}

#[test]
#[ignore = "needs permission to create namespaces"]
fn mdns_and_via_work_without_a_listen_address() {
    if !is_inside() {
        let lan = "ip link set lo up && ip link add lan0 type veth peer name lan1 && ip link set lan0 up && \
                   ip link set lan1 up && ip addr add 10.9.0.1/24 dev lan0 && ip route add default dev lan0";
        return inside(&["-n"], lan, "mdns_and_via_work_without_a_listen_address");
    }
    let start = |flags: &[&str]| {
        let mut node = Node::new("node");
        node.up_args.extend(flags.iter().map(Into::into));
        node.up();
        node
    };
    let (one, two) = (start(&["--mdns"]), start(&["--mdns"]));
    until("the discovery", PATIENCE, || one.peer(&two.id()).or(two.peer(&one.id())));
    assert!(start(&["--mdns", "--listen", "127.0.0.1:0"]).logged().contains("cannot use a loopback address"));

    let warns = |node: &Node| node.run(["status"]).ok().stderr.contains("on every interface");
    assert!(!warns(&one), "a new home never listened elsewhere");
    let mut older = start(&[]);
    older.up_args.push("--mdns".into());
    for is_first_time in [true, false] {
        older.stop();
        older.up();
        assert_eq!(warns(&older), is_first_time);
        assert_eq!(older.run(["doctor"]).stdout.contains("on every interface"), is_first_time);
    }

    // A dial-back succeeds only if the node listens on the address from which it reached the relay.
    let _relay = start(&["--relay", "--listen", "10.9.0.1:4001"]);
    let laptop = start(&["--via", "10.9.0.1:4001"]);
    until("the dial-back", PATIENCE, || (laptop.status()["network"]["nat"] == "public").then_some(()));
    assert_eq!(start(&[]).status()["listening"].as_array().unwrap().len(), 1, "the default stays on loopback");
}

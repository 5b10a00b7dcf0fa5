//! Daemons bound their neighbours, and count what their connections cost.

use folklore_tests::{Node, PATIENCE, inputs::lesson, node::join, until};

fn neighbour_count(node: &Node) -> usize {
    let status = node.status();
    status["peers"].as_array().expect("a list of peers").iter().filter(|peer| peer["connected"] == true).count()
}

#[test]
fn the_inviter_sheds_its_guests_except_those_that_configured_it() {
    let mut host = Node::started("host");
    let mut guests: Vec<Node> = (0..10).map(|n| Node::new(&format!("guest{n}"))).collect();
    let address = format!("127.0.0.1:{}", host.peer_port());
    for guest in &mut guests[..5] {
        guest.up_args.extend(["--peer".into(), address.as_str().into()]);
    }
    for guest in &mut guests {
        guest.env.push(("FOLKLORE_LOG".into(), "folklore=info".into()));
        guest.up();
        guest.json(["bank", "join", &host.ticket()]);
    }
    until("every node has a few neighbours", PATIENCE, || {
        guests.iter().chain([&host]).all(|node| (3..=7).contains(&neighbour_count(node))).then_some(())
    });
    let host_id = host.id();
    let was_shed = |guest: &Node| {
        let log = std::fs::read_to_string(guest.log()).expect("the daemon's log");
        log.lines().any(|line| line.contains("enough neighbours") && line.contains(&host_id))
    };
    assert!(guests[5..].iter().any(was_shed));
    assert!(guests[..5].iter().all(|guest| guest.is_connected(&host_id) && !was_shed(guest)));

    host.kill();
    let taught = guests[9].teach(&lesson("north"));
    for guest in &guests {
        until("the lesson arrives", PATIENCE, || guest.lesson_ids().contains(&taught).then_some(()));
    }
}

#[test]
fn status_counts_what_each_transport_adds_to_messages() {
    for listen in ["/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"] {
        let mut host = Node::new("host");
        host.up_args.extend(["--listen".into(), listen.into()]);
        host.up();
        assert_eq!(host.status()["wire_traffic"]["bytes_out"], 0);
        let guest = Node::started("guest");
        join(&host, &guest);
        let status = host.status();
        for direction in ["bytes_in", "bytes_out"] {
            let bytes = |field: &str| status[field][direction].as_u64().expect("a count");
            assert!(bytes("wire_traffic") > bytes("traffic"), "{listen}: {status:#}");
        }
    }
}

//! A node under the restrictions of the shipped systemd unit and Helm chart.

use std::fs;

use folklore_tests::{
    Node,
    files::set_mode,
    inputs::lesson,
    inside::{inside, is_inside},
    node::{join, same_root},
};

fn assert_syncs(host: &Node, guest: &Node) {
    let id = host.teach(&lesson("zebra"));
    same_root(host, guest, &join(host, guest));
    assert_eq!(guest.lesson_ids(), [id]);
}

#[test]
#[ignore = "needs mount and pid namespaces"]
fn nodes_connect_when_proc_shows_only_processes() {
    if !is_inside() {
        let test = "nodes_connect_when_proc_shows_only_processes";
        return inside(&["--mount", "--pid", "--fork"], "mount -t proc -o subset=pid proc /proc", test);
    }
    assert!(fs::metadata("/proc/meminfo").is_err());
    assert_syncs(&Node::started("host"), &Node::started("guest"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn mapped_files_do_not_count_towards_the_memory_limit() {
    let mib = |node: &Node, field: &str| {
        let status = fs::read_to_string(format!("/proc/{}/status", node.pid())).unwrap();
        status.split(field).nth(1).unwrap().split_whitespace().next().unwrap().parse::<u64>().unwrap() / 1024
    };
    let guest = Node::started("guest");
    // The program's own code is a mapped file.
    let limit = mib(&guest, "RssAnon:") + mib(&guest, "RssFile:") * 3 / 4;
    let mut host = Node::new("host");
    host.env.push(("FOLKLORE_NETWORK_LIMITS_MEMORY_MIB".into(), limit.to_string().into()));
    host.up();
    assert!(mib(&host, "VmRSS:") > limit);
    assert_syncs(&host, &guest);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn a_pre_shared_key_may_be_readable_by_its_group_only_if_it_was_provisioned() {
    let node = Node::new("pod");
    let key = node.data().join("swarm.key");
    fs::write(&key, format!("/key/swarm/psk/1.0.0/\n/base16/\n{}\n", "ab".repeat(32))).unwrap();
    for mode in [0o640, 0o444, 0o460] {
        set_mode(&key, mode);
        assert!(node.run(["up", "--detach"]).code(2).one_line().contains("chmod 600"), "{mode:o}");
    }
    set_mode(&key, 0o440);
    node.run(["up", "--detach"]).ok();
    assert_eq!(node.json(["status"])["network"]["private"], true);
}

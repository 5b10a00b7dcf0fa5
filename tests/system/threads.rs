//! Threads at real daemons: their files, their copies, and what erases them.

use std::{
    collections::BTreeSet,
    fs,
    io::Write,
    path::{Path, PathBuf},
    sync::atomic::{AtomicUsize, Ordering},
    thread,
};

use folklore_tests::{
    Link, Node, PATIENCE,
    files::{contains, files, find},
    inside::{inside, is_inside},
    node::{join, same_root, text},
    until,
};
use serde_json::{Value, json};

const KEY: &str = "order-7";
/// Some state in base64, and the same as text.
const SECRET: (&str, &str) = ("ZG9vciBjb2RlIDQ0NzE=", "door code 4471");
/// A chunk with that state and no references.
const SECRET_CHUNK: &str = "31662348653509d9e3f3715d82948bb7";

#[track_caller]
fn call(node: &Node, operation: &str, request: Value) -> Value {
    let (status, reply) = node.http().post(&format!("threads/{operation}"), &request);
    assert_eq!(status, 200, "{reply}\n{}", node.logged());
    reply
}

/// A request that continues the thread from its latest checkpoint `parent`.
fn step(bank: &str, id: &str, parent: Option<&str>) -> Value {
    json!({"bank": bank, "key": KEY, "expect": [{"latest": parent}], "checkpoints": [{"id": id, "parent": parent}]})
}

fn secret_step(bank: &str, id: &str, parent: Option<&str>) -> Value {
    let mut request = step(bank, id, parent);
    request["chunks"] = json!([{"id": SECRET_CHUNK, "data": SECRET.0}]);
    request["checkpoints"][0]["refs"] = json!([SECRET_CHUNK]);
    request
}

#[track_caller]
fn write_chain(node: &Node, bank: &str, mut parent: Option<&'static str>, ids: &[&'static str]) {
    for id in ids {
        call(node, "write", step(bank, id, parent));
        parent = Some(id);
    }
}

#[track_caller]
fn read(node: &Node, bank: &str) -> Value {
    call(node, "read", json!({"bank": bank, "key": KEY, "limit": 1000}))
}

fn ids(page: &Value) -> Vec<String> {
    page["checkpoints"].as_array().unwrap().iter().map(|checkpoint| text(&checkpoint["id"])).collect()
}

fn list(node: &Node, bank: &str) -> Value {
    call(node, "list", json!({"bank": bank}))
}

fn only_file(node: &Node) -> PathBuf {
    let mut found = files(&node.data().join("threads")).unwrap();
    found.retain(|file| file.extension().is_none());
    let [file] = found.try_into().unwrap();
    file
}

/// Whether a failed check of `doctor` has this text.
fn doctor_reports(node: &Node, finding: &str) -> bool {
    let report = node.http().post("doctor", &json!({})).1;
    report["checks"].as_array().unwrap().iter().any(|it| it["ok"] == false && text(&it["detail"]).contains(finding))
}

fn doctor_check(node: &Node) -> Value {
    let report = node.http().post("doctor", &json!({})).1;
    report["checks"].as_array().unwrap().iter().find(|check| check["name"] == "threads").cloned().unwrap_or_default()
}

fn pair(mut a: Node) -> (Node, Node, Link, String) {
    let mut b = Node::new("b");
    let link = Link::between(&mut a, &mut b);
    let bank = join(&a, &b);
    (a, b, link, bank)
}

fn isolated(name: &str) -> Node {
    let mut node = Node::new(name);
    node.up_args.push("--no-introductions".into());
    node.reserve_peer_port();
    node.up();
    node
}

#[test]
fn a_heal_keeps_both_sides_and_stops_the_agent_whose_fork_lost() {
    let (a, b, link, bank) = pair(Node::new("a"));
    write_chain(&a, &bank, None, &["root"]);
    assert_eq!(ids(&read(&b, &bank)), ["root"]);
    link.cut();
    link.seen_as_cut(&a, &b);
    write_chain(&a, &bank, Some("root"), &["a1", "a2", "a3"]);
    write_chain(&b, &bank, Some("root"), &["b1"]);
    assert_eq!(a.status()["threads"]["too_few_copies"], 1);
    assert_eq!(doctor_check(&a)["ok"], false);
    assert!(a.http().request("GET", "/metrics", "").unwrap().1.contains("folklore_threads_too_few_copies 1"));

    link.heal_to_equal(&a, &b, &bank);
    b.run(["sync", "--wait"]).ok();
    assert_eq!(list(&a, &bank)["threads"], list(&b, &bank)["threads"]);
    let page = read(&b, &bank);
    assert_eq!((&page["latest"], &page["tips"], ids(&page).len()), (&json!("a3"), &json!(["a3", "b1"]), 5));
    assert_eq!(page, read(&a, &bank));
    assert_eq!(b.http().post("threads/write", &step(&bank, "b2", Some("b1"))).0, 409);
    assert_eq!(b.status()["threads"]["too_few_copies"], 0);
    assert_eq!(doctor_check(&b)["ok"], true);
}

#[test]
fn a_read_sees_the_latest_write_through_a_member_that_may_only_read() {
    let [owner, hub, writer] = ["owner", "hub", "writer"].map(isolated);
    let bank = owner.default_bank();
    for (node, flags) in [(&writer, &[][..]), (&hub, &["--read-only"])] {
        let ticket = text(&owner.json([&["bank", "invite"], flags].concat())["ticket"]);
        node.run(["bank", "join", &ticket]).ok();
        same_root(&owner, node, &bank);
    }
    write_chain(&writer, &bank, None, &["1", "2"]);
    assert_eq!(ids(&read(&hub, &bank)), ["2", "1"]);
    assert_eq!(hub.http().post("threads/write", &step(&bank, "3", Some("2"))).0, 403);

    // The only copy is now at the member that may not write.
    let mut owner = owner;
    drop(writer);
    owner.stop();
    fs::remove_dir_all(owner.data().join("threads")).unwrap();
    owner.up();
    until("the thread is back", PATIENCE, || (ids(&read(&owner, &bank)) == ["2", "1"]).then_some(()));
}

#[test]
fn query_only_members_other_banks_and_read_tokens_get_no_thread() {
    let (a, b, _link, bank) = pair(Node::new("a"));
    let querying = Node::started("querying");
    querying.run(["bank", "join", &a.ticket(), "--query-only"]).ok();
    a.run(["bank", "create", "other"]).ok();
    call(&a, "write", secret_step("other", "1", None));
    call(&a, "write", json!({"key": "unshared", "checkpoints": [{"id": "1", "data": SECRET.0}]}));
    write_chain(&a, &bank, None, &["1"]);
    for node in [&b, &querying] {
        node.run(["sync", "--wait"]).ok();
        assert!(!contains(node.data(), SECRET.1));
    }
    assert_eq!(list(&b, &bank)["total"], 1);
    let page = read(&querying, &bank);
    assert_eq!((ids(&page).len(), &page["incomplete"]), (0, &json!(true)));

    let token = text(&a.json(["token", "create", "viewer", "--scope", "read"])["token"]);
    let viewer = folklore_tests::http_client::HttpClient::new(a.notice().unwrap().0, &token);
    assert_eq!(viewer.post("threads/read", &json!({"key": KEY})).0, 403);
}

#[test]
fn pruned_and_deleted_bytes_leave_every_disk_and_a_partition_does_not_bring_them_back() {
    let (a, b, link, bank) = pair(Node::new("a"));
    call(&a, "write", secret_step(&bank, "1", None));
    write_chain(&a, &bank, Some("1"), &["2"]);
    assert_eq!(read(&b, &bank)["chunks"][0]["data"], SECRET.0);
    assert!(contains(b.data(), SECRET.1));
    call(&a, "write", json!({"bank": bank, "key": KEY, "drop": [{"id": "1"}]}));
    assert!(!contains(a.data(), SECRET.1));
    b.run(["sync", "--wait"]).ok();
    assert!(!contains(b.data(), SECRET.1));

    link.cut();
    link.seen_as_cut(&a, &b);
    call(&b, "write", secret_step(&bank, "3", Some("2")));
    assert_eq!(call(&a, "delete", json!({"bank": bank, "key": KEY}))["generation"], 1);
    link.heal_to_equal(&a, &b, &bank);
    b.run(["sync", "--wait"]).ok();
    for node in [&a, &b] {
        assert_eq!(list(node, &bank)["total"], 0);
        assert!(!contains(node.data(), SECRET.1));
    }
    let late = json!({"bank": bank, "key": KEY, "generation": 0, "checkpoints": [{"id": "4"}]});
    assert_eq!(b.http().post("threads/write", &late).0, 409);
    write_chain(&b, &bank, None, &["1"]);
    assert_eq!(ids(&read(&a, &bank)), ["1"]);
}

#[test]
fn every_acknowledged_write_survives_a_kill_whole() {
    let mut node = Node::started("a");
    let bank = node.default_bank();
    let acknowledged = AtomicUsize::new(0);
    for round in 1..=5 {
        let http = node.http().clone();
        thread::scope(|scope| {
            scope.spawn(|| {
                for number in acknowledged.load(Ordering::SeqCst).. {
                    let id = number.to_string();
                    let mut request = json!({"bank": bank, "key": KEY, "checkpoints": [{"id": id}]});
                    request["writes"] = json!([{"checkpoint": id, "data": "AAAA".repeat(5_000)}]);
                    // Every tenth write has the file rewritten.
                    request["drop"] = if number % 10 == 9 { json!([{"id": format!("x{id}")}]) } else { json!([]) };
                    if !http.try_post("threads/write", &request).is_ok_and(|(status, _)| status == 200) {
                        break;
                    }
                    acknowledged.store(number + 1, Ordering::SeqCst);
                }
            });
            until("some writes", PATIENCE, || (acknowledged.load(Ordering::SeqCst) >= round * 9).then_some(()));
            node.kill();
        });
        node.up();
        let page = read(&node, &bank);
        let stored: BTreeSet<String> = ids(&page).into_iter().collect();
        assert!((0..acknowledged.load(Ordering::SeqCst)).all(|number| stored.contains(&number.to_string())));
        assert!(page["checkpoints"].as_array().unwrap().iter().all(|it| it["writes"].as_array().unwrap().len() == 1));
        assert_eq!((&page["incomplete"], &list(&node, &bank)["total"]), (&json!(false), &json!(1)));
    }
}

#[test]
fn a_write_that_was_cut_off_is_undone_without_an_alarm() {
    let mut node = Node::started("a");
    let bank = node.default_bank();
    write_chain(&node, &bank, None, &["1"]);
    let file = only_file(&node);
    let committed = fs::read(&file).unwrap().len();
    call(&node, "write", secret_step(&bank, "2", Some("1")));
    let whole = fs::read(&file).unwrap();
    for length in [committed + 1, committed + 40, whole.len() - 77, whole.len() - 1] {
        node.kill();
        fs::write(&file, &whole[..length]).unwrap();
        node.up();
        assert_eq!(ids(&read(&node, &bank)), ["1"], "cut at {length}");
        assert_eq!(doctor_check(&node)["ok"], true);
        assert!(!doctor_reports(&node, "damage"));
        write_chain(&node, &bank, Some("1"), &["3"]);
    }
}

#[test]
fn damage_is_reported_and_repaired_from_a_member() {
    let (a, b, link, bank) = pair(Node::new("a"));
    write_chain(&a, &bank, None, &["1"]);
    call(&a, "write", secret_step(&bank, "2", Some("1")));
    write_chain(&a, &bank, Some("2"), &["3"]);
    a.run(["sync", "--wait"]).ok();
    link.cut();
    link.seen_as_cut(&a, &b);
    let file = only_file(&a);
    let mut bytes = fs::read(&file).unwrap();
    let at = find(&bytes, SECRET.1.as_bytes()).unwrap();
    bytes[at] ^= 1;
    fs::write(&file, bytes).unwrap();

    let (status, reply) = a.http().post("threads/read", &json!({"bank": bank, "key": KEY, "id": "2"}));
    assert!(status == 500 && reply.to_string().contains("damaged"), "{reply}");
    let page = read(&a, &bank);
    assert_eq!((ids(&page), &page["incomplete"]), (vec!["3".to_owned(), "1".to_owned()], &json!(true)));
    assert_eq!(page["lost"], "history");
    let name = file.file_name().unwrap().to_string_lossy();
    assert!(doctor_reports(&a, &name));
    link.heal_to_equal(&a, &b, &bank);
    a.run(["sync", "--wait"]).ok();
    assert!(!doctor_reports(&a, &name));
    assert_eq!(read(&a, &bank)["chunks"][0]["data"], SECRET.0);
    assert_eq!(list(&a, &bank)["threads"], list(&b, &bank)["threads"]);
}

#[test]
fn retention_deletes_at_every_member_but_not_while_one_may_have_a_later_turn() {
    let mut a = Node::new("a");
    a.env.extend(
        [("FOLKLORE_THREADS_KEEP_SECONDS", "2"), ("FOLKLORE_TEST_SPEEDUP", "100")].map(|(k, v)| (k.into(), v.into())),
    );
    let (a, b, link, bank) = pair(a);
    link.cut();
    link.seen_as_cut(&a, &b);
    call(&a, "write", secret_step(&bank, "1", None));
    call(&a, "write", json!({"key": "unshared", "checkpoints": [{"id": "1"}]}));
    until("the unshared thread expires", PATIENCE, || (list(&a, &bank)["total"] == 1).then_some(()));
    assert!(text(&doctor_check(&a)["detail"]).contains("expired threads"));
    assert_eq!(ids(&read(&a, &bank)), ["1"]);

    link.heal_to_equal(&a, &b, &bank);
    until("the shared thread expires", PATIENCE, || (read(&b, &bank)["generation"] == 1).then_some(()));
    assert!(!contains(&a.data().join("threads"), SECRET.1) && !contains(&b.data().join("threads"), SECRET.1));
}

#[test]
fn a_member_that_leaves_erases_its_copies() {
    let a = Node::started("a");
    let mut b = Node::new("b");
    b.env.push(("FOLKLORE_TEST_SPEEDUP".into(), "100".into()));
    b.up();
    let bank = join(&a, &b);
    call(&a, "write", secret_step(&bank, "1", None));
    assert_eq!(ids(&read(&b, &bank)), ["1"]);
    let file = only_file(&b);
    b.run(["bank", "leave", &bank]).ok();
    until("the copy is erased", PATIENCE, || (!file.exists()).then_some(()));
    assert_eq!(ids(&read(&a, &bank)), ["1"]);
}

#[test]
fn a_restore_brings_threads_back_except_those_deleted_since() {
    let mut node = Node::started("a");
    let bank = node.default_bank();
    write_chain(&node, &bank, None, &["1"]);
    call(&node, "write", json!({"key": "deleted", "checkpoints": [{"id": "1", "data": SECRET.0}]}));
    let backup = node.scratch().join("home.backup").display().to_string();
    node.run(["backup", &backup]).ok();
    call(&node, "delete", json!({"key": "deleted"}));
    node.stop();
    node.run(["restore", &backup, "--force"]).ok();
    node.up();
    assert_eq!((ids(&read(&node, &bank)), &list(&node, &bank)["total"]), (vec!["1".to_owned()], &json!(1)));
    assert!(!contains(node.data(), SECRET.1));
}

#[test]
fn pages_cover_the_history_the_ancestors_and_the_threads_once() {
    let node = Node::started("a");
    let bank = node.default_bank();
    let checkpoints =
        [("1", "3"), ("2", "1"), ("fork", "1"), ("3", "2")].map(|(id, parent)| json!({"id": id, "parent": parent}));
    for key in [KEY, "b", "c"] {
        call(&node, "write", json!({"bank": bank, "key": key, "checkpoints": checkpoints}));
    }
    let pages = |operation: &str, mut request: Value, take: fn(&Value) -> Vec<String>| {
        let mut all = Vec::new();
        request["limit"] = json!(2);
        loop {
            let page = call(&node, operation, request.clone());
            all.extend(take(&page));
            request["cursor"] = page["next"].clone();
            if page["next"].is_null() {
                return all;
            }
        }
    };
    assert_eq!(pages("read", json!({"key": KEY}), ids), ["3", "fork", "2", "1"]);
    assert_eq!(pages("read", json!({"key": KEY, "before": "3"}), ids), ["fork", "2", "1"]);
    assert_eq!(pages("read", json!({"key": KEY, "before": "25"}), ids), ["2", "1"]);
    // The parents form a cycle, which must end.
    assert_eq!(pages("read", json!({"key": KEY, "ancestors": true}), ids), ["3", "2", "1", "3"]);
    let keys = |page: &Value| page["threads"].as_array().unwrap().iter().map(|it| text(&it["key"])).collect();
    let mut listed = pages("list", json!({}), keys);
    listed.sort();
    assert_eq!(listed, ["b", "c", KEY]);
}

#[test]
fn a_bad_write_stores_nothing_and_a_repeated_one_stores_nothing_more() {
    let node = Node::started("a");
    let bank = node.default_bank();
    for (status, field, value) in [
        (400, "key", json!("../up")),
        (400, "chunks", json!([{"id": SECRET_CHUNK, "data": "AAAA"}])),
        (400, "writes", json!([{"checkpoint": "1", "data": "not base64"}])),
        (400, "writes", json!([{"checkpoint": "1", "data": "AAAA".repeat(11_000)}])),
        (400, "writes", json!([{"checkpoint": ""}])),
        (404, "writes", json!([{"checkpoint": "1", "refs": [SECRET_CHUNK]}])),
        (409, "generation", json!(1)),
        (409, "expect", json!([{"namespace": "sub", "latest": "0"}])),
    ] {
        let mut request = step(&bank, "1", None);
        request[field] = value;
        assert_eq!(node.http().post("threads/write", &request).0, status, "{field}");
    }
    assert_eq!(node.status()["threads"]["bytes"], 0);
    write_chain(&node, &bank, None, &["1", "2"]);
    let before = list(&node, &bank);
    write_chain(&node, &bank, None, &["1", "2"]);
    assert_eq!(list(&node, &bank), before);
}

#[test]
fn a_fork_stays_behind_the_latest_checkpoint_when_its_thread_is_shared() {
    let node = Node::started("a");
    let bank = node.default_bank();
    call(&node, "write", json!({"key": KEY, "checkpoints": [{"id": "1"}, {"id": "2", "parent": "1"}]}));
    let fork =
        [("a", "1"), ("b", "a"), ("c", "b")].map(|(id, parent)| json!({"id": id, "parent": parent, "fork": true}));
    call(&node, "write", json!({"key": KEY, "checkpoints": fork}));
    assert_eq!(read(&node, &bank)["tips"], json!(["2", "c"]));
    call(&node, "write", json!({"bank": bank, "key": KEY, "writes": [{"checkpoint": "2"}]}));
    assert_eq!(read(&node, &bank)["tips"], json!(["2", "c"]));
}

#[test]
#[ignore = "needs permission to create namespaces"]
fn a_full_disk_is_reported_until_pruning_or_deleting_a_thread_frees_room() {
    if !is_inside() {
        let name = "a_full_disk_is_reported_until_pruning_or_deleting_a_thread_frees_room";
        return inside(&["-m"], "mount -t tmpfs -o size=16m tmpfs /mnt", name);
    }
    let mut node = Node::new_on(Path::new("/mnt"), "a");
    node.up();
    let large = |id: u32| json!({"key": KEY, "checkpoints": [{"id": id.to_string(), "data": "AAAA".repeat(10_000)}]});
    for id in 0..130 {
        call(&node, "write", large(id));
    }
    let mut filler = fs::File::create("/mnt/filler").unwrap();
    let mut erase_on_full_disk = |operation: &str, request: Value| {
        while filler.write_all(&[0; 4096]).is_ok() {}
        assert_eq!(node.http().post("threads/write", &large(999)).0, 500);
        assert_eq!(node.http().request("GET", "/readyz", "").unwrap().0, 503);
        assert!(doctor_reports(&node, "threads cannot be saved"));
        call(&node, operation, request);
        assert!(!doctor_reports(&node, "threads cannot be saved"));
    };
    let older: Vec<Value> = (0..100).map(|id| json!({"id": id.to_string()})).collect();
    erase_on_full_disk("write", json!({"key": KEY, "drop": older}));
    assert_eq!(ids(&call(&node, "read", json!({"key": KEY, "limit": 100}))).len(), 30);
    // Another thread, so that its deletion leaves room for a new reserve.
    for id in 0..60 {
        let mut request = large(id);
        request["key"] = json!("other");
        call(&node, "write", request);
    }
    // A disk that an earlier release has filled has no reserve.
    fs::remove_file(node.data().join("threads/reserve.tmp")).unwrap();
    erase_on_full_disk("delete", json!({"key": "other"}));
    call(&node, "write", large(999));
    assert_eq!(call(&node, "list", json!({}))["total"], 1);
}

//! A bank whose files were damaged: opened as far as it goes, with a word about it, and made whole by a peer. And homes that
//! may not be used.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{Read, Seek, SeekFrom, Write},
    path::Path,
};

use folklore_tests::{
    Link, Node, PATIENCE,
    inputs::{hotel_file, lesson},
    inside::{inside, is_inside, remount},
    node::{join, text},
    until,
};
use serde_json::json;

/// One way to damage the directory `store` of a home.
type Damage = (&'static str, fn(&Path));

/// The database and how much of it is used: sled takes room ahead, and what hits only that damages nothing.
fn database(store: &Path) -> (File, u64) {
    let path = store.join("bank/db");
    let bytes = fs::read(&path).expect("the database");
    let used = bytes.iter().rposition(|&byte| byte != 0).expect("something is in it") + 1;
    let file = File::options().read(true).write(true).open(path).expect("the database");
    (file, used as u64)
}

const DAMAGES: [Damage; 6] = [
    ("cut by a tenth", |store| {
        let (file, length) = database(store);
        file.set_len(length - length / 10).expect("it can be cut");
    }),
    ("cut in half", |store| {
        let (file, length) = database(store);
        file.set_len(length / 2).expect("it can be cut");
    }),
    ("bits flipped all over", |store| {
        let (mut file, length) = database(store);
        for n in 1..20 {
            let (at, mut byte) = (length * n / 20, [0]);
            file.seek(SeekFrom::Start(at)).and_then(|_| file.read_exact(&mut byte)).expect("a byte");
            file.seek(SeekFrom::Start(at)).and_then(|_| file.write_all(&[byte[0] ^ 0x10])).expect("a byte");
        }
    }),
    ("the first page overwritten", |store| {
        database(store).0.write_all(&[0xa5; 4096]).expect("a page");
    }),
    ("the database gone", |store| fs::remove_file(store.join("bank/db")).expect("it can be removed")),
    ("the count gone", |store| fs::remove_file(store.join("bank.count")).expect("it can be removed")),
];

#[test]
fn a_damaged_bank_says_so_uses_no_number_twice_and_gets_everything_back_from_a_peer() {
    for (what, damage) in DAMAGES {
        let (mut a, mut b) = (Node::new("a"), Node::new("b"));
        let link = Link::between(&mut a, &mut b);
        let bank = join(&a, &b);
        a.declare_no_customer_data();
        let file = hotel_file(a.scratch(), "desk.json", 0..40);
        let last = a.http().import(&json!({"paths": [file]})).last().expect("events");
        assert_eq!(last["event"], "done", "{last}");
        link.heal_to_equal(&a, &b, &bank);
        let mut whole: BTreeSet<String> = a.lesson_ids().into_iter().collect();
        assert!(whole.len() >= 40);

        a.stop();
        damage(&a.data().join("store"));
        link.cut();
        a.up();
        let (recovery, left) = (a.status()["recovery"].clone(), a.lessons().len());
        println!("{what}: {left} of {} lessons there; {recovery}", whole.len());
        // A cut may fall on pages that newer ones have replaced; then nothing is lost and nothing needs to be said.
        let harmless = what.starts_with("cut by") && left == whole.len();
        assert!(recovery.is_array() || harmless, "{what}: nothing is said of it");
        // Before it meets anybody.
        whole.insert(a.teach(&lesson("north")));
        link.follow(&a, &b);
        link.heal_to_equal(&a, &b, &bank);
        let listed: BTreeSet<String> = a.lesson_ids().into_iter().collect();
        assert_eq!(listed, whole, "{what}");
        let mut numbers = BTreeSet::new();
        for id in &listed {
            for claim in b.show(id)["claims"].as_array().expect("claims") {
                let number = (text(&claim["author"]), claim["seq"].as_u64());
                assert!(numbers.insert(number), "{what}: a number twice: {claim}");
            }
        }
        if recovery.is_array() {
            assert_only_local_losses_stay_reported(&mut a, what);
        }
        // And from then on it opens as it was left.
        a.stop();
        a.up();
        assert_eq!(a.lessons().len(), whole.len(), "{what}");
    }
}

/// Records and lessons return from a peer without a restart. Lost runs and settings fail `doctor` until they are accepted.
fn assert_only_local_losses_stay_reported(node: &mut Node, what: &str) {
    let list = node.data().join("store/bank.lost");
    let is_refillable = |line: &str| line.starts_with("record ") || line.starts_with("the text of lesson ");
    let is_mended = fs::read_to_string(&list).unwrap_or_default().lines().all(is_refillable);
    assert!(!is_mended || what != "the database gone", "its runs must be listed as lost");
    node.json(["sync", "--wait"]);
    let doctor = until(&format!("{what}: the peer has refilled the bank"), PATIENCE, || {
        let doctor = node.run(["doctor", "--verify"]).json();
        let checks = doctor["checks"].as_array().unwrap();
        let failed: Vec<String> = checks.iter().filter(|it| it["ok"] == false).map(|it| text(&it["name"])).collect();
        let is_settled = if is_mended { failed.is_empty() } else { failed == ["bank"] };
        let report = doctor.to_string();
        (is_settled && report.contains("refilled: ")).then_some(report)
    });
    assert!(node.status()["recovery"].to_string().contains("refilled: "), "{what}");
    if !is_mended {
        assert!(doctor.contains("has lost data") && doctor.contains("bank.lost"), "{what}: {doctor}");
        node.stop();
        fs::remove_file(list).unwrap();
        node.up();
        let doctor = node.run(["doctor", "--verify"]).json();
        let is_passed = doctor["checks"].as_array().unwrap().iter().any(|it| it["name"] == "bank" && it["ok"] == true);
        assert!(is_passed, "{what}: {doctor}");
    }
}

#[test]
#[cfg(unix)]
fn a_home_that_this_user_may_not_use_is_one_clear_error_and_loses_nothing() {
    use std::{
        os::unix::{fs::MetadataExt, process::CommandExt},
        process::Command,
    };

    use folklore_tests::{
        Ran,
        command::{bare, finish},
        program::program,
    };

    /// `nobody`: neither root nor the user who runs the tests.
    const ANOTHER: u32 = 65_534;

    fn sh(script: &str, on: &Path) {
        let ran = Command::new("sh").args(["-ec", script, "sh"]).arg(on).output().expect("a shell");
        assert!(ran.status.success(), "{script}: {ran:?}");
    }

    let mut node = Node::started("denied");
    let id = node.teach(&lesson("amber"));
    let file = hotel_file(node.scratch(), "desk.json", 0..1);
    // Root may do anything, so then another user tries, with a program where that user can get at it.
    let is_root = fs::metadata(node.scratch()).expect("our own directory").uid() == 0;
    let copy = node.scratch().join("folklore");
    fs::copy(program(), &copy).expect("the program can be copied");
    let data = node.data().to_owned();
    let attempt = |args: &[&str]| -> Ran {
        let mut command = Command::new(&copy);
        bare(&mut command);
        command.arg("--data").arg(&data).args(args);
        if is_root {
            command.uid(ANOTHER).gid(ANOTHER);
        }
        finish(command, None)
    };
    let import = ["import", file.to_str().expect("a path")];
    let refused = |args: &[&str]| {
        let ran = attempt(args).code(1);
        let line = ran.one_line();
        println!("{args:?}: {line}");
        assert!(line.contains("ermission denied") && line.contains("give this user"), "{args:?}: {line}");
    };
    // Somebody else's home, with its daemon up.
    sh("chmod 0755 \"$1\"", node.scratch());
    sh(if is_root { "chmod 0700 \"$1\"" } else { "chmod 0 \"$1\"" }, &data);
    refused(&["up"]);
    refused(&import);
    sh("chmod 0700 \"$1\"", node.data());
    assert_eq!(node.lesson_ids(), [id.as_str()]);
    node.stop();

    // One's own home, and nothing in it may be written.
    let give = if is_root { format!("chown -R {ANOTHER} \"$1\" && ") } else { String::new() };
    sh(&format!("{give}chmod -R a-w \"$1\""), node.data());
    let ran = attempt(&["up"]).code(1);
    println!("read-only: {}", ran.one_line());
    assert!(ran.one_line().contains("give this user"), "{}", ran.one_line());
    assert!(attempt(&import).code(3).one_line().contains("start one with"));
    let take = if is_root { "chown -R 0 \"$1\" && " } else { "" };
    sh(&format!("{take}chmod -R u+w \"$1\""), node.data());
    node.up();
    assert_eq!(node.lesson_ids(), [id.as_str()]);
    // To the doctor a home whose owner changed looks like a copy; what is in it is whole.
    let examined = node.run(["doctor", "--verify"]).json();
    let checks = examined["checks"].as_array().expect("a list");
    let hashes = checks.iter().find(|check| check["name"] == "hashes and signatures").expect("they were checked");
    assert_eq!(hashes["ok"], true, "{hashes}");
}

/// Where the disk is, inside.
const DISK: &str = "/mnt";

#[test]
#[ignore = "needs permission to create namespaces"]
fn a_home_on_a_read_only_disk_is_one_clear_error_and_loses_nothing() {
    if !is_inside() {
        let name = "a_home_on_a_read_only_disk_is_one_clear_error_and_loses_nothing";
        return inside(&["-m"], &format!("mount -t tmpfs -o size=64m tmpfs {DISK}"), name);
    }
    let mut node = Node::new_on(Path::new(DISK), "a");
    node.up();
    let id = node.teach(&lesson("amber"));
    node.stop();
    remount(DISK, "ro");
    let ran = node.run(["up"]).code(1);
    println!("{}", ran.one_line());
    assert!(ran.one_line().contains("mount it writable"), "{}", ran.one_line());
    remount(DISK, "rw");
    node.up();
    assert_eq!(node.lesson_ids(), [id]);
}

#[test]
fn a_bank_that_no_daemon_serves_is_verified_from_its_files() {
    let mut node = Node::started("alone");
    node.teach(&lesson("amber"));
    node.stop();
    let check = |node: &Node| {
        let doctor = node.run(["doctor", "--verify"]).code(1).json();
        let checks = doctor["checks"].as_array().expect("checks");
        let of = |name: &str| checks.iter().find(|check| check["name"] == name).cloned();
        assert_eq!(of("daemon").expect("a word on the daemon")["ok"], false, "it is not up");
        of("hashes and signatures").unwrap_or_else(|| panic!("nothing was verified: {doctor}"))
    };
    let good = check(&node);
    let says = text(&good["detail"]);
    assert!(good["ok"] == true && says.contains("no daemon runs") && says.contains("1 records, 1 lessons"), "{says}");
    fs::remove_file(node.data().join("store/bank/db")).expect("it can be removed");
    let bad = check(&node);
    assert!(bad["ok"] == false && text(&bad["detail"]).contains("missing: record "), "{bad}");
    assert!(!node.data().join("store/bank/db").exists(), "a check changed something");
}

//! The mailbox, and nodes that sleep outside their shifts.

use folklore_sim::{
    baseline,
    experiment::{MAILBOX_DELIVERS, ROOTS_ARE_EQUAL},
    measure::summary::RunRow,
    observe::Observed,
    runner,
    scenario::{Arm, Scenario},
    shrink,
};

const MINUTE_MS: u64 = 60_000;

/// Node 0 is awake for minutes 0 to 20 of each hour, and nodes 1 and 2 for minutes 30 to 50. Node 3 is the host.
const APART: &str = r#"
run = { duration = "2h", settle = "2h" }
site = [{ name = "a", nodes = 1 }, { name = "b", nodes = 2 }, { name = "git", nodes = 1 }]
shift = [{ nodes = "a", at = "0s", for = "20m", every = "1h" }, { nodes = "b", at = "30m", for = "20m", every = "1h" }]
workload = { task_every = "4m" }
measure = { look_every = "5m" }
mailbox = { host = "git" }
"#;

fn scenario(text: &str) -> Scenario {
    Scenario::parse("test", text).unwrap_or_else(|error| panic!("{error}"))
}

fn row(scenario: &Scenario) -> RunRow {
    runner::run_one(runner::simulate, scenario, Arm::Folklore, 1).unwrap().row
}

/// The events of a run whose checks all hold.
fn events(text: &str) -> Vec<(u64, Observed)> {
    let mut events = Vec::new();
    let ending = runner::simulate(&scenario(text), Arm::Folklore, 1, &mut events).unwrap();
    assert!(ending.converged && ending.violations.is_empty(), "{ending:?}\n{text}");
    events
}

/// When `node` stored a record that came from `source`.
fn arrivals(events: &[(u64, Observed)], node: usize, source: usize) -> Vec<u64> {
    let is_match =
        |it: &Observed| matches!(*it, Observed::Stored { node: n, from, .. } if (n, from) == (node, Some(source)));
    events.iter().filter(|(_, it)| is_match(it)).map(|(at_ms, _)| *at_ms).collect()
}

fn fails(row: &RunRow, check: &str) -> bool {
    row.violations.iter().any(|violation| violation.starts_with(check))
}

#[test]
fn nodes_that_are_never_awake_together_converge_only_through_the_mailbox() {
    let with = row(&scenario(APART));
    assert_eq!((with.violations.len(), with.figures["set.stale"], with.figures["set.lost"]), (0, 0.0, 0.0), "{with:?}");
    assert_eq!(with, row(&scenario(APART)), "the run is deterministic");

    let (_, direct) = baseline::of(&scenario(APART)).into_iter().find(|(name, _)| *name == "direct").unwrap();
    let direct = row(&direct);
    assert_eq!(direct.figures["attempts"], with.figures["attempts"]);
    assert!(direct.figures["set.acknowledged"] > 5.0);
    assert_eq!(direct.figures["set.stale"], direct.figures["set.acknowledged"]);
    // Every node is asleep when the run ends, which does not excuse it from the check.
    let disabled =
        APART.replace(r#"host = "git""#, r#"host = "git", enabled = false"#).replace("e = \"2h", "e = \"115m");
    assert!(fails(&row(&scenario(&disabled)), ROOTS_ARE_EQUAL));
}

#[test]
fn a_run_that_ends_before_the_next_exchange_names_the_setting() {
    let hurried = APART.replace(r#"duration = "2h", settle = "2h""#, r#"duration = "110m", settle = "1m""#);
    let violations = row(&scenario(&hurried)).violations;
    assert!(
        !violations.is_empty() && violations.iter().all(|it| it.contains("make run.settle longer")),
        "{violations:?}"
    );
}

#[test]
fn agents_work_only_during_shifts_and_never_on_the_host() {
    let mut attempts = [0; 4];
    for (at_ms, event) in events(APART) {
        if let Observed::Attempted { node, .. } = event {
            assert!(if node == 0 { 0..20 } else { 30..50 }.contains(&(at_ms / MINUTE_MS % 60)), "{node} {at_ms}");
            attempts[node] += 1;
        }
    }
    assert_eq!(attempts.map(|count| count > 0), [true, true, true, false]);
}

#[test]
fn a_node_pushes_seconds_after_it_learns_and_fetches_when_it_wakes() {
    let events = events(APART);
    let taught = events.iter().find(|(_, it)| matches!(it, Observed::Taught { node: 0, .. })).unwrap().0;
    assert!((2_000..3_500).contains(&(arrivals(&events, 3, 0)[0] - taught)));
    assert!((30 * MINUTE_MS..30 * MINUTE_MS + 1_000).contains(&arrivals(&events, 1, 3)[0]));
}

#[test]
fn nodes_without_direct_links_poll_the_mailbox() {
    let text = r#"run = { duration = "20m" }
        site = [{ name = "a", nodes = 3, known = 0 }]
        mailbox = { host = "a/2" }
        workload = { task_every = "1m" }"#;
    let row = row(&scenario(text));
    assert!(row.violations.is_empty(), "{row:?}");
    assert!((20.0..63.0).contains(&row.figures["staleness.max_s"]), "{row:?}");
}

#[test]
fn a_node_that_cannot_reach_the_mailbox_is_served_by_gossip() {
    let fault = r#"fault = [{ kind = "drop-partition", at = "0s", groups = ["git", "b/1"] }]"#;
    let events = events(&format!("{APART}{fault}"));
    assert_eq!((arrivals(&events, 2, 3), arrivals(&events, 3, 2)), (vec![], vec![]));
    assert!(!arrivals(&events, 2, 1).is_empty());
}

#[test]
fn outages_of_the_host_delay_records_and_lose_none() {
    for kind in ["isolate", "crash", "pause", "disk-full"] {
        let events =
            events(&format!(r#"{APART}fault = [{{ kind = "{kind}", nodes = "git", at = "0s", for = "65m" }}]"#));
        assert_eq!(arrivals(&events, 3, 0)[0] / MINUTE_MS, 65, "{kind}");
    }
    let lossy = |loss: &str| scenario(&format!(r#"{APART}links = {{ between = {{ loss = "{loss}" }} }}"#));
    assert_eq!(row(&lossy("40%")).violations, [""; 0]);
    assert!(fails(&row(&lossy("100%")), ROOTS_ARE_EQUAL));
}

#[test]
fn nodes_repair_lost_batches_and_failed_writes() {
    for fault in [
        r#"kind = "restore-old-copy", nodes = "git", at = "85m", for = "1m", age = "80m""#,
        r#"kind = "restore-old-copy", nodes = "a", at = "85m", for = "1m", age = "80m""#,
        r#"kind = "disk-full", nodes = "a", at = "55m", for = "15m""#,
        r#"kind = "crash", nodes = "b", at = "25m", for = "10m""#,
    ] {
        let row = row(&scenario(&format!("{APART}fault = [{{ {fault} }}]")));
        assert_eq!((row.violations.len(), row.figures["set.stale"]), (0, 0.0), "{fault}: {row:?}");
    }
}

#[test]
fn the_mailbox_does_not_bypass_a_removal() {
    // The owner removes both nodes of site b while they sleep. They teach on until they reach the mailbox.
    let removal = r#"policy = [{ at = "5m", action = "purge", nodes = "b" }]
        fault = [{ kind = "isolate", nodes = "git", at = "25m", for = "24m" }]"#;
    let events = events(&format!("{APART}{removal}"));
    assert!(arrivals(&events, 3, 1).len() + arrivals(&events, 3, 2).len() > 0, "the remote takes any push");
    assert_eq!(arrivals(&events, 0, 3), [0; 0]);
}

#[test]
fn the_delivery_check_finds_lost_pushes_and_skipped_batches() {
    for bug in ["lose-push", "skip-batch"] {
        let planted = scenario(&APART.replace(r#"host = "git""#, &format!(r#"host = "git", plant = "{bug}""#)));
        assert!(fails(&row(&planted), MAILBOX_DELIVERS), "{bug}");
        let smaller = shrink::shrink(runner::simulate, &planted, &mut |_, _| {}).unwrap().scenario;
        assert!(smaller.nodes() < 4, "{bug}");
        assert_eq!(scenario(&smaller.to_toml()), smaller);
    }
}

#[test]
fn invalid_mailboxes_and_shifts_are_refused() {
    let hostile = "fault = [{ kind = \"flood\", at = \"1m\", nodes = \"git\" }]\nmailbox =";
    for (from, to, message) in [
        (r#"host = "git""#, r#"host = "a""#, "host must be a node other than the first"),
        (r#"host = "git""#, r#"host = "b""#, "host must be one node"),
        (r#"host = "git""#, "", "[mailbox] needs the key `host`"),
        ("mailbox =", hostile, "host must be a node that no fault makes hostile"),
        (r#"for = "20m""#, r#"for = "2h""#, "[[shift]] for must be at most `every`, which is 1h"),
    ] {
        let error = Scenario::parse("test", &APART.replace(from, to)).unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
    }
}

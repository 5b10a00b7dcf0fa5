//! What the statistics keep of scanned transcripts, and what erases it.

use std::fs;

use serde_json::json;

use super::machine::{Machine, fix};

#[test]
fn scanned_errors_hold_no_secret_stay_local_and_go_with_their_import() {
    let machine = Machine::new("");
    machine.start_team(&[]);
    for _ in 0..2 {
        machine.transcript(&machine.shop, &fix("DB_PW=Blue-Heron-42 ", "tabulate"));
        machine.transcript(&machine.shop, &fix("cd drafts && ", "quillfeather"));
        machine.transcript(&machine.sideline, &fix("", "northwind"));
    }
    let saved = || fs::read_to_string(machine.node.data().join("stats.json")).unwrap_or_default();
    machine.ok(&["scan"]);
    assert_eq!(machine.ok(&["stats", "--json"]).json()["top_errors"], json!([]), "nothing is stored without consent");

    machine.ok(&["scan", "--learn", "rules", "--bank", "shop"]);
    let words = ["tabulate_report.py", "northwind", "Blue-Heron", "quillfeather"];
    assert_eq!(words.map(|word| saved().contains(word)), [true, true, false, false], "{}", saved());
    let cures = machine.ok(&["cure", "--json"]).stdout;
    assert!(
        cures.contains("DB_PW=[REDACTED") && !cures.contains("redacted_") && !cures.contains("northwind"),
        "{cures}"
    );
    assert!(!machine.pushed_to("acme/shop").contains("northwind"));

    machine.ok(&["import", "--undo"]);
    assert_eq!(words.map(|word| saved().contains(word)), [false; 4], "{}", saved());
}

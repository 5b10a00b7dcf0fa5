//! Backtests of the first precedent, which need no model.

use std::fs;

use serde_json::{Value, json};

use super::bench::{ACCOUNTS, Bench, GOODS, by_policy, of_arms};

/// A seeded number below `limit`.
fn draw(number: usize, limit: usize) -> usize {
    let mixed = (number as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    ((mixed ^ (mixed >> 29)).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 33) as usize % limit
}

/// Replaces the table by invoices of 100 suppliers. `answer` gets the row and its supplier.
fn write_invoices(bench: &Bench, answer: impl Fn(usize, usize) -> Value) {
    let line = |row: usize| {
        let supplier = draw(row, 100);
        let name = String::from_iter([supplier / 10, supplier % 10].map(|digit| char::from(b"bcdfgklmnp"[digit])));
        json!({ "input": format!("Invoice from Zor{name}ax"), "expected": answer(row, supplier) }).to_string()
    };
    fs::write(bench.table(), Vec::from_iter((0..900).map(line)).join("\n")).unwrap();
}

#[test]
fn the_first_precedent_is_compared_with_the_commonest_answer() {
    let bench = Bench::new(by_policy);
    let report = bench.run_without_model(&["--json"]).ok().json();
    assert_eq!(of_arms(&report, "arm"), json!(["commonest", "first_precedent"]));
    assert_eq!(of_arms(&report, "passed"), json!([6, 24]));
    assert_eq!(report["verdict"], "gain");
    assert!(report["arms"][1]["tokens"].as_u64() > Some(0));

    let text = bench.run_without_model(&[]).ok().stdout;
    assert!(text.contains("counts as answered by the commonest answer") && text.contains("--model NAME"), "{text}");
    assert!(text.contains("'folklore gateway --upstream URL'") && text.contains("header Folklore-Run"), "{text}");
    assert!(text.ends_with("folklore fleet init\nfolklore import 'past cases.csv'\n"), "{text}");
    assert_eq!(bench.model.heard(), "");
    assert!(bench.run_without_model(&["--grader", "true"]).code(2).stderr.contains("--model"));
}

#[test]
fn precedents_stop_for_shuffled_answers() {
    let bench = Bench::new(by_policy);
    write_invoices(&bench, |row, _| ACCOUNTS[draw(row + 5_000, ACCOUNTS.len())].into());
    let report = bench.run_without_model(&["--json"]).ok().json();
    assert_eq!(report["verdict"], "no_clear_gain");
    assert_eq!(report["arms"][1]["cases_with_precedents"], 0);
    let summary = report["summary"].as_str().unwrap();
    assert!(summary.contains("Precedents are disabled") && summary.contains("checks that again"), "{summary}");

    let text = bench.run_without_model(&["--sites", "3"]).ok().stdout;
    for warning in ["no better than always giving the commonest answer", "too weak to be added", "a site may not help"]
    {
        assert!(text.contains(warning), "{text}");
    }
}

#[test]
fn records_are_compared_by_their_recurring_fields() {
    let bench = Bench::new(by_policy);
    // The last row has another account than its supplier's.
    write_invoices(&bench, |row, supplier| {
        let account = ACCOUNTS[(supplier + usize::from(row == 899)) % ACCOUNTS.len()];
        json!({ "account": account, "currency": "EUR", "entry": row })
    });
    let report = bench.run_without_model(&["--json", "--test", "50"]).ok().json();
    assert_eq!(report["arms"][1]["passed"], 49, "{report}");
    assert_eq!(report["verdict"], "gain");
}

#[test]
fn a_pool_knows_more_suppliers_than_an_isolated_site() {
    let bench = Bench::new(by_policy);
    write_invoices(&bench, |_, supplier| ACCOUNTS[supplier % ACCOUNTS.len()].into());
    let report = bench.run_without_model(&["--json", "--sites", "10", "--test", "100"]).ok().json();
    let points = report["pooling"]["points"].as_array().unwrap();
    assert_eq!(Vec::from_iter(points.iter().map(|point| &point["cases"])), [50, 100, 200, 400, 800]);
    let rate = |at: usize, curve: &str| points[at][curve].as_f64().unwrap();
    assert!(rate(4, "pooled") > rate(4, "best_site") + 0.15, "{points:?}");
    assert!(rate(4, "isolated") > rate(0, "isolated") + 0.15, "{points:?}");
    assert_eq!(points[4]["pooled"], report["arms"][1]["pass_rate"]);
    let page = fs::read_to_string(bench.folder().join("report.html")).unwrap();
    assert!(page.contains(report["sites_svg"].as_str().unwrap()));

    for sites in ["0", "1", "1000000000"] {
        assert!(bench.run_without_model(&["--sites", sites]).code(2).stderr.contains("from 2 to 100"));
    }
    assert!(bench.run_without_model(&["--sites", "10", "--test", "895"]).code(2).stderr.contains("lower --sites"));
}

#[test]
fn alternatives_name_the_columns_of_unlike_files() {
    let bench = Bench::new(by_policy);
    let rows = |first: usize| (first..first + 40).map(|row| format!("{},{row},{}\n", GOODS[row % 4], by_policy(row)));
    fs::write(bench.table(), format!("Goods,Amount,Account\n{}", String::from_iter(rows(0)))).unwrap();
    fs::write(bench.path("new.csv"), format!("item_kind,amount,ledger\n{}", String::from_iter(rows(40)))).unwrap();
    fs::write(bench.path("other.csv"), "Goods,Amount,Code\npaper,1,A\n").unwrap();
    let flags = ["--input", "Goods|Item kind,Amount", "--expected", "Account|Ledger", "--json"];
    let report = bench.run_without_model(&[&["new.csv", "other.csv"][..], &flags].concat()).ok().json();
    assert_eq!(report["cases"], json!({"training": 64, "test": 16, "paired": 16}));
    assert_eq!(report["results"][15]["task"], r#"{"Goods":"sandwiches","Amount":"79"}"#);
    assert!(report["warnings"].to_string().contains("other.csv"), "{report}");
    assert!(bench.run_without_model(&["--expected", "Sum|Total"]).code(2).stderr.contains("its columns are"));
}

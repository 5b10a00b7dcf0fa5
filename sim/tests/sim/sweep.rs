//! `run --sweep`.

use folklore_sim::{
    scenario::{Scenario, shipped},
    sweep::Sweep,
};
use serde_json::Value;

use crate::cli::{SMALL, run, written};

#[test]
fn a_swept_value_gives_the_scenario_that_an_edit_would() {
    let text = shipped::text("time-zones").unwrap();
    for (sweep, from, to) in [
        ("shift.for=9h,6h", r#"for = "8h""#, r#"for = "6h""#),
        ("shift.1.at=7h,9h", r#"at = "9h""#, r#"at = "7h""#),
        ("site.london.nodes=5,10", "\"london\"\nnodes = 2", "\"london\"\nnodes = 5"),
        ("links.between.loss=5%,0.5", "jitter =", "loss = 0.05, jitter ="),
        ("links.between.rate=1Mbit/s,1MiB/s", "jitter =", "rate = \"1Mbit/s\", jitter ="),
        ("mailbox.every=10m,90s", "[mailbox]", "[mailbox]\nevery = \"90s\""),
        ("agents.follow=0.7, 1", "[workload]", "[agents]\nfollow = 0.7\n[workload]"),
        ("expect.bound.2.at_most=-1,2", "at_most = 1.1", "at_most = -1"),
    ] {
        let parsed: Sweep = sweep.parse().unwrap();
        let edited = Scenario::parse("test", &text.replace(from, to)).unwrap();
        assert_eq!(parsed.scenarios("test", text).unwrap()[0].1, edited, "{sweep}");
    }
}

#[test]
fn a_bad_sweep_is_refused_before_anything_runs() {
    for (args, message) in [
        (&["shift.for"][..], "expected PATH=VALUE,VALUE"),
        (&["shift..for=1h,2h"], "expected PATH=VALUE,VALUE"),
        (&["shift.for=1h"], "give from 2 to 20 values"),
        (&["shift.for=1h,soon"], "\"soon\" is not a number"),
        (&["shift.for=1h,60m"], "1h and 60m are the same value"),
        (&["shift.for=1,2"], "shift.for = 1: [[shift]] for must be a duration"),
        (&["shift.for=1h,2d"], "shift.for = 2d: [[shift]] for must be at most `every`"),
        (&["mailbox.evry=1m,2m"], "[mailbox] has no key `evry`; it may have host, enabled, every"),
        (&["fault.3.for=1h,2h"], "there is no item 3; the list has 1"),
        (&["site.paris.nodes=1,2"], "no item is named `paris`; the names are tokyo, london"),
        (&["run.seeds.max=1,2"], "a value of type integer has no key `max`"),
        (&["agents.follow=0.5,1", "--follow", "0.7"], "give the same scenario"),
        (&["shift.for=1h,2h", "--figure", "speed"], "no metric named speed"),
        (&["shift.for=1h,2h", "--sweep", "shift.for=3h,4h"], "two different parameters"),
        (&["shift.for=1h,2h", "--sweep", "agents.follow=0,1", "--sweep", "agents.rate=0,1"], "at most twice"),
        (&["shift.for=1h,2h", "--sweep", "shift.every=1h,2h"], "not \"2h\" (with shift.every = 1h)"),
        (&["shift.for=1h,2h", "--real"], "cannot be used with"),
    ] {
        let (code, _, stderr) = run(&[&["run", "time-zones", "--sweep"], args].concat());
        assert!(code == 2 && stderr.contains(message), "{args:?}: {code} {stderr}");
    }
}

#[test]
fn a_sweep_reports_the_runs_that_it_stands_for() {
    let directory = tempfile::tempdir().unwrap();
    let (file, out) = (written(directory.path(), "small.toml", SMALL), directory.path().join("out"));
    let sweep = ["--sweep", "fault.for=4m,1m", "--figure", "staleness.max_s", "--out", out.to_str().unwrap()];
    let (code, stdout, stderr) = run(&[&["run", &file, "--arm", "folklore"], &sweep[..]].concat());
    assert!(code == 0 && stdout.starts_with("Between fault.for = 1m and 4m"), "{stdout}{stderr}");

    let read = |name: &str| std::fs::read_to_string(out.join(name)).unwrap();
    let json: Value = serde_json::from_str(&read("sweep.json")).unwrap();
    let alone: Value = serde_json::from_str(&run(&["run", &file, "--arm", "folklore", "--json"]).1).unwrap();
    assert_eq!(json["points"][1]["results"], alone);
    let mean =
        |at: usize| json["points"][at]["results"]["means"]["folklore"]["staleness.max_s"]["mean"].as_f64().unwrap();
    assert!(mean(0) + 60.0 < mean(1), "{} {}", mean(0), mean(1));
    assert!(read("sweep.csv").contains(&format!("\nfault.for,4m,240,folklore,staleness.max_s,{:.0}", mean(1).floor())));
    assert!(read("sweep.svg").contains("class=\"folklore\"") && !read("sweep.svg").contains("NaN"));
    assert!(read("report.html").contains("href=\"at-4m/report.html\"") && read("at-4m/report.html").contains("<h1>"));
}

#[test]
fn a_sweep_is_plotted_to_scale_on_an_axis_in_plain_words() {
    let directory = tempfile::tempdir().unwrap();
    let file = written(directory.path(), "small.toml", SMALL);
    let out = directory.path().join("out");
    let sweep = ["--sweep", "fault.0.for=1m,2m,4m", "--figure", "staleness.max_s", "--out", out.to_str().unwrap()];
    let (code, _, stderr) = run(&[&["run", &file, "--arm", "folklore", "--seeds", "1"], &sweep[..]].concat());
    assert_eq!(code, 0, "{stderr}");

    let plot = std::fs::read_to_string(out.join("sweep.svg")).unwrap();
    assert!(plot.contains(">length of the partition (minutes)<") && !plot.contains("fault.0"), "{plot}");
    let dots = plot.lines().filter(|line| line.starts_with("<circle") && line.contains("folklore-text"));
    let x: Vec<f64> = dots.map(|dot| dot.split('"').nth(1).unwrap().parse().unwrap()).collect();
    assert!(x.len() == 3 && ((x[2] - x[1]) / (x[1] - x[0]) - 2.0).abs() < 0.01, "{x:?}");
    for file in ["timeline.svg", "repeat-failures.svg", "held-share.svg", "space-time.svg"] {
        let plot = std::fs::read_to_string(out.join("at-4m").join(file)).unwrap();
        assert!(plot.contains(">partition</text>") && plot.contains(">time since the start (minutes)<"), "{file}");
    }
}

#[test]
fn a_sweep_names_the_values_at_which_an_expectation_fails() {
    let directory = tempfile::tempdir().unwrap();
    let bound = "[[expect.bound]]\nfigure = \"staleness.max_s\"\nat_most = 150\n";
    let file = written(directory.path(), "bounded.toml", &format!("{SMALL}{bound}"));
    let (code, stdout, _) = run(&["run", &file, "--arm", "folklore", "--seeds", "1", "--sweep", "fault.for=1m,4m"]);
    let failed: Vec<&str> = stdout.lines().filter(|line| line.starts_with("FAILED")).collect();
    assert!(code == 1 && failed.len() == 1 && failed[0].contains("(fault.for = 4m)"), "{stdout}");
}

#[test]
fn two_sweeps_run_every_pair_of_values() {
    let directory = tempfile::tempdir().unwrap();
    let file = written(directory.path(), "small.toml", SMALL);
    let out = directory.path().join("out");
    let json = |more: &[&str]| {
        let common = ["run", &file, "--arm", "central", "--seeds", "1", "--json", "--sweep", "fault.for=1m,4m"];
        serde_json::from_str::<Value>(&run(&[&common, more].concat()).1).unwrap()
    };
    let grid = json(&["--sweep", "agents.follow=1,0.5", "--out", out.to_str().unwrap()]);
    assert_eq!(grid["sweeps"][0]["sweep"], json(&["--follow", "0.5"]));
    assert_eq!(grid["sweeps"][1]["sweep"], json(&[]));

    let read = |name: &str| std::fs::read_to_string(out.join(name)).unwrap();
    let is_row = |line: &str| line.starts_with("fault.for,4m,240,cached,") && line.ends_with(",agents.follow,0.5,0.5");
    assert!(read("sweep.csv").lines().any(is_row));
    let link = "at-0.5/at-4m/report.html";
    assert!(read("report.html").contains(link) && out.join(link).is_file());
}

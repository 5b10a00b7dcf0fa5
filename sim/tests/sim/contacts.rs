//! Contact traces: the forms that are read, the errors, and how records follow the contacts.

use std::fs;

use folklore_sim::{
    experiment,
    observe::Observed,
    scenario::{Arm, Scenario},
    trace::Trace,
};
use tempfile::TempDir;

use crate::cli;

const SCENARIO: &str = r#"
run = { duration = "12m", settle = "0s", seeds = 1 }
site = [{ name = "a", nodes = 3 }]
workload = { task_every = "30s" }
contacts = { file = "trace" }
"#;
const SAMPLES: &str = "140\t9\t10\tMED\tADM\n160\t10\t9\tADM\tMED\n500\t10\t11\tADM\tNUR\n";
/// Node 1 meets node 0 in minutes 0 and 4, and node 2 in minute 8.
const RELAY: &str = "i j start end\n0 1 0 60\n0 1 240 300\n1 2 480 540\n";

fn study(scenario: &str, trace: impl AsRef<[u8]>) -> (TempDir, Scenario) {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("trace"), trace).unwrap();
    let path = cli::written(directory.path(), "ward.toml", scenario);
    (directory, Scenario::load(path.as_ref()).unwrap())
}

fn read(trace: impl AsRef<[u8]>) -> Result<Trace, String> {
    let (_directory, study) = study(SCENARIO, trace);
    Trace::load(study.options.contacts.as_ref().unwrap(), &study).map_err(|error| error.to_string())
}

struct Delivery {
    minute: u64,
    pair: (usize, usize),
    hops: u32,
}

fn deliveries(study: &Scenario) -> Vec<Delivery> {
    let mut events = Vec::new();
    let end = experiment::run(study, Arm::Folklore, 1, &mut events).unwrap();
    assert_eq!(end.violations, []);
    let delivery = |(at_ms, event): (u64, Observed)| match event {
        Observed::Stored { node, from: Some(from), hops, .. } => {
            Some(Delivery { minute: at_ms / 60_000, pair: (node.min(from), node.max(from)), hops })
        }
        _ => None,
    };
    events.into_iter().filter_map(delivery).collect()
}

#[test]
fn every_form_gives_the_same_contacts() {
    let expected = read(SAMPLES).unwrap();
    assert_eq!(expected.to_string(), "3 participants, 2 contacts in 6m20s");
    for form in [
        "1385982020 9 10\r\n1385982040  9 10\r\n\r\n1385982380 10 11",
        "# Each line is t i j\n500 11 10\n140 9 10\n160 9 10\n160 9 10\n",
        "\u{feff},contact_time,day,id1,id2\n0,0,1,9,10\n1,20,1,9,10\n2,360,1,10,11\n",
        "t\ti\tj\tDateTime\n0\tANN\tBOB\t1/6/2019 07:50\n20\tANN\tBOB\t1/6/2019 07:50\n360\tBOB\tEVE\t1/6/2019 07:56\n",
        "Ward 3;;\n\"Source\";\"Target\";\"Time\"\n9;10;140\n;;\n9;10;160\n10;11;500\n",
        "# source, target, time\n9,10,140\n9,10.0,160\n10,11,500\n",
        "9,10,140\n9,10,160\n10,11,500\n",
        "% sym positive\n9 10 1\t140\n9 10 1\t160\n10 11 1\t500\n",
        "t i j duration\n7 9 10 40\n367 10 11 20\n",
        "9 10 140 1\n9 10 160 3\n10 11 500 2\n",
        "9 10 143 183\n10 11 503 523\n",
        "9\t10\t140\t180\t1\t0\n10\t11\t500\t520\t1\t0\n",
        "9 10 143 40\n10 11 503 20\n",
        "1385982020000 9 10\n1385982040000 9 10\n1385982380000 10 11\n",
        "9,10,1385982020123,1385982060123\n10,11,1385982380123,1385982400123\n",
        "9,10,1385982020000,40000\n10,11,1385982380000,20000\n",
        "i,j,start_ms,end (ms)\n9,10,0,40000\n10,11,360000,380000\n",
        "i j start duration_s\n9 10 1385982020000 40\n10 11 1385982380000 20\n",
        "0.10 CONN 9 10 up\n40.10 CONN 10 9 down\n360.10 CONN 10 11 up\n380.10 CONN 10 11 down\n",
        "0 C M1 p9 p10 50\n0,5 CONN p9 p10 UP bt\n5 CONN p9 p10 up wifi\n9 CONN p9 p10 down bt\n\
         40,5 CONN p9 p10 down wifi\n380,5 CONN p10 p11 down\n360,5 CONN p10 p11 up\n",
    ] {
        assert_eq!(read(form).as_ref(), Ok(&expected), "{form}");
    }
    let utf16: Vec<u8> = format!("\u{feff}{SAMPLES}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(read(utf16).as_ref(), Ok(&expected));
    assert_eq!(read(b"t i j\n0 Al Zo\xe9\n20 Al Zo\xe9\n360 Zo\xe9 Zo\xeb\n"), Ok(expected));
}

#[test]
fn damaged_ids_are_not_merged() {
    let error = read(b"t i j\n0 Ren\xc3\xa9 Jos\xc3\xa9\n20 Zo\xe9 Zo\xeb\n").unwrap_err();
    assert!(error.contains("line 3: expected an id in column 2"), "{error}");
}

#[test]
fn the_reading_of_a_trace_says_what_was_assumed() {
    let explained = |scenario: &str, trace| {
        let (_directory, study) = study(scenario, trace);
        assert_eq!(Scenario::parse("ward", &study.to_toml()).unwrap(), study);
        let (trace, reading) = Trace::load_explained(study.options.contacts.as_ref().unwrap(), &study).unwrap();
        format!("{trace}: {reading}")
    };
    let periods = "1 2 5000 9000\n2 3 61000 65000\n";
    let assumed = explained(SCENARIO, periods);
    assert!(assumed.contains("in 16h40m: read as `i j start end` (assumed;"), "{assumed}");
    assert!(assumed.contains("times in seconds (assumed;"), "{assumed}");
    let stated = explained(&SCENARIO.replace(r#""trace""#, r#""trace", unit = "1ms""#), periods);
    assert!(stated.contains("in 1m: ") && stated.ends_with("times in milliseconds"), "{stated}");
    let samples = explained(SCENARIO, "day t i j\n1 0 1 2\n1 20 2 3\n");
    assert!(
        samples.contains("`_ t i j` (named in line 1)") && samples.contains("a row lasts 20s (assumed;"),
        "{samples}"
    );
}

#[test]
fn an_invalid_trace_is_refused_with_its_cause() {
    for (trace, cause) in [
        ("", "no contacts found"),
        ("\u{1f}\u{8}\0\0", "compressed or binary"),
        ("20 1 2\n40 2\n", "line 2: expected an id in column 3, found nothing"),
        ("20 1 2\nNaN 2 3\n", "line 2: expected a time in seconds"),
        ("t;i;j\n1,400;2;3\n", "line 2: expected a time in seconds"),
        ("1385982020000000 1 2\n", "line 1: expected a time in milliseconds"),
        ("1385982020000 1 2\n1385982040 2 3\n", "cannot tell which column has the times"),
        ("t i j\n1385982020000 1 2\n1385982040 2 3\n", "line 3: expected a Unix time in milliseconds"),
        ("1385982020 1 2\n1385982040000 2 3\n", "line 2: expected a time in seconds"),
        ("1 2 100 130\n1 3 250 240\n2 3 400 450\n", "line 2: the contact ends before it starts"),
        ("1 2 17\n1 3 55\n2 3 98\n", "cannot tell which column has the times"),
        ("when who whom\n20 1 2\n", "line 1: expected a time in seconds and two ids, or a header"),
        ("20 1 2\n#N/A 2 3\n", "line 2: expected a time in seconds"),
        ("13 1 2\n14 1 2\n", "line 2: this pair has rows only 1s apart"),
        ("3 1 17\n1 2 5\n", "cannot tell which column has the times"),
        ("i j start end\n1 2 9 5\n", "line 2: the contact ends before it starts"),
        ("1 CONN 1 2 \u{1b}[2J\n", r#"line 1: expected up or down in column 5, found "\u{1b}[2J""#),
        ("1 CONN 1 2 up\n2 CON 1 2 down\n", "line 2: expected CONN in column 2"),
        ("20 1 2\n", "the trace has 2 participants, but the sites have 3 nodes"),
    ] {
        let error = read(trace).unwrap_err();
        assert!(error.contains(cause), "{trace}: {error}");
    }
}

#[test]
fn records_travel_only_during_contacts_and_are_carried_between_them() {
    for discovery in [false, true] {
        let (_directory, mut study) = study(SCENARIO, RELAY);
        study.options.discovery = discovery;
        let deliveries = deliveries(&study);
        for Delivery { minute, pair, .. } in &deliveries {
            assert!(matches!((minute, pair), (0 | 4, (0, 1)) | (8, (1, 2))), "{pair:?} in minute {minute}");
        }
        assert!(deliveries.iter().any(|delivery| delivery.minute == 4));
        assert!(deliveries.iter().any(|delivery| delivery.hops == 2));
    }
}

#[test]
fn a_lasting_contact_reconnects_after_faults() {
    let faults = r#"
        fault = [
            { kind = "crash", at = "1m", for = "1m", nodes = "a/1" },
            { kind = "isolate", at = "4m", for = "3m", nodes = "a/1" },
        ]
    "#;
    let (_directory, study) = study(&format!("{SCENARIO}{faults}"), "0 CONN 0 1 up\n0 CONN 1 2 up\n");
    let minutes: Vec<u64> = deliveries(&study).iter().map(|delivery| delivery.minute).collect();
    assert_eq!([1, 2, 5, 7].map(|minute| minutes.contains(&minute)), [false, true, false, true]);
}

#[test]
fn a_scenario_with_contacts_is_written_as_it_was_read() {
    for expect in ["", "expect.convergence = true"] {
        let (_directory, study) = study(&format!("{SCENARIO}{expect}"), SAMPLES);
        assert_eq!(study.expect.convergence, !expect.is_empty());
        assert_eq!(Scenario::parse("ward", &study.to_toml()).unwrap(), study);
    }
}

#[test]
fn the_command_finds_the_trace_beside_the_scenario() {
    let (directory, _) = study(SCENARIO, SAMPLES);
    let path = directory.path().join("ward.toml");
    let command = ["run", path.to_str().unwrap(), "--arm", "folklore", "--sweep", "contacts.interval=20s,40s"];
    let (code, _, stderr) = cli::run(&command);
    assert_eq!(code, 0, "{stderr}");
    assert!(stderr.contains("3 participants, 2 contacts") && stderr.contains("read as `t i j`"), "{stderr}");

    fs::write(directory.path().join("trace"), "20 1\n").unwrap();
    let (code, _, stderr) = cli::run(&command);
    assert_eq!(code, 2, "{stderr}");
    assert!(stderr.contains("trace: line 1: expected an id"), "{stderr}");
}

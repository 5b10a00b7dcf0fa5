//! The cost in repeat failures, against instant sharing and against no sharing.

use std::fs;

use folklore_sim::{
    measure::{RunFigures, summary::RunRow},
    report,
    results::{Ended, Gathering, StudyResults},
    scenario::{Arm, Scenario},
};

use crate::cli::{SMALL, run, written};

fn scenario() -> Scenario {
    Scenario::parse("test", "run.duration = '1h'\nsite = [{ name = 'a', nodes = 2 }]").unwrap()
}

/// Results with these repeat failures, by arm and seed.
fn study(counts: &[(Arm, &[f64])]) -> StudyResults {
    let mut gathering = Gathering::default();
    for &(arm, counts) in counts {
        for (seed, count) in (1..).zip(counts) {
            let figures = [("repeat_failures".into(), *count), ("repeat_failure_rate".into(), count / 1000.0)].into();
            let row = RunRow { arm, seed, digest: String::new(), handled: 0, figures, violations: Vec::new() };
            gathering.take(Ended { row, run: RunFigures::default(), converged: true });
        }
    }
    gathering.results(&scenario()).into()
}

/// The lines of the summary's cost table below its title.
fn table(summary: &str) -> Vec<String> {
    let paragraph = summary.split("\n\n").find(|it| it.starts_with("Repeat failures per run"));
    paragraph.unwrap_or_default().lines().skip(1).map(str::to_owned).collect()
}

fn file(study: &StudyResults, name: &str) -> Option<String> {
    let directory = tempfile::tempdir().unwrap();
    report::write(directory.path(), study, &scenario()).unwrap();
    fs::read_to_string(directory.path().join(name)).ok()
}

#[test]
fn differences_are_paired_by_seed_in_the_table_the_page_and_the_plot() {
    // The seeds differ far more than the arms. The differences 1, 2, 3 have the margin 4.303 / √3 = 2.48.
    let study = study(&[
        (Arm::Isolated, &[60.0, 160.0, 260.0]),
        (Arm::Folklore, &[10.0, 100.0, 190.0]),
        (Arm::Oracle, &[9.0, 98.0, 187.0]),
    ]);
    let expected = [
        "Mean differences of 3 seeds, paired by seed, with 95% intervals.",
        "period     against instant sharing    against no sharing",
        "whole run        +2 (-0.5 to +4.5)  -60 (-84.8 to -35.2)",
    ];
    assert_eq!(table(&report::terminal::summary(&study)), expected);
    let page = file(&study, "report.html").unwrap();
    assert!(page.contains("<td>whole run</td><td>+2 (-0.5 to +4.5)</td><td>-60 (-84.8 to -35.2)</td>"));

    let plot = file(&study, "cost.svg").unwrap();
    let attribute = |class: &str, name: &str| -> f64 {
        let element = plot.lines().find(|line| line.contains(&format!("class=\"{class}\""))).unwrap();
        element.split(&format!(" {name}=\"")).nth(1).unwrap().split('"').next().unwrap().parse().unwrap()
    };
    let low = attribute("oracle-range", "x1");
    let zero = attribute("axis", "x1");
    let mean = attribute("oracle-text", "cx");
    let high = attribute("oracle-range", "x2");
    assert!(low < zero && zero < mean && mean < high, "{plot}");
}

#[test]
fn one_seed_has_a_difference_and_no_interval() {
    let study = study(&[(Arm::Folklore, &[7.0]), (Arm::Oracle, &[7.0])]);
    let expected = [
        "One seed, so there is no interval.",
        "period     against instant sharing",
        "whole run                        0",
    ];
    assert_eq!(table(&report::terminal::summary(&study)), expected);
    let plot = file(&study, "cost.svg").unwrap();
    assert!(plot.contains(expected[0]) && !plot.contains("NaN"), "{plot}");
    let csv = "figure,arm,against,difference,low,high,seeds\nrepeat_failures,folklore,oracle,0,,,1\n";
    assert_eq!(file(&study, "cost.csv").unwrap(), csv);
}

#[test]
fn a_cost_needs_folklore_and_an_arm_that_bounds_it() {
    for [first, second] in [[Arm::Central, Arm::Folklore], [Arm::Isolated, Arm::Oracle]] {
        let study = study(&[(first, &[1.0, 2.0]), (second, &[3.0, 5.0])]);
        assert!(table(&report::terminal::summary(&study)).is_empty());
        assert_eq!((file(&study, "cost.svg"), file(&study, "cost.csv")), (None, None));
    }
}

#[test]
fn a_partition_costs_failures_against_instant_sharing_and_saves_some_against_none() {
    let directory = tempfile::tempdir().unwrap();
    // Without skew, each site meets problems during the cut that only the other has learned.
    let file = written(directory.path(), "even.toml", &SMALL.replace("[workload]", "[workload]\nzipf = 0"));
    let out = directory.path().join("out");
    let (code, stdout, stderr) = run(&["run", &file, "--no-baselines", "--out", out.to_str().unwrap()]);
    assert_eq!(code, 0, "{stderr}");
    let lines = table(&stdout);
    let periods: Vec<&str> = lines[2..].iter().filter_map(|line| line.split("  ").next()).collect();
    assert_eq!(periods, ["whole run", "before the cut", "during the cut", "after the heal"]);

    let csv = fs::read_to_string(out.join("cost.csv")).unwrap();
    let during = |against: &str| -> f64 {
        let start = format!("repeat_failures.during,folklore,{against},");
        let row = csv.lines().find_map(|line| line.strip_prefix(start.as_str())).unwrap();
        row.split(',').next().unwrap().parse().unwrap()
    };
    assert!(during("isolated") < 0.0 && 0.0 < during("oracle"), "{csv}");
}

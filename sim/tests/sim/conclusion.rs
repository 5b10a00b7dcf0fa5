//! The sentence that opens a report claims only what the intervals support.

use folklore_sim::{
    measure::{RunFigures, summary::RunRow},
    report,
    results::{Ended, Gathering, Results, StudyResults},
    scenario::{Arm, Scenario},
    sweep::Sweep,
};

const FILE: &str = "run = { duration = \"1h\" }\nsite = [{ name = \"a\", nodes = 2 }]\n";

/// Results with these repeat failure rates, by arm and seed.
fn results(file: &str, rates: &[(Arm, &[f64])]) -> Results {
    let mut gathering = Gathering::default();
    for &(arm, rates) in rates {
        for (seed, rate) in (1..).zip(rates) {
            let figures = [("repeat_failure_rate".to_owned(), *rate)].into();
            let row = RunRow { arm, seed, digest: String::new(), handled: 0, figures, violations: Vec::new() };
            gathering.take(Ended { row, run: RunFigures::default(), converged: true });
        }
    }
    gathering.results(&Scenario::parse("test", file).unwrap())
}

fn first_paragraph(summary: &str) -> String {
    summary.split("\n\n").next().unwrap().replace('\n', " ")
}

fn conclusion(file: &str, rates: &[(Arm, &[f64])]) -> String {
    first_paragraph(&report::terminal::summary(&results(file, rates).into()))
}

#[test]
fn differences_are_judged_by_their_paired_intervals() {
    // The oracle's interval overlaps Folklore's, but it is ahead in every seed. The server is behind only on average.
    let rates: [(Arm, &[f64]); 4] = [
        (Arm::Isolated, &[0.50, 0.52, 0.54]),
        (Arm::Central, &[0.10, 0.30, 0.50]),
        (Arm::Folklore, &[0.19, 0.20, 0.21]),
        (Arm::Oracle, &[0.18, 0.19, 0.20]),
    ];
    let expected = "With Folklore, the repeat failure rate is 20% (95% interval 17.5% to 22.5%, 3 seeds): lower than \
                    with no sharing (52%); higher than with instant sharing (19%); not clearly different from a \
                    central server (30%).";
    assert_eq!(conclusion(FILE, &rates), expected);

    let directory = tempfile::tempdir().unwrap();
    let scenario = Scenario::parse("test", FILE).unwrap();
    report::write(directory.path(), &results(FILE, &rates).into(), &scenario).unwrap();
    let page = std::fs::read_to_string(directory.path().join("report.html")).unwrap();
    assert!(page.contains(&format!("</h1>\n<p class=\"conclusion\">{expected}</p>")));
}

#[test]
fn one_seed_supports_no_claim() {
    assert_eq!(
        conclusion(FILE, &[(Arm::Isolated, &[0.9]), (Arm::Folklore, &[0.1])]),
        "With Folklore, the repeat failure rate is 10% (one seed, so any difference may be chance): against no sharing (90%)."
    );
}

#[test]
fn failed_expectations_and_missing_data_are_stated() {
    let file = format!("{FILE}[[expect.bound]]\nfigure = \"repeat_failure_rate\"\nat_most = 0.01\n");
    let text = conclusion(&file, &[(Arm::Folklore, &[0.1, 0.5])]);
    assert!(text.ends_with("(95% interval 0% to 100%, 2 seeds); 1 of 3 expectations failed."), "{text}");
    assert!(conclusion(FILE, &[]).starts_with("No agent met a problem that was already learned"));
}

#[test]
fn a_sweep_states_the_change_between_its_ends() {
    let point = |central: &[f64], folklore: &[f64]| {
        let rates = [(Arm::Central, central), (Arm::Folklore, folklore), (Arm::Oracle, &[0.1, 0.2])];
        StudyResults::from(results(FILE, &rates))
    };
    let sweep: Sweep = "workload.k=2,1".parse().unwrap();
    let results =
        sweep.results("repeat_failure_rate", vec![point(&[0.2, 0.4], &[0.5, 0.6]), point(&[0.3, 0.7], &[0.2, 0.3])]);
    assert_eq!(
        first_paragraph(&report::sweep::summary(&results)),
        "Between workload.k = 1 and 2 (judged by 95% intervals over 2 seeds), the metric \"repeat failure rate\" falls \
         for Folklore (55% to 25%); stays the same for instant sharing (15% to 15%); does not clearly change for a \
         central server (30% to 50%)."
    );
}

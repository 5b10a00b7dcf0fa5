//! Turns attempts into the results that every report is made from. A task without a grade is in no rate.

use std::collections::BTreeMap;

use super::{
    agent::AgentExit,
    journal::Attempt,
    plan::{AgentArm, AgentStudy},
};
use crate::{
    measure::{
        Curve,
        summary::{self, BandSum, RunRow},
    },
    report::by_task::{PASS_RATE, PASSED_SO_FAR, SCORE},
    results::{FORMAT, Results, StudyResults, Verdict},
    scenario::Arm,
};

const MAX_WINDOWS: usize = 12;
const MIN_WINDOW_TASKS: usize = 4;
const MAX_CURVE_POINTS: usize = 200;

pub(super) struct Finished {
    pub arm: AgentArm,
    pub seed: u64,
    pub attempts: Vec<Attempt>,
}

/// As in a simulation, no memory is the baseline `none`.
pub(super) fn results(study: &AgentStudy, finished: &[Finished]) -> StudyResults {
    let (without, with): (Vec<_>, Vec<_>) = finished.iter().partition(|it| it.arm == AgentArm::None);
    let mut all = StudyResults::from(gather(study, &with));
    all.results.verdicts = verdicts(finished);
    if !without.is_empty() {
        all.baselines.insert(AgentArm::None.name().into(), gather(study, &without));
    }
    all
}

fn gather(study: &AgentStudy, finished: &[&Finished]) -> Results {
    let mut rows = Vec::new();
    let mut sums = BTreeMap::<Arm, BTreeMap<&str, BandSum>>::new();
    for Finished { arm, seed, attempts } in finished {
        let arm = match arm {
            AgentArm::None | AgentArm::Isolated => Arm::Isolated,
            AgentArm::Central => Arm::Central,
            AgentArm::Folklore => Arm::Folklore,
        };
        for (name, curve) in curves(attempts) {
            sums.entry(arm).or_default().entry(name).or_default().add(&curve);
        }
        let violations = attempts.iter().filter_map(problem).collect();
        let figures = figures(study, attempts);
        rows.push(RunRow {
            arm,
            seed: *seed,
            digest: "real".into(),
            handled: attempts.len() as u64,
            figures,
            violations,
        });
    }
    let names = summary::names(&rows);
    let means = |arm| names.iter().filter_map(|it| Some((it.clone(), summary::mean(&rows, arm, it)?))).collect();
    let bands =
        |sums: &BTreeMap<&str, BandSum>| sums.iter().map(|(name, sum)| (name.to_string(), sum.band())).collect();
    Results {
        format: FORMAT,
        program: format!("folklore-sim {}", env!("CARGO_PKG_VERSION")),
        scenario: study.name.clone(),
        about: study.about.clone(),
        file: study.text.clone(),
        arms: sums.keys().copied().collect(),
        seeds: study.seed_list().collect(),
        seeds_asked: study.seeds,
        means: sums.keys().map(|arm| (*arm, means(*arm))).collect(),
        bands: sums.iter().map(|(arm, sums)| (*arm, bands(sums))).collect(),
        rows,
        paths: Default::default(),
        faults: Vec::new(),
        verdicts: Vec::new(),
    }
}

fn problem(attempt: &Attempt) -> Option<String> {
    Some(format!("{} (the task in line {}): {}", attempt.run, attempt.line, attempt.error()?))
}

fn verdicts(finished: &[Finished]) -> Vec<Verdict> {
    let attempts = || finished.iter().flat_map(|it| &it.attempts);
    let problems: Vec<String> = attempts().filter_map(problem).collect();
    let found = match problems.first() {
        Some(first) => format!("{} are left out of the rates, first {first}", problems.len()),
        None => format!("true for all {}", attempts().count()),
    };
    let mut verdicts = vec![Verdict { expected: "every attempt is graded".into(), holds: problems.is_empty(), found }];
    let failed_jobs: u64 = attempts().filter_map(|attempt| attempt.learning).map(|it| it.failed_jobs).sum();
    if failed_jobs > 0 {
        let found = format!("{failed_jobs} failed: see 'folklore jobs' in the sites' homes");
        verdicts.push(Verdict { expected: "the writer finishes its jobs".into(), holds: false, found });
    }
    verdicts
}

fn passed(attempt: &Attempt) -> Option<f64> {
    let Some(AgentExit::Graded { passed, .. }) = attempt.ending else { return None };
    Some(f64::from(u8::from(passed)))
}

fn score(attempt: &Attempt) -> Option<f64> {
    let Some(AgentExit::Graded { report, .. }) = &attempt.ending else { return None };
    report.get("score")?.as_f64()
}

fn mean(values: impl Iterator<Item = f64>) -> Option<f64> {
    let values: Vec<f64> = values.collect();
    (!values.is_empty()).then(|| values.iter().sum::<f64>() / values.len() as f64)
}

/// The suffixes of the figures in which an attempt counts.
fn groups(study: &AgentStudy, attempt: &Attempt) -> Vec<String> {
    let mut periods = vec![""];
    if study.cuts.iter().any(|cut| cut.tasks.contains(&attempt.position)) {
        periods.push(".during");
    } else if study.cuts.iter().any(|cut| cut.tasks.end <= attempt.position) {
        periods.push(".after");
    } else if !study.cuts.is_empty() {
        periods.push(".before");
    }
    if attempt.is_held_out {
        periods.push(".held_out");
    }
    periods.into_iter().flat_map(|period| [period.to_owned(), format!("{period}@{}", attempt.site)]).collect()
}

fn figures(study: &AgentStudy, attempts: &[Attempt]) -> BTreeMap<String, f64> {
    let mut values = BTreeMap::<String, Vec<f64>>::new();
    for attempt in attempts {
        for group in groups(study, attempt) {
            values.entry(format!("{PASS_RATE}{group}")).or_default().extend(passed(attempt));
            values.entry(format!("{SCORE}{group}")).or_default().extend(score(attempt));
        }
        values.entry("unavailability".into()).or_default().push(f64::from(u8::from(!attempt.has_memory)));
        values.entry("agent.added_s".into()).or_default().push(attempt.added_ms / 1000.0);
    }
    let mut figures: BTreeMap<_, _> =
        values.into_iter().filter_map(|(name, values)| Some((name, mean(values.into_iter())?))).collect();
    let count = |is_counted: fn(&AgentExit) -> bool| {
        attempts.iter().flat_map(|it| &it.ending).filter(|it| is_counted(it)).count()
    };
    if let Some(learning) = attempts.last().and_then(|attempt| attempt.learning) {
        figures.insert("lessons.at_the_end".into(), learning.lessons as f64);
        figures.insert("lessons.waiting_for_review".into(), learning.waiting_lessons as f64);
    }
    figures.insert("attempts".into(), attempts.len() as f64);
    figures.insert("agent.crashed".into(), count(|it| matches!(it, AgentExit::Crashed { .. })) as f64);
    figures.insert("agent.hung".into(), count(|it| matches!(it, AgentExit::Hung { .. })) as f64);
    figures
}

/// The times of these curves are numbers of tasks.
fn curves(attempts: &[Attempt]) -> [(&'static str, Curve); 3] {
    let window = attempts.len().div_ceil(MAX_WINDOWS).max(MIN_WINDOW_TASKS);
    let ends = |step: usize| (step..attempts.len()).step_by(step).chain([attempts.len()]);
    let by_window = |value: fn(&Attempt) -> Option<f64>| Curve {
        at_ms: ends(window).map(|end| end as u64).collect(),
        values: attempts.chunks(window).map(|window| mean(window.iter().filter_map(value))).collect(),
    };
    let step = attempts.len().div_ceil(MAX_CURVE_POINTS);
    let so_far = Curve {
        at_ms: ends(step).map(|end| end as u64).collect(),
        values: ends(step).map(|end| Some(attempts[..end].iter().filter_map(passed).sum())).collect(),
    };
    [(PASS_RATE, by_window(passed)), (SCORE, by_window(score)), (PASSED_SO_FAR, so_far)]
}

//! What simulated agents work on, and what they are given.

use folklore_sim::{
    agents::families::Families,
    observe::Observed,
    runner,
    scenario::{Arm, Scenario},
};

use crate::cli::{SMALL, run, written};

const TASKS: &str = r#"{"task": "Refund order 12, a damaged parcel.", "family": "damaged", "reward": 1}
{"task": "Order 31 came as a damaged parcel. Refund it.", "family": "damaged", "reward": 0}

{"task": "Change the address of order 7.", "domain": "shop"}
{"task": "Change the address of order 7.", "domain": "shop"}
"#;

struct Attempt {
    node: usize,
    family: usize,
    shown: u32,
}

/// Two sites of one node. The first has the keys `of_site`.
fn text(of_site: &str, tables: &str) -> String {
    let sites = format!("[[site]]\nname = 'a'\nnodes = 1\n{of_site}\n[[site]]\nname = 'b'\nnodes = 1");
    format!("run.duration = '10m'\nworkload.task_every = '2s'\n{sites}\n{tables}")
}

fn study(of_site: &str, tables: &str) -> Scenario {
    Scenario::parse("test", &text(of_site, tables)).unwrap()
}

fn attempts(study: &Scenario) -> Vec<Attempt> {
    let mut events = Vec::new();
    runner::simulate(study, Arm::Isolated, 1, &mut events).unwrap();
    let attempt = |(_, event)| match event {
        Observed::Attempted { node, family, shown, .. } => Some(Attempt { node, family: family as usize, shown }),
        _ => None,
    };
    events.into_iter().filter_map(attempt).collect()
}

#[test]
fn a_fleet_gets_its_nearest_lessons_and_a_public_bank_keeps_the_threshold() {
    let shown = |tables| {
        let mut study = study("", tables);
        study.workload.k = 4;
        Vec::from_iter(attempts(&study).iter().filter(|it| it.node == 0).map(|it| it.shown))
    };
    let without_lessons = |shown: &[u32]| shown.iter().filter(|count| **count == 0).count();
    let fleet = shown("");
    assert_eq!(fleet.iter().max(), Some(&4));
    assert!(without_lessons(&fleet) < without_lessons(&shown("[bank]\npublic = true")));
}

#[test]
fn plain_tasks_form_families_also_in_trials() {
    let directory = tempfile::tempdir().unwrap();
    let file = written(directory.path(), "tasks.jsonl", TASKS);
    let families = Families::load(file.as_ref()).unwrap();
    let all = (0..families.len()).filter_map(|at| families.get(at));
    let read: Vec<_> = all.map(|it| (it.name.as_str(), it.tasks.len(), it.trap_ppm, it.lesson(0).is_some())).collect();
    assert_eq!(read, [("damaged", 2, 500_000, true), ("task-1", 1, 1_000_000, true)]);

    let mut study = study("", "[trials]");
    study.workload.tasks = Some(file.into());
    assert_eq!(attempts(&study).iter().map(|it| it.family).max(), Some(1));
}

#[test]
fn a_broken_plain_task_is_named() {
    let directory = tempfile::tempdir().unwrap();
    let scenario = written(directory.path(), "small.toml", SMALL);
    for line in ["{", r#"{"task": " "}"#, r#"{"task": "a", "family": []}"#, r#"{"task": "a", "reward": "1"}"#] {
        let file = written(directory.path(), "tasks.jsonl", &format!("{TASKS}{line}"));
        let (code, _, stderr) = run(&["run", &scenario, "--tasks", &file]);
        assert!(code != 0 && stderr.contains("tasks.jsonl: task 5: "), "{line}: {stderr}");
    }
}

#[test]
fn a_mix_changes_the_tasks_of_its_site_alone() {
    let families = Families::builtin().unwrap();
    let at = |node, study: &Scenario| {
        Vec::from_iter(attempts(study).iter().filter(|it| it.node == node).map(|it| it.family))
    };
    for tables in ["", "[trials]"] {
        let mixed = study("mix = { retail = '80%' }", tables);
        let drawn = at(0, &mixed);
        let retail = drawn.iter().filter(|it| families.get(**it).unwrap().domain == "retail").count();
        assert!((0.72..0.88).contains(&(retail as f64 / drawn.len() as f64)), "{retail} of {}", drawn.len());
        assert_eq!(at(1, &mixed), at(1, &study("", "")));
    }
}

#[test]
fn a_bad_mix_is_refused_before_anything_runs() {
    let directory = tempfile::tempdir().unwrap();
    for (mix, message) in [
        ("mix = { retial = 0.5 }", "no domain or family is named `retial`; the domains include admin, airline"),
        ("mix = { retail = 0.6, web = 0.6 }", "add up to at most 100%"),
        ("mix = 'retail'", "must be a table"),
    ] {
        let (code, _, stderr) = run(&["run", &written(directory.path(), "bad.toml", &text(mix, ""))]);
        assert!(code == 2 && stderr.contains(message), "{mix}: {stderr}");
    }
}

#[test]
fn wrong_grades_mislead_the_site_that_has_them() {
    let stopped = |of_site, agents: &str| {
        let mut study = study(of_site, &format!("[trials]\n[agents]\n{agents}"));
        study.workload.task_every_ms = 300;
        runner::run_one(runner::simulate, &study, Arm::Isolated, 1).unwrap().row.figures["trials.stopped.helpful"]
    };
    let honest = stopped("", "");
    assert!(stopped("misrate = 0.9", "") > honest + 0.3);
    assert_eq!(stopped("misrate = 0", "misrate = 0.9"), honest);
}

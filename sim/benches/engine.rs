//! What the engine costs: messages and timers a second, memory a node, and an hour of a thousand nodes.
//!
//! `cargo bench -p folklore-sim --bench engine`
//!
//! With `-- rate 1000`, `-- rate 10000`, `-- memory` or `-- hour` one of them alone; `-- digest` prints what the run of
//! `tests/sim/figures/seed.toml` comes to in this build, which the tests hold a debug build to.
#![allow(missing_docs, reason = "a benchmark")]
#![allow(clippy::disallowed_types, reason = "a benchmark measures real time")]

use std::time::Instant;

use folklore_sim::{Arm, Scenario, experiment};
use folklore_tests::figures::{Figure, Report};

/// Ten sites.
fn scenario(nodes: usize, minutes: u64, more: &str) -> Scenario {
    let sites: String =
        (0..10).map(|n| format!("[[site]]\nname = \"s{n}\"\nnodes = {}\n", nodes / 10)).collect::<Vec<_>>().concat();
    let text = format!("[run]\nduration = \"{minutes}m\"\nsettle = \"5m\"\n{sites}{more}");
    Scenario::parse("engine", &text).expect("a scenario")
}

/// Resident memory, bytes; 0 where the system does not say.
fn resident() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap_or("0");
    line.split_whitespace().next().and_then(|kib| kib.parse::<u64>().ok()).unwrap_or(0) * 1024
}

/// The processor time this process took so far, seconds; the wall's where the system does not say.
fn cpu(started: Instant) -> f64 {
    // Fields 14 and 15 of the line, after the name in brackets, in hundredths of a second.
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let mut fields = stat.rsplit(") ").next().unwrap_or("").split_whitespace().skip(11);
    let mut next = || fields.next().and_then(|ticks| ticks.parse::<f64>().ok());
    match (next(), next()) {
        (Some(user), Some(system)) => (user + system) / 100.0,
        _ => started.elapsed().as_secs_f64(),
    }
}

fn timed(scenario: &Scenario) -> (experiment::RunEnd, f64) {
    let started = Instant::now();
    let before = cpu(started);
    let end = experiment::run(scenario, Arm::Folklore, 1, &mut ()).expect("a run");
    let took = cpu(started) - before;
    println!(
        "{} nodes: {took:.1} s of one core ({:.1} s elapsed) for {} s of virtual time, {} messages, {} timers, {} records, {} \
         signatures checked, equal at the end: {}, violations: {:?}, digest {:016x}",
        scenario.nodes(),
        started.elapsed().as_secs_f64(),
        end.end_ms / 1000,
        end.messages,
        end.timers,
        end.records,
        end.verified,
        end.converged,
        end.violations,
        end.digest,
    );
    (end, took)
}

/// `every`: between the tasks of an agent. Each record reaches every node, so ten times the nodes get a tenth of the tasks.
fn rate(nodes: usize, minutes: u64, every: &str) -> f64 {
    let (end, took) = timed(&scenario(nodes, minutes, &format!("[workload]\ntask_every = \"{every}\"\n")));
    (end.messages + end.timers) as f64 / took
}

/// Bytes a node beyond what the records themselves take.
fn memory(nodes: usize) -> f64 {
    let more = "[workload]\npreload = 1000\ntask_every = \"10h\"\n";
    let before = resident();
    let scenario = scenario(nodes, 1, more);
    let held = experiment::hold(&scenario, 1).expect("a world");
    let after = resident();
    let own: usize = (0..held.library().len() as u32)
        .map(|n| held.library().record(n).bytes().len() + held.library().body(n).map_or(0, |body| body.len()))
        .sum();
    println!(
        "{nodes} nodes with {} records: {} MiB, of them records {} KiB",
        held.library().len(),
        (after - before) >> 20,
        own >> 10
    );
    (after - before).saturating_sub(own as u64) as f64 / nodes as f64 / 1024.0
}

fn main() {
    let wanted: Vec<String> = std::env::args().skip(1).filter(|arg| !arg.starts_with("--")).collect();
    let wants = |name: &str| wanted.is_empty() || wanted.first().is_some_and(|first| first == name);
    let at = |nodes: usize| wanted.get(1).is_none_or(|size| *size == nodes.to_string());
    if wanted.first().is_some_and(|first| first == "digest") {
        let scenario = Scenario::parse("seed", include_str!("../tests/sim/figures/seed.toml")).expect("a scenario");
        println!("{:016x}", experiment::run(&scenario, Arm::Folklore, 11, &mut ()).expect("a run").digest);
        return;
    }
    let mut report = Report::new("engine");
    if wants("memory") {
        let figure = Figure::new("memory per node", memory(10_000), "KiB");
        report.add(figure.on("10,000 nodes, 1,000 lessons, excluding shared records").at_most(96.0));
    }
    for (nodes, minutes, task_every, target) in [(1_000, 20, "2m", 200_000.0), (10_000, 3, "4h", 100_000.0)] {
        if wants("rate") && at(nodes) {
            let figure = Figure::new("messages and timers", rate(nodes, minutes, task_every), "/s");
            let setting = format!("{nodes} nodes, one core, a task every {task_every}");
            report.add(figure.on(setting).at_least(target));
        }
    }
    if wants("hour") {
        let (_, took) = timed(&scenario(1_000, 60, ""));
        report.add(Figure::new("an hour of 1,000 nodes", took, "s").on("default workload, one core").at_most(60.0));
    }
    report.finish().expect("the figures are written");
}

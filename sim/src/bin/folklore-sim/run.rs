//! `folklore-sim run`.

use std::{
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use folklore_sim::{
    Arm, Study, StudyResults, baseline,
    measure::summary::RunRow,
    real::{self, RealError},
    report,
    runner::{self, RunnerError},
    scenario::{MAX_SEEDS, Options},
};
use indicatif::{ProgressBar, ProgressStyle};

use crate::{Failure, args::RunArgs, find, say};

pub(crate) fn run(args: RunArgs) -> Result<(), Failure> {
    let study = chosen(&args)?;
    let scenario = &study.scenario;
    let baselines = if args.no_baselines { Vec::new() } else { baseline::of(&study) };
    let program = if args.real { Some(program(&args, &study)?) } else { None };
    let stop =
        stop_flag(args.real).map_err(|error| Failure::Broken(format!("cannot install the Ctrl-C handler: {error}")))?;
    let bar = bar((scenario.run.seeds * (scenario.run.arms.len() + baselines.len() + usize::from(args.real))) as u64);
    let threads = find::threads(args.threads);
    let mut on_real = |seed| {
        let program = program.as_deref().ok_or("folklore executable not found")?;
        let mut on_second = |ms: u64| bar.set_message(format!("seed {seed} real, {} s", ms / 1000));
        real::run_one(program, scenario, seed, &stop, &mut on_second).map_err(|error| error.to_string())
    };
    let on_real: Option<&mut runner::RealEngine<'_>> = if args.real { Some(&mut on_real) } else { None };
    let mut on_run = |row: &RunRow| {
        bar.set_message(format!("seed {} {}", row.seed, row.arm.name()));
        bar.inc(1);
    };
    let all = runner::run_study(&study, threads, &stop, &mut on_run, on_real).and_then(|results| {
        let mut all = StudyResults::from(results);
        for (name, baseline) in &baselines {
            let results = runner::run_study(baseline, threads, &stop, &mut on_run, None);
            // An interrupted baseline has fewer seeds than the arms, so its means would not be comparable.
            if stop.load(Ordering::Relaxed) {
                break;
            }
            all.baselines.insert(name.to_string(), results?);
        }
        Ok(all)
    });
    bar.finish_and_clear();
    let all = all.map_err(|error| match error {
        RunnerError::Stopped => Failure::Broken(error.to_string()),
        RunnerError::Run { .. } => Failure::Broken(format!("{}: {error}", scenario.name)),
    })?;
    let results = &all.results;
    if stop.load(Ordering::Relaxed) {
        eprintln!("folklore-sim: stopped; {} of {} seeds are finished", results.seeds.len(), results.seeds_asked);
    }
    if let Some(out) = &args.out {
        report::write_study(out, &all, scenario)
            .map_err(|error| Failure::Broken(format!("{}: {error}; choose another --out", out.display())))?;
    }
    if args.json {
        let json = serde_json::to_string(&all).map_err(|error| Failure::Broken(error.to_string()))?;
        say(&(json + "\n"));
    } else {
        say(&report::terminal::study_summary(&all));
        if let Some(out) = &args.out {
            say(&format!("\nReport: {}\n", out.join("report.html").display()));
        }
    }
    if results.pass() { Ok(()) } else { Err(Failure::Failed) }
}

/// Set by Ctrl-C: once to stop in good order, twice at once. Where there are processes to end, always in good order, which
/// takes a moment, and by SIGTERM and SIGHUP too.
fn stop_flag(real: bool) -> std::io::Result<Arc<AtomicBool>> {
    use signal_hook::{consts, flag};
    let stop = Arc::new(AtomicBool::new(false));
    if !real {
        flag::register_conditional_shutdown(consts::SIGINT, 130, stop.clone())?;
    }
    flag::register(consts::SIGINT, stop.clone())?;
    #[cfg(unix)]
    if real {
        flag::register(consts::SIGTERM, stop.clone())?;
        flag::register(consts::SIGHUP, stop.clone())?;
    }
    Ok(stop)
}

/// The program that real nodes run, if the scenario is one for real nodes.
fn program(args: &RunArgs, study: &Study) -> Result<PathBuf, Failure> {
    let failure = |error: RealError| match error {
        RealError::Refused(_) => Failure::Usage(error.to_string()),
        RealError::NoProgram(_) => Failure::NotFound(error.to_string()),
        _ => Failure::Broken(error.to_string()),
    };
    real::check(&study.scenario).map_err(failure)?;
    let mut supported = Options::default();
    supported.central_cache = study.options.central_cache;
    if study.options != supported {
        return Err(Failure::Usage(
            "--real: --follow, [agents], [bank], [[policy]] and [collusion] are only simulated".into(),
        ));
    }
    real::find_program(args.program.as_deref()).map_err(failure)
}

/// The scenario with what the command line says instead.
fn chosen(args: &RunArgs) -> Result<Study, Failure> {
    let mut study = find::study(&args.scenario)?;
    study.options.agents.follow_ppm = args.follow.unwrap_or(study.options.agents.follow_ppm);
    let scenario = &mut study.scenario;
    if let Some(seeds) = args.seeds {
        if !(1..=MAX_SEEDS).contains(&seeds) {
            return Err(Failure::Usage(format!("--seeds must be from 1 to {MAX_SEEDS}")));
        }
        scenario.run.seeds = seeds;
    }
    scenario.run.first_seed = args.first_seed.unwrap_or(scenario.run.first_seed);
    if !args.arms.is_empty() {
        scenario.run.arms = args.arms.iter().map(|arm| Arm::from(*arm)).collect();
        scenario.run.arms.sort_unstable();
        scenario.run.arms.dedup();
        // What is expected of an arm that is not run cannot be told.
        let runs = |arm: &Arm| scenario.run.arms.contains(arm);
        scenario.expect.bounds.retain(|bound| runs(&bound.arm) && bound.of.as_ref().is_none_or(runs));
        if !runs(&Arm::Folklore) {
            scenario.expect.converge_within_ms = None;
        }
    }
    if let Some(tasks) = &args.tasks {
        scenario.workload.tasks = Some(tasks.clone());
    }
    if let Some(tasks) = scenario.workload.tasks.as_ref().filter(|tasks| !tasks.is_file()) {
        return Err(Failure::NotFound(format!("task file not found: {}", tasks.display())));
    }
    Ok(study)
}

/// A bar on a terminal, nothing elsewhere.
pub(crate) fn bar(of: u64) -> ProgressBar {
    let style = ProgressStyle::with_template("{bar:32} {pos}/{len} {msg} [{elapsed}, {eta} to go]");
    ProgressBar::new(of).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

//! `folklore-sim run`.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use folklore_sim::{
    agents, baseline,
    measure::summary::RunRow,
    real::{self, RealError},
    report,
    results::StudyResults,
    runner::{self, RunnerError},
    scenario::{Arm, MAX_SEEDS, Options, Scenario},
};
use indicatif::{ProgressBar, ProgressStyle};
use serde::Serialize;

use crate::{Failure, args::RunArgs, find, say};

pub(crate) fn run(args: &RunArgs) -> Result<(), Failure> {
    let scenario = overridden(find::load(&args.scenario)?, args)?;
    let program = if args.real { Some(program(args, &scenario)?) } else { None };
    let session = Session::new(args, [&scenario])?;
    let all = session.run(&scenario, program.as_deref());
    let is_stopped = session.stop.load(Ordering::Relaxed);
    drop(session);
    let all = all.map_err(|error| match error {
        RunnerError::Stopped => Failure::Broken(error.to_string()),
        RunnerError::Run { .. } => Failure::Broken(format!("{}: {error}", scenario.name)),
    })?;
    let results = &all.results;
    if is_stopped {
        eprintln!("folklore-sim: stopped; {} of {} seeds are finished", results.seeds.len(), results.seeds_asked);
    }
    print(args, &all, |out, all| report::write(out, all, &scenario), report::terminal::summary)?;
    if results.pass() { Ok(()) } else { Err(Failure::Failed) }
}

/// Runs scenarios with their baselines, under one progress bar and one Ctrl-C handler.
pub(crate) struct Session<'a> {
    args: &'a RunArgs,
    bar: ProgressBar,
    pub stop: Arc<AtomicBool>,
}

impl<'a> Session<'a> {
    pub fn new<'s>(args: &'a RunArgs, scenarios: impl IntoIterator<Item = &'s Scenario>) -> Result<Self, Failure> {
        let stop = stop_flag(args.real)
            .map_err(|error| Failure::Broken(format!("cannot install the Ctrl-C handler: {error}")))?;
        let runs = |scenario: &Scenario| {
            let run = &scenario.run;
            (run.seeds * (run.arms.len() + baselines(args, scenario).len() + usize::from(args.real))) as u64
        };
        Ok(Self { args, bar: bar(scenarios.into_iter().map(runs).sum()), stop })
    }

    /// With a `program`, each seed also runs on real daemons.
    pub fn run(&self, scenario: &Scenario, program: Option<&Path>) -> Result<StudyResults, RunnerError> {
        let (Self { args, bar, stop }, threads) = (self, find::threads(self.args.threads));
        let mut on_real = program.map(|program| {
            move |seed| {
                let mut on_second = |ms: u64| bar.set_message(format!("seed {seed} real, {} s", ms / 1000));
                real::run_one(program, scenario, seed, stop, &mut on_second).map_err(|error| error.to_string())
            }
        });
        let on_real = on_real.as_mut().map(|engine| engine as &mut runner::RealEngine<'_>);
        let mut on_run = |row: &RunRow| {
            bar.set_message(format!("seed {} {}", row.seed, row.arm.name()));
            bar.inc(1);
        };
        let mut all =
            StudyResults::from(runner::run_all(runner::simulate, scenario, threads, stop, &mut on_run, on_real)?);
        for (name, baseline) in baselines(args, scenario) {
            let results = runner::run_all(runner::simulate, &baseline, threads, stop, &mut on_run, None);
            // An interrupted baseline has fewer seeds than the arms, so its means would not be comparable.
            if stop.load(Ordering::Relaxed) {
                break;
            }
            all.baselines.insert(name.to_string(), results?);
        }
        Ok(all)
    }
}

impl Drop for Session<'_> {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

fn baselines(args: &RunArgs, scenario: &Scenario) -> Vec<(&'static str, Scenario)> {
    if args.no_baselines { Vec::new() } else { baseline::of(scenario) }
}

/// Writes the report if `--out` asks for it, and prints the results as JSON or as their summary.
pub(crate) fn print<T: Serialize>(
    args: &RunArgs,
    results: &T,
    write: impl Fn(&Path, &T) -> io::Result<()>,
    summary: fn(&T) -> String,
) -> Result<(), Failure> {
    if let Some(out) = &args.out {
        write(out, results)
            .map_err(|error| Failure::Broken(format!("{}: {error}; choose another --out", out.display())))?;
    }
    if args.json {
        let json = serde_json::to_string(results).map_err(|error| Failure::Broken(error.to_string()))?;
        say(&(json + "\n"));
    } else {
        say(&summary(results));
        if let Some(out) = &args.out {
            say(&format!("\nReport: {}\n", out.join("report.html").display()));
        }
    }
    Ok(())
}

/// Set by Ctrl-C: once to stop in good order, twice at once. Where there are processes to end, always in good order, which
/// takes a moment, and by SIGTERM and SIGHUP too.
pub(crate) fn stop_flag(real: bool) -> io::Result<Arc<AtomicBool>> {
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
fn program(args: &RunArgs, scenario: &Scenario) -> Result<PathBuf, Failure> {
    let failure = |error: RealError| match error {
        RealError::Refused(_) => Failure::Usage(error.to_string()),
        RealError::NoProgram(_) => Failure::NotFound(error.to_string()),
        _ => Failure::Broken(error.to_string()),
    };
    real::check(scenario).map_err(failure)?;
    let mut supported = Options::default();
    supported.central_cache = scenario.options.central_cache;
    if scenario.options != supported {
        return Err(Failure::Usage(
            "--real: --follow, [run] discovery, [contacts], [agents], [bank], [trials], [rules], [mailbox], \
             [[shift]], [[policy]], [collusion] and a site's mix and misrate are only simulated"
                .into(),
        ));
    }
    real::find_program(args.program.as_deref()).map_err(failure)
}

/// The scenario with what the command line says instead.
pub(crate) fn overridden(mut scenario: Scenario, args: &RunArgs) -> Result<Scenario, Failure> {
    scenario.options.agents.follow_ppm = args.follow.unwrap_or(scenario.options.agents.follow_ppm);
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
    agents::check_mixes(&scenario).map_err(|error| Failure::Usage(error.to_string()))?;
    Ok(scenario)
}

/// A bar on a terminal, nothing elsewhere.
pub(crate) fn bar(of: u64) -> ProgressBar {
    let style = ProgressStyle::with_template("{bar:32} {pos}/{len} {msg} [{elapsed}, {eta} to go]");
    ProgressBar::new(of).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

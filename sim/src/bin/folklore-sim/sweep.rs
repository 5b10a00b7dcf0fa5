//! `folklore-sim run --sweep`.

use std::sync::atomic::Ordering;

use folklore_sim::{figures, report, scenario::Scenario, sweep::Sweep};

use crate::{
    Failure,
    args::RunArgs,
    find,
    run::{Session, overridden, print},
    say,
};

pub(crate) fn sweep(args: &RunArgs) -> Result<(), Failure> {
    let (first, second) = match args.sweep.as_slice() {
        [first] => (first, None),
        [first, second] if first.parameter() != second.parameter() => (first, Some(second)),
        _ => return Err(Failure::Usage("give --sweep at most twice, for two different parameters".into())),
    };
    let scenarios = scenarios(args, first, second)?;
    let figure = args.figure.as_deref().unwrap_or("repeat_failure_rate");
    check_figure(figure, &scenarios[0].1)?;
    let session = Session::new(args, scenarios.iter().map(|(_, scenario)| scenario))?;
    let mut finished = Vec::new();
    for (setting, scenario) in &scenarios {
        let results = session.run(scenario, None);
        // An interrupted value has fewer seeds than the others, so its means would not be comparable.
        if session.stop.load(Ordering::Relaxed) {
            break;
        }
        finished.push(results.map_err(|error| Failure::Broken(format!("{setting}: {error}")))?);
    }
    drop(session);
    if finished.is_empty() {
        return Err(Failure::Broken("stopped before the first value was finished".into()));
    }
    if finished.len() < scenarios.len() {
        eprintln!("folklore-sim: stopped; {} of {} values are finished", finished.len(), scenarios.len());
    }
    let has_passed = finished.iter().all(|all| all.results.pass());
    if let Some(second) = second {
        let sweeps = finished.chunks(first.values().len()).map(|row| first.results(figure, row.to_vec()));
        print(args, &second.grid(sweeps.collect()), report::grid::write, report::grid::summary)?;
    } else {
        print(args, &first.results(figure, finished), report::sweep::write, report::sweep::summary)?;
    }
    if args.out.is_none() && !args.json {
        say("\nAdd --out DIR for the plot.\n");
    }
    if has_passed { Ok(()) } else { Err(Failure::Failed) }
}

/// The scenario at each setting, with that setting in words. The first parameter varies fastest.
fn varied(name: &str, text: &str, first: &Sweep, second: Option<&Sweep>) -> Result<Vec<(String, Scenario)>, Failure> {
    let others = match second {
        Some(second) => second.values().map(|value| Some((second.parameter(), value))).collect(),
        None => vec![None],
    };
    let mut varied = Vec::new();
    for other in others {
        let with = other.map_or_else(String::new, |(path, value)| format!(" (with {path} = {value})"));
        let row = first.scenarios_with(name, text, other.as_slice());
        for (value, scenario) in row.map_err(|error| Failure::Usage(format!("--sweep {error}{with}")))? {
            varied.push((format!("{} = {value}{with}", first.parameter()), scenario));
        }
    }
    Ok(varied)
}

/// Validates every setting before the first one runs.
fn scenarios(args: &RunArgs, first: &Sweep, second: Option<&Sweep>) -> Result<Vec<(String, Scenario)>, Failure> {
    let (original, text) = (find::load(&args.scenario)?, find::text(&args.scenario)?);
    let mut scenarios: Vec<(String, Scenario)> = Vec::new();
    for (setting, mut scenario) in varied(&original.name, &text, first, second)? {
        // These paths are already resolved against the file's directory.
        scenario.workload.tasks.clone_from(&original.workload.tasks);
        if let (Some(contacts), Some(resolved)) = (&mut scenario.options.contacts, &original.options.contacts) {
            contacts.file.clone_from(&resolved.file);
        }
        let scenario = overridden(scenario, args)?;
        if let Some((earlier, _)) = scenarios.iter().find(|(_, known)| *known == scenario) {
            return Err(Failure::Usage(format!(
                "--sweep {earlier} and {setting} give the same scenario; remove any option that overrides the parameter"
            )));
        }
        scenarios.push((setting, scenario));
    }
    Ok(scenarios)
}

fn check_figure(name: &str, scenario: &Scenario) -> Result<(), Failure> {
    if figures::is_valid(name, scenario.sites.iter().map(|site| site.name.as_str())) {
        return Ok(());
    }
    Err(Failure::Usage(format!("--figure: this scenario has no metric named {name}; see `folklore-sim figures`")))
}

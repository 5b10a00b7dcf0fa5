//! `folklore-sim run --sweep`.

use std::sync::atomic::Ordering;

use folklore_sim::{figures, report, scenario::Study, sweep::Sweep};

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
    let studies = studies(args, first, second)?;
    let figure = args.figure.as_deref().unwrap_or("repeat_failure_rate");
    check_figure(figure, &studies[0].1)?;
    let session = Session::new(args, studies.iter().map(|(_, study)| study))?;
    let mut finished = Vec::new();
    for (setting, study) in &studies {
        let results = session.run(study, None);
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
    if finished.len() < studies.len() {
        eprintln!("folklore-sim: stopped; {} of {} values are finished", finished.len(), studies.len());
    }
    let has_passed = finished.iter().all(|study| study.results.pass());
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
fn varied(name: &str, text: &str, first: &Sweep, second: Option<&Sweep>) -> Result<Vec<(String, Study)>, Failure> {
    let others = match second {
        Some(second) => second.values().map(|value| Some((second.parameter(), value))).collect(),
        None => vec![None],
    };
    let mut varied = Vec::new();
    for other in others {
        let with = other.map_or_else(String::new, |(path, value)| format!(" (with {path} = {value})"));
        let row = first.studies_with(name, text, other.as_slice());
        for (value, study) in row.map_err(|error| Failure::Usage(format!("--sweep {error}{with}")))? {
            varied.push((format!("{} = {value}{with}", first.parameter()), study));
        }
    }
    Ok(varied)
}

/// Validates every setting before the first one runs.
fn studies(args: &RunArgs, first: &Sweep, second: Option<&Sweep>) -> Result<Vec<(String, Study)>, Failure> {
    let (original, text) = (find::study(&args.scenario)?, find::text(&args.scenario)?);
    let mut studies: Vec<(String, Study)> = Vec::new();
    for (setting, mut study) in varied(&original.scenario.name, &text, first, second)? {
        // These paths are already resolved against the file's directory.
        study.scenario.workload.tasks.clone_from(&original.scenario.workload.tasks);
        if let (Some(contacts), Some(resolved)) = (&mut study.options.contacts, &original.options.contacts) {
            contacts.file.clone_from(&resolved.file);
        }
        let study = overridden(study, args)?;
        if let Some((earlier, _)) = studies.iter().find(|(_, known)| *known == study) {
            return Err(Failure::Usage(format!(
                "--sweep {earlier} and {setting} give the same scenario; remove any option that overrides the parameter"
            )));
        }
        studies.push((setting, study));
    }
    Ok(studies)
}

fn check_figure(name: &str, study: &Study) -> Result<(), Failure> {
    if figures::is_valid(name, study.scenario.sites.iter().map(|site| site.name.as_str())) {
        return Ok(());
    }
    Err(Failure::Usage(format!("--figure: this scenario has no metric named {name}; see `folklore-sim figures`")))
}

//! `folklore-sim run --sweep`.

use std::sync::atomic::Ordering;

use folklore_sim::{Study, figures, report, sweep::Sweep};

use crate::{
    Failure,
    args::RunArgs,
    find,
    run::{Session, overridden, print},
    say,
};

pub(crate) fn sweep(args: &RunArgs, sweep: &Sweep) -> Result<(), Failure> {
    let studies = studies(args, sweep)?;
    let figure = args.figure.as_deref().unwrap_or("repeat_failure_rate");
    check_figure(figure, &studies[0].1)?;
    let session = Session::new(args, studies.iter().map(|(_, study)| study))?;
    let mut finished = Vec::new();
    for (value, study) in &studies {
        let results = session.run(study, None);
        // An interrupted value has fewer seeds than the others, so its means would not be comparable.
        if session.stop.load(Ordering::Relaxed) {
            break;
        }
        finished.push(results.map_err(|error| Failure::Broken(format!("{} = {value}: {error}", sweep.parameter())))?);
    }
    drop(session);
    if finished.is_empty() {
        return Err(Failure::Broken("stopped before the first value was finished".into()));
    }
    if finished.len() < studies.len() {
        eprintln!("folklore-sim: stopped; {} of {} values are finished", finished.len(), studies.len());
    }
    let results = sweep.results(figure, finished);
    print(args, &results, report::sweep::write, report::sweep::summary)?;
    if args.out.is_none() && !args.json {
        say("\nAdd --out DIR for the plot.\n");
    }
    if results.points.iter().all(|point| point.results.results.pass()) { Ok(()) } else { Err(Failure::Failed) }
}

/// Validates every value before the first one runs.
fn studies<'a>(args: &RunArgs, sweep: &'a Sweep) -> Result<Vec<(&'a str, Study)>, Failure> {
    let (original, text) = (find::study(&args.scenario)?, find::text(&args.scenario)?);
    let varied =
        sweep.studies(&original.scenario.name, &text).map_err(|error| Failure::Usage(format!("--sweep {error}")))?;
    let mut studies: Vec<(&str, Study)> = Vec::new();
    for (value, mut study) in varied {
        // These paths are already resolved against the file's directory.
        study.scenario.workload.tasks.clone_from(&original.scenario.workload.tasks);
        if let (Some(contacts), Some(resolved)) = (&mut study.options.contacts, &original.options.contacts) {
            contacts.file.clone_from(&resolved.file);
        }
        let study = overridden(study, args)?;
        if let Some((earlier, _)) = studies.iter().find(|(_, known)| *known == study) {
            return Err(Failure::Usage(format!(
                "--sweep {}: {earlier} and {value} give the same scenario; remove any option that overrides the parameter",
                sweep.parameter()
            )));
        }
        studies.push((value, study));
    }
    Ok(studies)
}

fn check_figure(name: &str, study: &Study) -> Result<(), Failure> {
    if figures::is_valid(name, study.scenario.sites.iter().map(|site| site.name.as_str())) {
        return Ok(());
    }
    Err(Failure::Usage(format!("--figure: this scenario has no metric named {name}; see `folklore-sim figures`")))
}

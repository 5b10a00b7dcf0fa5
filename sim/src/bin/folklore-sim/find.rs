//! Resolves a command-line argument to a scenario.

use std::path::Path;

use folklore_sim::{
    scenario::{Scenario, ScenarioError, shipped},
    swarm,
    trace::{Trace, TraceError},
};

use crate::{Failure, args::PlantName};

/// A file, or the name of a scenario that comes along.
pub(crate) fn load(name: &str) -> Result<Scenario, Failure> {
    let path = Path::new(name);
    if path.is_file() {
        let scenario = Scenario::load(path).map_err(|error| said(name, &error))?;
        check_trace(&scenario)?;
        return Ok(scenario);
    }
    match shipped::text(name) {
        Some(text) => Scenario::parse(name, text).map_err(|error| said(name, &error)),
        None => Err(Failure::NotFound(format!(
            "no file or built-in scenario named {name}; built-in scenarios: {}",
            shipped::ALL.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ")
        ))),
    }
}

/// Reads the scenario's contact trace before anything runs, and prints how it was understood.
fn check_trace(scenario: &Scenario) -> Result<(), Failure> {
    let Some(setup) = &scenario.options.contacts else { return Ok(()) };
    let file = setup.file.display();
    let (trace, reading) = Trace::load_explained(setup, scenario).map_err(|error| match error {
        TraceError::Io(_) => Failure::NotFound(format!("{file}: {error}")),
        _ => Failure::Usage(format!("{file}: {error}")),
    })?;
    eprintln!("{file}: {trace}\n{file}: {reading}");
    Ok(())
}

/// The text of the scenario that [`load`] finds.
pub(crate) fn text(name: &str) -> Result<String, Failure> {
    match shipped::text(name).filter(|_| !Path::new(name).is_file()) {
        Some(text) => Ok(text.into()),
        None => std::fs::read_to_string(name).map_err(|error| Failure::NotFound(format!("{name}: {error}"))),
    }
}

fn said(name: &str, error: &ScenarioError) -> Failure {
    match error {
        ScenarioError::At { .. } => Failure::Usage(format!("{name}: {error}")),
        ScenarioError::Unread { .. } => Failure::NotFound(error.to_string()),
    }
}

/// As [`load`], or what the swarm draws from a seed; with a seed and a bug of its own.
pub(crate) fn failing(name: &str, seed: Option<u64>, plant: Option<PlantName>) -> Result<Scenario, Failure> {
    let mut scenario = match name.split_once(':').map(|(kind, number)| (kind, number.parse())) {
        Some(("swarm", Ok(number))) => swarm::draw_governed(number, None),
        Some(("fleet", Ok(number))) => swarm::draw_fleet(number),
        Some(("swarm" | "fleet", Err(_))) => {
            return Err(Failure::Usage(format!("invalid seed in {name}; expected a number, as in swarm:17")));
        }
        _ => load(name)?,
    };
    if let Some(plant) = plant {
        plant.inject(&mut scenario);
    }
    scenario.run.first_seed = seed.unwrap_or(scenario.run.first_seed);
    Ok(scenario)
}

/// How many threads to use.
pub(crate) fn threads(asked: Option<usize>) -> usize {
    let cores = || std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    asked.filter(|threads| *threads > 0).unwrap_or_else(cores)
}

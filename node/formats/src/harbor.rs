//! Harbor job folders. Each trial's folder has the run in `agent/trajectory.json`; other files in it name the task and
//! hold the verifier's verdict.

use super::{
    error::{ItemError, Parsed},
    input::ImportFile,
    value::{list, string},
    verdict::rewarded,
};
use folklore_store::{
    learn::failing_tests_reason,
    run::{Run, RunOutcome},
};
use serde_json::Value;
use std::path::Path;

const TRAJECTORY: &str = "agent/trajectory.json";
/// The files that are read together with a trajectory.
const RESULTS: [&str; 4] = ["result.json", "verifier/reward.txt", "verifier/reward.json", "verifier/ctrf.json"];

/// What a file is to the trial whose folder contains it.
#[derive(PartialEq, Eq)]
pub(super) enum TrialFile {
    Trajectory,
    Result,
    /// Settings, logs, and the agent's own transcript of the same run.
    Other,
}

impl TrialFile {
    /// `None` unless `path` is in a trial's folder at or below `root`.
    pub(super) fn of(path: &Path, root: &Path, exists: impl Fn(&Path) -> bool) -> Option<Self> {
        let is_trial =
            |dir: &&Path| exists(&dir.join(TRAJECTORY)) && RESULTS.iter().any(|file| exists(&dir.join(file)));
        let trial = path.ancestors().skip(1).take_while(|dir| dir.starts_with(root)).find(is_trial)?;
        Some(match path.strip_prefix(trial).ok()?.to_str()? {
            name if name == TRAJECTORY || name.starts_with("agent/trajectory.cont") => Self::Trajectory,
            name if RESULTS.contains(&name) => Self::Result,
            _ => Self::Other,
        })
    }
}

/// A trial's task name and verdict.
pub(super) struct Trial {
    task: String,
    outcome: Option<RunOutcome>,
}

impl Trial {
    /// Reads the results that belong to `source`, if it is a trial's trajectory.
    pub(super) fn of(source: &mut dyn ImportFile) -> Parsed<Option<Self>> {
        if !source.path().ends_with(TRAJECTORY) {
            return Ok(None);
        }
        let Some(dir) = source.path().ancestors().nth(2) else {
            return Ok(None);
        };
        let dir = dir.to_owned();
        let [result, text, json, tests] =
            RESULTS.map(|name| source.json(&dir.join(name)).map_err(|error| ItemError::TrialFile(name, error)));
        // Verifiers are scripts that may leave anything behind, so only `result.json` has to be valid.
        let result = result?;
        let [text, json, tests] = [text, json, tests].map(Result::unwrap_or_default);
        let rewards = [&result["verifier_result"]["rewards"], &text, &json];
        let failed = list(&tests["results"]["tests"]).iter().filter(|test| test["status"] == "failed");
        let reason = failing_tests_reason(failed.map(|test| string(test, &["name"])));
        let outcome = rewarded(rewards.into_iter().find_map(reward), "harbor verifier");
        let outcome = outcome.map(|outcome| RunOutcome { reason, ..outcome });
        let folder = dir.file_name().and_then(|name| Some(name.to_str()?.rsplit_once("__")?.0));
        Ok(Some(Self { task: result["task_name"].as_str().or(folder).unwrap_or_default().to_owned(), outcome }))
    }

    pub(super) fn apply(&self, run: &mut Run) {
        if !self.task.is_empty() {
            run.task_key.clone_from(&self.task);
        }
        if let Some(outcome) = &self.outcome {
            run.outcome.clone_from(outcome);
        }
    }
}

/// A number, the metric called `reward`, or the only metric.
fn reward(rewards: &Value) -> Option<f64> {
    let only = || rewards.as_object().filter(|metrics| metrics.len() == 1)?.values().next()?.as_f64();
    rewards.as_f64().or(rewards["reward"].as_f64()).or_else(only)
}

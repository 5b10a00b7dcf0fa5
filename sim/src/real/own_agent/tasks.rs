//! A researcher's tasks, and their order and sites for a seed.

use std::{fs::File, io::Read, path::Path};

use serde::Deserialize;

use super::error::{AgentError, Result};
use crate::seeds;

const MAX_FILE_BYTES: u64 = 256 << 20;

#[derive(Debug)]
pub(super) struct Task {
    /// Its line in the file, from 1.
    pub line: usize,
    /// That line, which the agent gets unchanged.
    pub json: String,
    site: Option<usize>,
    /// The `Folklore-Project` that the agent sends for it.
    pub project: Option<String>,
    /// False for a held-out task.
    pub is_learned: bool,
}

/// The fields that are not only the agent's concern.
#[derive(Deserialize)]
struct Fields {
    site: Option<String>,
    project: Option<String>,
    learn: Option<bool>,
}

pub(super) fn read_text(path: &Path, max_bytes: u64) -> Result<String> {
    let invalid = |reason: String| AgentError::Invalid(format!("{}: {reason}", path.display()));
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(max_bytes + 1).read_to_end(&mut bytes));
    if read.map_err(|error| invalid(error.to_string()))? as u64 > max_bytes {
        return Err(invalid(format!("it has more than {max_bytes} bytes")));
    }
    folklore_os::text::decode(&bytes).exact().map(str::to_owned).map_err(|error| invalid(error.to_string()))
}

pub(super) fn load(path: &Path, sites: &[String]) -> Result<Vec<Task>> {
    let mut tasks = Vec::new();
    for (line, json) in (1..).zip(read_text(path, MAX_FILE_BYTES)?.lines().map(str::trim)) {
        let invalid = |reason: String| AgentError::Invalid(format!("{}: line {line}: {reason}", path.display()));
        if json.is_empty() {
            continue;
        }
        let object = serde_json::from_str::<serde_json::Map<_, _>>(json);
        let object = object.map_err(|_| invalid("expected one JSON object on each line".into()))?;
        let fields: Fields = serde_path_to_error::deserialize(serde_json::Value::from(object))
            .map_err(|error| invalid(error.to_string()))?;
        let find_site = |name: String| {
            sites.iter().position(|site| *site == name).ok_or_else(|| invalid(format!("no site is called {name:?}")))
        };
        let site = fields.site.map(find_site).transpose()?;
        let is_learned = fields.learn.unwrap_or(true);
        tasks.push(Task { line, json: json.to_owned(), site, project: fields.project, is_learned });
    }
    if tasks.is_empty() {
        return Err(AgentError::Invalid(format!("{} has no tasks", path.display())));
    }
    Ok(tasks)
}

/// Each task with its site. One that names its site or is held out keeps its place, and the others are shuffled. Those
/// without a site go to the sites in turn.
pub(super) fn schedule(tasks: &[Task], sites: usize, seed: u64) -> Vec<(&Task, usize)> {
    let mut order: Vec<&Task> = tasks.iter().collect();
    let free: Vec<usize> = (0..tasks.len()).filter(|at| tasks[*at].site.is_none() && tasks[*at].is_learned).collect();
    let mut rng = seeds::of_curriculum(seed);
    for last in (1..free.len()).rev() {
        order.swap(free[last], free[seeds::below(&mut rng, last as u64 + 1) as usize]);
    }
    let mut turns = (0..sites).cycle();
    order.into_iter().map(|task| (task, task.site.or_else(|| turns.next()).unwrap_or_default())).collect()
}

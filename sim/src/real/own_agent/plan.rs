//! Reads a scenario that has an `[agent]`.

use std::{
    collections::BTreeSet,
    ops::Range,
    path::{Path, PathBuf},
    time::Duration,
};

use serde::{Deserialize, Serialize};
use toml::Spanned;

use super::{
    error::{AgentError, Result},
    tasks::{self, Task},
};
use crate::{
    real::MAX_NODES,
    scenario::{MAX_SEEDS, units::duration_ms},
};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30 * 60);
const MAX_SCENARIO_BYTES: u64 = 1 << 20;

/// The memory that an agent has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum AgentArm {
    /// It calls the model directly.
    None,
    /// Each site is a fleet of its own.
    Isolated,
    /// All sites use the first one's gateway, and have no memory while they are cut off from it.
    Central,
    /// The sites are one fleet.
    Folklore,
}

impl AgentArm {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Isolated => "isolated",
            Self::Central => "central",
            Self::Folklore => "folklore",
        }
    }
}

/// An experiment with a researcher's own agent, tasks and grader.
#[derive(Debug)]
#[non_exhaustive]
pub struct AgentStudy {
    /// The arms to run.
    pub arms: BTreeSet<AgentArm>,
    /// The number of seeds. Each has its own order of the tasks.
    pub seeds: usize,
    /// The first of them.
    pub first_seed: u64,
    pub(super) name: String,
    pub(super) about: String,
    pub(super) text: String,
    /// The scenario's folder, in which the agent runs.
    pub(super) folder: PathBuf,
    pub(super) command: Vec<String>,
    pub(super) timeout: Duration,
    pub(super) fleet: FleetOptions,
    pub(super) sites: Vec<String>,
    pub(super) cuts: Vec<Cut>,
    pub(super) tasks: Vec<Task>,
}

/// The options of `folklore fleet init`.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FleetOptions {
    // A server may have moved when an experiment resumes.
    #[serde(skip_serializing)]
    pub upstream: String,
    #[serde(skip_serializing)]
    pub model_url: Option<String>,
    pub model: Option<String>,
    pub model_api: Option<String>,
    pub customer_data: Option<String>,
    pub trials: Option<bool>,
    pub examples: Option<bool>,
}

/// A partition.
#[derive(Debug, Serialize)]
pub(super) struct Cut {
    /// Positions, from 0.
    pub tasks: Range<usize>,
    /// For each site, a number that it shares with the sites that it still reaches.
    sides: Vec<usize>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    about: String,
    #[serde(default)]
    run: RunTable,
    agent: AgentTable,
    fleet: Spanned<FleetOptions>,
    workload: Option<WorkloadTable>,
    site: Vec<SiteTable>,
    #[serde(default)]
    fault: Vec<FaultTable>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct RunTable {
    seeds: Option<usize>,
    first_seed: Option<u64>,
    arms: Option<BTreeSet<AgentArm>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AgentTable {
    command: Spanned<Vec<String>>,
    timeout: Option<Spanned<String>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WorkloadTable {
    tasks: PathBuf,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SiteTable {
    name: Spanned<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct FaultTable {
    kind: Spanned<String>,
    at: Spanned<String>,
    #[serde(rename = "for")]
    length: Option<Spanned<String>>,
    groups: Option<Spanned<Vec<Group>>>,
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "expected a site's name, or a list of names")]
enum Group {
    One(String),
    Several(Vec<String>),
}

/// A scenario's file, for errors that name a line.
struct Source<'a> {
    path: &'a Path,
    text: &'a str,
}

impl AgentStudy {
    /// `None` unless `path` is a TOML file with an `[agent]`. `tasks` replaces the file that it names.
    ///
    /// # Errors
    /// With the line of the first mistake in the scenario or in its tasks.
    pub fn load(path: &Path, tasks: Option<&Path>) -> std::result::Result<Option<Self>, AgentError> {
        let Ok(text) = tasks::read_text(path, MAX_SCENARIO_BYTES) else { return Ok(None) };
        if !text.parse::<toml::Table>().is_ok_and(|table| table.contains_key("agent")) {
            return Ok(None);
        }
        let source = Source { path, text: &text };
        let file: File =
            toml::from_str(&text).map_err(|error| source.error(error.span().unwrap_or_default(), error.message()))?;
        let folder = std::path::absolute(path).map_err(AgentError::at(path))?.with_file_name("");
        let sites = source.sites(&file.site)?;
        let tasks = tasks.map(Path::to_owned).or(file.workload.map(|workload| folder.join(workload.tasks)));
        let tasks = tasks::load(&tasks.ok_or_else(|| source.error(0..0, "name a file in [workload] tasks"))?, &sites)?;
        if file.agent.command.get_ref().is_empty() {
            return Err(source.error(file.agent.command.span(), "the command needs a program"));
        }
        if !["http://", "https://"].iter().any(|scheme| file.fleet.get_ref().upstream.starts_with(scheme)) {
            return Err(
                source.error(file.fleet.span(), "upstream must be the model server's URL, with http:// or https://")
            );
        }
        let all_arms = [AgentArm::None, AgentArm::Isolated, AgentArm::Central, AgentArm::Folklore];
        Ok(Some(Self {
            arms: file.run.arms.unwrap_or(all_arms.into()),
            seeds: file.run.seeds.unwrap_or(1),
            first_seed: file.run.first_seed.unwrap_or(1),
            name: path.file_stem().unwrap_or_default().to_string_lossy().into_owned(),
            about: file.about,
            folder,
            command: file.agent.command.into_inner(),
            timeout: file.agent.timeout.map_or(Ok(DEFAULT_TIMEOUT), |timeout| source.timeout(&timeout))?,
            fleet: file.fleet.into_inner(),
            cuts: file.fault.iter().map(|fault| source.cut(fault, &sites, tasks.len())).collect::<Result<_>>()?,
            sites,
            tasks,
            text,
        }))
    }

    /// The tasks of one arm and seed.
    pub fn task_count(&self) -> usize {
        self.tasks.len()
    }

    pub(super) fn seed_list(&self) -> impl Iterator<Item = u64> {
        (0..self.seeds as u64).map(|index| self.first_seed.wrapping_add(index))
    }

    /// Checks the public fields.
    pub(super) fn check(&self) -> Result {
        if self.arms.is_empty() || !(1..=MAX_SEEDS).contains(&self.seeds) {
            return Err(AgentError::Invalid(format!("an experiment needs an arm, and 1 to {MAX_SEEDS} seeds")));
        }
        Ok(())
    }

    /// Whether two sites reach each other during the task at `position`.
    pub(super) fn are_connected(&self, position: usize, one: usize, other: usize) -> bool {
        self.cuts.iter().all(|cut| !cut.tasks.contains(&position) || cut.sides[one] == cut.sides[other])
    }

    /// What must stay the same when an experiment resumes.
    pub(super) fn identity(&self) -> String {
        let tasks: Vec<&str> = self.tasks.iter().map(|task| task.json.as_str()).collect();
        serde_json::json!([self.command, self.fleet, self.sites, self.cuts, tasks]).to_string()
    }
}

impl Source<'_> {
    fn error(&self, span: Range<usize>, message: &str) -> AgentError {
        let line = self.text.bytes().take(span.start).filter(|byte| *byte == b'\n').count() + 1;
        AgentError::Invalid(format!("{}: line {line}: {message}", self.path.display()))
    }

    fn timeout(&self, text: &Spanned<String>) -> Result<Duration> {
        let ms = duration_ms(text.get_ref()).filter(|ms| *ms > 0);
        ms.map(Duration::from_millis).ok_or_else(|| self.error(text.span(), "expected a time, such as \"10m\""))
    }

    fn sites(&self, tables: &[SiteTable]) -> Result<Vec<String>> {
        if !(1..=MAX_NODES).contains(&tables.len()) {
            return Err(self.error(0..0, &format!("a scenario with an [agent] has 1 to {MAX_NODES} sites")));
        }
        let mut names = Vec::new();
        for SiteTable { name } in tables {
            let text = name.get_ref();
            let is_plain = !text.is_empty() && text.chars().all(|c| c.is_alphanumeric() || "-_".contains(c));
            if !is_plain || names.contains(text) {
                return Err(self.error(name.span(), "a site needs a name of its own, of letters, digits, - and _"));
            }
            names.push(text.clone());
        }
        Ok(names)
    }

    fn task_count(&self, text: &Spanned<String>) -> Result<usize> {
        let number = text.get_ref().trim().trim_end_matches('s').strip_suffix("task");
        let count = number.and_then(|number| number.trim().parse().ok());
        count.ok_or_else(|| self.error(text.span(), "with an [agent], faults are placed by tasks, as in \"20 tasks\""))
    }

    fn cut(&self, fault: &FaultTable, sites: &[String], tasks: usize) -> Result<Cut> {
        if fault.kind.get_ref() != "drop-partition" {
            return Err(self.error(fault.kind.span(), "with an [agent], the only kind of fault is drop-partition"));
        }
        let start = self.task_count(&fault.at)?;
        let length = fault.length.as_ref().map_or(Ok(tasks), |length| self.task_count(length))?;
        let covered = start..start.saturating_add(length).min(tasks);
        if covered.is_empty() {
            return Err(self.error(fault.at.span(), &format!("the fault covers none of the {tasks} tasks")));
        }
        let sides = match &fault.groups {
            Some(groups) => sides(groups.get_ref(), sites)
                .ok_or_else(|| self.error(groups.span(), "name each site once, in two or more groups"))?,
            None => (0..sites.len()).collect(),
        };
        Ok(Cut { tasks: covered, sides })
    }
}

fn sides(groups: &[Group], sites: &[String]) -> Option<Vec<usize>> {
    let names = groups.iter().map(|group| match group {
        Group::One(name) => std::slice::from_ref(name),
        Group::Several(names) => names.as_slice(),
    });
    let groups: Vec<&[String]> = names.filter(|names| !names.is_empty()).collect();
    if groups.len() < 2 || groups.concat().len() != sites.len() {
        return None;
    }
    sites.iter().map(|site| groups.iter().position(|group| group.contains(site))).collect()
}

//! Remembers how each agent's latest run was set up, so that a preview can ask for what its next run gets.

use std::{collections::VecDeque, path::PathBuf, sync::Arc};

use folklore_config::private_files::FileError;
use folklore_privacy::PromptAndTools;
use folklore_protocol::BankId;
use folklore_scope::{ToolFingerprints, environment};
use folklore_stats::{CountsFile, short_hash};
use folklore_store::example::agent::may_be_same;
use folklore_workspace::project;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::kind_of_work::has_name;

/// Beyond this many, the least recently used setup is forgotten.
const MAX_SETUPS: usize = 256;
/// A setup's use is noted this seldom, so that most runs leave the file as it is.
const USE_INTERVAL_MS: u64 = 3_600_000;

/// What decides which lessons a run gets, apart from its project and its task.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct AgentSetup {
    /// The id of its bank.
    pub bank: Option<String>,
    /// Whether it reads no other bank.
    pub confined: bool,
    /// Its agent's [work tags](crate::kind_of_work).
    pub work: Vec<String>,
    /// The names of its tools. Empty if it may have others.
    pub tools: Vec<String>,
}

/// An agent's latest run in one project, environment and bank.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct KnownSetup {
    pub setup: AgentSetup,
    pub offered: ToolFingerprints,
    /// The hash of the project's tag in production.
    project: String,
    environment: Option<String>,
    used_ms: u64,
    /// It may have a customer's data, so it is never stored.
    #[serde(skip)]
    operator: Arc<Mutex<Option<PromptAndTools>>>,
}

impl AgentSetup {
    pub fn is_in(&self, banks: &[BankId]) -> bool {
        banks.iter().any(|bank| self.bank == Some(bank.to_string()))
    }

    fn is_same_agent(&self, other: &Self) -> bool {
        self.bank == other.bank
            && self.work.is_empty() == other.work.is_empty()
            && has_name(&self.work) == has_name(&other.work)
            && may_be_same(&self.work, &other.work)
    }
}

impl KnownSetup {
    /// The run's system prompt and tools. `None` if the run began before the daemon did.
    pub fn operator(&self) -> Option<PromptAndTools> {
        self.operator.lock().clone()
    }

    fn has_tools_of(&self, operator: &PromptAndTools) -> bool {
        self.operator.lock().as_ref().is_some_and(|own| own.schemas().eq(operator.schemas()))
    }
}

/// The least recently used comes first.
pub struct AgentSetups(CountsFile<VecDeque<KnownSetup>>);

impl AgentSetups {
    pub(crate) fn open(path: PathBuf) -> Self {
        Self(CountsFile::open(path))
    }

    /// Notes a run in the project with this name, which may name an environment.
    pub fn note(&self, project: &str, setup: AgentSetup, operator: PromptAndTools, now_ms: u64) {
        let (project, environment) = key_of(project);
        let is_same =
            |it: &KnownSetup| it.project == project && it.environment == environment && it.setup.is_same_agent(&setup);
        let is_current = |it: &&KnownSetup| {
            it.setup == setup && now_ms.saturating_sub(it.used_ms) < USE_INTERVAL_MS && it.has_tools_of(&operator)
        };
        let unchanged =
            self.0.read(|known| known.iter().find(|it| is_same(it)).filter(is_current).map(|it| it.operator.clone()));
        if let Some(latest) = unchanged {
            *latest.lock() = Some(operator);
            return;
        }
        let latest = KnownSetup {
            setup: setup.clone(),
            offered: ToolFingerprints::of(&operator.tool_definitions()),
            project: project.clone(),
            environment: environment.clone(),
            used_ms: now_ms,
            operator: Arc::new(Mutex::new(Some(operator))),
        };
        self.0.update(|known| {
            known.retain(|it| !is_same(it));
            known.push_back(latest);
            if known.len() > MAX_SETUPS {
                known.pop_front();
            }
        });
    }

    /// The setups in a project, the latest first. Those of other environments than the one that it names follow.
    pub fn of_project(&self, project: &str) -> Vec<KnownSetup> {
        let (project, environment) = key_of(project);
        let mut setups =
            self.0.read(|known| Vec::from_iter(known.iter().rev().filter(|it| it.project == project).cloned()));
        setups.sort_by_key(|it| it.environment != environment);
        setups
    }

    pub fn save(&self) -> Result<(), FileError> {
        self.0.save()
    }
}

fn key_of(project: &str) -> (String, Option<String>) {
    let (name, environment) = environment::split(project);
    let tags = project::tags(name, &[]);
    (short_hash(tags.first().map_or("", String::as_str)), environment.map(String::from))
}

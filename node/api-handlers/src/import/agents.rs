//! Sorts the cases of one import by agent.

use std::{slice, sync::Arc};

use folklore_ingest::Ingest;
use folklore_privacy::PromptAndTools;
use folklore_protocol::BankId;
use folklore_recall::{Agents, kind_of_work::has_name};
use folklore_store::example::agent::may_be_same;

/// Each agent's cases need calls of their own. Where the system prompts hardly resemble each other, the further cases
/// are read together, as the project's.
const MAX_INFERRED_AGENTS: usize = 16;

/// What a file says about the agent of a case.
#[derive(Clone, Default, PartialEq)]
pub(super) struct LoggedAgent {
    pub name: Option<String>,
    pub system_prompt: Option<Arc<str>>,
    /// Each definition, as JSON.
    pub tools: Vec<String>,
}

/// The agent of the latest case. Consecutive cases usually share it.
struct Latest {
    agent: LoggedAgent,
    work: Vec<String>,
    /// Whether two cases in a row had it. Only then is its prompt known to recur.
    is_repeated: bool,
}

pub(super) struct ImportedAgents<'a> {
    ingest: &'a Ingest,
    bank: BankId,
    dry_run: bool,
    agents: Agents,
    latest: Option<Latest>,
    /// The work tags of each agent so far.
    found: Vec<Vec<String>>,
}

impl<'a> ImportedAgents<'a> {
    pub fn new(ingest: &'a Ingest, bank: BankId, dry_run: bool) -> Self {
        let agents = ingest.library().agents.for_import(dry_run);
        Self { ingest, bank, dry_run, agents, latest: None, found: Vec::new() }
    }

    /// The work tags of a `case`. Also tells redaction the prompt's words and labels, as a gateway's request does.
    pub fn work_tags(&mut self, agent: &LoggedAgent, case: &str) -> Vec<String> {
        let latest = self.latest.as_ref().filter(|latest| latest.agent == *agent);
        if let Some(Latest { work, is_repeated: true, .. }) = latest {
            return work.clone();
        }
        let is_repeated = latest.is_some();
        let prompt = agent.system_prompt.as_deref().unwrap_or_default();
        let operator = PromptAndTools::new(prompt, agent.tools.iter().map(String::as_str));
        let Some(operator) = PromptAndTools::with_agent_name(operator, agent.name.as_deref()) else {
            return Vec::new();
        };
        if !self.dry_run && !is_repeated {
            self.ingest.redaction().note_operator(self.bank, &operator);
        }
        let mut work = Vec::new();
        if self.ingest.library().is_fleet_bank(&self.bank) {
            work = self.first_like(self.agents.identify_logged(&operator, case, self.ingest.now_ms()));
        }
        self.latest = Some(Latest { agent: agent.clone(), work: work.clone(), is_repeated });
        work
    }

    /// The tags of the first agent that `work` resembles. Empty for an inferred agent beyond the limit.
    fn first_like(&mut self, work: Vec<String>) -> Vec<String> {
        if work.is_empty() {
            return work;
        }
        let is_named = has_name(&work);
        let mut of_same_kind = self.found.iter().filter(|known| has_name(known) == is_named);
        let count = of_same_kind.clone().count();
        if let Some(known) = of_same_kind.find(|known| may_be_same(slice::from_ref(&known[0]), &work)) {
            return known.clone();
        }
        if !is_named && count == MAX_INFERRED_AGENTS {
            return Vec::new();
        }
        self.found.push(work.clone());
        work
    }

    /// The names that the files have given their agents.
    pub fn names(&self) -> Vec<String> {
        self.found.iter().filter(|work| has_name(work)).filter_map(|work| self.agents.name_of(work)).collect()
    }
}

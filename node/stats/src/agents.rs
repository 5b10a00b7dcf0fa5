//! Tells agents apart in the statistics, and keeps what the writer has spent on each.

use std::collections::{HashMap, VecDeque};

use folklore_formats::usage::{TokenUsage, UsageByModel};
use folklore_privacy::redacted;
use folklore_protocol::BankId;
use folklore_store::example::agent::may_be_same;
use serde::{Deserialize, Serialize};

use super::{days::Day, run_ledger::encoding};

/// The agents that are told apart in a report, and whose tools are remembered.
const MAX_AGENTS: usize = 256;
/// Triples of a day, a bank and an agent. The tokens of a dropped one count as spent on no agent.
const MAX_WRITER_ROWS: usize = 2_000;
const NAMED_TOOLS: usize = 3;
const MAX_TOOL_NAME_BYTES: usize = 64;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AgentKey {
    /// Empty if it has none.
    pub project: String,
    /// In a fleet, the first of its work tags.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub work: Option<String>,
}

impl AgentKey {
    /// An agent stays the same through small edits of its prompt, as it does for its playbook.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.project == other.project
            && self.work.is_some() == other.work.is_some()
            && may_be_same(self.work.as_slice(), other.work.as_slice())
    }
}

/// Gives the name of the agent with some work tags.
pub type NameOf = Box<dyn Fn(&[String]) -> Option<String> + Send + Sync>;

/// An agent in a report. The first key that was seen stands for the others.
pub(crate) struct NamedKey {
    pub key: AgentKey,
    pub name: String,
}

/// A value for each agent.
pub(crate) struct ByAgent<'n, T> {
    pub agents: Vec<(NamedKey, T)>,
    positions: HashMap<AgentKey, Option<usize>>,
    name_of: Option<&'n NameOf>,
}

impl<'n, T: Default> ByAgent<'n, T> {
    pub fn new(name_of: Option<&'n NameOf>) -> Self {
        Self { agents: Vec::new(), positions: HashMap::new(), name_of }
    }

    /// `None` for an agent beyond the limit.
    pub fn entry(&mut self, key: AgentKey) -> Option<&mut T> {
        if !self.positions.contains_key(&key) {
            let named = self.named(&key);
            let mut position = self.position(&named);
            if position.is_none() && self.agents.len() < MAX_AGENTS {
                position = Some(self.agents.len());
                self.agents.push((named, T::default()));
            }
            self.positions.insert(key.clone(), position);
        }
        self.get_mut(&key)
    }

    pub fn get_mut(&mut self, key: &AgentKey) -> Option<&mut T> {
        let position = self.positions.get(key).copied().unwrap_or_else(|| self.position(&self.named(key)))?;
        Some(&mut self.agents[position].1)
    }

    /// Runs that neither name nor describe their agent are called after their project.
    fn named(&self, key: &AgentKey) -> NamedKey {
        let project = if key.project.is_empty() { "no project" } else { &key.project };
        let name = self.name_of.and_then(|name_of| name_of(key.work.as_slice()));
        NamedKey { key: key.clone(), name: name.unwrap_or_else(|| project.to_owned()) }
    }

    fn position(&self, NamedKey { key, name }: &NamedKey) -> Option<usize> {
        let has_name = |known: &NamedKey| known.key.project == key.project && known.name == *name;
        let by_name = self.agents.iter().position(|(known, _)| has_name(known));
        by_name.or_else(|| self.agents.iter().position(|(known, _)| known.key.is_same(key)))
    }
}

/// The part of `stats.json` that is about agents.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct AgentLedger {
    /// A work tag and its agent's first tools, oldest first.
    tools: VecDeque<(String, String)>,
    /// Oldest first.
    pub writer: VecDeque<WriterRow>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct WriterRow {
    pub day: Day,
    #[serde(with = "encoding::bank")]
    pub bank: BankId,
    pub agent: AgentKey,
    pub tokens: u64,
    /// The part of `tokens` whose kinds and models are known.
    #[serde(default)]
    pub usage: UsageByModel,
}

/// Adds the writer's tokens of an earlier release, which kept only a `total`, as input of an unknown model.
pub(crate) fn with_total(mut usage: UsageByModel, total: u64) -> UsageByModel {
    usage.sum += TokenUsage::reported(total.saturating_sub(usage.total()), 0, 0);
    usage
}

impl AgentLedger {
    pub fn tools_of(&self, work: &String) -> Option<&str> {
        let is_alike = |known: &String| may_be_same(std::slice::from_ref(known), std::slice::from_ref(work));
        self.tools.iter().find(|(known, _)| is_alike(known)).map(|(_, tools)| tools.as_str())
    }

    pub fn add_tools(&mut self, work: String, names: &[String]) {
        let is_plain = |name: &&String| {
            name.len() <= MAX_TOOL_NAME_BYTES && name.chars().all(|c| c.is_alphanumeric() || "_-.:".contains(c))
        };
        let mut shown: Vec<String> = names.iter().filter(is_plain).take(NAMED_TOOLS).map(|it| redacted(it)).collect();
        if !shown.is_empty() && shown.len() < names.len() {
            shown.push("…".into());
        }
        self.tools.push_back((work, shown.join(", ")));
        if self.tools.len() > MAX_AGENTS {
            self.tools.pop_front();
        }
    }

    pub fn add_writer(&mut self, row: WriterRow) {
        let mut same_day = self.writer.iter_mut().rev().take_while(|known| known.day == row.day);
        match same_day.find(|known| known.bank == row.bank && known.agent.is_same(&row.agent)) {
            Some(known) => {
                known.tokens = known.tokens.saturating_add(row.tokens);
                known.usage += &row.usage;
            }
            None => self.writer.push_back(row),
        }
        if self.writer.len() > MAX_WRITER_ROWS {
            self.writer.pop_front();
        }
    }
}

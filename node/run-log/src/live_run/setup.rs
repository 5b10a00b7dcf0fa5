//! A run's setup: its agents' system prompts and tools, and the hosts that redaction has taken out of its steps.
//!
//! The run log has the [hashes and names](LoggedSetup), which decide what the run is given. The texts may be about a
//! caller, so they stay in memory, and a restart loses them.

use std::{collections::BTreeMap, sync::Arc};

use folklore_api::ApiResult;
use folklore_precedents::Listing;
use folklore_privacy::PromptAndTools;
use folklore_protocol::BankId;
use folklore_recall::Audience;
use folklore_scope::{HostDigest, ToolFingerprints};

use super::{LiveRun, LiveRuns, unlogged::Instructions};
use crate::{
    session::{LogEntry, Session},
    setup::LoggedSetup,
};

/// The agents of one run whose tools' definitions are kept.
const MAX_AGENTS: usize = 16;

/// All that is known of a run's setup.
#[derive(Clone, Default)]
pub struct RunSetup {
    logged: LoggedSetup,
    /// The latest last.
    instructions: Vec<Arc<Instructions>>,
}

/// What the writer is told about a run's tools.
#[derive(Debug, Clone, Default)]
pub struct RunTools {
    /// By their names, as JSON. Empty for a run that began before the daemon did.
    pub definitions: BTreeMap<String, String>,
    pub setup: LoggedSetup,
}

impl RunTools {
    /// Those of a run with one agent.
    pub fn of(operator: &PromptAndTools) -> Self {
        let definitions = operator.tool_definitions();
        let mut setup = LoggedSetup::default();
        setup.add_agent(&ToolFingerprints::of(&definitions), &[]);
        Self { definitions, setup }
    }
}

impl RunSetup {
    /// The system prompt of its latest agent.
    pub fn prompt(&self) -> Option<&str> {
        self.instructions.last().map(|it| it.operator.prompt())
    }

    /// The work tags of its latest agent.
    pub fn work(&self) -> &[String] {
        &self.logged.work
    }

    /// The answers that its latest agent is offered.
    pub fn listing(&self) -> Arc<Listing> {
        self.instructions.last().map(|it| it.listing.clone()).unwrap_or_default()
    }

    pub fn tools(&self) -> RunTools {
        let definitions = self.instructions.iter().flat_map(|it| it.operator.tool_definitions()).collect();
        RunTools { definitions, setup: self.logged.clone() }
    }

    /// Adds a run's tools, and what one of its agents has had, to what its `route` knows about its reader.
    pub fn audience<'a>(self, session: &Session, subagent: Option<&str>, route: Audience<'a>) -> Audience<'a> {
        // Unlike the logged ones, these have the tools' parameters.
        let in_memory = self.instructions.last().map(|it| it.fingerprints.clone());
        let in_memory = in_memory.filter(|tools| **tools == self.logged.offered);
        Audience {
            seen: session.context(subagent).seen(session.steps),
            listing: self.listing(),
            offered: in_memory.unwrap_or_else(|| Arc::new(self.logged.offered)),
            ..route
        }
    }
}

impl LiveRuns {
    /// The setup of the run whose file has this id, and folds into `session`.
    pub fn setup(&self, id: &str, session: &Session) -> RunSetup {
        let unlogged = self.unlogged.find(id, |run| (run.setup.clone(), run.instructions.clone()));
        let (newer, instructions) = unlogged.unwrap_or_default();
        RunSetup { logged: newer.unwrap_or_else(|| session.setup.clone()), instructions }
    }

    /// The setup of a run that is only previewed.
    pub fn previewed_setup(&self, offered: &ToolFingerprints, operator: Option<&PromptAndTools>) -> RunSetup {
        let mut logged = LoggedSetup::default();
        logged.add_agent(offered, &[]);
        RunSetup { logged, instructions: Vec::from_iter(operator.map(|it| self.instructions(it))) }
    }

    fn instructions(&self, operator: &PromptAndTools) -> Arc<Instructions> {
        self.unlogged.instructions(operator, self.ingest.library().precedents.settings.is_enabled())
    }
}

impl LiveRun<'_> {
    pub fn setup(&self) -> RunSetup {
        self.runs.setup(self.id, self.session())
    }

    /// Takes the system prompt and the tools of the agent that begins the run or takes it over.
    ///
    /// It writes nothing, so that a run on a full disk still gets its lessons. See [`Self::save_setup`].
    pub fn set_up(&mut self, bank: BankId, operator: &PromptAndTools, work: &[String]) {
        self.runs.ingest.redaction().note_operator(bank, operator);
        self.expect_agent(operator, work);
    }

    /// Like [`Self::set_up`], for a run that may never begin. Redaction does not count its prompt yet.
    pub fn expect_agent(&mut self, operator: &PromptAndTools, work: &[String]) {
        let new = self.runs.instructions(operator);
        let RunSetup { mut logged, mut instructions } = self.setup();
        logged.add_agent(&new.fingerprints, work);
        instructions.retain(|earlier| earlier.fingerprints.without(&new.fingerprints) != ToolFingerprints::default());
        instructions.retain(|earlier| !Arc::ptr_eq(earlier, &new));
        instructions.push(new);
        instructions.drain(..instructions.len().saturating_sub(MAX_AGENTS));
        self.runs.unlogged.update(self.id, |run| {
            run.setup = Some(logged);
            run.instructions = instructions;
        });
    }

    /// Notes the internal hosts that a call has visited, for the playbook of `bank`.
    pub fn visit_hidden_hosts(&mut self, bank: &BankId, hosts: &[HostDigest]) -> ApiResult<()> {
        let library = self.runs.ingest.library();
        if hosts.is_empty() || !library.has_playbooks {
            return Ok(());
        }
        let Some(key) = library.host_key(bank) else { return Ok(()) };
        let mut setup = self.setup().logged;
        for host in hosts {
            setup.add_hidden_host(key.hide(host));
        }
        self.runs.unlogged.update(self.id, |run| run.setup = Some(setup));
        self.save_setup()
    }

    /// Writes a changed setup to the run's file, once it has one.
    pub fn save_setup(&mut self) -> ApiResult<()> {
        if !self.file.exists() {
            return Ok(());
        }
        let Some(setup) = self.runs.unlogged.find(self.id, |run| run.setup.clone()).flatten() else { return Ok(()) };
        if setup != self.session().setup {
            self.append(vec![LogEntry::Setup(Box::new(setup))])?;
            self.needs_sync = true;
        }
        self.runs.unlogged.update(self.id, |run| run.setup = None);
        Ok(())
    }

    /// Keeps the setup for a late grade, because the file is about to go.
    pub(super) fn keep_setup_in_memory(&self) {
        let setup = self.setup().logged;
        self.runs.unlogged.update(self.id, |run| run.setup = Some(setup));
    }
}

//! Keeps the rules and the playbook that all runs of an agent get, for the runs that go on while the daemon is away.
//!
//! The daemon tells the gateway at once when any lesson changes. No text is then given until the daemon has confirmed
//! its lessons, so an outage cannot bring back a removed one. The confirmed texts are also in [files](StandbyFiles).

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::Instant,
};

use folklore_client::{ModelContext, Relay};
use folklore_config::private_files::FileError;
use folklore_events::{EventReply, Leading, StandbyBriefing, StandbyFiles, hash, text_id};
use parking_lot::Mutex;

use super::call::Call;

const MAX_AGENTS: usize = 512;

/// The agent that has made a call.
pub(crate) struct Agent {
    key: u64,
    /// The hash of its whole system prompt, of which `key` covers only the start.
    prompt: u64,
}

impl Agent {
    pub fn of(call: &Call<'_>, project: &str) -> Self {
        Self {
            key: hash("standby", [project, call.agent_hash().to_string().as_str()]),
            prompt: hash("system", [&*call.request.system_text()]),
        }
    }
}

struct Entry {
    briefing: StandbyBriefing,
    is_confirmed: bool,
    stored: Instant,
}

#[derive(Default)]
struct State {
    by_agent: HashMap<u64, Entry>,
    /// The latest revision of the daemon's lessons that the gateway has heard of.
    revision: u64,
}

pub(crate) struct StandbyBriefings {
    state: Mutex<State>,
    /// Locked before `state` is read for a write, so that no late write brings back a dropped text.
    files: Mutex<StandbyFiles>,
    relay: Arc<Relay>,
}

impl StandbyBriefings {
    /// Begins with the texts that earlier gateways have left. Blocks.
    pub fn open(relay: Arc<Relay>, bank: Option<&str>) -> Arc<Self> {
        let this = Self { state: Mutex::default(), files: Mutex::new(relay.standby_files(bank)), relay };
        this.with_files(|this, files| {
            let mut briefings = files.read()?.into_iter();
            for briefing in briefings.by_ref().take(MAX_AGENTS) {
                let entry = Entry { briefing, is_confirmed: true, stored: Instant::now() };
                this.state.lock().by_agent.insert(entry.briefing.agent, entry);
            }
            briefings.try_for_each(|surplus| files.remove(surplus.agent))
        });
        Arc::new(this)
    }

    /// Replaces the agent's text by the leading part of `reply`, if that is a first briefing.
    pub fn keep(self: &Arc<Self>, agent: &Agent, reply: &EventReply) {
        let Some(standby) = &reply.standby else { return };
        let mut state = self.state.lock();
        let earlier = state.by_agent.remove(&agent.key);
        let mut changed = Vec::new();
        if let Some(text) = reply.leading_text() {
            let is_shared =
                earlier.as_ref().is_some_and(|it| it.briefing.text == text && it.briefing.prompt != Some(agent.prompt));
            let briefing = StandbyBriefing {
                agent: agent.key,
                prompt: if is_shared { None } else { Some(agent.prompt) },
                lessons: standby.lessons.clone(),
                text: text.to_owned(),
            };
            if !earlier.is_some_and(|it| it.is_confirmed && it.briefing == briefing) {
                changed.push(agent.key);
            }
            if state.by_agent.len() >= MAX_AGENTS
                && let Some(oldest) = state.by_agent.values().min_by_key(|it| it.stored).map(|it| it.briefing.agent)
            {
                state.by_agent.remove(&oldest);
                changed.push(oldest);
            }
            let is_confirmed = standby.revision >= state.revision;
            state.by_agent.insert(agent.key, Entry { briefing, is_confirmed, stored: Instant::now() });
        } else if earlier.is_some() {
            changed.push(agent.key);
        }
        for agent in changed {
            let this = self.clone();
            tokio::task::spawn_blocking(move || this.with_files(|this, files| this.update_file(files, agent)));
        }
    }

    pub fn get(&self, agent: &Agent) -> Option<ModelContext> {
        let StandbyBriefing { prompt, text, .. } = self.confirmed(agent.key)?;
        if prompt.is_some_and(|prompt| prompt != agent.prompt) {
            return None;
        }
        let leading = Some(Leading { bytes: text.len(), is_own_part: false });
        Some(ModelContext { id: Some(text_id(&text)), text: text.into(), leading })
    }

    fn confirmed(&self, agent: u64) -> Option<StandbyBriefing> {
        self.state.lock().by_agent.get(&agent).filter(|it| it.is_confirmed).map(|it| it.briefing.clone())
    }

    /// Withholds all texts, because the daemon's lessons have changed. Returns the lessons to [confirm](Self::confirm),
    /// which include those in the files of the home's other gateways.
    pub async fn suspend(self: &Arc<Self>, revision: u64) -> BTreeSet<String> {
        let mut lessons = BTreeSet::new();
        {
            let mut state = self.state.lock();
            state.revision = revision;
            for entry in state.by_agent.values_mut() {
                entry.is_confirmed = false;
                lessons.extend(entry.briefing.lessons.iter().cloned());
            }
        }
        self.await_files(|this, files| files.remove_unused(&this.relay.home)).await;
        let saved = self.await_files(|_, files| files.read()).await;
        lessons.extend(saved.into_iter().flat_map(|briefing| briefing.lessons));
        lessons
    }

    /// Releases the suspended texts that have only `current` lessons, and drops the others.
    ///
    /// Without the daemon's answer, the texts stay suspended, and no file keeps them for a restart.
    pub async fn confirm(self: &Arc<Self>, mut suspended: BTreeSet<String>, current: Option<&BTreeSet<String>>) {
        if let Some(current) = current {
            suspended.retain(|lesson| !current.contains(lesson));
            self.state.lock().by_agent.retain(|_, entry| {
                entry.is_confirmed |= entry.briefing.lessons.iter().all(|lesson| current.contains(lesson));
                entry.is_confirmed
            });
        }
        self.await_files(move |this, files| {
            let saved = files.erase(|lesson| suspended.contains(lesson))?;
            let agents: Vec<u64> = this.state.lock().by_agent.keys().copied().collect();
            agents.into_iter().filter(|it| !saved.contains(it)).try_for_each(|agent| this.update_file(files, agent))
        })
        .await;
    }

    fn update_file(&self, files: &StandbyFiles, agent: u64) -> Result<(), FileError> {
        match self.confirmed(agent) {
            Some(briefing) => files.write(&briefing),
            None => files.remove(agent),
        }
    }

    /// Blocks. A failure is logged, and gives the default.
    fn with_files<T: Default>(&self, work: impl FnOnce(&Self, &StandbyFiles) -> Result<T, FileError>) -> T {
        let warn = |error: &FileError| self.relay.warn(&format!("cannot keep standby briefings on disk: {error}"));
        work(self, &self.files.lock()).inspect_err(warn).unwrap_or_default()
    }

    async fn await_files<T: Default + Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self, &StandbyFiles) -> Result<T, FileError> + Send + 'static,
    ) -> T {
        let this = self.clone();
        let done = tokio::task::spawn_blocking(move || this.with_files(work)).await;
        done.inspect_err(|error| self.relay.warn(error)).unwrap_or_default()
    }
}

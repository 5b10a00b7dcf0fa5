//! Lists and reads conversations.

use std::collections::HashMap;

use folklore_protocol::{BankId, Outcome};
use folklore_store::run::{Run, one_line};

use super::{Conversations, logged};
use crate::{
    api::{Answer, RunSummary, TimeMs},
    banks::{engine::local_bank, shards::is_within},
    conversations::{
        event::Origin,
        journal::JournalFile,
        names::{listed_name, run_name},
        session::Session,
    },
    privacy::sanitize::GATEWAY_AGENT,
    recall::Audience,
    workspace::project,
};

/// The search for the gateway's latest conversation reads only this many journals.
const RECENT_JOURNALS: usize = 32;

/// By journal id and file size, so that a listing reads only the journals that have changed.
pub(super) type SummaryCache = HashMap<(String, u64), (Origin, RunSummary)>;

/// The conversation that a lesson about a project most likely comes from.
pub(crate) struct LatestConversation {
    /// The name or id of the bank that gets its lessons.
    pub bank: String,
    pub run: Run,
}

impl Conversations {
    /// The latest conversation of a user in one of `projects`. `only` restricts them to one bank.
    pub(crate) fn latest_in_project(
        &self,
        projects: &[String],
        only: Option<BankId>,
    ) -> Answer<Option<LatestConversation>> {
        if projects.is_empty() {
            return Ok(None);
        }
        let is_wanted = |origin: &Origin| {
            let is_reachable = only.is_some() || !origin.confined;
            let tags = project::tags(&origin.project, &origin.aliases);
            // A fork has the original's main tag, but not its bank.
            !origin.unattended && !origin.is_mixed() && is_reachable && projects.iter().all(|tag| tags.contains(tag))
        };
        let conversations = self.all(only)?.into_iter().filter(|(origin, _)| is_wanted(origin));
        let Some((origin, summary)) = conversations.max_by_key(|(_, summary)| summary.touched) else { return Ok(None) };
        let bank = self.target_bank(&origin)?;
        // The local bank is created when it is first named.
        let bank = if bank == self.local_bank() { local_bank::SELECTOR.to_owned() } else { bank.to_string() };
        let run = self.journals.with(&summary.id, |journal| Ok(journal.session().recent_run()))?;
        Ok(Some(LatestConversation { bank, run }))
    }

    /// Lists the open hook runs, and with `all` the ended ones too. `only` restricts them to one bank.
    pub(crate) fn runs(&self, all: bool, only: Option<BankId>) -> Answer<Vec<RunSummary>> {
        Ok(self.list(only, |file| all || !file.ended)?.into_iter().map(|(_, run)| run).collect())
    }

    /// The gateway's latest conversation, unless many others have been active since.
    pub(crate) fn latest_of_gateway(&self, only: Option<BankId>) -> Answer<Option<RunSummary>> {
        let mut files = self.journals.files()?;
        files.sort_by_key(|file| file.idle);
        files.truncate(RECENT_JOURNALS);
        let recent = self.list(only, |file| files.iter().any(|it| it.id == file.id))?.into_iter().map(|(_, run)| run);
        Ok(recent.filter(|run| run.agent == GATEWAY_AGENT).max_by_key(|run| run.touched))
    }

    /// All stored conversations, with where they took place.
    pub(crate) fn all(&self, only: Option<BankId>) -> Answer<Vec<(Origin, RunSummary)>> {
        self.list(only, |_| true)
    }

    /// Runs `work` with the audience of a new conversation, which has the missing files and loaded notes of `previous`.
    pub(crate) fn with_audience<T>(
        &self,
        mut origin: Origin,
        previous: Option<&str>,
        work: impl FnOnce(Audience<'_>) -> Answer<T>,
    ) -> Answer<T> {
        self.route_to_team(&mut origin);
        let mut session = Session::new(origin, self.ingest.now_ms(), None);
        if let Some(id) = previous {
            self.journals.with(id, |journal| {
                session.missing = journal.session().missing.clone();
                session.loaded = journal.session().loaded.clone();
                Ok(())
            })?;
        }
        work(Audience { loaded: &session.loaded, ..self.audience(&session) })
    }

    /// A conversation with its recent steps. Only the id of a listed journal reaches the file system.
    pub(crate) fn get(&self, id: &str, only: Option<BankId>) -> Answer<Option<(RunSummary, Run)>> {
        let Some((_, run)) = self.list(only, |file| file.id == id)?.pop() else { return Ok(None) };
        self.journals.with(id, |journal| {
            let session = journal.session();
            Ok(Some((RunSummary { steps: session.steps, ..run }, session.recent_run())))
        })
    }

    fn list(
        &self,
        only: Option<BankId>,
        is_wanted: impl Fn(&JournalFile) -> bool,
    ) -> Answer<Vec<(Origin, RunSummary)>> {
        logged("replay queued events", self.replay(None));
        let mut previous = std::mem::take(&mut *self.summaries.lock());
        let mut cache = SummaryCache::new();
        let mut runs = Vec::new();
        for file in self.journals.files()? {
            let key = (file.id.clone(), file.bytes);
            let entry = match previous.remove(&key) {
                None if is_wanted(&file) => self.journals.with(&file.id, |journal| {
                    Ok(journal.exists().then(|| (journal.session().origin.clone(), summary(journal.session()))))
                })?,
                cached => cached,
            };
            let Some((origin, run)) = entry else { continue };
            if is_wanted(&file) {
                let bank = self.bank_of(&origin);
                let run = RunSummary {
                    bank: bank.to_string(),
                    outcome: file.ended.then_some(run.outcome.unwrap_or(Outcome::Unknown)),
                    ..run.clone()
                };
                if is_within(self.ingest.store(), only, &bank) {
                    runs.push((origin.clone(), run));
                }
            }
            cache.insert(key, (origin, run));
        }
        *self.summaries.lock() = cache;
        Ok(runs)
    }
}

/// The name in a conversation's `Folklore-Run` header.
pub(crate) fn gateway_run_name(conversation: &RunSummary) -> Option<&str> {
    run_name(&conversation.task_key).filter(|_| conversation.agent == GATEWAY_AGENT)
}

/// The summary that is cached. It lacks the bank and whether the run has ended, which can change while the journal
/// does not.
fn summary(session: &Session) -> RunSummary {
    let origin = &session.origin;
    RunSummary {
        name: listed_name(origin),
        lease: 0,
        task: folklore_store::run::shorten(&one_line(&session.task), 120),
        task_key: origin.session.clone(),
        bank: String::new(),
        shared: false,
        agent: origin.agent.clone(),
        steps: session.steps,
        state: String::new(),
        uncertain: 0,
        began: TimeMs(session.began_ms),
        touched: TimeMs(session.touched_ms),
        outcome: session.outcome,
        branch: None,
        id: origin.run_id(),
        copy_of: None,
    }
}

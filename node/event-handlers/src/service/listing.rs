//! Lists and reads conversations.

use std::{collections::HashMap, sync::Arc};

use folklore_api::{ApiResult, RunSummary, TimeMs};
use folklore_banks::{is_within, local_bank};
use folklore_events::{Origin, run_name};
use folklore_ingest::Ingest;
use folklore_precedents::Precedent;
use folklore_privacy::RunKind;
use folklore_protocol::{BankId, LessonId, Outcome};
use folklore_recall::Library;
use folklore_run_log::{RunFile, RunLog, Session, is_conversation, listed_name, shown_id};
use folklore_stats::{CostMeter, RunFigures};
use folklore_store::{
    run::{Run, one_line},
    run_log::FileInfo,
};
use folklore_workspace::project;
use parking_lot::Mutex;

use super::{Recorder, Routing, logged};

/// A late grade makes a conversation's file younger than its last step, so the latest is sought among this many.
const RECENT_RUNS: usize = 16;
/// The length of a conversation's id, in hex.
const ID_DIGITS: usize = 32;

/// By id, each with its file's size, so that a listing reads only the files that have changed.
pub(super) type SummaryCache = HashMap<String, (u64, Origin, RunSummary, RunFigures)>;

/// A conversation as a person reads it.
pub struct ShownConversation {
    /// Its recent steps, each with what the assistant said before it, and the lessons of all its agents.
    pub run: Run,
    pub answer: Option<String>,
    pub given_examples: Vec<LessonId>,
    pub given_precedents: Vec<Precedent>,
    /// The lessons that it would have got, but for a trial or because they are stopped.
    pub withheld: Vec<LessonId>,
    pub meter: CostMeter,
}

/// The conversation that a lesson about a project most likely comes from.
pub struct LatestConversation {
    /// The name or id of the bank that gets its lessons.
    pub bank: String,
    pub run: Run,
}

pub struct Listing {
    pub(super) summaries: Mutex<SummaryCache>,
    pub(super) ingest: Ingest,
    pub(super) run_log: Arc<RunLog>,
    pub(super) routing: Arc<Routing>,
    pub(super) recorder: Arc<Recorder>,
}

impl Listing {
    /// The latest conversation of a user in one of `projects`. `only` restricts them to one bank.
    pub fn latest_in_project(
        &self,
        projects: &[String],
        only: Option<BankId>,
    ) -> ApiResult<Option<LatestConversation>> {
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
        let bank = self.routing.target_bank(&origin)?;
        // The local bank is created when it is first named.
        let bank = if bank == self.routing.local_bank() { local_bank::SELECTOR.to_owned() } else { bank.to_string() };
        let run = self.run_log.with(&summary.id, |file| Ok(file.session().recent_run()))?;
        Ok(Some(LatestConversation { bank, run }))
    }

    /// Lists the open hook runs, and with `all` the ended ones too. `only` restricts them to one bank.
    pub fn runs(&self, all: bool, only: Option<BankId>) -> ApiResult<Vec<RunSummary>> {
        Ok(self.list(only, |_, has_ended| all || !has_ended)?.into_iter().map(|(_, run)| run).collect())
    }

    /// The gateway's latest conversation.
    pub fn latest_of_gateway(&self, only: Option<BankId>) -> ApiResult<Option<RunSummary>> {
        self.latest(only, |_, origin| origin.kind() == RunKind::Gateway)
    }

    /// The conversation whose agent has worked last, among those whose id and origin are wanted. It reads only a few.
    pub(crate) fn latest(
        &self,
        only: Option<BankId>,
        is_wanted: impl Fn(&str, &Origin) -> bool,
    ) -> ApiResult<Option<RunSummary>> {
        logged("replay queued events", self.recorder.replay(None));
        let mut recent = Vec::new();
        for (id, _) in self.run_log.latest_first(is_conversation)? {
            if self.run_log.head(&id)?.is_some_and(|head| is_wanted(&id, &head.origin)) {
                recent.extend(self.summary_of(&id, only)?);
            }
            if recent.len() == RECENT_RUNS {
                break;
            }
        }
        Ok(recent.into_iter().rev().max_by_key(|run| run.touched))
    }

    /// `None` if the conversation is not stored, or not in the bank `only`.
    pub(crate) fn summary_of(&self, id: &str, only: Option<BankId>) -> ApiResult<Option<RunSummary>> {
        self.run_log.with(id, |file| Ok(self.summary_in(file, only)))
    }

    fn summary_in(&self, file: &RunFile, only: Option<BankId>) -> Option<RunSummary> {
        let session = file.session();
        let run = file.exists().then(|| summary(session, self.ingest.library()))?;
        self.current_summary(&session.origin, &run, file.is_ended(), only)
    }

    /// All stored conversations, with where they took place.
    pub fn all(&self, only: Option<BankId>) -> ApiResult<Vec<(Origin, RunSummary)>> {
        self.list(only, |_, _| true)
    }

    /// By id, whether each stored conversation has ended.
    pub fn states(&self) -> ApiResult<HashMap<String, bool>> {
        logged("replay queued events", self.recorder.replay(None));
        Ok(self.run_log.states()?.into_iter().collect())
    }

    /// The unparsed file of a conversation that [`Self::states`] lists as ended.
    pub fn unparsed(&self, id: &str) -> ApiResult<String> {
        Ok(self.run_log.text(id)?)
    }

    /// A conversation with its recent steps. Only a well-formed id reaches the file system.
    pub fn get(&self, id: &str, only: Option<BankId>) -> ApiResult<Option<(RunSummary, ShownConversation)>> {
        if id.len() != ID_DIGITS || !id.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f')) {
            return Ok(None);
        }
        logged("replay queued events", self.recorder.replay(None));
        self.run_log.with(id, |file| {
            let session = file.session();
            let withheld = self.ingest.library().ledger.withheld(&self.routing.run_key(session));
            let withheld = withheld.into_iter().map(|(_, lesson)| lesson).collect();
            Ok(self.summary_in(file, only).map(|run| (run, shown(session, withheld))))
        })
    }

    /// `is_wanted` gets a conversation's id, and whether it has ended.
    pub fn list(
        &self,
        only: Option<BankId>,
        is_wanted: impl Fn(&str, bool) -> bool,
    ) -> ApiResult<Vec<(Origin, RunSummary)>> {
        Ok(self.list_with_figures(only, is_wanted)?.into_iter().map(|(origin, run, _)| (origin, run)).collect())
    }

    pub fn list_with_figures(
        &self,
        only: Option<BankId>,
        is_wanted: impl Fn(&str, bool) -> bool,
    ) -> ApiResult<Vec<(Origin, RunSummary, RunFigures)>> {
        logged("replay queued events", self.recorder.replay(None));
        // Held throughout, so that concurrent listings do not each read all files.
        let mut cache = self.summaries.lock();
        let mut previous = std::mem::take(&mut *cache);
        let mut runs = Vec::new();
        for (id, has_ended) in self.run_log.states()? {
            let mut entry = previous.remove(&id);
            if is_wanted(&id, has_ended)
                && let Some(bytes) = self.run_log.size(&id, has_ended)
            {
                if entry.as_ref().is_none_or(|(cached_bytes, ..)| *cached_bytes != bytes) {
                    entry = self.run_log.read(&id, |session| {
                        let figures = session.meter.figures(session.work.first());
                        (bytes, session.origin.clone(), summary(session, self.ingest.library()), figures)
                    })?;
                }
                if let Some((_, origin, run, figures)) = &entry
                    && let Some(run) = self.current_summary(origin, run, has_ended, only)
                {
                    runs.push((origin.clone(), run, figures.clone()));
                }
            }
            if let Some(entry) = entry {
                cache.insert(id, entry);
            }
        }
        Ok(runs)
    }

    /// Completes a cached summary. `None` if the conversation is not in the bank `only`.
    fn current_summary(
        &self,
        origin: &Origin,
        run: &RunSummary,
        has_ended: bool,
        only: Option<BankId>,
    ) -> Option<RunSummary> {
        let bank = self.routing.bank_of(origin);
        is_within(self.ingest.store(), only, &bank).then(|| RunSummary {
            bank: bank.to_string(),
            outcome: has_ended.then_some(run.outcome.unwrap_or(Outcome::Unknown)),
            ..run.clone()
        })
    }

    pub fn ended_runs(&self) -> ApiResult<Vec<FileInfo>> {
        Ok(self.run_log.files()?.into_iter().filter(|file| file.ended).collect())
    }
}

fn shown(session: &Session, withheld: Vec<LessonId>) -> ShownConversation {
    let mut run = session.recent_run();
    let mut said = session.transcript(&[]).steps.into_iter().map(|step| step.think);
    for step in &mut run.steps {
        step.think = said.next().unwrap_or_default();
    }
    for id in session.given().iter().map(|(_, lesson)| lesson.to_string()) {
        if !run.injected.contains(&id) {
            run.injected.push(id);
        }
    }
    ShownConversation {
        run,
        answer: session.answer.clone().or(said.next()),
        given_examples: session.given_examples(),
        given_precedents: session.given_precedents(),
        withheld,
        meter: session.meter.clone(),
    }
}

/// The name in a conversation's `Folklore-Run` header.
pub fn gateway_run_name(conversation: &RunSummary) -> Option<&str> {
    run_name(&conversation.task_key).filter(|_| RunKind::of_agent(&conversation.agent) == RunKind::Gateway)
}

/// What `why`, `runs` and `end` call a gateway's conversation that has no `Folklore-Run` header.
pub fn unnamed_run_id(conversation: &RunSummary) -> Option<&str> {
    // A recorded run has a lease, and a copy of one its node.
    let is_conversation = conversation.lease == 0 && conversation.copy_of.is_none();
    let is_gateways = is_conversation && RunKind::of_agent(&conversation.agent) == RunKind::Gateway;
    (is_gateways && run_name(&conversation.task_key).is_none()).then(|| shown_id(&conversation.id))
}

/// The summary that is cached. It lacks the bank and whether the run has ended, which can change while the file
/// does not.
fn summary(session: &Session, library: &Library) -> RunSummary {
    let task = library.task_in(&session.task, &[session.work.clone(), session.projects()].concat());
    let origin = &session.origin;
    RunSummary {
        name: listed_name(origin),
        lease: 0,
        task: folklore_store::run::shorten(&one_line(&task), 120),
        task_key: origin.session.clone(),
        bank: String::new(),
        shared: false,
        agent: origin.agent.clone(),
        agent_tag: session.work.first().cloned(),
        agent_name: None,
        environment: origin.environment().map(String::from),
        steps: session.steps,
        state: String::new(),
        uncertain: 0,
        began: TimeMs(session.began_ms),
        touched: TimeMs(session.touched_ms),
        outcome: session.outcome,
        branch: None,
        id: origin.run_id(),
        copy_of: None,
        control: session.is_control(),
    }
}

//! [`Mistakes`], through which the writer reads and records mistakes, and the types of its calls.

use std::{collections::BTreeSet, path::Path, sync::Arc};

use folklore_api::ApiResult;
use folklore_banks::{EngineHandle, Shards};
use folklore_pacing::activity;
use folklore_precedents::CaseId;
use folklore_privacy::redacted;
use folklore_protocol::{
    AuthorId, BankId, LessonId,
    canonical::{self, Lines},
};
use folklore_recall::{
    Approvals, Entry, Library, LineDigest, MAX_NAME_BYTES, MistakeId, Naming, kind_of_work::main_tags, line_body,
};
use folklore_scope::Environment;
use folklore_store::{example::agent::may_be_same, storage::bank::Store};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::{
    journal::{Journal, Row, StoredOccurrence},
    ledger::{Ledger, Mistake},
};

/// The mistakes that a writer is shown, the latest first.
const MAX_KNOWN: usize = 60;
const MAX_OCCURRENCES_PER_RUN: usize = 16;
const MAX_REASON_BYTES: usize = 400;

/// An agent in one project and environment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MistakeAgent {
    /// The project's tag, which includes the environment.
    pub project: Option<String>,
    pub work: Vec<String>,
}

impl MistakeAgent {
    /// `projects` are a run's project tags, the main one first, and `work` has its work tags.
    pub fn new(projects: &[String], work: &[String]) -> Self {
        Self { project: projects.first().cloned(), work: main_tags(work) }
    }

    pub(crate) fn of(naming: &Naming) -> Self {
        Self { project: naming.project.clone(), work: naming.work.clone() }
    }

    pub fn environment(&self) -> Environment {
        Environment::of(self.project.as_slice())
    }

    pub(crate) fn may_be(&self, other: &Self) -> bool {
        self.project == other.project && may_be_same(&self.work, &other.work)
    }

    /// The tags from which an agent's name is found.
    pub fn tags(&self) -> Vec<String> {
        self.project.iter().chain(&self.work).cloned().collect()
    }
}

/// A run that the writer has read. Only its time and its agent are ever published.
#[derive(Debug, Clone)]
pub struct MistakenRun {
    pub id: CaseId,
    /// The id that `folklore runs` shows.
    pub label: String,
    pub agent: MistakeAgent,
    pub at_ms: u64,
}

/// Which mistake a run has made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MistakeRef {
    Known(MistakeId),
    /// A name in general words. It replicates, so the caller must have removed the run's values from it.
    New(String),
}

/// What one point of a run's feedback, or one cause of its failure, has come to.
#[derive(Debug, Clone)]
pub struct Occurrence {
    /// `None` if the writer found no mistake behind the feedback.
    pub mistake: Option<MistakeRef>,
    /// Whether the run had been given one of the mistake's [`KnownMistake::fix_versions`].
    pub had_fix: bool,
    pub effect: WriterResponse,
    /// The line that was written for it, as its lesson has it. `None` if the fix is a whole lesson.
    pub line: Option<String>,
}

/// What the writer has done about an occurrence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WriterResponse {
    /// These lessons fix it. One that waits for a person counts from when it is stored.
    Fixed(Vec<LessonId>),
    /// A person was asked. [`Mistakes::resolve`] takes the answer.
    Question,
    /// Nothing was changed, for this reason, which stays at this site.
    Nothing(String),
}

/// A mistake as the writer is told of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownMistake {
    pub id: MistakeId,
    /// One line of untrusted text.
    pub name: String,
    /// The current versions of its fixes.
    pub fixes: Vec<LessonId>,
    /// Those, and each earlier version that was already a fix.
    pub fix_versions: BTreeSet<LessonId>,
    /// The runs of all sites that have made it.
    pub(crate) times: u32,
    /// Those of them that had a fix.
    pub fix_failures: u32,
}

/// Feedback on one of this site's runs that led to no change of a lesson, with the reason.
pub struct IneffectiveFeedback {
    pub run: String,
    pub agent: MistakeAgent,
    pub at_ms: u64,
    pub reason: String,
}

/// A run of this site that has made a mistake.
pub struct LocalOccurrence {
    pub run: String,
    pub at_ms: u64,
    pub had_fix: bool,
}

/// This site's journal of mistakes, and its view of the fleet's. Cheap to clone. All calls block.
///
/// Finding a fix's versions locks the lineage, so a caller must not hold that.
#[derive(Clone)]
pub struct Mistakes {
    pub(crate) me: AuthorId,
    pub(crate) store: Store,
    pub(crate) library: Library,
    pub(crate) approvals: Approvals,
    engine: EngineHandle,
    pub(crate) journal: Arc<Mutex<Journal>>,
}

impl Mistakes {
    pub fn open(home: &Path, store: &Store, library: &Library, approvals: &Approvals, engine: &EngineHandle) -> Self {
        Self {
            me: library.me(),
            store: store.clone(),
            library: library.clone(),
            approvals: approvals.clone(),
            engine: engine.clone(),
            journal: Arc::new(Mutex::new(Journal::open(home))),
        }
    }

    /// The mistakes that any site has seen this agent make, the latest first.
    pub fn known(&self, bank: &BankId, agent: &MistakeAgent) -> ApiResult<Vec<KnownMistake>> {
        let ledger = self.ledger(bank)?;
        let mut mistakes = Vec::from_iter(ledger.of_agent(agent));
        mistakes.sort_by_key(|it| std::cmp::Reverse(it.total().last_ms));
        mistakes.truncate(MAX_KNOWN);
        let mut known = Vec::new();
        for mistake in mistakes {
            let total = mistake.total();
            let fix = self.fix(bank, mistake)?;
            known.push(KnownMistake {
                id: mistake.id,
                name: mistake.name(),
                fixes: fix.current.iter().map(|lesson| lesson.id()).collect(),
                fix_versions: fix.versions(),
                times: total.times,
                fix_failures: total.with_fix,
            });
        }
        Ok(known)
    }

    /// Lists a run's feedback as having changed nothing, in place of its earlier occurrences.
    pub fn record_unused(&self, bank: &BankId, run: &MistakenRun, reason: &str) -> ApiResult<()> {
        let effect = WriterResponse::Nothing(reason.to_owned());
        let occurrence = Occurrence { mistake: None, had_fix: false, effect, line: None };
        self.record(bank, run, vec![occurrence]).map(drop)
    }

    /// Durably replaces a run's earlier occurrences. Returns the mistake of each, which is `None` if it has none, if its
    /// name is blank, or if its id is not one of this agent's.
    pub fn record(
        &self,
        bank: &BankId,
        run: &MistakenRun,
        occurrences: Vec<Occurrence>,
    ) -> ApiResult<Vec<Option<MistakeId>>> {
        let ledger = self.ledger(bank)?;
        let now_ms = self.now_ms();
        let mut stored = Vec::new();
        for Occurrence { mistake, had_fix, effect, line } in occurrences {
            let naming = mistake.and_then(|it| naming_of(&ledger, &run.agent, it));
            let line = line.as_deref().map(|line| LineDigest::of(line_body(line)));
            stored.push(StoredOccurrence { naming, had_fix, effect: bounded(effect), line, decided_ms: now_ms });
        }
        let ids = stored.iter().map(|it| it.naming.as_ref().map(Naming::id)).collect();
        stored.truncate(MAX_OCCURRENCES_PER_RUN);
        self.journal.lock().put(Row::new(self.ledger_bank(bank), run, stored))?;
        activity::note();
        Ok(ids)
    }

    /// Says what has become of a run's question about a mistake, once a person has answered it.
    pub fn resolve(&self, run: CaseId, mistake: Option<MistakeId>, effect: WriterResponse) -> ApiResult<()> {
        let mut journal = self.journal.lock();
        let Some(mut row) = journal.row(run).cloned() else { return Ok(()) };
        let is_of_it = |it: &&mut StoredOccurrence| it.naming.as_ref().map(Naming::id) == mistake;
        let Some(occurrence) =
            row.occurrences.iter_mut().filter(is_of_it).max_by_key(|it| it.effect == WriterResponse::Question)
        else {
            return Ok(());
        };
        match (&mut occurrence.effect, bounded(effect)) {
            (WriterResponse::Fixed(fixes), WriterResponse::Fixed(more)) => fixes.extend(more),
            (asked @ WriterResponse::Question, answered) => {
                *asked = answered;
                occurrence.decided_ms = self.now_ms();
            }
            _ => return Ok(()),
        }
        journal.put(row)?;
        activity::note();
        Ok(())
    }

    /// Durably notes that two mistakes are one. It has no effect unless they are of one agent.
    pub fn join(&self, bank: &BankId, one: MistakeId, other: MistakeId) -> ApiResult<()> {
        if one != other {
            self.journal.lock().add_fact(self.ledger_bank(bank), Entry::Joined(one.min(other), one.max(other)))?;
            activity::note();
        }
        Ok(())
    }

    /// Erases the occurrences of these runs, which are erased or regraded.
    pub fn take_back(&self, runs: &[CaseId]) -> ApiResult<()> {
        if self.journal.lock().erase(runs)? {
            activity::note();
        }
        Ok(())
    }

    /// The mistakes of all sites, with what this site has yet to publish.
    pub fn ledger(&self, bank: &BankId) -> ApiResult<Ledger> {
        let bank = self.ledger_bank(bank);
        let mut sites = self.library.mistake_entries(&bank)?;
        // Whether a run came after the first fix depends on the other sites' fixes, and on joins.
        for _ in 0..2 {
            let entries = self.own_entries(&bank, &Ledger::new(&sites));
            if entries.is_empty() {
                break;
            }
            crate::publishing::overlay(sites.entry(self.me).or_default(), entries, self.now_ms());
        }
        Ok(Ledger::new(&sites))
    }

    /// The feedback on this site's runs that has changed nothing, the latest first.
    ///
    /// `lost` has the run and the mistake of each question that can no longer be answered. Feedback that still waits for
    /// one of them is listed with `reason_if_lost`.
    pub fn unused_feedback(
        &self,
        bank: &BankId,
        lost: &[(CaseId, Option<MistakeId>)],
        reason_if_lost: &str,
    ) -> Vec<IneffectiveFeedback> {
        let bank = self.ledger_bank(bank);
        let mut unused = Vec::new();
        for row in self.journal.lock().rows(&bank) {
            for occurrence in &row.occurrences {
                let is_lost = || lost.contains(&(row.id(), occurrence.naming.as_ref().map(Naming::id)));
                let reason = match &occurrence.effect {
                    WriterResponse::Nothing(reason) => reason.clone(),
                    WriterResponse::Question if is_lost() => reason_if_lost.to_owned(),
                    WriterResponse::Question | WriterResponse::Fixed(_) => continue,
                };
                let run = row.label.clone();
                unused.push(IneffectiveFeedback { run, agent: row.agent.clone(), at_ms: row.at_ms, reason });
            }
        }
        unused.sort_by_key(|it| std::cmp::Reverse(it.at_ms));
        unused
    }

    /// This site's runs that have made a mistake, the latest first.
    pub fn local_occurrences(&self, bank: &BankId, mistake: &Mistake) -> Vec<LocalOccurrence> {
        let bank = self.ledger_bank(bank);
        let mut found = Vec::new();
        for row in self.journal.lock().rows(&bank) {
            let is_of_it = |it: &&StoredOccurrence| it.naming.as_ref().is_some_and(|it| mistake.ids.contains(&it.id()));
            if let Some(had_fix) = row.occurrences.iter().filter(is_of_it).map(|it| it.had_fix).max() {
                found.push(LocalOccurrence { run: row.label.clone(), at_ms: row.at_ms, had_fix });
            }
        }
        found.sort_by_key(|it| std::cmp::Reverse(it.at_ms));
        found
    }

    /// The shards of a bank have one ledger, whose records are in the first shard.
    pub fn ledger_bank(&self, bank: &BankId) -> BankId {
        Shards::of(&self.store, bank).ids().first().copied().unwrap_or(*bank)
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.engine.clock.now().0
    }
}

fn naming_of(ledger: &Ledger, agent: &MistakeAgent, mistake: MistakeRef) -> Option<Naming> {
    match mistake {
        MistakeRef::Known(id) => ledger.naming(id).filter(|it| agent.may_be(&MistakeAgent::of(it))).cloned(),
        MistakeRef::New(name) => {
            let name = one_line(&name, MAX_NAME_BYTES);
            let naming = Naming { project: agent.project.clone(), work: agent.work.clone(), name };
            Entry::Named(naming.clone()).is_valid().then_some(naming)
        }
    }
}

fn bounded(effect: WriterResponse) -> WriterResponse {
    match effect {
        WriterResponse::Nothing(reason) => WriterResponse::Nothing(one_line(&reason, MAX_REASON_BYTES)),
        other => other,
    }
}

fn one_line(text: &str, max_bytes: usize) -> String {
    let short = canonical::shorten(&redacted(&canonical::normalise(text, Lines::One)), max_bytes);
    canonical::normalise(&short, Lines::One)
}

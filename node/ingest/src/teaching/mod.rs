//! Teaching: stores a lesson whose author has seen the current ones, and may confirm or replace them.
//!
//! The author may be a person, an agent that answers an episode, or the writer of a reflection. [`Teacher`] also builds
//! the [`Selector`], so that an author is shown the lessons that agents get. All calls block.

mod exceptions;
mod held_versions;
pub mod links;
pub(crate) mod project_lesson;
mod proposals;
mod release;
pub(crate) mod replacement;
mod reporting;
mod restatement;
mod revisions;
mod routines;
pub(crate) mod successor;
pub(crate) mod text;
pub(crate) mod waiting_line;

use std::{collections::VecDeque, path::Path, sync::Arc};

use folklore_api::{ApiResult, OtherBanks};
use folklore_config::{LessonSet, private_files::HOOKS_DIR};
use folklore_fixes::tags::UNVERIFIED_LINK_TAG;
use folklore_protocol::{BankId, Claim, LessonId, State as LessonState, Verdict};
use folklore_recall::{Approvals, Audience, Eligibility, LessonUse, RecentCommands, SelectionState, Selector, ran};
use folklore_stats::ErrorHistory;
use folklore_store::run::Step;
use folklore_workspace::ProjectHistory;
use parking_lot::Mutex;

pub(crate) use self::{
    project_lesson::ProjectLesson,
    successor::{Replaced, Stated},
    text::title,
    waiting_line::Destination,
};
use crate::Ingest;

/// The directory in a home that has the counts of errors and uses. Its name is part of the stored format.
const COUNTS_DIR: &str = "episodes";

/// The teaching service. Cheap to clone.
#[derive(Clone)]
pub struct Teacher(Arc<Inner>);

#[derive(Clone)]
struct Inner {
    ingest: Ingest,
    approvals: Approvals,
    projects: Arc<ProjectHistory>,
    history: Arc<ErrorHistory>,
    selection: Arc<SelectionState>,
    /// Lessons that were learned while no reply could tell the user.
    unannounced: LessonSet,
    /// The links that this node's agents used last.
    links: Arc<Mutex<VecDeque<String>>>,
    risky_commands: Arc<Mutex<RecentCommands>>,
    /// Held while a report is added to the totals that this node has published.
    reporting: Arc<Mutex<()>>,
}

impl Teacher {
    pub fn open(home: &Path, ingest: Ingest, approvals: Approvals) -> Self {
        Self(Arc::new(Inner {
            ingest,
            approvals,
            projects: Arc::new(ProjectHistory::new(home)),
            history: Arc::new(ErrorHistory::open(home.join(COUNTS_DIR).join("errors.json"))),
            selection: Arc::new(SelectionState::open(&home.join(COUNTS_DIR))),
            unannounced: LessonSet(home.join(HOOKS_DIR).join("unannounced")),
            links: Arc::default(),
            risky_commands: Arc::default(),
            reporting: Arc::default(),
        }))
    }

    /// The same service, with [`Ingest::for_write_token`].
    pub fn for_write_token(&self) -> Self {
        Self(Arc::new(Inner { ingest: self.0.ingest.for_write_token(), ..Inner::clone(&self.0) }))
    }

    pub fn eligibility<'a>(&'a self, audience: Audience<'a>) -> Eligibility<'a> {
        Eligibility::new(self.0.ingest.library(), &self.0.approvals, audience)
            .with_tag_cache(&self.0.selection.tagged)
            .with_other_names(&self.0.projects)
    }

    pub fn selector<'a>(&'a self, audience: Audience<'a>) -> Selector<'a> {
        Selector::new(self.eligibility(audience), &self.0.history, &self.0.selection)
    }

    pub fn ingest(&self) -> &Ingest {
        &self.0.ingest
    }

    pub fn approvals(&self) -> &Approvals {
        &self.0.approvals
    }

    pub fn lesson_use(&self) -> &LessonUse {
        &self.0.selection.lesson_use
    }

    pub fn history(&self) -> &ErrorHistory {
        &self.0.history
    }

    pub fn unannounced(&self) -> &LessonSet {
        &self.0.unannounced
    }

    /// Leaves new lessons to be announced by the next reply that a user reads.
    pub fn announce_later(&self, lessons: &[LessonId]) -> ApiResult<()> {
        Ok(lessons.iter().try_for_each(|id| self.unannounced().insert_unsynced(id))?)
    }

    /// Whether agents can be given the lesson, unless it is a proposal. One that is held or hidden must not displace another.
    pub fn is_usable(&self, id: &LessonId, bank: &BankId) -> bool {
        let catalogue = self.0.ingest.catalogue();
        let state = catalogue.standing(id, Some(&self.0.ingest.shard_of(bank, id))).map(|(_, state, _)| state);
        !matches!(state, None | Some(LessonState::Withdrawn | LessonState::Quarantined))
            && catalogue
                .lesson(id)
                .ok()
                .flatten()
                .is_some_and(|lesson| self.0.approvals.holds_for_danger(&lesson).is_none())
    }

    /// Rates a lesson by what an agent did. The record shows that this node has met the lesson's error.
    pub fn rate(&self, bank: &BankId, lesson_id: LessonId, verdict: Verdict) -> ApiResult<()> {
        if !self.0.ingest.library().may_reveal_runs(bank) {
            return Ok(());
        }
        Ok(self.0.ingest.claim(bank, vec![Claim::Rated { lesson_id, verdict, run: None }])?)
    }

    /// Notes the links that a step used and a risky command, for [`Self::review_tags`].
    pub fn remember_step(&self, step: &Step) {
        self.0.risky_commands.lock().note(step);
        let used = links::used_by(step);
        let mut recent = self.0.links.lock();
        recent.retain(|link| !used.contains(link));
        for link in used {
            recent.push_front(link);
        }
        recent.truncate(links::MAX_LINKS);
    }

    /// The tags that make a lesson wait for approval, if an agent teaches it without an episode. It waits if it has a
    /// link that no recent step used, or describes a risky command that a recent step ran.
    pub fn review_tags(&self, text: &str) -> Vec<String> {
        let mut tags = Vec::new();
        if links::has_unused(text, self.0.links.lock().iter()) {
            tags.push(UNVERIFIED_LINK_TAG.into());
        }
        if self.0.risky_commands.lock().are_worded_by(text) {
            tags.extend(ran::tags());
        }
        tags
    }

    /// Writes the counts of errors, requests and uses.
    pub fn save(&self) -> ApiResult<()> {
        self.0.selection.lesson_use.save()?;
        self.0.ingest.library().templates.save()?;
        self.0.ingest.library().agents.save()?;
        self.0.ingest.library().project_agents.save()?;
        self.0.ingest.library().setups.save()?;
        self.0.ingest.library().precedents.save()?;
        Ok(self.0.history.save()?)
    }
}

/// The author of a lesson for `bank`, who is shown all that its project's agents could get.
fn audience(bank: BankId, projects: &[String]) -> Audience<'static> {
    Audience { projects: projects.to_vec(), is_explicit: true, ..Audience::new(Some(bank), OtherBanks::None) }
}

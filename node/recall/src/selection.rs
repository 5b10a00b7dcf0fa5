//! The result of a selection: the lessons that an agent is given, and those that wait for approval.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use folklore_api::{Reliance, add_remark};
use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, Lesson, LessonDraft, LessonId, Standing};
use folklore_scope::{PATHS_TAG, PathPattern, Reach, Scope};
use folklore_scripts::routine;
use folklore_store::{
    lesson_class::Classified,
    sameness::{Profile, identity},
};
use folklore_workspace::{Anchor, anchors, named_in};

use super::{compact, danger::Danger, shown::redacted};

/// The default size of a block in characters.
pub const BUDGET: usize = 2 * compact::DEFAULT_BUDGET;

/// A lesson from a trusted source.
#[derive(Clone)]
pub struct Candidate {
    pub lesson: Lesson,
    pub bank: BankId,
    pub standing: Standing,
}

#[derive(Default)]
pub struct Selection {
    pub injected: Vec<Candidate>,
    /// Lessons that would have been injected if a person had approved them.
    pub held: Vec<(Candidate, Danger)>,
    /// Lessons that would have been injected if their results had not stopped them.
    pub stopped: Vec<Candidate>,
    /// The injected lessons that a trial may withhold.
    pub(crate) in_trials: BTreeSet<LessonId>,
    /// The injected rules that came only because all of the agent's rules fit. The run's grade does not count for them.
    pub(crate) unrelated: BTreeSet<LessonId>,
    /// The lessons that all runs of the agent get, if it has a [fixed part](crate::fixed_part). The first have priority.
    pub fixed: Vec<LessonId>,
    /// The lessons that a search has found, but that the conversation has already.
    pub(crate) found_again: BTreeSet<LessonId>,
    /// How far to rely on each injected lesson.
    pub(crate) reliance: BTreeMap<LessonId, Reliance>,
    /// The phrase of each injected lesson that a phrase brought up.
    pub phrases: BTreeMap<LessonId, String>,
    /// Whether the lessons were found by the search at a prompt, a command or a plan item.
    pub is_by_similarity: bool,
    /// The note that comes before each injected lesson that disagrees with another.
    pub(crate) conflicts: BTreeMap<LessonId, String>,
    /// The age of each injected lesson, by its author's clock.
    pub(crate) ages: BTreeMap<LessonId, Duration>,
    /// The tags of the project in whose repository the reader works, if any.
    pub projects: Vec<String>,
    /// The packages whose lessons would be considered if the project used them.
    pub unconfirmed_packages: BTreeSet<String>,
    /// Names the query-only banks that did not answer, or whose holder is behind.
    pub note: Option<String>,
}

impl Selection {
    pub fn held_ids(&self) -> impl Iterator<Item = LessonId> {
        self.held.iter().map(|(candidate, _)| candidate.lesson.id())
    }

    /// The bank and id of each injected lesson.
    pub fn ids(&self) -> Vec<(BankId, LessonId)> {
        self.injected.iter().map(|candidate| (candidate.bank, candidate.lesson.id())).collect()
    }

    /// The encoded anchors that the injected lessons have in the reader's project, by lesson id.
    pub fn anchors(&self) -> BTreeMap<String, Vec<String>> {
        let mut listed = BTreeMap::new();
        for Candidate { lesson, standing, .. } in &self.injected {
            let names = shown_anchors(lesson, standing, &self.projects);
            if !names.is_empty() {
                listed.insert(lesson.id().to_string(), names);
            }
        }
        listed
    }

    /// Whether an injected, a held or a stopped lesson has this [`identity`].
    pub(crate) fn has_identity(&self, key: &str) -> bool {
        let held = self.held.iter().map(|(candidate, _)| candidate);
        self.injected.iter().chain(held).chain(&self.stopped).any(|other| identity(&other.lesson) == key)
    }

    /// Whether an injected lesson says all that `lesson` does.
    pub(crate) fn has_advice_of(&self, lesson: &Lesson) -> bool {
        if lesson.class().is_routine() {
            return self.injected.iter().any(|other| routine::is_copy(&other.lesson, lesson));
        }
        let profile = Profile::of(lesson);
        self.injected
            .iter()
            .any(|other| !other.lesson.class().is_routine() && Profile::of(&other.lesson).covers(&profile))
    }

    /// Whether an injected lesson is about the same error, or gives the same advice.
    pub(crate) fn covers(&self, lesson: &Lesson) -> bool {
        let profile = Profile::of(lesson);
        self.injected.iter().any(|other| {
            let shares_error = lesson.tags.errors().any(|tag| other.lesson.tags.has(tag));
            shares_error || Profile::of(&other.lesson).advice() == profile.advice()
        })
    }

    /// Renders the block for the model and drops the lessons that do not fit.
    pub(crate) fn render(&mut self, budget: usize) -> Option<String> {
        let candidates = std::mem::take(&mut self.injected);
        let view = |Candidate { lesson, .. }: &Candidate| {
            let mut view = redacted(lesson);
            if let Some(note) = self.conflicts.get(&lesson.id()) {
                view.content = format!("{note}\n{}", view.content);
            }
            (lesson.id().to_string(), view)
        };
        let views: Vec<(String, LessonDraft)> = candidates.iter().map(view).collect();
        let entries: Vec<compact::LessonToRender<'_>> = (candidates.iter().zip(&views))
            .map(|(it, (id, lesson))| compact::LessonToRender {
                id,
                lesson,
                reliance: self.reliance.get(&it.lesson.id()),
            })
            .collect();
        let mut block = compact::render(&entries, !self.projects.is_empty(), budget)?;
        for (at, candidate) in candidates.into_iter().enumerate() {
            if block.shown.contains(&at) {
                self.injected.push(candidate);
            }
        }
        self.add_ages(&mut block.text, budget);
        Some(block.text)
    }

    /// Ages get only the room that is left, so that no clock decides which lessons fit.
    fn add_ages(&self, block: &mut String, budget: usize) {
        for id in self.injected.iter().filter(|it| !it.lesson.class().is_routine()).map(|it| it.lesson.id()) {
            if let Some(remark) = self.ages.get(&id).copied().and_then(compact::age_remark)
                && block.chars().count() + remark.len() < budget
            {
                add_remark(block, &id.to_string(), &remark);
            }
        }
    }
}

/// A lesson's encoded anchors in the project with these tags, apart from those that redaction hides from its readers.
pub fn shown_anchors(lesson: &Lesson, standing: &Standing, projects: &[String]) -> Vec<String> {
    let mut recorded = anchors::recorded(lesson, &standing.evidence, projects);
    if !recorded.is_empty() {
        let visible = named_in(&redacted(lesson).content);
        recorded.retain(|anchor| visible.contains(anchor));
    }
    if lesson.tags.has(PATHS_TAG) {
        recorded.extend(scope_anchors(&redacted(lesson), projects));
    }
    anchors::encode(&recorded)
}

/// The files and folders that a lesson is limited to, if it is only for the project with these tags.
pub fn scope_anchors(lesson: &LessonDraft, projects: &[String]) -> Vec<Anchor> {
    let scope = Scope::of(lesson);
    if scope.reach != Reach::Project || !projects.iter().any(|tag| lesson.tags.has(tag)) {
        return Vec::new();
    }
    let starts: BTreeSet<String> = scope.paths.iter().flat_map(PathPattern::fixed_starts).collect();
    starts.iter().filter_map(|start| Anchor::scope(start)).collect()
}

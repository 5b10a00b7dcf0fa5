//! Checks a plan against the bank, and describes what it would change.

use std::collections::BTreeSet;

use folklore_api::{ApiError, ApiResult, AppliedPlan, DescribedChange, TidyChange, TidyPlan, short_id};
use folklore_formats::brief;
use folklore_ingest::closest_lesson;
use folklore_privacy::Redactions;
use folklore_protocol::{
    LessonId,
    canonical::{Lines, shorten},
};
use folklore_recall::triggers;
use folklore_scope::Scope;

use super::{
    journal::{Intent, digest},
    pass::Pass,
    successor::Successor,
    survey::{Survey, SurveyedLesson},
};

const MAX_CHANGES: usize = 500;
/// An undo takes a change back in one commit, with up to two claims for each lesson.
const MAX_MERGED: usize = 100;
const MAX_PROPOSED: usize = 10;
const MAX_WHY_BYTES: usize = 500;

pub(super) enum Action {
    Replace(Box<Successor>),
    Remove,
    /// The plan was applied before, perhaps only in part, and wrote this successor.
    Complete(Option<LessonId>),
}

pub(super) struct Change {
    pub intent: Intent,
    pub action: Action,
    pub why: String,
}

#[derive(Default)]
pub(super) struct CheckedPlan {
    pub changes: Vec<Change>,
    pub kept: BTreeSet<LessonId>,
    /// Each is also kept or replaced.
    pub proposed: BTreeSet<LessonId>,
    /// What is wrong with each invalid decision.
    pub problems: Vec<String>,
    /// The plan without those.
    pub valid: TidyPlan,
}

impl CheckedPlan {
    pub fn of(pass: &Pass<'_>, survey: &Survey, plan: &TidyPlan) -> ApiResult<Self> {
        if plan.changes.len() > MAX_CHANGES {
            return Err(ApiError::bad_request(format!("a plan has at most {MAX_CHANGES} changes: divide it")));
        }
        let mut checker = Checker { pass, survey, plan: Self::default(), changed: BTreeSet::new() };
        for (change, number) in plan.changes.iter().zip(1..) {
            let first = change.ids.first().map(|id| brief(id)).unwrap_or_default();
            match checker.add_change(change) {
                Ok(()) => checker.plan.valid.changes.push(change.clone()),
                Err(error) => checker.plan.problems.push(format!("change {number} [{first}]: {error}")),
            }
        }
        for name in &plan.keep {
            match checker.keep(name) {
                Ok(()) => checker.plan.valid.keep.push(name.clone()),
                Err(error) => checker.plan.problems.push(format!("keep: {error}")),
            }
        }
        for name in &plan.agents_md {
            match checker.propose(name) {
                Ok(()) => checker.plan.valid.agents_md.push(name.clone()),
                Err(error) => checker.plan.problems.push(format!("agents_md: {error}")),
            }
        }
        Ok(checker.plan)
    }

    pub fn describe(&self, survey: &Survey) -> AppliedPlan {
        AppliedPlan {
            applied: false,
            changes: self.changes.iter().map(|change| change.describe(survey)).collect(),
            kept: self.kept.len() as u64,
            proposed: self.proposed.len() as u64,
            backlog: survey.backlog(),
        }
    }
}

impl Change {
    fn describe(&self, survey: &Survey) -> DescribedChange {
        let (new, notes) = match &self.action {
            Action::Replace(successor) => (Some(&successor.lesson), successor.notes.clone()),
            Action::Remove => (None, Vec::new()),
            Action::Complete(id) => {
                (id.and_then(|id| survey.entry(&id)).map(|it| &it.lesson), vec!["applied before".to_owned()])
            }
        };
        let old = self.intent.old.iter().filter_map(|id| survey.entry(id));
        DescribedChange {
            old: old.map(|entry| closest_lesson(&entry.lesson)).collect(),
            text: new.map(|lesson| lesson.content.clone()),
            when: new.iter().flat_map(|lesson| triggers::phrases(lesson)).map(str::to_owned).collect(),
            paths: new.iter().flat_map(|lesson| Scope::of(lesson).paths).map(|path| path.as_str().to_owned()).collect(),
            id: None,
            why: self.why.clone(),
            notes,
        }
    }
}

/// The lesson that a plan names. Models copy an id with its brackets.
pub(super) fn resolve(pass: &Pass<'_>, name: &str) -> ApiResult<LessonId> {
    let found = pass.banks.catalogue.find(name.trim().trim_matches(['[', ']']));
    found.map_err(|_| ApiError::bad_request(format!("'{}' is not the id of one lesson", brief(name))))
}

fn problem(id: &LessonId, what: &str) -> ApiError {
    ApiError::bad_request(format!("lesson {} {what}", short_id(&id.to_string())))
}

struct Checker<'a> {
    pass: &'a Pass<'a>,
    survey: &'a Survey,
    plan: CheckedPlan,
    changed: BTreeSet<LessonId>,
}

impl<'a> Checker<'a> {
    /// A lesson of the pass that no earlier change has taken.
    fn undecided(&self, name: &str) -> ApiResult<&'a SurveyedLesson> {
        let id = resolve(self.pass, name)?;
        if self.changed.contains(&id) {
            return Err(problem(&id, "is in a change already: name it once"));
        }
        let absent = || problem(&id, "was replaced or removed, is held, or is not this project's: leave it out");
        self.survey.entry(&id).ok_or_else(absent)
    }

    fn add_change(&mut self, change: &TidyChange) -> ApiResult<()> {
        let digest = digest(&serde_json::json!(change).to_string());
        let mut why = change.why.clone();
        Redactions::default().sanitize(&mut why, Lines::One);
        let why = shorten(&why, MAX_WHY_BYTES);
        if let Some(intent) = self.pass.journal.intent(&digest) {
            let stored = Successor::stored(self.pass, intent);
            if stored.is_some() || intent.old.iter().all(|id| self.survey.entry(id).is_none()) {
                self.push(Change { intent: intent.clone(), action: Action::Complete(stored), why });
                return Ok(());
            }
        }
        let old = self.lessons_of(change)?;
        let action = if change.remove {
            check_removal(change, &old)?;
            Action::Remove
        } else if let Some(successor) = Successor::draft(self.pass, change, &old)? {
            Action::Replace(Box::new(successor))
        } else {
            self.plan.kept.insert(old[0].lesson.id());
            return Ok(());
        };
        let intent = Intent { digest, bank: old[0].bank, old: old.iter().map(|entry| entry.lesson.id()).collect() };
        self.push(Change { intent, action, why });
        Ok(())
    }

    fn push(&mut self, change: Change) {
        self.changed.extend(&change.intent.old);
        self.plan.changes.push(change);
    }

    fn lessons_of(&self, change: &TidyChange) -> ApiResult<Vec<&'a SurveyedLesson>> {
        if !(1..=MAX_MERGED).contains(&change.ids.len()) {
            return Err(ApiError::bad_request(format!("give 1 to {MAX_MERGED} ids")));
        }
        let mut old: Vec<&SurveyedLesson> = Vec::new();
        for name in &change.ids {
            let entry = self.undecided(name)?;
            let fits =
                |first: &&SurveyedLesson| if change.remove { first.bank == entry.bank } else { first.may_merge(entry) };
            if !old.first().is_none_or(fits) {
                return Err(problem(
                    &entry.lesson.id(),
                    "has another bank, scope or role than the first: keep them apart",
                ));
            }
            if old.iter().all(|other| other.lesson != entry.lesson) {
                old.push(entry);
            }
        }
        Ok(old)
    }

    fn keep(&mut self, name: &str) -> ApiResult<()> {
        let entry = self.undecided(name)?;
        self.plan.kept.insert(entry.lesson.id());
        Ok(())
    }

    fn propose(&mut self, name: &str) -> ApiResult<()> {
        let id = resolve(self.pass, name)?;
        if self.plan.proposed.len() == MAX_PROPOSED {
            return Err(problem(&id, &format!("is too many: propose at most {MAX_PROPOSED}")));
        }
        if self.survey.entry(&id).is_some_and(SurveyedLesson::is_private) {
            return Err(problem(&id, "is personal, and must stay out of the repository"));
        }
        if !self.changed.contains(&id) {
            self.keep(name)?;
        }
        self.plan.proposed.insert(id);
        Ok(())
    }
}

fn check_removal(change: &TidyChange, old: &[&SurveyedLesson]) -> ApiResult<()> {
    let has_text = change.text.as_ref().is_some_and(|text| !text.trim().is_empty());
    if has_text || !change.when.is_empty() || !change.paths.is_empty() || change.why.trim().is_empty() {
        return Err(ApiError::bad_request("a removal needs \"why\", and takes no \"text\", \"when\" or \"paths\""));
    }
    match old.iter().find(|entry| !entry.is_removable) {
        Some(entry) => Err(problem(&entry.lesson.id(), "is another member's: give a text that says what holds now")),
        None => Ok(()),
    }
}

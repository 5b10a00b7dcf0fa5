//! Gives a fleet's agent the rules that the search has not found, if all of them fit.
//!
//! The search still decides which rules are on the task's subject. The others are marked as
//! [unrelated](crate::Selection::unrelated), so that the run's grade does not count for them.

use folklore_fixes::tags::Tags;
use folklore_scope::PLACED_TAG;
use folklore_store::{example::agent::may_be_same, lesson_class::LessonMark};

use crate::{Candidate, Selector, compact, eligibility::CandidateStatus, kind_of_work::Fit};

/// The rules that are read from one bank for all of a project's agents. With this many, a task gets only its nearest.
const MAX_RULES: usize = 128;

/// An agent's rules that a selection lacks.
#[derive(Default)]
pub(crate) struct Remaining {
    rules: Vec<Candidate>,
    /// Whether they are the versions of the agent's only rule, which every task is about.
    is_only_rule: bool,
}

impl Selector<'_> {
    /// Selects the agent's remaining rules, unless they exceed the task's room or the number that the caller wants.
    pub(crate) fn take_remaining_rules(&mut self) {
        let Remaining { rules, is_only_rule } = self.remaining_rules();
        let before = self.selection.injected.len();
        let count = rules.len();
        self.take(rules, count);
        if !is_only_rule {
            self.selection.unrelated.extend(self.selection.injected[before..].iter().map(|it| it.lesson.id()));
        }
    }

    /// Decides on the fixed lessons before any search has seen the task: the first `settled` of the selection, and the
    /// agent's rules if all of them fit. Returns those rules for [`Self::take_fixed_rules`].
    pub(crate) fn fix_rules(&mut self, settled: usize) -> Remaining {
        let unsettled = self.selection.injected.split_off(settled);
        let Remaining { rules, is_only_rule } = self.remaining_rules();
        let stopped = self.selection.stopped.len();
        let count = rules.len();
        self.take(rules, count);
        self.fix_selected();
        // The search must still be able to find them, since that tells which are on the task's subject.
        let mut rules = self.selection.injected.split_off(settled);
        rules.extend(self.selection.stopped.split_off(stopped));
        self.selection.injected.extend(unsettled);
        Remaining { rules, is_only_rule }
    }

    /// Selects the fixed rules that the search has not found, whatever else it has.
    pub(crate) fn take_fixed_rules(&mut self, Remaining { rules, is_only_rule }: Remaining) {
        let selection = &mut self.selection;
        for rule in rules {
            let id = rule.lesson.id();
            if selection.injected.iter().chain(&selection.stopped).any(|it| it.lesson.id() == id) {
                continue;
            }
            if !selection.fixed.contains(&id) {
                selection.stopped.push(rule);
                continue;
            }
            selection.injected.push(rule);
            if !is_only_rule {
                selection.unrelated.insert(id);
            }
        }
    }

    /// None at all, unless they fit beside the selection.
    fn remaining_rules(&self) -> Remaining {
        let audience = &self.eligibility.audience;
        if !audience.is_fleet || !self.library.has_wide_window() {
            return Remaining::default();
        }
        let mut rules = self.possible_rules();
        let is_only_rule = self.are_one_rule(&rules);
        self.keep_own(&mut rules);
        rules.retain(|it| match self.eligibility.status(it) {
            CandidateStatus::Eligible => self.is_new(&it.lesson),
            // A run on a stopped rule's subject counts as a run without it.
            CandidateStatus::Stopped => is_only_rule,
            CandidateStatus::Untrusted
            | CandidateStatus::Repeated
            | CandidateStatus::Invalid
            | CandidateStatus::Held(_) => false,
        });
        let selected = &self.selection.injected;
        let size: usize = selected.iter().chain(&rules).map(|it| compact::size(it.lesson.fields())).sum();
        if size > self.room() || (audience.is_limited && selected.len() + rules.len() > audience.nearest) {
            return Remaining::default();
        }
        Remaining { rules, is_only_rule }
    }

    /// The project's rules and exceptions that may be the agent's, stopped ones included, in the order of their ids.
    fn possible_rules(&self) -> Vec<Candidate> {
        let eligibility = &self.eligibility;
        let mut lookups: Vec<Vec<&str>> =
            eligibility.projects.iter().map(|tag| vec![tag.as_str(), LessonMark::Rule.tag()]).collect();
        if lookups.is_empty() {
            lookups.push(vec![LessonMark::Rule.tag()]);
        }
        let mut rules = Vec::new();
        for tags in lookups {
            let found = eligibility.best_tagged(&tags, MAX_RULES);
            if found.len() >= MAX_RULES {
                return Vec::new();
            }
            rules.extend(found);
        }
        rules.extend(self.library.site_exceptions().ids().filter_map(|id| eligibility.load(id)));
        rules.retain(|Candidate { lesson, bank, .. }| {
            !eligibility.public.contains(bank)
                && !self.comes_with_playbook(lesson)
                && !lesson.tags.has(PLACED_TAG)
                && eligibility.is_in_scope(lesson)
                && may_be_same(&eligibility.audience.work, &lesson.tags)
                && eligibility.has_tool_of(lesson)
                && eligibility.is_valid(lesson)
                && !eligibility.is_held(lesson)
        });
        rules.sort_by_key(|it| it.lesson.id());
        rules.dedup_by_key(|it| it.lesson.id());
        rules
    }

    /// Whether these are the versions of a single rule. A query-only member cannot know what its holder has left out.
    fn are_one_rule(&self, rules: &[Candidate]) -> bool {
        let Some((first, others)) = rules.split_first() else { return false };
        let rivals = self.library.catalogue.rivals(&first.bank, &first.lesson.id());
        self.library.catalogue.query_only(&first.bank).is_none()
            && others.iter().all(|it| rivals.contains(&it.lesson.id()))
    }

    /// Drops the rules of unknown agents. A run that does not describe its agent is taken for its project's only one.
    ///
    /// Likewise, a project's rule that names no agent belongs to the agent that was alone there when it was written, or
    /// that came first after that.
    fn keep_own(&self, rules: &mut Vec<Candidate>) {
        let audience = &self.eligibility.audience;
        let is_unnamed_run = audience.work.is_empty() && !audience.is_limited;
        let is_like_all = |one: &Candidate| rules.iter().all(|other| may_be_same(&one.lesson.tags, &other.lesson.tags));
        if is_unnamed_run && rules.iter().all(is_like_all) {
            return;
        }
        let alone_until = self.note_project_agent();
        let is_adopted = |rule: &Candidate| {
            let Some(until_ms) = alone_until else { return false };
            Fit::of(&audience.work, &rule.lesson.tags) == Fit::Unknown
                && self.eligibility.is_of_project(&rule.lesson)
                && self.eligibility.teaching(rule).is_some_and(|record| record.fields().at_ms < until_ms)
        };
        rules.retain(|it| self.eligibility.fit(&it.lesson) == Fit::Same || is_adopted(it));
    }

    /// Notes that the run's agent works in its project, and returns until when it was the only one there.
    fn note_project_agent(&self) -> Option<u64> {
        let audience = &self.eligibility.audience;
        if audience.work.is_empty() {
            return None;
        }
        let project = audience.projects.first()?;
        let now_ms = self.library.engine.clock.now().0;
        if !audience.is_preview {
            self.library.project_agents.note(project, &audience.work, now_ms);
        }
        self.library.project_agents.alone_until(project, &audience.work, now_ms)
    }
}

//! Gives a fleet's agent its whole playbook, whatever the task.
//!
//! Its lessons are marked as [unrelated](crate::recall::Selection::unrelated): no trial withholds a part of it, and a
//! run's grade counts for none.

use std::cmp::Reverse;

use folklore_fixes::tags::Tags;
use folklore_protocol::Lesson;
use folklore_store::example::agent::may_be_same;

use crate::recall::{
    Candidate, Selection, Selector,
    kind_of_work::work_tags,
    rules::{PLAYBOOK_TAG, RULE_TAG},
};

/// The lessons that are read from one bank for all of a project's agents.
const MAX_LESSONS: usize = 1_024;

impl Selector<'_> {
    /// The lessons of the playbook that the conversation lacks, the best supported first.
    pub fn for_playbook(mut self) -> Selection {
        let mut lessons = self.playbook();
        lessons.sort_by_key(|it| Reverse(it.standing.evidence.iter().map(|it| it.attempts).max()));
        let count = lessons.len();
        self.take(lessons, count);
        self.selection.found_again.clear();
        self.selection.stopped.clear();
        self.selection.unrelated = self.selection.injected.iter().map(|it| it.lesson.id()).collect();
        if self.eligibility.audience.has_fixed_part {
            self.fix_selected();
        }
        self.finish()
    }

    /// Whether a lesson comes with the playbook, and so must not take a place among the lessons for a task.
    pub(in crate::recall) fn comes_with_playbook(&self, lesson: &Lesson) -> bool {
        self.eligibility.audience.gets_playbook && lesson.tags.has(PLAYBOOK_TAG)
    }

    /// In the order of their ids, so that all sites give the same text.
    fn playbook(&self) -> Vec<Candidate> {
        let eligibility = &self.eligibility;
        let mut lessons = Vec::new();
        for project in &eligibility.projects {
            lessons.extend(eligibility.best_tagged(&[project, PLAYBOOK_TAG, RULE_TAG], MAX_LESSONS));
        }
        if eligibility.projects.is_empty() {
            lessons = eligibility.best_tagged(&[PLAYBOOK_TAG, RULE_TAG], MAX_LESSONS);
        }
        let work = &eligibility.audience.work;
        lessons.retain(|it| !eligibility.public.contains(&it.bank) && may_be_same(work, &it.lesson.tags));
        // A run that does not describe its agent is taken for its project's only one.
        let is_like_all = |one: &Candidate| lessons.iter().all(|it| may_be_same(&one.lesson.tags, &it.lesson.tags));
        if work.is_empty() && !lessons.iter().all(is_like_all) {
            lessons.retain(|it| work_tags(&it.lesson.tags).next().is_none());
        }
        let mut lessons = Vec::from_iter(lessons.into_iter().map(|it| eligibility.or_site_exception(it)));
        lessons.sort_by_key(|it| it.lesson.id());
        lessons.dedup_by_key(|it| it.lesson.id());
        lessons
    }
}

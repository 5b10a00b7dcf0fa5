//! Finds production's rules for the writer of another environment, whose agents get them too.

use folklore_fixes::tags::Tags;

use super::KnownLessons;
use crate::{
    learning::writer::input::JobInput,
    recall::{Candidate, rules::PLAYBOOK_TAG},
};

const MAX_SHARED_RULES: usize = 64;

impl KnownLessons {
    /// The playbook first, and then the rules that the runs were given. A merge needs none.
    pub(super) fn shared_rules(&self, input: &JobInput) -> Vec<Candidate> {
        let source = &input.source;
        if source.environment().is_none() || source.is_merge() {
            return Vec::new();
        }
        let mut rules = self.rules(&source.bank, &[]);
        rules.retain(|it| source.inherits_rule(&it.lesson.tags) && self.may_show(source, it));
        rules.sort_by_key(|it| (!it.lesson.tags.has(PLAYBOOK_TAG), !input.job.given_lessons.contains(&it.lesson.id())));
        rules.truncate(MAX_SHARED_RULES);
        rules
    }
}

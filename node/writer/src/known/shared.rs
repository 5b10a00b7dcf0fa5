//! Finds production's rules for the writer of another environment, whose agents get them too.

use folklore_recall::Candidate;
use folklore_store::lesson_class::Classified;

use super::KnownLessons;
use crate::{
    input::JobInput,
    reflection::{KnownLesson, Replaceable},
};

const MAX_SHARED_RULES: usize = 64;

impl KnownLessons {
    /// The playbook's parts for the agent, its tools and its runs' hosts first, and then the rules that the runs were
    /// given. A merge needs none.
    pub(super) fn shared_rules(&self, input: &JobInput) -> Vec<KnownLesson> {
        let source = &input.source;
        if source.environment().is_none() || source.is_merge() {
            return Vec::new();
        }
        let places = self.places(input);
        let mut rules = self.rules(&source.bank, &[]);
        rules.retain(|it| places.inherits(&it.lesson.tags) && self.may_show(source, it));
        rules.sort_by_key(|it| {
            (!it.lesson.class().is_playbook_part(), !input.job.given_lessons.contains(&it.lesson.id()))
        });
        let describe = |rule: &Candidate| KnownLesson {
            place: places.place_of(&rule.lesson.tags),
            ..self.describe(input, rule, Replaceable::No)
        };
        rules.iter().take(MAX_SHARED_RULES).map(describe).collect()
    }
}

//! Selects the rules and lines discarded in `review` that go into a writer's prompt.

use std::cmp::Reverse;

use folklore_api::ApiResult;
use folklore_ingest::WaitingLesson;
use folklore_recall::Danger;
use folklore_store::lesson_class::Classified;

use super::{KnownLessons, routines::refused_text};
use crate::{input::JobInput, reflection::RemovedRule};

const MAX_DISCARDED: usize = 12;

impl KnownLessons {
    /// The [removed](Self::removed) rules of a job's agent, and then what was discarded last.
    pub fn refused(&self, input: &JobInput) -> ApiResult<Vec<RemovedRule>> {
        let source = &input.source;
        let mut discarded = self.ingest.waiting().discarded()?;
        discarded.retain(|it| self.ingest.is_same_bank(&source.bank, &it.bank) && source.gets_rule(&it.all_tags()));
        discarded.retain(|it| Danger::of(&it.fields.content, &[]) != Some(Danger::OverridesInstructions));
        discarded.retain(|it| input.job.keeps_routines || !it.fields.class().is_routine());
        discarded.sort_by_key(|it| Reverse(it.discarded_ms));
        let mut refused = self.removed(input)?;
        refused.extend(discarded.into_iter().take(MAX_DISCARDED).map(describe));
        Ok(refused)
    }
}

fn describe(lesson: WaitingLesson) -> RemovedRule {
    RemovedRule {
        id: lesson.id(),
        is_version: lesson.placement.is_some_and(|it| it.replaces.is_some()),
        content: Some(refused_text(lesson.fields)),
        reason: String::new(),
        at_ms: lesson.discarded_ms.unwrap_or(0),
    }
}

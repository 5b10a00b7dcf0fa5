//! Stores a lesson that has waited for a person, or for its bank's declaration about customers' data.

use folklore_api::{ApiError, ApiResult, short_id};
use folklore_privacy::{Strictness, Supplied};
use folklore_protocol::LessonId;
use folklore_store::lesson_class::Classified;

use super::{Destination, ProjectLesson, Replaced, Teacher, waiting_line::next_version};
use crate::{LessonPlacement, Relation, WaitingLesson};

impl Teacher {
    /// Stores a waiting lesson with all its words, and returns its id in the bank. Safe to repeat.
    pub fn release(&self, waiting: &WaitingLesson) -> ApiResult<LessonId> {
        let ingest = &self.0.ingest;
        let bank = waiting.bank;
        ingest.check_may_write(&bank)?;
        let taught = match (self.destination(waiting)?, waiting.placement.clone()) {
            (Destination::Removed, _) => {
                return Err(ApiError::refused(format!(
                    "the lesson of this line was removed: restore it, or drop the line with `folklore forget {}`",
                    short_id(&waiting.id().to_string())
                )));
            }
            (Destination::Line { into, inserted }, _) if inserted.text == into.lesson.content => {
                self.known_as(&bank, &into.lesson, &inserted.text)
            }
            (Destination::Line { into, inserted }, _) => {
                self.teach_project(next_version(&into, inserted.text, waiting))?.taught
            }
            (Destination::Itself, None) => ingest.teach_from(&bank, waiting.draft(), Supplied::approved())?,
            (Destination::Itself, Some(LessonPlacement { projects, scope, replaces, merges })) => {
                let mut lesson = ProjectLesson::new(bank, projects, "", waiting.evidence.clone());
                lesson.fields = waiting.fields.clone();
                lesson.supersedes = Vec::from_iter(replaces.map(|(id, bank)| Replaced { id, bank }));
                lesson.untagged = merges.into_iter().map(|id| Replaced { id, bank }).collect();
                lesson.stated.scope = scope;
                lesson.supplied = Supplied::approved();
                self.teach_project(lesson)?.taught
            }
        };
        let id = taught.merged_into.as_ref().unwrap_or(&taught.id).parse::<LessonId>();
        let id = id.map_err(|_| ApiError::failed("the stored lesson has no valid id"))?;
        if taught.new && waiting.fields.class().is_rule() {
            ingest.sources().link_rule(
                &bank,
                &id,
                &Vec::from_iter(waiting.supporters().map(|run| vec![*run])),
                &Vec::from_iter(waiting.only_read.iter().map(|run| vec![*run])),
            )?;
        } else if taught.new && waiting.placement.is_some() {
            ingest.sources().link(&bank, &id, &waiting.sources, Relation::Wrote)?;
        }
        ingest.waiting().remove(&waiting.id())?;
        Ok(id)
    }

    /// Stores the waiting lessons that would lose nothing any more, because their bank now removes only secrets.
    pub fn release_declared(&self) -> ApiResult<()> {
        let ingest = &self.0.ingest;
        for waiting in ingest.waiting().all()? {
            let is_declared = ingest.library().strictness(&waiting.bank) == Strictness::SecretsOnly;
            if is_declared
                && waiting.is_whole_if_declared
                && !matches!(self.destination(&waiting)?, Destination::Removed)
            {
                self.release(&waiting)?;
            }
        }
        Ok(())
    }
}

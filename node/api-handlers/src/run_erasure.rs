//! Erases finished runs from each store in the [table of a home's files](files).

use folklore_api::ApiResult;
use folklore_banks::archive;
use folklore_config::{Eraser, files};
use folklore_ingest::SourceId;
use folklore_protocol::RunDigest;

use super::jobs::Jobs;

#[derive(Clone, Copy)]
pub(crate) enum Cause {
    /// `runs drop`, which has erased the examples already.
    Dropped,
    /// `import --undo`, which withdraws the examples and drops the reflections itself.
    Undone { has_counted_errors: bool },
}

pub(crate) struct RunErasure {
    pub runs: Vec<RunDigest>,
    /// The names under which the runs' episodes and reflections are kept.
    pub conversations: Vec<String>,
    pub cause: Cause,
}

impl RunErasure {
    /// Safe to repeat. Returns a warning for each place where text may remain.
    pub fn apply(&self, jobs: &Jobs) -> ApiResult<Vec<String>> {
        let Jobs { ingest, episodes, lesson_writer, banks, .. } = jobs;
        let Self { runs, conversations, cause } = self;
        let mut left = Vec::new();
        for eraser in files::erasers() {
            match (eraser, *cause) {
                (Eraser::ErrorLines, Cause::Undone { has_counted_errors: false }) => {}
                (Eraser::ErrorLines, _) => {
                    let stored = runs.iter().filter_map(|key| archive::load(&banks.store, key).ok());
                    left.extend(ingest.usage().erase_runs(&banks.home, stored.map(|(run, _)| run)));
                }
                (Eraser::Episodes, _) => conversations.iter().try_for_each(|name| episodes.erase_conversation(name))?,
                (Eraser::LessonWriter, Cause::Undone { .. }) => lesson_writer.erase_finished(runs)?,
                (Eraser::LessonWriter, Cause::Dropped) => {
                    lesson_writer.erase_finished(runs)?;
                    conversations.iter().try_for_each(|name| lesson_writer.erase_conversation(name))?;
                }
                (Eraser::WaitingLessons | Eraser::Database, _) if runs.is_empty() => {}
                (Eraser::WaitingLessons, _) => {
                    ingest.waiting().erase(&Vec::from_iter(runs.iter().copied().map(SourceId::Run)))?;
                }
                (Eraser::Database, _) => {
                    ingest.examples().expire_grades(runs)?;
                    left.extend(archive::erase(&banks.store, runs)?);
                }
                // These hold nothing of a finished run.
                (Eraser::Indexes | Eraser::Mailboxes | Eraser::Conversations, _) => {}
            }
        }
        Ok(left)
    }
}

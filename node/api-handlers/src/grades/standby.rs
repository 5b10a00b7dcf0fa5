//! Tells gateways when the lessons that they keep for an outage are no longer current.

use std::collections::BTreeSet;

use folklore_api::ApiResult;
use folklore_pacing::activity;
use folklore_protocol::LessonId;

use super::Grades;

impl Grades {
    /// Waits until the catalogue has another revision than `known`, and returns that. Without one, it never returns.
    pub(super) async fn await_other_revision(&self, known: Option<u64>) -> ApiResult<u64> {
        let mut changes = activity::lesson_changes();
        while let Some(known) = known {
            let revision = self.blocking(|this| Ok(this.memory.ingest().catalogue().revision())).await?;
            if revision != known {
                return Ok(revision);
            }
            if changes.changed().await.is_err() {
                break;
            }
        }
        std::future::pending().await
    }

    /// Those of the lessons with these ids that one of the caller's banks still gives to agents.
    pub(super) fn current_among(&self, lessons: Vec<String>) -> BTreeSet<String> {
        let catalogue = self.memory.ingest().catalogue();
        let banks = self.memory.banks().all();
        let is_current = |id: LessonId| {
            let mut shards = banks.iter().flat_map(|bank| bank.shards());
            let is_given =
                shards.any(|it| catalogue.assess(&it.id, &id).is_some_and(|on| on.injectable(it.is_public())));
            is_given && catalogue.lesson(&id).is_ok_and(|lesson| lesson.is_some())
        };
        lessons.into_iter().filter(|id| id.parse().is_ok_and(is_current)).collect()
    }
}

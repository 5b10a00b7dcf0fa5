//! Connects a bank's [`History`] to the stored lessons.

use folklore_protocol::{Assessment, AuthorId, BankId, Claim, History, LessonId, Record, VoteKind};

use super::{index::Index, keys::Key, state::Inner};
use crate::storage::{bank::Store, error::ReadError};

/// The longest time between the two records of one `teach` request.
const REQUEST_MS: u64 = 1_000;

impl Inner {
    /// The tags of a lesson that names another as replaced. Empty for any other lesson, whose body is then not read.
    pub(super) fn correction_tags(&self, store: &Store, id: &LessonId) -> Result<Vec<String>, ReadError> {
        if !self.slot(id).is_some_and(|slot| self.keys.contains(Key::correction(), slot)) {
            return Ok(Vec::new());
        }
        Ok(self.reads.lesson(store, id)?.map(|lesson| lesson.tags.clone()).unwrap_or_default())
    }
}

/// Calls `query` with a bank's history, and with the test of whether a lesson is current there.
pub(super) fn read<T: Default>(
    index: &Index,
    bank: &BankId,
    query: impl FnOnce(&History, &dyn Fn(&LessonId) -> bool) -> T,
) -> T {
    let inner = index.read();
    let Some(state) = inner.bank_state(bank) else { return T::default() };
    query(&state.trust.history, &|id| inner.slot(id).is_some_and(|slot| state.live.contains(slot)))
}

/// Whether this node rated a lesson `hurt` in the request that taught another one.
///
/// Releases up to 0.1.0 replace another member's lesson that way, and tag the correction only if it is about a project.
/// The pair of records does not prove a replacement, so it only keeps the rating from costing the author this node's trust.
pub(super) fn was_rated_for_replacement(store: &Store, me: &AuthorId, assessment: &Assessment) -> bool {
    let own = |kind| assessment.votes.iter().find(|vote| vote.author == *me && vote.kind == kind);
    let (Some(vote), None) = (own(VoteKind::Hurt), own(VoteKind::Disputed)) else { return false };
    let Ok(Some(rating)) = store.record(&vote.record) else { return false };
    let is_correction = |earlier: Record| {
        earlier.claim().body().is_some() && rating.fields().at_ms.abs_diff(earlier.fields().at_ms) < REQUEST_MS
    };
    matches!(rating.claim(), Claim::Rated { run: None, .. })
        && store.own_record_before(&rating).is_ok_and(|earlier| earlier.is_some_and(is_correction))
}

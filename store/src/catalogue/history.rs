//! Connects a bank's [`History`] to the stored lessons.

use folklore_protocol::{Assessment, AuthorId, BankId, Claim, History, Lesson, LessonId, Record, State, VoteKind};

use super::{RemoteHits, VersionOverride, claim_keys::author_prefix, index::Index, keys::Key, state::Inner};
use crate::storage::{bank::Store, error::ReadError};

/// The longest time between the two records of one `teach` request.
const REQUEST_MS: u64 = 1_000;

impl Inner {
    /// The tags of a lesson that names another as replaced. Empty for any other lesson, whose body is then not read.
    pub(super) fn correction_tags(&self, store: &Store, id: &LessonId) -> Result<Vec<String>, ReadError> {
        if let Some(cached) = self.cache.lesson(id) {
            return Ok(cached.tags.iter().filter(|tag| History::is_tag(tag)).cloned().collect());
        }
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
    let Some((number, state)) = inner.number(bank).zip(inner.bank_state(bank)) else { return T::default() };
    let is_current = |id: &LessonId| {
        if inner.cache.get(bank, id).is_some() {
            return inner.assess(&index.store, number, id).0.is_some_and(|it| it.state != State::Withdrawn);
        }
        inner.slot(id).is_some_and(|slot| state.live.contains(slot))
            && state.overrides.get(id) != Some(&VersionOverride::Pending)
    };
    query(&state.trust.history, &is_current)
}

pub(super) fn current_versions(index: &Index, bank: &BankId, id: &LessonId, remote: &RemoteHits) -> Vec<LessonId> {
    read(index, bank, |history, is_current| history.current_versions(id, |it| remote.has(bank, it) || is_current(it)))
}

pub(super) fn rivals(index: &Index, bank: &BankId, lesson: &Lesson, remote: &RemoteHits) -> Vec<LessonId> {
    let id = lesson.id();
    let mut rivals =
        read(index, bank, |history, is_current| history.rivals(&id, |it| remote.has(bank, it) || is_current(it)));
    // A holder may send no replacement claims, and then only the tags show a common predecessor.
    for tag in lesson.tags.iter().filter(|tag| History::is_tag(tag)) {
        let siblings = remote.iter().filter(|hit| hit.bank == *bank && hit.offer.lesson.tags.contains(tag));
        rivals.extend(siblings.map(|hit| hit.offer.lesson.id()).filter(|other| *other != id));
    }
    rivals.sort_unstable();
    rivals.dedup();
    rivals
}

/// The claims that replaced up to `limit` ancestors of a lesson, the nearest first.
pub(super) fn lineage(index: &Index, bank: &BankId, id: &LessonId, limit: usize) -> Vec<Record> {
    let inner = index.read();
    let Some((number, state)) = inner.number(bank).zip(inner.bank_state(bank)) else { return Vec::new() };
    let ancestors = state.trust.history.ancestors(id).into_iter().take(limit);
    let mut lineage = Vec::new();
    for old in ancestors.filter_map(|prefix| inner.lessons_with_prefix(number, prefix).next()) {
        let Some(assessment) = inner.assess(&index.store, number, &old).0 else { continue };
        // Only the claims of those who withdrew are read, because a lesson can have any number of ratings.
        let withdrawals = assessment.votes.iter().filter(|vote| vote.kind == VoteKind::Withdrew);
        let authors: Vec<u64> = withdrawals.take(limit).map(|vote| author_prefix(&vote.author)).collect();
        let claims = inner.claims_of(number, &old).into_iter().rev().filter(|(author, ..)| authors.contains(author));
        let records = claims.take(limit).filter_map(|(.., id)| index.store.record(&id).ok()?);
        // A member keeps these claims for good, but a rule's version returns if its successor turns out void.
        let is_final =
            |record: &Record| record.claim().successor().is_some_and(|new| !state.rulebook.has_written(&new));
        lineage.extend(records.filter(is_final));
    }
    lineage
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

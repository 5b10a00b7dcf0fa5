//! Answers which versions a lesson has in a bank, which of them are current, and which come before and after.
//!
//! Rules and other lessons get their answers from one graph, the bank's [`History`]. Three inputs decide its edges and
//! which versions are current, and only the catalogue combines them:
//!
//! | input | says | differs between nodes |
//! | --- | --- | --- |
//! | claims and tags | which lesson replaces which; a query-only member has nothing else | no |
//! | the [rulebook](super::rulebook) | which replacements of rules count, and which versions a decision has ended | no |
//! | [overrides](super::overrides) | which version stands in for one that this node holds | yes |

use std::collections::BTreeSet;

use folklore_fixes::tags::{PROPOSES_PREFIX, SUPERSEDES_PREFIX};
use folklore_protocol::{
    Assessment, AuthorId, BankId, Claim, History, Lesson, LessonId, Record, State, VoteKind, rulebook::RuleId,
};

use super::{Catalogue, RemoteHits, VersionOverride, claim_keys::author_prefix, index::Index, keys::Key, state::Inner};
use crate::storage::{bank::Store, error::ReadError};

/// The longest time between the two records of one `teach` request.
const REQUEST_MS: u64 = 1_000;

/// The versions of a lesson.
impl Catalogue {
    /// The lessons that a claim, a tag or a revision names as replaced by this one.
    pub fn predecessors(&self, bank: &BankId, id: &LessonId) -> BTreeSet<LessonId> {
        let inner = self.index.read();
        inner.number(bank).map(|number| inner.predecessors(number, id).collect()).unwrap_or_default()
    }

    /// The lessons that this one has replaced, directly or through others. The nearest come first.
    pub fn earlier_versions(&self, bank: &BankId, id: &LessonId) -> Vec<LessonId> {
        let inner = self.index.read();
        inner.number(bank).map(|number| inner.ancestors(number, id).flatten().collect()).unwrap_or_default()
    }

    /// The lessons that have replaced this one, directly or through others, in any state.
    pub fn later_versions(&self, bank: &BankId, id: &LessonId) -> Vec<LessonId> {
        read(&self.index, bank, |history, _| history.current_versions(id, |_| true))
    }

    /// The current lessons that have taken the place of a lesson in a bank, ascending. Several are rivals.
    pub fn current_versions(&self, bank: &BankId, id: &LessonId) -> Vec<LessonId> {
        read(&self.index, bank, |history, is_current| history.current_versions(id, is_current))
    }

    /// Like [`Catalogue::current_versions`], counting the lessons in `remote` as current.
    pub fn current_versions_among(&self, bank: &BankId, id: &LessonId, remote: &RemoteHits) -> Vec<LessonId> {
        read(&self.index, bank, |history, is_current| {
            history.current_versions(id, |it| remote.has(bank, it) || is_current(it))
        })
    }

    /// Whether a lesson is neither replaced nor withdrawn, whatever this node holds.
    pub fn is_current_by_records(&self, bank: &BankId, id: &LessonId) -> bool {
        self.assess_as_recorded(bank, id).is_some_and(|it| !it.standing.withdrawn)
    }

    /// Whether a lesson is replaced although none of its own records shows that.
    pub fn is_replaced_only_by_tag(&self, bank: &BankId, id: &LessonId) -> bool {
        read(&self.index, bank, |history, _| history.is_replaced_only_by_tag(id))
    }

    /// The other current lessons that correct the same lesson as this one, ascending.
    pub fn rivals(&self, bank: &BankId, id: &LessonId) -> Vec<LessonId> {
        read(&self.index, bank, |history, is_current| history.rivals(id, is_current))
    }

    /// Like [`Catalogue::rivals`], counting the lessons in `remote` as current.
    pub fn rivals_among(&self, bank: &BankId, lesson: &Lesson, remote: &RemoteHits) -> Vec<LessonId> {
        let id = lesson.id();
        let mut rivals = read(&self.index, bank, |history, is_current| {
            history.rivals(&id, |it| remote.has(bank, it) || is_current(it))
        });
        // A holder may send no replacement claims, and then only the tags show a common predecessor.
        for tag in lesson.tags.iter().filter(|tag| History::is_tag(tag)) {
            let siblings = remote.iter().filter(|hit| hit.bank == *bank && hit.offer.lesson.tags.contains(tag));
            rivals.extend(siblings.map(|hit| hit.offer.lesson.id()).filter(|other| *other != id));
        }
        rivals.sort_unstable();
        rivals.dedup();
        rivals
    }

    /// A bank's groups of rival corrections.
    pub fn conflicts(&self, bank: &BankId) -> Vec<Vec<LessonId>> {
        read(&self.index, bank, |history, is_current| history.conflicts(is_current))
    }

    /// The rule that a lesson belongs to. Without a revision, that is its first version along the least predecessors.
    pub fn rule_id(&self, bank: &BankId, id: &LessonId) -> RuleId {
        let mut visited = BTreeSet::new();
        let mut version = *id;
        loop {
            if let Some(rule) = self.rulebook(bank, |rulebook| rulebook.rule(&version)) {
                return rule;
            }
            match self.predecessors(bank, &version).pop_first() {
                Some(earlier) if visited.insert(version) => version = earlier,
                _ => return RuleId(version),
            }
        }
    }

    /// The lessons of any bank that a lesson's tags replace or propose to replace, whether or not that is in force.
    pub fn named_versions(&self, lesson: &Lesson) -> Vec<LessonId> {
        self.named_with(lesson, &[SUPERSEDES_PREFIX, PROPOSES_PREFIX])
    }

    /// Those of [`Catalogue::named_versions`] that the lesson only proposes to replace, because its author held it.
    pub fn proposed_versions(&self, lesson: &Lesson) -> Vec<LessonId> {
        self.named_with(lesson, &[PROPOSES_PREFIX])
    }

    fn named_with(&self, lesson: &Lesson, prefixes: &[&str]) -> Vec<LessonId> {
        let named = lesson.tags.iter().filter_map(|tag| prefixes.iter().find_map(|prefix| tag.strip_prefix(prefix)));
        named.filter_map(|start| self.find(start).ok()).collect()
    }

    /// The lessons of a bank that a lesson proposes to replace, and the current ones that those propose to replace.
    /// Those that it has replaced by now are left out.
    pub fn unclaimed_proposals(&self, bank: &BankId, id: &LessonId) -> BTreeSet<LessonId> {
        let replaced = self.earlier_versions(bank, id);
        let mut found = BTreeSet::new();
        let mut pending = vec![*id];
        while let Some(next) = pending.pop() {
            let Ok(Some(lesson)) = self.lesson(&next) else { continue };
            for old in self.proposed_versions(&lesson) {
                let is_open = if next == *id {
                    self.standing(&old, Some(bank)).is_some()
                } else {
                    self.is_current_by_records(bank, &old)
                };
                if is_open && old != *id && !replaced.contains(&old) && found.insert(old) {
                    pending.push(old);
                }
            }
        }
        found
    }
}

impl Inner {
    pub(super) fn predecessors(&self, number: u16, id: &LessonId) -> impl Iterator<Item = LessonId> {
        let prefixes = self.bank_states[usize::from(number)].trust.history.predecessors(id).into_iter();
        prefixes.filter_map(move |prefix| self.lessons_with_prefix(number, prefix).next())
    }

    /// The nearest first. An ancestor is `None` if the bank has no record of it.
    fn ancestors(&self, number: u16, id: &LessonId) -> impl Iterator<Item = Option<LessonId>> {
        let prefixes = self.bank_states[usize::from(number)].trust.history.ancestors(id).into_iter();
        prefixes.map(move |prefix| self.lessons_with_prefix(number, prefix).next())
    }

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

/// The claims that replaced up to `limit` ancestors of a lesson, the nearest first.
pub(super) fn lineage(index: &Index, bank: &BankId, id: &LessonId, limit: usize) -> Vec<Record> {
    let inner = index.read();
    let Some((number, state)) = inner.number(bank).zip(inner.bank_state(bank)) else { return Vec::new() };
    let mut lineage = Vec::new();
    for old in inner.ancestors(number, id).take(limit).flatten() {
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

//! Finds the lessons that a person has removed, disputed or rejected, which go into the writer's prompt.
//!
//! An erasure request is no removal, because it also follows the erasure of a run, whose rules are learned again.

use std::{cell::LazyCell, cmp::Reverse, collections::BTreeSet};

use folklore_api::ApiResult;
use folklore_protocol::{BankId, Claim, Disclosure, LessonId, Record, Roster, State};
use folklore_store::{example, lesson_class::LessonMark};

use super::{
    Library,
    lineage::{Lineage, Versions},
    retraction::is_removal,
    rules::{evidence_in, is_writers, restored_from, written_ms},
};

/// The latest removals that are examined.
const MAX_REMOVALS: usize = 256;
/// The setting with the time of this node's latest erasure by words, in milliseconds.
const WORDS_ERASED_SETTING: &str = "words-erased-at";

/// A person's removal of a rule, or rejection of one of its versions.
pub struct Removal {
    pub bank: BankId,
    pub lesson: LessonId,
    /// By the clock of the person's node.
    pub at_ms: u64,
    /// In the person's words. May be empty.
    pub reason: String,
    /// `lesson`, and then the earlier versions that have ended with it, the nearest first.
    pub ended: Vec<LessonId>,
    /// When the latest of the earlier versions that stay was written. `None` if the whole rule has ended.
    pub kept_since_ms: Option<u64>,
    /// All known earlier versions.
    pub ancestors: BTreeSet<LessonId>,
    /// Whether its text or that of an earlier version is erased, or is about to be.
    pub is_erased: bool,
}

impl Lineage {
    /// The removals of rules that are in force in any bank, the latest first.
    pub fn removals(&self, library: &Library) -> ApiResult<Vec<Removal>> {
        let catalogue = &library.catalogue;
        let rules = LazyCell::new(|| BTreeSet::from_iter(catalogue.tagged_ids(&[LessonMark::Rule.tag()])));
        // A lesson without its text has no tags to go by.
        self.removals_among(library, |_, id| rules.contains(id) || !catalogue.holds(id))
    }

    /// Like [`Self::removals`], for all lessons whose text is here, in the banks that `is_wanted` accepts.
    pub fn removals_of_any_lesson(
        &self,
        library: &Library,
        is_wanted: impl Fn(&BankId) -> bool,
    ) -> ApiResult<Vec<Removal>> {
        self.removals_among(library, |bank, id| is_wanted(bank) && library.catalogue.holds(id))
    }

    fn removals_among(
        &self,
        library: &Library,
        is_wanted: impl Fn(&BankId, &LessonId) -> bool,
    ) -> ApiResult<Vec<Removal>> {
        let versions = self.read_all(library)?;
        let mut candidates = Vec::from_iter(versions.refused());
        candidates.retain(|((bank, id), _)| is_wanted(bank, id));
        candidates.sort_by_key(|(_, at_ms)| Reverse(**at_ms));
        let mut found = Vec::new();
        for ((bank, id), _) in candidates.into_iter().take(MAX_REMOVALS) {
            if let Some(record) = deciding_record(library, bank, id)?
                && let Claim::Withdrawn { reason, .. } | Claim::Disputed { reason, .. } = record.claim()
            {
                let reason =
                    library.reason_for_ending(bank, id).map_or_else(|| reason.clone(), |it| it.content.clone());
                found.push(versions.removal(library, *bank, *id, record.fields().at_ms, reason)?);
            }
        }
        Ok(found)
    }

    /// The time of the latest known erasure. A reason that is no later may hold erased text, because a signed record
    /// cannot be changed.
    pub fn last_erasure_ms(&self, library: &Library) -> ApiResult<u64> {
        Ok(self.read_all(library)?.last_loss_ms().max(words_erased_ms(library)))
    }

    /// Notes an erasure by words for [`Self::last_erasure_ms`].
    pub fn note_erased_words(&self, library: &Library, now_ms: u64, has_words: impl Fn(&str) -> bool) -> ApiResult<()> {
        let mut at_ms = now_ms.max(words_erased_ms(library));
        for removal in self.removals_among(library, |_, _| true)? {
            // The clock of the person's node may be ahead.
            if has_words(&removal.reason) {
                at_ms = at_ms.max(removal.at_ms);
            }
        }
        library.store.set_setting(WORDS_ERASED_SETTING, &at_ms.to_le_bytes())?;
        Ok(())
    }

    /// The removal of a rule that this node's user is about to forget. That leaves no record.
    pub fn local_removal(&self, library: &Library, bank: BankId, rule: LessonId, at_ms: u64) -> ApiResult<Removal> {
        self.read_all(library)?.removal(library, bank, rule, at_ms, String::new())
    }
}

impl Versions<'_> {
    fn removal(
        &self,
        library: &Library,
        bank: BankId,
        lesson: LessonId,
        at_ms: u64,
        reason: String,
    ) -> ApiResult<Removal> {
        let catalogue = &library.catalogue;
        let ancestors = self.ancestors(&lesson)?;
        let descendants = catalogue.later_versions(&bank, &lesson);
        let is_proposal = library.is_proposed(&bank, &lesson);
        let is_elsewhere = |current: &LessonId| *current != lesson && !descendants.contains(current);
        let mut ended = vec![lesson];
        let mut kept_since_ms = None;
        for old in &ancestors {
            let stays = if is_proposal && !library.is_proposed(&bank, old) {
                true
            } else {
                catalogue.teaches(&bank, old) || catalogue.current_versions(&bank, old).iter().any(is_elsewhere)
            };
            if stays {
                kept_since_ms = kept_since_ms.max(written_ms(&catalogue.claims(&bank, old)?));
            } else {
                ended.push(*old);
            }
        }
        let is_erased = ancestors.iter().chain([&lesson]).any(|id| {
            self.is_lost(id)
                || library.store.is_forgotten(id)
                || catalogue.assess(&bank, id).is_some_and(|it| it.disclosure == Disclosure::Erased)
        });
        let ancestors = BTreeSet::from_iter(ancestors);
        Ok(Removal { bank, lesson, at_ms, reason, ended, kept_since_ms, ancestors, is_erased })
    }
}

fn words_erased_ms(library: &Library) -> u64 {
    let stored = library.store.setting(WORDS_ERASED_SETTING).unwrap_or_default();
    stored.first_chunk::<8>().copied().map_or(0, u64::from_le_bytes)
}

/// The record with which a person has taken a lesson out of use, unless a person has brought it back since.
fn deciding_record(library: &Library, bank: &BankId, id: &LessonId) -> ApiResult<Option<Record>> {
    let catalogue = &library.catalogue;
    let Some((assessment, roster)) = catalogue.assess(bank, id).zip(catalogue.roster(bank)) else { return Ok(None) };
    let records = catalogue.claims(bank, id)?;
    let evidence = Vec::from_iter(records.iter().filter_map(evidence_in));
    if evidence.is_empty() || evidence.iter().any(|it| it.induced_by == example::INDUCED_BY) {
        return Ok(None);
    }
    let refusal = match assessment.state {
        State::Withdrawn => withdrawal_in_force(&records, &roster),
        State::Disputed => records.iter().rfind(|it| matches!(it.claim(), Claim::Disputed { .. })),
        _ => None,
    };
    let Some(refusal) = refusal else { return Ok(None) };
    for later in catalogue.later_versions(bank, id) {
        let records = catalogue.claims(bank, &later)?;
        if records.iter().filter_map(evidence_in).any(|it| !is_writers(it) || restored_from(it).is_some()) {
            return Ok(None);
        }
    }
    Ok(Some(refusal.clone()))
}

/// A replaced lesson counts as withdrawn too, so its state does not show that a withdrawal has had any effect.
fn withdrawal_in_force<'r>(records: &'r [Record], roster: &Roster) -> Option<&'r Record> {
    let teachings = Vec::from_iter(records.iter().filter(|it| it.claim().body().is_some()));
    let is_taken_back = |withdrawal: &Record| {
        teachings.iter().any(|it| it.author() == withdrawal.author() && it.seq() > withdrawal.seq())
    };
    let mut withdrawals = Vec::from_iter(records);
    withdrawals.retain(|it| is_removal(it.claim()) && !is_taken_back(it));
    let has_withdrawn = |teaching: &Record| {
        let teacher = teaching.author();
        withdrawals.iter().any(|it| it.author() == teacher || roster.share_name(&it.author(), &teacher))
    };
    if teachings.iter().copied().all(has_withdrawn) {
        return withdrawals.last().copied();
    }
    withdrawals.into_iter().rfind(|it| roster.role(&it.author()).curator)
}

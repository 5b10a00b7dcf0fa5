//! Keeps a lesson's history in one line while some of its versions are [held](crate::recall::fallbacks).

use folklore_fixes::tags::PROPOSES_PREFIX;
use folklore_protocol::{BankId, Claim, Evidence, History, Lesson, LessonDraft, LessonId, MAX_TAGS};

use super::{Replaced, Teacher};
use crate::{
    api::ApiResult,
    recall::{Recipients, fallbacks::Fallbacks, proposals::proposal_tag, rules::restored_from},
};

impl Teacher {
    pub fn fallbacks(&self) -> Fallbacks<'_> {
        Fallbacks::new(self.0.ingest.library(), &self.0.approvals)
    }

    /// The held versions that a rewrite of `named` makes obsolete, although its author has not named them.
    /// A held merge stays while another of its parts is in use, because that part would go with it.
    pub fn outdated_held_versions(&self, bank: &BankId, named: &[LessonId]) -> Vec<Replaced> {
        let ingest = &self.0.ingest;
        let Some(first) = named.first() else { return Vec::new() };
        let bank = ingest.shard_of(bank, first);
        let mut held = self.fallbacks().held_versions(&bank);
        let mut replaced = named.to_vec();
        replaced.extend(held.extract_if(.., |it| named.contains(&it.id)).flat_map(|it| it.earlier));
        held.retain(|it| {
            it.earlier.iter().any(|old| replaced.contains(old))
                && it.earlier.iter().all(|old| replaced.contains(old) || !ingest.catalogue().teaches(&bank, old))
                && !ingest.library().is_pinned(&bank, &it.id, Recipients::ThisNode)
        });
        held.iter().map(|it| Replaced { id: it.id, bank }).collect()
    }

    /// A proposal gets no claims, so its tags must name the `further` lessons that it replaces, as far as they fit.
    pub(super) fn propose_further(&self, fields: &mut LessonDraft, further: &[Replaced]) -> ApiResult<()> {
        let ingest = &self.0.ingest;
        if !fields.tags.iter().any(|tag| tag.starts_with(PROPOSES_PREFIX)) {
            return Ok(());
        }
        for old in further.iter().filter(|old| ingest.library().has_fallbacks(&old.bank)) {
            // A writer that repeats a held text must arrive at the same lesson.
            let is_repeated = ingest.catalogue().lesson(&old.id)?.is_some_and(|it| it.content == fields.content);
            if !is_repeated && fields.tags.len() < MAX_TAGS {
                fields.tags.push(proposal_tag(&old.id));
            }
        }
        Ok(())
    }

    /// Call it before a person's withdrawal of `rejected`. The fallbacks of those that are held would end with them.
    pub fn keep_fallbacks_of(&self, bank: &BankId, rejected: &[LessonId]) -> ApiResult<()> {
        let library = self.0.ingest.library();
        self.end_drafts_of(bank, rejected)?;
        let held = self.fallbacks().held_versions(bank);
        for old in held.iter().filter(|it| rejected.contains(&it.id)).flat_map(|it| &it.earlier) {
            let is_ending = |later: &LessonId| rejected.contains(later) || !library.is_current_by_records(bank, later);
            if library.is_fallback(bank, old)
                && self.0.ingest.catalogue().later_versions(bank, old).iter().all(is_ending)
                && !rejected.contains(old)
                && let Some(fallback) = library.current(bank, old).filter(|it| !library.stops(it))
                && let Some(evidence) = fallback.standing.evidence.first()
            {
                self.put_back(bank, &fallback.lesson, evidence.clone())?;
            }
        }
        Ok(())
    }

    /// Teaches a lesson again for all sites, as a copy that replaces it. Safe to repeat.
    pub fn put_back(&self, bank: &BankId, lesson: &Lesson, mut evidence: Evidence) -> ApiResult<()> {
        if restored_from(&evidence).is_some() {
            // The copy would count as a person's going back, and set aside all grades since the original.
            evidence.injected.clear();
        }
        let id = lesson.id();
        let mut fields = lesson.fields().clone();
        fields.tags.retain(|tag| !History::is_tag(tag) && !tag.starts_with(PROPOSES_PREFIX));
        fields.tags.push(History::tag(&id));
        match Lesson::new(fields) {
            // Teaching it would undo its erasure, which the next round would repeat, without end.
            Ok(copy) if self.0.ingest.store().is_forgotten(&copy.id()) => {}
            Ok(copy) => {
                let library = self.0.ingest.library();
                let is_in_use = library.is_current_by_records(bank, &id);
                // If a known copy has not replaced the lesson, a person has rejected or erased that copy.
                if is_in_use && self.0.ingest.catalogue().standing(&copy.id(), Some(bank)).is_some() {
                    return Ok(());
                }
                if !library.is_proposed(bank, &id) {
                    self.0.ingest.claim(bank, Vec::from_iter(library.acceptance(bank, copy.id())))?;
                }
                self.0.ingest.report_again(bank, &copy, evidence)?;
                // A proposal names the version in use only in a tag, so that a rejection leaves that version.
                if !is_in_use || !library.is_proposed(bank, &copy.id()) {
                    self.0.ingest.claim(bank, vec![Claim::replacement(id, copy.id())])?;
                }
            }
            Err(error) => tracing::warn!(lesson = %id, %error, "cannot put back the earlier version of a rule"),
        }
        Ok(())
    }
}

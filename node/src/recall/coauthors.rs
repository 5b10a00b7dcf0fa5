//! Erasures of a rule that several sites have written in the same words, and that therefore has one id.
//!
//! The erasing site forgets the rule and its later versions as usual, but they stay in use at the other sites. It never
//! stores those ids again, so it asks for a copy, unless the text has words that it has erased.

use folklore_protocol::{BankId, Claim, LessonId, Record};

use super::{
    Library,
    rules::{COPY_WANTED, Loss, written_ms},
};
use crate::api::ApiResult;

pub(crate) fn copy_request(lesson_id: LessonId) -> Claim {
    Claim::Withdrawn { lesson_id, reason: COPY_WANTED.into() }
}

impl Library {
    /// Whether a version has gone with a run at only some of the sites that wrote it. The others arrived at the same
    /// text without that run. Only a curator can take it from them, since any member can teach another's lesson.
    pub fn is_lost_to_some_authors(&self, bank: &BankId, id: &LessonId) -> ApiResult<bool> {
        let Some(roster) = self.catalogue.roster(bank) else { return Ok(false) };
        let records = self.catalogue.claims(bank, id)?;
        if records.iter().any(|it| Loss::of(it.claim()) == Some(Loss::Erased) && roster.role(&it.author()).curator) {
            return Ok(false);
        }
        let has_lost = |teaching: &&Record| {
            records.iter().any(|it| it.author() == teaching.author() && Loss::of(it.claim()).is_some())
        };
        let teachings = records.iter().filter(|it| it.claim().body().is_some() && roster.may_write(&it.author()));
        let (lost, kept): (Vec<_>, Vec<_>) = teachings.partition(has_lost);
        Ok(!lost.is_empty() && !kept.is_empty())
    }

    /// Such a version, and the later ones that may have been forgotten with it. Empty until each site that has erased
    /// it has asked for a copy.
    pub fn wanted_by_coauthor(&self, bank: &BankId, id: &LessonId) -> ApiResult<Vec<LessonId>> {
        let records = self.catalogue.claims(bank, id)?;
        let request = copy_request(*id);
        let now_ms = self.engine.clock.now().0;
        let mut requested_ms = None;
        for erasure in records.iter().filter(|it| Loss::of(it.claim()) == Some(Loss::Erased)) {
            let its_request = records.iter().find(|it| it.author() == erasure.author() && *it.claim() == request);
            // A date in the future would also cover each copy that is taught in reply.
            match its_request.map(|it| it.fields().at_ms) {
                Some(at_ms) if at_ms <= now_ms => requested_ms = requested_ms.max(Some(at_ms)),
                _ => return Ok(Vec::new()),
            }
        }
        let Some(requested_ms) = requested_ms else { return Ok(Vec::new()) };
        let mut versions = vec![*id];
        for later in self.catalogue.later_versions(bank, id) {
            if written_ms(&self.catalogue.claims(bank, &later)?).is_some_and(|at_ms| at_ms < requested_ms) {
                versions.push(later);
            }
        }
        Ok(versions)
    }
}

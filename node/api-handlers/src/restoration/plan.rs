//! Chooses the versions that come back, and the current ones that they displace. Writes nothing.

use std::collections::BTreeSet;

use folklore_api::{ApiResult, short_id};
use folklore_privacy::is_automatic;
use folklore_protocol::{BankId, Claim, Disclosure, Evidence, History, Lesson, LessonId, Record, rulebook::Status};
use folklore_recall::{evidence_in, proposal_tag, written_ms};
use folklore_store::{catalogue::Catalogue, lesson_class::Classified};

use crate::Services;

/// A version whose claim has followed it later than this had waited for an approval.
const MAX_CLAIM_DELAY_MS: u64 = 1_000;

/// Going back within one lesson's history.
pub(super) struct Step {
    pub bank: BankId,
    pub restored: Vec<LessonId>,
    pub ended: Vec<LessonId>,
}

pub(super) struct Planner<'a> {
    pub services: &'a Services,
    pub bank: BankId,
}

impl Planner<'_> {
    /// The lessons that were merged into the version's successors come back too, or they would be lost.
    pub fn back_to_version(&self, id: LessonId) -> ApiResult<Step> {
        let ancestry = self.ancestry(id);
        let mut family = ancestry.clone();
        let roots = ancestry.iter().filter(|it| self.catalogue().predecessors(&self.bank, it).is_empty());
        family.extend(roots.flat_map(|root| self.catalogue().later_versions(&self.bank, root)));
        let ended = Vec::from_iter(family.iter().copied().filter(|it| self.is_current(it)));
        let mut restored = vec![id];
        restored.extend(self.other_parts(&ended, &family)?);
        Ok(Step { bank: self.bank, restored, ended })
    }

    /// `versions` are a project's, in the order of their arrival.
    pub fn back_to_time(&self, versions: &[LessonId], at_ms: u64) -> ApiResult<Vec<Step>> {
        let freeze = self.services.ingest.library().freeze_at(&self.bank, at_ms)?;
        let mut outdated = BTreeSet::new();
        let mut then = Vec::new();
        let mut now = Vec::new();
        for id in self.with_relatives(versions) {
            let status = self.status(&id);
            // A lost version is reported as one that cannot be restored.
            if (status.is_dead_end() && status.loss.is_none()) || (outdated.contains(&id) && !self.is_current(&id)) {
                continue;
            }
            let records = self.catalogue().claims(&self.bank, &id)?;
            let was_written = written_ms(&records).is_some_and(|ms| ms <= at_ms);
            // A version that has been held all along stays as it is.
            if self.is_current(&id) && (!was_written || self.is_released(&id)?) {
                now.push(id);
            }
            let was_proposed = freeze.as_ref().is_some_and(|it| it.is_proposed(&id));
            if was_written && !was_proposed && self.had_begun(&id, &records, at_ms)? {
                outdated.extend(self.catalogue().earlier_versions(&self.bank, &id));
                if self.is_current(&id) || !self.had_ended(&records, at_ms) {
                    then.push(id);
                }
            }
        }
        then.retain(|id| !outdated.contains(id));
        Ok(self.by_family(&then, &now))
    }

    /// A version's text and latest evidence, or the reason why it cannot come back.
    pub fn restorable(&self, id: &LessonId) -> ApiResult<Result<(Lesson, Evidence), String>> {
        let banks = &self.services.banks;
        let is_erased = self.catalogue().assess(&self.bank, id).is_some_and(|it| it.disclosure == Disclosure::Erased);
        let is_lost = self.status(id).loss.is_some();
        let records = self.catalogue().claims(&self.bank, id)?;
        let evidence = records.iter().filter_map(evidence_in).max_by_key(|it| (!is_automatic(it), it.attempts));
        let reason = match self.catalogue().lesson(id)?.zip(evidence) {
            _ if is_erased || banks.store.is_forgotten(id) => "its text is erased",
            _ if is_lost => "it went with one of its runs",
            None => "this site never received its text; go back at the site that wrote it",
            Some((lesson, _)) if lesson.class().is_case() => "it is an example, which follows its grades",
            _ if self.catalogue().kept_back_by(id).is_some() => "part of it looks like a secret",
            _ if !self.is_released(id)? => "it was never approved",
            Some((lesson, evidence)) => return Ok(Ok((lesson, evidence.clone()))),
        };
        Ok(Err(format!("version {} cannot be restored: {reason}", short_id(&id.to_string()))))
    }

    /// Adds the versions whose text is gone, or that are in another project. Later ones mostly come first.
    fn with_relatives(&self, versions: &[LessonId]) -> Vec<LessonId> {
        let mut seen = BTreeSet::new();
        let mut all = Vec::new();
        for id in versions.iter().rev() {
            if !seen.contains(id) {
                let later = self.catalogue().later_versions(&self.bank, id);
                let earlier = self.catalogue().earlier_versions(&self.bank, id);
                all.extend(later.into_iter().chain([*id]).chain(earlier).filter(|it| seen.insert(*it)));
            }
        }
        all
    }

    /// The latest ancestors of `ended` outside `family`, unless they live on in another lesson.
    fn other_parts(&self, ended: &[LessonId], family: &BTreeSet<LessonId>) -> ApiResult<Vec<LessonId>> {
        let ancestors = BTreeSet::from_iter(ended.iter().flat_map(|id| self.ancestry(*id)));
        let mut parts = BTreeSet::new();
        for id in ancestors.difference(family) {
            if self.is_released(id)? {
                parts.insert(*id);
            }
        }
        let is_latest =
            |id: &LessonId| !self.catalogue().later_versions(&self.bank, id).iter().any(|it| parts.contains(it));
        Ok(parts.iter().copied().filter(|id| is_latest(id) && !self.lives_on(id, ended)).collect())
    }

    /// Whether a version has a current successor besides the `ended` ones.
    fn lives_on(&self, id: &LessonId, ended: &[LessonId]) -> bool {
        self.catalogue().later_versions(&self.bank, id).iter().any(|it| self.is_current(it) && !ended.contains(it))
    }

    /// One step for each group of versions that common ancestors connect.
    fn by_family(&self, then: &[LessonId], now: &[LessonId]) -> Vec<Step> {
        let mut families: Vec<BTreeSet<LessonId>> = Vec::new();
        for id in BTreeSet::from_iter(then.iter().chain(now)) {
            let ancestry = self.ancestry(*id);
            let mut family = BTreeSet::from_iter(families.extract_if(.., |it| !it.is_disjoint(&ancestry)).flatten());
            family.extend(ancestry);
            families.push(family);
        }
        let step = |family: BTreeSet<LessonId>| Step {
            bank: self.bank,
            restored: then.iter().copied().filter(|id| family.contains(id)).collect(),
            ended: now.iter().copied().filter(|id| family.contains(id)).collect(),
        };
        families.into_iter().map(step).filter(|step| step.restored != step.ended).collect()
    }

    /// Whether agents could be given a version at a time after it was written.
    fn had_begun(&self, id: &LessonId, records: &[Record], at_ms: u64) -> ApiResult<bool> {
        if !self.is_released(id)? || self.accepted_ms(id)?.is_some_and(|ms| ms > at_ms) {
            return Ok(false);
        }
        let tags = self.catalogue().lesson(id)?.map(|lesson| lesson.tags.clone()).unwrap_or_default();
        let mut claimed_ms = Vec::new();
        for old in self.catalogue().earlier_versions(&self.bank, id) {
            if tags.contains(&History::tag(&old)) || tags.contains(&proposal_tag(&old)) {
                let claims = self.catalogue().claims(&self.bank, &old)?.into_iter();
                claimed_ms.extend(claims.filter(|it| it.claim().successor() == Some(*id)).map(|it| it.fields().at_ms));
            }
        }
        let deadline_ms = written_ms(records).unwrap_or(0).saturating_add(MAX_CLAIM_DELAY_MS).max(at_ms);
        Ok(claimed_ms.into_iter().min().is_none_or(|ms| ms <= deadline_ms))
    }

    /// Whether the latest word on a version at that time was its removal, or its move to another bank.
    fn had_ended(&self, records: &[Record], at_ms: u64) -> bool {
        let is_removal = |claim: &Claim| match claim.successor() {
            Some(new) => self.catalogue().standing(&new, Some(&self.bank)).is_none(),
            None => matches!(claim, Claim::Withdrawn { .. }),
        };
        let earlier = records.iter().filter(|it| it.fields().at_ms <= at_ms);
        let decisive = earlier.filter(|it| it.claim().body().is_some() || is_removal(it.claim()));
        decisive.max_by_key(|it| it.fields().at_ms).is_some_and(|it| is_removal(it.claim()))
    }

    /// When a curator approved a proposal.
    fn accepted_ms(&self, id: &LessonId) -> ApiResult<Option<u64>> {
        let ingest = &self.services.ingest;
        let Some(bank) = ingest.library().bank_info(&self.bank) else { return Ok(None) };
        let mut times = Vec::new();
        for record in ingest.library().decisions(&bank)?.changes.approval.approvals_of(id).into_iter().flatten() {
            times.extend(ingest.store().record(record)?.map(|it| it.fields().at_ms));
        }
        Ok(times.into_iter().min())
    }

    /// Whether a version needed no approval, or got it. `Approvals` knows that only of
    /// current ones.
    fn is_released(&self, id: &LessonId) -> ApiResult<bool> {
        let Services { ingest, teacher, .. } = self.services;
        let library = ingest.library();
        if library.is_proposed(&self.bank, id) {
            return Ok(false);
        }
        if self.catalogue().lesson(id)?.is_none_or(|lesson| teacher.approvals().holds(&lesson).is_none()) {
            return Ok(true);
        }
        let Some(bank) = library.bank_info(&self.bank) else { return Ok(false) };
        let decisions = library.decisions(&bank)?;
        let is_users =
            |it: &Record| it.author() == ingest.author() && evidence_in(it).is_some_and(|by| !is_automatic(by));
        Ok(decisions.approvals.contains_key(id)
            || decisions.verdicts.clear(id)
            || self.catalogue().claims(&self.bank, id)?.iter().any(is_users))
    }

    fn is_current(&self, id: &LessonId) -> bool {
        self.catalogue().teaches(&self.bank, id) && !self.services.ingest.library().is_proposed(&self.bank, id)
    }

    /// A version and all that it has replaced. One that is overruled or rejected replaces nothing now, but had parents.
    fn ancestry(&self, id: LessonId) -> BTreeSet<LessonId> {
        let mut found = BTreeSet::new();
        let mut pending = vec![id];
        while let Some(id) = pending.pop() {
            if found.insert(id) && self.status(&id).is_dead_end() {
                pending.extend(self.catalogue().rulebook(&self.bank, |rulebook| rulebook.parents(&id)));
            } else {
                found.extend(self.catalogue().earlier_versions(&self.bank, &id));
            }
        }
        found
    }

    fn status(&self, id: &LessonId) -> Status {
        self.catalogue().rule_status(&self.bank, id).unwrap_or_default()
    }

    fn catalogue(&self) -> &Catalogue {
        &self.services.banks.catalogue
    }
}

//! Sends the cases that this site keeps, and withdraws and erases those that it no longer does.

use std::{
    cmp::Reverse,
    collections::HashMap,
    time::{Duration, Instant},
};

use folklore_api::ApiResult;
use folklore_pacing::timing;
use folklore_precedents::{CaseAgent, CaseId, CaseVersion, pooled};
use folklore_protocol::Claim;
use folklore_recall::CORRECTED;
use folklore_scope::environment::environment_of;

use crate::{
    commit::Ingest,
    pool_state::{Follower, Publisher, Sent},
};

/// An erasure compacts the database at every member. In between, a case is only withdrawn.
const ERASURE_INTERVAL: Duration = Duration::from_secs(3600);
/// An operator's erasure waits for a round.
const CASES_PER_ROUND: usize = 4_096;

impl Publisher {
    /// Ends the lessons whose cases are gone or changed, and finds the cases that have no lesson.
    pub fn withdraw(&mut self, ingest: &Ingest, follower: &mut Follower, is_urgent: bool) -> ApiResult<()> {
        let precedents = &ingest.library.precedents;
        let may_erase = is_urgent
            || !follower.is_pooling
            || self.erased_at.is_none_or(|at| at.elapsed() >= timing::interval(ERASURE_INTERVAL));
        let revisions = Some((precedents.revision(), follower.revision));
        if self.compared == revisions && !(self.owes_erasure && may_erase) {
            return Ok(());
        }
        self.compared = None;
        let mut unsent: HashMap<CaseVersion, CaseId> = HashMap::new();
        if follower.is_pooling {
            // Only production pools its cases.
            let is_shared = |agent: &CaseAgent| environment_of(agent.project.as_slice()).is_none();
            unsent.extend(precedents.versions(|agent| agent.bank == follower.bank && is_shared(agent)));
        }
        // Such a case would otherwise count at this site alone, or be sent again.
        let removed = follower.own.values().filter(|it| it.state == Sent::RemovedByCurator);
        precedents.erase(&Vec::from_iter(removed.filter_map(|it| unsent.remove(&it.version))))?;

        let mut claims = Vec::new();
        self.owes_erasure = false;
        for (id, publication) in &follower.own {
            if publication.state == Sent::Current && unsent.remove(&publication.version).is_some() {
                continue;
            }
            self.owes_erasure = !may_erase;
            if may_erase {
                claims.push(Claim::erasure(*id));
            } else if publication.state == Sent::Current {
                claims.push(Claim::Withdrawn { lesson_id: *id, reason: CORRECTED.into() });
            }
        }
        self.unfit.retain(|version| unsent.remove(version).is_some());
        self.unsent = unsent.into_iter().collect();
        self.unsent.sort_unstable_by_key(|(version, id)| (Reverse(version.graded_ms), *id));
        if !claims.is_empty() {
            ingest.claim_at(&follower.bank, claims.into_iter().map(|claim| (claim, None)), None)?;
            if may_erase {
                self.erased_at = Some(Instant::now());
            }
        }
        self.compared = revisions;
        Ok(())
    }

    /// Sends a batch of the cases that [`Self::withdraw`] has found. Returns whether another can follow at once.
    pub fn publish(&mut self, ingest: &Ingest, follower: &Follower) -> ApiResult<bool> {
        self.refusal = None;
        if self.unsent.is_empty() {
            return Ok(false);
        }
        let bank = &follower.bank;
        let room = ingest.examples().room(bank, false);
        self.refusal = match ingest.check_may_write(bank) {
            Ok(()) if room > 0 => None,
            Ok(()) => Some("its quota is full: the owner can raise it with 'folklore bank policy'".into()),
            Err(error) => Some(error.to_string()),
        };
        if self.refusal.is_some() {
            return Ok(false);
        }
        // If the commit fails, the next round finds these cases again.
        let compared = self.compared.take();
        let mut claims = Vec::new();
        for (version, id) in self.unsent.drain(..room.min(CASES_PER_ROUND).min(self.unsent.len())) {
            let Some(case) = ingest.library.precedents.read_version(&id, &version)? else { continue };
            match pooled::to_lesson(&case, &ingest.author(), ingest.now_ms()) {
                Some(lesson) => claims.push((version.teaching(&lesson), Some(lesson))),
                None => self.unfit.extend([version]),
            }
        }
        ingest.claim_at(bank, claims.into_iter(), None)?;
        self.compared = compared;
        Ok(!self.unsent.is_empty())
    }

    pub fn shortfalls(&self) -> Vec<String> {
        let mut shortfalls = Vec::new();
        if let Some(refusal) = self.refusal.as_ref().filter(|_| !self.unsent.is_empty()) {
            shortfalls.push(format!("{} of this site's cases are not pooled, because {refusal}", self.unsent.len()));
        }
        if !self.unfit.is_empty() {
            let count = self.unfit.len();
            shortfalls
                .push(format!("{count} of this site's cases count only here, because they are too large to send"));
        }
        shortfalls
    }
}

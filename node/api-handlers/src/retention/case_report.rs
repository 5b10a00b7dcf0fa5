//! Says what a retention policy means for the cases for precedents.

use std::{collections::BTreeSet, time::Duration};

use folklore_api::{ApiResult, CaseRetention, RetentionRequest};
use folklore_precedents::{CaseId, MAX_AGE, MAX_CASES_OF_AGENT};

use super::{Location, Retention};

impl Retention {
    /// What the request would do to the cases. `None` if the site has none and keeps none.
    pub(super) fn case_report(&self, request: &RetentionRequest) -> ApiResult<Option<CaseRetention>> {
        let precedents = &self.ingest.library().precedents;
        if !precedents.is_in_use() {
            return Ok(None);
        }
        let policy = request.set.unwrap_or_else(|| self.policy());
        let is_bound = if request.set.is_some() { !request.keeps_cases } else { self.binds_cases() };
        let mut max_age = MAX_AGE;
        let mut of_expired_runs = BTreeSet::new();
        if is_bound {
            max_age = policy.keep_seconds.map_or(MAX_AGE, |seconds| MAX_AGE.min(Duration::from_secs(seconds.get())));
            for location in self.select(policy)?.1 {
                match location {
                    Location::Store(digest) => of_expired_runs.extend([CaseId(digest)]),
                    Location::Rows(path, _) => {
                        of_expired_runs.extend(self.lesson_writer.rows_in(&path).into_iter().map(CaseId::from));
                    }
                    Location::Conversation(_) => {}
                }
            }
        }
        let now_ms = self.ingest.now_ms();
        let mut total = 0;
        let expired = precedents.select(|case| {
            total += 1;
            let age = Duration::from_millis(now_ms.saturating_sub(case.indexed.graded_ms));
            age >= max_age || of_expired_runs.contains(&case.indexed.id)
        });
        Ok(Some(CaseRetention {
            enabled: precedents.settings.is_enabled(),
            bound: is_bound,
            keep_seconds: max_age.as_secs(),
            conversation_seconds: precedents.conversation_age.filter(|age| *age < max_age).map(|age| age.as_secs()),
            max_per_agent: MAX_CASES_OF_AGENT as u64,
            kept: total - expired.len() as u64,
            expired: expired.len() as u64,
        }))
    }

    /// Whether a limit of the operator's would take cases before their year is over.
    pub fn limits_cases(&self) -> bool {
        self.case_age() < MAX_AGE || (self.binds_cases() && self.policy().max_bytes.is_some())
    }
}

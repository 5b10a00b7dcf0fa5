//! Counts the feedback at this site that has not led to a change.

use std::collections::BTreeMap;

use folklore_api::ApiResult;
use folklore_protocol::BankId;
use folklore_recall::Unresolved;
use folklore_scope::Environment;

use crate::{Services, questions};

/// How published entries spell an environment.
pub(super) fn key(environment: Environment) -> String {
    environment.name().unwrap_or_default().to_owned()
}

/// The counts of each environment that has any.
pub(super) fn count(services: &Services, bank: &BankId) -> ApiResult<BTreeMap<String, Unresolved>> {
    let mut counts: BTreeMap<String, Unresolved> = BTreeMap::new();
    for unused in services.lesson_writer.unused_feedback(bank)? {
        counts.entry(key(unused.agent.environment())).or_default().unused_feedback += 1;
    }
    for question in questions::all_open(services)? {
        if services.ingest.is_same_bank(bank, &question.bank) {
            counts.entry(key(Environment::of(&question.tags))).or_default().questions += 1;
        }
    }
    for (environment, grades) in services.grade_outbox.counts_in(&services.banks.store, bank) {
        let counts = counts.entry(environment.unwrap_or_default()).or_default();
        counts.waiting_corrections = grades.waiting as u32;
        counts.expired_corrections = grades.notices as u32;
    }
    Ok(counts)
}

pub(super) fn in_callers_environment(services: &Services, bank: &BankId) -> ApiResult<Unresolved> {
    Ok(count(services, bank)?.remove(&key(services.banks.view.environment)).unwrap_or_default())
}

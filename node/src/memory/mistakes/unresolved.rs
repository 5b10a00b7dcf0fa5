//! Counts the feedback at this site that has not led to a change.

use std::collections::BTreeMap;

use folklore_protocol::BankId;

use crate::{api::ApiResult, environment::Environment, memory::Services, recall::mistake_records::Unresolved};

/// How published entries spell an environment.
pub(super) fn key(environment: Environment) -> String {
    environment.name().unwrap_or_default().to_owned()
}

/// The counts of each environment that has any.
pub(super) fn count(services: &Services, bank: &BankId) -> ApiResult<BTreeMap<String, Unresolved>> {
    let mut counts: BTreeMap<String, Unresolved> = BTreeMap::new();
    for unused in services.lesson_writer.mistakes.unused_feedback(bank) {
        counts.entry(key(unused.agent.environment())).or_default().unused_feedback += 1;
    }
    Ok(counts)
}

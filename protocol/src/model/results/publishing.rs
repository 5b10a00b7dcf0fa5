//! The record that carries a member's results, and when a member writes one.
//!
//! Every record is replicated forever, so results are published in batches. A record has running totals: what does not
//! fit is delayed, and never lost.

use std::{cmp::Reverse, collections::BTreeMap};

use super::{BankResults, comparison::Finding, counts::LessonResults, evaluation};
use crate::model::{
    canonical, claim::Claim, extension::Extension, identity::AuthorId, lesson::LessonId, roster::Roster,
};

/// Assigned in `protocol/WIRE-FORMAT.md`.
const EXTENSION_KIND: u32 = 5;
const MAX_PAYLOAD_BYTES: usize = 512;
const GRADED_RUNS_PER_RECORD: u64 = 16;
const UNGRADED_RUNS_PER_RECORD: u64 = 64;
const FIRST_UNGRADED_RUNS: u64 = 4;

type ResultsRow = (LessonId, LessonResults);

/// Whether a member publishes after its `count`th graded run in a bank: after 1, 2, 4 and 8, and then after every 16.
pub fn is_graded_run_due(count: u64) -> bool {
    count.is_power_of_two() || count.is_multiple_of(GRADED_RUNS_PER_RECORD)
}

/// Whether a member publishes after its `count`th run without an outcome: after 4, 8, 16 and 32, and then every 64.
pub fn is_ungraded_run_due(count: u64) -> bool {
    count >= FIRST_UNGRADED_RUNS && (count.is_power_of_two() || count.is_multiple_of(UNGRADED_RUNS_PER_RECORD))
}

/// The results in `claim`. Empty unless it is a well-formed record of results.
pub(super) fn results_in(claim: &Claim) -> Vec<ResultsRow> {
    let extension = Extension::of(claim).filter(|it| it.kind == EXTENSION_KIND && !it.critical);
    let entries = extension.and_then(|it| canonical::decode::<Vec<ResultsRow>, MAX_PAYLOAD_BYTES>(&it.payload).ok());
    entries.filter(|entries| entries.iter().all(|(_, results)| results.is_well_formed())).unwrap_or_default()
}

impl BankResults {
    /// The claims that publish all of a member's results that the bank lacks, the most urgent first.
    ///
    /// `own` has the member's totals. On schedule, a member signs only the first claim.
    pub fn unpublished<'a>(
        &self,
        member: &AuthorId,
        own: impl IntoIterator<Item = (&'a LessonId, &'a LessonResults)>,
        roster: &Roster,
        is_public: bool,
    ) -> Vec<Claim> {
        let mut waiting = Vec::new();
        for (lesson, results) in own {
            let published = self.of_member(lesson, member, roster).cloned().unwrap_or_default();
            let mut results = results.clone();
            let failed_runs = std::mem::take(&mut results.failed_runs);
            if results == (LessonResults { failed_runs: Vec::new(), ..published.clone() }) {
                continue;
            }
            let is_bad = self.finding_with(lesson, member, &results, roster, is_public).is_bad();
            // A public bank's runs cannot be fetched.
            if is_bad && !is_public {
                results.failed_runs = failed_runs;
            }
            let is_news = is_bad && self.would_turn_bad(lesson, member, &results, roster, is_public);
            waiting.push(((is_news, results.runs().abs_diff(published.runs())), (*lesson, results)));
        }
        waiting.sort_by_key(|(urgency, _)| Reverse(*urgency));
        to_claims(waiting.into_iter().map(|(_, entry)| entry))
    }

    /// Whether publishing a member's totals would stop a lesson, or show that it has declined. That must not wait.
    pub fn would_turn_bad(
        &self,
        lesson: &LessonId,
        member: &AuthorId,
        own: &LessonResults,
        roster: &Roster,
        is_public: bool,
    ) -> bool {
        let next = self.finding_with(lesson, member, own, roster, is_public);
        next.is_bad() && ![next, Finding::Hurts].contains(&self.evaluate(lesson, roster, is_public).finding)
    }

    fn finding_with(
        &self,
        lesson: &LessonId,
        member: &AuthorId,
        own: &LessonResults,
        roster: &Roster,
        is_public: bool,
    ) -> Finding {
        let mut members: BTreeMap<AuthorId, &LessonResults> = self.by_member(lesson, roster);
        let current_key = roster.role(member).current_key;
        if roster.may_write(&current_key) {
            members.insert(current_key, own);
        }
        evaluation::evaluate(&members, roster, is_public).finding
    }
}

fn to_claims(entries: impl Iterator<Item = ResultsRow>) -> Vec<Claim> {
    let mut batches: Vec<Vec<ResultsRow>> = Vec::new();
    for entry in entries {
        let entry_bytes = canonical::encoded_len(&entry);
        match batches.last_mut() {
            Some(batch) if canonical::encoded_len(batch) + entry_bytes <= MAX_PAYLOAD_BYTES => batch.push(entry),
            _ => batches.push(vec![entry]),
        }
    }
    batches.iter().map(|batch| Extension::new(EXTENSION_KIND, false, canonical::encode(batch)).to_claim()).collect()
}

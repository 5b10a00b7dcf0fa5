//! Decides which of this site's entries the bank should get now.
//!
//! Every record is replicated forever. What a model has decided is published at once, because each such entry has cost
//! a model call. The counts of runs with a fix change with every run, so they are published at growing intervals.

use std::collections::BTreeMap;

use folklore_api::ApiResult;
use folklore_banks::local_bank;
use folklore_protocol::BankId;
use folklore_recall::{DatedEntry, Entry, Exposure, SiteEntries, Unresolved};

use super::Mistakes;

/// A count is published once it has grown by this part, so each is exact up to 16.
const GROWTH_DIVISOR: u32 = 8;
/// A smaller change waits for this part of the fix's age.
const AGE_DIVISOR: u64 = 4;
const MIN_WAIT_MS: u64 = 60_000;

/// Replaces a site's entries on the subjects of `entries`.
pub(crate) fn overlay(site: &mut SiteEntries, entries: Vec<Entry>, at_ms: u64) {
    site.extend(entries.into_iter().map(|entry| (entry.subject(), DatedEntry { entry, at_ms })));
}

impl Mistakes {
    /// Whether this site tells the bank about its mistakes. Nothing goes to a public bank.
    pub fn publishes_to(&self, bank: &BankId) -> bool {
        let is_local = self.store.banks().iter().any(|it| it.id == *bank && local_bank::is_local(it));
        !is_local && self.ledger_bank(bank) == *bank && self.library.takes_reports(bank)
    }

    /// The entries that are due. `unresolved` has this site's counts, by the name of their environment.
    pub fn unpublished(&self, bank: &BankId, mut unresolved: BTreeMap<String, Unresolved>) -> ApiResult<Vec<Entry>> {
        let published = self.library.mistake_entries(bank)?.remove(&self.me).unwrap_or_default();
        let ledger = self.ledger(bank)?;
        let mut entries = self.own_entries(bank, &ledger);
        for mistake in &ledger.mistakes {
            let exposure = self.exposure(mistake, &self.fix(bank, mistake)?);
            entries.extend(exposure.map(|exposure| Entry::Exposed(mistake.id, exposure)));
        }
        for (_, environment) in ledger.unresolved.into_keys().filter(|(site, _)| *site == self.me) {
            unresolved.entry(environment).or_default();
        }
        entries.extend(unresolved.into_iter().map(|(environment, counts)| Entry::Unresolved(environment, counts)));
        let now_ms = self.now_ms();
        entries.retain(|entry| entry.is_valid() && is_due(entry, published.get(&entry.subject()), now_ms));
        Ok(entries)
    }
}

fn is_due(entry: &Entry, published: Option<&DatedEntry>, now_ms: u64) -> bool {
    let Some(DatedEntry { entry: before, at_ms }) = published else {
        return !matches!(entry, Entry::Seen(_, sightings) if sightings.times == 0);
    };
    match (before, entry) {
        // They differ at most in case and punctuation.
        (Entry::Named(_), Entry::Named(_)) => false,
        (Entry::Exposed(_, before), Entry::Exposed(_, now)) if before != now => {
            let wait_ms = (at_ms.saturating_sub(before.got_ms) / AGE_DIVISOR).max(MIN_WAIT_MS);
            has_grown(before, now) || now_ms.saturating_sub(*at_ms) >= wait_ms
        }
        _ => before != entry,
    }
}

fn has_grown(before: &Exposure, now: &Exposure) -> bool {
    let is_enough = |before: u32, now: u32| now.saturating_sub(before) >= (before / GROWTH_DIVISOR).max(1);
    is_enough(before.runs, now.runs) || is_enough(before.reviewed, now.reviewed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_million_runs_in_a_year_cost_few_records_and_the_last_is_counted() {
        let id = "0123456789abcdef".parse().unwrap();
        let entry = |runs: u32| Entry::Exposed(id, Exposure { got_ms: 0, runs, reviewed: runs / 10 });
        let mut published = DatedEntry { entry: entry(0), at_ms: 0 };
        let mut records = 0;
        for runs in 1..=1_000_000 {
            let now_ms = u64::from(runs) * 30_000;
            if is_due(&entry(runs), Some(&published), now_ms) {
                published = DatedEntry { entry: entry(runs), at_ms: now_ms };
                records += 1;
            }
            assert!(runs > 16 || published.entry == entry(runs));
        }
        assert!(records < 200, "{records}");
        assert!(is_due(&entry(1_000_001), Some(&published), 2 * published.at_ms));
    }
}

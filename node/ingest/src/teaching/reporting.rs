//! Counts a conversation's report on its lessons, and publishes the totals that have grown enough.

use std::collections::BTreeMap;

use folklore_api::{ApiResult, ReportCounts, ReportVerdict};
use folklore_protocol::{BankId, LessonId};
use folklore_recall::reports;

use super::Teacher;

impl Teacher {
    /// The bank must take reports. If its commit fails, nothing is counted.
    pub fn report(&self, bank: &BankId, verdicts: &BTreeMap<LessonId, ReportVerdict>) -> ApiResult<()> {
        let mut by_shard: BTreeMap<BankId, BTreeMap<_, _>> = BTreeMap::new();
        for (id, verdict) in verdicts {
            by_shard.entry(self.0.ingest.shard_of(bank, id)).or_default().insert(*id, *verdict);
        }
        by_shard.iter().try_for_each(|(shard, verdicts)| self.report_in_shard(shard, verdicts))
    }

    fn report_in_shard(&self, bank: &BankId, verdicts: &BTreeMap<LessonId, ReportVerdict>) -> ApiResult<()> {
        let ingest = &self.0.ingest;
        let _reporting = self.0.reporting.lock();
        let mut due = Vec::new();
        let mut waiting = Vec::new();
        for (&id, &verdict) in verdicts {
            let published = ingest.library().reports(bank)?.published_by(ingest.author(), id);
            let mut further = self.lesson_use().unpublished(bank, &id);
            further.count(verdict);
            if reports::is_worth_publishing(published, further) {
                due.push((id, published.plus(further)));
                further = ReportCounts::default();
            }
            waiting.push((id, further));
        }
        ingest.claim(bank, reports::to_claims(&due))?;
        for (id, further) in waiting {
            self.lesson_use().set_unpublished(bank, &id, further, ingest.now_ms());
        }
        Ok(self.lesson_use().save()?)
    }
}

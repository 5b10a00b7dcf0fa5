//! How much a lesson matters, by its bank's records. A conversation that says nothing changes nothing.

use std::sync::Arc;

use folklore_api::{ApiResult, ReportCounts};
use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, Claim, Lesson, LessonId, Standing, Verdict};
use folklore_scope::PATHS_TAG;

use super::{Library, reports::Reports};

/// The claims about a lesson among which ratings are counted.
const MAX_CLAIMS: usize = 64;
/// A report that a lesson helped, or was wrong, weighs as much as this many that it was irrelevant.
const REPORT_WEIGHT: u64 = 3;
/// One conversation's task says too little about those of others.
const MIN_IRRELEVANT: u32 = 2;
/// The score of a lesson that was taught once and has no reports.
pub(crate) const UNIT: u64 = 1_000;
/// About the 50 words that an author is asked for.
const USUAL_CHARS: u64 = 350;

/// How often a bank's members have taught or confirmed a lesson.
pub fn support(standing: &Standing) -> u64 {
    let reported: u64 = standing.evidence.iter().map(|evidence| u64::from(evidence.attempts.max(1))).sum();
    reported + u64::from(standing.helped)
}

/// The evidence for a lesson, multiplied by that evidence's share of all that was said about it.
pub(crate) fn score(support: u64, reports: ReportCounts) -> u64 {
    let in_favour = support.clamp(1, u32::MAX.into()) + REPORT_WEIGHT * u64::from(reports.helped);
    let against = u64::from(reports.irrelevant) + REPORT_WEIGHT * u64::from(reports.wrong);
    in_favour * (UNIT * in_favour / (in_favour + against))
}

/// The [`score`] with which a lesson competes for the little room of a briefing.
pub(crate) fn briefing_score(lesson: &Lesson, support: u64, reports: ReportCounts) -> u64 {
    let score = score(support, reports);
    if lesson.tags.has(PATHS_TAG) {
        // Its files bring it in time anyway, so it displaces only lessons without any confirmation.
        score.min(UNIT + 1)
    } else if reports.helped > 0 {
        // A long lesson takes the room of several short ones.
        score * USUAL_CHARS / USUAL_CHARS.max(lesson.content.chars().count() as u64)
    } else {
        score
    }
}

pub(crate) fn is_mostly_irrelevant(reports: ReportCounts) -> bool {
    reports.irrelevant >= MIN_IRRELEVANT && u64::from(reports.irrelevant) > REPORT_WEIGHT * u64::from(reports.helped)
}

impl Library {
    /// A public bank has no reports: strangers must not arrange a briefing, or learn which lessons a node's agents get.
    pub fn reports(&self, bank: &BankId) -> ApiResult<Arc<Reports>> {
        if self.is_private(bank) { self.decisions.reports(&self.store, bank) } else { Ok(Arc::default()) }
    }

    /// Whether this node can report on the lessons of a bank.
    pub fn takes_reports(&self, bank: &BankId) -> bool {
        self.is_private(bank) && !self.catalogue.has_left(bank) && self.catalogue.check_write(bank).is_ok()
    }

    /// The members' reports on a lesson. Each `helped` rating counts as one too.
    pub(crate) fn reports_on(&self, bank: &BankId, id: LessonId) -> ApiResult<ReportCounts> {
        let Some(roster) = self.catalogue.roster(bank) else { return Ok(ReportCounts::default()) };
        let mut counts = self.reports(bank)?.total(id, &roster);
        let (_, claims) = self.catalogue.claims_page(bank, &id, 0, 0)?;
        if claims > 1 && self.is_private(bank) {
            for record in self.catalogue.claims_page(bank, &id, 0, MAX_CLAIMS)?.0 {
                let has_helped = matches!(record.claim(), Claim::Rated { verdict: Verdict::Helped, .. });
                if has_helped && roster.admits(&record).is_ok() {
                    counts.helped = counts.helped.saturating_add(1);
                }
            }
        }
        Ok(counts)
    }

    pub(crate) fn is_private(&self, bank: &BankId) -> bool {
        self.store.banks().iter().any(|info| info.id == *bank && !info.is_public())
    }
}

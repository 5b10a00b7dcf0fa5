//! Reads the counters for `stats` and `cure`.

use folklore_api::{
    ApiError, ApiResult, DEFAULT_STATS_DAYS, MAX_STATS_DAYS, MAX_TOP_ERRORS, Stats, TimeMs, UsageCounts,
};
use folklore_protocol::BankId;

use super::{AgentReport, Usage};
use crate::{
    days::period,
    errors::{CountedError, ErrorSource, Scope},
};

impl Usage {
    /// The errors of the default period, the most frequent first. `projects` has one project's tags, or none for all.
    pub fn errors(&self, banks: &[BankId], sources: &[ErrorSource], projects: &[String]) -> Vec<CountedError> {
        let banks: Vec<_> = banks.iter().map(ToString::to_string).collect();
        let period = period(TimeMs::now(), DEFAULT_STATS_DAYS);
        self.ledger.lock().errors.ranking(&Scope { period, banks: &banks, sources, projects })
    }

    /// The last `days` days of `banks`, with the error lines of `sources`. It lacks what the catalogue knows.
    pub fn report(
        &self,
        banks: &[BankId],
        days: u64,
        agent: Option<&str>,
        sources: &[ErrorSource],
    ) -> ApiResult<Stats> {
        if !(1..=MAX_STATS_DAYS).contains(&days) {
            return Err(ApiError::bad_request(format!("days is 1 to {MAX_STATS_DAYS}")));
        }
        let AgentReport { control, agents, models, money } = self.agent_report(Some(banks), days, agent);
        let grades = self.ended.pass_rates(banks, TimeMs::now(), days);
        let banks: Vec<_> = banks.iter().map(ToString::to_string).collect();
        let period = period(TimeMs::now(), days);
        let ledger = self.ledger.lock();
        let days = ledger.daily(period.clone(), &banks);
        let errors = ledger.errors.ranking(&Scope { period, banks: &banks, sources, projects: &[] });
        let top_errors = errors.into_iter().take(MAX_TOP_ERRORS).map(|counted| counted.error).collect();
        let totals = days.iter().fold(UsageCounts::default(), |sum, day| sum.plus(day.counts));
        Ok(Stats { totals, days, grades, examples: 0, top_errors, control, agents, models, money, ranking: None })
    }
}

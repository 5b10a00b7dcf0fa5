//! The contents of `stats.json`: daily counts per bank, frequent errors, agents, and given and received lessons, all bounded.

use std::{collections::BTreeMap, ops::RangeInclusive};

use folklore_protocol::BankId;
use serde::{Deserialize, Serialize};

use super::{arrivals::Arrivals, given::GivenCounts};
use crate::{
    api::{DailyUsage, MAX_STATS_DAYS, TimeMs, UsageCounts},
    stats::{
        agents::AgentLedger,
        days::{DAY_MS, Day, day_of, period},
        errors::{ErrorOccurrences, Occurrence, Place},
    },
};

/// Pairs of a day and a bank: the whole period for 30 banks that are used every day.
const MAX_ROWS: usize = 2_700;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(in crate::stats) struct Ledger {
    /// By day and bank id.
    pub days: BTreeMap<Day, BTreeMap<String, UsageCounts>>,
    pub errors: ErrorOccurrences,
    #[serde(default)]
    pub(super) given: GivenCounts,
    #[serde(default)]
    pub(super) arrivals: Arrivals,
    #[serde(default)]
    pub(super) agents: AgentLedger,
}

impl Ledger {
    pub fn add(&mut self, now: TimeMs, bank: BankId, counts: UsageCounts) {
        let sum = self.days.entry(day_of(now)).or_default().entry(bank.to_string()).or_default();
        *sum = sum.plus(counts);
        if self.days.values().map(BTreeMap::len).sum::<usize>() > MAX_ROWS {
            self.days.pop_first();
        }
    }

    /// Counts the errors of one failed step or query. The day's total counts the step once.
    pub fn add_errors(&mut self, now: TimeMs, place: &Place<'_>, occurrences: Vec<Occurrence>) {
        if self.errors.add(now, place, occurrences) {
            self.add(now, place.bank, UsageCounts { errors: 1, ..UsageCounts::default() });
        }
    }

    /// Drops what is too old to be reported. Returns whether an error line was dropped.
    pub fn expire(&mut self, now: TimeMs) -> bool {
        let first = *period(now, MAX_STATS_DAYS).start();
        self.days.retain(|day, _| *day >= first);
        self.agents.writer.retain(|row| row.day >= first);
        self.errors.expire(first)
    }

    pub fn daily(&self, period: RangeInclusive<Day>, banks: &[String]) -> Vec<DailyUsage> {
        let usage = |day: Day| {
            let rows = self.days.get(&day).into_iter().flatten().filter(|(bank, _)| banks.contains(bank));
            let counts = rows.fold(UsageCounts::default(), |sum, (_, counts)| sum.plus(*counts));
            DailyUsage { date: format!("{:.10}", TimeMs(day * DAY_MS).to_string()), counts }
        };
        period.map(usage).collect()
    }
}

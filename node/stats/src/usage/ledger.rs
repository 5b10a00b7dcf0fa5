//! The contents of `stats.json`: daily counts per bank, frequent errors, agents, and given and received lessons, all bounded.

use std::{collections::BTreeMap, ops::RangeInclusive};

use folklore_api::{DailyUsage, MAX_STATS_DAYS, TimeMs, UsageCounts};
use folklore_formats::usage::UsageByModel;
use folklore_protocol::BankId;
use serde::{Deserialize, Serialize};

use super::{arrivals::Arrivals, given::GivenCounts};
use crate::{
    agents::{AgentKey, AgentLedger, WriterRow, with_total},
    days::{DAY_MS, Day, day_of, period},
    errors::{ErrorOccurrences, FailureContext, Occurrence},
    run_ledger::encoding,
};

/// Pairs of a day and a bank: the whole period for 30 banks that are used every day.
const MAX_ROWS: usize = 2_700;

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Ledger {
    /// By day and bank id.
    pub days: BTreeMap<Day, BTreeMap<String, UsageCounts>>,
    pub errors: ErrorOccurrences,
    #[serde(default)]
    pub(super) given: GivenCounts,
    #[serde(default)]
    pub(super) arrivals: Arrivals,
    #[serde(default)]
    pub(super) agents: AgentLedger,
    /// The writer's tokens by day and bank id. Earlier releases kept only their total, in `days`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    writer_models: BTreeMap<Day, BTreeMap<String, UsageByModel>>,
    /// The writer's calls that wait for their answer.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) open_writer_calls: BTreeMap<u64, OpenCall>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct OpenCall {
    pub day: Day,
    #[serde(with = "encoding::bank")]
    pub bank: BankId,
    pub prompt_tokens: u64,
}

impl Ledger {
    pub fn add(&mut self, now: TimeMs, bank: BankId, counts: UsageCounts) {
        let sum = self.days.entry(day_of(now)).or_default().entry(bank.to_string()).or_default();
        *sum = sum.plus(counts);
        if self.days.values().map(BTreeMap::len).sum::<usize>() > MAX_ROWS {
            self.days.pop_first();
        }
    }

    /// Returns the call's id.
    pub(super) fn open_writer_call(&mut self, call: OpenCall) -> u64 {
        let id = self.open_writer_calls.last_key_value().map_or(0, |(id, _)| id.wrapping_add(1));
        self.open_writer_calls.insert(id, call);
        id
    }

    /// Counts an answered call of the writer. `agent` is the one whose runs it has read.
    pub(super) fn add_writer(&mut self, now: TimeMs, bank: BankId, agent: Option<&AgentKey>, usage: &UsageByModel) {
        let day = day_of(now);
        let tokens = usage.total();
        self.add(now, bank, UsageCounts { writer_calls: 1, writer_tokens: tokens, ..UsageCounts::default() });
        *self.writer_models.entry(day).or_default().entry(bank.to_string()).or_default() += usage;
        if let Some(agent) = agent {
            self.agents.add_writer(WriterRow { day, bank, agent: agent.clone(), tokens, usage: usage.clone() });
        }
    }

    /// Counts an open call as cut off, and leaves it open.
    pub(super) fn count_cut_off(&mut self, id: u64) {
        let Some(&OpenCall { day, bank, prompt_tokens }) = self.open_writer_calls.get(&id) else { return };
        let counts = UsageCounts { cut_off_calls: 1, cut_off_tokens: prompt_tokens, ..UsageCounts::default() };
        self.add(TimeMs(day.saturating_mul(DAY_MS)), bank, counts);
    }

    /// Closes a call whose answer will never arrive.
    pub(super) fn cut_off(&mut self, id: u64) {
        self.count_cut_off(id);
        self.open_writer_calls.remove(&id);
    }

    /// Closes the calls that an earlier process has left open.
    pub(super) fn cut_off_open_calls(&mut self) {
        while let Some(&id) = self.open_writer_calls.keys().next() {
            self.cut_off(id);
        }
    }

    /// The writer's tokens in some banks from `first_day` on, for each day and bank.
    pub(super) fn writer_usage(&self, first_day: Day, has_bank: impl Fn(&String) -> bool) -> Vec<UsageByModel> {
        let mut rows = Vec::new();
        for (day, banks) in self.days.range(first_day..) {
            for (bank, counts) in banks.iter().filter(|(bank, _)| has_bank(bank)) {
                let known = self.writer_models.get(day).and_then(|banks| banks.get(bank));
                rows.push(with_total(known.cloned().unwrap_or_default(), counts.writer_tokens));
            }
        }
        rows
    }

    /// Counts the errors of one failed step or query. The day's total counts the step once.
    pub fn add_errors(&mut self, now: TimeMs, place: &FailureContext<'_>, occurrences: Vec<Occurrence>) {
        if self.errors.add(now, place, occurrences) {
            self.add(now, place.bank, UsageCounts { errors: 1, ..UsageCounts::default() });
        }
    }

    /// Drops what is too old to be reported. Returns whether an error line was dropped.
    pub fn expire(&mut self, now: TimeMs) -> bool {
        let first = *period(now, MAX_STATS_DAYS).start();
        self.days.retain(|day, _| *day >= first);
        self.writer_models.retain(|day, _| self.days.contains_key(day));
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

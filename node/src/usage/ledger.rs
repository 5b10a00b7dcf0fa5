//! Daily counts and frequent errors per bank, in bounded space. This is also the format of `stats.json`.

use std::{cmp::Reverse, collections::BTreeMap, ops::RangeInclusive};

use folklore_fixes::ErrorSignature;
use folklore_protocol::{BankId, canonical::shorten};
use serde::{Deserialize, Serialize};

use super::given::GivenCounts;
use crate::api::{DailyUsage, MAX_STATS_DAYS, RepeatedError, TimeMs, UsageCounts};

const DAY_MS: u64 = 86_400_000;
/// Pairs of a day and a bank: the whole period for 30 banks that are used every day.
const MAX_ROWS: usize = 2_700;
const MAX_ERRORS: usize = 256;
const MAX_LINE_BYTES: usize = 300;
/// A query this soon after a step with the same error is about that step.
const LOOKUP_MS: u64 = 60_000;

/// Days since the Unix epoch.
type Day = u64;

/// Where an error was seen, which decides who may read its line.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Source {
    Query,
    Run,
    Conversation,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Ledger {
    /// By day and bank id.
    days: BTreeMap<Day, BTreeMap<String, UsageCounts>>,
    /// Least recently seen first.
    errors: Vec<TrackedError>,
    #[serde(default)]
    pub given: GivenCounts,
}

#[derive(Clone, Serialize, Deserialize)]
struct TrackedError {
    bank: String,
    tag: String,
    line: String,
    source: Source,
    /// A hash of the task key of the run that `line` came from.
    task: String,
    last_seen: TimeMs,
    days: BTreeMap<Day, u32>,
}

impl TrackedError {
    fn count(&self, period: RangeInclusive<Day>) -> u64 {
        self.days.range(period).map(|(_, count)| u64::from(*count)).sum()
    }
}

/// The last `days` days, including today. `days` must be positive.
pub(super) fn period(now: TimeMs, days: u64) -> RangeInclusive<Day> {
    let today = now.0 / DAY_MS;
    today.saturating_sub(days - 1)..=today
}

/// The time at which the last `days` days began.
pub(super) fn first_ms(now: TimeMs, days: u64) -> u64 {
    period(now, days).start() * DAY_MS
}

fn task_hash(task_key: &str) -> String {
    blake3::hash(task_key.as_bytes()).to_hex()[..16].to_owned()
}

impl Ledger {
    pub fn add(&mut self, now: TimeMs, bank: BankId, counts: UsageCounts) {
        let sum = self.days.entry(now.0 / DAY_MS).or_default().entry(bank.to_string()).or_default();
        *sum = sum.plus(counts);
        if self.days.values().map(BTreeMap::len).sum::<usize>() > MAX_ROWS {
            self.days.pop_first();
        }
    }

    /// Counts an error. `task_key` is empty for a query.
    pub fn add_error(&mut self, now: TimeMs, bank: BankId, error: &ErrorSignature, source: Source, task_key: &str) {
        let tag = error.tag();
        let is_step = |it: &TrackedError| match it.source {
            Source::Query => false,
            Source::Run => it.bank == bank.to_string(),
            // An agent's hooks and its queries often use different banks.
            Source::Conversation => true,
        };
        let mut recent = self.errors.iter().filter(|it| it.tag == tag && now.0.abs_diff(it.last_seen.0) < LOOKUP_MS);
        if source == Source::Query && recent.any(is_step) {
            return;
        }
        self.add(now, bank, UsageCounts { errors: 1, ..UsageCounts::default() });
        let bank = bank.to_string();
        let known = self.errors.iter().position(|it| it.bank == bank && it.tag == tag && it.source == source);
        let mut days = known.map(|position| self.errors.remove(position).days).unwrap_or_default();
        let today = days.entry(now.0 / DAY_MS).or_default();
        *today = today.saturating_add(1);
        let (line, task) = (shorten(error.line(), MAX_LINE_BYTES), task_hash(task_key));
        self.errors.push(TrackedError { bank, tag, line, source, task, last_seen: now, days });
        if self.errors.len() > MAX_ERRORS {
            // Sparing the newer half gives a new error time to repeat.
            let rarest = (0..MAX_ERRORS / 2).min_by_key(|position| self.errors[*position].count(0..=Day::MAX));
            self.errors.remove(rarest.unwrap_or(0));
        }
    }

    pub fn erase_errors(&mut self, task_key: &str) {
        let task = task_hash(task_key);
        self.errors.retain(|error| error.task != task);
    }

    /// Drops what is too old to be reported. Returns whether an error line was dropped.
    pub fn expire(&mut self, now: TimeMs) -> bool {
        let (first, before) = (*period(now, MAX_STATS_DAYS).start(), self.errors.len());
        self.days.retain(|day, _| *day >= first);
        self.errors.iter_mut().for_each(|error| error.days.retain(|day, _| *day >= first));
        self.errors.retain(|error| !error.days.is_empty());
        self.errors.len() < before
    }

    pub fn daily(&self, period: RangeInclusive<Day>, banks: &[String]) -> Vec<DailyUsage> {
        let usage = |day: Day| {
            let rows = self.days.get(&day).into_iter().flatten().filter(|(bank, _)| banks.contains(bank));
            let counts = rows.fold(UsageCounts::default(), |sum, (_, counts)| sum.plus(*counts));
            DailyUsage { date: format!("{:.10}", TimeMs(day * DAY_MS).to_string()), counts }
        };
        period.map(usage).collect()
    }

    /// The errors of a period without their fixes, most frequent first.
    pub fn errors(&self, period: RangeInclusive<Day>, banks: &[String], sources: &[Source]) -> Vec<RepeatedError> {
        let mut by_tag = BTreeMap::new();
        for error in
            self.errors.iter().rev().filter(|error| banks.contains(&error.bank) && sources.contains(&error.source))
        {
            let merged = by_tag.entry(&error.tag).or_insert_with(|| RepeatedError {
                tag: error.tag.clone(),
                line: error.line.clone(),
                bank: error.bank.clone(),
                count: 0,
                last_seen: error.last_seen,
                fix: None,
                fix_held: false,
            });
            merged.count += error.count(period.clone());
        }
        let mut errors: Vec<_> = by_tag.into_values().filter(|error| error.count > 0).collect();
        errors.sort_by_key(|error| Reverse((error.count, error.last_seen)));
        errors
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BANK: BankId = BankId([1; 32]);

    fn day(number: u64) -> TimeMs {
        TimeMs((20_000 + number) * DAY_MS)
    }

    /// Signatures ignore numbers, so the module's name is spelt in letters.
    fn missing_module(number: usize) -> ErrorSignature {
        let name: String = number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'k')).collect();
        ErrorSignature::of(&format!("ModuleNotFoundError: No module named 'lib{name}'")).unwrap()
    }

    #[test]
    fn counts_belong_to_their_day_and_expire() {
        let mut ledger = Ledger::default();
        for number in [0, 2, 2] {
            ledger.add_error(day(number), BANK, &missing_module(0), Source::Run, "task");
        }
        let days = ledger.daily(period(day(2), 3), &[BANK.to_string()]);
        let days: Vec<_> = days.iter().map(|it| (it.date.as_str(), it.counts.errors)).collect();
        assert_eq!(days, [("2024-10-04", 1), ("2024-10-05", 0), ("2024-10-06", 2)]);
        assert_eq!(ledger.errors(period(day(2), 2), &[BANK.to_string()], &[Source::Run])[0].count, 2);
        assert_eq!([91, 92].map(|number| ledger.expire(day(number))), [false, true]);
        assert!(ledger.days.is_empty());
    }

    #[test]
    fn a_flood_of_rare_errors_evicts_no_frequent_one() {
        let mut ledger = Ledger::default();
        for number in [0, 0].into_iter().chain(1..4 * MAX_ERRORS) {
            ledger.add_error(day(0), BANK, &missing_module(number), Source::Query, "");
        }
        let errors = ledger.errors(period(day(0), 1), &[BANK.to_string()], &[Source::Query]);
        assert_eq!((errors.len(), errors[0].count, &errors[0].tag), (MAX_ERRORS, 2, &missing_module(0).tag()));
    }

    #[test]
    fn a_full_ledger_can_be_saved_and_read_again() {
        let (mut ledger, errors) = (Ledger::default(), Vec::from_iter((0..MAX_ERRORS).map(missing_module)));
        for number in 0..MAX_STATS_DAYS {
            for (bank, error) in (0..=u8::MAX).zip(&errors) {
                ledger.add_error(day(number), BankId([bank; 32]), error, Source::Run, "task");
            }
        }
        ledger.errors.iter_mut().for_each(|error| error.line = "\"".repeat(MAX_LINE_BYTES));
        let dir = tempfile::tempdir().unwrap();
        let home = crate::config::home::Home::at(dir.path());
        home.write_json("stats.json", &ledger).unwrap();
        assert_eq!(home.read_json::<Ledger>("stats.json", "").unwrap().unwrap().days, ledger.days);
    }
}

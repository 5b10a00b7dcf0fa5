//! Counts how often each error occurred, for `stats` and `cure`. An error is identified by its project and its cause.
//!
//! Every occurrence counts, for at most 90 days. A row quotes its error, so it is kept apart by bank and source, and is
//! erased with its run.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use folklore_api::{ErrorExample, MAX_SCANNED_SESSIONS, RepeatedError, ScannedError, TimeMs};
use folklore_fixes::tags::PROJECT_PREFIX;
use folklore_protocol::BankId;
use serde::{Deserialize, Serialize};

use super::{
    attribution::{LiveCounts, ScannedCount, missed_by_hooks},
    counted::{Occurrence, cause_of},
};
use crate::{
    counts_file::short_hash,
    days::{Day, day_of},
};

const MAX_ERRORS: usize = 256;
/// The tools that are named for one error.
const MAX_TOOLS: usize = 4;
/// A query this soon after a step with the same error is about that step.
const LOOKUP_MS: u64 = 60_000;

/// Where an error was seen, which decides who may read its line.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ErrorSource {
    Query,
    Run,
    Conversation,
}

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct ErrorOccurrences {
    /// Least recently seen first.
    rows: Vec<TrackedError>,
}

/// Where a failure occurred.
pub(crate) struct FailureContext<'a> {
    pub bank: BankId,
    pub source: ErrorSource,
    /// The project's tag. Empty if it is not known.
    pub project: &'a str,
    /// The key of the run, or a conversation's session. Empty for a query.
    pub task_key: &'a str,
    /// The tool that was called, unless it was a shell.
    pub tool: Option<String>,
}

/// The errors that a report covers.
pub(crate) struct Scope<'a> {
    pub period: RangeInclusive<Day>,
    pub banks: &'a [String],
    pub sources: &'a [ErrorSource],
    /// The tags of one project. Empty for all projects.
    pub projects: &'a [String],
}

/// An error with its count over all its rows.
pub struct CountedError {
    /// Without its fix.
    pub error: RepeatedError,
    /// The latest of the most detailed occurrences.
    pub example: ErrorExample,
    /// Whether a scan found it, which leaves out slips and failing tests.
    pub is_scanned: bool,
}

/// An error in one place. A row has either `days` or `scanned`, so that each can be erased without the other.
#[derive(Clone, Serialize, Deserialize)]
struct TrackedError {
    bank: String,
    #[serde(default)]
    project: String,
    /// The tag that all its occurrences share. [`ErrorOccurrences::upgrade`] adds it to the rows of earlier releases.
    #[serde(default)]
    cause: String,
    #[serde(flatten)]
    example: ErrorExample,
    /// The latest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    tools: Vec<String>,
    source: ErrorSource,
    /// A hash of the task key of the run that `example` came from.
    task: String,
    last_seen: TimeMs,
    days: BTreeMap<Day, u32>,
    #[serde(default, skip_serializing_if = "LiveCounts::is_empty")]
    live: LiveCounts,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    scanned: Vec<ScannedCount>,
}

impl TrackedError {
    fn count(&self, period: RangeInclusive<Day>) -> u64 {
        self.days.range(period).map(|(_, count)| u64::from(*count)).sum()
    }

    fn total(&self) -> u64 {
        self.count(0..=Day::MAX) + self.scanned.iter().map(|it| u64::from(it.count)).sum::<u64>()
    }

    fn is_scanned(&self) -> bool {
        !self.scanned.is_empty()
    }

    fn is_empty(&self) -> bool {
        self.days.is_empty() && self.scanned.is_empty()
    }

    fn scanned_sessions(&self) -> usize {
        self.scanned.iter().map(|it| it.sessions.len()).sum()
    }

    /// A run or a query may belong to any project, whereas a transcript without a folder belongs to none.
    fn is_in(&self, scope: &Scope<'_>) -> bool {
        let is_of_project = scope.projects.is_empty()
            || scope.projects.contains(&self.project)
            || self.project.is_empty() && !self.is_scanned();
        is_of_project && scope.banks.contains(&self.bank) && scope.sources.contains(&self.source)
    }
}

impl CountedError {
    /// Merges the rows of one error, the latest first. `None` if it did not occur in the period.
    fn of(rows: &[&TrackedError], period: &RangeInclusive<Day>) -> Option<Self> {
        let latest = rows.iter().min_by_key(|row| Reverse(row.last_seen))?;
        let most_detailed = rows.iter().min_by_key(|row| Reverse(row.example.detail()))?;
        let of_hooks = || rows.iter().filter(|row| row.source == ErrorSource::Conversation);
        let live: Vec<_> = of_hooks().map(|row| &row.live).collect();
        let live_total = of_hooks().map(|row| row.count(0..=Day::MAX)).sum();
        let scanned = rows.iter().flat_map(|row| &row.scanned).filter(|it| period.contains(&it.day));
        let counted: u64 = rows.iter().map(|row| row.count(period.clone())).sum();
        let error = RepeatedError {
            tag: latest.example.tag.clone(),
            cause: latest.cause.clone(),
            line: latest.example.line.clone(),
            tools: first_tools(rows.iter().flat_map(|row| &row.tools)),
            bank: latest.bank.clone(),
            project: latest.project.strip_prefix(PROJECT_PREFIX).map(str::to_owned),
            count: counted + missed_by_hooks(scanned, &live, live_total),
            last_seen: latest.last_seen,
            fix: None,
            fix_held: false,
        };
        (error.count > 0).then(|| Self {
            error,
            example: most_detailed.example.clone(),
            is_scanned: rows.iter().any(|row| row.is_scanned()),
        })
    }
}

fn first_tools<'a>(tools: impl Iterator<Item = &'a String>) -> Vec<String> {
    let mut seen = BTreeSet::new();
    tools.filter(|tool| seen.insert(*tool)).take(MAX_TOOLS).cloned().collect()
}

fn task_hash(task_key: &str) -> String {
    blake3::hash(task_key.as_bytes()).to_hex()[..16].to_owned()
}

impl ErrorOccurrences {
    /// Completes the rows of earlier releases.
    pub fn upgrade(&mut self) {
        for error in self.rows.iter_mut().filter(|error| error.cause.is_empty()) {
            error.cause = cause_of(&error.example);
        }
    }

    /// Counts the errors of one failed step or query. Returns whether any of them was counted.
    pub fn add(&mut self, now: TimeMs, place: &FailureContext<'_>, mut occurrences: Vec<Occurrence>) -> bool {
        occurrences.retain(|occurrence| !self.is_lookup(now, place, occurrence));
        let is_counted = !occurrences.is_empty();
        for occurrence in occurrences {
            self.add_error(now, place, occurrence);
        }
        is_counted
    }

    /// Whether a query is about a step that has been counted.
    fn is_lookup(&self, now: TimeMs, place: &FailureContext<'_>, occurrence: &Occurrence) -> bool {
        let is_step = |it: &TrackedError| match it.source {
            ErrorSource::Query => false,
            ErrorSource::Run => it.bank == place.bank.to_string(),
            // An agent's hooks and its queries often use different banks.
            ErrorSource::Conversation => !it.is_scanned(),
        };
        let is_same = |it: &TrackedError| it.cause == occurrence.cause || it.example.tag == occurrence.example.tag;
        let is_recent = |it: &TrackedError| now.0.abs_diff(it.last_seen.0) < LOOKUP_MS;
        place.source == ErrorSource::Query && self.rows.iter().any(|it| is_same(it) && is_recent(it) && is_step(it))
    }

    fn add_error(&mut self, now: TimeMs, place: &FailureContext<'_>, Occurrence { cause, example }: Occurrence) {
        let bank = place.bank.to_string();
        let is_same = |it: &TrackedError| {
            it.bank == bank && it.project == place.project && it.source == place.source && it.cause == cause
        };
        let known = self.rows.iter().position(|it| is_same(it) && !it.is_scanned());
        let known = known.map(|position| self.rows.remove(position));
        let tools = first_tools(place.tool.iter().chain(known.iter().flat_map(|it| &it.tools)));
        let (mut days, mut live) = known.map(|it| (it.days, it.live)).unwrap_or_default();
        let today = days.entry(day_of(now)).or_default();
        *today = today.saturating_add(1);
        if place.source == ErrorSource::Conversation {
            live.add(place.task_key);
        }
        self.push(TrackedError {
            bank,
            project: place.project.to_owned(),
            cause,
            example,
            tools,
            source: place.source,
            task: task_hash(place.task_key),
            last_seen: now,
            days,
            live,
            scanned: Vec::new(),
        });
    }

    /// Records what a scan found, in place of what earlier scans found in the same conversations.
    pub fn add_scanned(&mut self, now: TimeMs, bank: BankId, project: &str, error: ScannedError) {
        let mut scanned: Vec<_> = error.conversations.iter().map(|it| ScannedCount::new(it, day_of(now))).collect();
        let sessions: BTreeSet<_> = scanned.iter().flat_map(|it| it.sessions.clone()).collect();
        let bank = bank.to_string();
        // An earlier scan may have given the conversations to another project or bank.
        for known in self.rows.iter_mut().filter(|known| known.cause == error.tag) {
            known.scanned.retain(|it| !it.sessions.iter().any(|session| sessions.contains(session)));
            if known.bank == bank && known.project == project {
                scanned.append(&mut known.scanned);
            }
        }
        self.rows.retain(|known| !known.is_empty());
        let mut row = TrackedError {
            bank,
            project: project.to_owned(),
            cause: error.tag,
            example: error.example,
            tools: Vec::new(),
            source: ErrorSource::Conversation,
            task: task_hash(&error.task_key),
            last_seen: error.last_seen.min(now),
            days: BTreeMap::new(),
            live: LiveCounts::default(),
            scanned,
        };
        let mut kept = 0;
        row.scanned.retain(|it| {
            kept += it.sessions.len();
            kept <= MAX_SCANNED_SESSIONS
        });
        if row.is_scanned() {
            self.push(row);
        }
        while self.rows.iter().map(TrackedError::scanned_sessions).sum::<usize>() > MAX_SCANNED_SESSIONS {
            let scanned = self.rows.iter().enumerate().filter(|(_, error)| error.is_scanned());
            let Some((rarest, _)) = scanned.min_by_key(|(_, error)| error.total()) else { break };
            self.rows.remove(rarest);
        }
    }

    fn push(&mut self, error: TrackedError) {
        self.rows.push(error);
        if self.rows.len() > MAX_ERRORS {
            // Sparing the newer half gives a new error time to repeat.
            let rarest = (0..MAX_ERRORS / 2).min_by_key(|position| self.rows[*position].total());
            self.rows.remove(rarest.unwrap_or(0));
        }
    }

    /// Removes the errors whose texts came from a task, and what scans counted in `session`.
    pub fn erase(&mut self, task_key: &str, session: Option<&str>) {
        if let Some(hash) = session.map(short_hash) {
            for error in &mut self.rows {
                error.scanned.retain(|it| !it.sessions.contains(&hash));
            }
        }
        let task = task_hash(task_key);
        self.rows.retain(|error| error.task != task && !error.is_empty());
    }

    /// Drops the counts of the days before `first`. Returns whether an error line was dropped.
    pub fn expire(&mut self, first: Day) -> bool {
        let rows_before = self.rows.len();
        for error in &mut self.rows {
            error.days.retain(|day, _| *day >= first);
            error.scanned.retain(|it| it.day >= first);
        }
        self.rows.retain(|error| !error.is_empty());
        self.rows.len() < rows_before
    }

    /// The most frequent first, and among equals the one that was recorded last.
    pub fn ranking(&self, scope: &Scope<'_>) -> Vec<CountedError> {
        let mut groups: Vec<Vec<&TrackedError>> = Vec::new();
        for error in self.rows.iter().rev().filter(|error| error.is_in(scope)) {
            match groups.iter_mut().find(|rows| rows[0].cause == error.cause) {
                Some(rows) => rows.push(error),
                None => groups.push(vec![error]),
            }
        }
        let mut errors: Vec<_> = groups.iter().filter_map(|rows| CountedError::of(rows, &scope.period)).collect();
        errors.sort_by_key(|counted| Reverse(counted.error.count));
        errors
    }
}

#[cfg(test)]
mod tests {
    use folklore_api::{MAX_STATS_DAYS, ScannedConversation};
    use folklore_fixes::ErrorSignature;

    use super::*;
    use crate::{
        days::{DAY_MS, period},
        errors::{
            attribution::MAX_LIVE_SESSIONS,
            example::{error_example, with_fix},
        },
        usage::ledger::Ledger,
    };

    const BANK: BankId = BankId([1; 32]);

    fn day(number: u64) -> TimeMs {
        TimeMs((20_000 + number) * DAY_MS)
    }

    /// Signatures ignore numbers, so the module's name is spelt in letters.
    fn missing_module(number: usize) -> Occurrence {
        let name: String = number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'k')).collect();
        let error = ErrorSignature::of(&format!("ModuleNotFoundError: No module named 'lib{name}'")).unwrap();
        Occurrence::of_signature(&error)
    }

    fn place(source: ErrorSource, task_key: &str) -> FailureContext<'_> {
        FailureContext { bank: BANK, source, project: "", task_key, tool: None }
    }

    /// An error that occurred once in each of the first `sessions` sessions.
    fn scanned(number: usize, sessions: usize) -> ScannedError {
        let Occurrence { cause, example } = missing_module(number);
        let conversation = |n: usize| ScannedConversation { sessions: vec![n.to_string()], count: 1 };
        let conversations = (0..sessions).map(conversation).collect();
        ScannedError { tag: cause, example, task_key: "task".into(), last_seen: day(0), conversations }
    }

    fn errors(ledger: &Ledger, period: RangeInclusive<Day>) -> Vec<RepeatedError> {
        let sources = [ErrorSource::Query, ErrorSource::Run, ErrorSource::Conversation];
        let scope = Scope { period, banks: &[BANK.to_string()], sources: &sources, projects: &[] };
        ledger.errors.ranking(&scope).into_iter().map(|counted| counted.error).collect()
    }

    #[test]
    fn an_error_names_its_latest_tools_once_each() {
        let mut ledger = Ledger::default();
        for tool in [Some("a"), Some("b"), Some("c"), Some("d"), Some("b"), Some("e"), None] {
            let place = FailureContext { tool: tool.map(String::from), ..place(ErrorSource::Run, "task") };
            ledger.add_errors(day(0), &place, vec![missing_module(0)]);
        }
        assert_eq!(errors(&ledger, 0..=Day::MAX)[0].tools, ["e", "b", "d", "c"]);
    }

    #[test]
    fn counts_belong_to_their_day_and_expire() {
        let mut ledger = Ledger::default();
        for number in [0, 2, 2] {
            ledger.add_errors(day(number), &place(ErrorSource::Run, "task"), vec![missing_module(0)]);
        }
        ledger.errors.add_scanned(day(0), BANK, "", scanned(0, 5));
        let days = ledger.daily(period(day(2), 3), &[BANK.to_string()]);
        let days: Vec<_> = days.iter().map(|it| (it.date.as_str(), it.counts.errors)).collect();
        assert_eq!(days, [("2024-10-04", 1), ("2024-10-05", 0), ("2024-10-06", 2)]);
        assert_eq!([2, 3].map(|days| errors(&ledger, period(day(2), days))[0].count), [2, 8]);
        assert_eq!([89, 90, 91, 92].map(|number| ledger.expire(day(number))), [false, true, false, true]);
        assert!(ledger.days.is_empty());
    }

    #[test]
    fn a_flood_of_rare_errors_evicts_no_frequent_one() {
        let mut ledger = Ledger::default();
        for number in [0, 0].into_iter().chain(1..4 * MAX_ERRORS) {
            ledger.add_errors(day(0), &place(ErrorSource::Query, ""), vec![missing_module(number)]);
        }
        let errors = errors(&ledger, period(day(0), 1));
        assert_eq!((errors.len(), errors[0].count, &errors[0].tag), (MAX_ERRORS, 2, &missing_module(0).example.tag));
    }

    #[test]
    fn sessions_that_are_not_remembered_still_count_once() {
        let mut ledger = Ledger::default();
        for session in 0..2 * MAX_LIVE_SESSIONS {
            ledger.add_errors(day(0), &place(ErrorSource::Conversation, &session.to_string()), vec![missing_module(0)]);
        }
        ledger.errors.add_scanned(day(0), BANK, "", scanned(0, 3 * MAX_LIVE_SESSIONS));
        assert_eq!(errors(&ledger, period(day(0), 1))[0].count, 3 * MAX_LIVE_SESSIONS as u64);
    }

    #[test]
    fn a_full_ledger_can_be_saved_and_read_again() {
        let mut ledger = Ledger::default();
        for number in 0..MAX_STATS_DAYS {
            for (bank, error) in (0..=u8::MAX).zip(0..MAX_ERRORS) {
                let session = number.to_string();
                let place = FailureContext { bank: BankId([bank; 32]), ..place(ErrorSource::Conversation, &session) };
                ledger.add_errors(day(number), &place, vec![missing_module(error)]);
            }
        }
        ledger.errors.add_scanned(day(0), BANK, "", scanned(0, 2 * MAX_SCANNED_SESSIONS));
        assert_eq!(ledger.errors.rows.iter().map(TrackedError::scanned_sessions).sum::<usize>(), MAX_SCANNED_SESSIONS);
        for error in &mut ledger.errors.rows {
            let quotes = "\"".repeat(1_000);
            error.example = with_fix(error_example(error.cause.clone(), &quotes), &quotes[..300]);
            error.example.command = Some(quotes[..200].to_owned());
        }
        let dir = tempfile::tempdir().unwrap();
        let home = folklore_config::Home::at(dir.path());
        home.write_compact_json("stats.json", &ledger).unwrap();
        assert_eq!(home.read_json::<Ledger>("stats.json", "").unwrap().unwrap().days, ledger.days);
    }
}

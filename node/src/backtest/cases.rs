//! Reads the tables, and splits their rows by age into training and test cases.

use std::{
    collections::{BTreeMap, HashSet},
    path::PathBuf,
    sync::Arc,
};

use folklore_api::{ApiError, ApiResult, TimeMs};
use folklore_api_handlers::{lacks_column, read_cases};
use folklore_formats::table::{CaseRow, Mapping};
use folklore_store::run::RunStatus;

use super::wording::count;

/// By default, one case in this many is a test case.
const DEFAULT_TEST_DIVISOR: usize = 5;
const MAX_DEFAULT_TEST: usize = 300;

/// The rows of all files, in the order of the command line.
pub(super) struct Table {
    pub rows: Vec<CaseRow>,
    /// How each file was understood.
    pub readings: Vec<String>,
    pub warnings: Vec<String>,
}

/// Like an import, this takes a row once even if several files have it, and goes on after a file that lacks a column.
pub(super) fn read(files: &[PathBuf], mapping: &Mapping) -> ApiResult<Table> {
    let mut table = Table { rows: Vec::new(), readings: Vec::new(), warnings: Vec::new() };
    let mut keys = HashSet::new();
    let mut refusal = None;
    for file in files {
        let name = file.file_name().unwrap_or(file.as_os_str()).to_string_lossy();
        let read = match read_cases(file, mapping) {
            Ok(read) => read,
            Err(error) if lacks_column(&error) => {
                table.warnings.push(format!("left out a file, for which a flag may need 'NAME|OTHER NAME': {error}"));
                refusal.get_or_insert(error);
                continue;
            }
            Err(error) => return Err(ApiError::bad_request(error.to_string())),
        };
        table.readings.push(format!("{name}: {}, {}", count(read.cases.len(), "case"), read.reading));
        let mut warnings = read.warnings;
        if let Some(first) = read.ungraded.first() {
            let rows = count(read.ungraded.len(), "row");
            warnings.push(format!("left out {rows} with neither a right answer nor a graded answer, such as {first}"));
        }
        if let Some(first) = read.bad_rows.first() {
            let rows = count(read.bad_rows.len(), "unreadable row");
            warnings.push(format!("left out {rows}, such as {}: {}", first.place, first.reason));
        }
        let mut copies = 0;
        for mut row in read.cases {
            if keys.insert(row.key) {
                row.place = format!("{name}, {}", row.place);
                table.rows.push(row);
            } else {
                copies += 1;
            }
        }
        if copies > 0 {
            warnings.push(format!("left out {} that an earlier file has too", count(copies, "row")));
        }
        table.warnings.extend(warnings.iter().map(|warning| format!("{name}: {warning}")));
    }
    match refusal {
        Some(error) if table.readings.is_empty() => Err(ApiError::bad_request(error.to_string())),
        _ => Ok(table),
    }
}

/// `None` for a failure that does not say what would have been right.
pub(super) fn right_answer(row: &CaseRow) -> Option<&str> {
    let accepted = if row.status == RunStatus::Success { row.answer.as_deref() } else { None };
    row.expected.as_deref().or(accepted)
}

pub(super) struct TestCase {
    /// Its file and its row.
    pub place: String,
    pub task: String,
    pub expected: String,
    pub at_ms: Option<u64>,
    pub system_prompt: Option<Arc<str>>,
    /// The number of earlier test cases with the same task. Each is asked by itself.
    pub repetition: usize,
}

/// Both lists begin with their oldest case, and no training case is newer than a test case.
pub(super) struct Split {
    pub training: Vec<CaseRow>,
    pub test: Vec<TestCase>,
    /// The rows that are too new for training, and have no right answer to test against.
    pub untestable: usize,
}

impl Split {
    /// Rows of one date keep their order. Those without a date count as the oldest.
    pub fn new(mut rows: Vec<CaseRow>, wanted: Option<usize>) -> ApiResult<Self> {
        rows.sort_by_key(|row| row.at_ms);
        let testable: Vec<usize> = (0..rows.len()).filter(|&at| right_answer(&rows[at]).is_some()).collect();
        let size = wanted.unwrap_or((testable.len() / DEFAULT_TEST_DIVISOR).min(MAX_DEFAULT_TEST));
        if size == 0 || size >= testable.len() {
            let remedy = match wanted {
                Some(_) => "lower --test, so that some are left to learn from",
                None => "a backtest needs dozens, and better hundreds",
            };
            let cases = count(testable.len(), "case");
            return Err(ApiError::bad_request(format!("found only {cases} with a right answer: {remedy}")));
        }
        let newest = rows.split_off(testable[testable.len() - size]);
        let untestable = newest.len() - size;
        let mut seen: BTreeMap<String, usize> = BTreeMap::new();
        let mut test = Vec::new();
        for row in newest {
            let Some(expected) = right_answer(&row).map(str::to_owned) else { continue };
            let repetition = *seen.entry(row.task.clone()).and_modify(|earlier| *earlier += 1).or_default();
            let CaseRow { place, task, at_ms, system_prompt, .. } = row;
            test.push(TestCase { place, task, expected, at_ms, system_prompt, repetition });
        }
        Ok(Self { training: rows, test, untestable })
    }

    /// The right answers of the training cases, each with its count. The commonest is first.
    pub fn training_answers(&self) -> Vec<(&str, usize)> {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for answer in self.training.iter().filter_map(right_answer) {
            *counts.entry(answer.trim()).or_default() += 1;
        }
        let mut answers: Vec<_> = counts.into_iter().collect();
        answers.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        answers
    }

    pub fn describe(&self) -> String {
        format!(
            "Learning from {}{}, and testing on the newest {}{}.",
            count(self.training.len(), "case"),
            period(self.training.iter().filter_map(|row| row.at_ms)),
            self.test.len(),
            period(self.test.iter().filter_map(|case| case.at_ms)),
        )
    }
}

/// The first and the last day of ascending times, in brackets. Empty without any.
fn period(mut times_ms: impl DoubleEndedIterator<Item = u64>) -> String {
    let Some(first) = times_ms.next() else { return String::new() };
    let last = times_ms.next_back().unwrap_or(first);
    let day = |ms: u64| TimeMs(ms).to_string().split('T').next().unwrap_or_default().to_owned();
    format!(" ({} to {})", day(first), day(last))
}

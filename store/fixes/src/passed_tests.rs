//! Finds the lines of an output that belong to tests which passed.
//!
//! A test's name may have any word, and a test may log the very error that it provokes. Neither says why a command
//! failed. A log counts only where the runner's own lines show whose it is, so other errors keep their tags.

mod line;

use std::borrow::Cow;
use std::collections::BTreeMap;

use self::line::{Line, Mark};

/// Stands for a line that is left out. The number of lines matters, because short outputs are read differently.
const BLANK: &str = ".";

/// Whether a line reports a test that has not failed, after any prefix of a task runner.
pub(crate) fn is_passed_test(line: &str) -> bool {
    Line::parse(line).mark.is_some_and(Mark::is_pass)
}

/// An output without the names and logs of the tests that passed. It must have no colours or carriage returns.
pub(crate) fn without_passed_tests(output: &str) -> Cow<'_, str> {
    if !regex!(r"(?i)pass|\bok\b|skip|ignored|expected failure| s = |[✓✔√✅]").is_match(output) {
        return Cow::Borrowed(output);
    }
    let lines: Vec<Line<'_>> = output.split('\n').map(Line::parse).collect();
    let mut kept: Vec<&str> = lines.iter().map(|line| line.text).collect();
    let report = Report::of(&lines);
    for block in blocks(&lines) {
        for at in report.passed_log(&block) {
            kept[*at] = BLANK;
        }
    }
    for (at, line) in lines.iter().enumerate() {
        if line.mark.is_some_and(|mark| mark.is_pass() || mark.only_names_test()) {
            kept[at] = BLANK;
        }
    }
    Cow::Owned(kept.join("\n"))
}

/// What one task printed between two lines of its test runner.
#[derive(Default)]
struct Block<'a> {
    /// `None` at the start of the output.
    opening: Option<Mark<'a>>,
    /// The positions of its lines.
    lines: Vec<usize>,
    /// `None` at the end of the output, which may have been cut off or be that of a crash.
    closing: Option<Mark<'a>>,
}

/// A task runner may interleave the lines of several tasks. Their prefixes tell them apart.
fn blocks<'a>(lines: &[Line<'a>]) -> Vec<Block<'a>> {
    let marked = lines.iter().filter(|line| line.mark.is_some());
    let mut open: BTreeMap<String, Block<'a>> = marked.map(|line| (line.task(), Block::default())).collect();
    let mut blocks = Vec::new();
    for (at, line) in lines.iter().enumerate() {
        let Some(mark) = line.mark else {
            let task = line.possible_tasks().into_iter().rfind(|task| open.contains_key(task));
            if let Some(block) = task.and_then(|task| open.get_mut(&task)) {
                block.lines.push(at);
            }
            continue;
        };
        let block = open.entry(line.task()).or_default();
        let opening = match (block.opening, mark) {
            // After its counts, Mocha repeats the number of each failure, with the error.
            (Some(Mark::TickedFailures | Mark::Failed(_)), Mark::MochaFailure) => Mark::Failed(line.text),
            _ => mark,
        };
        // The first line that such a test logs follows its name.
        let first_lines = if mark == Mark::Unfinished { vec![at] } else { Vec::new() };
        let next = Block { opening: Some(opening), lines: first_lines, closing: None };
        blocks.push(Block { closing: Some(mark), ..std::mem::replace(block, next) });
    }
    blocks.extend(open.into_values());
    blocks
}

/// What a whole output shows about its tests.
struct Report<'l, 'a> {
    lines: &'l [Line<'a>],
    /// Whether each test that Go has named passed every time.
    go_results: BTreeMap<&'a str, bool>,
    /// The lines in which Jest or Vitest name what failed.
    failures: Vec<&'a str>,
    /// False if a filter may have removed the lines that mark a failure.
    shows_failures: bool,
    /// Whether Mocha or Node has counted its tests. Other programs print ticks too, for steps that are no tests.
    has_ticked_tests: bool,
    /// Whether one of those tests failed.
    has_ticked_failure: bool,
}

impl<'l, 'a> Report<'l, 'a> {
    fn of(lines: &'l [Line<'a>]) -> Self {
        let mut report = Self {
            lines,
            go_results: BTreeMap::new(),
            failures: Vec::new(),
            shows_failures: false,
            has_ticked_tests: false,
            has_ticked_failure: false,
        };
        for mark in lines.iter().filter_map(|line| line.mark) {
            match mark {
                Mark::GoResult { name, has_passed } => *report.go_results.entry(name).or_insert(true) &= has_passed,
                Mark::Failed(line) => {
                    report.failures.push(line);
                    report.shows_failures = true;
                }
                Mark::NoFailures | Mark::BunUnhandled => report.shows_failures = true,
                Mark::TickedPasses => report.has_ticked_tests = true,
                Mark::TickedFailures => report.has_ticked_failure = true,
                _ => {}
            }
        }
        report
    }

    /// The lines of a block that a passing test logged.
    fn passed_log<'b>(&self, block: &'b Block<'a>) -> &'b [usize] {
        let Some(closing) = block.closing else { return &[] };
        let is_whole_block = match (block.opening, closing) {
            (Some(Mark::GoStart(name)), _) => self.go_results.get(name) == Some(&true),
            (Some(Mark::Start), Mark::Passed) | (Some(Mark::Unfinished), Mark::BarePass) => true,
            (Some(Mark::PassedLogs), _) => true,
            (Some(Mark::BunFile | Mark::BunPass), Mark::BunPass) => true,
            // For agents, Bun prints only the results of tests that fail.
            (Some(Mark::BunFile | Mark::BunPass), Mark::BunFile | Mark::BunUnhandled | Mark::Summary) => {
                self.shows_failures
            }
            (Some(Mark::Tick | Mark::MochaFailure), Mark::Tick) => self.has_ticked_tests,
            // An earlier command may have printed these lines, but a test's failure follows them.
            (None, Mark::Tick) => self.has_ticked_failure,
            (Some(Mark::VitestLog(test)), _) => return self.vitest_log(block, test),
            (Some(Mark::PassedFile), _) => self.content(block).next() == Some("● Console"),
            _ => false,
        };
        if is_whole_block {
            &block.lines
        } else if closing == Mark::PassedFile {
            self.jest_log(block)
        } else {
            &[]
        }
    }

    /// Vitest names the test above each log, and ends the log with an empty line.
    fn vitest_log<'b>(&self, block: &'b Block<'a>, test: &str) -> &'b [usize] {
        if !self.shows_failures || self.failures.iter().any(|line| line.contains(test)) {
            return &[];
        }
        &block.lines[..self.content(block).take_while(|text| !text.is_empty()).count()]
    }

    /// In its verbose mode, Jest prints a file's logs before the file's result.
    fn jest_log<'b>(&self, block: &'b Block<'a>) -> &'b [usize] {
        let start = self.content(block).position(|text| regex!(r"^console\.\w+$").is_match(text));
        start.map_or(&[], |start| &block.lines[start..])
    }

    /// The lines of a block without their prefixes.
    fn content(&self, block: &Block<'a>) -> impl Iterator<Item = &'a str> {
        block.lines.iter().map(|at| self.lines[*at].content())
    }
}

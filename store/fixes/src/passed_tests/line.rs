//! Reads one line of a test runner, behind the prefixes that task runners, containers and CI logs add.

use crate::text::{MAX_LINE_CHARS, head};

/// The most prefixes that are removed from a line.
const MAX_PREFIXES: usize = 6;

/// What a test runner says with a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mark<'a> {
    /// A test passed or was skipped.
    Passed,
    /// The same, as a tick before the name.
    Tick,
    /// The same, as a word on a line of its own after the test's log.
    BarePass,
    BunPass,
    /// All tests of a file passed.
    PassedFile,
    GoResult {
        name: &'a str,
        has_passed: bool,
    },
    /// A test or a file failed. It has the line, which may name the test.
    Failed(&'a str),
    /// Mocha gives only the number of a failure here, and its error at the end.
    MochaFailure,
    /// The name of a test whose log and result follow.
    Start,
    GoStart(&'a str),
    /// The same, but the log starts on this line.
    Unfinished,
    /// The heading of a log, with the file and the name of its test.
    VitestLog(&'a str),
    /// The heading above the logs of all tests that passed.
    PassedLogs,
    BunFile,
    /// The heading of an error that belongs to no test.
    BunUnhandled,
    /// The count of passes, as Mocha and Node word it.
    TickedPasses,
    /// Their count of failures, if it is not zero.
    TickedFailures,
    /// A count that shows that no test failed.
    NoFailures,
    /// Any other count, or the heading of another section.
    Summary,
}

pub(super) struct Line<'a> {
    pub text: &'a str,
    pub mark: Option<Mark<'a>>,
    /// The ends of its prefixes, after a 0. In a line without a mark, the last ones may be part of a message.
    prefix_ends: Vec<usize>,
}

impl<'a> Line<'a> {
    pub fn parse(text: &'a str) -> Self {
        let start = head(text, MAX_LINE_CHARS);
        let mut prefix_ends = vec![0];
        let mut end = 0;
        loop {
            let rest = &start[end..];
            if let Some(mark) = Mark::at_start(rest.trim()) {
                return Self { text, mark: Some(mark), prefix_ends };
            }
            match prefix(rest) {
                Some(prefix) if prefix_ends.len() <= MAX_PREFIXES => end += prefix.len(),
                _ => break,
            }
            prefix_ends.push(end);
        }
        Self { text, mark: Mark::at_end(start.trim_end()), prefix_ends }
    }

    /// The line without its prefixes.
    pub fn content(&self) -> &'a str {
        self.text[self.prefix_end()..].trim()
    }

    /// Identifies the task that printed a line which has a mark.
    pub fn task(&self) -> String {
        task_in(&self.text[..self.prefix_end()])
    }

    /// The tasks that may have printed a line without a mark, the longest last.
    pub fn possible_tasks(&self) -> Vec<String> {
        self.prefix_ends.iter().map(|end| task_in(&self.text[..*end])).collect()
    }

    fn prefix_end(&self) -> usize {
        self.prefix_ends.last().copied().unwrap_or_default()
    }
}

/// Only the letters count, because a prefix may have the time.
fn task_in(prefix: &str) -> String {
    prefix.chars().filter(|c| c.is_alphabetic()).collect()
}

/// The first prefix of a line: `[web]`, `web:test:`, `web test:`, `web-1 |`, a time, a number, or a column of a log.
fn prefix(line: &str) -> Option<&str> {
    let found =
        regex!(r"^\s*(\[[^\]]*\]:?|[^\p{L}\s●]+|\S*[0-9]:[0-9]{2}\S*|\S*[:|│]|\S+ +\S*[:|│])(\s+|$)", r"|^[^\t]+\t",)
            .find(line)?;
    // What follows such a label is an error's message, which may quote a test's line.
    let is_label = regex!(
        r"(?i)(^|[\s\[])[\w.]*(error|exception|fatal|panic|fail|failed|expected|received|actual)(\[\w+\])?:(\s|$)"
    );
    Some(found.as_str()).filter(|prefix| !is_label.is_match(prefix))
}

impl<'a> Mark<'a> {
    pub fn is_pass(self) -> bool {
        match self {
            Self::Passed | Self::Tick | Self::BarePass | Self::BunPass | Self::PassedFile => true,
            Self::GoResult { has_passed, .. } => has_passed,
            _ => false,
        }
    }

    /// Whether the line has a name and no result, so that it states no error even if its test fails.
    pub fn only_names_test(self) -> bool {
        matches!(self, Self::Start | Self::GoStart(_) | Self::VitestLog(_) | Self::BunFile)
    }

    /// The mark that a line starts with.
    fn at_start(line: &'a str) -> Option<Self> {
        if let Some(found) = regex!(r"^--- (PASS|SKIP|FAIL): (\S+)").captures(line) {
            let (_, [result, name]) = found.extract();
            return Some(Self::GoResult { name, has_passed: result != "FAIL" });
        }
        let named = regex!(r"^=== (?:RUN|CONT|NAME|PAUSE) +(\S+)$|^std(?:out|err) \| (\S+ > .+)").captures(line);
        if let Some(found) = named {
            let go = found.get(1).map(|name| Self::GoStart(name.as_str()));
            return go.or_else(|| found.get(2).map(|test| Self::VitestLog(test.as_str())));
        }
        let rows = [
            (regex!(r"^([0-9]+ passing\b|ℹ pass [0-9]+$)"), Self::TickedPasses),
            (regex!(r"^([1-9][0-9]* failing$|ℹ fail [1-9])"), Self::TickedFailures),
            (regex!(r"^(0 fail$|Tests +[0-9]+ passed\b)"), Self::NoFailures),
            (regex!(r"^=+ PASSES =+$|^successes:$"), Self::PassedLogs),
            (
                regex!(
                    r"^([✓✔√✅] )?[0-9]+ (tests? )?pass(ed)?\b|^(Test Suites|test result|failures):|^Test Files ",
                    r"|^=+ .+ =+$",
                ),
                Self::Summary,
            ),
            (regex!(r"^\((pass|skip|todo)\) "), Self::BunPass),
            (regex!(r"^\S+[._](test|spec)\.[cm]?[jt]sx?:$"), Self::BunFile),
            (regex!(r"^# Unhandled error between tests"), Self::BunUnhandled),
            (regex!(r"^[✓✔√✅]\x{FE0F}? [^✗✖✘✕❌]+$"), Self::Tick),
            (regex!(r"^PASS +(\S+ )?\S+\.[cm]?[jt]sx?\b"), Self::PassedFile),
            (regex!(r"^(ok|PASSED)( +\[ *[0-9]+%\])?$"), Self::BarePass),
            (
                regex!(
                    // TAP, Go's packages, nextest, Automake, pytest's summary, GoogleTest, .NET, and skipped tests.
                    r"^(ok [0-9]+\b|ok +\t|(PASS|SKIP|XFAIL):? +[^0-9\s]|(PASSED|SKIPPED) \S|\[ +(OK|SKIPPED) +\] ",
                    r"|(Passed|Skipped) .* \[[^\]]*s\]$|[○↓﹣] |Test [Cc]ase .* passed \(",
                    // CTest, Go's JSON, Maven.
                    r#"|Test +#[0-9]+: .*\. +Passed |\{.*"Action":"(pass|skip|run)""#,
                    r"|Tests run: [0-9]+, Failures: 0, Errors: 0\b",
                    // pytest.
                    r"|\S+::\S+?(\[.*\])? (PASSED|SKIPPED|XFAIL)\b)",
                ),
                Self::Passed,
            ),
            (regex!(r"^(\[ RUN +\] |Test [Cc]ase .* started\b|# Subtest: |test\w* \([\w.]+\)$)"), Self::Start),
            (regex!(r"^[0-9]+\) "), Self::MochaFailure),
            (
                regex!(r"^(\(fail\) |[✗✖✘✕×❌] |● [^C]|● C.* › |not ok\b|\[ +FAILED +\]|FAIL(ED)?\b|ERROR$)"),
                Self::Failed(line),
            ),
        ];
        if let Some((_, mark)) = rows.iter().find(|(pattern, _)| pattern.is_match(line)) {
            return Some(*mark);
        }
        let starts_test = regex!(r"^(test \S+ .*\.\.\.|test\w* \([\w.]+\) \.\.\.|\S+\.py::\S+)( |$)").is_match(line);
        starts_test.then(|| Self::at_end(line).unwrap_or(Self::Unfinished))
    }

    /// The result that follows a test's name, as in Cargo, unittest, Deno, Gradle, JUnit, Minitest and pre-commit.
    fn at_end(line: &str) -> Option<Self> {
        let passed = regex!(
            r" \.\.\. (ok( [(<][0-9.]+ ?\w*s[)>])?|ignored(, .*)?|skipped( ['\x22].*)?|expected failure)$",
            r"| > .* (PASSED|SKIPPED)$|\(\) (✔|\[OK\])$| = [0-9.]+ s = [.S]$|\.{3}(Passed|Skipped)$",
        );
        passed.is_match(line).then_some(Self::Passed)
    }
}

//! From a judge's list of failing tests: what a change like this one has to be checked against.

use super::{distinct, listed};
use crate::learn::draft::Advice;
use crate::run::Run;
use folklore_protocol::LessonKind;

/// Starts each line of an outcome's reason that names a test. It is stored with runs, so never reword it.
const PREFIX: &str = "failing test: ";
const MAX_NAMED: usize = 20;

/// An outcome's reason that names failing tests in the form that extraction recognises. `None` if there are none.
pub fn failing_tests_reason<'a>(tests: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let mut tests = tests.into_iter().filter(|test| !test.trim().is_empty()).fuse();
    let mut lines: Vec<_> = tests.by_ref().take(MAX_NAMED).map(|test| format!("{PREFIX}{test}")).collect();
    lines.extend(Some(tests.count()).filter(|more| *more > 0).map(|more| format!("and {more} more")));
    (!lines.is_empty()).then(|| lines.join("\n"))
}

pub(super) fn advice(run: &Run) -> Option<Advice> {
    let tests = run.outcome.reason.as_ref()?.lines().filter_map(|line| line.strip_prefix(PREFIX));
    let tests = distinct(tests.filter(|test| !test.contains('`')));
    let first = tests.first()?;
    // Without a file that other tasks change too, the tests are only this task's answer key.
    let activity = format!("changing `{}`", changed_file(run)?);
    Some(Advice {
        kind: LessonKind::Pitfall,
        title: format!("When {activity}, cover the case in {}", first.rsplit("::").next().unwrap_or(first)),
        condition: format!("When {activity}."),
        lines: vec![format!(
            "When {activity}, check the behaviour tested by {} before finishing. An earlier attempt failed there.",
            listed(&tests, ", ")
        )],
        evidence: vec![format!("`{first}` [judge]")],
        tags: Vec::new(),
    })
}

/// The first existing file in the final diff that the agent also named in an action.
fn changed_file(run: &Run) -> Option<&str> {
    let diff = run.steps.iter().rev().map(|step| &step.observation).find(|output| output.contains("\n--- a/"))?;
    let files = distinct(diff.lines().filter_map(|line| line.strip_prefix("--- a/")));
    files.into_iter().find(|file| run.steps.iter().any(|step| step.action.contains(file)))
}

//! A reference solution, and pitfalls that cite calls.

use super::listed;
use super::trace::{Call, Trace};
use crate::learn::draft::Advice;
use crate::learn::verdict::{Comparison, compare, compare_with};
use crate::run::{MAX_EXPECTED, Run};
use folklore_protocol::LessonKind;

/// The calls that solve a task, and how a failed run differs from them.
pub(super) struct Reference<'a> {
    /// Indexed as in `comparison`.
    pub calls: Vec<Option<Call<'a>>>,
    pub comparison: Comparison,
}

impl<'a> Reference<'a> {
    pub(super) fn of_judge(run: &'a Run) -> Option<Self> {
        let expected = run.outcome.expected.as_ref()?.iter().enumerate();
        let calls = expected.map(|(at, action)| Call::parse(at, action, "[judge]")).collect();
        Some(Self { calls, comparison: compare(run)? })
    }

    pub(super) fn of_success(ok: &Trace<'a>, failed: &Run) -> Self {
        let writes = || ok.writes().take(MAX_EXPECTED);
        let comparison = compare_with(&failed.steps, writes().map(|call| call.action));
        Self { calls: writes().cloned().map(Some).collect(), comparison }
    }

    /// Changes that the failed run did not make.
    pub(super) fn missing(&self) -> impl Iterator<Item = &Call<'a>> {
        self.comparison.missing.iter().filter_map(|&at| self.calls.get(at)?.as_ref())
    }

    pub(super) fn calls_of(&self, tool: &str) -> impl Iterator<Item = &Call<'a>> {
        self.calls.iter().flatten().filter(move |call| call.tool == tool)
    }
}

/// A pitfall about the first of `calls`; all of them are its evidence.
pub(super) fn pitfall(title: String, line: String, calls: &[&Call<'_>]) -> Advice {
    Advice {
        kind: LessonKind::Pitfall,
        title,
        condition: format!("About to call {}.", listed(calls.first().map(|call| call.tool), "")),
        lines: vec![line],
        evidence: calls.iter().map(|call| call.citation.clone()).collect(),
        tags: calls.iter().map(|call| call.tool.to_owned()).collect(),
    }
}

//! Finds the calls of a model among a trace's spans, where several spans may report one call.
//!
//! An agent's span adds up its children, a framework's span wraps a provider's, and two instrumentations may each
//! report a call without knowing of the other. The innermost report counts.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{ModelCall, UsageByModel};

/// Bounds the size of a stored trace.
const MAX_SPANS: usize = 16_384;
/// Ends the search in a trace whose parents form a cycle.
const MAX_DEPTH: usize = 256;

/// A span that may be a call of a model. Its texts are hashed.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct CallSpan {
    /// Unique among all traces.
    pub id: u64,
    pub name: u64,
    pub response: Option<u64>,
    /// Nanoseconds since 1970, or 0 if they are not known.
    pub start: u64,
    pub end: u64,
    /// Estimated if the span reports none.
    pub tokens: UsageByModel,
    /// See [`ModelCall::is_total`].
    pub is_total: bool,
}

impl CallSpan {
    pub fn to_call(&self, after_step: usize) -> ModelCall {
        let has_times = self.start > 0;
        ModelCall {
            id: Some(self.id),
            after_step: after_step.try_into().unwrap_or(u32::MAX),
            began_ms: has_times.then_some(self.start / 1_000_000),
            duration_ms: (has_times && self.end >= self.start).then(|| self.end / 1_000_000 - self.start / 1_000_000),
            tokens: self.tokens.clone(),
            is_total: self.is_total,
        }
    }

    /// Whether `inner`, which began no earlier, is another instrumentation's report of this call.
    fn is_repeated_by(&self, inner: &Self) -> bool {
        let counts = |span: &Self| (span.tokens.sum.input_tokens, span.tokens.sum.output_tokens);
        let has_other_response = self.response.zip(inner.response).is_some_and(|(own, other)| own != other);
        inner.end <= self.end && self.name != inner.name && counts(self) == counts(inner) && !has_other_response
    }
}

/// By the key of each span.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct CallSpans(BTreeMap<u64, CallSpan>);

impl CallSpans {
    /// A span may come again, and its log records have its key.
    pub fn add(&mut self, key: u64, span: CallSpan) {
        if let Some(known) = self.0.get_mut(&key) {
            let rank = |span: &CallSpan| (!span.tokens.sum.estimated, span.tokens.total());
            let tokens = if rank(&span) > rank(known) { &span.tokens } else { &known.tokens }.clone();
            if span.end.saturating_sub(span.start) > known.end.saturating_sub(known.start) {
                *known = span;
            }
            known.tokens = tokens;
        } else if self.0.len() < MAX_SPANS {
            self.0.insert(key, span);
        }
    }

    pub fn merge(&mut self, other: Self) {
        other.0.into_iter().for_each(|(key, span)| self.add(key, span));
    }

    /// Each call once, by its start. `tools` are the spans of tools, and `excluded` those that are not the agent's.
    pub fn distinct(
        &self,
        parents: &BTreeMap<u64, u64>,
        tools: &BTreeSet<u64>,
        excluded: &BTreeSet<u64>,
    ) -> Vec<CallSpan> {
        let mut spans = self.0.clone();
        spans.retain(|key, _| !excluded.contains(key));
        let mut inner_spans: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
        for key in spans.keys() {
            for outer in self.enclosing(*key, parents, tools) {
                inner_spans.entry(outer).or_default().push(*key);
            }
        }
        let mut outer_spans: Vec<_> =
            inner_spans.into_iter().filter_map(|(key, inner)| Some((spans.remove(&key)?, inner))).collect();
        outer_spans.sort_by_key(|(_, inner)| inner.len());
        for (outer, inner) in outer_spans {
            if !outer.tokens.sum.estimated {
                pass_down(outer.tokens, &inner, &mut spans);
            }
        }
        without_repeats(spans.into_values().collect())
    }

    /// The spans whose counts include this one's. A call does not include the calls of a tool that runs meanwhile.
    fn enclosing(&self, key: u64, parents: &BTreeMap<u64, u64>, tools: &BTreeSet<u64>) -> Vec<u64> {
        let ancestors = std::iter::successors(parents.get(&key), |child| parents.get(*child));
        let mut is_in_tool = false;
        let mut found = Vec::new();
        for ancestor in ancestors.take_while(|ancestor| **ancestor != key).take(MAX_DEPTH) {
            is_in_tool |= tools.contains(ancestor);
            if self.0.get(ancestor).is_some_and(|span| span.is_total || !is_in_tool) {
                found.push(*ancestor);
            }
        }
        found
    }
}

/// If none of the `inner` calls has a report, the last one takes the counts of the span around them.
fn pass_down(mut tokens: UsageByModel, inner: &[u64], spans: &mut BTreeMap<u64, CallSpan>) {
    let mut calls: Vec<_> = inner.iter().filter_map(|key| Some((*key, spans.get(key)?.clone()))).collect();
    if calls.iter().any(|(_, call)| !call.tokens.sum.estimated) {
        return;
    }
    calls.sort_by_key(|(_, call)| call.start);
    for (key, call) in calls.into_iter().rev() {
        let served_by = call.tokens.parts().next().map(|(served_by, _)| served_by).unwrap_or_default();
        let tokens = std::mem::take(&mut tokens).filled_in(served_by);
        spans.insert(key, CallSpan { tokens, ..call });
    }
}

fn without_repeats(mut spans: Vec<CallSpan>) -> Vec<CallSpan> {
    spans.sort_by_key(|span| (span.start, std::cmp::Reverse(span.end)));
    let mut distinct = Vec::new();
    for (at, span) in spans.iter().enumerate() {
        let mut overlapping = spans[at + 1..].iter().take_while(|later| later.start < span.end).take(MAX_DEPTH);
        // A total also covers calls whose link to it is missing.
        if !overlapping.any(|later| span.is_repeated_by(later) || (span.is_total && !later.is_total)) {
            distinct.push(span.clone());
        }
    }
    distinct
}

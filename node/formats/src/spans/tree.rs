//! Which spans of a trace are an evaluator's. A span ends after its children, so a later batch may decide that.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{span::Span, turn::Key};

/// Bounds the size of a stored trace. Further spans count as the agent's.
const MAX_LINKS: usize = 16_384;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct SpanTree {
    parents: BTreeMap<Key, Key>,
    evaluators: BTreeSet<Key>,
}

impl SpanTree {
    pub(super) fn add(&mut self, span: &Span) {
        if let Some(link) = span.link() {
            self.link(link);
        }
        if span.is_evaluator() {
            self.evaluators.extend(span.key());
        }
    }

    pub(super) fn link(&mut self, (child, parent): (Key, Key)) {
        if self.parents.len() < MAX_LINKS {
            self.parents.insert(child, parent);
        }
    }

    pub(super) fn parents(&self) -> &BTreeMap<Key, Key> {
        &self.parents
    }

    pub(super) fn merge(&mut self, other: Self) {
        other.parents.into_iter().for_each(|link| self.link(link));
        self.evaluators.extend(other.evaluators);
    }

    /// The evaluators' spans, and all that are below them.
    pub(super) fn evaluator_spans(&self) -> BTreeSet<Key> {
        self.with_descendants(self.evaluators.clone())
    }

    pub(super) fn with_descendants(&self, mut found: BTreeSet<Key>) -> BTreeSet<Key> {
        if found.is_empty() {
            return found;
        }
        let mut children: BTreeMap<Key, Vec<Key>> = BTreeMap::new();
        for (child, parent) in &self.parents {
            children.entry(*parent).or_default().push(*child);
        }
        let mut pending: Vec<Key> = found.iter().copied().collect();
        while let Some(span) = pending.pop() {
            found.insert(span);
            pending.extend(children.remove(&span).unwrap_or_default());
        }
        found
    }
}

//! What the [index of ended runs](super::ended_runs) keeps of a run's precedents: numbers, and no text.

use serde::{Deserialize, Serialize};

use crate::precedents::{CountedAnswer, Label, Precedent, Provenance};

/// These bound a row of the index.
const MAX_PRECEDENTS: usize = 4;
const MAX_COUNTS: usize = 4;

/// One answer of a precedent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct GivenCount {
    /// See [`Label::key`].
    pub label: u64,
    pub count: usize,
    /// The short ids of its latest cases.
    cases: Vec<u64>,
}

impl GivenCount {
    /// The first counts of each of the first precedents.
    pub fn of_all(precedents: &[Precedent]) -> Vec<Vec<Self>> {
        let counts = |precedent: &Precedent| precedent.answers.iter().take(MAX_COUNTS).map(Self::of).collect();
        precedents.iter().take(MAX_PRECEDENTS).map(counts).collect()
    }

    fn of(answer: &CountedAnswer) -> Self {
        let cases = answer.cases.iter().filter_map(|id| u64::from_str_radix(id, 16).ok()).collect();
        Self { label: label_key(answer), count: answer.count, cases }
    }

    pub fn short_ids(&self) -> Vec<String> {
        self.cases.iter().map(|id| format!("{id:016x}")).collect()
    }
}

pub(crate) fn label_key(CountedAnswer { field, answer, .. }: &CountedAnswer) -> u64 {
    Label { field: field.clone(), value: answer.clone(), provenance: Provenance::Chosen }.key()
}

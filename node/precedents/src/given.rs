//! Reduces the precedents that a run was given to the numbers that outlast it.

use folklore_stats::GivenCount;

use super::{
    labels::{Label, Provenance},
    line::{CountedAnswer, Precedent},
};

/// These bound a row of the index of ended runs.
const MAX_PRECEDENTS: usize = 4;
const MAX_COUNTS: usize = 4;

/// The first counts of each of the first precedents.
pub fn given_counts(precedents: &[Precedent]) -> Vec<Vec<GivenCount>> {
    let counts = |precedent: &Precedent| precedent.answers.iter().take(MAX_COUNTS).map(given_count).collect();
    precedents.iter().take(MAX_PRECEDENTS).map(counts).collect()
}

fn given_count(answer: &CountedAnswer) -> GivenCount {
    let cases = answer.cases.iter().filter_map(|id| u64::from_str_radix(id, 16).ok()).collect();
    GivenCount { label: label_key(answer), count: answer.count, cases }
}

pub fn label_key(CountedAnswer { field, answer, .. }: &CountedAnswer) -> u64 {
    Label { field: field.clone(), value: answer.clone(), provenance: Provenance::Chosen }.key()
}

//! What the [index of ended runs](crate::ended_runs) keeps of a run's precedents: numbers, and no text.

use serde::{Deserialize, Serialize};

/// One answer of a precedent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct GivenCount {
    /// The hash of its field and its value.
    pub label: u64,
    pub count: usize,
    /// The short ids of its latest cases.
    pub cases: Vec<u64>,
}

impl GivenCount {
    pub fn short_ids(&self) -> Vec<String> {
        self.cases.iter().map(|id| format!("{id:016x}")).collect()
    }
}

//! How often each lesson was given to an agent, in bounded space.

use std::collections::BTreeMap;

use folklore_api::short_id;
use serde::{Deserialize, Serialize};

const MAX_LESSONS: usize = 4_096;

/// By short lesson id.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct GivenCounts(BTreeMap<String, u32>);

impl GivenCounts {
    /// Counts a lesson. If the table is full, the quarter of the lessons with the lowest counts is dropped first.
    pub fn add(&mut self, id: &str) {
        if self.0.len() >= MAX_LESSONS && self.get(id) == 0 {
            let mut counts = Vec::from_iter(std::mem::take(&mut self.0));
            counts.sort_by_key(|(_, count)| *count);
            self.0 = counts.into_iter().skip(MAX_LESSONS / 4).collect();
        }
        let count = self.0.entry(short_id(id).to_owned()).or_default();
        *count = count.saturating_add(1);
    }

    pub fn get(&self, id: &str) -> u64 {
        self.0.get(short_id(id)).copied().map_or(0, u64::from)
    }
}

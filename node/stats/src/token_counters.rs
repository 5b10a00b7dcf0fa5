//! Each model's tokens since the daemon's start, for metrics' counters.

use std::collections::BTreeMap;

use folklore_formats::usage::{TokenUsage, UsageByModel};
use parking_lot::Mutex;

use super::billing::{BilledModel, KindCounts, by_kind, by_model};

/// Further models are counted together, which bounds the labels.
const MAX_MODELS: usize = 64;
const OTHER_MODELS: &str = "(others)";

#[derive(Default)]
pub(crate) struct TokenCounters(Mutex<BTreeMap<BilledModel, Counter>>);

#[derive(Default)]
struct Counter {
    tokens: TokenUsage,
    /// A late report may be lower than the estimate that it replaces, but a counter that falls is read as a restart.
    highest_shown: KindCounts,
}

impl TokenCounters {
    /// Counts `usage` in place of what was `counted` for the same calls.
    pub fn replace(&self, counted: Option<&UsageByModel>, usage: &UsageByModel) {
        let mut counters = self.0.lock();
        for (model, tokens) in by_model(usage) {
            counter_of(&mut counters, model).tokens += tokens;
        }
        for (model, tokens) in counted.into_iter().flat_map(by_model) {
            counter_of(&mut counters, model).tokens -= tokens;
        }
    }

    /// By model. No count is lower than at an earlier call.
    pub fn read(&self) -> Vec<(BilledModel, KindCounts)> {
        let mut counts = Vec::new();
        for (model, Counter { tokens, highest_shown }) in self.0.lock().iter_mut() {
            for (shown, count) in highest_shown.iter_mut().zip(by_kind(tokens)) {
                *shown = count.max(*shown);
            }
            counts.push((model.clone(), *highest_shown));
        }
        counts
    }
}

fn counter_of(counters: &mut BTreeMap<BilledModel, Counter>, model: BilledModel) -> &mut Counter {
    let has_room = counters.len() < MAX_MODELS || counters.contains_key(&model);
    counters.entry(if has_room { model } else { BilledModel { model: OTHER_MODELS.into(), tier: None } }).or_default()
}

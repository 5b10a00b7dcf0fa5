//! Collects the counts of a response that arrives in events.

use serde_json::{Map, Value};

use super::{Tier, UsageByModel, by_model::model_of};

/// The fields under which a stream's events hold a response. Groq has one of its own.
const WRAPPERS: [&str; 4] = ["message", "response", "interaction", "x_groq"];
/// No report has as many fields, so this only bounds a stream that invents them.
const MAX_REPORT_FIELDS: usize = 64;
/// A report, its details, and theirs.
const MAX_DEPTH: u8 = 3;

/// Every API's counts are cumulative, so a later one replaces an earlier one. A null or a zero only fills its field.
#[derive(Debug, Default)]
pub struct UsageReader {
    report: Value,
    model: String,
    /// The latest that was stated, because a stream may begin with the tier that was only asked for.
    tier: Tier,
    usage: Option<UsageByModel>,
}

impl UsageReader {
    /// Reads a whole response, or one event of a stream.
    pub fn read(&mut self, event: &Value) {
        // Without `alt=sse`, Gemini's stream is one list of chunks.
        if let Some(chunks) = event.as_array() {
            return chunks.iter().filter(|chunk| chunk.is_object()).for_each(|chunk| self.read(chunk));
        }
        for response in WRAPPERS.iter().filter_map(|name| event.get(name)).chain([event]) {
            if self.model.is_empty() {
                model_of(response).clone_into(&mut self.model);
            }
            match Tier::of(response) {
                Tier::Unstated => {}
                stated => self.tier = stated,
            }
            UsageByModel::reports_in(response).for_each(|report| self.add(report));
        }
    }

    /// What has been reported so far.
    pub fn usage(&self) -> Option<&UsageByModel> {
        self.usage.as_ref()
    }

    fn add(&mut self, report: &Value) {
        // A router may learn only at the end that all of the input came from the cache. That zero is a count.
        let cached = |report: &Value| report["cache_read_input_tokens"].as_u64().unwrap_or(0);
        let is_all_cached = report["input_tokens"] == 0 && cached(report) > cached(&self.report);
        merge(&mut self.report, report, MAX_DEPTH);
        if is_all_cached {
            self.report["input_tokens"] = 0.into();
        }
        self.usage = UsageByModel::of_report(&self.report).map(|usage| usage.or_model(&self.model).or_tier(&self.tier));
    }
}

fn merge(known: &mut Value, later: &Value, depth: u8) {
    match (known, later) {
        (Value::Object(known), Value::Object(later)) if depth > 0 => merge_fields(known, later, depth - 1),
        (known, later) if known.is_null() || !is_filler(later) => known.clone_from(later),
        _ => {}
    }
}

fn merge_fields(known: &mut Map<String, Value>, later: &Map<String, Value>, depth: u8) {
    for (name, value) in later {
        if let Some(field) = known.get_mut(name) {
            merge(field, value, depth);
        } else if known.len() < MAX_REPORT_FIELDS {
            known.insert(name.clone(), value.clone());
        }
    }
}

fn is_filler(value: &Value) -> bool {
    value.is_null() || *value == 0 || value.as_array().is_some_and(Vec::is_empty)
}

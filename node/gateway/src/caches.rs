//! Remembers which of Gemini's context caches hold tools.
//!
//! A request that names a cache may not repeat its tools, so an agent's first call looks like a question about a cached
//! document. A cache with tools has a receipt: from its creation, or else from the first request with a result.

use folklore_events::Receipt;
use serde::Deserialize;
use serde_json::{Value, value::RawValue};

use super::{keys::Keys, labels::Labels, tools::Tools, tracker::Tracker};

/// The caches with tools that a gateway remembers, so that their requests need no search.
const MAX_KNOWN: usize = 4_096;

/// The request that creates a cache.
#[derive(Deserialize)]
struct NewCache<'a> {
    #[serde(borrow)]
    tools: Option<&'a RawValue>,
    #[serde(default, alias = "toolConfig")]
    tool_config: Value,
}

/// Whether a request creates a cache that offers tools.
pub(crate) fn offers_tools(request: &[u8]) -> bool {
    serde_json::from_slice(request).is_ok_and(|it: NewCache<'_>| Tools::new(it.tools, &it.tool_config).are_offered())
}

impl Tracker {
    /// Notes that the cache which `response` describes has tools.
    pub async fn note_cache(&self, labels: &Labels, response: &str) {
        let cache: Value = serde_json::from_str(response).unwrap_or_default();
        let Some(name) = cache["name"].as_str() else { return };
        self.remember_cache(Keys(labels).cache(name));
        let receipt = Receipt { has_tools: true, ..Receipt::default() };
        let saving = self.receipts.save(vec![Keys(labels).cache(name)], receipt);
        // The write goes on after the deadline.
        let _ = tokio::time::timeout_at(self.recorder.deadline(), saving).await;
    }

    pub async fn cache_has_tools(&self, labels: &Labels, name: &str) -> bool {
        let key = Keys(labels).cache(name);
        if self.caches_with_tools.lock().contains(&key) {
            return true;
        }
        let has_tools = matches!(self.receipts.find(vec![key], self.recorder.deadline()).await, Ok(Some(_)));
        if has_tools {
            self.remember_cache(key);
        }
        has_tools
    }

    fn remember_cache(&self, key: u64) {
        let mut known = self.caches_with_tools.lock();
        if known.len() >= MAX_KNOWN {
            known.clear();
        }
        known.insert(key);
    }
}

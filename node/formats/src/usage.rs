//! Reads the token counts that model providers and agent frameworks report.
//!
//! They disagree on whether the input includes the cached tokens, and whether the output includes reasoning. The names
//! of a report's fields tell which convention it follows.

mod nested;
mod run;

use std::ops::AddAssign;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub(crate) use self::nested::{CallSpan, CallSpans};
pub use self::run::{ModelCall, RunUsage, UsageTotal, call_id};

const BYTES_PER_TOKEN: u64 = 4;

/// The tokens of one or more calls of a model.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct TokenUsage {
    /// All tokens that the model read, whether or not they came from a cache.
    pub input_tokens: u64,
    /// The part of `input_tokens` that was read from the provider's cache.
    pub cached_input_tokens: u64,
    /// All tokens that the model wrote, with its reasoning.
    pub output_tokens: u64,
    /// Whether any of the calls had no report, so that its tokens were estimated at four bytes each.
    pub estimated: bool,
}

impl TokenUsage {
    /// Counts that a service has reported. The cached tokens are part of the input.
    pub fn reported(input_tokens: u64, cached_input_tokens: u64, output_tokens: u64) -> Self {
        let cached_input_tokens = cached_input_tokens.min(input_tokens);
        Self { input_tokens, cached_input_tokens, output_tokens, estimated: false }
    }

    /// Counts that are estimated from the lengths of the texts.
    pub fn estimate(input_bytes: u64, output_bytes: u64) -> Self {
        Self {
            input_tokens: input_bytes.div_ceil(BYTES_PER_TOKEN),
            cached_input_tokens: 0,
            output_tokens: output_bytes.div_ceil(BYTES_PER_TOKEN),
            estimated: true,
        }
    }

    /// Input and output together.
    pub fn total(&self) -> u64 {
        self.input_tokens.saturating_add(self.output_tokens)
    }

    /// The usage in a response, a message or an event of a stream.
    pub fn of_response(response: &Value) -> Option<Self> {
        Self::reports_in(response).find_map(Self::of_report)
    }

    /// The objects of a response that may hold its counts, the most trusted first.
    pub fn reports_in(response: &Value) -> impl Iterator<Item = &Value> {
        let names = ["usage", "usageMetadata", "usage_metadata", "timings"];
        let nested = names.into_iter().filter_map(|name| response.get(name));
        // Ollama's counts are fields of the response itself.
        let own = response.get("eval_count").map(|_| response);
        nested.chain(own).filter(|report| report.is_object())
    }

    /// Reads an object with counts, such as a response's `usage`. `None` if it has none.
    ///
    /// Servers that do not count send zeros, which no real call has.
    pub fn of_report(report: &Value) -> Option<Self> {
        let read = |convention: &Convention| {
            let input = first_count(report, convention.input);
            let output = first_count(report, convention.output);
            let mut usage = Self::reported(input.unwrap_or(0), 0, output.unwrap_or(0));
            let further_input = sum(report, convention.further_input);
            // Some frameworks have changed their convention between versions, which only their total shows.
            let is_whole = first_count(report, &TOTALS) == Some(usage.total()) && further_input <= usage.input_tokens;
            if !is_whole {
                usage += Self::reported(further_input, 0, sum(report, convention.further_output));
            }
            usage.cached_input_tokens = first_count(report, convention.cached).unwrap_or(0).min(usage.input_tokens);
            (input.or(output).is_some() && usage.total() > 0).then_some(usage)
        };
        CONVENTIONS.iter().find_map(read)
    }

    /// The usage in a span's attributes. `count` returns the first of some attributes that the span has.
    pub(crate) fn of_attributes(count: impl Fn(&[&str]) -> Option<u64>) -> Option<Self> {
        let [input, cache_read, cache_write, output] =
            [&SPAN_INPUT[..], &SPAN_CACHE_READ, &SPAN_CACHE_WRITE, &SPAN_OUTPUT].map(|names| count(names).unwrap_or(0));
        let cache = cache_read.saturating_add(cache_write);
        // The input should include the cache's tokens, but some instrumentations pass Anthropic's count on as it is.
        let input = if input < cache { input.saturating_add(cache) } else { input };
        let usage = Self::reported(input, cache_read, output);
        (usage.total() > 0).then_some(usage)
    }
}

impl AddAssign for TokenUsage {
    fn add_assign(&mut self, other: Self) {
        self.input_tokens = self.input_tokens.saturating_add(other.input_tokens);
        self.cached_input_tokens = self.cached_input_tokens.saturating_add(other.cached_input_tokens);
        self.output_tokens = self.output_tokens.saturating_add(other.output_tokens);
        self.estimated = self.estimated || other.estimated;
    }
}

/// Where one family of APIs puts its counts, as JSON pointers. Of alternative spellings, the first one present counts.
struct Convention {
    input: &'static [&'static str],
    /// Counts that `input` leaves out.
    further_input: &'static [&'static str],
    cached: &'static [&'static str],
    output: &'static [&'static str],
    /// Counts that `output` leaves out.
    further_output: &'static [&'static str],
}

// The attributes of GenAI, of its older forms and OpenLLMetry, of OpenInference, and of the Vercel AI SDK.
const SPAN_INPUT: [&str; 5] = [
    "gen_ai.usage.input_tokens",
    "gen_ai.usage.prompt_tokens",
    "llm.token_count.prompt",
    "ai.usage.inputTokens",
    "ai.usage.promptTokens",
];
const SPAN_CACHE_READ: [&str; 7] = [
    "gen_ai.usage.cache_read.input_tokens",
    "gen_ai.usage.cache_read_input_tokens",
    "gen_ai.usage.input_tokens.cached",
    "gen_ai.usage.details.cache_read_tokens",
    "llm.token_count.prompt_details.cache_read",
    "ai.usage.inputTokenDetails.cacheReadTokens",
    "ai.usage.cachedInputTokens",
];
const SPAN_CACHE_WRITE: [&str; 4] = [
    "gen_ai.usage.cache_write.input_tokens",
    "gen_ai.usage.cache_creation.input_tokens",
    "gen_ai.usage.cache_creation_input_tokens",
    "llm.token_count.prompt_details.cache_write",
];
const SPAN_OUTPUT: [&str; 5] = [
    "gen_ai.usage.output_tokens",
    "gen_ai.usage.completion_tokens",
    "llm.token_count.completion",
    "ai.usage.outputTokens",
    "ai.usage.completionTokens",
];

/// Input and output together.
const TOTALS: [&str; 2] = ["/total_tokens", "/total"];

const CONVENTIONS: &[Convention] = &[
    // Chat Completions. A router may add Anthropic's fields, but its `prompt_tokens` includes them.
    Convention {
        input: &["/prompt_tokens", "/promptTokens"],
        further_input: &[],
        cached: &[
            "/prompt_tokens_details/cached_tokens",
            "/prompt_cache_hit_tokens",
            "/cache_read_input_tokens",
            "/cached_tokens",
            "/cache_read_tokens",
        ],
        output: &["/completion_tokens", "/completionTokens"],
        further_output: &[],
    },
    // Anthropic's Messages, OpenAI's Responses, and the frameworks that follow the latter.
    Convention {
        input: &["/input_tokens"],
        further_input: &[
            "/cache_read_input_tokens",
            "/cache_creation_input_tokens",
            "/input_tokens_cache_read",
            "/input_tokens_cache_write",
        ],
        cached: &[
            "/cache_read_input_tokens",
            "/input_tokens_details/cached_tokens",
            "/input_tokens_details/0/cached_tokens",
            "/input_token_details/cache_read",
            "/cached_input_tokens",
            "/cache_read_tokens",
            "/input_tokens_cache_read",
            "/cached",
        ],
        output: &["/output_tokens"],
        further_output: &[],
    },
    // Gemini, as it is sent and as its Python library saves it.
    Convention {
        input: &["/promptTokenCount", "/prompt_token_count"],
        further_input: &["/toolUsePromptTokenCount", "/tool_use_prompt_token_count"],
        cached: &["/cachedContentTokenCount", "/cached_content_token_count"],
        output: &["/candidatesTokenCount", "/candidates_token_count"],
        further_output: &["/thoughtsTokenCount", "/thoughts_token_count"],
    },
    // Gemini's Interactions.
    Convention {
        input: &["/total_input_tokens"],
        further_input: &["/total_tool_use_tokens"],
        cached: &["/total_cached_tokens"],
        output: &["/total_output_tokens"],
        further_output: &["/total_thought_tokens"],
    },
    // Bedrock's Converse, and the Vercel AI SDK.
    Convention {
        input: &["/inputTokens"],
        further_input: &["/cacheReadInputTokens", "/cacheWriteInputTokens"],
        cached: &["/cacheReadInputTokens", "/inputTokenDetails/cacheReadTokens", "/cachedInputTokens"],
        output: &["/outputTokens"],
        further_output: &[],
    },
    // Ollama.
    Convention {
        input: &["/prompt_eval_count"],
        further_input: &[],
        cached: &["/prompt_eval_cached_count"],
        output: &["/eval_count"],
        further_output: &[],
    },
    // The `timings` of llama-server.
    Convention {
        input: &["/prompt_n"],
        further_input: &["/cache_n"],
        cached: &["/cache_n"],
        output: &["/predicted_n"],
        further_output: &[],
    },
    // Langfuse, opencode and pi count the cache apart. Gemini CLI's `cached` is a part of its input.
    Convention {
        input: &["/input"],
        further_input: &[
            "/input_cached_tokens",
            "/input_cache_read",
            "/input_cache_creation",
            "/cache_read_input_tokens",
            "/cache_creation_input_tokens",
            "/cache/read",
            "/cache/write",
            "/cacheRead",
            "/cacheWrite",
            "/tool",
        ],
        cached: &[
            "/input_cached_tokens",
            "/input_cache_read",
            "/cache_read_input_tokens",
            "/prompt_details.cache_read",
            "/cache/read",
            "/cacheRead",
            "/cached",
        ],
        output: &["/output"],
        further_output: &["/output_reasoning", "/output_reasoning_tokens", "/reasoning", "/thoughts"],
    },
    // SWE-agent.
    Convention {
        input: &["/tokens_sent"],
        further_input: &[],
        cached: &[],
        output: &["/tokens_received"],
        further_output: &[],
    },
];

fn first_count(report: &Value, pointers: &[&str]) -> Option<u64> {
    pointers.iter().find_map(|pointer| report.pointer(pointer)?.as_u64())
}

fn sum(report: &Value, pointers: &[&str]) -> u64 {
    pointers.iter().filter_map(|pointer| report.pointer(pointer)?.as_u64()).fold(0, u64::saturating_add)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_convention_gives_the_same_counts() {
        let responses = [
            json!({"usage": {"prompt_tokens": 100, "prompt_tokens_details": {"cached_tokens": 60}, "completion_tokens": 9}}),
            json!({"usage": {"prompt_tokens": 100, "cache_read_input_tokens": 60, "completion_tokens": 9}}),
            json!({"usage": {"input_tokens": 100, "input_tokens_details": {"cached_tokens": 60}, "output_tokens": 9}}),
            json!({"usage": {
                "input_tokens": 10, "cache_read_input_tokens": 60, "cache_creation_input_tokens": 30, "output_tokens": 9,
            }}),
            json!({"usageMetadata": {
                "promptTokenCount": 95, "toolUsePromptTokenCount": 5, "cachedContentTokenCount": 60,
                "candidatesTokenCount": 2, "thoughtsTokenCount": 7,
            }}),
            json!({"usage": {
                "total_input_tokens": 100, "total_cached_tokens": 60, "total_output_tokens": 2, "total_thought_tokens": 7,
            }}),
            json!({"usage": {"inputTokens": 10, "cacheReadInputTokens": 60, "cacheWriteInputTokens": 30, "outputTokens": 9}}),
            json!({"usage": {"input_tokens": 40, "input_tokens_cache_read": 60, "output_tokens": 9, "total_tokens": 109}}),
            json!({"usage": {"input_tokens": 100, "input_tokens_cache_read": 60, "output_tokens": 9, "total_tokens": 109}}),
            json!({"usage": {"input": 10, "cache": {"read": 60, "write": 30}, "output": 2, "reasoning": 7}}),
            json!({"usage": {"input": 95, "tool": 5, "cached": 60, "output": 2, "thoughts": 7, "total": 109}}),
            json!({"done": true, "prompt_eval_count": 100, "prompt_eval_cached_count": 60, "eval_count": 9}),
            json!({"usage": null, "timings": {"prompt_n": 40, "cache_n": 60, "predicted_n": 9}}),
        ];
        for response in responses {
            assert_eq!(TokenUsage::of_response(&response), Some(TokenUsage::reported(100, 60, 9)), "{response}");
        }
    }

    #[test]
    fn a_report_without_real_counts_is_none() {
        let reports = [
            json!({}),
            json!({"prompt_tokens": 0, "completion_tokens": 0}),
            json!({"prompt_tokens": -1, "completion_tokens": "9"}),
            json!(12),
        ];
        for report in reports {
            assert_eq!(TokenUsage::of_report(&report), None, "{report}");
        }
    }
}

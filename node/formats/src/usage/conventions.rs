//! Where each API and framework puts its counts, and what they include.
//!
//! They disagree on whether the input includes the cached tokens, and whether the output includes reasoning. The names
//! of a report's fields suggest a convention, and its total shows where a server departs from that.

use serde_json::Value;

use super::TokenUsage;
use crate::value::list;

impl TokenUsage {
    /// Reads an object with the counts of one model. `None` if it has none.
    ///
    /// Servers that do not count send zeros, which no real call has.
    pub(super) fn of_counts(report: &Value) -> Option<Self> {
        CONVENTIONS.iter().find_map(|convention| convention.read(report))
    }

    /// Reads a report that has only a total, which then counts as input.
    pub fn of_total(report: &Value) -> Option<Self> {
        let total = any_total(report).filter(|total| *total > 0)?;
        Some(Self::reported(total, 0, 0))
    }

    /// The usage in a span's attributes. `count` returns the first of some attributes that the span has.
    pub(crate) fn of_attributes(count: impl Fn(&[&str]) -> Option<u64>) -> Option<Self> {
        let count = |names: &[&str]| count(names).unwrap_or(0);
        let counts = Counts {
            input: count(&SPAN_INPUT),
            cache_read: count(&SPAN_CACHE_READ),
            cache_write: count(&SPAN_CACHE_WRITE),
            long_cache_write: 0,
            output: count(&SPAN_OUTPUT),
            reasoning: count(&SPAN_REASONING),
            total: count(&SPAN_TOTAL),
        };
        counts.reconciled()
    }
}

/// A report's counts. The cache should be a part of `input`, and `reasoning` a part of `output`.
struct Counts {
    input: u64,
    cache_read: u64,
    cache_write: u64,
    long_cache_write: u64,
    output: u64,
    reasoning: u64,
    /// 0 if the report has none.
    total: u64,
}

impl Counts {
    /// Adds the parts that the input or the output evidently leaves out.
    fn reconciled(self) -> Option<TokenUsage> {
        let Self { mut input, cache_read, cache_write, long_cache_write, mut output, reasoning, total } = self;
        let cache = cache_read.saturating_add(cache_write);
        if input == 0 && output == 0 && cache == 0 {
            return None;
        }
        let is_confirmed = total == input.saturating_add(output);
        let excess = total.saturating_sub(input).saturating_sub(output);
        let is_cache_in_excess = excess != reasoning && [cache, cache.saturating_add(reasoning)].contains(&excess);
        if input < cache_read.max(cache_write) || (input < cache && !is_confirmed) || is_cache_in_excess {
            input = input.saturating_add(cache);
        }
        if output < reasoning && !is_confirmed {
            output = output.saturating_add(reasoning);
        }
        // What else only the total has is reasoning, which not every server lists.
        output = output.max(total.saturating_sub(input));
        Some(TokenUsage::reported(input, cache_read, output).with_cache_writes(cache_write, long_cache_write))
    }
}

/// Where one family of APIs puts its counts, as JSON pointers. `input`, `cached` and `output` list alternatives.
struct Convention {
    input: &'static [&'static str],
    /// Counts that `input` leaves out.
    further_input: &'static [&'static str],
    cached: &'static [&'static str],
    output: &'static [&'static str],
    /// Counts that `output` leaves out.
    further_output: &'static [&'static str],
}

impl Convention {
    fn read(&self, report: &Value) -> Option<TokenUsage> {
        let input = first_count(report, self.input);
        let output = first_count(report, self.output);
        input.or(output)?;
        let mut input = input.unwrap_or(0);
        let mut output = output.unwrap_or(0);
        let further_input = sum(report, self.further_input);
        // Some frameworks use one provider's names for all providers, which only their total shows.
        let is_whole = any_total(report) == Some(input.saturating_add(output)) && further_input <= input;
        if !is_whole {
            input = input.saturating_add(further_input);
            output = output.saturating_add(sum(report, self.further_output));
        }
        let long_cache_write = largest(report, &LONG_CACHE_WRITES).max(bedrock_long_cache_writes(report));
        let counts = Counts {
            input,
            cache_read: largest(report, self.cached),
            cache_write: largest(report, &CACHE_WRITES).max(long_cache_write),
            long_cache_write,
            output,
            reasoning: largest(report, &REASONING),
            total: first_count(report, &TOTALS).unwrap_or(0),
        };
        counts.reconciled()
    }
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
const SPAN_CACHE_WRITE: [&str; 7] = [
    "gen_ai.usage.cache_write_input_tokens",
    "gen_ai.usage.details.cache_write_tokens",
    "ai.usage.inputTokenDetails.cacheWriteTokens",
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
const SPAN_REASONING: [&str; 5] = [
    "gen_ai.usage.reasoning.output_tokens",
    "gen_ai.usage.reasoning_tokens",
    "llm.token_count.completion_details.reasoning",
    "ai.usage.outputTokenDetails.reasoningTokens",
    "ai.usage.reasoningTokens",
];
const SPAN_TOTAL: [&str; 4] =
    ["gen_ai.usage.total_tokens", "llm.usage.total_tokens", "llm.token_count.total", "ai.usage.totalTokens"];

/// Input and output together.
const TOTALS: [&str; 4] = ["/total_tokens", "/totalTokens", "/totalTokenCount", "/total_token_count"];
/// In Langfuse, this also adds up counts that a program has invented.
const TOTAL_OF_ALL_UNITS: &str = "/total";

// These names mean the same in every convention.
const CACHE_WRITES: [&str; 21] = [
    "/cache_creation_input_tokens",
    "/cache_write_tokens",
    "/cache_write_input_tokens",
    "/prompt_tokens_details/cache_write_tokens",
    "/prompt_tokens_details/cache_creation_tokens",
    "/prompt_tokens_details/cache_creation_input_tokens",
    "/input_tokens_details/cache_write_tokens",
    "/input_tokens_details/0/cache_write_tokens",
    "/input_token_details/cache_creation",
    "/input_token_details/priority_cache_creation",
    "/input_token_details/flex_cache_creation",
    "/input_token_details/ephemeral_5m_input_tokens",
    "/input_tokens_cache_write",
    "/input_cache_creation",
    "/cacheWriteInputTokens",
    "/cacheCreationInputTokens",
    "/inputTokenDetails/cacheWriteTokens",
    "/cache/write",
    "/cacheWrite",
    "/prompt_details.cache_write",
    "/extra/cache_creation_input_tokens",
];
const LONG_CACHE_WRITES: [&str; 6] = [
    "/cache_creation/ephemeral_1h_input_tokens",
    "/long_cache_write_tokens",
    "/input_tokens_details/cache_write_tokens_details/ttl_12h_tokens",
    "/prompt_tokens_details/cache_creation_token_details/ephemeral_1h_input_tokens",
    "/input_token_details/ephemeral_1h_input_tokens",
    "/details/ephemeral_1h_input_tokens",
];
const REASONING: [&str; 6] = [
    "/completion_tokens_details/reasoning_tokens",
    "/output_tokens_details/reasoning_tokens",
    "/output_token_details/reasoning",
    "/outputTokenDetails/reasoningTokens",
    "/reasoning_tokens",
    "/reasoningTokens",
];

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
            "/input_token_details/priority_cache_read",
            "/input_token_details/flex_cache_read",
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
    // Bedrock's Converse, Strands, the Vercel AI SDK, and Claude Code's sums by model.
    Convention {
        input: &["/inputTokens"],
        further_input: &["/cacheReadInputTokens", "/cacheWriteInputTokens", "/cacheCreationInputTokens"],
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
    // Gemini CLI's sums by model.
    Convention {
        input: &["/prompt"],
        further_input: &["/tool"],
        cached: &["/cached"],
        output: &["/candidates", "/completion"],
        further_output: &["/thoughts"],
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

fn any_total(report: &Value) -> Option<u64> {
    first_count(report, &TOTALS).or_else(|| first_count(report, &[TOTAL_OF_ALL_UNITS]))
}

fn bedrock_long_cache_writes(report: &Value) -> u64 {
    let long = list(&report["cacheDetails"]).iter().find(|detail| detail["ttl"] == "1h");
    long.and_then(|detail| detail["inputTokens"].as_u64()).unwrap_or(0)
}

fn counts<'a>(report: &'a Value, pointers: &'a [&'a str]) -> impl Iterator<Item = u64> {
    pointers.iter().filter_map(|pointer| report.pointer(pointer)?.as_u64())
}

fn first_count(report: &Value, pointers: &[&str]) -> Option<u64> {
    counts(report, pointers).next()
}

/// A router may fill the spellings that it does not use with zeros.
fn largest(report: &Value, pointers: &[&str]) -> u64 {
    counts(report, pointers).max().unwrap_or(0)
}

fn sum(report: &Value, pointers: &[&str]) -> u64 {
    counts(report, pointers).fold(0, u64::saturating_add)
}

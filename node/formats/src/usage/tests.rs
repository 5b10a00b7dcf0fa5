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
        json!({"usage": {"prompt_tokens": 100, "cached_tokens": 60, "completion_tokens": 2, "total_tokens": 109}}),
        json!({"usage": {"prompt_tokens": 100, "cached_tokens": 60, "completion_tokens": 2, "reasoning_tokens": 7}}),
        json!({"usage": {"prompt_tokens": 40, "cache_read_input_tokens": 60, "completion_tokens": 9}}),
        json!({"usage": {"inputTokens": 100, "cacheReadInputTokens": 60, "outputTokens": 9, "totalTokens": 109}}),
        json!({"usage": {"prompt": 100, "input": 40, "cached": 60, "candidates": 2, "thoughts": 7, "total": 109}}),
        json!({"done": true, "prompt_eval_count": 100, "prompt_eval_cached_count": 60, "eval_count": 9}),
        json!({"usage": null, "timings": {"prompt_n": 40, "cache_n": 60, "predicted_n": 9}}),
    ];
    for response in responses {
        let tokens = UsageByModel::of_response(&response).unwrap().sum;
        assert_eq!(tokens.with_cache_writes(0, 0), TokenUsage::reported(100, 60, 9), "{response}");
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
        assert_eq!(UsageByModel::of_report(&report), None, "{report}");
    }
}

#[test]
fn the_latest_count_of_each_kind_stands() {
    let start = json!({"input_tokens": 10, "cache_read_input_tokens": 90, "output_tokens": 1});
    let anthropic = vec![
        json!({"type": "message_start", "message": {"usage": start}}),
        json!({"type": "message_delta", "usage": {"input_tokens": null, "output_tokens": 4}}),
        json!({"type": "message_delta", "usage": {"output_tokens": 7}}),
    ];
    let gemini = vec![json!([
        {"usageMetadata": {"promptTokenCount": 100}},
        {"usageMetadata": {"promptTokenCount": 100, "cachedContentTokenCount": 90, "candidatesTokenCount": 7}},
    ])];
    let llama = vec![json!({"usage": null}), json!({"timings": {"prompt_n": 10, "cache_n": 90, "predicted_n": 7}})];
    for events in [anthropic, gemini, llama] {
        let mut reader = UsageReader::default();
        events.iter().for_each(|event| reader.read(event));
        assert_eq!(reader.usage(), Some(&TokenUsage::reported(100, 90, 7).into()), "{events:?}");
    }
}

#[test]
fn a_sum_keeps_a_bounded_number_of_plain_names_and_all_tokens() {
    let mut usage = UsageByModel::default();
    usage.add_model("a \"name\"\n", TokenUsage::reported(1, 0, 0));
    (0..100).for_each(|number| usage.add_model(&format!("model-{number}"), TokenUsage::reported(1, 0, 0)));
    assert_eq!(usage.parts().count(), 33);
    assert_eq!(usage.parts().last(), Some((ServedBy::default(), TokenUsage::reported(69, 0, 0))));
}

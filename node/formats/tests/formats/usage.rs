//! The calls of a model that files and traces report.

use folklore_formats::{
    ImportNotes,
    usage::{RunUsage, TokenUsage},
};
use serde_json::{Value, json};

use super::*;

fn usages(path: &Path) -> Vec<RunUsage> {
    let mut found = Vec::new();
    let mut sink = |item, details: formats::RunDetails| {
        if let Item::Run(_) = item {
            found.push(details.usage);
        }
        ControlFlow::Continue(())
    };
    formats::read_with_details(path, &ReadOptions::default(), &mut ImportNotes::default(), &mut sink).unwrap();
    found
}

fn usage_of(lines: &[Value]) -> RunUsage {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("run.json");
    fs::write(&path, lines.iter().map(|line| format!("{line}\n")).collect::<String>()).unwrap();
    usages(&path).remove(0)
}

/// The number of calls, and their input, cached input and output.
fn sums(usage: &RunUsage) -> [u64; 4] {
    let mut tokens = TokenUsage::default();
    usage.calls.iter().for_each(|call| tokens += call.tokens.sum);
    let tokens = usage.total.as_ref().map_or(tokens, |total| total.tokens.sum);
    let calls = usage.total.as_ref().and_then(|total| total.calls).map_or(usage.calls.len() as u64, u64::from);
    [calls, tokens.input_tokens, tokens.cached_input_tokens, tokens.output_tokens]
}

#[test]
fn every_format_counts_a_call_once_however_often_its_file_repeats_it() {
    let openai = json!({"prompt_tokens": 100, "prompt_tokens_details": {"cached_tokens": 60}, "completion_tokens": 9});
    let user = json!({"role": "user", "content": "Hi"});
    let reply = json!({"role": "assistant", "content": "Hello", "usage": openai});
    let claude = |output: u64| {
        let usage = json!({"input_tokens": 40, "cache_read_input_tokens": 60, "output_tokens": output});
        let message = json!({"id": "m", "role": "assistant", "content": "Hello", "usage": usage});
        json!({"type": "assistant", "sessionId": "s", "message": message})
    };
    let codex = json!({"input_tokens": 100, "cached_input_tokens": 60, "output_tokens": 9});
    let info = json!({"last_token_usage": codex, "total_token_usage": codex});
    let token_count = json!({"type": "event_msg", "payload": {"type": "token_count", "info": info}});
    let item =
        json!({"type": "response_item", "payload": {"type": "message", "role": "assistant", "content": "Hello"}});
    let gemini = json!({"input": 100, "cached": 60, "output": 2, "thoughts": 7});
    let gemini = json!({"id": "m", "type": "gemini", "content": "Hello", "tokens": gemini});
    let opencode = json!({"input": 40, "output": 9, "cache": {"read": 60, "write": 0}});
    let text = json!({"type": "text", "text": "Hello"});
    let metrics = json!({"prompt_tokens": 100, "cached_tokens": 60, "completion_tokens": 9});
    let langsmith = |id: &str, parent: &str| {
        json!({"id": id, "parent_run_id": parent, "trace_id": "t", "run_type": "llm", "inputs": {"messages": [user]},
            "outputs": {"choices": [{"message": {"role": "assistant", "content": "Hello"}}], "usage": openai}})
    };
    let simulated_user = json!({"role": "user", "content": "Hi", "usage": openai});
    let files = [
        vec![claude(1), claude(9)],
        vec![item, token_count.clone(), token_count],
        vec![json!({"sessionId": "s", "projectHash": "p"}), gemini.clone(), gemini],
        vec![
            json!({"info": {"id": "s"}, "messages": [{"info": {"role": "assistant", "tokens": opencode}, "parts": [text]}]}),
        ],
        vec![json!({"type": "text", "part": text}), json!({"type": "step_finish", "part": {"tokens": opencode}})],
        vec![
            json!({"schema_version": "ATIF-v1.4", "agent": {}, "steps": [{"source": "agent", "message": "Hello", "metrics": metrics}]}),
        ],
        vec![langsmith("outer", "t"), langsmith("inner", "outer")],
        vec![json!({"tasks": [], "simulations": [{"task_id": 1, "messages": [simulated_user, reply]}]})],
        vec![json!({"messages": [user, reply], "usage": openai})],
        vec![user.clone(), reply],
    ];
    for lines in files {
        assert_eq!(sums(&usage_of(&lines)), [1, 100, 60, 9], "{}", lines[0]);
    }
}

#[test]
#[ignore = "needs the shared data set"]
fn real_files_give_the_sums_of_their_own_reports() {
    let expected = [
        ("mini-swe-agent/django__django-10999.traj.json", [18, 115_373, 72_875, 4_833]),
        ("openhands/basic.json", [2, 8_132, 3_482, 1_312]),
        ("swe-agent/pydicom__pydicom-1458.traj", [12, 122_612, 0, 1_369]),
        ("sessions/claude-code_representative_messages.jsonl", [5, 218, 0, 445]),
        ("traces/any-agent_otel/OPENAI_trace.json", [3, 1_020, 0, 76]),
        ("traces/inspect_security-guide.json", [1, 61, 0, 17]),
        ("traces/langfuse/langgraph-python-2025-08-22.trace.json", [2, 168, 0, 66]),
        ("traces/langfuse/claude-agent-2025-12-22.trace.json", [4, 34, 0, 232]),
        ("traces/langfuse/beeai-2025-08-01.trace.json", [3, 5_542, 0, 0]),
    ];
    for (file, expected) in expected {
        assert_eq!(sums(&usages(&required_data(file))[0]), expected, "{file}");
    }
}

/// A span from `start` to `end` seconds, named after its id.
fn span(id: &str, parent: &str, [start, end]: [u64; 2], mut attributes: Value) -> Value {
    attributes["gen_ai.output.messages"] = json!([{"role": "assistant", "content": "Hello"}]).to_string().into();
    let pair = |(key, value): (&String, &Value)| match value {
        Value::String(_) => json!({"key": key, "value": {"stringValue": value}}),
        _ => json!({"key": key, "value": {"intValue": value.to_string()}}),
    };
    let attributes: Vec<_> = attributes.as_object().unwrap().iter().map(pair).collect();
    json!({"traceId": "7a", "spanId": id, "parentSpanId": parent, "name": id, "attributes": attributes,
        "startTimeUnixNano": start * 1_000_000_000, "endTimeUnixNano": end * 1_000_000_000})
}

fn reporting(operation: &str, input: u64) -> Value {
    json!({"gen_ai.operation.name": operation, "gen_ai.usage.input_tokens": input})
}

fn traced(spans: &[Value]) -> RunUsage {
    usage_of(&[json!({"resourceSpans": [{"scopeSpans": [{"spans": spans}]}]})])
}

#[test]
fn every_convention_of_spans_gives_the_same_call() {
    let conventions = [
        json!({"gen_ai.usage.input_tokens": 100, "gen_ai.usage.cache_read.input_tokens": 60, "gen_ai.usage.output_tokens": 9}),
        json!({"gen_ai.usage.prompt_tokens": 40, "gen_ai.usage.cache_read_input_tokens": 60, "gen_ai.usage.completion_tokens": "9"}),
        json!({"llm.token_count.prompt": 100, "llm.token_count.prompt_details.cache_read": 60, "llm.token_count.completion": 9}),
        json!({"ai.usage.inputTokens": 100, "ai.usage.cachedInputTokens": 60, "ai.usage.outputTokens": 9}),
    ];
    for attributes in conventions {
        let usage = traced(&[span("01", "", [5, 7], attributes)]);
        assert_eq!(sums(&usage), [1, 100, 60, 9]);
        assert_eq!((usage.calls[0].began_ms, usage.calls[0].duration_ms), (Some(5_000), Some(2_000)));
    }
}

#[test]
fn spans_that_repeat_a_call_count_once_and_parallel_calls_each() {
    let call = |id, parent, times| span(id, parent, times, reporting("chat", 100));
    let agent = span("0a", "", [1, 9], reporting("invoke_agent", 200));
    let silent = |id, parent, times| span(id, parent, times, json!({"gen_ai.operation.name": "chat"}));
    let tool = span("0b", "01", [3, 6], json!({"gen_ai.operation.name": "execute_tool"}));
    let mut parallel = call("02", "0a", [3, 4]);
    parallel["name"] = "01".into();
    let traces = [
        ("an agent's total", vec![agent.clone(), call("01", "0a", [2, 3]), call("02", "0a", [4, 5])], 2, 200),
        ("only a total", vec![agent.clone()], 1, 200),
        ("calls without usage", vec![agent, silent("01", "0a", [2, 3]), silent("02", "0a", [4, 5])], 2, 200),
        ("a wrapper", vec![call("01", "", [2, 5]), call("02", "01", [3, 4])], 1, 100),
        ("a wrapper without usage", vec![silent("01", "", [2, 5]), call("02", "01", [3, 4])], 1, 100),
        ("two instrumentations", vec![call("01", "0a", [2, 5]), call("02", "0a", [3, 4])], 1, 100),
        ("parallel calls", vec![call("01", "0a", [2, 5]), parallel], 2, 200),
        (
            "a tool's own model",
            vec![call("01", "", [2, 7]), tool, span("02", "0b", [4, 5], reporting("chat", 30))],
            2,
            130,
        ),
        ("an embedding", vec![call("01", "", [2, 3]), span("02", "", [4, 5], reporting("embeddings", 30))], 1, 100),
    ];
    for (what, spans, calls, input) in traces {
        assert_eq!(sums(&traced(&spans))[..2], [calls, input], "{what}");
    }
    assert!(traced(&[silent("01", "", [2, 3])]).calls[0].tokens.sum.estimated);
}

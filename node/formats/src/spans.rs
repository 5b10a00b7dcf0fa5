//! Converts the spans of one OpenTelemetry trace into a run.
//!
//! `conventions` reads each span into turns, `trace` keeps each turn once, and `pairing` gives the calls their results.
//! Only an `evaluation` labels a run, because a span's status only describes one call.

mod conventions;
mod evaluation;
mod flattened;
mod messages;
mod model_call;
mod pairing;
mod request;
mod span;
mod trace;
mod tree;
mod turn;

pub use evaluation::Evaluation;
pub(super) use span::{Attributes, Span, environment_in};
pub use trace::Trace;
pub(super) use turn::Key;

use super::{details::DetailedRun, prelude::*, timestamp::epoch_ms};

/// Builds the run of one trace.
pub(super) fn run_of(mut spans: Vec<Span>) -> Parsed<DetailedRun> {
    // The sort is stable: spans of one moment stay as the file has them.
    spans.sort_by_key(|span| span.start);
    let evaluations = spans.iter_mut().flat_map(Evaluation::take_from).collect();
    let mut trace = Trace::default();
    spans.iter().for_each(|span| trace.add(span));
    if !trace.is_gen_ai() {
        return Err(ItemError::NoGenAiSpans(spans.len()));
    }
    let evaluators = trace.evaluator_spans();
    let usage = RunUsage::of_calls(trace.model_calls());
    let agent_name = trace.agent_name().map(str::to_owned);
    let environment = trace.environment.take();
    let run = trace.into_run();
    if run.steps.is_empty() {
        return Err(ItemError::EmptySpans(spans.len()));
    }
    let agent =
        spans.iter().map(|span| span.text(&model_call::MODELS)).find(|model| !model.is_empty()).unwrap_or_default();
    let error = spans.iter().rfind(|span| span.is_root).and_then(|root| root.error.as_deref());
    let reason = error.map(|error| if error.is_empty() { "no message" } else { error });
    let outcome = unlabelled(reason.map(|reason| format!("the trace ended with an error: {reason}")));
    let mut read = DetailedRun::from(Run { agent, outcome, ..run });
    read.details.agent_name = agent_name;
    read.details.usage = usage;
    read.details.environment = environment;
    read.details.at_ms = spans.iter().find_map(|span| epoch_ms(&span.start.into()));
    for span in spans.iter().filter(|span| !span.key().is_some_and(|key| evaluators.contains(&key))) {
        read.details.read_request(&request::of(span));
    }
    evaluation::grade(&mut read, evaluations);
    Ok(read)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn span(start: u64, attributes: Value) -> Span {
        Span { start, attributes: attributes.as_object().cloned().unwrap(), ..Span::default() }
    }

    fn steps(spans: Vec<Span>) -> (String, Vec<[String; 3]>) {
        let run = run_of(spans).unwrap().run;
        (run.task, run.steps.into_iter().map(|s| [s.think, s.action, s.observation]).collect())
    }

    #[test]
    fn three_ways_of_writing_a_trace_give_the_same_run() {
        let messages = |last: Value| {
            json!([{"role": "user", "parts": [{"type": "text", "content": "find it"}]}, last]).to_string()
        };
        let current = vec![
            span(
                3,
                json!({"gen_ai.operation.name": "chat", "gen_ai.input.messages": messages(json!({"role": "tool"})),
                "gen_ai.output.messages": [{"role": "assistant", "parts": [{"type": "text", "content": "Here."}]}]}),
            ),
            span(
                2,
                json!({"gen_ai.operation.name": "execute_tool", "gen_ai.tool.name": "search", "gen_ai.tool.call.id": "c",
                "gen_ai.tool.call.arguments": "{\"q\":\"x\"}", "gen_ai.tool.call.result": "found"}),
            ),
            span(
                1,
                json!({"gen_ai.operation.name": "chat", "gen_ai.input.messages": messages(json!({"role": "system"})),
                "gen_ai.output.messages": "[{\"role\":\"assistant\",\"parts\":[{\"type\":\"tool_call\",\"id\":\"c\",\"name\":\"search\",\"arguments\":{}}]}]"}),
            ),
        ];
        let any_agent = vec![
            span(
                1,
                json!({"gen_ai.operation.name": "call_llm", "gen_ai.input.messages": "[{\"role\":\"user\",\"content\":\"find it\"}]",
                "gen_ai.output": "[{\"tool.name\": \"search\", \"tool.args\": \"{}\"}]"}),
            ),
            span(
                2,
                json!({"gen_ai.operation.name": "execute_tool", "gen_ai.tool.name": "search", "gen_ai.tool.args": "{\"q\": \"x\"}", "gen_ai.output": "found"}),
            ),
            span(3, json!({"gen_ai.operation.name": "call_llm", "gen_ai.output": "Here."})),
        ];
        let numbered = vec![
            span(
                1,
                json!({"gen_ai.prompt.0.role": "user", "gen_ai.prompt.0.content": "find it", "gen_ai.completion.0.role": "assistant",
                "gen_ai.completion.0.tool_calls.0.name": "search", "gen_ai.completion.0.tool_calls.0.arguments": "{\"q\":\"x\"}"}),
            ),
            span(2, json!({"gen_ai.tool.name": "search", "gen_ai.tool.call.result": "found"})),
            span(3, json!({"gen_ai.completion.0.content": "Here."})),
        ];
        let want = steps(current);
        assert_eq!(want.0, "find it");
        assert_eq!(want.1[0], ["", "search {\"q\":\"x\"}", "found"].map(str::to_owned));
        assert_eq!(want.1[1][1], "respond: Here.");
        assert_eq!(steps(any_agent), want);
        assert_eq!(steps(numbered), want);
    }

    #[test]
    fn a_trace_that_tells_nothing_says_why() {
        assert!(
            run_of(vec![span(1, json!({"http.method": "GET"}))])
                .unwrap_err()
                .to_string()
                .contains("none of its 1 spans")
        );
        assert!(
            run_of(vec![span(1, json!({"gen_ai.request.model": "m"}))]).unwrap_err().to_string().contains("content")
        );
    }
}

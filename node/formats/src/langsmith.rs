//! LangSmith exports: `{id, trace_id, parent_run_id, dotted_order, run_type, name, inputs, outputs, error}`, flat or
//! nested in `child_runs`. LangSmith calls these spans runs.
//!
//! A trace becomes one unlabelled run, reconstructed like a Langfuse trace.

use super::{
    chat::body,
    langfuse::{self, Observation},
    prelude::*,
    traces::{Traces, decoded_bytes},
};
use serde_json::json;

pub(super) const FORMAT: Format = Format {
    name: "langsmith",
    shape: "{id, trace_id, dotted_order, run_type, inputs, outputs}, an array or one a line; one run a trace; no label",
    gives: Gives::Runs,
    from_description: true,
    detect: Detect::Fields(|item| item.all(&["run_type", "inputs"])),
    read: Read::Grouped(|| Box::new(Export(Traces::new(to_run)))),
};

struct Export(Traces<Value>);

impl Assembler for Export {
    fn take(&mut self, bytes: &[u8], parts: &mut Parts) -> Parsed {
        let span: Value = decode(bytes)?;
        span["run_type"].as_str().ok_or("it has no run_type")?;
        let trace = string(&span, &["trace_id", "parent_run_id", "id"]).to_owned();
        let mut pending = vec![span];
        while let Some(mut span) = pending.pop() {
            if let Some(Value::Array(children)) = span.get_mut("child_runs").map(Value::take) {
                pending.extend(children.into_iter().rev());
            }
            self.0.add(&trace, decoded_bytes(&span), span, parts);
        }
        Ok(())
    }

    fn end(&mut self, parts: &mut Parts) {
        self.0.end(parts);
    }
}

fn to_run(mut spans: Vec<Value>) -> Parsed<Run> {
    // Segments are compared by length first, so that plain numbers sort like the usual timestamps.
    spans.sort_by_cached_key(|span| {
        let path = string(span, &["dotted_order"]).split('.').map(|part| (part.len(), part.to_owned()));
        (path.collect::<Vec<_>>(), string(span, &["start_time"]).to_owned())
    });
    let mut observations: Vec<_> = spans.iter().filter_map(observation).collect();
    let root = spans.first().unwrap_or(&Value::Null);
    // An agent's root span returns either the whole conversation or the answer.
    let output = unwrapped(&root["outputs"]);
    if root["run_type"] == "chain" && output["output"].is_string() {
        observations.push(Observation {
            kind: "GENERATION".into(),
            output: output["output"].clone(),
            ..Default::default()
        });
    } else {
        observations.push(Observation { input: output, ..Default::default() });
    }
    langfuse::to_run(&json!({"name": root["name"], "input": root["inputs"]}), &observations)
}

fn observation(span: &Value) -> Option<Observation> {
    let (inputs, outputs) = (unwrapped(&span["inputs"]), unwrapped(&span["outputs"]));
    let (kind, input, output) = match string(span, &["run_type"]) {
        "llm" => {
            // LangChain logs a batch of one conversation.
            let batch = inputs.pointer("/messages/0").filter(|first| first.is_array()).cloned();
            let generation = outputs.pointer("/generations/0").map(|first| first.get(0).unwrap_or(first));
            ("GENERATION", batch.unwrap_or(inputs), generation.map_or(&outputs, |one| field(one, &["message", "text"])))
        }
        "tool" | "retriever" => {
            let encoded = Some(unwrapped(&inputs["input"])).filter(Value::is_object);
            ("TOOL", encoded.unwrap_or(inputs), body(outputs.get("output").unwrap_or(&outputs)))
        }
        _ => return None,
    };
    let error = span["error"].as_str().filter(|error| !error.is_empty());
    Some(Observation {
        kind: kind.into(),
        name: span["name"].as_str().map(str::to_owned),
        start: String::new(),
        input,
        output: output.clone(),
        model: span["extra"]["metadata"]["ls_model_name"].as_str().map(str::to_owned),
        level: (error.is_some() || output["status"] == "error").then(|| "ERROR".into()),
        status: error.map(str::to_owned),
    })
}

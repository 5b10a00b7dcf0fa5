//! LangSmith exports: `{id, trace_id, parent_run_id, dotted_order, run_type, name, inputs, outputs, error}`, flat or
//! nested in `child_runs`. LangSmith calls these spans runs.
//!
//! A trace becomes one run, reconstructed like a Langfuse trace. Its grades are in `feedback_stats` or `feedback`.

use super::{
    NoteKind,
    answers::{answer_text, sole_value},
    chat::body,
    details::DetailedRun,
    langfuse::{self, Observation},
    prelude::*,
    scores::{
        Score,
        platforms::{langsmith_feedback, langsmith_stats},
    },
    traces::{Traces, decoded_bytes},
    usage::UsageByModel,
};
use serde_json::json;

pub(super) const FORMAT: Format = Format {
    name: "langsmith",
    shape: "{id, trace_id, dotted_order, run_type, inputs, outputs}, an array or one a line; one run a trace; \
            labelled by its feedback",
    gives: Gives::Runs,
    from_description: true,
    detect: Detect::Fields(|item| item.all(&["run_type", "inputs"])),
    read: Read::Grouped(|| Box::new(Export(Traces::new(to_run)))),
};

const REFERENCE_ID: &str = "the run has only the id of its reference example: give the right answers with --outcomes, \
                            in a table of id,expected";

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

fn to_run(mut spans: Vec<Value>) -> Parsed<DetailedRun> {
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
    let is_whole = root["parent_run_id"].is_null();
    let output = if is_whole { &root["outputs"] } else { &Value::Null };
    let trace = json!({"name": root["name"], "input": root["inputs"], "output": output});
    let mut read = langfuse::to_run(&trace, &observations)?;
    read.read_date(&root["start_time"]);
    read.read_environment(&root["extra"]["metadata"]["environment"]);
    for span in &spans {
        read.details.read_request(&json!({"tools": span["extra"]["invocation_params"]["tools"]}));
        let is_of_step = !std::ptr::eq(span, root);
        read.scores.extend(scores(span).into_iter().map(|score| Score { is_of_step, ..score }));
    }
    add_reference(root, &mut read);
    Ok(read)
}

/// A span's feedback, one by one if the export has it, because the statistics lack sources and corrections.
fn scores(span: &Value) -> Vec<Score> {
    match field(span, &["feedback", "feedbacks"]).as_array() {
        Some(records) if !records.is_empty() => records.iter().flat_map(langsmith_feedback).collect(),
        _ => langsmith_stats(&unwrapped(&span["feedback_stats"])),
    }
}

/// Adds the outputs of the dataset's example, and the run's own outputs of the same names to compare them with.
fn add_reference(root: &Value, read: &mut DetailedRun) {
    let example = field(root, &["reference_example", "example"]);
    let reference = unwrapped(root.get("reference_outputs").filter(|it| !it.is_null()).unwrap_or(&example["outputs"]));
    let outputs = unwrapped(&root["outputs"]);
    let compared = match reference.as_object() {
        Some(fields) if fields.is_empty() => return,
        Some(fields) if fields.keys().all(|name| outputs.get(name).is_some()) => {
            fields.keys().map(|name| (name.clone(), outputs[name].clone())).collect()
        }
        _ => outputs,
    };
    if !compared.is_null() {
        read.output = Some(answer_text(sole_value(&compared)));
    }
    if !reference.is_null() {
        // It has no time, so that a reviewer's later correction replaces it.
        read.scores.insert(0, Score::new("field", "reference_outputs", sole_value(&reference).clone()));
    } else if root["reference_example_id"].is_string() {
        read.notes.push((NoteKind::UnreadGrade, REFERENCE_ID.to_owned()));
    }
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
    // The span's own counts are the same as its message's, but lack the cache in older exports.
    let own_counts = json!({"prompt_tokens": span["prompt_tokens"], "completion_tokens": span["completion_tokens"]});
    let reports = [body(output), &outputs].into_iter().flat_map(UsageByModel::reports_in);
    let mut reports = reports.chain([&outputs["llm_output"]["token_usage"], &own_counts]);
    Some(Observation {
        id: span["id"].clone(),
        parent: span["parent_run_id"].clone(),
        start_time: span["start_time"].clone(),
        end: span["end_time"].clone(),
        usage: reports.find(|report| UsageByModel::of_report(report).is_some()).cloned().unwrap_or_default(),
        kind: kind.into(),
        name: span["name"].as_str().map(str::to_owned),
        input,
        output: output.clone(),
        model: span["extra"]["metadata"]["ls_model_name"].as_str().map(str::to_owned),
        level: (error.is_some() || output["status"] == "error").then(|| "ERROR".into()),
        status: error.map(str::to_owned),
        ..Observation::default()
    })
}

//! MLflow traces: `{info{trace_id, request_time, assessments[]}, data{spans[{name, span_id, parent_span_id,
//! start_time_unix_nano, status, attributes{mlflow.spanType, mlflow.spanInputs, mlflow.spanOutputs}}]}}`.
//!
//! Attributes are JSON in strings. MLflow 2 has `request_id`, `timestamp_ms`, `parent_id` and `start_time` instead. The
//! run is reconstructed like a Langfuse trace.

use serde_json::json;

use super::{
    details::DetailedRun,
    langfuse::{self, Observation},
    prelude::*,
    scores::platforms::mlflow_assessment,
};

pub(super) const FORMAT: Format = Format {
    name: "mlflow",
    shape: "{info{trace_id, assessments}, data{spans[]}}, one document a run; labelled by its assessments",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| {
        let data = item.raw("data").and_then(|data| Fields::parse(data.as_bytes()));
        item.all(&["info"]) && data.is_some_and(|data| data.all(&["spans"]))
    }),
    read: Read::Several(parse),
};

fn parse(bytes: &[u8], _file: &str, parts: &mut Parts) -> Parsed {
    let document: Value = decode(bytes)?;
    let info = &document["info"];
    let mut spans: Vec<&Value> = document["data"]["spans"].as_array().ok_or("it has no spans")?.iter().collect();
    spans.sort_by_key(|span| text_of(field(span, &["start_time_unix_nano", "start_time"])).parse::<u64>().ok());
    let is_root = |span: &Value| string(span, &["parent_span_id", "parent_id"]).is_empty();
    let root = spans.iter().copied().find(|span| is_root(span)).unwrap_or(&Value::Null);
    let trace = json!({
        "name": root["name"],
        "input": attribute(root, "mlflow.spanInputs"),
        "output": attribute(root, "mlflow.spanOutputs"),
    });
    let observations: Vec<_> = spans.iter().filter_map(|span| observation(span)).collect();
    let mut read = langfuse::to_run(&trace, &observations)?;
    if read.run.task.trim().is_empty() {
        let run = new_run(text_of(&trace["input"]), read.run.steps);
        read.run = Run { agent: read.run.agent, outcome: read.run.outcome, ..run };
    }
    for span in &spans {
        read.details.read_request(&json!({"tools": attribute(span, "mlflow.chat.tools")}));
    }
    read.read_date(field(info, &["request_time", "timestamp_ms"]));
    for labels in ["trace_metadata", "request_metadata", "tags"] {
        read.read_environment(&info[labels]["environment"]);
    }
    add_assessments(&info["assessments"], root, &mut read);
    parts.detailed(langfuse::trace_name(field(info, &["trace_id", "request_id"])), read);
    Ok(())
}

fn add_assessments(assessments: &Value, root: &Value, read: &mut DetailedRun) {
    let root_id = root["span_id"].as_str().unwrap_or_else(|| string(&root["context"], &["span_id"]));
    // A span has its id in Base64, and an assessment has it in hexadecimal.
    let root_hex = data_encoding::BASE64.decode(root_id.as_bytes()).map(|id| data_encoding::HEXLOWER.encode(&id));
    let root_hex = root_hex.unwrap_or_default();
    for assessment in list(assessments) {
        let Some(mut score) = mlflow_assessment(assessment) else { continue };
        score.is_of_step = !["", root_id, &root_hex].contains(&string(assessment, &["span_id"]));
        read.scores.push(score);
    }
}

fn observation(span: &Value) -> Option<Observation> {
    let inputs = attribute(span, "mlflow.spanInputs");
    let outputs = attribute(span, "mlflow.spanOutputs");
    let model = [attribute(span, "mlflow.llm.model"), inputs["model"].clone()].into_iter().find(Value::is_string);
    let (kind, input, output) = match attribute(span, "mlflow.spanType").as_str()? {
        "CHAT_MODEL" | "LLM" => ("GENERATION", request(inputs), reply(outputs)),
        "TOOL" | "RETRIEVER" => ("TOOL", inputs, outputs),
        _ => return None,
    };
    let status = [string(&span["status"], &["code", "status_code"]), string(span, &["status_code"])];
    let message = [string(&span["status"], &["message", "description"]), string(span, &["status_message"])].concat();
    Some(Observation {
        id: span["span_id"].clone(),
        parent: field(span, &["parent_span_id", "parent_id"]).clone(),
        start_time: field(span, &["start_time_unix_nano", "start_time"]).clone(),
        end: field(span, &["end_time_unix_nano", "end_time"]).clone(),
        usage: attribute(span, "mlflow.chat.tokenUsage"),
        kind: kind.into(),
        name: span["name"].as_str().map(str::to_owned),
        input,
        output,
        model: model.as_ref().map(text_of),
        level: status.iter().any(|code| code.ends_with("ERROR")).then(|| "ERROR".into()),
        status: Some(message).filter(|message| !message.is_empty()),
        ..Observation::default()
    })
}

/// A model's inputs with its conversation under `messages`, wherever its API has it.
fn request(inputs: Value) -> Value {
    let Value::Object(mut fields) = inputs else {
        // LangChain logs a batch of one conversation.
        return inputs.get(0).filter(|first| first.is_array()).unwrap_or(&inputs).clone();
    };
    let messages = match ["messages", "input", "contents", "prompt"].iter().find_map(|name| fields.remove(*name)) {
        Some(Value::String(prompt)) => json!([{"role": "user", "content": prompt}]),
        messages => messages.unwrap_or_default(),
    };
    fields.insert("messages".into(), messages);
    fields.into()
}

/// The message within LangChain's or Gemini's response. Other responses are read as they are.
fn reply(outputs: Value) -> Value {
    let places = ["/generations/0/0/message", "/generations/0/0/text", "/candidates/0/content"];
    places.iter().find_map(|place| outputs.pointer(place).cloned()).unwrap_or(outputs)
}

fn attribute(span: &Value, name: &str) -> Value {
    match &span["attributes"][name] {
        Value::String(text) => serde_json::from_str(text).unwrap_or_else(|_| text.as_str().into()),
        value => value.clone(),
    }
}

//! any-agent traces: `{spans[{name, context{trace_id, span_id}, start_time, attributes{gen_ai.*}, status}],
//! final_output}`.
//!
//! Each document is one trace and one unlabelled run; `status` only describes a single call. Trace ids are not parsed,
//! because they are 128-bit JSON numbers.

use super::{
    details::DetailedRun,
    prelude::*,
    spans::{Span, run_of},
};
use serde_json::{Map, value::RawValue};

pub(super) const FORMAT: Format = Format {
    name: "any-agent",
    shape: "{spans[{name, context, start_time, attributes{gen_ai.*}}], final_output}, one document a run; no label",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| item.all(&["spans"])),
    read: Read::Several(|bytes, _, parts| parse(bytes).map(|run| parts.detailed("", run))),
};

#[derive(Deserialize)]
struct Document<'a> {
    #[serde(borrow)]
    spans: Vec<SpanRow<'a>>,
    #[serde(default)]
    final_output: Value,
}

#[derive(Deserialize)]
struct SpanRow<'a> {
    #[serde(default)]
    name: String,
    #[serde(default)]
    start_time: u64,
    #[serde(default)]
    end_time: Value,
    #[serde(default)]
    attributes: Map<String, Value>,
    #[serde(default)]
    status: Value,
    #[serde(borrow, default)]
    parent: Option<Parent<'a>>,
}

#[derive(Deserialize)]
struct Parent<'a> {
    /// A number that may be larger than 2^64, or null.
    #[serde(borrow, default)]
    span_id: Option<&'a RawValue>,
}

fn parse(bytes: &[u8]) -> Parsed<DetailedRun> {
    let document: Document<'_> = decode(bytes)?;
    let spans = document.spans.into_iter().map(|entry| {
        let of = |name: &str| entry.status.get(name).and_then(Value::as_str);
        let failed = of("status_code").is_some_and(|code| code.eq_ignore_ascii_case("error"));
        Span {
            is_root: entry.parent.as_ref().and_then(|parent| parent.span_id).is_none(),
            start: entry.start_time,
            end: entry.end_time.as_u64().unwrap_or_default(),
            error: failed.then(|| of("description").unwrap_or_default().to_owned()),
            name: entry.name,
            attributes: entry.attributes,
            ..Span::default()
        }
    });
    let mut read = run_of(spans.collect())?;
    let run = &mut read.run;
    let answer = text_of(&document.final_output);
    if !answer.is_empty() && !run.steps.iter().any(Step::is_message) {
        run.steps.push(Step::message(&answer));
    }
    Ok(read)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_larger_than_a_number_do_no_harm() {
        let document = br#"{"spans":[{"name":"call_llm m","start_time":5,"context":{"trace_id":115825058289444712299650141807529952578,"span_id":1},
            "parent":{"trace_id":null,"span_id":null},"status":{"status_code":"error","description":"no key"},
            "attributes":{"gen_ai.operation.name":"call_llm","gen_ai.request.model":"m","gen_ai.output":"Here."}}],"final_output":"x"}"#;
        let run = parse(document).unwrap().run;
        assert_eq!((run.agent.as_str(), run.steps[0].action.as_str(), run.steps.len()), ("m", "respond: Here.", 1));
        assert!(run.outcome.reason.unwrap().contains("no key"));
        assert!(parse(br#"{"spans":[]}"#).unwrap_err().to_string().contains("none of its 0 spans"));
    }
}

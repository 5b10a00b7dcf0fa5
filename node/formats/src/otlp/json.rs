//! OTLP's JSON encoding. Attributes are lists of `{key, value{stringValue | intValue | ...}}`.

use serde::{Deserialize, de::IgnoredAny};
use serde_json::{Value, value::RawValue};

use super::resource::ResourceRecord;
use crate::{
    decode,
    error::Parsed,
    spans::{Attributes, Span},
    value::{field, list, string, text_of},
};

/// Nesting of attribute values that is followed.
const MAX_DEPTH: usize = 16;
/// Bounds the memory that a decoded resource takes.
const MAX_RESOURCE_BYTES: usize = 1024 * 1024;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Request<'a> {
    #[serde(borrow)]
    resource_spans: Option<Vec<Resource<'a>>>,
    #[serde(borrow)]
    resource_logs: Option<Vec<Resource<'a>>>,
    /// Unknown fields must be ignored, but ignoring this spelling would drop the whole request.
    #[serde(rename = "resource_spans", alias = "resource_logs")]
    misspelled: Option<IgnoredAny>,
}

#[derive(Deserialize)]
struct Resource<'a> {
    #[serde(borrow, rename = "resource")]
    description: Option<&'a RawValue>,
    #[serde(borrow, rename = "scopeSpans", alias = "instrumentationLibrarySpans", alias = "scopeLogs")]
    scopes: Option<Vec<Scope<'a>>>,
}

#[derive(Deserialize)]
struct Scope<'a> {
    #[serde(borrow, rename = "spans", alias = "logRecords")]
    records: Option<Vec<&'a RawValue>>,
}

/// The spans and log records of a request, not yet decoded.
pub(super) struct Records<'a> {
    pub spans: Vec<ResourceRecord<&'a RawValue>>,
    pub logs: Vec<ResourceRecord<&'a RawValue>>,
}

pub(super) fn records(bytes: &[u8]) -> Parsed<Records<'_>> {
    if !bytes.trim_ascii_start().starts_with(b"{") {
        return Err("it is not a JSON object".into());
    }
    let request: Request<'_> = decode(bytes)?;
    if request.misspelled.is_some() {
        return Err("OTLP/JSON spells its fields like resourceSpans, without underscores".into());
    }
    Ok(Records { spans: flatten(request.resource_spans)?, logs: flatten(request.resource_logs)? })
}

fn flatten(resources: Option<Vec<Resource<'_>>>) -> Parsed<Vec<ResourceRecord<&RawValue>>> {
    let mut all = Vec::new();
    for Resource { description, scopes } in resources.into_iter().flatten() {
        let text = description.map_or("null", RawValue::get);
        if text.len() > MAX_RESOURCE_BYTES {
            return Err("a resource has more than 1 MiB of attributes".into());
        }
        let description: Value = serde_json::from_str(text)?;
        let records = scopes.into_iter().flatten().flat_map(|scope| scope.records.unwrap_or_default());
        all.extend(ResourceRecord::all(&attributes(&description["attributes"], 0), records));
    }
    Ok(all)
}

pub(super) fn span(span: &Value) -> Span {
    let event = |event: &Value| (string(event, &["name"]).to_owned(), attributes(&event["attributes"], 0));
    // The code is a number in OTLP/JSON, and its name in files of some exporters.
    let has_failed = span["status"]["code"] == 2 || span["status"]["code"] == "STATUS_CODE_ERROR";
    Span {
        trace_id: string(span, &["traceId"]).to_owned(),
        id: string(span, &["spanId"]).to_owned(),
        parent_id: string(span, &["parentSpanId"]).to_owned(),
        name: string(span, &["name"]).to_owned(),
        start: time(&span["startTimeUnixNano"]),
        end: time(&span["endTimeUnixNano"]),
        attributes: attributes(&span["attributes"], 0),
        events: list(&span["events"]).iter().map(event).collect(),
        error: has_failed.then(|| string(&span["status"], &["message"]).to_owned()),
        is_root: string(span, &["parentSpanId"]).is_empty(),
    }
}

pub(super) fn log(record: &Value) -> Span {
    let time = match time(&record["timeUnixNano"]) {
        0 => time(&record["observedTimeUnixNano"]),
        known => known,
    };
    let trace_id = string(record, &["traceId"]).to_owned();
    let name = string(record, &["eventName"]).to_owned();
    let log = Span::of_log(trace_id, time, name, attributes(&record["attributes"], 0), plain(&record["body"], 0));
    Span { parent_id: string(record, &["spanId"]).to_owned(), ..log }
}

fn time(nanoseconds: &Value) -> u64 {
    text_of(nanoseconds).parse().unwrap_or_default()
}

fn attributes(pairs: &Value, depth: usize) -> Attributes {
    let pair = |pair: &Value| Some((pair["key"].as_str()?.to_owned(), plain(pair.get("value")?, depth)));
    list(pairs).iter().filter_map(pair).collect()
}

/// A typed value of OTLP as plain JSON.
fn plain(value: &Value, depth: usize) -> Value {
    let Some((kind, inner)) = value.as_object().and_then(|fields| fields.iter().next()) else { return Value::Null };
    let elements = field(inner, &["values"]);
    match kind.as_str() {
        // 64-bit numbers are texts.
        "intValue" => {
            inner.as_str().and_then(|text| text.parse::<i64>().ok()).map_or_else(|| inner.clone(), Value::from)
        }
        "arrayValue" if depth < MAX_DEPTH => list(elements).iter().map(|value| plain(value, depth + 1)).collect(),
        "kvlistValue" if depth < MAX_DEPTH => attributes(elements, depth + 1).into(),
        _ => inner.clone(),
    }
}

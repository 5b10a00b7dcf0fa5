//! OTLP's protobuf encoding.
//!
//! Attributes and their values are the protocol crate's types. That crate has spans and log records only together with
//! the SDK, so the messages around the attributes are declared here, with just the fields that are read.

use data_encoding::{BASE64, HEXLOWER};
use opentelemetry_proto::tonic::common::v1::{AnyValue, KeyValue, any_value};
use prost::{DecodeError, Message};
use serde_json::Value;

use super::resource::ResourceRecord;
use crate::spans::{Attributes, Span};

const STATUS_CODE_ERROR: i32 = 2;
/// More than prost's own limit on nesting.
const MAX_COUNTED_DEPTH: usize = 128;

/// `ExportTraceServiceRequest`, and `ExportLogsServiceRequest`, which has the same numbers down to its records.
#[derive(Message)]
struct Request {
    #[prost(message, repeated, tag = "1")]
    resources: Vec<Resource>,
}

#[derive(Message)]
struct Resource {
    #[prost(message, optional, tag = "1")]
    description: Option<ResourceDescription>,
    #[prost(message, repeated, tag = "2")]
    scopes: Vec<Scope>,
}

#[derive(Message)]
struct ResourceDescription {
    #[prost(message, repeated, tag = "1")]
    attributes: Vec<KeyValue>,
}

#[derive(Message)]
struct Scope {
    #[prost(bytes = "vec", repeated, tag = "2")]
    records: Vec<Vec<u8>>,
}

#[derive(Message)]
struct SpanRecord {
    #[prost(bytes = "vec", tag = "1")]
    trace_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    span_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "4")]
    parent_span_id: Vec<u8>,
    #[prost(string, tag = "5")]
    name: String,
    #[prost(fixed64, tag = "7")]
    start_time_unix_nano: u64,
    #[prost(fixed64, tag = "8")]
    end_time_unix_nano: u64,
    #[prost(message, repeated, tag = "9")]
    attributes: Vec<KeyValue>,
    #[prost(message, repeated, tag = "11")]
    events: Vec<Event>,
    #[prost(message, optional, tag = "15")]
    status: Option<Status>,
}

#[derive(Message)]
struct Event {
    #[prost(string, tag = "2")]
    name: String,
    #[prost(message, repeated, tag = "3")]
    attributes: Vec<KeyValue>,
}

#[derive(Message)]
struct Status {
    #[prost(string, tag = "2")]
    message: String,
    #[prost(int32, tag = "3")]
    code: i32,
}

#[derive(Message)]
struct LogRecord {
    #[prost(fixed64, tag = "1")]
    time_unix_nano: u64,
    #[prost(message, optional, tag = "5")]
    body: Option<AnyValue>,
    #[prost(message, repeated, tag = "6")]
    attributes: Vec<KeyValue>,
    #[prost(bytes = "vec", tag = "9")]
    trace_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "10")]
    span_id: Vec<u8>,
    #[prost(fixed64, tag = "11")]
    observed_time_unix_nano: u64,
    #[prost(string, tag = "12")]
    event_name: String,
}

/// The response to either request.
#[derive(Message)]
struct Response {
    #[prost(message, optional, tag = "1")]
    partial_success: Option<PartialSuccess>,
}

#[derive(Message)]
struct PartialSuccess {
    #[prost(uint64, tag = "1")]
    rejected: u64,
    #[prost(string, tag = "2")]
    error_message: String,
}

/// `google.rpc.Status`, without its details.
#[derive(Message)]
struct RpcStatus {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
}

/// The spans or log records of a request, not yet decoded.
pub(super) fn records(bytes: &[u8]) -> Result<Vec<ResourceRecord<Vec<u8>>>, DecodeError> {
    let mut all = Vec::new();
    for Resource { description, scopes } in Request::decode(bytes)?.resources {
        let described = attributes(description.map(|it| it.attributes).unwrap_or_default());
        all.extend(ResourceRecord::all(&described, scopes.into_iter().flat_map(|scope| scope.records)));
    }
    Ok(all)
}

pub(super) fn span(bytes: &[u8]) -> Result<Span, DecodeError> {
    let span = SpanRecord::decode(bytes)?;
    Ok(Span {
        trace_id: HEXLOWER.encode(&span.trace_id),
        id: HEXLOWER.encode(&span.span_id),
        parent_id: HEXLOWER.encode(&span.parent_span_id),
        name: span.name,
        start: span.start_time_unix_nano,
        end: span.end_time_unix_nano,
        attributes: attributes(span.attributes),
        events: span.events.into_iter().map(|event| (event.name, attributes(event.attributes))).collect(),
        error: span.status.filter(|status| status.code == STATUS_CODE_ERROR).map(|status| status.message),
        is_root: span.parent_span_id.is_empty(),
    })
}

pub(super) fn log(bytes: &[u8]) -> Result<Span, DecodeError> {
    let record = LogRecord::decode(bytes)?;
    let time = if record.time_unix_nano == 0 { record.observed_time_unix_nano } else { record.time_unix_nano };
    let trace_id = HEXLOWER.encode(&record.trace_id);
    let log = Span::of_log(trace_id, time, record.event_name, attributes(record.attributes), plain(record.body));
    Ok(Span { parent_id: HEXLOWER.encode(&record.span_id), ..log })
}

pub(super) fn partial_success(rejected: u64, reason: &str) -> Vec<u8> {
    Response { partial_success: Some(PartialSuccess { rejected, error_message: reason.to_owned() }) }.encode_to_vec()
}

/// The body of the response to a failed request in protobuf: a `google.rpc.Status`.
pub fn protobuf_status(code: i32, message: &str) -> Vec<u8> {
    RpcStatus { code, message: message.to_owned() }.encode_to_vec()
}

fn attributes(pairs: Vec<KeyValue>) -> Attributes {
    pairs.into_iter().map(|pair| (pair.key, plain(pair.value))).collect()
}

/// A typed value as plain JSON. Decoding has limited its depth.
fn plain(value: Option<AnyValue>) -> Value {
    match value.and_then(|value| value.value) {
        Some(any_value::Value::StringValue(text)) => text.into(),
        Some(any_value::Value::BoolValue(flag)) => flag.into(),
        Some(any_value::Value::IntValue(number)) => number.into(),
        Some(any_value::Value::DoubleValue(number)) => number.into(),
        Some(any_value::Value::ArrayValue(array)) => array.values.into_iter().map(Some).map(plain).collect(),
        Some(any_value::Value::KvlistValue(pairs)) => attributes(pairs.values).into(),
        Some(any_value::Value::BytesValue(bytes)) => BASE64.encode(&bytes).into(),
        // Only profiles have a table of strings.
        Some(any_value::Value::StringValueStrindex(_)) | None => Value::Null,
    }
}

/// An upper bound on the messages and strings that decoding allocates, each of which may take two bytes on the wire.
///
/// It needs no schema, because it also looks for fields in what may be a string.
pub(super) fn count_fields(bytes: &[u8]) -> usize {
    count_at(bytes, 0)
}

fn count_at(mut bytes: &[u8], depth: usize) -> usize {
    let mut count = 0;
    while depth < MAX_COUNTED_DEPTH
        && let Some(field) = next_field(&mut bytes)
    {
        if let Field::Delimited(inner) = field {
            count += 1 + count_at(inner, depth + 1);
        }
    }
    count
}

enum Field<'a> {
    Delimited(&'a [u8]),
    Other,
}

/// `None` at the end, and where the bytes are no field.
fn next_field<'a>(bytes: &mut &'a [u8]) -> Option<Field<'a>> {
    const VARINT: u64 = 0;
    const FIXED_64: u64 = 1;
    const DELIMITED: u64 = 2;
    const GROUP_START: u64 = 3;
    const GROUP_END: u64 = 4;
    const FIXED_32: u64 = 5;
    let wire_type = varint(bytes)? & 0b111;
    let length = match wire_type {
        VARINT => varint(bytes).map(|_| 0)?,
        FIXED_64 => 8,
        DELIMITED => usize::try_from(varint(bytes)?).ok()?,
        GROUP_START | GROUP_END => 0,
        FIXED_32 => 4,
        _ => return None,
    };
    let (inner, rest) = bytes.split_at_checked(length)?;
    *bytes = rest;
    Some(if wire_type == DELIMITED { Field::Delimited(inner) } else { Field::Other })
}

fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let (byte, rest) = bytes.split_first()?;
        *bytes = rest;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(value);
        }
    }
    None
}

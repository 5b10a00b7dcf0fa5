//! The gateway's Prometheus metrics. No label holds anything that a caller chooses.

use std::{
    pin::Pin,
    task::{Context, Poll},
    time::Instant,
};

use axum::{
    body::{Body, Bytes, HttpBody},
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use folklore_listener::to_prometheus_text;
use hyper::body::{Frame, SizeHint};
use prometheus_client::{
    encoding::text,
    metrics::{
        counter::{ConstCounter, Counter},
        family::Family,
        gauge::{ConstGauge, Gauge},
        histogram::{Histogram, exponential_buckets},
    },
    registry::Registry,
};
use serde_json::json;

use super::{daemon_watch::DaemonState, traffic::Counts};

const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Counters with one label.
type Counters = Family<[(&'static str, String); 1], Counter>;

pub(crate) struct Metrics {
    open_requests: Gauge,
    responses: Counters,
    response_seconds: Histogram,
    grades: Counters,
}

impl Metrics {
    pub fn new() -> Self {
        Self {
            open_requests: Gauge::default(),
            responses: Counters::default(),
            response_seconds: Histogram::new(exponential_buckets(0.005, 2.0, 16)),
            grades: Counters::default(),
        }
    }

    /// Counts a request, which stays open until its response has been sent or its client has left.
    pub async fn measure(&self, is_grade: bool, respond: impl Future<Output = Response>) -> Response {
        let began = Instant::now();
        let open = OpenRequest::new(&self.open_requests);
        let response = respond.await;
        if is_grade {
            add(&self.grades, "code", response.status().as_str(), 1);
        } else {
            add(&self.responses, "code", response.status().as_str(), 1);
            self.response_seconds.observe(began.elapsed().as_secs_f64());
        }
        response.map(|body| Body::new(CountedBody { body, _open: open }))
    }

    pub fn export(&self, counts: &Counts, daemon: DaemonState, queued: usize, is_draining: bool) -> Response {
        let flag = |is_set: bool| ConstGauge::new(i64::from(is_set));
        let mut registry = Registry::with_prefix("folklore_gateway");
        registry.register("daemon_up", "Whether the daemon answers", flag(daemon != DaemonState::Unreachable));
        registry.register("daemon_ready", "Whether the daemon can record runs", flag(daemon == DaemonState::Ready));
        registry.register("draining", "Whether the gateway was told to stop", flag(is_draining));
        registry.register("queued", "Deliveries that are queued for the daemon", ConstGauge::new(queued as i64));
        registry.register("open_requests", "Requests under way, including streams", self.open_requests.clone());
        registry.register("responses", "Responses to calls, by HTTP status", self.responses.clone());
        registry.register("response_seconds", "Time until a response begins", self.response_seconds.clone());
        registry.register("grades", "Responses of /folklore/end, by HTTP status", self.grades.clone());
        register_calls(&mut registry, counts);
        let mut encoded = String::new();
        match text::encode(&mut encoded, &registry) {
            Ok(()) => ([(header::CONTENT_TYPE, CONTENT_TYPE)], to_prometheus_text(&encoded)).into_response(),
            Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
        }
    }
}

fn register_calls(registry: &mut Registry, counts: &Counts) {
    let calls = Counters::default();
    add(&calls, "kind", "task", counts.tasks);
    add(&calls, "kind", "plain", counts.plain);
    registry.register("calls", "Model calls that were read", calls);
    let unread = Counters::default();
    for (reason, count) in &counts.unread {
        add(&unread, "reason", json!(reason).as_str().unwrap_or_default(), *count);
    }
    registry.register("unread_calls", "Model calls that could not be read", unread);
    let removed = ConstCounter::new(counts.thinking_removed.unwrap_or(0));
    registry.register("thinking_removed", "Calls that were sent again without their thinking", removed);
}

fn add(counters: &Counters, label: &'static str, value: &str, count: u64) {
    counters.get_or_create(&[(label, value.to_owned())]).inc_by(count);
}

/// Counts in a gauge until it is dropped.
struct OpenRequest(Gauge);

impl OpenRequest {
    fn new(gauge: &Gauge) -> Self {
        gauge.inc();
        Self(gauge.clone())
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.0.dec();
    }
}

struct CountedBody {
    body: Body,
    _open: OpenRequest,
}

impl HttpBody for CountedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

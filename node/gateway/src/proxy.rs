//! The gateway's HTTP server: its own routes, and the path of each request to the upstream and back.

use std::{sync::Arc, time::Duration};

use axum::{
    Json, Router,
    body::{Body, Bytes},
    extract::{Request, State},
    http::{HeaderMap, HeaderValue, Method, StatusCode, header, request::Parts},
    response::{IntoResponse, Response},
};
use folklore_client::Relay;
use folklore_listener::ProxyListener;
use folklore_pacing::activity;
use folklore_store::run::elide;
use reqwest::Url;
use serde_json::{Value, json};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{
    access::{self, Access, Purpose},
    api::{Api, Operation},
    bedrock,
    body::{self, Received},
    caches, compaction,
    daemon_watch::DaemonWatch,
    error::GatewayError,
    follow::Unfollowed,
    history::Mark,
    labels::Labels,
    metrics::Metrics,
    receipts::Receipts,
    recorder::Recorder,
    request::ModelRequest,
    response::{self, ResponseTo},
    scripts,
    settings::GatewayOptions,
    splice, thinking,
    tracker::{RECEIPT_WAIT, Tracker},
    traffic::{Traffic, Unread},
    untried_marks::UntriedMarks,
    upstream::Upstream,
};

const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// How much of the upstream's error the gateway quotes in its own.
const MAX_QUOTED_BYTES: usize = 500;
const NO_AUTHOR: &str = "no model learns from conversations, so only errors that the extractor recognises become \
                         lessons: run 'folklore fleet set --model NAME --upstream URL' on the daemon's machine, or \
                         pass --induce";

struct Gateway {
    upstream: Upstream,
    /// `None` on loopback, where no token is needed.
    access: Option<Arc<Access>>,
    metrics_access: Option<Arc<Access>>,
    daemon: Arc<DaemonWatch>,
    tracker: Arc<Tracker>,
    traffic: Traffic,
    untried_marks: UntriedMarks,
    metrics: Metrics,
    /// Cancelled when the gateway begins to drain.
    stop: CancellationToken,
}

/// A request on its way to the upstream.
struct Outgoing {
    body: Body,
    /// `None` if the response passes unread.
    response_to: Option<ResponseTo>,
    /// See [`Unfollowed::may_be_refused`].
    may_be_refused: bool,
    /// The body again and its latest signature, if it may have to be sent without its thinking.
    doubtful_thinking: Option<(Vec<Bytes>, Mark)>,
    /// See [`UntriedMarks::fallback`].
    unmarked: Option<Vec<Bytes>>,
}

impl From<Body> for Outgoing {
    fn from(body: Body) -> Self {
        Self { body, response_to: None, may_be_refused: false, doubtful_thinking: None, unmarked: None }
    }
}

/// Serves until `stop` is cancelled and the open requests have finished, and then ends the open runs.
pub async fn serve(
    listener: ProxyListener,
    upstream: Upstream,
    relay: Relay,
    daemon: DaemonWatch,
    settings: GatewayOptions,
    stop: CancellationToken,
) {
    let relay = Arc::new(relay);
    let is_remote = listener.is_remote();
    let grace = settings.stop;
    let drain = settings.drain;
    let daemon = Arc::new(daemon);
    let [access, metrics_access] = [Purpose::Calls, Purpose::Metrics].map(|purpose| {
        is_remote.then(|| Arc::new(Access::new(purpose, daemon.clone(), relay.clone(), settings.bank.clone())))
    });
    let recorder = Arc::new(Recorder::new(relay.clone(), settings, is_remote));
    let receipts = Arc::new(Receipts::new(&recorder));
    let tracker = Arc::new(Tracker::new(recorder.clone(), receipts.clone()));
    let gateway = Arc::new(Gateway {
        upstream,
        untried_marks: UntriedMarks::default(),
        access,
        metrics_access,
        daemon: daemon.clone(),
        tracker: tracker.clone(),
        traffic: Traffic::default(),
        metrics: Metrics::new(),
        stop: stop.clone(),
    });
    // The last deliveries need the current token too, so this task ends only with the process.
    tokio::spawn(async move { daemon.run().await });
    let upkeep = stop.run_until_cancelled(async {
        if gateway.ask_for_author().await == Some(false) {
            tracing::warn!("{NO_AUTHOR}");
        }
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            tracker.sweep();
            tracker.message_cache.sweep();
        }
    });
    let close = CancellationToken::new();
    let draining = async {
        stop.cancelled().await;
        tokio::time::sleep(drain).await;
        close.cancel();
    };
    let router = Router::new().fallback(handle).with_state(gateway.clone());
    tokio::join!(listener.serve(router, close.clone(), grace), draining, upkeep);
    tracker.end_all();
    tracker.close().await;
}

async fn handle(State(gateway): State<Arc<Gateway>>, request: Request) -> Response {
    activity::note();
    let (mut head, body) = request.into_parts();
    let (token, path) = access::take_token(&mut head);
    let token = token.as_deref();
    let mut response = match own_route(&path) {
        Some("health") => gateway.health(token).await,
        Some("ready") => gateway.readiness(),
        Some("metrics") => gateway.export_metrics(token.or(access::bearer_token(&head.headers))).await.into_response(),
        Some("script") => gateway.respond(head, body, token, path).await.into_response(),
        route => {
            let is_grade = route == Some("end");
            let respond = async { gateway.respond(head, body, token, path).await.into_response() };
            gateway.metrics.measure(is_grade, respond).await
        }
    };
    if gateway.stop.is_cancelled() {
        // The client's next request then goes to another replica, and cannot meet a closing connection.
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// The name of a route that is not forwarded. A client's base URL may end in `/v1`.
fn own_route(path: &str) -> Option<&str> {
    path.strip_prefix("/v1").unwrap_or(path).strip_prefix("/folklore/")
}

impl Gateway {
    async fn health(&self, token: Option<&str>) -> Response {
        let daemon = self.daemon.probe().await;
        if let Some(access) = &self.access
            && access.admit(token).await.is_err()
        {
            return Json(json!({"ok": true, "daemon": daemon})).into_response();
        }
        let calls = self.traffic.counts();
        Json(json!({"ok": true, "daemon": daemon, "author": self.has_author(), "calls": calls})).into_response()
    }

    /// The daemon's state does not count: its outage would take all replicas out, and the agents' model with them.
    fn readiness(&self) -> Response {
        let is_ready = !self.stop.is_cancelled();
        let status = if is_ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
        (status, Json(json!({"ok": is_ready}))).into_response()
    }

    async fn export_metrics(&self, token: Option<&str>) -> Result<Response, GatewayError> {
        if let Some(access) = &self.metrics_access {
            access.admit(token).await?;
        }
        let queued = self.tracker.recorder.queue.waiting();
        let daemon = self.daemon.probe().await;
        Ok(self.metrics.export(&self.traffic.counts(), daemon, queued, self.stop.is_cancelled()))
    }

    async fn respond(
        &self,
        mut head: Parts,
        body: Body,
        token: Option<&str>,
        path: String,
    ) -> Result<Response, GatewayError> {
        if let Some(access) = &self.access {
            access.admit(token).await?;
        }
        let mut labels = Labels::take(&mut head.headers, token.map(|secret| self.daemon.token.caller(secret)))?;
        if self.tracker.recorder.settings.assume_task {
            labels.is_task.get_or_insert(true);
        }
        match own_route(&path) {
            Some("end") if head.method == Method::POST => return self.tracker.grade(labels, body).await,
            Some("script") if head.method == Method::POST => {
                return scripts::run(&self.tracker.recorder, &labels, body).await;
            }
            Some(_) => return Err(GatewayError::UnknownRoute),
            None => {}
        }
        if head.headers.get(header::UPGRADE).is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"websocket")) {
            self.count_unread(Unread::Websocket, &path);
            return Err(GatewayError::Websocket);
        }
        let url = self.upstream.url(&path, head.uri.query())?;
        let operation = Operation::of(&head.method, &path);
        if bedrock::is_signed(&head) {
            if matches!(operation, Operation::Generate(_) | Operation::Unknown(_)) {
                self.count_unread(Unread::Signed, &path);
            }
            return self.forward_signed(url, head, body).await;
        }
        let outgoing = match operation {
            Operation::Generate(api) => self.read(api, false, &path, &mut head.headers, body, &labels).await?,
            Operation::Count(api) => self.read(api, true, &path, &mut head.headers, body, &labels).await?,
            Operation::CreateCache => return self.create_cache(url, head, body, &labels).await,
            Operation::Compact => return self.compact(url, head, body, &labels).await,
            Operation::Poll(api) => Outgoing { response_to: Some(ResponseTo::Poll(api, labels)), ..body.into() },
            Operation::Unknown(name) => {
                self.traffic.count_unread(Unread::UnknownApi, name);
                body.into()
            }
            Operation::Other => body.into(),
        };
        self.forward(url, head, outgoing).await
    }

    async fn forward(&self, url: Url, mut head: Parts, outgoing: Outgoing) -> Result<Response, GatewayError> {
        let Outgoing { body, mut response_to, may_be_refused, doubtful_thinking, unmarked } = outgoing;
        if response_to.is_some() || doubtful_thinking.is_some() {
            response::accept_readable_encodings(&mut head.headers);
        }
        let mut response = self.upstream.send(url.clone(), head.clone(), body).await?;
        if let Some(unmarked) = unmarked.filter(|_| UntriedMarks::may_be_cause_of(&response)) {
            response = self.untried_marks.retry(&self.upstream, url.clone(), head.clone(), &unmarked).await?;
        }
        let is_refused = response.status() == StatusCode::BAD_REQUEST;
        // Clients give up at a 400, and try again after a 503.
        if is_refused && may_be_refused {
            return Err(GatewayError::AdditionsUnknown);
        }
        if is_refused && let Some((body, signature)) = doubtful_thinking {
            response = self.retry_without_thinking(url, head, &body.concat(), signature, response).await?;
            if response.status().is_success() {
                self.traffic.count_removed_thinking();
                if let Some(ResponseTo::Call(_, exchange)) = &mut response_to {
                    exchange.thinking_removed(signature);
                }
            }
        }
        match response_to {
            Some(response_to) if response.status().is_success() => {
                Ok(response::observe(response, self.tracker.clone(), response_to))
            }
            _ => Ok(response),
        }
    }

    /// Returns `refusal` as it is unless that blames the thinking.
    async fn retry_without_thinking(
        &self,
        url: Url,
        mut head: Parts,
        body: &[u8],
        signature: Mark,
        refusal: Response,
    ) -> Result<Response, GatewayError> {
        let (refusal, error) = response::with_text(refusal).await?;
        if !thinking::is_refusal(&error) {
            return Ok(refusal);
        }
        let Some(body) = thinking::remove_through(body, signature) else { return Ok(refusal) };
        head.headers.remove(header::CONTENT_ENCODING);
        head.headers.insert(header::CONTENT_LENGTH, body.len().into());
        self.upstream.send(url, head, body.into()).await
    }

    /// A signed request passes unchanged, because its client may have signed it for the upstream's host.
    async fn forward_signed(&self, url: Url, head: Parts, body: Body) -> Result<Response, GatewayError> {
        let response = self.upstream.send(url, head, body).await?;
        let status = response.status();
        if !matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
            return Ok(response);
        }
        let (_, error) = response::with_text(response).await?;
        Err(GatewayError::Signed(status, elide(&error, MAX_QUOTED_BYTES)))
    }

    async fn create_cache(
        &self,
        url: Url,
        mut head: Parts,
        body: Body,
        labels: &Labels,
    ) -> Result<Response, GatewayError> {
        let request = match body::receive(body).await? {
            Received::Whole(bytes) => bytes,
            Received::TooLong(start, rest) => return self.upstream.send(url, head, body::rejoin(start, rest)).await,
        };
        let decoded = body::decompress(&head.headers, &request).unwrap_or_default();
        if body::check_values(&decoded).is_err() || !caches::offers_tools(&decoded) {
            return self.upstream.send(url, head, request.into()).await;
        }
        response::accept_readable_encodings(&mut head.headers);
        let response = self.upstream.send(url, head, request.into()).await?;
        let (response, text) = response::with_text(response).await?;
        self.tracker.note_cache(labels, &text).await;
        Ok(response)
    }

    async fn compact(&self, url: Url, mut head: Parts, body: Body, labels: &Labels) -> Result<Response, GatewayError> {
        let parse = |bytes: &[u8]| -> Value {
            body::check_values(bytes).ok().and_then(|()| serde_json::from_slice(bytes).ok()).unwrap_or_default()
        };
        let request = match body::receive(body).await? {
            Received::Whole(bytes) => bytes,
            Received::TooLong(start, rest) => return self.upstream.send(url, head, body::rejoin(start, rest)).await,
        };
        let decoded = body::decompress(&head.headers, &request).unwrap_or_default();
        response::accept_readable_encodings(&mut head.headers);
        let (mut response, text) = response::with_text(self.upstream.send(url, head, request.into()).await?).await?;
        let request = parse(&decoded);
        let compacted = parse(text.as_bytes());
        self.tracker.note_compaction(labels, &request, &compacted).await;
        // Only a history that the server has kept can hold added text.
        if request["previous_response_id"].is_string()
            && let Some(cleaned) = compaction::without_added_text(&compacted)
        {
            response.headers_mut().remove(header::CONTENT_ENCODING);
            response.headers_mut().insert(header::CONTENT_LENGTH, cleaned.len().into());
            *response.body_mut() = cleaned.into();
        }
        Ok(response)
    }

    /// Reads a model call and adds its text. One that is not understood stays as it is.
    async fn read(
        &self,
        api: Api,
        only_counts: bool,
        path: &str,
        headers: &mut HeaderMap,
        body: Body,
        labels: &Labels,
    ) -> Result<Outgoing, GatewayError> {
        let received = match body::receive(body).await? {
            Received::Whole(bytes) => bytes,
            Received::TooLong(start, rest) => {
                if !only_counts {
                    self.tracker.recorder.note_unread(labels, Unread::TooLong);
                }
                self.count_unread(Unread::TooLong, path);
                let edited =
                    self.with_earlier_texts(api, only_counts, path, &start, labels).await.unwrap_or(start.clone());
                body::add_to_length(headers, edited.len() - start.len());
                return Ok(body::rejoin(edited, rest).into());
            }
        };
        let followed = async {
            let decoded = body::decompress(headers, &received)?;
            let known = &self.tracker.message_cache;
            let mut request = ModelRequest::read(api, path, &decoded, true, |list| known.take(api, labels, list))?;
            if let Some(cache) = &request.cache {
                request.has_cached_tools = self.tracker.cache_has_tools(labels, cache).await;
            }
            let treatment = self.tracker.follow(&request, labels, only_counts).await?;
            known.put(api, labels, &decoded, request.messages);
            Ok::<(Bytes, _), Unfollowed>((decoded.clone(), treatment))
        };
        let (decoded, mut treatment) = match followed.await {
            Ok(followed) => followed,
            Err(Unfollowed { reason, may_be_refused }) => {
                if !only_counts {
                    if matches!(reason, Unread::NoDaemon | Unread::TooLong | Unread::Encoding) {
                        self.tracker.recorder.note_unread(labels, reason);
                    }
                    self.count_unread(reason, path);
                }
                return Ok(Outgoing { may_be_refused, ..Body::from(received).into() });
            }
        };
        if !only_counts && let Some(reason) = treatment.unread {
            self.count_unread(reason, path);
        } else if !only_counts {
            self.traffic.count(treatment.is_task);
        }
        let is_unchanged = treatment.additions.is_empty() && treatment.refused_thinking.is_none();
        let has_doubts = treatment.refused_thinking.is_some() || treatment.doubtful_thinking.is_some();
        let unmarked = self.untried_marks.fallback(&decoded, &mut treatment.additions, has_doubts);
        let mut edited = splice::pieces(&decoded, treatment.additions);
        if let Some(signature) = treatment.refused_thinking
            && let Some(shorter) = thinking::remove_through(&edited.concat(), signature)
        {
            edited = vec![shorter];
        }
        let doubtful_thinking = treatment.doubtful_thinking.map(|signature| (edited.clone(), signature));
        let pieces = if is_unchanged {
            vec![received]
        } else {
            headers.remove(header::CONTENT_ENCODING);
            edited
        };
        headers.insert(header::CONTENT_LENGTH, pieces.iter().map(Bytes::len).sum::<usize>().into());
        let response_to = treatment.exchange.map(|exchange| ResponseTo::Call(api, Box::new(exchange)));
        let may_be_refused = treatment.may_be_refused;
        Ok(Outgoing { response_to, may_be_refused, doubtful_thinking, unmarked, body: body::of_pieces(pieces) })
    }

    /// The `start` of a request that is too long to hold in memory, with the texts that its conversation was given.
    async fn with_earlier_texts(
        &self,
        api: Api,
        only_counts: bool,
        path: &str,
        start: &Bytes,
        labels: &Labels,
    ) -> Option<Bytes> {
        let request = ModelRequest::read(api, path, start, false, |_| Default::default()).ok()?;
        let additions = self.tracker.follow(&request, labels, only_counts).await.ok()?.additions;
        (!additions.is_empty()).then(|| splice::pieces(start, additions).concat().into())
    }

    fn count_unread(&self, reason: Unread, path: &str) {
        self.traffic.count_unread(reason, path.rsplit(['/', ':']).next().unwrap_or_default());
    }

    /// Whether a model reflects on conversations. `None` if the daemon has not said.
    fn has_author(&self) -> Option<bool> {
        match self.tracker.recorder.settings.induce_url {
            Some(_) => Some(true),
            None => self.tracker.receipts.has_author(),
        }
    }

    async fn ask_for_author(&self) -> Option<bool> {
        self.tracker.receipts.find(Vec::new(), Instant::now() + RECEIPT_WAIT).await.ok()?;
        self.has_author()
    }
}

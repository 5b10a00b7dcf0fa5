//! Builds a router from the route table, and serves it on each listener.

use std::{io, sync::Arc};

use axum::{
    Extension, Router,
    extract::Request,
    http::{Method, StatusCode, Uri},
    middleware::{self, Next},
    response::Response,
    routing::{self, MethodFilter},
};
use folklore_api::ApiError;
use folklore_events::gateways::ROUTE;
use folklore_listener::{
    Hosts, LimitedBody, Limits, RemoteListener,
    connections::{self, STOP_GRACE},
    error_response, reply_error,
};
use folklore_pacing::Busy;
use tokio::{net::TcpListener, time};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::{
    MAX_RECALL_BODY_BYTES, Token,
    calls::Calls,
    dashboard,
    guard::{self, Authenticate, Guard},
    otlp_errors,
    routes::{Readiness, TABLE},
};
use crate::access::{Access, Authority};

/// The daemon's HTTP server.
pub struct HttpServer {
    pub local: TcpListener,
    pub remote: Option<RemoteListener>,
    /// The per-start token.
    pub token: Token,
    pub authority: Authority,
    /// Routes of other protocols. They find the `Caller` in the request's extensions.
    pub extra: Router,
}

impl HttpServer {
    /// Serves until `stop` is cancelled, then gives in-flight calls a grace period to finish.
    pub async fn run(self, stop: CancellationToken) -> io::Result<()> {
        let Self { local, remote, token, authority, extra } = self;
        tokio::spawn(authority.tokens().follow_files(stop.clone()));
        let (owner, probed) = (authority.owner(), authority.clone());
        let readiness = Extension(Readiness(Arc::new(move || probed.unreadiness())));
        let router = router().layer(readiness).merge(extra.layer(middleware::from_fn(buffer_body)));
        let lasting: Authenticate = Arc::new(move |secret| authority.authenticate(secret));
        let remote = remote.map(|RemoteListener { listener, tls, hosts }| {
            let (hosts, lasting) = (Hosts::Remote { names: hosts, tls: tls.is_some() }, lasting.clone());
            let authenticate: Authenticate = Arc::new(move |secret| lasting(secret).filter(|it| !it.is_local()));
            Endpoint { listener, tls, hosts, limits: Limits::remote(), authenticate }
                .serve(router.clone(), stop.clone())
        });
        let any_token = move |secret: &[u8]| if token.matches(secret) { Some(owner.clone()) } else { lasting(secret) };
        let local = Endpoint::loopback(local, Arc::new(any_token))?.serve(router, stop);
        futures::future::join_all(remote.into_iter().chain([local])).await;
        Ok(())
    }
}

/// One listener and its rules. Requests reach their route with their `Caller` in their extensions.
struct Endpoint {
    listener: TcpListener,
    tls: Option<TlsAcceptor>,
    hosts: Hosts,
    limits: Limits,
    authenticate: Authenticate,
}

impl Endpoint {
    fn loopback(listener: TcpListener, authenticate: Authenticate) -> io::Result<Self> {
        let hosts = Hosts::Loopback { port: listener.local_addr()?.port() };
        Ok(Self { listener, tls: None, hosts, limits: Limits::default(), authenticate })
    }

    async fn serve(self, mut router: Router, stop: CancellationToken) {
        let public = TABLE.iter().filter(|route| route.operation.access == Access::Public);
        let mut public_paths: Vec<_> = public.map(|route| route.operation.path).collect();
        for (path, file) in dashboard::files() {
            public_paths.push(path);
            router = router.route(path, file);
        }
        let guard = Arc::new(Guard { hosts: self.hosts, public_paths, authenticate: self.authenticate });
        let calls = Calls::new(stop.clone());
        let router = router
            .fallback(unknown_route)
            .method_not_allowed_fallback(wrong_method)
            .layer(middleware::from_fn(note_activity))
            .layer(middleware::from_fn_with_state(guard, guard::guard))
            .layer(middleware::from_fn(otlp_errors::translate))
            .layer(Extension(calls.clone()));
        connections::serve(self.listener, self.tls, router, stop, self.limits).await;
        calls.tasks.close();
        if time::timeout(STOP_GRACE, calls.tasks.wait()).await.is_err() {
            tracing::warn!(calls = calls.tasks.len(), "requests were still running when the HTTP server stopped");
        }
    }
}

fn router() -> Router {
    TABLE.iter().fold(Router::new(), |router, route| {
        let method = if route.operation.method == Method::GET { MethodFilter::GET } else { MethodFilter::POST };
        let respond = move |Extension(calls): Extension<Calls>, request: Request| async move {
            route.handle(request, calls).instrument(route.span()).await.unwrap_or_else(Response::from)
        };
        router.route(route.operation.path, routing::on(method, respond))
    })
}

/// Wakes the background tasks, unless the request only reads, as a health probe does, or is a gateway's poll.
async fn note_activity(request: Request, next: Next) -> Response {
    let is_poll = request.uri().path().ends_with(ROUTE);
    let _busy = (request.method() != Method::GET && !is_poll).then(Busy::begin);
    next.run(request).await
}

/// Applies the size and time limits to routes outside the table.
async fn buffer_body(request: Request, next: Next) -> Response {
    let (parts, body) = request.into_parts();
    match LimitedBody::new(body, MAX_RECALL_BODY_BYTES).read_all().await {
        Ok(bytes) => next.run(Request::from_parts(parts, bytes.into())).await,
        Err(error) => error.into(),
    }
}

async fn unknown_route(uri: Uri) -> Response {
    let path = folklore_protocol::canonical::shorten(uri.path(), 80);
    error_response(ApiError::not_found(format!("no endpoint at {path}: see /openapi.json")))
}

async fn wrong_method(method: Method, uri: Uri) -> Response {
    let message = format!("{} does not take {method}: see the Allow header", uri.path());
    reply_error(StatusCode::METHOD_NOT_ALLOWED, &ApiError::bad_request(message))
}

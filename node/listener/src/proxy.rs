//! A listener for the gateway, with the API's rules for TLS, hosts and origins.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use axum::{
    Router,
    extract::{Request, State},
    http::header,
    middleware::{self, Next},
    response::Response,
};
use folklore_api::{ApiError, ApiResult};
use folklore_config::ServeSettings;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use crate::{
    RemoteListener,
    bind::bind,
    connections::{self, Limits},
    hosts::{Hosts, Rejection, is_by_address},
    remote::{RemoteError, parse_host},
};

/// A connection stays open for as long as its model writes.
const MAX_CONNECTIONS: usize = 4_096;
/// A balancer must be the one to close an idle connection, or a request may meet the close. Most do so after 60 to 600 s.
const KEEP_ALIVE: Duration = Duration::from_secs(620);
const LAST_CALL: Duration = Duration::from_secs(1);
/// Balancers and scrapers ask each replica for these at its own address, which no flag can list in advance.
const PROBE_PATHS: [&str; 3] = ["/folklore/health", "/folklore/ready", "/folklore/metrics"];

pub struct ProxyListener {
    listener: TcpListener,
    address: SocketAddr,
    tls: Option<TlsAcceptor>,
    hosts: Hosts,
    is_remote: bool,
}

impl ProxyListener {
    /// A loopback address without TLS or a proxy is for this machine alone.
    pub async fn bind(address: SocketAddr, settings: ServeSettings) -> ApiResult<Self> {
        let is_local = address.ip().is_loopback() && settings.tls_cert.is_none() && !settings.behind_proxy;
        let allowed: Vec<String> = settings.allowed_hosts.iter().map(|it| parse_host(it)).collect::<Result<_, _>>()?;
        let remote =
            match RemoteListener::bind(&ServeSettings { address: (!is_local).then_some(address), ..settings }).await {
                Err(RemoteError::Unencrypted) => {
                    let needs = "needs both --tls-cert and --tls-key, or --behind-proxy if a proxy terminates TLS";
                    return Err(ApiError::bad_request(format!("listening beyond loopback {needs}")));
                }
                remote => remote?,
            };
        let (listener, tls, names) = match remote {
            Some(RemoteListener { listener, tls, hosts }) => (listener, tls, Some(hosts)),
            // Docker Desktop's containers reach loopback under a name of their own.
            None => (bind(address).await?, None, Some(allowed).filter(|names| !names.is_empty())),
        };
        let address = listener.local_addr().unwrap_or(address);
        let loopback = Hosts::Loopback { port: address.port() };
        let hosts = names.map_or(loopback, |names| Hosts::Remote { names, tls: tls.is_some() });
        Ok(Self { listener, address, tls, hosts, is_remote: !is_local })
    }

    pub fn url(&self) -> String {
        format!("{}://{}", if self.tls.is_some() { "https" } else { "http" }, self.address)
    }

    /// Whether callers may be on other machines, and so need a token.
    pub fn is_remote(&self) -> bool {
        self.is_remote
    }

    /// After `stop`, open requests have `grace` to finish.
    pub async fn serve(self, router: Router, stop: CancellationToken, grace: Duration) {
        let router = router.layer(middleware::from_fn_with_state(Arc::new(self.hosts), guard));
        let limits = Limits {
            connections: MAX_CONNECTIONS,
            keep_alive: Some(KEEP_ALIVE),
            last_call: LAST_CALL,
            stop: grace,
            ..Limits::default()
        };
        connections::serve(self.listener, self.tls, router, stop, limits).await;
    }
}

async fn guard(State(hosts): State<Arc<Hosts>>, request: Request, next: Next) -> Response {
    // A page's GET has no `Origin`, and on loopback no token stops it.
    let is_from_page = request.headers().get("sec-fetch-site").is_some_and(|site| site != "none");
    match hosts.check(request.headers()) {
        Ok(()) if is_from_page => Rejection::CrossOrigin.into(),
        Ok(()) => next.run(request).await,
        Err(Rejection::UnknownHost) if !is_from_page && is_probe(&request) => next.run(request).await,
        Err(Rejection::NotLoopback(_)) => Rejection::UnknownHost.into(),
        Err(rejection) => rejection.into(),
    }
}

fn is_probe(request: &Request) -> bool {
    let headers = request.headers();
    PROBE_PATHS.contains(&request.uri().path()) && is_by_address(headers) && !headers.contains_key(header::ORIGIN)
}

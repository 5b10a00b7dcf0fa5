//! Forwards requests to the one configured server.

use std::{error::Error, time::Duration};

use axum::{
    body::{Body, HttpBody},
    http::{HeaderMap, header, request::Parts},
    response::Response,
};
use folklore_api::{ApiError, ApiResult};
use folklore_models::Endpoint;
use reqwest::{Url, redirect::Policy};

use super::error::GatewayError;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// Servers close idle connections after as little as 5 s, and a request that meets the close cannot be repeated.
const POOL_IDLE_TIMEOUT: Duration = Duration::from_secs(4);
/// Paths that get the API's version if the client's base URL lacks it.
const OPERATIONS: [&str; 6] = ["chat", "responses", "messages", "completions", "embeddings", "models"];
/// Headers that describe one connection.
const HOP_BY_HOP: [&str; 10] = [
    "connection",
    "expect",
    "host",
    "keep-alive",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

pub struct Upstream {
    endpoint: Endpoint,
    /// The base URL with its query, such as Azure's `api-version`.
    base: Url,
    http: reqwest::Client,
}

impl Upstream {
    pub fn new(url: &str) -> ApiResult<Self> {
        let invalid = |error: &dyn Error| ApiError::bad_request(format!("--upstream: {error}"));
        let endpoint = Endpoint::parse(url).map_err(|error| invalid(&error))?;
        let mut base = Url::parse(&endpoint.join("/")).map_err(|error| invalid(&error))?;
        base.set_query(Url::parse(url).map_err(|error| invalid(&error))?.query());
        let http = reqwest::Client::builder().redirect(Policy::none()).connect_timeout(CONNECT_TIMEOUT);
        let mut http = http.pool_idle_timeout(POOL_IDLE_TIMEOUT).no_gzip().no_deflate().no_brotli().no_zstd();
        // Without TLS, a proxy from the environment could read callers' keys.
        if endpoint.is_self_hosted() {
            http = http.no_proxy();
        }
        if base.scheme() == "http" {
            http = http.tls_certs_only([]);
        }
        let http = http.build().map_err(|error| ApiError::failed(format!("cannot create an HTTP client: {error}")))?;
        Ok(Self { endpoint, base, http })
    }

    /// Only the path and the query come from the request, and they cannot leave the base URL.
    pub(crate) fn url(&self, path: &str, query: Option<&str>) -> Result<Url, GatewayError> {
        let is_operation = path.split('/').nth(1).is_some_and(|first| OPERATIONS.contains(&first));
        let joined = self.endpoint.join(&format!("{}{path}", if is_operation { "/v1" } else { "" }));
        let mut url = self.base.clone();
        url.set_path(joined.strip_prefix(&url.origin().ascii_serialization()).ok_or(GatewayError::Path)?);
        url.set_query(query.or(self.base.query()));
        if url.path().starts_with(self.base.path()) { Ok(url) } else { Err(GatewayError::Path) }
    }

    /// Streams both bodies. Dropping the future or the response cancels the upstream's request.
    pub(crate) async fn send(&self, url: Url, head: Parts, body: Body) -> Result<Response, GatewayError> {
        let mut request = self.http.request(head.method, url).headers(end_to_end(head.headers));
        if !body.is_end_stream() {
            request = request.body(reqwest::Body::wrap_stream(body.into_data_stream()));
        }
        let mut answer = request.send().await.map_err(|error| self.failure(error))?;
        let status = answer.status();
        let headers = end_to_end(std::mem::take(answer.headers_mut()));
        let mut response = Response::new(Body::from_stream(answer.bytes_stream()));
        *response.status_mut() = status;
        *response.headers_mut() = headers;
        Ok(response)
    }

    /// Leaves out the URL, whose query may hold a key.
    fn failure(&self, error: reqwest::Error) -> GatewayError {
        let error = error.without_url();
        let cause = std::iter::successors(Some(&error as &dyn Error), |&error| error.source()).last();
        let cause = cause.map(ToString::to_string).unwrap_or_default();
        let failure = GatewayError::Upstream(self.base.origin().ascii_serialization(), cause);
        tracing::warn!("{failure}");
        failure
    }
}

fn end_to_end(mut headers: HeaderMap) -> HeaderMap {
    let listed = headers.get_all(header::CONNECTION).iter().filter_map(|value| value.to_str().ok());
    let listed: Vec<String> = listed.flat_map(|names| names.split(',')).map(|name| name.trim().to_owned()).collect();
    for name in listed.iter().map(String::as_str).chain(HOP_BY_HOP) {
        headers.remove(name);
    }
    headers
}

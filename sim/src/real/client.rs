//! A client for the HTTP API of a daemon or a gateway.

use std::{io, net::SocketAddr, time::Duration};

use serde_json::Value;
use ureq::{Agent, http::Request};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_RESPONSE_BYTES: u64 = 64 << 20;

/// Opens one connection per request. A status in the 400s is an error of the kind `InvalidInput`.
#[derive(Debug, Clone)]
pub(super) struct Client {
    base_url: String,
    headers: Vec<(&'static str, String)>,
}

impl Client {
    /// Reads the address and token that a daemon publishes in its home. Accepts only loopback addresses.
    pub(super) fn of_notice(notice: &Value) -> Option<Self> {
        let address: SocketAddr = notice.get("http")?.as_str()?.parse().ok()?;
        let token = notice.get("token")?.as_str()?.to_owned();
        let headers = vec![("Authorization", format!("Bearer {token}"))];
        address.ip().is_loopback().then(|| Self { base_url: format!("http://{address}/v1"), headers })
    }

    pub(super) fn of_gateway(address: SocketAddr) -> Self {
        Self { base_url: format!("http://{address}/folklore"), headers: Vec::new() }
    }

    pub(super) fn with_header(mut self, name: &'static str, value: &str) -> Self {
        self.headers.push((name, value.to_owned()));
        self
    }

    pub(super) fn get(&self, endpoint: &str, timeout: Duration) -> io::Result<Value> {
        self.request("GET", endpoint, (), timeout)
    }

    pub(super) fn post(&self, endpoint: &str, body: &Value, timeout: Duration) -> io::Result<Value> {
        self.request("POST", endpoint, body.to_string(), timeout)
    }

    fn request(
        &self,
        method: &str,
        endpoint: &str,
        body: impl ureq::AsSendBody,
        timeout: Duration,
    ) -> io::Result<Value> {
        // No proxy and no redirects, so that the token stays on loopback.
        let config = Agent::config_builder()
            .proxy(None)
            .max_redirects(0)
            .http_status_as_error(false)
            .timeout_connect(Some(CONNECT_TIMEOUT))
            .timeout_global(Some(timeout))
            .build();
        let mut request = Request::builder().method(method).uri(format!("{}/{endpoint}", self.base_url));
        for (name, value) in &self.headers {
            request = request.header(*name, value);
        }
        let request = request.header("Content-Type", "application/json").body(body).map_err(io::Error::other)?;
        let mut response = config.new_agent().run(request).map_err(ureq::Error::into_io)?;
        let body = response.body_mut().with_config().limit(MAX_RESPONSE_BYTES).read_to_vec();
        let body = body.map_err(ureq::Error::into_io)?;
        let value = if body.is_empty() { Value::Null } else { serde_json::from_slice(&body)? };
        let status = response.status().as_u16();
        if response.status().is_success() {
            return Ok(value);
        }
        let message = value.pointer("/error/message").and_then(Value::as_str).unwrap_or("no message");
        let kind = if (400..500).contains(&status) { io::ErrorKind::InvalidInput } else { io::ErrorKind::Other };
        Err(io::Error::new(kind, format!("{endpoint}: {message} ({status})")))
    }
}

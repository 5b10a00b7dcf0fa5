//! A client for a daemon's HTTP API.

use std::{io, net::SocketAddr, time::Duration};

use serde_json::Value;
use ureq::{Agent, http::Request};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_RESPONSE_BYTES: u64 = 64 << 20;

/// Opens one connection per request. Any status other than 200 is an error.
#[derive(Debug, Clone)]
pub(super) struct Client {
    address: SocketAddr,
    token: String,
}

impl Client {
    /// Reads the address and token that a daemon publishes in its home. Accepts only loopback addresses.
    pub(super) fn of_notice(notice: &Value) -> Option<Self> {
        let address: SocketAddr = notice.get("http")?.as_str()?.parse().ok()?;
        let token = notice.get("token")?.as_str()?.to_owned();
        address.ip().is_loopback().then_some(Self { address, token })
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
        let request = Request::builder()
            .method(method)
            .uri(format!("http://{}/v1/{endpoint}", self.address))
            .header("Authorization", format!("Bearer {}", self.token))
            .header("Content-Type", "application/json")
            .body(body)
            .map_err(io::Error::other)?;
        let mut response = config.new_agent().run(request).map_err(ureq::Error::into_io)?;
        let body = response.body_mut().with_config().limit(MAX_RESPONSE_BYTES).read_to_vec();
        let value: Value = serde_json::from_slice(&body.map_err(ureq::Error::into_io)?)?;
        let status = response.status().as_u16();
        if status == 200 {
            return Ok(value);
        }
        let message = value.pointer("/error/message").and_then(Value::as_str).unwrap_or("no message");
        Err(io::Error::other(format!("{endpoint}: {message} ({status})")))
    }
}

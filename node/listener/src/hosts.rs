//! Checks a request's `Host` and `Origin`, which defends against DNS rebinding and requests from web pages.

use std::net::IpAddr;

use axum::{
    http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header, uri::Authority},
    response::Response,
};
use folklore_api::ApiError;

use crate::body::reply_error;

#[derive(Debug, thiserror::Error)]
pub enum Rejection {
    #[error("the Host header must be 127.0.0.1:{0} or localhost:{0}")]
    NotLoopback(u16),
    #[error("this Host is not allowed: start the daemon or gateway with --allowed-host HOST")]
    UnknownHost,
    #[error("cross-origin requests are not allowed")]
    CrossOrigin,
    #[error(
        "no token: send 'Authorization: Bearer TOKEN' with one from 'folklore token create' or daemon.json; \
         for the dashboard, run 'folklore ui'"
    )]
    NoToken,
    #[error("invalid token: it is unknown or revoked; the one in daemon.json is local and changes at each start")]
    InvalidToken,
}

impl From<Rejection> for Response {
    fn from(rejection: Rejection) -> Self {
        let mut response = reply_error(StatusCode::FORBIDDEN, &ApiError::refused(rejection.to_string()));
        if matches!(rejection, Rejection::NoToken | Rejection::InvalidToken) {
            *response.status_mut() = StatusCode::UNAUTHORIZED;
            response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}

/// The hosts that a listener answers for.
pub enum Hosts {
    Loopback {
        port: u16,
    },
    /// Loopback and these names, on any port: proxies and containers remap ports.
    Remote {
        names: Vec<String>,
        tls: bool,
    },
}

impl Hosts {
    /// Accepts same-origin requests, and requests without `Origin` from non-browser clients.
    pub fn check(&self, headers: &HeaderMap) -> Result<(), Rejection> {
        let text = |name| only_header(headers, &name).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let host = text(header::HOST);
        let schemes: &[&str] = match self {
            Self::Loopback { port } if !is_loopback(host, *port) => return Err(Rejection::NotLoopback(*port)),
            Self::Remote { names, .. } if !is_listed(host, names) => return Err(Rejection::UnknownHost),
            Self::Loopback { .. } => &["http"],
            Self::Remote { tls: true, .. } => &["https"],
            Self::Remote { tls: false, .. } => &["http", "https"],
        };
        let origin = text(header::ORIGIN).split_once("://");
        let is_same = origin.is_some_and(|(scheme, name)| schemes.contains(&scheme) && name.eq_ignore_ascii_case(host));
        if is_same || !headers.contains_key(header::ORIGIN) { Ok(()) } else { Err(Rejection::CrossOrigin) }
    }
}

/// The value of a header that occurs exactly once.
pub fn only_header<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a HeaderValue> {
    let mut values = headers.get_all(name).iter();
    values.next().filter(|_| values.next().is_none())
}

/// The host in lower case, or its IP address in standard notation.
pub(crate) fn canonical_host(authority: &Authority) -> String {
    let host = authority.host();
    host.trim_matches(['[', ']']).parse::<IpAddr>().map_or_else(|_| host.to_ascii_lowercase(), |ip| ip.to_string())
}

/// The host and port of a `Host` header, in which user info is not allowed.
fn split_host(header: &str) -> Option<(String, u16)> {
    let authority = header.parse::<Authority>().ok().filter(|_| !header.contains('@'))?;
    Some((canonical_host(&authority), authority.port_u16().unwrap_or(80)))
}

/// Whether the request names its host by an IP address, which DNS rebinding cannot bring about.
pub(crate) fn is_by_address(headers: &HeaderMap) -> bool {
    let host = only_header(headers, &header::HOST).and_then(|value| split_host(value.to_str().ok()?));
    host.is_some_and(|(host, _)| host.parse::<IpAddr>().is_ok())
}

fn is_loopback_name(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

fn is_loopback(header: &str, port: u16) -> bool {
    split_host(header).is_some_and(|(host, given)| is_loopback_name(&host) && given == port)
}

fn is_listed(header: &str, names: &[String]) -> bool {
    split_host(header).is_some_and(|(host, _)| is_loopback_name(&host) || names.contains(&host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_hosts_with_our_port_are_ours() {
        for ours in ["127.0.0.1:4242", "localhost:4242", "LOCALHOST:4242", "[::1]:4242", "127.8.9.1:4242"] {
            assert!(is_loopback(ours, 4242), "{ours}");
        }
        for other in [
            "",
            "127.0.0.1",
            "127.0.0.1:4243",
            "evil.example:4242",
            "127.0.0.1.evil.example:4242",
            "localhost.evil.example:4242",
            "evil@127.0.0.1:4242",
            "0.0.0.0:4242",
            "192.0.2.1:4242",
            "127.0.0.1:4242/",
            "127.0.0.1:4242 ",
        ] {
            assert!(!is_loopback(other, 4242), "{other}");
        }
        assert!(is_loopback("localhost", 80));
    }
}

//! The opt-in listener for other machines.
//!
//! It is separate from the loopback listener. Remote clients therefore cannot use up the local CLI's connections, and
//! the per-start token is invalid here even if a proxy connects from loopback.

mod certificate;

use std::{net::IpAddr, path::PathBuf};

use axum::http::uri::Authority;
use folklore_api::ApiError;
use folklore_config::ServeSettings;
use tokio::net::TcpListener;
use tokio_rustls::{TlsAcceptor, rustls};

use self::certificate::acceptor;
use crate::{bind::BindError, hosts::canonical_host};

#[derive(Debug, thiserror::Error)]
pub enum RemoteError {
    #[error("--serve needs both --tls-cert and --tls-key, or --behind-proxy if a proxy terminates TLS")]
    Unencrypted,
    #[error("'{0}' is not a valid allowed host: give a name or an IP address, without a scheme or wildcard")]
    Host(String),
    #[error("cannot read the PEM file {}: {}", .0.display(), .1)]
    Pem(PathBuf, String),
    #[error("cannot use the TLS certificate and key: {0}")]
    Tls(#[from] rustls::Error),
    #[error(transparent)]
    Bind(#[from] BindError),
}

impl From<RemoteError> for ApiError {
    fn from(error: RemoteError) -> Self {
        match error {
            RemoteError::Bind(error) => error.into(),
            _ => Self::bad_request(error.to_string()),
        }
    }
}

pub struct RemoteListener {
    pub listener: TcpListener,
    pub tls: Option<TlsAcceptor>,
    pub hosts: Vec<String>,
}

impl RemoteListener {
    /// Returns `None` if the settings name no address.
    pub async fn bind(settings: &ServeSettings) -> Result<Option<Self>, RemoteError> {
        let Some(address) = settings.address else { return Ok(None) };
        let tls = match (&settings.tls_cert, &settings.tls_key) {
            (Some(certificate), Some(key)) => Some(acceptor(certificate, key)?),
            (None, None) if settings.behind_proxy => None,
            _ => return Err(RemoteError::Unencrypted),
        };
        let mut hosts = settings.allowed_hosts.iter().map(|host| parse_host(host)).collect::<Result<Vec<_>, _>>()?;
        hosts.extend((!address.ip().is_unspecified()).then(|| address.ip().to_string()));
        let listener = crate::connections::listen(address).map_err(|source| BindError::Io { address, source })?;
        let scheme = if tls.is_some() { "https" } else { "http" };
        tracing::info!("serving remote clients at {scheme}://{}", listener.local_addr().unwrap_or(address));
        Ok(Some(Self { listener, tls, hosts }))
    }
}

pub(crate) fn parse_host(text: &str) -> Result<String, RemoteError> {
    match (text.parse::<IpAddr>(), text.parse::<Authority>()) {
        (Ok(address), _) => Ok(address.to_string()),
        (_, Ok(authority)) if !text.contains(['*', '@', ',']) => Ok(canonical_host(&authority)),
        _ => Err(RemoteError::Host(text.into())),
    }
}

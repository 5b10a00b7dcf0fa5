//! Opens a listener on loopback.

use std::{io, net::SocketAddr};

use folklore_api::ApiError;
use tokio::net::TcpListener;

use crate::connections;

/// Failure to bind the HTTP listener.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// The address is not a loopback address. The per-start token grants full control of the node.
    #[error("--http listens on loopback only, not on {0}: use 127.0.0.1:PORT, and --serve for other machines")]
    NotLoopback(SocketAddr),
    /// The operating system could not bind the address.
    #[error("cannot listen on {address}: {source}")]
    Io {
        /// The requested address.
        address: SocketAddr,
        /// The underlying error.
        source: io::Error,
    },
}

impl From<BindError> for ApiError {
    fn from(error: BindError) -> Self {
        match error {
            BindError::NotLoopback(_) => Self::bad_request(error.to_string()),
            BindError::Io { .. } => Self::failed(error.to_string()),
        }
    }
}

/// Binds the HTTP listener. Port 0 selects a free port.
pub async fn bind(address: SocketAddr) -> Result<TcpListener, BindError> {
    if !address.ip().is_loopback() {
        return Err(BindError::NotLoopback(address));
    }
    connections::listen(address).map_err(|source| BindError::Io { address, source })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_server_opens_on_loopback_only() {
        let error = bind("0.0.0.0:0".parse().unwrap()).await.unwrap_err();
        assert!(error.to_string().contains("127.0.0.1:PORT"), "{error}");
    }
}

//! Settings of the remote HTTP listener, from the flags of `up` or from `serve.json` in the home.

use std::{net::SocketAddr, path::PathBuf};

use serde::Deserialize;

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, clap::Args)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ServeSettings {
    /// Also serve the HTTP API at this address, to tokens from 'folklore token create'; needs TLS or --behind-proxy
    #[arg(long = "serve", value_name = "ADDR")]
    pub address: Option<SocketAddr>,
    /// PEM certificate chain for --serve
    #[arg(long, value_name = "FILE", requires = "address")]
    pub tls_cert: Option<PathBuf>,
    /// PEM private key for --serve
    #[arg(long, value_name = "FILE", requires = "address")]
    pub tls_key: Option<PathBuf>,
    /// Let --serve use plain HTTP, because a proxy terminates TLS
    #[arg(long, requires = "address")]
    pub behind_proxy: bool,
    /// A host name or IP address by which clients reach --serve; repeatable
    #[arg(long = "allowed-host", value_name = "HOST", requires = "address")]
    pub allowed_hosts: Vec<String>,
}

impl ServeSettings {
    pub(crate) fn paths(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        self.tls_cert.iter_mut().chain(&mut self.tls_key)
    }
}

//! Accepts HTTP connections for the API and the gateway, with TLS, limits and host checks.
//!
//! [`bind()`] listens on loopback, [`RemoteListener`] for other machines, and [`ProxyListener`] for the gateway.
//! [`connections`] is the accept loop, [`Hosts`] checks `Host` and `Origin`, and [`LimitedBody`] bounds a request's
//! body.
//!
//! Routes and tokens belong in `api-server` and `gateway`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod bind;
mod body;
pub mod connections;
pub mod decompress;
mod hosts;
mod http2;
mod log_limit;
mod prometheus_text;
mod proxy;
mod remote;

pub use self::{
    bind::{BindError, bind},
    body::{
        HttpReply, LimitedBody, RequestError, discard, error_response, json_response, parse_json, reply, reply_error,
        to_json, with_type,
    },
    connections::Limits,
    decompress::DecompressError,
    hosts::{Hosts, Rejection, only_header},
    log_limit::is_power_of_ten,
    prometheus_text::to_prometheus_text,
    proxy::ProxyListener,
    remote::RemoteListener,
};

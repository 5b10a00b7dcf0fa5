//! Authentication, applied before the request body is read.
//!
//! A web page in the user's browser can reach loopback but does not know the token.

use std::sync::Arc;

use axum::{
    extract::{Request, State},
    http::header,
    middleware::Next,
    response::Response,
};
use folklore_listener::{Hosts, Rejection, discard, only_header};

use crate::access::Caller;

/// Returns the caller that a valid token stands for.
pub(super) type Authenticate = Arc<dyn Fn(&[u8]) -> Option<Caller> + Send + Sync>;

pub(super) struct Guard {
    pub hosts: Hosts,
    /// Every other path needs a token, whether or not it has a route.
    pub public_paths: Vec<&'static str>,
    pub authenticate: Authenticate,
}

pub(super) async fn guard(State(guard): State<Arc<Guard>>, mut request: Request, next: Next) -> Response {
    match guard.admit(&mut request) {
        Ok(()) => next.run(request).await,
        Err(rejection) => {
            discard(request.into_body().into_data_stream());
            rejection.into()
        }
    }
}

impl Guard {
    /// Adds the caller to the request's extensions.
    fn admit(&self, request: &mut Request) -> Result<(), Rejection> {
        self.hosts.check(request.headers())?;
        if !self.public_paths.contains(&request.uri().path()) {
            let token =
                only_header(request.headers(), &header::AUTHORIZATION).and_then(|value| bearer(value.as_bytes()));
            let caller = (self.authenticate)(token.ok_or(Rejection::NoToken)?).ok_or(Rejection::InvalidToken)?;
            request.extensions_mut().insert(caller);
        }
        Ok(())
    }
}

fn bearer(value: &[u8]) -> Option<&[u8]> {
    let (scheme, token) = value.split_at_checked(7)?;
    scheme.eq_ignore_ascii_case(b"bearer ").then_some(token.trim_ascii())
}

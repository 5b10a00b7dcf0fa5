//! The dashboard's files, which are built in `node/dashboard`.

use axum::{
    body::Body,
    http::{HeaderName, StatusCode, header},
    response::Redirect,
    routing::{MethodRouter, get},
};
use folklore_dashboard::FILES;
use folklore_listener::with_type;

/// Allows no inline code, no other origin, no framing and no conversion of strings to HTML.
const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'";

/// The static files by path. They hold no data, so they need no token.
pub(super) fn files() -> impl Iterator<Item = (&'static str, MethodRouter)> {
    let files = FILES.map(|(path, media_type, content)| {
        let serve = move || async move {
            let headers = [
                (header::CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY),
                (header::REFERRER_POLICY, "same-origin"),
                (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
                (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
            ];
            (headers, with_type(StatusCode::OK, media_type, Body::from(content)))
        };
        (path, get(serve))
    });
    // Relative, because a proxy may add a path prefix.
    files.into_iter().chain([("/ui", get(|| async { Redirect::temporary("ui/") }))])
}

//! Takes Folklore's own headers out of a request, so that they are not forwarded.

use axum::http::{HeaderMap, HeaderValue};

/// Removes a header and its alias with `X-`. Routers such as LiteLLM pass on only headers with that prefix.
pub(crate) fn take_header(headers: &mut HeaderMap, name: &str) -> Option<HeaderValue> {
    let values = [headers.remove(name), headers.remove(format!("x-{name}"))];
    values.into_iter().flatten().find(|value| !value.is_empty())
}

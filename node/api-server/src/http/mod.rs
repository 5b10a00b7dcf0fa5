//! The HTTP API: JSON, authenticated by a bearer token.
//!
//! `POST /v1/<operation>` takes a JSON request (an empty body means `{}`) and returns a JSON response. Operations
//! without parameters use `GET`, and imports stream one JSON event per line. Errors are
//! `{"error":{"code":…,"message":…}}` with the matching HTTP status.
//!
//! A request passes through the accept loop of the crate `listener`, then `guard`, which exchanges its token for a
//! caller, and then its row of the table in `routes`, which checks the caller's permission, resolves its environment
//! and calls a service.

mod budget;
mod calls;
mod dashboard;
mod environments;
mod guard;
mod import;
mod openapi;
mod operation;
mod otlp;
mod otlp_errors;
mod routes;
pub(crate) mod server;
pub(crate) mod token;
mod transfer;

use folklore_api::{MAX_INDUCED_ANSWER_BYTES, MAX_RECALL_QUERY_BYTES};
use folklore_store::storage::runs::log::MAX_STEP_BYTES;

pub(crate) use environments::in_header as environment_in;
pub(crate) use routes::call;
pub(crate) use token::Token;

/// Body limit of `teach`. Fits the largest lesson with every character escaped.
pub const MAX_TEACH_BYTES: usize = 64 * 1024;
/// Body limit of `step`. Fits [`MAX_STEP_BYTES`] with every character escaped.
pub const MAX_STEP_BODY_BYTES: usize = 6 * MAX_STEP_BYTES + 4 * 1024;
/// Body limit of `state/write`. Fits the largest entry in base64.
const MAX_STATE_BODY_BYTES: usize = folklore_api::MAX_STATE_ENTRY_BYTES / 3 * 4 + 4 * 1024;
/// Body limit of `threads/write`. A larger value is sent in several requests.
const MAX_THREAD_BODY_BYTES: usize = 8 * 1024 * 1024;
/// Body limit of `recall`. Fits the largest query, doubled by JSON escapes.
const MAX_RECALL_BODY_BYTES: usize = 2 * MAX_RECALL_QUERY_BYTES;
/// The limit for a request with a system prompt and tool definitions, which JSON may have escaped.
const MAX_PROMPT_BODY_BYTES: usize = 2 * 1024 * 1024;
/// The body limit of `stats/scanned`, which names the sessions of each error.
const MAX_SCANNED_BODY_BYTES: usize = 8 * 1024 * 1024;
/// Default body limit. Fits an `import` with a few thousand paths.
pub const MAX_BODY_BYTES: usize = 256 * 1024;
/// Body limit of `induce/answer`, with room for JSON escapes.
pub(crate) const MAX_ANSWER_BODY_BYTES: usize = 2 * MAX_INDUCED_ANSWER_BYTES + MAX_BODY_BYTES;

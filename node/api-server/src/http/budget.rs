//! Bounds the memory of the large requests and responses that are in flight, over all listeners.

use std::time::Duration;

use axum::body::Bytes;
use folklore_api::{ApiError, ApiResult};
use tokio::sync::{Semaphore, SemaphorePermit};

use super::MAX_BODY_BYTES;

/// A request takes several times its size until it is stored.
const REQUEST_BYTES: usize = 48 << 20;
const RESPONSE_BYTES: usize = 128 << 20;
const MAX_WAIT: Duration = Duration::from_secs(8);

static REQUESTS: Semaphore = Semaphore::const_new(REQUEST_BYTES);
static RESPONSES: Semaphore = Semaphore::const_new(RESPONSE_BYTES);

fn overloaded() -> ApiError {
    ApiError::unavailable("too many large requests are in progress, and this one has changed nothing: try again")
}

/// Waits for room for a request's body, before it is read. A small one never waits behind large ones.
pub(super) async fn reserve_request(bytes: usize) -> ApiResult<Option<SemaphorePermit<'static>>> {
    if bytes <= MAX_BODY_BYTES {
        return Ok(None);
    }
    match tokio::time::timeout(MAX_WAIT, REQUESTS.acquire_many(bytes.min(REQUEST_BYTES) as u32)).await {
        Ok(Ok(permit)) => Ok(Some(permit)),
        _ => Err(overloaded()),
    }
}

/// Counts the response to a read until it has been sent. It cannot wait for room, because it is in memory already.
pub(super) fn hold_response(text: String) -> ApiResult<Bytes> {
    struct Held {
        text: String,
        _permit: SemaphorePermit<'static>,
    }

    impl AsRef<[u8]> for Held {
        fn as_ref(&self) -> &[u8] {
            self.text.as_bytes()
        }
    }

    if text.len() <= MAX_BODY_BYTES {
        return Ok(text.into());
    }
    let permit = RESPONSES.try_acquire_many(text.len().min(RESPONSE_BYTES) as u32).map_err(|_| overloaded())?;
    Ok(Bytes::from_owner(Held { text, _permit: permit }))
}

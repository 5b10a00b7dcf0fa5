//! Runs each call in its own task, so that a client disconnect cannot interrupt a write.

use std::sync::Arc;

use futures::future::BoxFuture;
use tokio::sync::Semaphore;
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tracing::Instrument;

use crate::api::{Answer, ApiError};

/// Maximum number of concurrent calls per listener. Further calls get status 503.
pub(super) const MAX_CALLS: usize = 256;

/// The calls in flight on one listener.
#[derive(Clone)]
pub(super) struct Calls {
    pub tasks: TaskTracker,
    pub stop: CancellationToken,
    slots: Arc<Semaphore>,
}

impl Calls {
    pub fn new(stop: CancellationToken) -> Self {
        Self { tasks: TaskTracker::new(), stop, slots: Arc::new(Semaphore::new(MAX_CALLS)) }
    }

    /// Runs a call to completion. A panic becomes an error.
    pub async fn run<T: Send + 'static>(&self, call: BoxFuture<'static, Answer<T>>) -> Answer<T> {
        let slot = self.slots.clone().try_acquire_owned().map_err(|_| {
            ApiError::unavailable(format!("{MAX_CALLS} requests are already in progress: try again later"))
        })?;
        let call = async move {
            let _slot = slot;
            call.await
        };
        self.tasks.spawn(call.in_current_span()).await.unwrap_or_else(|error| {
            tracing::error!(%error, "a request handler panicked or was cancelled");
            Err(ApiError::failed("internal error; see the daemon's log"))
        })
    }
}

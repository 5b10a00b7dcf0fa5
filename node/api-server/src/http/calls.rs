//! Runs each call in its own task, so that a client disconnect cannot interrupt a write.

use std::sync::Arc;

use folklore_api::{ApiError, ApiResult};
use folklore_listener::connections::MAX_CALLS;
use futures::future::BoxFuture;
use tokio::sync::Semaphore;
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tracing::Instrument;

/// The calls that agents' events may take. Further events wait, so that they cannot crowd out a `teach` or `doctor`.
const MAX_CALLS_IN_TURN: usize = MAX_CALLS / 2;

/// The calls in flight on one listener.
#[derive(Clone)]
pub(super) struct Calls {
    pub tasks: TaskTracker,
    pub stop: CancellationToken,
    slots: Arc<Semaphore>,
    turns: Arc<Semaphore>,
}

impl Calls {
    pub fn new(stop: CancellationToken) -> Self {
        let slots = Arc::new(Semaphore::new(MAX_CALLS));
        Self { tasks: TaskTracker::new(), stop, slots, turns: Arc::new(Semaphore::new(MAX_CALLS_IN_TURN)) }
    }

    /// Like [`Self::run`], after a wait for one of [`MAX_CALLS_IN_TURN`]. A client that leaves meanwhile cancels its call.
    pub async fn run_in_turn<T: Send + 'static>(&self, call: BoxFuture<'static, ApiResult<T>>) -> ApiResult<T> {
        let turn = self.turns.clone().acquire_owned().await;
        let call = async move {
            let _turn = turn;
            call.await
        };
        self.run(Box::pin(call)).await
    }

    /// Runs a call to completion. A panic becomes an error.
    pub async fn run<T: Send + 'static>(&self, call: BoxFuture<'static, ApiResult<T>>) -> ApiResult<T> {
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

#[cfg(test)]
mod tests {
    use futures::{FutureExt, future::join_all};

    use super::*;

    #[tokio::test]
    async fn a_flood_of_events_waits_and_leaves_room_for_other_calls() {
        let calls = Calls::new(CancellationToken::new());
        let release = CancellationToken::new();
        let event = |_| calls.run_in_turn(release.clone().cancelled_owned().map(Ok).boxed());
        let mut events = join_all((0..2 * MAX_CALLS).map(event));
        while calls.tasks.len() < MAX_CALLS_IN_TURN {
            assert!(futures::poll!(&mut events).is_pending());
            tokio::task::yield_now().await;
        }
        assert_eq!(calls.run(async { Ok("taught") }.boxed()).await.unwrap(), "taught");
        release.cancel();
        assert!(events.await.iter().all(Result::is_ok));
    }

    #[tokio::test]
    async fn a_panic_becomes_an_error_without_its_message() {
        let calls = Calls::new(CancellationToken::new());
        let error = calls.run::<()>(async { panic!("a test asked for it") }.boxed()).await.unwrap_err();
        assert_eq!(error, ApiError::failed("internal error; see the daemon's log"));
        assert_eq!(calls.run(async { Ok("taught") }.boxed()).await.unwrap(), "taught");
    }
}

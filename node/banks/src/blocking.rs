//! Moves disk work off the async runtime, and tracks it for shutdown.

use std::sync::Arc;

use folklore_api::{ApiError, ApiResult};
use parking_lot::{Condvar, Mutex};
use tokio::{sync::RwLock, task::JoinError};

/// The services' blocking tasks. Each holds a read lock until it ends, even if its request was cancelled.
#[derive(Clone, Default)]
pub struct BlockingPool(Arc<RwLock<()>>);

impl BlockingPool {
    /// Calls `work` with `service` on a blocking thread.
    pub async fn run<S: Send + Sync + 'static, T: Send + 'static>(
        &self,
        service: &Arc<S>,
        work: impl FnOnce(&S) -> ApiResult<T> + Send + 'static,
    ) -> ApiResult<T> {
        let (service, running) = (service.clone(), self.0.clone().read_owned().await);
        let span = tracing::Span::current();
        let task = tokio::task::spawn_blocking(move || {
            let _running = running;
            span.in_scope(|| work(&service))
        });
        task.await.map_err(Self::panicked)?
    }

    pub fn is_idle(&self) -> bool {
        self.0.try_write().is_ok()
    }

    pub(crate) fn panicked(_: JoinError) -> ApiError {
        ApiError::failed("the request failed inside the daemon; see its log")
    }
}

/// A semaphore that limits how many blocking threads work at once.
pub struct ThreadLimit {
    free: Mutex<usize>,
    freed: Condvar,
}

pub struct Turn<'a>(&'a ThreadLimit);

impl ThreadLimit {
    pub const fn new(width: usize) -> Self {
        Self { free: Mutex::new(width), freed: Condvar::new() }
    }

    pub fn enter(&self) -> Turn<'_> {
        let mut free = self.free.lock();
        self.freed.wait_while(&mut free, |free| *free == 0);
        *free -= 1;
        Turn(self)
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        *self.0.free.lock() += 1;
        self.0.freed.notify_one();
    }
}

/// Awaits `future` on one of the runtime's blocking threads.
pub fn wait<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Handle::current().block_on(future)
}

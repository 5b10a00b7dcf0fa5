//! Per-connection state shared by the swarm task and the peer's session task.

use std::{
    pin::Pin,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll},
    time::Duration,
};

use futures::AsyncRead;
use libp2p::swarm::ConnectionId;
use tokio::time::{Instant, sleep};

use super::event::{DisconnectReason, Route};

/// One established connection.
#[derive(Debug, Clone)]
pub(super) struct Connection {
    pub(super) id: ConnectionId,
    /// The remote address, a multiaddr without `/p2p`; of the relay where it goes through one.
    pub(super) address: String,
    /// Whether this node dialled it.
    pub(super) dialer: bool,
    pub(super) route: Route,
    pub(super) activity: Activity,
    /// Why this node closed it. Set before closing, so that the session can tell a local close from a remote one.
    pub(super) close_reason: Arc<OnceLock<DisconnectReason>>,
}

/// When something was last received on a connection. Pings and bytes of frames both count, so that a long
/// transfer over a thin link, which delays the pings behind it, is not mistaken for a dead link.
#[derive(Debug, Clone)]
pub(super) struct Activity {
    since: Instant,
    last_ms: Arc<AtomicU64>,
}

impl Activity {
    pub(super) fn now() -> Self {
        Self { since: Instant::now(), last_ms: Arc::default() }
    }

    pub(super) fn touch(&self) {
        let ms = u64::try_from(self.since.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.last_ms.store(ms, Relaxed);
    }

    pub(super) fn idle_time(&self) -> Duration {
        let last = Duration::from_millis(self.last_ms.load(Relaxed));
        self.since.elapsed().saturating_sub(last)
    }

    /// Waits until nothing has been received for `duration`.
    pub(super) async fn silence(&self, duration: Duration) {
        while self.idle_time() < duration {
            sleep(duration.saturating_sub(self.idle_time())).await;
        }
    }
}

/// A stream that records activity whenever bytes arrive.
pub(super) struct ActivityReader<S> {
    pub(super) stream: S,
    pub(super) activity: Activity,
}

impl<S: AsyncRead + Unpin> AsyncRead for ActivityReader<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<std::io::Result<usize>> {
        let got = Pin::new(&mut self.stream).poll_read(cx, buffer);
        if matches!(got, Poll::Ready(Ok(n)) if n > 0) {
            self.activity.touch();
        }
        got
    }
}

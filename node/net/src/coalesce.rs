//! A socket wrapper that merges the first writes after a pause into one packet.
//!
//! When an idle connection wakes, Yamux sends a round-trip probe of its own, answers the peer's, and flushes after each
//! frame. Every such packet is mostly headers. While the first write is held back, Noise buffers the frames behind it.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use futures::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, Sleep, sleep};

/// A connection that writes more often than this is never delayed.
const PAUSE: Duration = Duration::from_secs(1);
const DELAY: Duration = Duration::from_millis(1);

pub(super) struct Coalescing<S> {
    stream: S,
    last_write: Instant,
    delay: Option<Pin<Box<Sleep>>>,
}

impl<S> Coalescing<S> {
    pub(super) fn new(stream: S) -> Self {
        Self { stream, last_write: Instant::now(), delay: None }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Coalescing<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Coalescing<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if self.last_write.elapsed() >= PAUSE {
            ready!(self.delay.get_or_insert_with(|| Box::pin(sleep(DELAY))).as_mut().poll(cx));
            self.delay = None;
        }
        self.last_write = Instant::now();
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_close(cx)
    }
}

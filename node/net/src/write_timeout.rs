//! A socket wrapper with a write timeout.
//!
//! libp2p flushes a connection before closing it. With a full send buffer, that flush blocks for about 15 minutes on a
//! broken link, or forever if the peer stops reading, and leaks a task and a file descriptor. A healthy peer always
//! drains its socket, because Yamux buffers each stream up to its window. A stalled socket therefore indicates a dead
//! or hostile peer.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use futures::{AsyncRead, AsyncWrite};
use tokio::time::{Sleep, sleep};

/// A stream whose writes, flushes and close fail with `TimedOut` when they make no progress for `limit`.
pub(super) struct WriteTimeout<S> {
    stream: S,
    limit: Duration,
    waiting: Option<Pin<Box<Sleep>>>,
}

impl<S> WriteTimeout<S> {
    pub(super) fn new(stream: S, limit: Duration) -> Self {
        Self { stream, limit, waiting: None }
    }

    fn check_progress<T>(&mut self, progress: Poll<io::Result<T>>, cx: &mut Context<'_>) -> Poll<io::Result<T>> {
        if progress.is_ready() {
            self.waiting = None;
            return progress;
        }
        let limit = self.limit;
        let waiting = self.waiting.get_or_insert_with(|| Box::pin(sleep(limit)));
        ready!(waiting.as_mut().poll(cx));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for WriteTimeout<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for WriteTimeout<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let progress = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.check_progress(progress, cx)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let progress = Pin::new(&mut self.stream).poll_flush(cx);
        self.check_progress(progress, cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let progress = Pin::new(&mut self.stream).poll_close(cx);
        self.check_progress(progress, cx)
    }
}

#[cfg(test)]
mod tests {
    use futures::AsyncWriteExt;
    use tokio::time::{Instant, Interval, interval};

    use super::*;

    const LIMIT: Duration = Duration::from_millis(200);

    /// Takes one byte at each tick, or nothing at all.
    struct Valve(Option<Interval>);

    impl AsyncWrite for Valve {
        fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
            match &mut self.0 {
                Some(ticks) => ticks.poll_tick(cx).map(|_| Ok(bytes.len().min(1))),
                None => Poll::Pending,
            }
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            match &self.0 {
                Some(_) => Poll::Ready(Ok(())),
                None => Poll::Pending,
            }
        }

        fn poll_close(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
            self.poll_flush(cx)
        }
    }

    #[tokio::test]
    async fn what_nobody_takes_fails_after_the_limit() {
        for close in [false, true] {
            let mut stream = WriteTimeout::new(Valve(None), LIMIT);
            let begun = Instant::now();
            let ended = if close { stream.close().await } else { stream.write_all(&[0; 8]).await };
            let error = ended.expect_err("nothing is taken");
            assert_eq!(error.kind(), io::ErrorKind::TimedOut);
            assert!(begun.elapsed() >= LIMIT);
        }
    }

    #[tokio::test]
    async fn slow_progress_is_no_stall() {
        let mut stream = WriteTimeout::new(Valve(Some(interval(LIMIT / 4))), LIMIT);
        let begun = Instant::now();
        stream.write_all(&[0; 8]).await.expect("it goes on, slowly");
        stream.flush().await.expect("it goes on");
        assert!(begun.elapsed() > LIMIT);
    }
}

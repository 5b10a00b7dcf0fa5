//! The HTTP accept loop, with a connection limit and a header timeout.
//!
//! axum's server has neither, so a client could exhaust it with idle connections. Request bodies have their own
//! timeout. Responses have none, so a long import or sync is never cut off.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use axum::Router;
use hyper::{
    Request,
    body::Incoming,
    server::conn::http1,
    service::{Service, service_fn},
};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt},
    net::{TcpListener, TcpSocket, TcpStream},
    sync::{Notify, Semaphore},
    time,
};
use tokio_rustls::{LazyConfigAcceptor, TlsAcceptor, rustls::server::Acceptor, server::TlsStream};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::http2;

/// Maximum number of concurrent calls per listener. Further calls get status 503.
pub const MAX_CALLS: usize = 256;
/// How long shutdown waits for in-flight calls.
pub const STOP_GRACE: Duration = Duration::from_secs(10);

/// Connection limits.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Maximum open connections. The default is twice the call limit, to allow for idle keep-alive connections.
    pub(crate) connections: usize,
    /// Timeout for receiving request headers. Without `keep_alive`, it is also the idle timeout.
    pub(crate) head: Duration,
    /// A longer idle timeout for connections that have had a request. They are closed early if slots run short.
    pub(crate) keep_alive: Option<Duration>,
    /// How long a client that connected before the stop may take to send its first request.
    pub(crate) last_call: Duration,
    /// How long open requests may go on after the server was told to stop.
    pub(crate) stop: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: 2 * MAX_CALLS,
            head: Duration::from_secs(30),
            keep_alive: None,
            last_call: Duration::ZERO,
            stop: STOP_GRACE,
        }
    }
}

impl Limits {
    /// Anyone on the network can connect, so idle connections are closed sooner.
    pub fn remote() -> Self {
        Self { head: Duration::from_secs(10), ..Self::default() }
    }
}

/// A plain or encrypted stream. Boxing it compiles the HTTP server only once.
trait Transport: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Transport for T {}

/// Maximum size of the request line and headers.
const MAX_HEAD_BYTES: usize = 64 * 1024;
const MAX_HEADERS: usize = 64;
/// Backoff after `accept` fails, usually for lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Timeout for writing [`FULL`].
const REFUSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The response to a connection over the limit.
const FULL: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\ncontent-type: application/json\r\ncontent-length: 97\r\nconnection: \
close\r\n\r\n{\"error\":{\"code\":\"unavailable\",\"message\":\"too many connections to this daemon: try again later\"}}";

/// The connections that may wait to be accepted. Beyond the default of 128, a client would retry only after a second,
/// which is longer than a hook waits.
const BACKLOG: u32 = 1_024;

pub(crate) fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // On Windows, this option would let another process take the port.
    socket.set_reuseaddr(!cfg!(windows))?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Serves until `stop` is cancelled, then gives open connections a grace period to finish.
pub async fn serve(
    listener: TcpListener,
    tls: Option<TlsAcceptor>,
    router: Router,
    stop: CancellationToken,
    limits: Limits,
) {
    let slots = Arc::new(Semaphore::new(limits.connections));
    let open = TaskTracker::new();
    let shared = Arc::new(Shared { tls, router, stop: stop.clone(), limits, crowded: Notify::new() });
    let admit = |stream: TcpStream| {
        if limits.keep_alive.is_some() && slots.available_permits() < limits.connections / 8 {
            shared.crowded.notify_waiters();
        }
        match Arc::clone(&slots).try_acquire_owned() {
            Ok(slot) => {
                let shared = shared.clone();
                open.spawn(async move {
                    shared.serve_connection(stream).await;
                    drop(slot);
                });
            }
            // A TLS client could not read the refusal without a handshake.
            Err(_) if shared.tls.is_some() => {}
            // The timeout and the connection rate bound the number of these tasks.
            Err(_) => {
                open.spawn(refuse(stream));
            }
        }
    };
    while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
        match accepted {
            Ok((stream, _)) => admit(stream),
            Err(error) => {
                tracing::warn!(%error, "cannot accept an HTTP connection");
                time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    close(listener).into_iter().for_each(admit);
    open.close();
    if time::timeout(limits.stop, open.wait()).await.is_err() {
        tracing::warn!("connections were still open when the HTTP server stopped");
    }
}

/// Closes the port. Returns the connections that waited to be accepted, which would otherwise be reset.
fn close(listener: TcpListener) -> Vec<TcpStream> {
    let Ok(listener) = listener.into_std() else { return Vec::new() };
    let accept = || {
        let (stream, _) = listener.accept().ok()?;
        stream.set_nonblocking(true).ok()?;
        TcpStream::from_std(stream).ok()
    };
    std::iter::from_fn(accept).take(BACKLOG as usize).collect()
}

/// What the connections of one listener share.
struct Shared {
    tls: Option<TlsAcceptor>,
    router: Router,
    stop: CancellationToken,
    limits: Limits,
    /// Tells the open connections to close after their current request.
    crowded: Notify,
}

impl Shared {
    async fn serve_connection(&self, stream: TcpStream) {
        let stream = tokio::select! {
            stream = handshake(stream, self.tls.clone(), self.limits) => stream,
            () = self.last_call() => return,
        };
        match stream {
            Ok(stream) => match self.serve_requests(stream).await {
                Ok(()) => {}
                Err(error) if error.is_parse_version_h2() => http2::warn_unsupported(),
                Err(error) => tracing::debug!(%error, "HTTP connection failed"),
            },
            Err(error) => tracing::debug!(%error, "TLS handshake failed"),
        }
    }

    async fn serve_requests(&self, stream: Box<dyn Transport>) -> hyper::Result<()> {
        let requested = Arc::new(Notify::new());
        let router = TowerToHyperService::new(self.router.clone());
        let notifier = requested.clone();
        let service = service_fn(move |request: Request<Incoming>| {
            notifier.notify_one();
            router.call(request)
        });
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(self.limits.keep_alive.unwrap_or(self.limits.head))
            .max_buf_size(MAX_HEAD_BYTES)
            .max_headers(MAX_HEADERS)
            .serve_connection(TokioIo::new(stream), service);
        let mut connection = std::pin::pin!(connection);
        tokio::select! {
            biased;
            ended = &mut connection => return ended,
            () = requested.notified() => {}
            () = time::sleep(self.limits.head) => return Ok(()),
            () = self.last_call() => return Ok(()),
        }
        tokio::select! {
            biased;
            ended = &mut connection => return ended,
            () = self.stop.cancelled() => {}
            () = self.crowded.notified() => {}
        }
        connection.as_mut().graceful_shutdown();
        connection.await
    }

    async fn last_call(&self) {
        self.stop.cancelled().await;
        time::sleep(self.limits.last_call).await;
    }
}

async fn handshake(stream: TcpStream, tls: Option<TlsAcceptor>, limits: Limits) -> io::Result<Box<dyn Transport>> {
    // Responses are small and latency matters.
    let _ = stream.set_nodelay(true);
    Ok(match tls {
        Some(tls) => Box::new(time::timeout(limits.head, accept_tls(stream, &tls)).await??),
        None => Box::new(stream),
    })
}

async fn accept_tls(stream: TcpStream, tls: &TlsAcceptor) -> io::Result<TlsStream<TcpStream>> {
    let started = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
    if http2::is_required_by(&started.client_hello()) {
        http2::warn_unsupported();
    }
    started.into_stream(Arc::clone(tls.config())).await
}

async fn refuse(mut stream: TcpStream) {
    let told = async {
        stream.write_all(FULL).await?;
        stream.shutdown().await
    };
    // Best effort: the client may not be reading.
    let _ = time::timeout(REFUSE_TIMEOUT, told).await;
}

#[cfg(test)]
mod tests {
    use axum::routing::get;
    use tokio::io::AsyncReadExt;

    use super::*;

    const SHORT: Limits = Limits {
        connections: 2,
        head: Duration::from_millis(300),
        keep_alive: None,
        last_call: Duration::ZERO,
        stop: STOP_GRACE,
    };

    async fn server(limits: Limits) -> (std::net::SocketAddr, CancellationToken) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let stop = CancellationToken::new();
        let slow = get(|| async {
            time::sleep(Duration::from_millis(900)).await;
            "slow"
        });
        let router = Router::new().route("/", get(|| async { "here" })).route("/slow", slow);
        tokio::spawn(serve(listener, None, router, stop.clone(), limits));
        (address, stop)
    }

    async fn read_all(stream: &mut TcpStream) -> String {
        let mut text = Vec::new();
        let read = time::timeout(Duration::from_secs(30), stream.read_to_end(&mut text)).await;
        // A reset says as well that it is over.
        let _ = read.expect("the server ends the connection");
        String::from_utf8_lossy(&text).into_owned()
    }

    #[tokio::test]
    async fn a_head_that_does_not_come_in_time_ends_the_connection() {
        let (address, stop) = server(SHORT).await;
        for said in ["", "GET / HTTP/1.1\r\nHost: x\r\n"] {
            let mut stream = TcpStream::connect(address).await.unwrap();
            stream.write_all(said.as_bytes()).await.unwrap();
            let text = read_all(&mut stream).await;
            assert!(!text.contains("here"), "{text}");
        }
        stop.cancel();
    }

    #[tokio::test]
    async fn an_answer_that_takes_longer_than_a_head_may_is_not_cut() {
        let (address, stop) = server(SHORT).await;
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(b"GET /slow HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").await.unwrap();
        assert!(read_all(&mut stream).await.ends_with("slow"));
        stop.cancel();
    }

    #[tokio::test]
    async fn one_connection_too_many_is_told_and_a_place_comes_free() {
        let (address, stop) = server(Limits { head: Duration::from_secs(60), ..SHORT }).await;
        let mut idle = Vec::new();
        for _ in 0..2 {
            let mut stream = TcpStream::connect(address).await.unwrap();
            stream.write_all(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n").await.unwrap();
            let mut first = [0; 12];
            stream.read_exact(&mut first).await.unwrap();
            assert_eq!(&first, b"HTTP/1.1 200");
            idle.push(stream);
        }
        let mut third = TcpStream::connect(address).await.unwrap();
        let text = read_all(&mut third).await;
        let body = text.split("\r\n\r\n").nth(1).unwrap_or_default();
        assert!(text.contains("503") && serde_json::from_str::<folklore_api::ErrorBody>(body).is_ok(), "{text}");
        assert!(text.contains(&format!("content-length: {}", body.len())), "{text}");
        idle.clear();
        let ask = async {
            loop {
                let mut stream = TcpStream::connect(address).await.unwrap();
                let asked = stream.write_all(b"GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").await;
                if asked.is_ok() && read_all(&mut stream).await.ends_with("here") {
                    return;
                }
            }
        };
        time::timeout(Duration::from_secs(30), ask).await.expect("a place comes free");
        stop.cancel();
    }
}

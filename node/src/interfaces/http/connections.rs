//! The HTTP accept loop, with a connection limit and a header timeout.
//!
//! axum's server has neither, so a client could exhaust it with idle connections. Request bodies have their own
//! timeout. Responses have none, so a long import or sync is never cut off.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use axum::Router;
use hyper::server::conn::http1;
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    service::TowerToHyperService,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt},
    net::{TcpListener, TcpSocket, TcpStream},
    sync::Semaphore,
    time,
};
use tokio_rustls::{LazyConfigAcceptor, TlsAcceptor, rustls::server::Acceptor, server::TlsStream};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::{STOP_GRACE, calls::MAX_CALLS, http2};

/// Connection limits.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    /// Maximum open connections. The default is twice the call limit, to allow for idle keep-alive connections.
    pub(super) connections: usize,
    /// Timeout for receiving request headers, which is also the idle timeout.
    pub(super) head: Duration,
    /// How long open requests may go on after the server was told to stop.
    pub(super) stop: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self { connections: 2 * MAX_CALLS, head: Duration::from_secs(30), stop: STOP_GRACE }
    }
}

impl Limits {
    /// Anyone on the network can connect, so idle connections are closed sooner.
    pub(super) fn remote() -> Self {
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

pub(super) fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // On Windows, this option would let another process take the port.
    socket.set_reuseaddr(!cfg!(windows))?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Serves until `stop` is cancelled, then gives open connections a grace period to finish.
pub(super) async fn serve(
    listener: TcpListener,
    tls: Option<TlsAcceptor>,
    router: Router,
    stop: CancellationToken,
    limits: Limits,
) {
    let slots = Arc::new(Semaphore::new(limits.connections));
    let open = TaskTracker::new();
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = stop.cancelled() => break,
        };
        let stream = match accepted {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::warn!(%error, "cannot accept an HTTP connection");
                time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        match Arc::clone(&slots).try_acquire_owned() {
            Ok(slot) => {
                let (tls, router, stop) = (tls.clone(), router.clone(), stop.clone());
                open.spawn(async move {
                    match stop.run_until_cancelled(handshake(stream, tls, limits)).await {
                        Some(Ok(stream)) => serve_one(stream, router, stop, limits).await,
                        Some(Err(error)) => tracing::debug!(%error, "TLS handshake failed"),
                        None => {}
                    }
                    drop(slot);
                });
            }
            // A TLS client could not read the refusal without a handshake.
            Err(_) if tls.is_some() => {}
            // The timeout and the connection rate bound the number of these tasks.
            Err(_) => {
                open.spawn(refuse(stream));
            }
        }
    }
    drop(listener);
    open.close();
    if time::timeout(limits.stop, open.wait()).await.is_err() {
        tracing::warn!("connections were still open when the HTTP server stopped");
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

async fn serve_one(stream: Box<dyn Transport>, router: Router, stop: CancellationToken, limits: Limits) {
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(limits.head)
        .max_buf_size(MAX_HEAD_BYTES)
        .max_headers(MAX_HEADERS)
        .serve_connection(TokioIo::new(stream), TowerToHyperService::new(router));
    let mut connection = std::pin::pin!(connection);
    let ended = tokio::select! {
        ended = &mut connection => ended,
        () = stop.cancelled() => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    match ended {
        Ok(()) => {}
        Err(error) if error.is_parse_version_h2() => http2::warn_unsupported(),
        Err(error) => tracing::debug!(%error, "HTTP connection failed"),
    }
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

    const SHORT: Limits = Limits { connections: 2, head: Duration::from_millis(300), stop: STOP_GRACE };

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
        assert!(text.contains("503") && serde_json::from_str::<crate::api::ErrorBody>(body).is_ok(), "{text}");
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

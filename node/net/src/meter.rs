//! Counts traffic as the network carries it.
//!
//! Bytes are counted at each TCP socket and QUIC stream. No portable call reports a socket's packets, so their headers
//! and acknowledgements are estimated from the sizes of reads and writes.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll, ready},
};

use futures::{AsyncRead, AsyncWrite};
use libp2p::core::muxing::{StreamMuxer, StreamMuxerEvent};

/// The payload of a full packet on Ethernet.
const PACKET_PAYLOAD_BYTES: u64 = 1448;
/// Ethernet, IPv4, and TCP with timestamps.
const TCP_HEADER_BYTES: u64 = 14 + 20 + 32;
/// Ethernet, IPv4, UDP, QUIC's short header, a frame header and the authentication tag.
const QUIC_HEADER_BYTES: u64 = 14 + 20 + 8 + 10 + 6 + 16;

/// All traffic with peers since the network started, including encryption, keep-alives, relayed circuits and an
/// estimate of packet headers. Retransmissions, failed dials, QUIC handshakes and mDNS are not counted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct WireCount {
    /// Bytes received.
    pub bytes_in: u64,
    /// Bytes sent.
    pub bytes_out: u64,
}

#[derive(Debug, Default)]
pub(super) struct Meter {
    bytes_in: AtomicU64,
    bytes_out: AtomicU64,
}

impl Meter {
    pub(super) fn snapshot(&self) -> WireCount {
        WireCount { bytes_in: self.bytes_in.load(Relaxed), bytes_out: self.bytes_out.load(Relaxed) }
    }
}

/// A socket, a QUIC connection or one of its streams, whose traffic is counted.
pub(super) struct Metered<S> {
    inner: S,
    meter: Arc<Meter>,
    header_bytes: u64,
}

impl<S> Metered<S> {
    pub(super) fn tcp(inner: S, meter: Arc<Meter>) -> Self {
        Self { inner, meter, header_bytes: TCP_HEADER_BYTES }
    }

    pub(super) fn quic(inner: S, meter: Arc<Meter>) -> Self {
        Self { inner, meter, header_bytes: QUIC_HEADER_BYTES }
    }

    /// Counts a payload in its own direction, and an acknowledgement for every two packets in the other.
    fn count(&self, payload: usize, forward: &AtomicU64, backward: &AtomicU64) {
        let payload = payload as u64;
        let headers = payload.div_ceil(PACKET_PAYLOAD_BYTES) * self.header_bytes;
        forward.fetch_add(payload + headers, Relaxed);
        backward.fetch_add(headers / 2, Relaxed);
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Metered<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let read = ready!(Pin::new(&mut self.inner).poll_read(cx, buffer))?;
        self.count(read, &self.meter.bytes_in, &self.meter.bytes_out);
        Poll::Ready(Ok(read))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Metered<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.inner).poll_write(cx, bytes))?;
        self.count(written, &self.meter.bytes_out, &self.meter.bytes_in);
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_close(cx)
    }
}

impl<M: StreamMuxer<Substream: Unpin> + Unpin> StreamMuxer for Metered<M> {
    type Substream = Metered<M::Substream>;
    type Error = M::Error;

    fn poll_inbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<Self::Substream, M::Error>> {
        Pin::new(&mut self.inner).poll_inbound(cx).map_ok(|stream| Metered::quic(stream, self.meter.clone()))
    }

    fn poll_outbound(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<Self::Substream, M::Error>> {
        Pin::new(&mut self.inner).poll_outbound(cx).map_ok(|stream| Metered::quic(stream, self.meter.clone()))
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<(), M::Error>> {
        Pin::new(&mut self.inner).poll_close(cx)
    }

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<StreamMuxerEvent, M::Error>> {
        Pin::new(&mut self.inner).poll(cx)
    }
}

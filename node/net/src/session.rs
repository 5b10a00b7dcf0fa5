//! The per-peer task that establishes a session and carries its frames.
//!
//! A session has one outbound and one inbound stream, which may use different connections after a simultaneous dial.
//! The receiver acknowledges a stream with the byte [`ACCEPTED`]. The sender waits for that byte, so it never writes
//! frames to a rejected stream.
//!
//! Any failure ends the session and closes all connections to the peer, so neither side continues after a gap. There
//! are two exceptions:
//! - A second inbound stream means that the peer restarted. Its connection is kept for the next session.
//! - If a direct connection appears during a relayed session, a new session starts on the direct connection.

use std::{collections::HashSet, pin::Pin, sync::Arc, time::Duration};

use futures::{AsyncReadExt, AsyncWriteExt, future::pending, io::BufReader};
use libp2p::{Stream, swarm::ConnectionId};
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::{sleep, timeout},
};
use tracing::{debug, instrument, warn};

use super::{
    connection::{Activity, ActivityReader, Connection},
    event::{DisconnectReason, NetworkEvent},
    frame,
    identity::{PeerKey, peer_id_text},
    registry::Registry,
    send_queue::SendQueue,
    traffic::Traffic,
};

/// The byte by which an accepted stream is acknowledged (ASCII "acknowledge").
const ACCEPTED: u8 = 0x06;

/// How long opening a stream and its acknowledgement may take. Two round trips; generous for a bad link.
const OPEN_TIMEOUT: Duration = Duration::from_secs(6);

/// How often a stream is tried on one connection before the connection is given up.
const OPEN_ATTEMPTS: u32 = 4;

/// The wait after the first failed attempt; doubled each time.
const OPEN_BACKOFF: Duration = Duration::from_millis(100);

/// How long writing the acknowledgement may take. It is one byte into an empty window.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(5);

/// How long frames that had already arrived are still handed over, whole and in order, after the connection closed.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Frames are gathered up to this many bytes before they go to the transport; many small writes would each become
/// a Yamux frame and a Noise packet.
const WRITE_BATCH_BYTES: usize = 64 * 1024;

/// The read buffer of a stream.
const READ_BUFFER_BYTES: usize = 64 * 1024;

/// A message from a session task to the swarm task. Each task has only a few in flight.
pub(super) enum Request {
    /// Open a stream on a connection; `reply` is dropped where that fails.
    Open { peer: PeerKey, connection: ConnectionId, reply: oneshot::Sender<Stream> },
    /// Close a connection.
    Close { peer: PeerKey, connection: ConnectionId },
    /// A session was established or ended.
    Session { peer: PeerKey, up: bool },
}

/// An inbound stream and the connection that it came on.
pub(super) type Arrival = (ConnectionId, Stream);

/// The task of one peer. Ends when the peer has no connection left.
pub(super) struct PeerTask {
    pub(super) peer: PeerKey,
    /// The peer's connections, oldest first, kept current by the swarm task.
    pub(super) connections: watch::Receiver<Vec<Connection>>,
    pub(super) arrivals: mpsc::Receiver<Arrival>,
    pub(super) events: mpsc::Sender<NetworkEvent>,
    pub(super) requests: mpsc::UnboundedSender<Request>,
    pub(super) registry: Arc<Registry>,
    pub(super) outbound_frames: usize,
    pub(super) outbound_bytes: usize,
}

/// An inbound stream that has been acknowledged.
struct Accepted {
    connection: Connection,
    stream: Stream,
}

/// How a session ended, and the new inbound stream that made it end, if that was it.
struct Ending {
    reason: DisconnectReason,
    successor: Option<Arrival>,
}

impl From<DisconnectReason> for Ending {
    fn from(reason: DisconnectReason) -> Self {
        Self { reason, successor: None }
    }
}

impl PeerTask {
    /// Runs until the peer has no connection left, or the network stops.
    #[instrument(name = "session", skip_all, fields(peer = peer_id_text(&self.peer)))]
    pub(super) async fn run(mut self) {
        // Retired connections stay listed until the swarm has closed them.
        let mut retired = HashSet::new();
        let mut inbound = None;
        while let Some((connection, outbound)) = self.open(&mut retired, &mut inbound).await {
            let link = Arc::new(SendQueue::new(self.outbound_frames, self.outbound_bytes));
            self.registry.insert(self.peer, link.clone(), connection.route);
            self.request(Request::Session { peer: self.peer, up: true });
            let connected = NetworkEvent::Connected {
                peer: self.peer,
                address: connection.address.clone(),
                dialer: connection.dialer,
                route: connection.route,
            };
            let ending = if self.events.send(connected).await.is_ok() {
                self.carry(&link, &connection, outbound, inbound.take()).await
            } else {
                DisconnectReason::Stopping.into()
            };
            self.registry.remove(&self.peer);
            self.request(Request::Session { peer: self.peer, up: false });

            let successor = ending.successor.as_ref().map(|(id, _)| *id);
            let listed: Vec<Connection> = self.connections.borrow().clone();
            retired.retain(|id| listed.iter().any(|c| c.id == *id));
            let keep = |c: &Connection| {
                // A direct connection survives the end of a relayed session.
                successor == Some(c.id) || (connection.route.is_relayed() && !c.route.is_relayed())
            };
            for c in listed.iter().filter(|c| !keep(c)) {
                self.retire(c.id, &mut retired);
            }
            debug!(reason = %ending.reason, "session ended");
            let disconnected = NetworkEvent::Disconnected { peer: self.peer, reason: ending.reason };
            if self.events.send(disconnected).await.is_err() {
                return;
            }
            if let Some(arrival) = ending.successor {
                inbound = self.accept(arrival, &retired).await;
            }
        }
    }

    /// Opens an outbound stream on the newest usable connection, accepting an inbound one meanwhile. `None` when no
    /// connection is left.
    async fn open(
        &mut self,
        retired: &mut HashSet<ConnectionId>,
        inbound: &mut Option<Accepted>,
    ) -> Option<(Connection, Stream)> {
        loop {
            let newest = {
                let listed = self.connections.borrow_and_update();
                if listed.is_empty() {
                    return None;
                }
                listed.iter().rev().find(|c| !retired.contains(&c.id)).cloned()
            };
            let Some(connection) = newest else {
                tokio::select! {
                    changed = self.connections.changed() => changed.ok()?,
                    // A retired connection is being closed, and its streams with it.
                    Some(arrival) = self.arrivals.recv() => drop(arrival),
                }
                continue;
            };
            let mut wait = OPEN_BACKOFF;
            for attempt in 1..=OPEN_ATTEMPTS {
                match self.open_on(&connection, retired, inbound).await {
                    Ok(stream) => {
                        // The inbound stream may have gone with its connection in the meantime.
                        inbound.take_if(|accepted| self.listed(accepted.connection.id).is_none());
                        return Some((connection, stream));
                    }
                    Err(error) => debug!(attempt, error, "no stream yet"),
                }
                if self.listed(connection.id).is_none() {
                    break;
                }
                if attempt < OPEN_ATTEMPTS {
                    sleep(wait).await;
                    wait = wait.saturating_mul(2);
                }
            }
            self.retire(connection.id, retired);
        }
    }

    /// One attempt to open an acknowledged outbound stream on `connection`.
    async fn open_on(
        &mut self,
        connection: &Connection,
        retired: &HashSet<ConnectionId>,
        inbound: &mut Option<Accepted>,
    ) -> Result<Stream, &'static str> {
        let (reply, opened) = oneshot::channel();
        self.request(Request::Open { peer: self.peer, connection: connection.id, reply });
        let opening = timeout(OPEN_TIMEOUT, async {
            let mut stream = opened.await.map_err(|_| "protocol negotiation failed")?;
            let mut answer = [0u8; 1];
            stream.read_exact(&mut answer).await.map_err(|_| "the peer dropped it")?;
            if answer != [ACCEPTED] {
                return Err("unexpected reply from the peer");
            }
            Ok(stream)
        });
        let mut opening = std::pin::pin!(opening);
        loop {
            tokio::select! {
                opened = &mut opening => return opened.unwrap_or(Err("timed out")),
                Some(arrival) = self.arrivals.recv() => {
                    if let Some(accepted) = self.accept(arrival, retired).await {
                        *inbound = Some(accepted);
                    }
                }
            }
        }
    }

    /// Acknowledges an inbound stream, unless its connection is gone.
    async fn accept(&self, (id, mut stream): Arrival, retired: &HashSet<ConnectionId>) -> Option<Accepted> {
        if retired.contains(&id) {
            return None;
        }
        let connection = self.listed(id)?;
        acknowledge(&mut stream).await.ok()?;
        Some(Accepted { connection, stream })
    }

    /// Carries frames both ways until something ends the session.
    async fn carry(
        &mut self,
        link: &SendQueue,
        outbound_on: &Connection,
        outbound: Stream,
        inbound: Option<Accepted>,
    ) -> Ending {
        let traffic = self.registry.traffic(self.peer);
        let mut reading_on = inbound.as_ref().map(|accepted| accepted.connection.clone());
        let mut reader: Pin<Box<dyn Future<Output = DisconnectReason> + Send>> = match inbound {
            Some(Accepted { connection, stream }) => {
                Box::pin(self.reader(stream, connection.activity, traffic.clone(), true))
            }
            None => Box::pin(pending()),
        };
        let mut writer = std::pin::pin!(write_frames(outbound, link, &traffic, &self.registry.total));
        loop {
            tokio::select! {
                error = &mut writer => {
                    if reading_on.as_ref().is_some_and(|c| c.close_reason.get().is_none()) {
                        let _ = timeout(DRAIN_TIMEOUT, &mut reader).await;
                    }
                    let seen = DisconnectReason::StreamEnded(error.to_string());
                    return self.end_reason(seen, outbound_on, reading_on.as_ref()).into();
                }
                reason = &mut reader => return self.end_reason(reason, outbound_on, reading_on.as_ref()).into(),
                changed = self.connections.changed() => {
                    if changed.is_err() {
                        return DisconnectReason::Stopping.into();
                    }
                    let gone = |connection: &Connection| self.listed(connection.id).is_none();
                    if let Some(connection) = reading_on.as_ref().filter(|c| gone(c)) {
                        if connection.close_reason.get().is_none() {
                            let _ = timeout(DRAIN_TIMEOUT, &mut reader).await;
                        }
                        return self.end_reason(DisconnectReason::ConnectionClosed, outbound_on, reading_on.as_ref()).into();
                    }
                    if gone(outbound_on) || self.is_superseded(outbound_on) {
                        return self.end_reason(DisconnectReason::ConnectionClosed, outbound_on, reading_on.as_ref()).into();
                    }
                }
                Some((id, stream)) = self.arrivals.recv() => {
                    let Some(connection) = self.listed(id) else { continue };
                    if reading_on.is_some() {
                        return Ending { reason: DisconnectReason::Replaced, successor: Some((id, stream)) };
                    }
                    let activity = connection.activity.clone();
                    reading_on = Some(connection);
                    reader = Box::pin(self.reader(stream, activity, traffic.clone(), false));
                }
            }
        }
    }

    /// Whether a session that writes to `connection` should move to a direct one.
    fn is_superseded(&self, connection: &Connection) -> bool {
        connection.route.is_relayed() && self.connections.borrow().iter().any(|c| !c.route.is_relayed())
    }

    /// Why a session ended. A local close, whose reason is recorded first, takes precedence over the stream error that
    /// it causes.
    fn end_reason(
        &self,
        seen: DisconnectReason,
        outbound_on: &Connection,
        reading_on: Option<&Connection>,
    ) -> DisconnectReason {
        let used = || [Some(outbound_on), reading_on].into_iter().flatten();
        if let Some(reason) = used().find_map(|c| c.close_reason.get()) {
            return reason.clone();
        }
        let broke = matches!(seen, DisconnectReason::ConnectionClosed | DisconnectReason::StreamEnded(_));
        match broke {
            true if self.is_superseded(outbound_on) => DisconnectReason::Upgraded,
            true if used().any(|c| c.route.is_relayed()) => DisconnectReason::CircuitEnded,
            _ => seen,
        }
    }

    /// Reads frames into the event queue, waiting when that is full, until the stream ends.
    fn reader(
        &self,
        mut stream: Stream,
        activity: Activity,
        traffic: Arc<Traffic>,
        acknowledged: bool,
    ) -> impl Future<Output = DisconnectReason> + Send + use<> {
        let (peer, events, registry) = (self.peer, self.events.clone(), self.registry.clone());
        async move {
            if !acknowledged && let Err(error) = acknowledge(&mut stream).await {
                return DisconnectReason::StreamEnded(error.to_string());
            }
            let mut stream = BufReader::with_capacity(READ_BUFFER_BYTES, ActivityReader { stream, activity });
            loop {
                let bytes = match frame::read(&mut stream).await {
                    Ok(Some(bytes)) => bytes,
                    Ok(None) => return DisconnectReason::StreamEnded("the peer closed it".to_owned()),
                    Err(error) => {
                        let reason = DisconnectReason::from(error);
                        if matches!(reason, DisconnectReason::Misbehaved(_)) {
                            warn!(peer = peer_id_text(&peer), %reason, "closing the connection");
                        }
                        return reason;
                    }
                };
                traffic.received(bytes.len());
                registry.total.received(bytes.len());
                if events.send(NetworkEvent::Frame { peer, bytes }).await.is_err() {
                    return DisconnectReason::Stopping;
                }
            }
        }
    }

    fn listed(&self, id: ConnectionId) -> Option<Connection> {
        self.connections.borrow().iter().find(|c| c.id == id).cloned()
    }

    fn retire(&self, connection: ConnectionId, retired: &mut HashSet<ConnectionId>) {
        retired.insert(connection);
        self.request(Request::Close { peer: self.peer, connection });
    }

    fn request(&self, request: Request) {
        // This fails only during shutdown, which also ends this task.
        let _ = self.requests.send(request);
    }
}

async fn acknowledge(stream: &mut Stream) -> std::io::Result<()> {
    timeout(ACCEPT_TIMEOUT, async {
        stream.write_all(&[ACCEPTED]).await?;
        stream.flush().await
    })
    .await
    .unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into()))
}

/// Writes queued frames until a write fails, and returns its error.
async fn write_frames(mut stream: Stream, link: &SendQueue, traffic: &Traffic, total: &Traffic) -> std::io::Error {
    let mut buffer = Vec::new();
    loop {
        let batch = link.take(WRITE_BATCH_BYTES).await;
        buffer.clear();
        for frame in &batch {
            // The queue takes no frame without a header.
            if let Some(header) = frame::header(frame.len()) {
                buffer.extend_from_slice(&header);
                buffer.extend_from_slice(frame);
            }
        }
        let written = async {
            stream.write_all(&buffer).await?;
            stream.flush().await
        };
        if let Err(error) = written.await {
            return error;
        }
        for frame in &batch {
            traffic.sent(frame.len());
            total.sent(frame.len());
        }
        link.written(batch.iter().map(Vec::len).sum());
        // A single long frame must not leave a long buffer behind for the rest of the session.
        buffer.shrink_to(WRITE_BATCH_BYTES);
    }
}

//! The libp2p ping protocol, used only on connections that have fallen silent.
//!
//! libp2p's own behaviour pings from both ends whatever else the connection carries. Here a frame, a ping and a pong
//! all count as activity. The listener waits a little longer than the dialer, so one exchange serves both ends.

use std::{
    collections::VecDeque,
    io,
    task::{Context, Poll},
    time::Duration,
};

use futures::{AsyncReadExt, AsyncWriteExt, FutureExt, future::BoxFuture};
use libp2p::{
    Multiaddr, PeerId, Stream, StreamProtocol,
    core::{Endpoint, transport::PortUse, upgrade::ReadyUpgrade},
    ping,
    swarm::{
        ConnectionDenied, ConnectionHandler, ConnectionHandlerEvent, ConnectionId, FromSwarm, NetworkBehaviour,
        NotifyHandler, StreamUpgradeError, SubstreamProtocol, ToSwarm,
        handler::{ConnectionEvent, DialUpgradeError, FullyNegotiatedInbound, FullyNegotiatedOutbound},
    },
};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use super::connection::Activity;

const PING_BYTES: usize = 32;
/// The pause before a failed ping stream is opened again.
const REOPEN_AFTER: Duration = Duration::from_secs(2);

/// The round-trip time of a ping.
type PingResult = Result<Duration, ping::Failure>;

pub(super) struct KeepAlive {
    dialer_interval: Duration,
    listener_interval: Duration,
    actions: VecDeque<ToSwarm<ping::Event, Activity>>,
}

impl KeepAlive {
    pub(super) fn new(interval: Duration, timeout: Duration) -> Self {
        let listener_interval = interval.saturating_add(timeout / 10);
        Self { dialer_interval: interval, listener_interval, actions: VecDeque::new() }
    }

    /// Starts to send and answer pings on a connection.
    pub(super) fn watch(&mut self, peer_id: PeerId, connection: ConnectionId, activity: Activity) {
        let handler = NotifyHandler::One(connection);
        self.actions.push_back(ToSwarm::NotifyHandler { peer_id, handler, event: activity });
    }
}

impl NetworkBehaviour for KeepAlive {
    type ConnectionHandler = PingHandler;
    type ToSwarm = ping::Event;

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<PingHandler, ConnectionDenied> {
        Ok(PingHandler::new(self.listener_interval))
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<PingHandler, ConnectionDenied> {
        Ok(PingHandler::new(self.dialer_interval))
    }

    fn on_swarm_event(&mut self, _: FromSwarm<'_>) {}

    fn on_connection_handler_event(&mut self, peer: PeerId, connection: ConnectionId, result: PingResult) {
        self.actions.push_back(ToSwarm::GenerateEvent(ping::Event { peer, connection, result }));
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<ping::Event, Activity>> {
        self.actions.pop_front().map_or(Poll::Pending, Poll::Ready)
    }
}

/// Progress on the stream that carries this node's pings.
enum Progress {
    NeedsStream,
    Opened(Stream),
    Answered(Stream, Duration),
    Failed(ping::Failure),
}

/// Sends and answers the pings of one connection. It has no timeout, because the swarm task closes silent connections.
pub(super) struct PingHandler {
    interval: Duration,
    activity: Option<Activity>,
    pinging: Option<BoxFuture<'static, Progress>>,
    answering: Option<BoxFuture<'static, io::Result<Stream>>>,
}

impl PingHandler {
    fn new(interval: Duration) -> Self {
        Self { interval, activity: None, pinging: Some(async { Progress::NeedsStream }.boxed()), answering: None }
    }
}

impl ConnectionHandler for PingHandler {
    type FromBehaviour = Activity;
    type ToBehaviour = PingResult;
    type InboundProtocol = ReadyUpgrade<StreamProtocol>;
    type OutboundProtocol = ReadyUpgrade<StreamProtocol>;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = ();

    fn listen_protocol(&self) -> SubstreamProtocol<Self::InboundProtocol> {
        SubstreamProtocol::new(ReadyUpgrade::new(ping::PROTOCOL_NAME), ())
    }

    fn on_behaviour_event(&mut self, activity: Activity) {
        self.activity = Some(activity);
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ConnectionHandlerEvent<Self::OutboundProtocol, (), PingResult>> {
        let Some(activity) = &self.activity else { return Poll::Pending };
        while let Some(Ok(stream)) = take_output(&mut self.answering, cx) {
            activity.touch();
            self.answering = Some(answer(stream).boxed());
        }
        while let Some(progress) = take_output(&mut self.pinging, cx) {
            match progress {
                Progress::NeedsStream => {
                    let protocol = self.listen_protocol();
                    return Poll::Ready(ConnectionHandlerEvent::OutboundSubstreamRequest { protocol });
                }
                Progress::Opened(stream) => self.pinging = Some(send_ping(stream).boxed()),
                Progress::Answered(stream, round_trip) => {
                    activity.touch();
                    self.pinging = Some(ping_when_silent(stream, activity.clone(), self.interval).boxed());
                    return Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(Ok(round_trip)));
                }
                Progress::Failed(failure) => {
                    if !matches!(failure, ping::Failure::Unsupported) {
                        self.pinging = Some(sleep(REOPEN_AFTER).map(|()| Progress::NeedsStream).boxed());
                    }
                    return Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(Err(failure)));
                }
            }
        }
        Poll::Pending
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<'_, Self::InboundProtocol, Self::OutboundProtocol>) {
        match event {
            ConnectionEvent::FullyNegotiatedInbound(FullyNegotiatedInbound { protocol: mut stream, .. }) => {
                stream.ignore_for_keep_alive();
                self.answering = Some(answer(stream).boxed());
            }
            ConnectionEvent::FullyNegotiatedOutbound(FullyNegotiatedOutbound { protocol: mut stream, .. }) => {
                stream.ignore_for_keep_alive();
                self.pinging = Some(async { Progress::Opened(stream) }.boxed());
            }
            ConnectionEvent::DialUpgradeError(DialUpgradeError { error, .. }) => {
                let failure = match error {
                    StreamUpgradeError::NegotiationFailed => ping::Failure::Unsupported,
                    StreamUpgradeError::Timeout => ping::Failure::Timeout,
                    error => ping::Failure::Other { error: Box::new(error) },
                };
                self.pinging = Some(async { Progress::Failed(failure) }.boxed());
            }
            _ => {}
        }
    }
}

/// Polls the future in `slot`, and empties the slot once the future has finished.
fn take_output<T>(slot: &mut Option<BoxFuture<'static, T>>, cx: &mut Context<'_>) -> Option<T> {
    let Poll::Ready(output) = slot.as_mut()?.poll_unpin(cx) else { return None };
    *slot = None;
    Some(output)
}

async fn answer(mut stream: Stream) -> io::Result<Stream> {
    let mut payload = [0; PING_BYTES];
    stream.read_exact(&mut payload).await?;
    stream.write_all(&payload).await?;
    stream.flush().await?;
    Ok(stream)
}

async fn ping_when_silent(stream: Stream, activity: Activity, interval: Duration) -> Progress {
    // Yamux may send a probe whenever the connection's task wakes, so outdated deadlines must wake another task.
    let mut waiting = JoinSet::new();
    waiting.spawn(async move { activity.silence(interval).await });
    waiting.join_next().await;
    send_ping(stream).await
}

/// The payload need not be random: the stream is authenticated, and has one ping in flight.
async fn send_ping(mut stream: Stream) -> Progress {
    let began = Instant::now();
    let mut payload = [0; PING_BYTES];
    let exchange = async {
        stream.write_all(&payload).await?;
        stream.flush().await?;
        stream.read_exact(&mut payload).await
    };
    match exchange.await {
        Ok(()) => Progress::Answered(stream, began.elapsed()),
        Err(error) => Progress::Failed(ping::Failure::Other { error: Box::new(error) }),
    }
}

//! Translates network events into state machine events, and starts dials.

use folklore_net::{Address, NetworkEvent, Route};
use folklore_pacing::activity;
use folklore_protocol::{
    AuthorId, DialTarget, Event, Peer, QueryEvent, QueryMessage, Reach, Time, UnverifiedRecord,
    canonical::DecodeError,
    message::{Item, Message},
};
use folklore_stats::Direction;

use super::{Engine, neighbours};

/// With this many named peers, those that mDNS finds are only candidates. Otherwise every node of a large network would
/// dial each newcomer, and redial each one that has left.
const MAX_NAMED_LAN_PEERS: usize = 7;

impl Engine {
    pub(super) fn network_event(&mut self, event: NetworkEvent) {
        match event {
            NetworkEvent::Connected { peer, address, dialer, route } => {
                let peer = AuthorId(peer);
                tracing::info!(%peer, address, dialer, ?route, "connected");
                activity::note();
                self.metrics.session();
                self.observed.connected(peer, route);
                self.neighbours.connected(peer, dialer.then_some(address.as_str()), self.clock.now());
                // A relayed connection has the relay's address, which does not indicate the peer's network.
                let is_relayed = matches!(route, Route::Relayed { .. });
                let reach = if is_relayed { Reach::Internet } else { Reach::of(&address) };
                self.handle(Event::Connected { peer, dialled: dialer.then_some(address) });
                if reach != Reach::Internet {
                    self.handle(Event::PeerNear { peer, reach });
                }
            }
            NetworkEvent::Disconnected { peer, reason } => {
                let peer = AuthorId(peer);
                tracing::info!(%peer, %reason, "disconnected");
                activity::note();
                self.metrics.session_ended(neighbours::disconnect_label(&reason));
                self.neighbours.disconnected(&peer);
                self.observed.disconnected(peer, &reason, self.clock.now());
                if self.node.peers().get(&peer).is_some_and(|entry| may_hang_up(entry, self.clock.now())) {
                    self.observed.explain_closures(&peer);
                }
                // A periodic review could miss both a short connection and a short isolation.
                self.review_copies_with(&peer);
                self.handle(Event::Disconnected { peer });
                self.review_copies_with(&peer);
                self.update_discovery();
            }
            NetworkEvent::DialFailed { target, error } => self.dial_failed(target, &error),
            NetworkEvent::Frame { peer, bytes } => {
                let peer = AuthorId(peer);
                if let Err(error) = self.receive_frame(peer, &bytes) {
                    tracing::warn!(%peer, %error, "cannot decode frame");
                    self.handle(Event::Malformed { peer, error });
                }
            }
            NetworkEvent::Discovered { peer, addresses } if self.may_name_lan_peer() => {
                self.add_addresses(AuthorId(peer), addresses, true);
            }
            NetworkEvent::Discovered { peer, addresses } | NetworkEvent::Found { peer, addresses } => {
                for address in addresses {
                    self.handle(Event::PeerFound { peer: AuthorId(peer), address });
                }
            }
            NetworkEvent::Identified { peer, address, listen_addresses } => {
                let peer = AuthorId(peer);
                // Loopback addresses are usable only if the peer is on this machine.
                let near = is_loopback(&address);
                let usable = listen_addresses.into_iter().filter(|a| near || !is_loopback(a)).collect();
                self.add_addresses(peer, usable, false);
            }
            NetworkEvent::Listening { address } => tracing::info!(address, "listening"),
            NetworkEvent::ListenFailed { address, error } => tracing::error!(address, error, "cannot listen"),
        }
    }

    fn may_name_lan_peer(&self) -> bool {
        self.node.peers().iter().filter(|(_, peer)| peer.is_named()).count() < MAX_NAMED_LAN_PEERS
    }

    /// Adds an address from the command line or the configuration, whose connection is never shed.
    pub(super) fn add_configured(&mut self, peer: Option<AuthorId>, address: String) {
        self.handle(Event::AddressLearned { peer, address, keep: true });
        if let Some(peer) = peer {
            self.node.pin_peer(&peer);
            self.update_discovery();
        }
    }

    pub(super) fn add_addresses(&mut self, peer: AuthorId, addresses: Vec<String>, keep: bool) {
        for address in addresses {
            self.handle(Event::AddressLearned { peer: Some(peer), address, keep });
        }
    }

    fn receive_frame(&mut self, peer: AuthorId, bytes: &[u8]) -> Result<(), DecodeError> {
        if let Some(message) = QueryMessage::decode(bytes).transpose()? {
            self.metrics.frame(Direction::In, message.name(), bytes.len());
            self.handle_query(QueryEvent::Received { peer, message });
        } else if Message::is_unknown_kind(bytes) {
            tracing::debug!(%peer, "ignoring an unknown message");
        } else {
            let message = Message::decode(bytes)?;
            self.count_received(&message, bytes.len());
            let is_handshake = matches!(message, Message::Hello { .. });
            self.handle(Event::Received { peer, message });
            if is_handshake {
                self.update_discovery();
            }
        }
        Ok(())
    }

    fn count_received(&self, message: &Message, bytes: usize) {
        self.metrics.message(Direction::In, message, bytes);
        if let Message::Push { bank, item: Item { record, body: Some(_) }, .. } = message
            && let Ok(record) = UnverifiedRecord::parse(record)
        {
            self.metrics.pushed_body(self.node.knows(bank, &record.id()));
        }
    }

    fn dial_failed(&mut self, target: folklore_net::DialTarget, error: &folklore_net::DialError) {
        tracing::debug!(%error, "dial failed");
        self.metrics.dial_failed();
        let own = matches!(error, folklore_net::DialError::OwnIdentity);
        let target = match (target.peer, target.addresses.into_iter().next()) {
            (Some(peer), _) => DialTarget::Peer(AuthorId(peer)),
            (None, Some(address)) => DialTarget::Address(address),
            (None, None) => return,
        };
        if let (folklore_net::DialError::AlreadyConnected(peer), DialTarget::Address(address)) = (error, &target) {
            // The address belongs to a connected peer; add it to that peer's addresses.
            self.add_configured(Some(AuthorId(*peer)), address.clone());
            self.handle(Event::DialFailed { target, own: true });
            return;
        }
        if let (folklore_net::DialError::Unreachable(_), DialTarget::Peer(peer)) = (error, &target) {
            self.observed.explain_closures(peer);
        }
        self.neighbours.dial_failed(&target, error);
        self.handle(Event::DialFailed { target, own });
    }

    pub(super) fn dial(&mut self, target: DialTarget, addresses: Vec<String>) {
        let peer = match &target {
            DialTarget::Peer(peer) => Some(peer.0),
            DialTarget::Address(_) => None,
        };
        if let Err(error) = self.network.dial(folklore_net::DialTarget { peer, addresses }) {
            let own = matches!(error, folklore_net::DialError::OwnIdentity);
            tracing::debug!(%error, "cannot start dial");
            self.neighbours.dial_failed(&target, &error);
            // Queued, because the state machine's effects are still being drained.
            let _ = self.done.send(super::TaskResult::Event(Event::DialFailed { target, own }));
        }
    }
}

/// Splits an optional `/p2p/` peer id from an address.
pub fn split_address(text: &str) -> (Option<AuthorId>, String) {
    match Address::parse(text) {
        Ok(address) => match address.peer() {
            Some(peer) => {
                let suffix = format!("/p2p/{}", folklore_net::peer_id_text(&peer));
                let whole = address.to_text();
                (Some(AuthorId(peer)), whole.strip_suffix(&suffix).unwrap_or(&whole).to_owned())
            }
            None => (None, address.to_text()),
        },
        Err(_) => (None, text.to_owned()),
    }
}

/// Query-only members and full holders close connections as a matter of course.
fn may_hang_up(peer: &Peer, now: Time) -> bool {
    !peer.queried_banks().is_empty() || peer.is_full(now)
}

fn is_loopback(address: &str) -> bool {
    address.starts_with("/ip4/127.") || address.starts_with("/ip6/::1/")
}

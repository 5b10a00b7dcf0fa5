//! Membership: connections, the handshake, and introductions between the members of a bank.
//!
//! Per-peer state is in the address book ([`crate::peers`]), because the other sub-protocols and the driver read it.

pub(crate) mod credentials;
pub(crate) mod handshake;
pub(crate) mod introductions;

use self::introductions::Introductions;
use crate::{
    context::Context,
    event::Effect,
    model::{bank::BankId, identity::AuthorId},
    outbox::Timer,
    peers::Link,
    replica::Replica,
};

/// Keeps the address book in step with discovery and connection events.
#[derive(Debug, Default)]
pub(crate) struct Membership {
    pub introductions: Introductions,
}

impl Membership {
    pub(crate) fn address_learned(&mut self, cx: &mut Context, peer: Option<AuthorId>, address: String, keep: bool) {
        match peer {
            None => cx.peers.learn_unnamed(address, cx.now),
            Some(peer) if peer == cx.me => {}
            Some(peer) => {
                cx.peers.learn(peer, address.clone(), keep, cx.now);
                if keep {
                    cx.peers.suggest(&peer);
                } else {
                    self.introductions.confirm_address(cx, peer, address);
                }
            }
        }
    }

    /// Starts the handshake on a new connection, unless the peer is banned or is this node.
    pub(crate) fn connected<'a>(
        &mut self,
        cx: &mut Context,
        peer: AuthorId,
        dialled: Option<String>,
        banks: impl Iterator<Item = (BankId, &'a mut Replica)>,
    ) {
        if peer == cx.me {
            if let Some(address) = dialled {
                cx.peers.drop_unnamed(&address);
            }
            cx.out.emit(Effect::Disconnect { peer, reason: "connected to self" });
            return;
        }
        if cx.peers.get(&peer).and_then(|p| p.barred_until).is_some_and(|until| cx.now < until) {
            cx.out.emit(Effect::Disconnect { peer, reason: "peer is banned for protocol violations" });
            return;
        }
        let connection = cx.out.next_number();
        cx.peers.connected_to(peer, dialled.clone(), connection);
        if let Some(entry) = cx.peers.get_mut(&peer) {
            // A member whose handshake is pending still counts towards its banks.
            let introduced_in = std::mem::take(&mut entry.link.introduced_in);
            entry.link = Link { opened: cx.now, is_outbound: dialled.is_some(), introduced_in, ..Link::default() };
        }
        if let Some(address) = dialled {
            self.introductions.confirm_address(cx, peer, address);
        }
        handshake::send_hello(cx, peer, banks);
        cx.out.set_timer(cx.now + cx.config.greeting_timeout_ms, Timer::Handshake { peer, connection });
    }

    /// Keeps and introduces the peer, or disconnects it if its introduction proved false.
    pub(crate) fn handshake_done(&mut self, cx: &mut Context, peer: AuthorId) {
        if cx.peers.greeted(&peer) {
            self.introductions.reconnected(&peer);
            self.introductions.schedule(cx);
        } else {
            cx.out.emit(Effect::Disconnect { peer, reason: "introduced peer shares no bank" });
        }
    }

    pub(crate) fn disconnected(&mut self, cx: &mut Context, peer: &AuthorId) {
        cx.peers.disconnected(peer, &cx.config, &mut cx.rng, cx.now);
        self.introductions.disconnected(peer);
    }
}

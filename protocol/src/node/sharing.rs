//! Decides which banks are shared with which peers, and starts and stops the sub-protocols accordingly.

use std::sync::Arc;

use super::{Node, replicas};
use crate::{
    context::Context,
    event::{Effect, Event},
    fetch::want_bodies,
    membership::{credentials, handshake},
    model::{bank::BankId, identity::AuthorId, record::RecordId, roster::Roster, time::Time},
    replication::Replication,
    wire::{
        capabilities::Capabilities,
        message::{Item, Message},
    },
};

impl Node {
    /// Sets the capabilities announced in later handshakes. The default is [`Capabilities::SUPPORTED`].
    pub fn set_capabilities(&mut self, capabilities: Capabilities) {
        self.cx.capabilities = capabilities;
    }

    /// Enforces `roster` on every message about `bank` from now on. Drain [`Node::next_effect`] afterwards.
    ///
    /// Invitations expire by the node's time, which must therefore have the same epoch as the dates in records.
    pub fn set_roster(&mut self, bank: BankId, roster: Arc<Roster>, now: Time) {
        self.cx.now = now;
        let access = |cx: &Context, peer: &AuthorId| (cx.has_access(&bank, peer), cx.is_expelled(&bank, peer));
        let before: Vec<_> = self.cx.peers.iter().map(|(peer, _)| (*peer, access(&self.cx, peer))).collect();
        let previous = self.cx.rosters.insert(bank, Arc::clone(&roster));
        if !self.banks.contains_key(&bank) {
            return;
        }
        for (peer, had) in before {
            if access(&self.cx, &peer) != had {
                self.stop_sharing(bank, peer);
                self.repeat_handshake(peer);
            }
        }
        if let Some(presence) = self.presence.get_mut(&bank) {
            presence.roster_changed(&mut self.cx);
        }
        let me = self.cx.me;
        if previous.is_none_or(|previous| previous.credentials(&me) != roster.credentials(&me)) {
            self.locked_out_by(&bank).into_iter().for_each(|peer| credentials::present(&mut self.cx, peer, bank));
        }
    }

    /// The connected peers that have `bank` but do not accept this node as a reader.
    pub fn locked_out_by(&self, bank: &BankId) -> Vec<AuthorId> {
        let mut peers = self.cx.peers.connected();
        peers.retain(|peer| handshake::demands_credentials(&self.cx, peer, bank));
        peers
    }

    /// Whether a connected peer has named `bank` in its handshake. This node need not have opened the bank.
    pub fn peer_knows(&self, peer: &AuthorId, bank: &BankId) -> bool {
        handshake::knows(&self.cx, peer, bank)
    }

    /// Like [`Node::peer_knows`], for a peer that offers its copy of the bank.
    pub fn peer_holds(&self, peer: &AuthorId, bank: &BankId) -> bool {
        handshake::holds(&self.cx, peer, bank)
    }

    /// Stops replicating a bank. Drain [`Node::next_effect`] afterwards.
    pub fn close_bank(&mut self, bank: BankId, now: Time) {
        self.cx.now = now;
        self.subscriptions.remove(&bank);
        self.presence.remove(&bank);
        self.threads.remove(&bank);
        if self.banks.remove(&bank).is_some() {
            for peer in self.cx.peers.iter().map(|(peer, _)| *peer).collect::<Vec<_>>() {
                self.stop_sharing(bank, peer);
                self.repeat_handshake(peer);
            }
        }
    }

    /// Disconnects a peer and forgets its addresses. It may still dial in or be introduced again. Drain
    /// [`Node::next_effect`] afterwards.
    pub fn drop_peer(&mut self, peer: AuthorId, now: Time) {
        self.cx.now = now;
        if self.cx.peers.get(&peer).is_some_and(|entry| entry.connected) {
            self.dispatch_event(Event::Disconnected { peer });
            self.cx.out.emit(Effect::Disconnect { peer, reason: "dropped by the user" });
        }
        self.cx.peers.forget(&peer);
        for presence in self.presence.values_mut() {
            presence.poll(&mut self.cx);
            presence.table.drop_member(&peer);
        }
    }

    /// The last check on every outgoing message. It catches replies to requests made before the peer lost access.
    pub(super) fn may_send(&self, peer: &AuthorId, message: &Message) -> bool {
        match message {
            Message::Records { bank, request: credentials::REQUEST, .. } => !self.cx.is_expelled(bank, peer),
            _ => message.bank().is_none_or(|bank| self.may_discuss(peer, &bank)),
        }
    }

    pub(super) fn may_discuss(&self, peer: &AuthorId, bank: &BankId) -> bool {
        self.banks.contains_key(bank) && self.cx.has_access(bank, peer)
    }

    pub(super) fn open_bank(&mut self, bank: BankId, held: Vec<RecordId>) {
        let replica = &mut self.banks.entry(bank).or_insert_with(|| Box::new(Replication::new(bank))).replica;
        replica.load(held);
        self.cx.peers.bank_opened();
        let query_only = self.subscriptions.contains_key(&bank);
        if std::mem::replace(&mut replica.query_only, query_only) != query_only {
            self.cx.peers.reset_bank(&bank);
        }
        self.cx.peers.connected().into_iter().for_each(|peer| self.repeat_handshake(peer));
    }

    pub(super) fn receive_credentials(&mut self, peer: AuthorId, bank: BankId, items: Vec<Item>) {
        let Some(state) = self.banks.get_mut(&bank) else { return };
        if let Some(stricter) = credentials::receive(&mut self.cx, &mut state.replica, peer, bank, items) {
            self.set_roster(bank, Arc::new(stricter), self.cx.now);
        }
    }

    pub(super) fn retry_locked(&mut self, peer: AuthorId, connection: u64) {
        let cx = &mut self.cx;
        let Some(entry) = cx.peers.get_mut(&peer).filter(|entry| entry.connection == connection) else { return };
        (entry.awaits_credentials, entry.rejected_credentials) = (false, 0);
        if self.banks.keys().any(|bank| handshake::is_locked(cx, &peer, bank)) {
            handshake::send_hello(cx, peer, replicas(&mut self.banks));
            handshake::schedule_retry(cx, peer);
        }
    }

    fn repeat_handshake(&mut self, peer: AuthorId) {
        let Some(greeted) = self.cx.peers.get(&peer).filter(|it| it.connected).map(|it| it.greeted) else { return };
        handshake::send_hello(&mut self.cx, peer, replicas(&mut self.banks));
        if greeted {
            self.start_shared_banks(peer);
            self.membership.introductions.schedule(&mut self.cx);
        }
    }

    fn stop_sharing(&mut self, bank: BankId, peer: AuthorId) {
        if self.cx.peers.get_mut(&peer).is_some_and(|entry| entry.leave(&bank)) {
            self.with_bank(bank, |bank, cx| bank.disconnected(cx, &peer));
        }
    }

    /// Starts the sub-protocols for each bank in the peer's `Hello`. Fetches for all banks precede the first sketch.
    pub(super) fn start_shared_banks(&mut self, peer: AuthorId) {
        let cx = &mut self.cx;
        let mut shared = Vec::new();
        for (id, bank) in &mut self.banks {
            let relation = |cx: &Context| cx.peers.get(&peer).map(|it| (it.banks.contains(id), it.queries(id)));
            let before = relation(cx);
            if let Some(remote) = handshake::match_bank(cx, peer, *id, bank.replica.query_only) {
                let opening = bank.reconciler.on_handshake(cx, &mut bank.replica, peer, &remote);
                if opening.is_some() {
                    // Otherwise the peer might learn that the bank is closed before it learns of this member.
                    credentials::present(cx, peer, *id);
                }
                shared.push((*id, bank, opening));
                continue;
            }
            if before != relation(cx) {
                bank.disconnected(cx, &peer);
            }
            if let Some(subscription) = self.subscriptions.get_mut(id)
                && cx.peers.get(&peer).is_some_and(|entry| entry.serves(id))
            {
                credentials::present(cx, peer, *id);
                subscription.link(cx, peer);
            }
            if handshake::demands_credentials(cx, &peer, id) {
                credentials::present(cx, peer, *id);
            }
            if handshake::is_locked(cx, &peer, id) {
                handshake::schedule_retry(cx, peer);
            }
        }
        for (id, bank, _) in &mut shared {
            want_bodies(cx, &mut bank.replica, peer);
            self.publisher.advertise(cx, *id, peer);
            bank.fetch_missing(cx);
        }
        for (_, bank, opening) in shared {
            if let Some(opening) = opening {
                bank.open(cx, peer, opening);
            }
        }
    }
}

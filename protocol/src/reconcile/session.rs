//! The session lifecycle: scheduling, timeouts and completion.

use super::state::{InboundSession, OutboundSession, Reconciler, Removal, Stage};
use crate::{
    context::Context,
    model::{identity::AuthorId, sketch::weight, time::Time},
    outbox::Timer,
    peers::jittered,
    replica::{RecordRef, Replica, Resolution},
    wire::message::{BankTag, GreetedBank, SketchAnswer},
};

/// The first step after a handshake that showed different roots.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Opening {
    /// Finish an interrupted fetch before reconciling.
    Resume,
    /// Send a sketch. The node with the lower id initiates.
    Initiate,
    /// Wait for the peer to initiate.
    Wait { connection: u64 },
}

impl Reconciler {
    /// Runs the periodic anti-entropy round with `peer`.
    pub(crate) fn start_round(&mut self, cx: &mut Context, replica: &mut Replica, peer: AuthorId) {
        let sketching = self.outbound.values().any(|s| matches!(s.stage, Stage::Sketching(_)));
        if !sketching && !self.inbound.values().any(InboundSession::is_large) {
            replica.known.trim_sketch();
        }
        let received = cx.peers.get(&peer).map_or(0, |p| p.records_in);
        let before = self.resuming.get_mut(&peer).map(|before| std::mem::replace(before, received));
        // A resumed fetch postpones the session for as long as it makes progress.
        if before.is_none_or(|before| before == received) {
            self.resuming.remove(&peer);
            if !self.was_just_compared(cx, &peer) {
                self.start_session(cx, replica, peer);
            }
        }
    }

    /// Whether the peer's own round makes this one redundant. The window is the shortest pause between two rounds.
    fn was_just_compared(&self, cx: &Context, peer: &AuthorId) -> bool {
        let compared = cx.peers.get(peer).and_then(|entry| entry.complete_as_of.get(&self.bank));
        cx.has_overlay() && compared.is_some_and(|at| cx.now - *at < cx.config.reconcile_every_ms / 4 * 3)
    }

    /// Sets the timer for the next anti-entropy round.
    pub(crate) fn schedule_round(&self, cx: &mut Context, peer: AuthorId, connection: u64) {
        let at = cx.now + jittered(cx.config.reconcile_every_ms, &mut cx.rng);
        cx.out.set_timer(at, Timer::Reconcile { bank: self.bank, peer, connection });
    }

    /// Compares the roots in a handshake and starts the periodic rounds. Returns the next step if the roots differ.
    pub(crate) fn on_handshake(
        &self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        remote: &GreetedBank,
    ) -> Option<Opening> {
        let entry = cx.peers.get_mut(&peer)?;
        let connection = entry.connection;
        let resumes = replica.wanted.reconnected(peer);
        let opening = if remote.root == replica.known.known_root() {
            entry.complete_as_of.insert(self.bank, cx.now);
            entry.last_sync = Some(cx.now);
            None
        } else if resumes {
            Some(Opening::Resume)
        } else if cx.me < peer && !remote.resumes {
            Some(Opening::Initiate)
        } else {
            Some(Opening::Wait { connection })
        };
        if !entry.reconcile_timers.contains(&self.bank) {
            entry.reconcile_timers.push(self.bank);
            self.schedule_round(cx, peer, connection);
        }
        opening
    }

    /// Takes the step chosen by [`Self::on_handshake`].
    pub(crate) fn open(&mut self, cx: &mut Context, replica: &mut Replica, peer: AuthorId, opening: Opening) {
        match opening {
            Opening::Resume => {
                self.resuming.insert(peer, cx.peers.get(&peer).map_or(0, |p| p.records_in));
                replica.request_fetch();
            }
            Opening::Initiate => self.start_with_sketch(cx, replica, peer),
            Opening::Wait { connection } => self.await_initiator(cx, peer, connection),
        }
    }

    pub(crate) fn disconnected(&mut self, peer: &AuthorId) {
        self.outbound.remove(peer);
        self.inbound.remove(peer);
        self.resuming.remove(peer);
    }

    /// Starts sessions with the peers whose resumed fetch has finished.
    pub(crate) fn check_resumed(&mut self, cx: &mut Context, replica: &mut Replica) {
        if !replica.admitting.is_empty() {
            return;
        }
        let drained: Vec<AuthorId> =
            self.resuming.keys().filter(|peer| replica.wanted.is_drained(peer)).copied().collect();
        for peer in drained {
            self.resuming.remove(&peer);
            let tag = BankTag::new(&self.bank, &peer, &cx.me);
            let Some(other) = cx.peers.get(&peer).filter(|p| p.greeted) else { continue };
            let connection = other.connection;
            if other.advertised_bank(&tag).is_some_and(|greeted| greeted.resumes) {
                self.await_initiator(cx, peer, connection);
            } else {
                self.start_session(cx, replica, peer);
            }
        }
    }

    /// Waits for the peer to initiate, and sets a timer in case it does not.
    pub(crate) fn await_initiator(&self, cx: &mut Context, peer: AuthorId, connection: u64) {
        let records_out = cx.peers.get(&peer).map_or(0, |p| p.records_out);
        let at = cx.now + cx.config.reconcile_fallback_ms;
        cx.out.set_timer(at, Timer::Fallback { bank: self.bank, peer, connection, since: cx.now, records_out });
    }

    /// Initiates a session if the peer has not. Keeps waiting while the peer is still fetching records.
    pub(crate) fn fallback_due(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        since: Time,
        records_out: u64,
    ) {
        let opened = self.inbound.contains_key(&peer);
        let Some(state) = cx.peers.get(&peer) else { return };
        if opened || state.complete_as_of.get(&self.bank).is_some_and(|at| *at >= since) {
            return;
        }
        if state.records_out != records_out {
            self.await_initiator(cx, peer, state.connection);
        } else {
            // Send only the root, because the link may be down.
            self.start_session(cx, replica, peer);
        }
    }

    /// Discards an idle session with `peer`. Returns false if a session or a resumed fetch is still active.
    pub(super) fn may_open(&mut self, cx: &Context, replica: &Replica, peer: AuthorId) -> bool {
        if self.resuming.contains_key(&peer) {
            return false;
        }
        let Some(mut session) = self.outbound.remove(&peer) else { return true };
        session.failed |= session.pending.sweep(replica);
        let records_out = cx.peers.get(&peer).map_or(0, |p| p.records_out);
        let fetching = std::mem::replace(&mut session.records_out, records_out) != records_out;
        if matches!(session.stage, Stage::Found { .. }) && session.pending.is_empty() && !fetching {
            return true; // Only `Done` was outstanding, and a new session supersedes it.
        }
        self.outbound.insert(peer, session);
        false
    }

    /// Restarts the session's response timeout.
    pub(super) fn await_answer(&mut self, cx: &mut Context, peer: AuthorId) {
        let Some(session) = self.outbound.get_mut(&peer) else { return };
        session.step += 1;
        session.waiting = true;
        let timer = Timer::Session { bank: self.bank, peer, session: session.number, step: session.step };
        cx.out.set_timer(cx.now + cx.config.request_timeout_ms, timer);
    }

    /// Waits for the responder's `Done`. A timeout starts a new session, because the last offer may have been lost.
    pub(super) fn await_end(&mut self, cx: &mut Context, peer: AuthorId) {
        self.await_answer(cx, peer);
        self.finish_outbound(cx, peer);
    }

    /// Handles a response timeout. Records already found stay on the want list.
    pub(crate) fn session_timed_out(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        number: u64,
        step: u64,
    ) {
        let records_out = cx.peers.get(&peer).map_or(0, |p| p.records_out);
        let waits = |s: &&mut OutboundSession| s.number == number && s.step == step && s.waiting;
        let Some(session) = self.outbound.get_mut(&peer).filter(waits) else { return };
        match session.stage {
            // The peer is still fetching, so extend the timeout.
            Stage::Found { .. } if std::mem::replace(&mut session.records_out, records_out) != records_out => {
                self.await_answer(cx, peer);
            }
            // This node is still fetching. The next session will confirm the peer's state.
            Stage::Found { .. } if !session.pending.is_empty() => session.waiting = false,
            Stage::Found { .. } => self.start_session(cx, replica, peer),
            _ => {
                self.outbound.remove(&peer);
                cx.timed_out(peer);
            }
        }
    }

    /// Aborts the session and counts a protocol violation.
    pub(super) fn abort_session(&mut self, cx: &mut Context, peer: AuthorId) {
        self.outbound.remove(&peer);
        cx.strike(peer);
    }

    /// Advances the sessions that were waiting for a record.
    pub(crate) fn resolved(&mut self, cx: &mut Context, resolution: Resolution) {
        let Resolution { which, only, ok } = resolution;
        let concerns = |peer: &AuthorId| only.is_none_or(|o| o == *peer);
        let mut outbound = Vec::new();
        for (peer, session) in self.outbound.iter_mut().filter(|(p, _)| concerns(p)) {
            if session.pending.take(which) != Removal::No {
                session.failed |= !ok;
                outbound.push(*peer);
            }
        }
        let mut inbound = Vec::new();
        for (peer, session) in self.inbound.iter_mut().filter(|(p, _)| concerns(p)) {
            let taken = session.pending.take(which);
            if taken != Removal::No {
                session.failed |= !ok;
                inbound.push(*peer);
            }
            if let (Removal::FullIdLearned, Some(expected), RecordRef::Id(id)) = (taken, &mut session.expected, which) {
                *expected = expected.wrapping_sub(weight(&id));
            }
        }
        outbound.into_iter().for_each(|peer| self.finish_outbound(cx, peer));
        inbound.into_iter().for_each(|peer| self.finish_inbound(cx, peer));
    }

    pub(super) fn finish_outbound(&mut self, cx: &mut Context, peer: AuthorId) {
        let ended = |s: &&OutboundSession| matches!(s.stage, Stage::Found { confirmed: true }) && s.pending.is_empty();
        let Some(session) = self.outbound.get(&peer).filter(ended) else { return };
        let (began, failed) = (session.began, session.failed);
        self.outbound.remove(&peer);
        if !failed {
            self.mark_synced(cx, peer, began);
        }
    }

    pub(super) fn finish_inbound(&mut self, cx: &mut Context, peer: AuthorId) {
        let Some(session) = self.inbound.get(&peer).filter(|r| r.last && r.pending.is_empty()) else { return };
        let (number, began, failed, expected) = (session.session, session.began, session.failed, session.expected);
        if !failed && expected.is_some_and(|left| left != 0) {
            self.escalate(cx, peer);
            return;
        }
        self.inbound.remove(&peer);
        if failed {
            return;
        }
        self.answer(cx, peer, number, SketchAnswer::Done);
        self.mark_synced(cx, peer, began);
    }

    pub(super) fn mark_synced(&self, cx: &mut Context, peer: AuthorId, as_of: Time) {
        let Some(state) = cx.peers.get_mut(&peer) else { return };
        let latest = state.complete_as_of.entry(self.bank).or_insert(as_of);
        *latest = as_of.max(*latest);
        state.last_sync = Some(cx.now);
    }
}

//! The fallback stage: a Merkle tree walk, which always terminates.
//!
//! The initiator sends its hash for a prefix (a *probe*). The responder replies with "same", a leaf's ids, or sixteen
//! child hashes. At a leaf the initiator fetches the ids that it lacks and offers those that the responder lacks.
//!
//! A probe takes about 20 bytes and a reply 256, so an isolated difference costs about 256 × log16(n / 16) bytes. Dense
//! differences share paths and cost less.

use std::collections::VecDeque;

use super::state::{InboundSession, Reconciler, Stage, Walk};
use crate::{
    config::MAX_SESSION_PROBES,
    context::Context,
    model::{
        identity::AuthorId,
        known::{Prefix, Subtree},
        record::RecordId,
        sketch::weight,
    },
    replica::Replica,
    wire::message::{MAX_IDS, MAX_PROBES, Message, Probe, ProbeAnswer},
};

/// The contents of one `Offer` message.
#[derive(Debug)]
pub(crate) struct OfferBatch {
    pub(crate) from: u32,
    pub(crate) ids: Vec<RecordId>,
    pub(crate) last: bool,
}

impl Reconciler {
    /// Switches the session to the tree walk.
    pub(super) fn walk(&mut self, cx: &mut Context, replica: &mut Replica, peer: AuthorId) {
        let Some(session) = self.outbound.get_mut(&peer) else { return };
        let queue = VecDeque::from([Prefix::root()]);
        session.stage = Stage::Walking(Walk { queue, asked: Vec::new(), probes: 0, offer: Vec::new(), offered: 0 });
        self.probe(cx, replica, peer);
    }

    /// Asks about the next prefixes, or ends the walk.
    fn probe(&mut self, cx: &mut Context, replica: &mut Replica, peer: AuthorId) {
        let Some(session) = self.outbound.get_mut(&peer) else { return };
        let Stage::Walking(walk) = &mut session.stage else { return };
        let number = session.number;
        walk.asked = walk.queue.drain(..walk.queue.len().min(MAX_PROBES)).collect();
        walk.probes += walk.asked.len();
        if walk.asked.is_empty() {
            let (offer, from) = (std::mem::take(&mut walk.offer), walk.offered);
            let nothing = offer.is_empty() && from == 0;
            session.stage = Stage::Found { confirmed: nothing };
            self.send_offer(cx, peer, number, from, offer, true);
            self.await_end(cx, peer);
            return;
        }
        let tree = replica.known.tree();
        let probes = walk.asked.iter().map(|p| Probe { prefix: p.clone(), hash: tree.hash(p) }).collect();
        cx.out.send(peer, Message::Probe { bank: self.bank, session: number, probes });
        self.await_answer(cx, peer);
    }

    pub(super) fn send_offer(
        &self,
        cx: &mut Context,
        peer: AuthorId,
        session: u64,
        mut from: usize,
        ids: Vec<RecordId>,
        last: bool,
    ) {
        let mut chunks = ids.chunks(MAX_IDS).peekable();
        if ids.is_empty() && last {
            cx.out.send(peer, Message::Offer { bank: self.bank, session, from: from as u32, ids: Vec::new(), last });
        }
        while let Some(chunk) = chunks.next() {
            let last = last && chunks.peek().is_none();
            cx.out
                .send(peer, Message::Offer { bank: self.bank, session, from: from as u32, ids: chunk.to_vec(), last });
            from += chunk.len();
        }
    }

    pub(crate) fn receive_probe(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        session: u64,
        probes: Vec<Probe>,
    ) {
        let mut same_root = false;
        let tree = replica.known.tree();
        let answers = probes
            .iter()
            .map(|probe| {
                if tree.hash(&probe.prefix) == probe.hash {
                    same_root |= probe.prefix.depth() == 0;
                    return ProbeAnswer::Same;
                }
                match tree.subtree(&probe.prefix) {
                    Subtree::Ids(ids) => ProbeAnswer::Ids(ids),
                    Subtree::Children(hashes) => ProbeAnswer::Children(hashes),
                }
            })
            .collect();
        if self.inbound.get(&peer).is_none_or(|r| r.session != session) {
            // A tree walk uses no nonce.
            self.inbound.insert(peer, InboundSession::new(session, cx.now, 0));
        }
        cx.out.send(peer, Message::Probed { bank: self.bank, session, answers });
        if same_root {
            self.mark_synced(cx, peer, cx.now);
        }
    }

    pub(crate) fn receive_probed(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        number: u64,
        answers: Vec<ProbeAnswer>,
    ) {
        let Some(session) = self.outbound.get_mut(&peer).filter(|s| s.number == number) else { return };
        let Stage::Walking(walk) = &mut session.stage else { return };
        let asked = std::mem::take(&mut walk.asked);
        if asked.is_empty() {
            return; // A repeated answer.
        }
        if answers.len() != asked.len() || walk.probes > MAX_SESSION_PROBES {
            self.abort_session(cx, peer);
            return;
        }
        let mut found = Vec::new();
        let mut invalid = false;
        for (prefix, answer) in asked.iter().zip(answers) {
            match answer {
                ProbeAnswer::Same => {}
                ProbeAnswer::Ids(theirs) => {
                    invalid |= theirs.iter().any(|id| !prefix.matches(id));
                    let ours = replica.known.tree().ids(prefix);
                    let missing_there = ours.into_iter().filter(|id| theirs.binary_search(id).is_err());
                    walk.offer.extend(missing_there);
                    found.extend(theirs.into_iter().filter(|id| !replica.known.contains(id)));
                }
                ProbeAnswer::Children(hashes) => {
                    for (nibble, theirs) in (0u8..).zip(*hashes) {
                        let Some(child) = prefix.child(nibble) else {
                            invalid = true;
                            continue;
                        };
                        if replica.known.tree().hash(&child) != theirs {
                            walk.queue.push_back(child);
                        }
                    }
                }
            }
        }
        if invalid {
            self.abort_session(cx, peer);
            return;
        }
        session.pending.ids.extend(found.iter().copied());
        let offer = if walk.offer.len() >= MAX_IDS { std::mem::take(&mut walk.offer) } else { Vec::new() };
        let from = walk.offered;
        walk.offered += offer.len();
        for id in found {
            if !replica.admitting.contains(&id) && !replica.wanted.want(id, peer) {
                session.failed = true;
            }
        }
        self.send_offer(cx, peer, number, from, offer, false);
        self.probe(cx, replica, peer);
        replica.request_fetch();
    }

    pub(crate) fn receive_offer(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        session: u64,
        offered: OfferBatch,
    ) {
        let OfferBatch { from, ids, last } = offered;
        let Some(inbound) = self.inbound.get_mut(&peer).filter(|r| r.session == session) else { return };
        inbound.last |= last;
        // After a lost offer the difference is incomplete, so fail this session and initiate a new one.
        inbound.offer_lost |= inbound.offered != from;
        inbound.failed |= inbound.offer_lost;
        inbound.offered = from.saturating_add(ids.len() as u32);
        let redo = last && inbound.offer_lost;
        for id in ids {
            if let Some(expected) = &mut inbound.expected {
                *expected = expected.wrapping_sub(weight(&id));
            }
            if replica.known.contains(&id) {
                continue;
            }
            inbound.pending.ids.insert(id);
            if !replica.admitting.contains(&id) && !replica.wanted.want(id, peer) {
                inbound.failed = true;
            }
        }
        self.finish_inbound(cx, peer);
        if redo {
            self.start_session(cx, replica, peer);
        }
        replica.request_fetch();
    }
}

//! The initiator's side of a session: sends cells until the responder decodes the difference.

use std::collections::BTreeSet;

use super::{
    MAX_BATCHES, MAX_SESSION_CELLS, MIN_CELLS, SALTED_EVERY_MS, SPARE_CELLS,
    state::{Continuation, EncodingJob, OutboundSession, Reconciler, Sketching, Stage},
};
use crate::{
    context::Context,
    model::{
        identity::AuthorId,
        known::{Known, ShortId},
        record::RecordId,
        sketch::{
            MAX_CACHED_CELLS,
            cells::{Cells, Salt, cells_for},
            estimate::Estimate,
            salted,
        },
    },
    replica::Replica,
    wire::message::{BankTag, MAX_CELLS, Message, SketchAnswer, SketchHead},
};

/// The first batch size when record counts differ by `d`. For large `d` it aims at 75% success, trading an occasional
/// round trip for fewer bytes. It is capped at the cache size, because the link and the peer's count are untested.
fn first_cells(d: usize) -> usize {
    let lean = d + d * 36 / 100 + d.isqrt() * 6 / 5 + 4;
    let cells = if d < 300 { cells_for(d).max(MIN_CELLS) } else { lean };
    cells.min(MAX_CACHED_CELLS)
}

/// Estimates below this always size the next batch, so that up to 2,000 differences take two round trips.
const TRUSTED_ESTIMATE: usize = 3_000;

/// The number of cells to encode in order to send `to`, with headroom for another batch.
fn cells_to_make(to: usize) -> usize {
    (to + to / 4).min(MAX_SESSION_CELLS)
}

impl Sketching {
    /// Extends the snapshot to at least `to` cells. Returns the first cell to send: `from`, or 0 if a changed set
    /// forces a restart. Unsalted cells must already be encoded in `known`.
    fn prepare(&mut self, known: &mut Known, from: usize, to: usize) -> usize {
        if to <= self.cells.len() {
            return from;
        }
        let len = cells_to_make(to);
        let from = if self.version == known.sketch().version() { from } else { 0 };
        self.cells = match &self.salt {
            None => known.sketch().cells().first(len),
            Some(salt) => salted(salt, &mut |each| known.for_each(each), len),
        };
        self.version = known.sketch().version();
        self.head = head(known, self.head.nonce);
        from
    }
}

fn head(known: &mut Known, nonce: Option<u64>) -> SketchHead {
    let sum = known.sketch().sum().to_le_bytes();
    SketchHead { root: known.known_root(), records: known.known_len() as u64, sum, nonce }
}

impl Reconciler {
    /// Starts a session by sending only the root, for sets that are probably equal.
    pub(crate) fn start_session(&mut self, cx: &mut Context, replica: &mut Replica, peer: AuthorId) {
        if !self.may_open(cx, replica, peer) {
            return;
        }
        let session = self.insert_session(cx, peer);
        let message = Message::Compare { bank: self.bank, session, root: replica.known.known_root() };
        cx.out.send(peer, message);
        self.await_answer(cx, peer);
    }

    /// Starts a session with a sketch, because the handshake showed different roots.
    pub(crate) fn start_with_sketch(&mut self, cx: &mut Context, replica: &mut Replica, peer: AuthorId) {
        if !self.may_open(cx, replica, peer) {
            return;
        }
        let tag = BankTag::new(&self.bank, &peer, &cx.me);
        let greeted = cx.peers.get(&peer).and_then(|p| p.advertised_bank(&tag));
        let records = greeted.map_or(0, |greeted| greeted.records);
        self.insert_session(cx, peer);
        self.sketch(cx, replica, peer, records);
    }

    fn insert_session(&mut self, cx: &mut Context, peer: AuthorId) -> u64 {
        let number = cx.out.next_number();
        let session = OutboundSession {
            number,
            began: cx.now,
            stage: Stage::Compared,
            pending: Default::default(),
            failed: false,
            difference: 0,
            cells_sent: 0,
            salted: false,
            records_out: cx.peers.get(&peer).map_or(0, |p| p.records_out),
            step: 0,
            waiting: false,
        };
        self.outbound.insert(peer, session);
        number
    }

    /// Begins to send cells to a peer that knows `records` ids.
    fn sketch(&mut self, cx: &mut Context, replica: &mut Replica, peer: AuthorId, records: u64) {
        let Some(session) = self.outbound.get_mut(&peer) else { return };
        let difference = usize::try_from(records).unwrap_or(usize::MAX).abs_diff(replica.known.known_len());
        if difference >= MAX_SESSION_CELLS {
            self.walk(cx, replica, peer);
            return;
        }
        session.difference = difference;
        session.stage = Stage::Sketching(Box::new(Sketching {
            head: head(&mut replica.known, None),
            cells: replica.known.sketch().cells().clone(),
            version: replica.known.sketch().version(),
            salt: None,
            sent: 0,
            batches: 0,
            left: None,
            wants: Vec::new(),
        }));
        self.send_cells(cx, replica, peer, 0, first_cells(difference));
    }

    /// Restarts the sketch with a salt derived from a fresh nonce and the peer's nonce.
    fn sketch_salted(&mut self, cx: &mut Context, replica: &mut Replica, peer: AuthorId, theirs: u64) {
        let ours = rand_core::Rng::next_u64(&mut cx.rng);
        if self.salted_at.is_some_and(|at| cx.now < at + SALTED_EVERY_MS) {
            self.walk(cx, replica, peer);
            return;
        }
        self.salted_at = Some(cx.now);
        let Some(session) = self.outbound.get_mut(&peer) else { return };
        session.salted = true;
        let (difference, enough) = (session.difference, session.cells_sent);
        session.stage = Stage::Sketching(Box::new(Sketching {
            head: head(&mut replica.known, Some(ours)),
            cells: Cells::default(),
            version: replica.known.sketch().version(),
            salt: Some(Salt::new(ours, theirs)),
            sent: 0,
            batches: 0,
            left: None,
            wants: Vec::new(),
        }));
        let cells = cells_for(difference + difference / 8).max(enough).clamp(2 * MIN_CELLS, MAX_SESSION_CELLS);
        self.send_cells(cx, replica, peer, 0, cells);
    }

    /// Sends cells `from..to`, in as many messages as they need.
    pub(super) fn send_cells(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        from: usize,
        to: usize,
    ) {
        let Some(session) = self.outbound.get_mut(&peer) else { return };
        let Stage::Sketching(sketching) = &mut session.stage else { return };
        if to > MAX_SESSION_CELLS || sketching.batches >= MAX_BATCHES {
            self.walk(cx, replica, peer);
            return;
        }
        if to > sketching.cells.len() && sketching.salt.is_none() {
            let (session, cells) = (session.number, cells_to_make(to));
            if !self.has_cells(cx, replica, EncodingJob { peer, session, cells, then: Continuation::Send { from, to } })
            {
                return;
            }
        }
        let Some(session) = self.outbound.get_mut(&peer) else { return };
        let Stage::Sketching(sketching) = &mut session.stage else { return };
        let from = sketching.prepare(&mut replica.known, from, to);
        sketching.sent = to;
        session.cells_sent = to;
        sketching.batches += 1;
        let mut messages = Vec::new();
        for at in (from..to).step_by(MAX_CELLS) {
            let end = to.min(at + MAX_CELLS);
            messages.push(Message::Sketch {
                bank: self.bank,
                session: session.number,
                head: (at == 0).then(|| sketching.head.clone()),
                from: at as u32,
                cells: sketching.cells.slice(at, end),
                last: end == to,
            });
        }
        messages.into_iter().for_each(|message| cx.out.send(peer, message));
        self.await_answer(cx, peer);
    }

    pub(crate) fn receive_sketched(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        number: u64,
        answer: SketchAnswer,
    ) {
        let Some(session) = self.outbound.get_mut(&peer).filter(|s| s.number == number) else { return };
        if matches!(session.stage, Stage::Walking(_)) {
            return; // Late, or repeated.
        }
        match answer {
            SketchAnswer::Same => {
                let began = session.began;
                let compares = matches!(session.stage, Stage::Compared | Stage::Sketching(_));
                if compares
                    && session.waiting
                    && self.outbound.remove(&peer).is_some_and(|s| s.pending.is_empty() && !s.failed)
                {
                    self.mark_synced(cx, peer, began);
                }
            }
            SketchAnswer::More { have, records, nonce, estimate } if session.waiting => {
                session.waiting = false;
                if matches!(session.stage, Stage::Compared) {
                    self.sketch(cx, replica, peer, records);
                } else {
                    self.send_more(cx, replica, peer, have as usize, nonce, estimate);
                }
            }
            SketchAnswer::Found { lacks, left } => {
                self.receive_found(
                    cx,
                    replica,
                    peer,
                    DifferencePart { shorts: lacks, ..DifferencePart::default() },
                    left,
                );
            }
            SketchAnswer::FoundSalted { lacks, wants, left } => {
                let found = DifferencePart { ids: lacks, wants, salted: true, ..DifferencePart::default() };
                self.receive_found(cx, replica, peer, found, left);
            }
            SketchAnswer::Salt { nonce } => {
                if session.salted {
                    self.abort_session(cx, peer);
                } else {
                    self.sketch_salted(cx, replica, peer, nonce);
                }
            }
            SketchAnswer::Walk => self.walk(cx, replica, peer),
            SketchAnswer::Done => {
                if let Stage::Found { confirmed } = &mut session.stage {
                    *confirmed = true;
                    self.finish_outbound(cx, peer);
                }
            }
            SketchAnswer::More { .. } => {}
        }
    }

    /// Handles a failed decode by resending lost cells, sending more, or switching to a salt.
    fn send_more(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        have: usize,
        nonce: u64,
        estimate: Option<Vec<u8>>,
    ) {
        let Some(session) = self.outbound.get_mut(&peer) else { return };
        let Stage::Sketching(sketching) = &mut session.stage else { return };
        let sent = sketching.sent;
        if have > sent {
            self.abort_session(cx, peer);
            return;
        }
        if have < sent {
            // A message was lost on the way.
            self.send_cells(cx, replica, peer, have, sent);
            return;
        }
        let enough = cells_for(session.difference);
        // The responder retries decoding only if the cell count has grown enough.
        let least = sent + sent / 24 + 8;
        let mut to = if sent < enough { enough.max(least) } else { sent + sent / 8 } + MIN_CELLS + SPARE_CELLS;
        if let Some(theirs) = estimate.as_deref().and_then(Estimate::from_bytes) {
            let estimated = replica.known.sketch().estimate().difference(&theirs);
            // For large differences the estimator's margin is sufficient headroom.
            let spare = if estimated.ids < 500 { SPARE_CELLS } else { 0 };
            let estimated_cells = cells_for(estimated.ids + estimated.ids * estimated.margin_percent / 100) + spare;
            // If one set contains the other, the count difference is exact. For large differences, assume so unless the
            // estimate is far higher. This saves bytes at the risk of a third round trip.
            let far = estimated.ids > session.difference + session.difference * estimated.margin_percent * 7 / 400;
            let needed = if far || estimated.ids < TRUSTED_ESTIMATE { estimated_cells } else { 0 };
            to = needed.max(enough + SPARE_CELLS).max(least);
            if needed > 0 {
                session.difference = session.difference.max(estimated.ids);
            }
        } else if sent > 2 * enough + 4 * MIN_CELLS && sketching.salt.is_none() {
            // Far more cells than should be needed: suspect crafted ids.
            self.sketch_salted(cx, replica, peer, nonce);
            return;
        }
        self.send_cells(cx, replica, peer, sent, to);
    }

    /// Handles one message of the decoded difference.
    fn receive_found(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        found: DifferencePart,
        left: u32,
    ) {
        let Some(session) = self.outbound.get_mut(&peer) else { return };
        let Stage::Sketching(sketching) = &mut session.stage else { return };
        let received = found.shorts.len() + found.ids.len() + found.wants.len();
        let (left, announced) = (left as usize, sketching.left);
        if received + left > sketching.sent
            || (announced.is_some() && received == 0)
            || found.salted == sketching.salt.is_none()
        {
            self.abort_session(cx, peer);
            return;
        }
        if announced.is_some_and(|announced| announced != received + left) {
            // A message was lost. The next session will find its ids.
            self.outbound.remove(&peer);
            return;
        }
        sketching.left = Some(left);
        sketching.wants.extend(found.wants.iter().map(|short| short.value()));
        let missing: Vec<ShortId> = found.shorts.into_iter().filter(|short| !replica.has_short(*short)).collect();
        for short in missing {
            session.pending.shorts.insert(short);
            session.failed |= !replica.wanted.want(short, peer);
        }
        for id in found.ids {
            if !replica.known.contains(&id) {
                session.pending.ids.insert(id);
                session.failed |= !(replica.admitting.contains(&id) || replica.wanted.want(id, peer));
            }
        }
        if left == 0 {
            self.all_found(cx, replica, peer);
        } else {
            self.await_answer(cx, peer);
        }
        replica.request_fetch();
    }

    /// Ends the sketch stage. In a salted session, offers the full ids that the responder asked for.
    fn all_found(&mut self, cx: &mut Context, replica: &mut Replica, peer: AuthorId) {
        let Some(session) = self.outbound.get_mut(&peer) else { return };
        let Stage::Sketching(sketching) = &mut session.stage else { return };
        let number = session.number;
        let offer = sketching.salt.take().map(|salt| {
            let wants: BTreeSet<u64> = std::mem::take(&mut sketching.wants).into_iter().collect();
            let mut offer = Vec::new();
            replica.known.for_each(|id| {
                if wants.contains(&salt.short(id)) {
                    offer.push(*id);
                }
            });
            offer
        });
        session.stage = Stage::Found { confirmed: false };
        if let Some(offer) = offer {
            self.send_offer(cx, peer, number, 0, offer, true);
        }
        self.await_end(cx, peer);
    }
}

/// The contents of one `Found` or `FoundSalted` response.
#[derive(Debug, Default)]
struct DifferencePart {
    shorts: Vec<ShortId>,
    salted: bool,
    ids: Vec<RecordId>,
    wants: Vec<ShortId>,
}

//! The responder's side of a session: decodes, verifies and reports the difference.

use super::{
    MAX_LARGE, MAX_SESSION_CELLS, SALTED_EVERY_MS,
    state::{Continuation, EncodingJob, InboundSession, ReceivedSketch, Reconciler},
};
use crate::{
    config::Config,
    context::Context,
    model::{
        identity::AuthorId,
        known::{Known, Root, ShortId},
        record::RecordId,
        sketch::{
            MAX_CACHED_CELLS,
            cells::{Cell, Cells, Salt, cells_for},
            salted, weight,
        },
        time::Time,
    },
    replica::Replica,
    wire::message::{MAX_IDS, MAX_SHORT_IDS, Message, SketchAnswer, SketchHead},
};

/// One message of cells.
#[derive(Debug)]
pub(crate) struct CellBatch {
    pub(crate) head: Option<SketchHead>,
    pub(crate) from: usize,
    pub(crate) cells: Vec<Cell>,
    pub(crate) last: bool,
}

/// A decoded set difference.
#[derive(Debug, PartialEq, Eq)]
struct Difference {
    /// Only the responder has these.
    ours: Vec<RecordId>,
    /// Short ids that only the initiator has.
    theirs: Vec<u64>,
    /// The expected checksum of `theirs`, provided that no collision hides a record.
    expected: u128,
}

/// The result of a decoding attempt.
#[derive(Debug, PartialEq, Eq)]
enum DecodeResult {
    Found(Difference),
    /// Peeling got stuck. `nearly` means that it recovered at least one id per two cells.
    Stuck {
        nearly: bool,
    },
    /// Peeling succeeded, but the result failed verification.
    Inconsistent,
}

/// Decodes the difference from `known`, which must have enough cells encoded. Applies the first three verification
/// checks listed in the parent module.
fn decode(known: &mut Known, sketched: &ReceivedSketch, salt: Option<&Salt>) -> DecodeResult {
    let len = sketched.theirs.len();
    let difference = match salt {
        None => sketched.theirs.minus(known.sketch().cells()),
        Some(salt) => sketched.theirs.minus(&salted(salt, &mut |each| known.for_each(each), len)),
    };
    let found = match difference.peel() {
        Ok(found) => found,
        Err(recovered) => return DecodeResult::Stuck { nearly: recovered >= len / 2 },
    };
    let (mut ours, mut theirs) = (Vec::new(), Vec::new());
    match salt {
        None => {
            for short in found {
                match known.with_short(ShortId::from_value(short)).as_slice() {
                    [] => theirs.push(short),
                    [id] => ours.push(*id),
                    _ => return DecodeResult::Inconsistent,
                }
            }
        }
        Some(salt) => {
            let mut by_short = std::collections::BTreeMap::new();
            known.for_each(|id| {
                let short = salt.short(id);
                if found.binary_search(&short).is_ok() {
                    by_short.insert(short, *id);
                    ours.push(*id);
                }
            });
            if by_short.len() < ours.len() {
                return DecodeResult::Inconsistent;
            }
            theirs.extend(found.into_iter().filter(|short| !by_short.contains_key(short)));
        }
    }
    let counts_match = sketched.head.records.checked_add(ours.len() as u64)
        == (known.known_len() as u64).checked_add(theirs.len() as u64);
    let our_checksum = ours.iter().fold(0, |sum: u128, id| sum.wrapping_add(weight(id)));
    let expected = u128::from_le_bytes(sketched.head.sum).wrapping_sub(known.sketch().sum()).wrapping_add(our_checksum);
    // The roots differ, so an empty difference is inconsistent too.
    let nothing = ours.is_empty() && theirs.is_empty();
    if nothing || !counts_match || (theirs.is_empty() && expected != 0) {
        return DecodeResult::Inconsistent;
    }
    DecodeResult::Found(Difference { ours, theirs, expected })
}

impl InboundSession {
    /// Whether the session buffers more cells than a bank caches.
    pub(super) fn is_large(&self) -> bool {
        self.sketched.as_ref().is_some_and(|s| s.theirs.len() > MAX_CACHED_CELLS)
    }
}

impl Reconciler {
    /// Frees the cells of sessions that have been idle for a request timeout.
    fn drop_stale_sketches(&mut self, now: Time, config: &Config) {
        for inbound in self.inbound.values_mut() {
            inbound.sketched.take_if(|s| now >= s.last_activity + config.request_timeout_ms);
        }
    }
}

impl Reconciler {
    pub(super) fn answer(&self, cx: &mut Context, peer: AuthorId, session: u64, answer: SketchAnswer) {
        cx.out.send(peer, Message::Sketched { bank: self.bank, session, answer });
    }

    /// Returns the peer's inbound session, replacing it if the session number is new.
    fn inbound(&mut self, cx: &mut Context, peer: AuthorId, session: u64) -> Option<&mut InboundSession> {
        let nonce = rand_core::Rng::next_u64(&mut cx.rng);
        let inbound = self.inbound.entry(peer).or_insert_with(|| InboundSession::new(session, cx.now, nonce));
        if inbound.session != session {
            *inbound = InboundSession::new(session, cx.now, nonce);
        }
        Some(inbound)
    }

    pub(crate) fn receive_compare(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        session: u64,
        root: Root,
    ) {
        if replica.known.known_root() == root {
            self.answer(cx, peer, session, SketchAnswer::Same);
            self.mark_synced(cx, peer, cx.now);
            return;
        }
        let records = replica.known.known_len() as u64;
        let Some(inbound) = self.inbound(cx, peer, session) else { return };
        let nonce = inbound.nonce;
        self.answer(cx, peer, session, SketchAnswer::More { have: 0, records, nonce, estimate: None });
    }

    pub(crate) fn receive_sketch(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        session: u64,
        batch: CellBatch,
    ) {
        let CellBatch { head, from, cells, last } = batch;
        if let Some(head) = head
            && !self.begin_sketch(cx, replica, peer, session, head)
        {
            return;
        }
        let known = replica.known.known_len();
        self.drop_stale_sketches(cx.now, &cx.config);
        let large = self.inbound.iter().filter(|(other, r)| **other != peer && r.is_large()).count();
        let Some(inbound) = self.inbound.get_mut(&peer).filter(|r| r.session == session) else { return };
        let Some(sketched) = &mut inbound.sketched else { return };
        sketched.last_activity = cx.now;
        if from == sketched.theirs.len() {
            sketched.theirs.extend(&cells);
        } else if !last {
            return; // A message was lost. The response to the batch will report the gap.
        }
        let have = sketched.theirs.len();
        let both = usize::try_from(sketched.head.records).unwrap_or(usize::MAX).saturating_add(known);
        let bound = cells_for(both.min(MAX_SESSION_CELLS)).saturating_mul(2).min(MAX_SESSION_CELLS);
        if have > bound.max(super::MIN_CELLS * 8) || (have > MAX_CACHED_CELLS && large >= MAX_LARGE) {
            self.answer_walk(cx, peer);
        } else if last {
            self.try_sketch(cx, replica, peer);
        }
    }

    /// Starts receiving a sketch. Returns false if the roots match and the cells are not needed.
    fn begin_sketch(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        session: u64,
        head: SketchHead,
    ) -> bool {
        if replica.known.known_root() == head.root {
            self.inbound.remove(&peer);
            self.answer(cx, peer, session, SketchAnswer::Same);
            self.mark_synced(cx, peer, cx.now);
            return false;
        }
        let salted = head.nonce.is_some();
        let Some(inbound) = self.inbound(cx, peer, session) else { return false };
        inbound.began = cx.now;
        inbound.last = false;
        (inbound.offered, inbound.offer_lost) = (0, false);
        inbound.expected = None;
        inbound.salted = salted;
        let sketched = ReceivedSketch { head, theirs: Cells::default(), tried: 0, last_activity: cx.now };
        inbound.sketched = Some(sketched);
        true
    }

    pub(super) fn try_sketch(&mut self, cx: &mut Context, replica: &mut Replica, peer: AuthorId) {
        let Some(inbound) = self.inbound.get_mut(&peer) else { return };
        let Some(sketched) = &mut inbound.sketched else { return };
        let have = sketched.theirs.len();
        // Decoding is linear in the cell count, so require geometric growth between attempts.
        let has_grown = have > sketched.tried + sketched.tried / 32;
        let salt = sketched.head.nonce.map(|theirs| Salt::new(theirs, inbound.nonce));
        if has_grown && salt.is_some() {
            if self.salted_at.is_some_and(|at| cx.now < at + SALTED_EVERY_MS) && sketched.tried == 0 {
                self.answer_walk(cx, peer);
                return;
            }
            self.salted_at = Some(cx.now);
        }
        if has_grown && salt.is_none() {
            let encoding = EncodingJob { peer, session: inbound.session, cells: have, then: Continuation::Decode };
            if !self.has_cells(cx, replica, encoding) {
                return;
            }
        }
        let Some(inbound) = self.inbound.get_mut(&peer) else { return };
        let Some(sketched) = &mut inbound.sketched else { return };
        let outcome = if has_grown {
            decode(&mut replica.known, sketched, salt.as_ref())
        } else {
            DecodeResult::Stuck { nearly: false }
        };
        sketched.tried = sketched.tried.max(have);
        match outcome {
            DecodeResult::Found(difference) => {
                inbound.sketched = None;
                inbound.expected = Some(difference.expected);
                self.report_difference(cx, replica, peer, difference, salt.is_some());
            }
            DecodeResult::Inconsistent => self.escalate(cx, peer),
            DecodeResult::Stuck { nearly } => {
                let (session, nonce) = (inbound.session, inbound.nonce);
                let send_estimate = has_grown && !nearly && !std::mem::replace(&mut inbound.estimated, true);
                let estimate = send_estimate.then(|| replica.known.sketch().estimate().to_bytes());
                let (have, records) = (have as u32, replica.known.known_len() as u64);
                self.answer(cx, peer, session, SketchAnswer::More { have, records, nonce, estimate });
            }
        }
    }

    /// Reports the initiator's missing records and queues this node's for fetching.
    fn report_difference(
        &mut self,
        cx: &mut Context,
        replica: &mut Replica,
        peer: AuthorId,
        difference: Difference,
        salted: bool,
    ) {
        let Some(inbound) = self.inbound.get_mut(&peer) else { return };
        let session = inbound.session;
        let theirs: Vec<ShortId> = difference.theirs.into_iter().map(ShortId::from_value).collect();
        let mut ours = difference.ours.as_slice();
        if salted {
            let mut wants = theirs.as_slice();
            loop {
                let lacks = ours.split_off(..ours.len().min(MAX_IDS)).unwrap_or_default().to_vec();
                let wanted = wants.split_off(..wants.len().min(MAX_SHORT_IDS)).unwrap_or_default().to_vec();
                let left = (ours.len() + wants.len()) as u32;
                self.answer(cx, peer, session, SketchAnswer::FoundSalted { lacks, wants: wanted, left });
                if left == 0 {
                    return; // The initiator replies with the full ids for `wants`.
                }
            }
        }
        inbound.last = true;
        for short in theirs {
            inbound.pending.shorts.insert(short);
            let coming = replica.admitting.range(short.range()).next().is_some();
            inbound.failed |= !(coming || replica.wanted.want(short, peer));
        }
        loop {
            let lacks = ours.split_off(..ours.len().min(MAX_SHORT_IDS)).unwrap_or_default();
            let (lacks, left) = (lacks.iter().map(ShortId::of).collect(), ours.len() as u32);
            self.answer(cx, peer, session, SketchAnswer::Found { lacks, left });
            if left == 0 {
                break;
            }
        }
        self.finish_inbound(cx, peer);
        replica.request_fetch();
    }

    /// Moves to the next stage after a failed verification.
    pub(super) fn escalate(&mut self, cx: &mut Context, peer: AuthorId) {
        let may_salt = self.salted_at.is_none_or(|at| cx.now >= at + SALTED_EVERY_MS);
        let Some(inbound) = self.inbound.get_mut(&peer) else { return };
        if inbound.salted || !may_salt {
            self.answer_walk(cx, peer);
            return;
        }
        inbound.last = false;
        inbound.expected = None;
        inbound.sketched = None;
        let (session, nonce) = (inbound.session, inbound.nonce);
        self.answer(cx, peer, session, SketchAnswer::Salt { nonce });
    }

    fn answer_walk(&mut self, cx: &mut Context, peer: AuthorId) {
        let Some(inbound) = self.inbound.get_mut(&peer) else { return };
        inbound.last = false;
        inbound.expected = None;
        inbound.sketched = None;
        let session = inbound.session;
        self.answer(cx, peer, session, SketchAnswer::Walk);
    }
}

//! Chunked transfer of finished runs.

use std::collections::BTreeMap;

use crate::{
    config::MAX_ASKS,
    context::Context,
    event::{Effect, EffectId},
    model::{bank::BankId, claim::RunDigest, identity::AuthorId, time::Time},
    outbox::{StorageRequest, Timer},
    wire::{
        attempts::MAX_GIVEN_RUN_BYTES,
        message::{ITEMS_BUDGET_BYTES, Message},
    },
};

/// A partially downloaded run.
#[derive(Debug)]
struct Download {
    ask: u64,
    peer: AuthorId,
    bank: BankId,
    run: RunDigest,
    received: Vec<u8>,
    deadline: Time,
    /// The peer replied `Busy`; the request is retried after a pause.
    paused: bool,
}

/// Run downloads in progress, by their latest request number.
#[derive(Debug, Default)]
pub(crate) struct Downloads {
    by_number: BTreeMap<u64, Download>,
}

impl Downloads {
    /// Starts downloading a run in chunks.
    pub(crate) fn start(
        &mut self,
        cx: &mut Context,
        ask: u64,
        (peer, bank, run): (AuthorId, BankId, RunDigest),
        deadline: Time,
    ) {
        if self.by_number.len() >= MAX_ASKS || !cx.peers.sharing(&bank).contains(&peer) {
            cx.out.emit(Effect::AttemptFetched { ask, run: None });
            return;
        }
        self.request_chunk(cx, Download { ask, peer, bank, run, received: Vec::new(), deadline, paused: false });
    }

    /// Requests the next chunk, or fails the download if its deadline has passed.
    fn request_chunk(&mut self, cx: &mut Context, mut download: Download) {
        if cx.now >= download.deadline {
            cx.out.emit(Effect::AttemptFetched { ask: download.ask, run: None });
            return;
        }
        download.paused = false;
        let request = cx.out.next_number();
        let (bank, run, offset) = (download.bank, download.run, download.received.len() as u32);
        cx.out.send(download.peer, Message::AttemptFetch { bank, request, run, offset });
        cx.out.set_timer(download.deadline.min(cx.now + cx.config.request_timeout_ms), Timer::Attempt { request });
        self.by_number.insert(request, download);
    }

    pub(crate) fn receive_chunk(
        &mut self,
        cx: &mut Context,
        peer: AuthorId,
        bank: BankId,
        request: u64,
        bytes: &[u8],
        left: u32,
    ) {
        let asked = self.by_number.get(&request).is_some_and(|f| f.peer == peer && f.bank == bank);
        let Some(mut download) = asked.then(|| self.by_number.remove(&request)).flatten() else { return };
        let ask = download.ask;
        if download.received.len().saturating_add(bytes.len()).saturating_add(left as usize) > MAX_GIVEN_RUN_BYTES {
            cx.strike(peer);
            cx.out.emit(Effect::AttemptFetched { ask, run: None });
            return;
        }
        // An empty chunk means that the run is unknown or access is denied.
        let has_run = !bytes.is_empty();
        download.received.extend_from_slice(bytes);
        if left > 0 {
            self.request_chunk(cx, download);
        } else {
            cx.out.emit(Effect::AttemptFetched { ask, run: has_run.then_some(download.received) });
        }
    }

    /// Retries a chunk request after a timeout or a `Busy` pause.
    pub(crate) fn retry(&mut self, cx: &mut Context, request: u64) {
        let Some(download) = self.by_number.remove(&request) else { return };
        if !download.paused && cx.now < download.deadline {
            cx.timed_out(download.peer);
        }
        self.request_chunk(cx, download);
    }

    /// Schedules a retry of a chunk request that the peer rejected as `Busy`.
    pub(crate) fn receive_busy(&mut self, cx: &mut Context, peer: AuthorId, request: u64) {
        let Some(download) = self.by_number.get_mut(&request).filter(|f| f.peer == peer && !f.paused) else {
            return;
        };
        download.paused = true;
        let again = download.deadline.min(cx.now + cx.config.busy_pause_ms);
        cx.out.set_timer(again, Timer::Attempt { request });
    }

    pub(crate) fn disconnected(&mut self, cx: &mut Context, peer: &AuthorId) {
        let mut asks = Vec::new();
        self.by_number.retain(|_, download| {
            let gone = download.peer == *peer;
            asks.extend(gone.then_some(download.ask));
            !gone
        });
        asks.into_iter().for_each(|ask| cx.out.emit(Effect::AttemptFetched { ask, run: None }));
    }
}

pub(crate) fn receive_attempt_fetch(
    cx: &mut Context,
    peer: AuthorId,
    bank: BankId,
    request: u64,
    run: RunDigest,
    offset: u32,
) {
    if !cx.is_reader(&bank, &peer) {
        cx.out.send(peer, Message::AttemptPiece { bank, request, bytes: Vec::new(), left: 0 });
    } else if cx.acquire_read_slot(peer, bank, request) {
        let effect_id = cx.out.issue(StorageRequest::Attempt { peer, bank, request });
        cx.out.emit(Effect::LoadAttempt { effect_id, peer, bank, run, offset, budget_bytes: ITEMS_BUDGET_BYTES });
    }
}

pub(crate) fn attempt_loaded(cx: &mut Context, effect_id: EffectId, bytes: Vec<u8>, left: u32) {
    let Some(StorageRequest::Attempt { peer, bank, request }) = cx.out.complete(effect_id) else { return };
    cx.release_read_slot(&peer);
    cx.out.send(peer, Message::AttemptPiece { bank, request, bytes, left });
}

//! Fetch priority: during a large sync the most useful records go first, because the link may not last.
//!
//! The fetching node knows only hashes, so it asks the source for a ranking with [`Message::Suggest`], one page of
//! short ids at a time. The default ranking is round-robin by author, newest first, so that a prolific author cannot
//! starve the others.
//!
//! If the driver opts in with [`Event::WorkingOn`](crate::Event::WorkingOn), the request carries up to four task texts
//! and similar records rank first. The source can read those texts, so the driver must redact them.
//!
//! A ranking costs 8 bytes per record, about 1% of the transfer. The page cursor survives a disconnect.

use std::collections::BTreeMap;

use crate::{
    context::Context,
    event::{Effect, EffectId},
    model::{
        bank::BankId,
        canonical::{Lines, normalise, shorten},
        identity::AuthorId,
        known::ShortId,
        record::RecordId,
    },
    outbox::StorageRequest,
    replica::want_list::WantList,
    wire::message::{MAX_FETCH, MAX_NEAR, MAX_NEAR_BYTES, Message},
};

/// Paging stops after this many consecutive pages without a wanted record.
const MAX_IDLE_PAGES: u32 = 2;
/// The next page is requested when at most this many suggestions remain.
const LOW_WATER: usize = MAX_FETCH / 4;

/// The position in one peer's ranking.
#[derive(Debug, Clone, Default)]
struct Cursor {
    /// Number of ids received so far.
    from: u32,
    /// The request in flight.
    asked: Option<u64>,
    idle_pages: u32,
    /// No further page is needed.
    exhausted: bool,
}

/// Pages through each source's ranking of one bank.
#[derive(Debug)]
pub(crate) struct Priorities {
    bank: BankId,
    cursors: BTreeMap<AuthorId, Cursor>,
}

impl Priorities {
    pub(super) fn new(bank: BankId) -> Self {
        Self { bank, cursors: BTreeMap::new() }
    }

    /// Requests the next page if many records are queued for `peer` and its suggestions are running out.
    pub(crate) fn request_page(&mut self, cx: &mut Context, wanted: &WantList, peer: AuthorId) {
        let request = cx.out.next_number();
        let (queued, suggested) = wanted.queue_lengths(&peer);
        if queued < cx.config.suggest_from || suggested > LOW_WATER {
            return;
        }
        let cursor = self.cursors.entry(peer).or_default();
        if cursor.exhausted || cursor.asked.is_some() {
            return;
        }
        cursor.asked = Some(request);
        let near = cx.current_tasks.clone();
        cx.out.send(peer, Message::Suggest { bank: self.bank, request, near, from: cursor.from });
    }

    /// Applies a page, or returns false if it was not requested. Lost pages are not retried: they only affect order.
    pub(crate) fn receive_page(
        &mut self,
        wanted: &mut WantList,
        peer: AuthorId,
        request: u64,
        ids: Vec<ShortId>,
    ) -> bool {
        let Some(cursor) = self.cursors.get_mut(&peer).filter(|c| c.asked == Some(request)) else { return false };
        cursor.asked = None;
        cursor.from = cursor.from.saturating_add(ids.len() as u32);
        cursor.exhausted = ids.len() < MAX_FETCH;
        if wanted.prefer(peer, ids) == 0 {
            cursor.idle_pages += 1;
            cursor.exhausted |= cursor.idle_pages >= MAX_IDLE_PAGES;
        } else {
            cursor.idle_pages = 0;
        }
        true
    }

    /// Keeps the peer's cursor only if records remain to be fetched from it.
    pub(super) fn disconnected(&mut self, wanted: &WantList, peer: &AuthorId) {
        if wanted.is_drained(peer) {
            self.cursors.remove(peer);
        } else if let Some(cursor) = self.cursors.get_mut(peer) {
            cursor.asked = None;
        }
    }
}

/// Sets the task texts for future requests, normalised and truncated to the wire limits.
pub(crate) fn set_current_tasks(cx: &mut Context, texts: Vec<String>) {
    let short = |text: String| normalise(&shorten(&normalise(&text, Lines::Many), MAX_NEAR_BYTES), Lines::Many);
    cx.current_tasks = texts.into_iter().map(short).filter(|text| !text.is_empty()).take(MAX_NEAR).collect();
}

pub(crate) fn receive_suggest(
    cx: &mut Context,
    peer: AuthorId,
    bank: BankId,
    request: u64,
    near: Vec<String>,
    from: u32,
) {
    if cx.acquire_read_slot(peer, bank, request) {
        let effect_id = cx.out.issue(StorageRequest::Suggest { peer, bank, request });
        cx.out.emit(Effect::Suggest { effect_id, bank, near, from: from as usize, count: MAX_FETCH });
    }
}

pub(crate) fn suggested(cx: &mut Context, effect_id: EffectId, ids: Vec<RecordId>) {
    let Some(StorageRequest::Suggest { peer, bank, request }) = cx.out.complete(effect_id) else { return };
    cx.release_read_slot(&peer);
    let ids = ids.iter().take(MAX_FETCH).map(ShortId::of).collect();
    cx.out.send(peer, Message::Suggested { bank, request, ids });
}

//! Answers peers' `Fetch` requests from storage.

use crate::{
    context::Context,
    event::{Effect, EffectId},
    model::{
        bank::BankId,
        identity::AuthorId,
        known::{Known, ShortId},
        record::RecordId,
    },
    outbox::StorageRequest,
    wire::message::{ITEMS_BUDGET_BYTES, Item, MAX_FETCH, Message},
};

/// Maximum records returned for one short id. Crafting this many collisions takes 2^56 hashes.
const MAX_SAME_SHORT: usize = 8;

pub(crate) fn receive_fetch(
    cx: &mut Context,
    known: &Known,
    peer: AuthorId,
    bank: BankId,
    request: u64,
    budget_bytes: u32,
    shorts: Vec<ShortId>,
) {
    let budget_bytes = ITEMS_BUDGET_BYTES.min(budget_bytes as usize);
    let (mut ids, mut unknown) = (Vec::new(), Vec::new());
    for short in shorts {
        let matches = known.with_short(short);
        if matches.is_empty() {
            unknown.push(short);
        }
        ids.extend(matches.into_iter().take(MAX_SAME_SHORT));
    }
    if ids.is_empty() {
        cx.out.send(peer, Message::Records { bank, request, items: Vec::new(), absent: Vec::new(), unknown });
    } else if cx.acquire_read_slot(peer, bank, request) {
        ids.truncate(MAX_FETCH);
        let effect_id = cx.out.issue(StorageRequest::Serve { peer, bank, request, unknown });
        cx.out.emit(Effect::Load { effect_id, bank, ids, budget_bytes });
    }
}

pub(crate) fn loaded(cx: &mut Context, effect_id: EffectId, items: Vec<Item>, absent: Vec<RecordId>) {
    let Some(StorageRequest::Serve { peer, bank, request, unknown }) = cx.out.complete(effect_id) else { return };
    cx.release_read_slot(&peer);
    if let Some(peer) = cx.peers.get_mut(&peer) {
        peer.records_out += items.len() as u64;
    }
    cx.out.send(peer, Message::Records { bank, request, items, absent, unknown });
}

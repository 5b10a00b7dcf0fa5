//! The holder's side: answers requests from storage and from the roster.

use std::collections::BTreeSet;

use super::proof::{pack, pack_context, page, take_bytes};
use crate::{
    context::Context,
    event::EffectId,
    membership::introductions,
    model::{bank::BankId, canonical::encoded_len, identity::AuthorId, lesson::LessonId, record::Record},
    outbox::StorageRequest,
    query_event::{QueryEffect, SearchHits},
    replica::Replica,
    wire::{
        capabilities::Capabilities,
        message::{ITEMS_BUDGET_BYTES, Message},
        query::{Hits, RawClaims, RawHit, Request, Response, RosterPage},
    },
};

/// A holder is behind if it lacks more than one record for this many that it has.
const BEHIND_RATIO: usize = 100;
/// Shared by the hits after the first, so that much-rated lessons do not crowd out the others.
const RECORDS_PER_ANSWER: usize = 128;
/// Enough for one of each kind of claim.
const MIN_RECORDS_PER_HIT: usize = 6;

pub(crate) fn receive(
    cx: &mut Context,
    replica: &mut Replica,
    (peer, bank, request): (AuthorId, BankId, u64),
    body: Request,
) {
    let reads_storage = matches!(body, Request::Search { .. } | Request::Refresh { .. });
    if !cx.charge_query(peer, bank, request) || (reads_storage && !cx.acquire_read_slot(peer, bank, request)) {
        return;
    }
    match body {
        Request::Search { within_ms, mut search } => {
            search.takes_context = takes_context(cx, &peer, &bank);
            let deadline = cx.now + u64::from(within_ms);
            let behind = replica.wanted.len() * BEHIND_RATIO > replica.known.held_len();
            let effect_id = cx.out.issue(StorageRequest::Hits { peer, bank, request, deadline, behind });
            cx.out.emit_query(QueryEffect::Search { effect_id, bank, search, deadline });
        }
        Request::Refresh { lessons } => {
            let effect_id = cx.out.issue(StorageRequest::Claims { peer, bank, request });
            cx.out.emit_query(QueryEffect::LoadClaims { effect_id, bank, lessons });
        }
        Request::Roster { buckets, from, wants_holders } => {
            let differing = cx.rosters.get(&bank).map(|roster| roster.differing(&buckets)).unwrap_or_default();
            let (records, more) = page(differing.iter().skip(from as usize).map(|record| record.bytes().to_vec()));
            let holders = if wants_holders { introductions::members_for(cx, &bank, &peer) } else { Vec::new() };
            let page = RosterPage { records, more, digest: cx.roster_digest(&bank), holders };
            cx.out.respond(peer, bank, request, Response::Roster(page));
        }
        Request::Deliver { mut ids } => {
            ids.retain(|id| !replica.known.holds(id));
            let (declined, missing): (Vec<_>, Vec<_>) = ids.into_iter().partition(|id| replica.known.contains(id));
            for id in missing.iter().filter(|id| !replica.admitting.contains(id)) {
                replica.wanted.want(*id, peer);
            }
            replica.request_fetch();
            let response = if takes_context(cx, &peer, &bank) {
                Response::DeliverWithRefusals { missing, declined }
            } else {
                Response::Deliver { missing }
            };
            cx.out.respond(peer, bank, request, response);
        }
    }
}

/// A full member needs no context, because it has the whole bank.
fn takes_context(cx: &Context, peer: &AuthorId, bank: &BankId) -> bool {
    cx.peers.get(peer).is_some_and(|peer| peer.queries(bank) && peer.supports(Capabilities::CONTEXT))
}

pub(crate) fn found(cx: &mut Context, effect_id: EffectId, found: Option<SearchHits>) {
    let Some(StorageRequest::Hits { peer, bank, request, deadline, behind }) = cx.out.complete(effect_id) else {
        return;
    };
    cx.release_read_slot(&peer);
    let Some(found) = found.filter(|_| cx.now <= deadline) else {
        return cx.out.send(peer, Message::Busy { bank, request });
    };
    // A member that has just joined does not know yet what it lacks.
    let is_empty = found.lessons.is_empty() && found.statistics.iter().all(|group| group.lessons == 0);
    let behind = behind || found.is_stale || (is_empty && !found.is_complete && !has_synced(cx, &bank));
    let context = if takes_context(cx, &peer, &bank) { pack_context(&found.context) } else { Vec::new() };
    let ranking = found.ranking.clone().filter(|_| takes_context(cx, &peer, &bank));
    let hits = pack_hits(&found, ITEMS_BUDGET_BYTES.saturating_sub(encoded_len(&context) + encoded_len(&ranking)));
    let found = Box::new(Hits { hits, statistics: found.statistics, roster: cx.roster_digest(&bank), behind });
    let response = if context.is_empty() && ranking.is_none() {
        Response::Search(found)
    } else {
        Response::SearchWithContext { found, context, ranking }
    };
    cx.out.respond(peer, bank, request, response);
}

/// The leading hits that fit `budget_bytes` together with their rivals.
fn pack_hits(found: &SearchHits, budget_bytes: usize) -> Vec<RawHit> {
    let share = (RECORDS_PER_ANSWER / found.lessons.len().max(1)).max(MIN_RECORDS_PER_HIT);
    let hits = found.lessons.iter().enumerate().map(|(rank, (lesson, records))| {
        let records = records.get(..share).filter(|_| rank > 0).unwrap_or(records);
        RawHit { body: lesson.bytes().to_vec(), records: pack(records) }
    });
    let (hits, _) = take_bytes(hits, budget_bytes);
    let ids = || found.lessons.iter().map(|(lesson, _)| lesson.id());
    let cut: BTreeSet<LessonId> = ids().skip(hits.len()).collect();
    let is_whole = |id: &LessonId| found.rivals.get(id).into_iter().flatten().all(|rival| !cut.contains(rival));
    hits.into_iter().zip(ids()).filter(|(_, id)| is_whole(id)).map(|(hit, _)| hit).collect()
}

fn has_synced(cx: &Context, bank: &BankId) -> bool {
    cx.rosters.get(bank).is_some_and(|roster| roster.owner() == cx.me)
        || cx.peers.iter().any(|(_, peer)| peer.complete_as_of.contains_key(bank))
}

pub(crate) fn claims_loaded(cx: &mut Context, effect_id: EffectId, changed: Vec<(LessonId, u32, Vec<Record>)>) {
    let Some(StorageRequest::Claims { peer, bank, request }) = cx.out.complete(effect_id) else { return };
    cx.release_read_slot(&peer);
    let takes_context = takes_context(cx, &peer, &bank);
    let (changed, more) = page(changed.into_iter().map(|(lesson, total, records)| {
        let (claims, context): (Vec<_>, Vec<_>) =
            records.into_iter().partition(|record| record.claim().lesson_id() == Some(lesson));
        let mut records = pack(&claims);
        if takes_context {
            records.extend(pack_context(&context));
        }
        RawClaims { lesson, total, records }
    }));
    cx.out.respond(peer, bank, request, Response::Refresh { changed, more });
}

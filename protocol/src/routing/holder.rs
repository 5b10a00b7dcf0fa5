//! The holder's side: answers requests from storage and from the roster.

use super::proof::{pack, page};
use crate::{
    context::Context,
    event::EffectId,
    membership::introductions,
    model::{bank::BankId, identity::AuthorId, lesson::LessonId, record::Record},
    outbox::StorageRequest,
    query_event::{QueryEffect, SearchHits},
    replica::Replica,
    wire::{
        message::Message,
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
        Request::Search { within_ms, search } => {
            let deadline = cx.now + u64::from(within_ms);
            let behind = replica.wanted.len() * BEHIND_RATIO > replica.known.held_len();
            let effect_id = cx.out.issue(StorageRequest::Hits { peer, bank, request, deadline, behind });
            cx.out.emit_query(QueryEffect::Search { ticket: effect_id, bank, search, deadline });
        }
        Request::Refresh { lessons } => {
            let effect_id = cx.out.issue(StorageRequest::Claims { peer, bank, request });
            cx.out.emit_query(QueryEffect::LoadClaims { ticket: effect_id, bank, lessons });
        }
        Request::Roster { buckets, from, wants_holders } => {
            let differing = cx.rosters.get(&bank).map(|roster| roster.differing(&buckets)).unwrap_or_default();
            let (records, more) = page(differing.iter().skip(from as usize).map(|record| record.bytes().to_vec()));
            let holders = if wants_holders { introductions::members_for(cx, &bank, &peer) } else { Vec::new() };
            let page = RosterPage { records, more, digest: cx.roster_digest(&bank), holders };
            cx.out.respond(peer, bank, request, Response::Roster(page));
        }
        Request::Deliver { ids: mut missing } => {
            missing.retain(|id| !replica.known.contains(id));
            for id in missing.iter().filter(|id| !replica.admitting.contains(id)) {
                replica.wanted.want(*id, peer);
            }
            replica.request_fetch();
            cx.out.respond(peer, bank, request, Response::Deliver { missing });
        }
    }
}

pub(crate) fn found(cx: &mut Context, effect_id: EffectId, found: Option<SearchHits>) {
    let Some(StorageRequest::Hits { peer, bank, request, deadline, behind }) = cx.out.complete(effect_id) else {
        return;
    };
    cx.release_read_slot(&peer);
    let Some(SearchHits { lessons, statistics }) = found.filter(|_| cx.now <= deadline) else {
        return cx.out.send(peer, Message::Busy { bank, request });
    };
    // A member that has just joined does not know yet what it lacks.
    let is_empty = lessons.is_empty() && statistics.iter().all(|group| group.lessons == 0);
    let behind = behind || (is_empty && !has_synced(cx, &bank));
    let share = (RECORDS_PER_ANSWER / lessons.len().max(1)).max(MIN_RECORDS_PER_HIT);
    let hits = lessons.iter().enumerate().map(|(rank, (lesson, records))| {
        let records = records.get(..share).filter(|_| rank > 0).unwrap_or(records);
        RawHit { body: lesson.bytes().to_vec(), records: pack(records) }
    });
    let hits = Hits { hits: page(hits).0, statistics, roster: cx.roster_digest(&bank), behind };
    cx.out.respond(peer, bank, request, Response::Search(Box::new(hits)));
}

fn has_synced(cx: &Context, bank: &BankId) -> bool {
    cx.rosters.get(bank).is_some_and(|roster| roster.owner() == cx.me)
        || cx.peers.iter().any(|(_, peer)| peer.complete_as_of.contains_key(bank))
}

pub(crate) fn claims_loaded(cx: &mut Context, effect_id: EffectId, changed: Vec<(LessonId, u32, Vec<Record>)>) {
    let Some(StorageRequest::Claims { peer, bank, request }) = cx.out.complete(effect_id) else { return };
    cx.release_read_slot(&peer);
    let (changed, more) =
        page(changed.into_iter().map(|(lesson, total, records)| RawClaims { lesson, total, records: pack(&records) }));
    cx.out.respond(peer, bank, request, Response::Refresh { changed, more });
}

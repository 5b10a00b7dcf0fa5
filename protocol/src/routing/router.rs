//! Sends each search to a good holder, and to another if that one is slow, busy, behind or dishonest.
//!
//! The second request is a *hedged request* (Dean and Barroso, "The Tail at Scale", CACM 2013).

use std::collections::BTreeMap;

use rand_core::Rng;

use super::{proof::Verifier, subscription::Subscription};
use crate::{
    context::Context,
    model::{
        bank::BankId,
        canonical::{Lines, normalise, shorten},
        identity::AuthorId,
        time::Time,
    },
    outbox::Timer,
    query_event::{QueryEffect, SearchHits, SearchOutcome},
    wire::{
        message::{Item, MAX_ASKED_HITS, MAX_QUERY_BYTES, Message},
        query::{Hits, RankedLesson, RawHit, Request, Search},
    },
};

/// One recall is a search per bank.
const MAX_SEARCHES: usize = 4096;
const MAX_ASKED_HOLDERS: usize = 4;
/// A request is hedged after this multiple of the holder's usual response time.
const HEDGE_FACTOR: u64 = 3;
const MIN_HEDGE_MS: u64 = 100;
/// Holders within twice the best response time plus this margin share the load.
const LATENCY_MARGIN_MS: u64 = 20;
/// How long a holder that failed a search is the last choice.
const AVOID_MS: u64 = 10_000;
/// One search in this many ignores response times, so that the fastest holder cannot monopolise a member.
const EXPLORE_EVERY: u32 = 8;
const BUSY_RETRY_MS: u64 = 50;

/// The state of the request to one holder.
#[derive(Debug)]
enum Progress {
    Sent {
        at: Time,
        hedge_at: Time,
    },
    Busy {
        retry_at: Time,
    },
    /// Verified, but usable only once this node has the holder's control records.
    Received {
        hits: SearchHits,
        behind: bool,
        roster: u64,
        at: Time,
        hedge_at: Time,
    },
    Answered {
        hits: SearchHits,
        behind: bool,
    },
    Failed,
}

#[derive(Debug)]
struct Pending {
    ask: u64,
    bank: BankId,
    search: Box<Search>,
    deadline: Time,
    asked: BTreeMap<AuthorId, Progress>,
}

/// This node's searches in flight, by request number. Handlers only record facts, and [`Router::poll`] acts on them.
#[derive(Debug, Default)]
pub(crate) struct Router(BTreeMap<u64, Pending>);

/// What an answer adds to its hits for a member with the `CONTEXT` capability.
#[derive(Default)]
pub(crate) struct Extras {
    pub context: Vec<Vec<u8>>,
    pub ranking: Option<Vec<RankedLesson>>,
}

impl Router {
    pub(crate) fn start(&mut self, cx: &mut Context, ask: u64, bank: BankId, search: Box<Search>, deadline: Time) {
        let pending = Pending { ask, bank, search, deadline, asked: BTreeMap::new() };
        if self.0.len() >= MAX_SEARCHES || pending.search.check().is_err() {
            return pending.finish(cx);
        }
        self.0.insert(cx.out.next_number(), pending);
        cx.out.set_timer(deadline, Timer::Poll);
    }

    pub(super) fn is_searching(&self, bank: &BankId) -> bool {
        self.0.values().any(|pending| pending.bank == *bank)
    }

    fn progress(&mut self, peer: &AuthorId, bank: BankId, request: u64) -> Option<&mut Progress> {
        self.0.get_mut(&request).filter(|pending| pending.bank == bank)?.asked.get_mut(peer)
    }

    pub(crate) fn receive_hits(
        &mut self,
        cx: &mut Context,
        peer: AuthorId,
        bank: BankId,
        request: u64,
        found: Hits,
        Extras { context, ranking }: Extras,
    ) {
        let Some(progress) = self.progress(&peer, bank, request) else { return };
        let Progress::Sent { at, hedge_at } = *progress else { return };
        let (Hits { hits, statistics, roster, behind }, mut verifier) = (found, Verifier::new(bank));
        let lessons: Option<Vec<_>> = hits.iter().map(|hit| verifier.hit(hit)).collect();
        let Some((lessons, context)) = lessons.zip(verifier.context(&context)) else {
            *progress = Progress::Failed;
            return cx.strike(peer);
        };
        if let Some(entry) = cx.peers.get_mut(&peer) {
            entry.record_search(cx.now - at);
        }
        let hits = SearchHits { lessons, statistics, context, ranking, is_stale: behind, ..SearchHits::default() };
        *progress = Progress::Received { hits, behind, roster, at: cx.now, hedge_at };
    }

    /// Takes the `PeerAnswer` of a peer without the `QUERIES` capability, which has one record per lesson.
    pub(crate) fn receive_items(
        &mut self,
        cx: &mut Context,
        peer: AuthorId,
        bank: BankId,
        request: u64,
        items: &[Item],
    ) {
        let hit = |item: &Item| Some(RawHit { body: item.body.clone()?, records: vec![item.record.clone()] });
        let hits = Hits { hits: items.iter().filter_map(hit).collect(), ..Hits::default() };
        self.receive_hits(cx, peer, bank, request, hits, Extras::default());
    }

    pub(crate) fn receive_busy(&mut self, cx: &mut Context, peer: AuthorId, bank: BankId, request: u64) {
        if let Some(progress @ Progress::Sent { .. }) = self.progress(&peer, bank, request) {
            let retry_at = cx.now + BUSY_RETRY_MS;
            *progress = Progress::Busy { retry_at };
            cx.out.set_timer(retry_at, Timer::Poll);
        }
    }

    pub(crate) fn poll(&mut self, cx: &mut Context, subscriptions: &mut BTreeMap<BankId, Subscription>) {
        let mut finished = Vec::new();
        for (request, pending) in &mut self.0 {
            if pending.advance(cx, *request, subscriptions.get_mut(&pending.bank)) {
                finished.push(*request);
            }
        }
        finished.iter().filter_map(|request| self.0.remove(request)).for_each(|pending| pending.finish(cx));
    }
}

impl Pending {
    /// Sends the requests that are due. Returns true when the search is over.
    fn advance(&mut self, cx: &mut Context, request: u64, mut subscription: Option<&mut Subscription>) -> bool {
        let holders = subscription.as_ref().map_or_else(|| cx.peers.sharing(&self.bank), |it| it.holders());
        for (peer, progress) in &mut self.asked {
            if !holders.contains(peer) && !matches!(progress, Progress::Answered { .. }) {
                *progress = Progress::Failed;
            } else if let Progress::Received { hits, behind, roster, at, .. } = progress
                && subscription.as_mut().is_none_or(|it| it.require_roster(cx, peer, *roster, *at))
            {
                *progress = Progress::Answered { hits: std::mem::take(hits), behind: *behind };
            }
        }
        // A full member looks for lessons that are still spreading, which any one peer may lack. A query-only
        // member wants a second opinion on an empty or partial answer.
        let has_hits =
            self.count(|it| matches!(it, Progress::Answered { behind: false, hits } if !hits.lessons.is_empty())) > 0;
        let answers = self.count(|it| matches!(it, Progress::Answered { .. }));
        let wanted = if subscription.is_some() && (has_hits || answers == 0) { 1 } else { 2 };
        if answers >= wanted || cx.now >= self.deadline {
            return true;
        }
        let timely = self.count(|it| match it {
            Progress::Sent { hedge_at, .. } | Progress::Received { hedge_at, .. } => cx.now < *hedge_at,
            _ => false,
        });
        if subscription.is_some() && self.is_complete() && timely == 0 && self.asked.len() > 1 {
            return true; // The second opinion is overdue.
        }
        for _ in answers + timely..wanted {
            if let Some(peer) = self.choose(cx, &holders) {
                self.send(cx, peer, request);
            } else if let Some(subscription) = &mut subscription
                && !self.is_complete()
                && self.asked.len() < MAX_ASKED_HOLDERS
            {
                subscription.dial_for_search(cx);
            }
        }
        let open = self.count(|it| !matches!(it, Progress::Answered { .. } | Progress::Failed));
        open == 0 && (self.is_complete() || !subscription.is_some_and(|it| it.is_connecting(cx.now)))
    }

    fn is_complete(&self) -> bool {
        self.count(|it| matches!(it, Progress::Answered { behind: false, .. })) > 0
    }

    fn count(&self, test: impl Fn(&Progress) -> bool) -> usize {
        self.asked.values().filter(|progress| test(progress)).count()
    }

    /// A random one of the best holders not yet asked, or else one that was busy.
    fn choose(&self, cx: &mut Context, holders: &[AuthorId]) -> Option<AuthorId> {
        let unasked = holders.iter().filter(|id| !self.asked.contains_key(id) && self.asked.len() < MAX_ASKED_HOLDERS);
        let rank = |id: &AuthorId| cx.peers.get(id).map(|it| (cx.now < it.avoid_until, it.search_ms.unwrap_or(0), *id));
        let mut ranked: Vec<_> = unasked.filter_map(rank).collect();
        let Some((best_avoided, best_ms, _)) = ranked.iter().min().copied() else {
            let is_due = |it: &Progress| matches!(it, Progress::Busy { retry_at } if *retry_at <= cx.now);
            return self.asked.iter().find(|(_, progress)| is_due(progress)).map(|(peer, _)| *peer);
        };
        let max_ms =
            if cx.rng.next_u32() < u32::MAX / EXPLORE_EVERY { u64::MAX } else { 2 * best_ms + LATENCY_MARGIN_MS };
        ranked.retain(|(avoided, ms, _)| *avoided == best_avoided && *ms <= max_ms);
        Some(ranked[cx.rng.next_u32() as usize % ranked.len()].2)
    }

    fn send(&mut self, cx: &mut Context, peer: AuthorId, request: u64) {
        let (Some(entry), bank, left_ms) = (cx.peers.get(&peer), self.bank, self.deadline - cx.now) else { return };
        let usual_ms = entry.search_ms.unwrap_or(MIN_HEDGE_MS);
        let hedge_at = cx.now + (HEDGE_FACTOR * usual_ms).max(MIN_HEDGE_MS).min(left_ms.div_ceil(2));
        if entry.routes_queries() {
            let within_ms = u32::try_from(left_ms).unwrap_or(u32::MAX);
            cx.out.request(peer, bank, request, Request::Search { within_ms, search: self.search.clone() });
        } else {
            let query = shorten(&normalise(&self.search.text, Lines::Many), MAX_QUERY_BYTES);
            cx.out.send(peer, Message::Ask { bank, request, query, hits: self.search.hits.min(MAX_ASKED_HITS) });
        }
        self.asked.insert(peer, Progress::Sent { at: cx.now, hedge_at });
        cx.out.set_timer(hedge_at, Timer::Poll);
    }

    fn finish(self, cx: &mut Context) {
        let has_holders = cx.peers.iter().any(|(_, peer)| peer.banks.contains(&self.bank) || peer.serves(&self.bank));
        let mut outcome = SearchOutcome { has_holders, is_complete: self.is_complete(), ..SearchOutcome::default() };
        for (peer, progress) in self.asked {
            let has_failed = match progress {
                Progress::Sent { hedge_at, .. } | Progress::Received { hedge_at, .. } => hedge_at <= cx.now,
                Progress::Answered { behind, .. } => behind,
                Progress::Busy { .. } => false,
                Progress::Failed => true,
            };
            if let Some(entry) = cx.peers.get_mut(&peer).filter(|_| has_failed) {
                entry.avoid_until = cx.now + AVOID_MS;
                if let Progress::Sent { at, .. } = progress {
                    entry.record_search(cx.now - at);
                }
            }
            match progress {
                Progress::Answered { hits, .. } => outcome.answers.push((peer, hits)),
                _ => outcome.silent.push(peer),
            }
        }
        cx.out.emit_query(QueryEffect::Finished { ask: self.ask, outcome });
    }
}

//! A query-only member's anti-entropy with one holder.
//!
//! A round fetches the control records, delivers this node's records and refreshes the claims about its cached lessons.
//! Nothing is remembered between connections or shared between holders, so neither a crash nor one holder's false
//! confirmation loses a record.

use std::collections::{BTreeMap, BTreeSet};

use super::proof::Verifier;
use crate::{
    context::Context,
    event::{Effect, EffectId, Incoming},
    model::{
        bank::BankId,
        identity::AuthorId,
        known::Known,
        lesson::LessonId,
        record::{RecordId, UnverifiedRecord},
        time::Time,
    },
    outbox::{Origin, StorageRequest, Timer},
    peers::jittered,
    query_event::{QueryEffect, SearchHits},
    wire::{
        message::{MAX_FETCH, MAX_IDS},
        query::{RawClaims, Request, Response, RosterPage},
    },
};

/// Ends the paging of a holder that never reports a last page.
const MAX_CONTROL_RECORDS: u32 = 1 << 17;

/// The next step of a round.
#[derive(Debug)]
enum Step {
    Begin,
    Roster {
        buckets: Vec<u64>,
        from: u32,
    },
    AdoptRoster {
        digest: u64,
    },
    /// `is_retry`: the previous response confirmed no record.
    Deliver {
        offered: Vec<RecordId>,
        is_retry: bool,
    },
    List,
    Refresh {
        left: Vec<LessonId>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Awaited {
    Response(u64),
    Storage(EffectId),
}

#[derive(Debug)]
pub(crate) struct Link {
    bank: BankId,
    pub peer: AuthorId,
    step: Step,
    /// When the step is taken, or repeated for want of a response.
    due: Time,
    awaited: Option<Awaited>,
    began: Time,
    /// Another round follows this one at once.
    again: bool,
    /// The holder's digest, and the start of the round that fetched its control records.
    roster: Option<(u64, Time)>,
    /// Local records that the holder has not confirmed.
    unconfirmed: BTreeSet<RecordId>,
    /// The holder's version of each cached lesson, where that is not 1.
    totals: BTreeMap<LessonId, u32>,
    refresh_due: Time,
}

impl Link {
    pub(super) fn new(bank: BankId, peer: AuthorId) -> Self {
        Self {
            bank,
            peer,
            step: Step::Begin,
            due: Time(0),
            awaited: None,
            began: Time(0),
            again: false,
            roster: None,
            unconfirmed: BTreeSet::new(),
            totals: BTreeMap::new(),
            refresh_due: Time(0),
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        matches!(self.step, Step::Begin)
    }

    pub(super) fn awaits(&self, request: u64) -> bool {
        self.awaited == Some(Awaited::Response(request))
    }

    /// The records of the offer that is under way.
    pub(super) fn offered(&self) -> &[RecordId] {
        match &self.step {
            Step::Deliver { offered, .. } => offered,
            _ => &[],
        }
    }

    pub(super) fn is_delivering(&self) -> bool {
        !self.unconfirmed.is_empty()
    }

    /// Requests a round that includes the cache.
    pub(crate) fn sync(&mut self, now: Time) {
        (self.again, self.refresh_due) = (true, self.refresh_due.min(now));
    }

    pub(crate) fn published(&mut self, ids: impl Iterator<Item = RecordId>) {
        self.unconfirmed.extend(ids);
        self.again = true;
    }

    pub(super) fn require_roster(&mut self, cx: &mut Context, digest: u64, at: Time) -> bool {
        let is_current = self.roster.is_some_and(|(known, as_of)| known == digest || as_of > at);
        let is_storing = matches!(self.awaited, Some(Awaited::Storage(_)));
        if !is_current && !is_storing && !matches!(self.step, Step::Roster { .. }) {
            if matches!(self.step, Step::Refresh { .. }) {
                self.refresh_due = cx.now;
            }
            self.proceed(Step::Begin);
            cx.out.set_timer(cx.now, Timer::Poll);
        }
        is_current
    }

    pub(crate) fn receive_busy(&mut self, cx: &mut Context, request: u64) {
        if self.awaits(request) {
            self.wait(cx, None, cx.config.busy_pause_ms);
        }
    }

    /// Continues after a successful write. After a failed one, the timeout restarts the round.
    pub(crate) fn stored(&mut self, effect_id: EffectId) {
        if self.awaited == Some(Awaited::Storage(effect_id)) {
            (self.awaited, self.due) = (None, Time(0));
        }
    }

    pub(crate) fn listed(&mut self, effect_id: EffectId, lessons: &BTreeSet<LessonId>, every_ms: u64) {
        if self.awaited == Some(Awaited::Storage(effect_id)) {
            self.totals.retain(|lesson, _| lessons.contains(lesson));
            if !self.again {
                // On average one page per round, so that idle traffic does not grow with the cache.
                self.refresh_due = self.began + (lessons.len() / MAX_FETCH) as u64 * every_ms;
            }
            self.proceed(Step::Refresh { left: lessons.iter().copied().collect() });
        }
    }

    fn proceed(&mut self, step: Step) {
        (self.step, self.awaited, self.due) = (step, None, Time(0));
    }

    fn wait(&mut self, cx: &mut Context, awaited: Option<Awaited>, ms: u64) {
        (self.awaited, self.due) = (awaited, cx.now + ms.max(1));
        cx.out.set_timer(self.due, Timer::Poll);
    }

    fn send(&mut self, cx: &mut Context, body: Request) {
        let request = cx.out.next_number();
        cx.out.request(self.peer, self.bank, request, body);
        self.wait(cx, Some(Awaited::Response(request)), cx.config.request_timeout_ms);
    }

    fn await_storage(&mut self, cx: &mut Context, effect_id: EffectId) {
        self.wait(cx, Some(Awaited::Storage(effect_id)), cx.config.request_timeout_ms);
    }

    pub(super) fn poll(&mut self, cx: &mut Context, known: &Known, wants_holders: bool) {
        while cx.now >= self.due || (self.again && self.is_idle()) {
            match self.awaited.take() {
                Some(Awaited::Storage(_)) => *self = Self::new(self.bank, self.peer),
                Some(Awaited::Response(_)) => cx.timed_out(self.peer),
                None => {}
            }
            self.take_step(cx, known, wants_holders);
        }
    }

    fn take_step(&mut self, cx: &mut Context, known: &Known, wants_holders: bool) {
        match &mut self.step {
            Step::Begin => {
                (self.began, self.again) = (cx.now, false);
                let buckets = cx.rosters.get(&self.bank).map(|roster| roster.buckets().to_vec()).unwrap_or_default();
                self.proceed(Step::Roster { buckets, from: 0 });
            }
            Step::Roster { buckets, from } => {
                let request = Request::Roster { buckets: buckets.clone(), from: *from, wants_holders };
                self.send(cx, request);
            }
            &mut Step::AdoptRoster { digest } => {
                // Under another roster, the holder may accept records that it declined.
                if self.roster.replace((digest, self.began)).is_none_or(|(previous, _)| previous != digest) {
                    self.unconfirmed = deliverable(cx, &self.bank, known);
                    self.totals.clear();
                }
                self.proceed(Step::Deliver { offered: Vec::new(), is_retry: false });
            }
            Step::Deliver { .. } if self.unconfirmed.is_empty() => self.proceed(Step::List),
            Step::Deliver { offered, .. } => {
                *offered = self.unconfirmed.iter().copied().take(MAX_IDS).collect();
                let ids = offered.clone();
                self.send(cx, Request::Deliver { ids });
            }
            Step::List if cx.now < self.refresh_due => self.end_round(cx),
            Step::List => {
                let effect_id = EffectId(cx.out.next_number());
                cx.out.emit_query(QueryEffect::ListCached { effect_id, bank: self.bank });
                self.await_storage(cx, effect_id);
            }
            Step::Refresh { left } if left.is_empty() => self.end_round(cx),
            Step::Refresh { left } => {
                let page = left.iter().take(MAX_FETCH);
                let lessons = page.map(|lesson| (*lesson, self.totals.get(lesson).copied().unwrap_or(1))).collect();
                self.send(cx, Request::Refresh { lessons });
            }
        }
    }

    fn end_round(&mut self, cx: &mut Context) {
        if let Some(entry) = cx.peers.get_mut(&self.peer).filter(|_| self.unconfirmed.is_empty()) {
            entry.last_sync = Some(cx.now);
            entry.complete_as_of.insert(self.bank, self.began);
        }
        self.step = Step::Begin;
        let pause_ms = jittered(cx.config.reconcile_every_ms, &mut cx.rng);
        self.wait(cx, None, pause_ms);
    }

    /// Handles the awaited response.
    pub(super) fn receive(&mut self, cx: &mut Context, known: &Known, response: Response) {
        let accepted = match (std::mem::replace(&mut self.step, Step::Begin), response) {
            (Step::Roster { buckets, from }, Response::Roster(page)) => {
                self.receive_roster(cx, known, (buckets, from), &page)
            }
            (
                Step::Deliver { offered, is_retry },
                Response::Deliver { missing } | Response::DeliverWithRefusals { missing, .. },
            ) => {
                return self.receive_missing(cx, &offered, &missing.into_iter().collect(), is_retry);
            }
            (Step::Refresh { left }, Response::Refresh { changed, more }) => {
                self.receive_claims(cx, left, &changed, more)
            }
            _ => None,
        };
        if accepted.is_none() {
            cx.strike(self.peer);
            self.totals.clear();
            self.wait(cx, None, cx.config.request_timeout_ms);
        }
    }

    /// Returns `None` for a protocol violation.
    fn receive_roster(
        &mut self,
        cx: &mut Context,
        known: &Known,
        (buckets, from): (Vec<u64>, u32),
        page: &RosterPage,
    ) -> Option<()> {
        let is_control = |it: &UnverifiedRecord| it.fields().bank == self.bank && it.fields().claim.is_control();
        let parsed = page.records.iter().map(|bytes| UnverifiedRecord::parse(bytes).ok().filter(is_control));
        let mut records: Vec<UnverifiedRecord> = parsed.collect::<Option<_>>()?;
        let from = from + records.len() as u32;
        if page.more && (records.is_empty() || from > MAX_CONTROL_RECORDS) {
            return None;
        }
        self.proceed(if page.more {
            Step::Roster { buckets, from }
        } else {
            Step::AdoptRoster { digest: page.digest }
        });
        records.retain(|record| !known.holds(&record.id()));
        if !records.is_empty() {
            let origins = records.iter().map(|record| (record.id(), Origin::Fetched)).collect();
            let effect_id = cx.out.issue(StorageRequest::Admit { bank: self.bank, from: self.peer, items: origins });
            let items = records.into_iter().map(|record| Incoming { record, body: None }).collect();
            cx.out.emit(Effect::Admit { effect_id, bank: self.bank, items });
            self.await_storage(cx, effect_id);
        }
        Some(())
    }

    /// The holder is now fetching `missing`. Asks again for as long as that makes progress.
    fn receive_missing(
        &mut self,
        cx: &mut Context,
        offered: &[RecordId],
        missing: &BTreeSet<RecordId>,
        is_retry: bool,
    ) {
        let confirmed = offered.iter().filter(|id| !missing.contains(id) && self.unconfirmed.remove(id)).count();
        if confirmed == 0 && is_retry {
            return self.proceed(Step::List);
        }
        self.proceed(Step::Deliver { offered: Vec::new(), is_retry: confirmed == 0 });
        if !missing.is_empty() {
            self.wait(cx, None, cx.config.busy_pause_ms);
        }
    }

    /// Returns `None` for a protocol violation.
    fn receive_claims(
        &mut self,
        cx: &mut Context,
        mut left: Vec<LessonId>,
        changed: &[RawClaims],
        more: bool,
    ) -> Option<()> {
        let mut page: BTreeSet<LessonId> = left.drain(..left.len().min(MAX_FETCH)).collect();
        let (mut verifier, mut records) = (Verifier::new(self.bank), Vec::new());
        let mut uncacheable = Vec::new();
        for claims in changed {
            records.extend(verifier.claims(page.take(&claims.lesson)?, &claims.records)?);
            if claims.total == SearchHits::UNCACHEABLE {
                // The version is not noted, because another holder may bring the lesson back.
                uncacheable.push(claims.lesson);
            } else {
                self.totals.insert(claims.lesson, claims.total);
            }
        }
        if !uncacheable.is_empty() {
            cx.out.emit_query(QueryEffect::Uncache { bank: self.bank, lessons: uncacheable });
        }
        if more && !changed.is_empty() {
            left.extend(page);
        }
        self.proceed(Step::Refresh { left });
        if !records.is_empty() {
            let effect_id = EffectId(cx.out.next_number());
            cx.out.emit_query(QueryEffect::UpdateCached { effect_id, bank: self.bank, records });
            self.await_storage(cx, effect_id);
        }
        Some(())
    }
}

/// The stored records, except other members' control records.
fn deliverable(cx: &Context, bank: &BankId, known: &Known) -> BTreeSet<RecordId> {
    let mut ids = BTreeSet::new();
    known.for_each(|id| ids.extend(known.holds(id).then_some(*id)));
    if let Some(roster) = cx.rosters.get(bank) {
        for record in roster.records().filter(|record| roster.role(&record.author()).current_key != cx.me) {
            ids.remove(&record.id());
        }
    }
    ids
}

//! The output of the sub-protocols: effects, timers and outstanding storage requests.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::{
    event::{Effect, EffectId},
    model::{bank::BankId, identity::AuthorId, known::ShortId, record::RecordId, time::Time},
    query_event::QueryEffect,
    wire::{
        message::{Item, Message},
        query::{Body, QueryMessage, Request, Response},
        run_log::RunKey,
    },
};

/// The state needed to handle storage's response to an effect.
#[derive(Debug)]
pub(crate) enum StorageRequest {
    Admit { bank: BankId, from: AuthorId, items: Vec<(RecordId, Origin)> },
    Serve { peer: AuthorId, bank: BankId, request: u64, unknown: Vec<ShortId> },
    Search { peer: AuthorId, bank: BankId, request: u64 },
    Hits { peer: AuthorId, bank: BankId, request: u64, deadline: Time, behind: bool },
    Claims { peer: AuthorId, bank: BankId, request: u64 },
    Suggest { peer: AuthorId, bank: BankId, request: u64 },
    Steps { peer: AuthorId, bank: BankId, request: u64, run: RunKey },
    Attempts { peer: AuthorId, bank: BankId, request: u64 },
    Attempt { peer: AuthorId, bank: BankId, request: u64 },
}

/// How a record arrived, which determines how it is relayed.
#[derive(Debug)]
pub(crate) enum Origin {
    /// Announced by id once stored.
    Fetched,
    /// Forwarded in full once stored.
    Pushed { item: Item, hops: u32 },
    /// Only the body is new. Not relayed.
    MissingBody,
}

/// Timers are never cancelled. Handlers recognise stale ones by their connection, session or request number.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    Handshake { peer: AuthorId, connection: u64 },
    Locked { peer: AuthorId, connection: u64 },
    Introduce,
    Graft { bank: BankId, peer: AuthorId },
    Reconcile { bank: BankId, peer: AuthorId, connection: u64 },
    Fallback { bank: BankId, peer: AuthorId, connection: u64, since: Time, records_out: u64 },
    Session { bank: BankId, peer: AuthorId, session: u64, step: u64 },
    Encode { bank: BankId },
    Request { bank: BankId, request: u64 },
    Retry { bank: BankId, id: RecordId },
    Busy { bank: BankId, peer: AuthorId, connection: u64 },
    Ask { number: u64 },
    Steps { peer: AuthorId, bank: BankId, run: RunKey, request: u64 },
    StepsRetry { peer: AuthorId, bank: BankId, run: RunKey },
    Attempt { request: u64 },
    // Only wakes the node: routing and presence check their own deadlines after every event.
    Poll,
}

/// Written by the sub-protocols and drained by the node.
#[derive(Debug)]
pub(crate) struct Outbox {
    effects: VecDeque<Effect>,
    query_effects: VecDeque<QueryEffect>,
    /// Ordered by deadline, then by creation.
    timers: BTreeSet<(Time, u64, Timer)>,
    requests: BTreeMap<EffectId, StorageRequest>,
    last_number: u64,
}

impl Outbox {
    pub(crate) fn new(last_number: u64) -> Self {
        Self {
            effects: VecDeque::new(),
            query_effects: VecDeque::new(),
            timers: BTreeSet::new(),
            requests: BTreeMap::new(),
            last_number,
        }
    }

    /// A fresh number for a connection, session, request or timer.
    pub(crate) fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    pub(crate) fn emit(&mut self, effect: Effect) {
        self.effects.push_back(effect);
    }

    pub(crate) fn send(&mut self, peer: AuthorId, message: Message) {
        self.emit(Effect::Send { peer, message });
    }

    pub(crate) fn next_effect(&mut self) -> Option<Effect> {
        self.effects.pop_front()
    }

    pub(crate) fn emit_query(&mut self, effect: QueryEffect) {
        self.query_effects.push_back(effect);
    }

    pub(crate) fn request(&mut self, peer: AuthorId, bank: BankId, request: u64, body: Request) {
        self.emit_query(QueryEffect::Send { peer, message: QueryMessage { bank, request, body: Body::Request(body) } });
    }

    pub(crate) fn respond(&mut self, peer: AuthorId, bank: BankId, request: u64, body: Response) {
        let message = QueryMessage { bank, request, body: Body::Response(body) };
        self.emit_query(QueryEffect::Send { peer, message });
    }

    pub(crate) fn next_query_effect(&mut self) -> Option<QueryEffect> {
        self.query_effects.pop_front()
    }

    pub(crate) fn set_timer(&mut self, at: Time, timer: Timer) {
        let number = self.next_number();
        self.timers.insert((at, number, timer));
    }

    pub(crate) fn next_deadline(&self) -> Option<Time> {
        self.timers.first().map(|(at, ..)| *at)
    }

    pub(crate) fn pop_expired(&mut self, now: Time) -> Option<Timer> {
        if self.next_deadline()? > now {
            return None;
        }
        self.timers.pop_first().map(|(.., timer)| timer)
    }

    pub(crate) fn timer_count(&self) -> usize {
        self.timers.len()
    }

    /// Registers a storage request and returns its effect's id.
    pub(crate) fn issue(&mut self, request: StorageRequest) -> EffectId {
        let effect_id = EffectId(self.next_number());
        self.requests.insert(effect_id, request);
        effect_id
    }

    /// Removes the storage request that `effect_id` was issued for.
    pub(crate) fn complete(&mut self, effect_id: EffectId) -> Option<StorageRequest> {
        self.requests.remove(&effect_id)
    }

    pub(crate) fn request_mut(&mut self, effect_id: EffectId) -> Option<&mut StorageRequest> {
        self.requests.get_mut(&effect_id)
    }

    pub(crate) fn requests(&self) -> &BTreeMap<EffectId, StorageRequest> {
        &self.requests
    }
}

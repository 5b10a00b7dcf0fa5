//! Dispatches the events and messages of routed queries.

use super::Node;
use crate::{
    event::{EffectId, Event},
    membership::handshake,
    model::{
        bank::BankId,
        identity::{AuthorId, Keypair},
        record::RecordId,
        time::Time,
    },
    query_event::{QueryEffect, QueryEvent},
    routing::{holder, release, router::Extras, subscription::Subscription},
    thread_event::{ThreadEvent, ThreadStatus},
    threads::{self, Threads},
    wire::{
        capabilities::Capabilities,
        query::{Body, QueryMessage, Response},
        run_log::RunKey,
    },
};

impl Node {
    /// Whether the bank is open and this node is a query-only member of it.
    pub fn is_query_only(&self, bank: &BankId) -> bool {
        self.subscriptions.contains_key(bank)
    }

    /// Sets the number of peers at which the driver refuses inbound connections. Before it is reached, this node refers
    /// query-only members to other holders.
    pub fn set_peer_limit(&mut self, limit: usize) {
        self.capacity.limit = Some(limit);
    }

    /// A few holders that this query-only member has given up. A driver saves them with its address book, because the
    /// member may have only one link left.
    pub fn released_holders(&self) -> Vec<AuthorId> {
        release::latest(&self.cx)
    }

    /// The number of query-only members for which there was no room, since the last call.
    pub fn take_turned_away(&mut self) -> u64 {
        std::mem::take(&mut self.capacity.turned_away)
    }

    /// The stored records of a query-only bank that a holder has declined since this node started, ascending.
    pub fn declined_by_holders(&self, bank: &BankId) -> Vec<RecordId> {
        self.subscriptions.get(bank).map(|subscription| subscription.refusals.records()).unwrap_or_default()
    }

    /// Whether a connected holder of a query-only bank has yet to accept or decline one of this node's records.
    pub fn is_delivering(&self, bank: &BankId) -> bool {
        self.subscriptions.get(bank).is_some_and(Subscription::is_delivering)
    }

    /// Lets a bank's readers survey each other through this node, which signs its replies with `key`. Call it after
    /// [`Node::set_capabilities`] and before the bank opens, and not for a public bank, which anyone could flood.
    pub fn enable_surveys(&mut self, bank: BankId, key: Keypair) {
        self.cx.capabilities = self.cx.capabilities | Capabilities::SURVEYS;
        self.surveys.enable(bank, key);
    }

    /// The members that answer surveys and were offered a copy of a local run. `None` if the run is unknown, or they
    /// were too many to remember.
    pub fn run_holders(&self, bank: &BankId, run: &RunKey) -> Option<Vec<AuthorId>> {
        self.publisher.holders(bank, run)
    }

    /// Like [`Node::handle`], for routed queries.
    pub fn handle_query(&mut self, event: QueryEvent, now: Time) {
        let cx = &mut self.cx;
        cx.now = now;
        match event {
            QueryEvent::Opened { bank, held } => {
                cx.capabilities = cx.capabilities | Capabilities::REFERRALS;
                self.subscriptions.entry(bank).or_insert_with(|| Subscription::new(cx, bank));
                self.presence.remove(&bank);
                self.threads.remove(&bank);
                self.open_bank(bank, held);
            }
            QueryEvent::Search { ask, bank, search, deadline } => {
                if let Some(subscription) = self.subscriptions.get_mut(&bank) {
                    subscription.search_started(now);
                }
                self.router.start(cx, ask, bank, search, deadline);
            }
            QueryEvent::Received { peer, message } => self.dispatch_query(peer, message),
            QueryEvent::Found { effect_id, hits } => holder::found(cx, effect_id, hits),
            QueryEvent::ClaimsLoaded { effect_id, changed } => holder::claims_loaded(cx, effect_id, changed),
            QueryEvent::Cached { effect_id, lessons } => {
                let lessons = lessons.into_iter().collect();
                for link in self.subscriptions.values_mut().flat_map(Subscription::links) {
                    link.listed(effect_id, &lessons, cx.config.reconcile_every_ms);
                }
            }
            QueryEvent::Updated { effect_id } => self.resume_links(effect_id),
            QueryEvent::Survey { ask, bank, route, question, deadline } => {
                self.surveys.start(cx, ask, bank, route, question, deadline)
            }
            QueryEvent::SurveyAnswered { effect_id, payload } => self.surveys.answered(cx, effect_id, payload),
            QueryEvent::Thread { bank, event } => self.dispatch_thread_event(bank, event),
        }
        self.handle(Event::Tick, now);
    }

    /// How far a bank's threads are replicated. `None` unless they were [opened](ThreadEvent::Opened).
    pub fn thread_status(&self, bank: &BankId, now: Time) -> Option<ThreadStatus> {
        Some(self.threads.get(bank)?.status(now))
    }

    fn dispatch_thread_event(&mut self, bank: BankId, event: ThreadEvent) {
        if let Some(threads) = self.threads.get_mut(&bank) {
            threads.handle(&mut self.cx, event);
        } else if let ThreadEvent::Opened { threads } = event
            && self.banks.contains_key(&bank)
            && !self.is_query_only(&bank)
        {
            self.threads.insert(bank, Threads::new(bank, threads));
        }
    }

    /// Takes the next action of routed queries. Drain this each time after [`Node::next_effect`].
    pub fn next_query_effect(&mut self) -> Option<QueryEffect> {
        loop {
            match self.cx.out.next_query_effect()? {
                QueryEffect::Send { peer, message } if !self.may_discuss(&peer, &message.bank) => {}
                effect => return Some(effect),
            }
        }
    }

    fn dispatch_query(&mut self, peer: AuthorId, message: QueryMessage) {
        let cx = &mut self.cx;
        if !handshake::authorise_query(cx, peer, &message) {
            return;
        }
        let QueryMessage { bank, request, body } = message;
        let Some(state) = self.banks.get_mut(&bank) else { return };
        match body {
            Body::Presence(message) => {
                if let Some(presence) = self.presence.get_mut(&bank) {
                    presence.receive(cx, peer, message);
                }
            }
            Body::Survey(message) => self.surveys.receive(cx, peer, bank, request, message),
            Body::Thread(message) => match self.threads.get_mut(&bank) {
                Some(threads) => threads.receive(cx, peer, request, message),
                None => threads::refuse(cx, bank, peer, request, &message),
            },
            Body::Request(body) => {
                holder::receive(cx, &mut state.replica, (peer, bank, request), body);
                state.fetch_if_requested(cx);
            }
            Body::Response(Response::Search(hits)) => {
                self.router.receive_hits(cx, peer, bank, request, *hits, Extras::default())
            }
            Body::Response(Response::SearchWithContext { found, context, ranking }) => {
                self.router.receive_hits(cx, peer, bank, request, *found, Extras { context, ranking })
            }
            Body::Response(body) => {
                if let Some(subscription) = self.subscriptions.get_mut(&bank) {
                    subscription.receive(cx, &state.replica.known, peer, request, body);
                }
            }
        }
    }

    pub(super) fn resume_links(&mut self, effect_id: EffectId) {
        self.subscriptions.values_mut().flat_map(Subscription::links).for_each(|link| link.stored(effect_id));
    }

    pub(super) fn poll_routing(&mut self) {
        for (bank, subscription) in &mut self.subscriptions {
            if let Some(state) = self.banks.get(bank) {
                subscription.poll(&mut self.cx, &state.replica.known);
            }
        }
        self.router.poll(&mut self.cx, &mut self.subscriptions);
        release::review(&mut self.cx, &mut self.subscriptions, &self.router);
        self.capacity.poll(&mut self.cx);
    }
}

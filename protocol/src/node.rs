//! The top-level state machine, which dispatches events, messages and timers to the sub-protocols.
//!
//! See the [crate documentation](crate) for the rules that a driver must follow.

mod overlay;
mod presence;
mod queries;
mod sharing;
mod storage;

use std::collections::BTreeMap;

use crate::{
    backlog::Backlog,
    config::Config,
    context::Context,
    event::{Admission, Effect, EffectId, Event},
    fetch::{priority, serve, want_bodies},
    membership::{Membership, credentials, handshake, introductions},
    model::{bank::BankId, identity::AuthorId, known::Root, record::RecordId, time::Time},
    outbox::{Origin, StorageRequest, Timer},
    overlay::{Overlay, shedding},
    peers::{DialTarget, Peers},
    presence::Presence,
    query::{self, Queries},
    replica::Replica,
    replication::Replication,
    routing::{
        capacity::{self, Capacity},
        router::Router,
        subscription::Subscription,
    },
    runs::{
        download::{self, Downloads},
        follower::Follower,
        publisher::{self, Publisher},
    },
    survey::Surveys,
    threads::Threads,
    wire::message::{Message, RefusalCode},
};

/// Values are boxed because a B-tree node reserves eleven slots and a node has few banks.
type Banks = BTreeMap<BankId, Box<Replication>>;

/// A deterministic, sans-I/O Folklore node.
#[derive(Debug)]
pub struct Node {
    cx: Context,
    membership: Membership,
    overlay: Overlay,
    banks: Banks,
    /// The banks for which the driver enabled presence.
    presence: BTreeMap<BankId, Presence>,
    queries: Queries,
    router: Router,
    capacity: Capacity,
    /// The open banks of which this node is a query-only member.
    subscriptions: BTreeMap<BankId, Subscription>,
    publisher: Publisher,
    follower: Follower,
    downloads: Downloads,
    surveys: Surveys,
    /// The banks whose threads the driver has opened.
    threads: BTreeMap<BankId, Threads>,
}

impl Node {
    /// Creates a node with no banks or peers. All its randomness derives from `seed`.
    pub fn new(me: AuthorId, config: Config, seed: [u8; 32]) -> Self {
        Self {
            cx: Context::new(me, config, seed),
            membership: Membership::default(),
            overlay: Overlay::default(),
            banks: Banks::new(),
            presence: BTreeMap::new(),
            queries: Queries::default(),
            router: Router::default(),
            capacity: Capacity::default(),
            subscriptions: BTreeMap::new(),
            publisher: Publisher::default(),
            follower: Follower::default(),
            downloads: Downloads::default(),
            surveys: Surveys::default(),
            threads: BTreeMap::new(),
        }
    }

    /// This node's public key.
    pub fn id(&self) -> AuthorId {
        self.cx.me
    }

    /// The address book.
    pub fn peers(&self) -> &Peers {
        &self.cx.peers
    }

    /// The open banks, ascending.
    pub fn banks(&self) -> impl Iterator<Item = BankId> + '_ {
        self.banks.keys().copied()
    }

    /// A bank's Merkle roots: over its known (stored or declined) ids, and over its stored ids.
    pub fn roots(&mut self, bank: &BankId) -> Option<(Root, Root)> {
        let known = &mut self.banks.get_mut(bank)?.replica.known;
        Some((known.known_root(), known.held_root()))
    }

    /// The number of stored records in a bank.
    pub fn held_len(&self, bank: &BankId) -> usize {
        held_len(&self.banks, bank)
    }

    /// The number of wanted records in a bank plus the number awaiting admission.
    pub fn missing_len(&self, bank: &BankId) -> usize {
        self.banks.get(bank).map_or(0, |b| b.replica.wanted.len() + b.replica.admitting.len())
    }

    /// Whether a record is stored.
    pub fn holds(&self, bank: &BankId, id: &RecordId) -> bool {
        self.banks.get(bank).is_some_and(|b| b.replica.known.holds(id))
    }

    /// Whether a record is stored, declined or awaiting admission.
    pub fn knows(&self, bank: &BankId, id: &RecordId) -> bool {
        self.banks.get(bank).is_some_and(|b| !b.replica.is_new(id))
    }

    /// The current queue sizes.
    pub fn backlog(&self) -> Backlog {
        let max = |size: fn(&Replication) -> usize| self.banks.values().map(|bank| size(bank)).max().unwrap_or(0);
        Backlog {
            peers: self.cx.peers.iter().count(),
            connected: self.cx.peers.connected().len(),
            banks: self.banks.len(),
            timers: self.cx.out.timer_count(),
            storage_requests: self.cx.out.requests().len(),
            wanted: max(|bank| bank.replica.wanted.len()),
            admitting: max(|bank| bank.replica.admitting.len()),
            held_back: max(|bank| bank.broadcast.backlog()),
        }
    }

    /// For an outstanding [`Effect::Admit`]: the sending peer, and the hop count of each record that was pushed.
    pub fn admitting(&self, effect_id: EffectId) -> Option<(AuthorId, Vec<Option<u32>>)> {
        let Some(StorageRequest::Admit { from, items, .. }) = self.cx.out.requests().get(&effect_id) else {
            return None;
        };
        let hops = |(_, origin): &(RecordId, Origin)| match origin {
            Origin::Pushed { hops, .. } => Some(*hops),
            Origin::Fetched | Origin::MissingBody => None,
        };
        Some((*from, items.iter().map(hops).collect()))
    }

    /// Fires expired timers, then handles `event`. Drain [`Node::next_effect`] afterwards.
    pub fn handle(&mut self, event: Event, now: Time) {
        self.cx.now = now;
        while let Some(timer) = self.cx.out.pop_expired(now) {
            self.dispatch_timer(timer);
        }
        self.dispatch_event(event);
        self.poll_routing();
        self.surveys.poll(&mut self.cx);
        self.publisher.poll(&mut self.cx);
        self.follower.poll(&mut self.cx);
        self.threads.values_mut().for_each(|threads| threads.poll(&mut self.cx));
        self.presence.values_mut().for_each(|presence| presence.poll(&mut self.cx));
        self.poll_dials();
    }

    /// Takes the next action for the driver to perform.
    pub fn next_effect(&mut self) -> Option<Effect> {
        loop {
            match self.cx.out.next_effect()? {
                Effect::Send { peer, message } if !self.may_send(&peer, &message) => {}
                effect => return Some(effect),
            }
        }
    }

    /// The time at which the driver must send [`Event::Tick`].
    pub fn next_deadline(&self) -> Option<Time> {
        self.cx.out.next_deadline().into_iter().chain(self.next_dial()).min()
    }

    fn dispatch_event(&mut self, event: Event) {
        let Self { cx, membership, banks, queries, publisher, follower, downloads, subscriptions, .. } = self;
        match event {
            Event::Tick => {}
            Event::Received { peer, message } => self.dispatch_message(peer, message),

            Event::AddressLearned { peer, address, keep } => membership.address_learned(cx, peer, address, keep),
            Event::PeerFound { peer, .. } if peer == cx.me => {}
            Event::PeerFound { peer, address } => cx.peers.discovered(peer, address, cx.now),
            Event::Connected { peer, dialled } => membership.connected(cx, peer, dialled, replicas(banks)),
            Event::PeerNear { peer, reach } => {
                if let Some(entry) = cx.peers.get_mut(&peer) {
                    entry.reach = reach;
                }
            }
            Event::Disconnected { peer } => {
                shedding::disconnected(cx, &peer);
                membership.disconnected(cx, &peer);
                publisher.disconnected(&peer);
                follower.disconnected(cx, &peer);
                queries.disconnected(cx, peer);
                downloads.disconnected(cx, &peer);
                banks.values_mut().for_each(|bank| bank.disconnected(cx, &peer));
            }
            Event::DialFailed { target: DialTarget::Address(address), own: true } => cx.peers.drop_unnamed(&address),
            Event::DialFailed { target, .. } => {
                cx.peers.dial_failed(&target, &cx.config, &mut cx.rng, cx.now);
                if let DialTarget::Peer(peer) = target {
                    subscriptions.values_mut().for_each(|subscription| subscription.dial_failed(&peer));
                }
            }
            Event::Malformed { peer, error } => handshake::reject_frame(cx, peer, &error),
            Event::Breach { peer } => cx.strike(peer),

            Event::BankOpened { bank, held } => {
                subscriptions.remove(&bank);
                self.open_bank(bank, held);
            }
            Event::PolicyChanged { bank } => {
                self.with_bank(bank, |bank, cx| bank.policy_since = EffectId(cx.out.next_number()));
                self.reconsider_declined(bank);
            }
            Event::Sync { peer } => self.sync(peer),
            Event::Published { bank, items } => {
                for link in subscriptions.get_mut(&bank).into_iter().flat_map(Subscription::links) {
                    link.published(items.iter().map(|(record, _)| record.id()));
                }
                self.with_bank(bank, |bank, cx| bank.published(cx, items));
            }
            Event::Admitted { effect_id, results } => {
                if let Some(StorageRequest::Admit { bank, from, items }) = cx.out.complete(effect_id) {
                    let is_stale = banks.get(&bank).is_some_and(|bank| effect_id < bank.policy_since);
                    self.with_bank(bank, |bank, cx| bank.admitted(cx, from, items, &results));
                    if !results.iter().any(|result| matches!(result, Admission::Failed | Admission::Invalid)) {
                        self.resume_links(effect_id);
                    }
                    if is_stale && results.contains(&Admission::Declined) {
                        self.reconsider_declined(bank);
                    }
                }
            }
            Event::Loaded { effect_id, items, absent } => serve::loaded(cx, effect_id, items, absent),
            Event::Suggested { effect_id, ids } => priority::suggested(cx, effect_id, ids),
            Event::WorkingOn { texts } => priority::set_current_tasks(cx, texts),

            Event::Ask { ask, bank, query, hits, deadline } => {
                queries.ask_lessons(cx, ask, bank, query, hits, deadline)
            }
            Event::AskAttempts { ask, bank, names, deadline } => queries.ask_attempts(cx, ask, bank, names, deadline),
            Event::Found { effect_id, items } => query::found(cx, effect_id, items, |bank| held_len(banks, bank)),
            Event::AttemptsFound { effect_id, tasks } => query::attempts_found(cx, effect_id, tasks),

            Event::RunReaders { bank, readers } => {
                publisher.set_readers(cx, bank, readers);
                membership.introductions.schedule(cx);
            }
            Event::RunShared { bank, head, about } => publisher.publish(cx, bank, head, about),
            Event::StepsLoaded { effect_id, pieces } => publisher::steps_loaded(cx, effect_id, pieces),
            Event::RunHeld { peer, bank, run, have } => follower.run_held(cx, peer, bank, run, have),
            Event::FetchAttempt { ask, peer, bank, run, deadline } => {
                downloads.start(cx, ask, (peer, bank, run), deadline)
            }
            Event::AttemptLoaded { effect_id, bytes, left } => download::attempt_loaded(cx, effect_id, bytes, left),
        }
    }

    fn dispatch_message(&mut self, peer: AuthorId, message: Message) {
        if let Message::Records { bank, request: credentials::REQUEST, items, .. } = message {
            return self.receive_credentials(peer, bank, items);
        }
        let Self { cx, banks, queries, publisher, follower, downloads, router, subscriptions, .. } = self;
        let is_referral = matches!(&message, Message::Members { bank, .. }
            if banks.contains_key(bank) && handshake::is_query_only_member(cx, &peer, bank));
        if !is_referral && !handshake::authorise(cx, peer, &message) {
            return;
        }
        match message {
            Message::Hello { version, banks } => {
                if handshake::receive_hello(cx, peer, version, banks) {
                    self.start_shared_banks(peer);
                    self.membership.handshake_done(&mut self.cx, peer);
                    self.capacity.peer_joined(self.cx.now);
                }
            }
            Message::Refusal { code: RefusalCode::Bank, detail } if detail == shedding::REQUEST && cx.has_overlay() => {
                self.receive_shed_request(peer)
            }
            Message::Refusal { code: RefusalCode::Bank, detail } if detail == capacity::REFERRAL => {
                if let Some(holder) = cx.peers.get_mut(&peer).filter(|entry| !entry.served.is_empty()) {
                    holder.link.full_until = cx.now + capacity::REFERRAL_MS;
                }
            }
            Message::Refusal { code: RefusalCode::Bank, .. } => handshake::send_hello(cx, peer, replicas(banks)),
            // After a version mismatch the peer closes the connection itself.
            Message::Refusal { .. } => {}
            Message::Members { bank, members } => match subscriptions.get_mut(&bank) {
                Some(subscription) => subscription.receive_holders(cx, &peer, &members),
                None => introductions::receive_members(cx, peer, bank, members),
            },

            Message::Push { bank, .. }
            | Message::Have { bank, .. }
            | Message::Graft { bank }
            | Message::Prune { bank }
            | Message::Compare { bank, .. }
            | Message::Sketch { bank, .. }
            | Message::Sketched { bank, .. }
            | Message::Probe { bank, .. }
            | Message::Probed { bank, .. }
            | Message::Offer { bank, .. }
            | Message::Fetch { bank, .. }
            | Message::Records { bank, .. }
            | Message::Suggest { bank, .. }
            | Message::Suggested { bank, .. } => self.with_bank(bank, |bank, cx| bank.receive(cx, peer, message)),

            // Request numbers are unique, so at most one sub-protocol reacts.
            Message::Busy { bank, request } => {
                follower.receive_busy(cx, peer, bank, request);
                downloads.receive_busy(cx, peer, request);
                queries.receive_busy(cx, request, peer);
                router.receive_busy(cx, peer, bank, request);
                let links = subscriptions.get_mut(&bank).into_iter().flat_map(Subscription::links);
                links.filter(|link| link.peer == peer).for_each(|link| link.receive_busy(cx, request));
                self.with_bank(bank, |bank, cx| bank.receive(cx, peer, message));
            }

            Message::Ask { bank, request, query, hits } => query::receive_ask(cx, peer, bank, request, query, hits),
            Message::Answer { bank, request, items, records } => {
                router.receive_items(cx, peer, bank, request, &items);
                queries.receive_answer(cx, peer, bank, request, items, records)
            }
            Message::Attempts { bank, request, names } => query::receive_attempts(cx, peer, bank, request, names),
            Message::Attempted { bank, request, tasks } => queries.receive_attempted(cx, peer, bank, request, tasks),

            Message::Run { bank, head, about } => follower.receive_run(cx, peer, bank, head, about.map(|about| *about)),
            Message::RunFetch { bank, request, run, from, offset } => {
                publisher.receive_run_fetch(cx, peer, bank, request, run, (from, offset))
            }
            Message::RunSteps { bank, request, run, pieces } => {
                follower.receive_run_steps(cx, peer, bank, request, run, pieces)
            }
            Message::AttemptFetch { bank, request, run, offset } => {
                download::receive_attempt_fetch(cx, peer, bank, request, run, offset)
            }
            Message::AttemptPiece { bank, request, bytes, left } => {
                downloads.receive_chunk(cx, peer, bank, request, &bytes, left)
            }
        }
    }

    fn dispatch_timer(&mut self, timer: Timer) {
        let cx = &mut self.cx;
        match timer {
            Timer::Handshake { peer, connection } => handshake::timed_out(cx, peer, connection),
            Timer::Locked { peer, connection } => self.retry_locked(peer, connection),
            Timer::Introduce => {
                self.membership.introductions.introduce(cx, self.banks.keys().copied());
                self.membership.introductions.refer(cx, self.subscriptions.keys().copied());
            }
            Timer::Reconcile { bank, peer, connection } => {
                if cx.is_open(&peer, connection) && cx.peers.sharing(&bank).contains(&peer) {
                    self.publisher.advertise(cx, bank, peer);
                    self.with_bank(bank, |bank, cx| bank.fire(cx, timer));
                } else if let Some(entry) = cx.peers.get_mut(&peer).filter(|entry| entry.connection == connection) {
                    entry.reconcile_timers.retain(|other| *other != bank);
                }
            }
            Timer::Graft { bank, .. }
            | Timer::Fallback { bank, .. }
            | Timer::Session { bank, .. }
            | Timer::Encode { bank }
            | Timer::Request { bank, .. }
            | Timer::Retry { bank, .. }
            | Timer::Busy { bank, .. } => self.with_bank(bank, |bank, cx| bank.fire(cx, timer)),
            Timer::Poll => {}
            Timer::Ask { number } => self.queries.finish(cx, number),
            Timer::Steps { peer, bank, run, request } => self.follower.steps_timed_out(cx, (peer, bank, run), request),
            Timer::StepsRetry { peer, bank, run } => self.follower.resume(cx, (peer, bank, run)),
            Timer::Attempt { request } => self.downloads.retry(cx, request),
        }
    }

    fn with_bank(&mut self, bank: BankId, handle: impl FnOnce(&mut Replication, &mut Context)) {
        if let Some(bank) = self.banks.get_mut(&bank) {
            handle(bank, &mut self.cx);
        }
    }

    fn reconsider_declined(&mut self, bank: BankId) {
        self.with_bank(bank, |state, cx| {
            if state.replica.known.known_len() > state.replica.known.held_len() {
                state.replica.known.forget_declined();
                for peer in cx.peers.sharing(&bank) {
                    state.reconciler.start_session(cx, &mut state.replica, peer);
                }
            }
        });
    }

    fn sync(&mut self, only: Option<AuthorId>) {
        let cx = &mut self.cx;
        cx.peers.dial_soon(only.as_ref(), cx.now);
        self.overlay.probe_now(cx.now);
        self.threads.values_mut().for_each(|threads| threads.sync(cx.now, only));
        self.subscriptions.values_mut().for_each(|subscription| subscription.dial_for_sync(cx));
        let links = self.subscriptions.values_mut().flat_map(Subscription::links);
        links.filter(|link| only.is_none_or(|only| only == link.peer)).for_each(|link| link.sync(cx.now));
        for (id, bank) in &mut self.banks {
            for peer in cx.peers.sharing(id).into_iter().filter(|peer| only.is_none_or(|only| only == *peer)) {
                bank.reconciler.start_session(cx, &mut bank.replica, peer);
                if !bank.replica.missing_bodies.is_empty() {
                    want_bodies(cx, &mut bank.replica, peer);
                    bank.fetch_missing(cx);
                }
            }
        }
    }
}

fn replicas(banks: &mut Banks) -> impl Iterator<Item = (BankId, &mut Replica)> {
    banks.iter_mut().map(|(id, bank)| (*id, &mut bank.replica))
}

fn held_len(banks: &Banks, bank: &BankId) -> usize {
    banks.get(bank).map_or(0, |bank| bank.replica.known.held_len())
}

#[cfg(test)]
impl Node {
    pub(crate) fn bank(&self, bank: &BankId) -> &Replication {
        &self.banks[bank]
    }

    pub(crate) fn bank_mut(&mut self, bank: &BankId) -> (&mut Context, &mut Replication) {
        (&mut self.cx, self.banks.get_mut(bank).expect("the bank is open"))
    }
}

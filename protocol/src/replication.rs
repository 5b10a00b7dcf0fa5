//! Connects the three sub-protocols that replicate one bank.
//!
//! Broadcast and reconcile add missing records to the want list. Fetch downloads them. Its results go to reconcile,
//! which completes sessions, and to broadcast, which relays new records.

use std::sync::Arc;

use crate::{
    broadcast::Broadcast,
    context::Context,
    event::{Admission, EffectId},
    fetch::{Delivery, Fetcher, priority, serve, want_bodies},
    model::{
        bank::BankId,
        identity::AuthorId,
        known::ShortId,
        record::{Record, RecordId},
    },
    outbox::{Origin, Timer},
    reconcile::{CellBatch, OfferBatch, Opening, Reconciler},
    replica::Replica,
    wire::message::Message,
};

#[derive(Debug)]
pub(crate) struct Replication {
    pub replica: Replica,
    pub broadcast: Broadcast,
    pub reconciler: Reconciler,
    fetcher: Fetcher,
    /// Admissions with an earlier effect id may have been decided under an outdated roster.
    pub policy_since: EffectId,
}

impl Replication {
    pub(crate) fn new(bank: BankId) -> Self {
        Self {
            replica: Replica::default(),
            broadcast: Broadcast::new(bank),
            reconciler: Reconciler::new(bank),
            fetcher: Fetcher::new(bank),
            policy_since: EffectId(0),
        }
    }

    /// Dispatches a broadcast, reconcile or fetch message. The node handles all other messages.
    pub(crate) fn receive(&mut self, cx: &mut Context, peer: AuthorId, message: Message) {
        let Self { replica, broadcast, reconciler, fetcher, .. } = self;
        match message {
            Message::Push { hops, item, .. } => broadcast.receive_push(cx, replica, peer, hops, item),
            Message::Have { ids, .. } => broadcast.receive_have(cx, replica, peer, ids),
            Message::Graft { .. } => broadcast.receive_graft(peer),
            Message::Prune { .. } => broadcast.receive_prune(peer),

            Message::Compare { session, root, .. } => reconciler.receive_compare(cx, replica, peer, session, root),
            Message::Sketch { session, head, from, cells, last, .. } => {
                let batch = CellBatch { head, from: from as usize, cells, last };
                reconciler.receive_sketch(cx, replica, peer, session, batch);
            }
            Message::Sketched { session, answer, .. } => {
                reconciler.receive_sketched(cx, replica, peer, session, answer)
            }
            Message::Probe { session, probes, .. } => reconciler.receive_probe(cx, replica, peer, session, probes),
            Message::Probed { session, answers, .. } => reconciler.receive_probed(cx, replica, peer, session, answers),
            Message::Offer { session, from, ids, last, .. } => {
                reconciler.receive_offer(cx, replica, peer, session, OfferBatch { from, ids, last });
            }

            Message::Fetch { bank, request, budget_bytes, ids } => {
                serve::receive_fetch(cx, &replica.known, peer, bank, request, budget_bytes, ids);
            }
            Message::Records { request, items, absent, unknown, .. } => {
                let delivery = Delivery { request, items, absent, unknown };
                fetcher.receive_records(cx, replica, peer, delivery, |cx, record| reconciler.resolved(cx, record));
            }
            Message::Busy { request, .. } => fetcher.receive_busy(cx, replica, peer, request),
            Message::Suggest { bank, request, near, from } => {
                priority::receive_suggest(cx, peer, bank, request, near, from)
            }
            Message::Suggested { request, ids, .. } => self.receive_suggested(cx, peer, request, ids),
            _ => {}
        }
        self.fetch_if_requested(cx);
    }

    fn receive_suggested(&mut self, cx: &mut Context, peer: AuthorId, request: u64, ids: Vec<ShortId>) {
        if self.fetcher.priorities.receive_page(&mut self.replica.wanted, peer, request, ids) {
            self.fetch_missing(cx);
            self.fetcher.priorities.request_page(cx, &self.replica.wanted, peer);
        }
    }

    /// Dispatches a broadcast, reconcile or fetch timer.
    pub(crate) fn fire(&mut self, cx: &mut Context, timer: Timer) {
        let Self { replica, broadcast, reconciler, fetcher, .. } = self;
        match timer {
            Timer::Graft { peer, .. } => broadcast.graft_due(cx, replica, peer),
            Timer::Reconcile { peer, connection, .. } => {
                fetcher.expire_declined(cx, replica);
                reconciler.start_round(cx, replica, peer);
                want_bodies(cx, replica, peer);
                self.fetch_missing(cx);
                self.reconciler.schedule_round(cx, peer, connection);
            }
            Timer::Fallback { peer, connection, since, records_out, .. } if cx.is_open(&peer, connection) => {
                reconciler.fallback_due(cx, replica, peer, since, records_out);
            }
            Timer::Session { peer, session, step, .. } => {
                reconciler.session_timed_out(cx, replica, peer, session, step)
            }
            Timer::Encode { .. } => {
                for job in reconciler.encode_step(cx, replica) {
                    self.reconciler.resume_job(cx, &mut self.replica, job);
                    self.fetch_if_requested(cx);
                }
            }
            Timer::Request { request, .. } => {
                if let Some(peer) = replica.wanted.end_timed_out(request) {
                    cx.timed_out(peer);
                    replica.request_fetch();
                }
            }
            Timer::Busy { peer, connection, .. } if cx.is_open(&peer, connection) => {
                replica.wanted.resume(&peer);
                replica.request_fetch();
            }
            Timer::Retry { id, .. } => {
                replica.wanted.retry(id);
                replica.request_fetch();
            }
            _ => {}
        }
        self.fetch_if_requested(cx);
    }

    pub(crate) fn published(&mut self, cx: &mut Context, items: Vec<(Record, Option<Arc<[u8]>>)>) {
        self.broadcast.published(cx, &mut self.replica, items);
    }

    /// Applies storage's results for a batch and relays the new records. A missing result counts as a failure.
    pub(crate) fn admitted(
        &mut self,
        cx: &mut Context,
        from: AuthorId,
        items: Vec<(RecordId, Origin)>,
        results: &[Admission],
    ) {
        let Self { replica, broadcast, reconciler, fetcher, .. } = self;
        let mut fetched = Vec::new();
        for (n, (id, origin)) in items.into_iter().enumerate() {
            let result = results.get(n).copied().unwrap_or(Admission::Failed);
            if fetcher.admitted(cx, replica, from, (id, &origin), result, |cx, record| reconciler.resolved(cx, record))
            {
                match origin {
                    Origin::Fetched => fetched.push(id),
                    Origin::Pushed { item, hops } => broadcast.forward(cx, from, id, item, hops),
                    Origin::MissingBody => {}
                }
            }
        }
        fetcher.throttle(cx, replica, from, results);
        broadcast.announce(cx, Some(from), &fetched, true);
        self.fetch_missing(cx);
    }

    /// Starts to reconcile with a peer whose handshake showed a different root.
    pub(crate) fn open(&mut self, cx: &mut Context, peer: AuthorId, opening: Opening) {
        self.reconciler.open(cx, &mut self.replica, peer, opening);
        self.fetch_if_requested(cx);
    }

    pub(crate) fn disconnected(&mut self, cx: &mut Context, peer: &AuthorId) {
        self.fetcher.disconnected(&mut self.replica, peer);
        self.reconciler.disconnected(peer);
        self.broadcast.disconnected(peer);
        self.fetch_missing(cx);
    }

    /// Requests wanted records, then starts any session that was waiting for a resumed fetch to finish.
    pub(crate) fn fetch_missing(&mut self, cx: &mut Context) {
        self.fetcher.send_requests(cx, &mut self.replica);
        self.reconciler.check_resumed(cx, &mut self.replica);
    }

    pub(crate) fn fetch_if_requested(&mut self, cx: &mut Context) {
        if self.replica.take_fetch_request() {
            self.fetch_missing(cx);
        }
    }
}

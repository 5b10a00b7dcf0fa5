//! Replicates a bank's threads to all its holders.
//!
//! Reconciliation has two levels, so that memory grows with the number of threads and not with their entries:
//!
//! 1. **Which threads differ.** A node announces each change. A periodic [`round`] finds what announcements missed, with
//!    the sketch that [`crate::reconcile`] uses for records, here over the threads' digests.
//! 2. **Which items differ.** A [`pull`] asks for the part of the peer's log that follows this node's digest. After a
//!    fork there is no such prefix, and the peer lists its ids.
//!
//! A node only ever pulls. The announcement of its own change then tells the peer that the copy exists.

mod link;
mod pull;
mod round;
mod route;
mod table;

use std::collections::BTreeMap;

use self::{link::Link, route::Route, table::Table};
use crate::{
    context::Context,
    model::{
        bank::BankId,
        identity::AuthorId,
        thread::{Summary, ThreadKey},
        time::Time,
    },
    outbox::Timer,
    thread_event::{ThreadEvent, ThreadStatus},
    wire::{
        capabilities::Capabilities,
        threads::{Cause, ThreadMessage},
    },
};

/// How long one neighbour may have a thread's pull to itself. A slow one must not keep the thread from arriving.
const EXCLUSIVE_PULL_MS: u64 = 2_000;
/// A change that no neighbour has confirmed for this long is overdue.
const OVERDUE_AFTER_MS: u64 = 10_000;

/// The replication of one bank's threads.
#[derive(Debug)]
pub(crate) struct Threads {
    bank: BankId,
    table: Table,
    links: BTreeMap<AuthorId, Link>,
    /// The earliest timer that is set. One is enough, and timers cannot be cancelled.
    wake_at: Option<Time>,
}

/// The number of the connection to `peer`, if that is a holder of the bank who may read its threads.
fn connection_to(cx: &Context, bank: &BankId, peer: &AuthorId) -> Option<u64> {
    let entry = cx.peers.get(peer)?;
    let is_holder = entry.greeted && entry.banks.contains(bank) && entry.supports(Capabilities::THREADS);
    (is_holder && cx.is_reader(bank, peer)).then_some(entry.connection)
}

/// Answers a message about a bank whose threads are not open yet.
pub(crate) fn refuse(cx: &mut Context, bank: BankId, peer: AuthorId, request: u64, message: &ThreadMessage) {
    let is_request =
        matches!(message, ThreadMessage::Compare { .. } | ThreadMessage::List { .. } | ThreadMessage::Pull { .. });
    if is_request && connection_to(cx, &bank, &peer).is_some() {
        Route { bank, peer }.send(cx, request, ThreadMessage::Busy);
    }
}

impl Threads {
    pub(crate) fn new(bank: BankId, threads: Vec<(ThreadKey, Summary)>) -> Self {
        let mut table = Table::default();
        for (key, summary) in threads {
            table.set(key, summary);
        }
        Self { bank, table, links: BTreeMap::new(), wake_at: None }
    }

    pub(crate) fn handle(&mut self, cx: &mut Context, event: ThreadEvent) {
        self.update_links(cx);
        let links = self.links.values_mut();
        match event {
            ThreadEvent::Opened { threads } | ThreadEvent::Changed { threads } => self.changed(cx, threads),
            ThreadEvent::Needed { key } => {
                links.for_each(|link| link.route.send(cx, 0, ThreadMessage::Ask { key: key.clone() }));
            }
            ThreadEvent::Served { effect_id, mut reply } => {
                links.for_each(|link| link.served(cx, effect_id, &mut reply))
            }
            ThreadEvent::Selected { effect_id, mut missing } => {
                links.for_each(|link| link.selected(cx, effect_id, &mut missing));
            }
            ThreadEvent::Stored { effect_id, outcome } => links.for_each(|link| link.stored(cx, effect_id, outcome)),
        }
    }

    fn changed(&mut self, cx: &mut Context, mut threads: Vec<(ThreadKey, Summary)>) {
        threads.retain(|(key, summary)| self.table.set(key.clone(), *summary));
        for link in self.links.values_mut() {
            threads.iter().for_each(|(key, summary)| link.changed(cx.now, key, summary));
            link.route.announce(cx, Cause::Changed, &threads);
        }
    }

    pub(crate) fn receive(&mut self, cx: &mut Context, peer: AuthorId, request: u64, message: ThreadMessage) {
        self.update_links(cx);
        match self.links.get_mut(&peer) {
            Some(link) => link.receive(cx, &self.table, request, message),
            None => refuse(cx, self.bank, peer, request, &message),
        }
    }

    /// Starts a round with one neighbour, or with all.
    pub(crate) fn sync(&mut self, now: Time, only: Option<AuthorId>) {
        for (peer, link) in &mut self.links {
            if only.is_none_or(|only| only == *peer) {
                link.rounds.hasten(now);
            }
        }
    }

    fn update_links(&mut self, cx: &Context) {
        let bank = self.bank;
        self.links.retain(|peer, link| connection_to(cx, &bank, peer) == Some(link.connection));
        for peer in cx.peers.sharing(&bank) {
            if let Some(connection) = connection_to(cx, &bank, &peer) {
                let route = Route { bank, peer };
                self.links.entry(peer).or_insert_with(|| Link::new(route, connection, &self.table, cx.now));
            }
        }
    }

    /// Follows the neighbours, applies timeouts, and starts the rounds and pulls that are due.
    pub(crate) fn poll(&mut self, cx: &mut Context) {
        self.update_links(cx);
        let mut deadlines = Vec::new();
        let peers: Vec<AuthorId> = self.links.keys().copied().collect();
        for peer in peers {
            let Some(mut link) = self.links.remove(&peer) else { continue };
            let now = cx.now;
            let taken_until = |key: &ThreadKey| {
                let began = self.links.values().filter_map(|other| other.pull_began(key)).max();
                began.map(|began| began + EXCLUSIVE_PULL_MS).filter(|until| *until > now)
            };
            deadlines.extend(link.poll(cx, &self.table, taken_until));
            self.links.insert(peer, link);
        }
        if let Some(deadline) = deadlines.into_iter().min()
            && self.wake_at.is_none_or(|at| at <= cx.now || deadline < at)
        {
            self.wake_at = Some(deadline);
            cx.out.set_timer(deadline, Timer::Poll);
        }
    }

    pub(crate) fn status(&self, now: Time) -> ThreadStatus {
        let holders = self.links.iter().map(|(peer, link)| (*peer, link.complete_as_of())).collect();
        let Some(best) = self.links.values().min_by_key(|link| link.unconfirmed.len()) else {
            return ThreadStatus { holders, unconfirmed: self.table.len(), overdue: self.table.len() };
        };
        let mut status = ThreadStatus { holders, ..ThreadStatus::default() };
        for key in best.unconfirmed.keys() {
            let times: Option<Vec<Time>> = self.links.values().map(|link| link.unconfirmed.get(key).copied()).collect();
            if let Some(since) = times.and_then(|times| times.into_iter().max()) {
                status.unconfirmed += 1;
                status.overdue += usize::from(now - since >= OVERDUE_AFTER_MS);
            }
        }
        status
    }
}

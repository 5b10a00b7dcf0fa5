//! Presence: a link-state protocol that tells each node which members of a bank it can reach.
//!
//! Each member signs an entry with its profile and neighbours, and floods it when that changes. There are no heartbeats:
//! the neighbours of a member that vanishes withdraw their links to it. An idle node sends one digest per anti-entropy
//! interval, whatever the bank's size.

mod link;
mod members;
mod own_entry;
mod table;

use std::collections::BTreeMap;

pub use self::members::{Contact, MemberPresence};
use self::{
    link::Link,
    own_entry::OwnEntry,
    table::{Neighbours, Table},
};
use crate::{
    context::Context,
    model::{
        bank::BankId,
        identity::{AuthorId, Keypair},
        time::Time,
    },
    outbox::Timer,
    wire::{
        capabilities::Capabilities,
        presence::{PresenceMessage, Profile, Report},
    },
};

/// Batches changes of this node's links into one entry.
const PUBLISH_DELAY_MS: u64 = 500;
/// Batches received entries into one message per neighbour.
const FLUSH_DELAY_MS: u64 = 100;
/// Lengthens that delay for a huge table, so that invented links cannot keep a node searching.
const SEARCHED_LINKS_PER_MS: u64 = 100;
/// Every member verifies and forwards every entry. While links keep changing, as after a heal, the time between a
/// node's entries therefore grows with the bank: 4.8 s among 100 members with six links each. Otherwise busy nodes
/// fall behind, lose links, and so cause more entries.
const PUBLISH_GAP_MS_PER_LINK: u64 = 8;
const MAX_PUBLISH_GAP_MS: u64 = 10_000;
/// The messages that a neighbour gets within one such gap.
const FLUSHES_PER_GAP: u64 = 5;
/// A timer that fires this late shows that the machine was asleep.
const SUSPENDED_MS: u64 = 30_000;

/// A pending action. Scheduling it again does not postpone it.
#[derive(Debug, Default)]
struct Deadline(Option<Time>);

impl Deadline {
    fn schedule(&mut self, cx: &mut Context, delay_ms: u64) {
        if self.0.is_none() {
            self.0 = Some(cx.now + delay_ms);
            cx.out.set_timer(cx.now + delay_ms, Timer::Poll);
        }
    }

    fn take_if_due(&mut self, now: Time) -> bool {
        self.0.take_if(|at| *at <= now).is_some()
    }
}

/// The presence of one bank's members.
#[derive(Debug)]
pub(crate) struct Presence {
    bank: BankId,
    pub table: Table,
    own: OwnEntry,
    neighbours: Neighbours,
    /// The neighbours that take part in this protocol.
    links: BTreeMap<AuthorId, Link>,
    publish: Deadline,
    flush: Deadline,
    published_at: Option<Time>,
    flushed_at: Option<Time>,
    round: Deadline,
    rounds: usize,
}

impl Presence {
    pub(crate) fn new(bank: BankId, key: Keypair, profile: Profile) -> Self {
        Self {
            bank,
            table: Table::new(bank, key.author()),
            own: OwnEntry::new(key, profile),
            neighbours: Neighbours::new(),
            links: BTreeMap::new(),
            publish: Deadline::default(),
            flush: Deadline::default(),
            published_at: None,
            flushed_at: None,
            round: Deadline::default(),
            rounds: 0,
        }
    }

    /// Follows changes of the connections, and performs the actions that are due. Runs after every event.
    pub(crate) fn poll(&mut self, cx: &mut Context) {
        if let Some(due) = self.round.0.filter(|due| cx.now - *due > SUSPENDED_MS) {
            self.table.resumed(due, cx.now);
        }
        self.follow_connections(cx);
        if self.publish.take_if_due(cx.now) {
            self.publish(cx);
        }
        if self.flush.take_if_due(cx.now) {
            self.flush(cx);
        }
        if self.round.take_if_due(cx.now) {
            self.start_round(cx);
        }
        if !self.neighbours.is_empty() {
            self.round.schedule(cx, cx.config.reconcile_every_ms);
        }
    }

    pub(crate) fn receive(&mut self, cx: &mut Context, peer: AuthorId, message: PresenceMessage) {
        self.poll(cx);
        let Some(link) = self.links.get_mut(&peer) else { return };
        match message {
            PresenceMessage::Digest(digest) => {
                if digest != self.table.digest() && link.charge_summary(cx.now) {
                    link.send_summary(cx, &self.table, true);
                }
            }
            PresenceMessage::Summary { headers, wants_summary } => {
                if link.charge_summary(cx.now) {
                    link.unsent.extend(self.table.newer_than(&headers, cx.now));
                    link.flush(cx, &self.table);
                    if wants_summary {
                        link.send_summary(cx, &self.table, false);
                    }
                }
            }
            PresenceMessage::Reports(reports) => self.receive_reports(cx, peer, reports),
        }
    }

    /// Drops removed members, and asks again for entries that arrived before their author's admission.
    pub(crate) fn roster_changed(&mut self, cx: &mut Context) {
        self.flush.schedule(cx, FLUSH_DELAY_MS);
        for link in self.links.values_mut() {
            if std::mem::take(&mut link.sent_stranger) {
                link.send_summary(cx, &self.table, false);
            }
        }
    }

    pub(crate) fn announce_stop(&mut self, cx: &mut Context) {
        self.own.stopped = true;
        self.publish(cx);
    }

    pub(crate) fn has_clone(&self, now: Time) -> bool {
        self.own.has_clone(now)
    }

    fn follow_connections(&mut self, cx: &mut Context) {
        let sharing = cx.peers.iter().filter(|(_, peer)| peer.greeted && peer.banks.contains(&self.bank));
        let current: Neighbours = sharing.filter_map(|(id, peer)| Some((*id, peer.capabilities()?))).collect();
        self.links.retain(|id, link| current.contains_key(id) && cx.is_open(id, link.connection));
        for (id, capabilities) in &current {
            if capabilities.contains(Capabilities::PRESENCE) && !self.links.contains_key(id) {
                let link = Link::new(cx, self.bank, *id);
                link.send_summary(cx, &self.table, false);
                self.links.insert(*id, link);
            }
        }
        if current != self.neighbours {
            self.neighbours = current;
            self.table.update(cx, &self.neighbours);
            let gap_left_ms = self.published_at.map_or(0, |at| at + self.publish_gap_ms() - cx.now);
            self.publish.schedule(cx, PUBLISH_DELAY_MS.max(gap_left_ms));
        }
    }

    fn publish_gap_ms(&self) -> u64 {
        (self.table.link_count() as u64 * PUBLISH_GAP_MS_PER_LINK).min(MAX_PUBLISH_GAP_MS)
    }

    fn flush_delay_ms(&self, now: Time) -> u64 {
        let search_ms = self.table.link_count() as u64 / SEARCHED_LINKS_PER_MS;
        let gap_left_ms = self.flushed_at.map_or(0, |at| at + self.publish_gap_ms() / FLUSHES_PER_GAP - now);
        FLUSH_DELAY_MS.max(search_ms).max(gap_left_ms)
    }

    fn receive_reports(&mut self, cx: &mut Context, peer: AuthorId, reports: Vec<Report>) {
        for report in reports {
            let Some(link) = self.links.get_mut(&peer) else { return };
            let author = report.signed.entry.author;
            if !cx.has_access(&self.bank, &author) {
                link.sent_stranger = true;
                continue;
            }
            if !self.table.is_news(&report, cx.now) {
                if report.absent_seconds.is_none() && self.table.entry(&author) == Some(&report.signed.entry) {
                    link.unsent.remove(&author);
                }
                continue;
            }
            if !link.charge_signature(cx.now) {
                break;
            }
            if !report.signed.is_authentic(&self.bank) {
                cx.strike(peer);
                break;
            }
            if author == cx.me {
                self.own.observe(report.signed.entry.seq, cx.now);
                self.publish.schedule(cx, PUBLISH_DELAY_MS);
            } else if self.table.insert(report, cx.now) {
                self.enqueue(author, peer);
                if self.flush.0.is_none() {
                    let delay_ms = self.flush_delay_ms(cx.now);
                    self.flush.schedule(cx, delay_ms);
                }
            }
        }
        // Members often stop together, and this node may be gone before the delay ends.
        if self.own.stopped {
            self.flush(cx);
        }
    }

    fn enqueue(&mut self, author: AuthorId, source: AuthorId) {
        for (_, link) in self.links.iter_mut().filter(|(id, _)| **id != source) {
            link.unsent.insert(author);
        }
    }

    fn publish(&mut self, cx: &mut Context) {
        if let Some(signed) = self.own.renew(cx, &self.bank, &self.neighbours) {
            self.table.insert(Report { signed, absent_seconds: None }, cx.now);
            self.enqueue(cx.me, cx.me);
            self.published_at = Some(cx.now);
        }
        self.flush(cx);
    }

    fn flush(&mut self, cx: &mut Context) {
        self.flushed_at = Some(cx.now);
        self.table.update(cx, &self.neighbours);
        for link in self.links.values_mut() {
            link.flush(cx, &self.table);
        }
    }

    /// Sends the digest to the next neighbour in turn, which repairs lost messages.
    fn start_round(&mut self, cx: &mut Context) {
        self.publish(cx);
        self.rounds += 1;
        if let Some(link) = self.links.values().nth(self.rounds % self.links.len().max(1)) {
            link.send(cx, PresenceMessage::Digest(self.table.digest()));
        }
    }
}

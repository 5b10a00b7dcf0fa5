//! The send queue and rate limits of one neighbour.

use std::collections::BTreeSet;

use super::table::Table;
use crate::{
    context::Context,
    model::{bank::BankId, canonical, identity::AuthorId, time::Time},
    query_event::QueryEffect,
    wire::{
        message::ITEMS_BUDGET_BYTES,
        presence::{MAX_TRACKED, PresenceMessage},
        query::{Body, QueryMessage},
    },
};

/// A leaky bucket.
#[derive(Debug)]
struct RateLimit {
    interval_ms: u64,
    burst: u64,
    drained_at: Time,
}

const SIGNATURE_LIMIT: RateLimit = RateLimit { interval_ms: 10, burst: 2 * MAX_TRACKED as u64, drained_at: Time(0) };
const SUMMARY_LIMIT: RateLimit = RateLimit { interval_ms: 10_000, burst: 8, drained_at: Time(0) };

impl RateLimit {
    fn charge(&mut self, now: Time) -> bool {
        let is_allowed = self.drained_at - now < self.burst * self.interval_ms;
        if is_allowed {
            self.drained_at = self.drained_at.max(now) + self.interval_ms;
        }
        is_allowed
    }
}

#[derive(Debug)]
pub(super) struct Link {
    bank: BankId,
    peer: AuthorId,
    pub connection: u64,
    /// The authors whose entries the peer may lack.
    pub unsent: BTreeSet<AuthorId>,
    /// The peer sent an entry whose author is no reader by this node's roster.
    pub sent_stranger: bool,
    signatures: RateLimit,
    summaries: RateLimit,
}

impl Link {
    pub(super) fn new(cx: &Context, bank: BankId, peer: AuthorId) -> Self {
        Self {
            bank,
            peer,
            connection: cx.peers.get(&peer).map_or(0, |entry| entry.connection),
            unsent: BTreeSet::new(),
            sent_stranger: false,
            signatures: SIGNATURE_LIMIT,
            summaries: SUMMARY_LIMIT,
        }
    }

    /// Whether the peer may cause another signature check.
    pub(super) fn charge_signature(&mut self, now: Time) -> bool {
        self.signatures.charge(now)
    }

    /// Whether the peer may cause another reply whose size depends on the number of members.
    pub(super) fn charge_summary(&mut self, now: Time) -> bool {
        self.summaries.charge(now)
    }

    pub(super) fn send(&self, cx: &mut Context, message: PresenceMessage) {
        let message = QueryMessage { bank: self.bank, request: 0, body: Body::Presence(message) };
        cx.out.emit_query(QueryEffect::Send { peer: self.peer, message });
    }

    pub(super) fn send_summary(&self, cx: &mut Context, table: &Table, wants_summary: bool) {
        let headers = table.headers(cx.now);
        self.send(cx, PresenceMessage::Summary { headers, wants_summary });
    }

    /// Sends the queued entries in as few messages as they fit.
    pub(super) fn flush(&mut self, cx: &mut Context, table: &Table) {
        let mut batch = Vec::new();
        let mut batch_bytes = 0;
        for author in std::mem::take(&mut self.unsent) {
            let Some(report) = table.report(&author, cx.now) else { continue };
            let bytes = canonical::encoded_len(&report);
            if batch_bytes + bytes > ITEMS_BUDGET_BYTES {
                self.send(cx, PresenceMessage::Reports(std::mem::take(&mut batch)));
                batch_bytes = 0;
            }
            batch.push(report);
            batch_bytes += bytes;
        }
        if !batch.is_empty() {
            self.send(cx, PresenceMessage::Reports(batch));
        }
    }
}

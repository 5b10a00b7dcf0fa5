//! The want list: missing records, the peers that have them, and the requests in flight.
//!
//! Entries are keyed by short id, because reconciliation yields only short ids. Each is requested from one peer at a
//! time and falls back to other sources on failure. Entries survive a disconnect, so a transfer resumes without
//! reconciling again. The list is not persisted: reconciliation rebuilds it after a crash.
//!
//! Batch size grows like TCP slow start. About a tenth of the bytes received on a connection may be in flight, which
//! bounds the waste on a flapping link.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::{
    config::{AT_STAKE, LEAST_BATCH_BYTES, MAX_WANTED, MAX_WANTED_OF_ONE, REQUESTS_PER_PEER},
    model::{identity::AuthorId, known::ShortId},
    wire::message::{ITEMS_BUDGET_BYTES, MAX_FETCH},
};

/// Maximum number of peers remembered as a source of one record.
const MAX_SOURCES: usize = 8;
/// Maximum suggested record ids stored per peer.
const MAX_PREFERRED: usize = 2 * MAX_FETCH;
/// Batch size until the mean record size is known.
const INITIAL_BATCH_RECORDS: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq)]
enum Stage {
    Queued,
    /// Asked for in this request.
    Requested(u64),
    /// Awaiting admission.
    Admitting,
}

#[derive(Debug, Clone)]
struct Want {
    sources: Vec<AuthorId>,
    stage: Stage,
}

#[derive(Debug, Clone)]
struct Request {
    peer: AuthorId,
    left: BTreeSet<ShortId>,
}

/// The missing records of one bank.
#[derive(Debug, Clone, Default)]
pub(crate) struct WantList {
    wants: BTreeMap<ShortId, Want>,
    /// Per source, the ids that are ready to be requested.
    queued: BTreeMap<AuthorId, BTreeSet<ShortId>>,
    requests: BTreeMap<u64, Request>,
    /// Connected sources, with the bytes of records received from each on this connection.
    connected: BTreeMap<AuthorId, u64>,
    /// Sources that recently replied `Busy`.
    paused: BTreeSet<AuthorId>,
    /// Each source's suggested fetch order.
    preferred: BTreeMap<AuthorId, VecDeque<ShortId>>,
    /// Totals over all fetched records, used to estimate the mean record size.
    total_bytes: u64,
    total_records: u64,
}

/// A batch to ask a peer for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Batch {
    pub(crate) ids: Vec<ShortId>,
    pub(crate) budget_bytes: usize,
}

impl WantList {
    /// Records that `source` has `id`. Returns false if the list is full; a later reconciliation finds the id again.
    pub(crate) fn want(&mut self, id: impl Into<ShortId>, source: AuthorId) -> bool {
        let id = id.into();
        self.connected.entry(source).or_default();
        let too_many_of_one = self.queued.get(&source).is_some_and(|ids| ids.len() >= MAX_WANTED_OF_ONE);
        if !self.wants.contains_key(&id) && too_many_of_one {
            return false;
        }
        if !self.wants.contains_key(&id) && self.wants.len() >= MAX_WANTED {
            self.evict_offline();
            if self.wants.len() >= MAX_WANTED {
                return false;
            }
        }
        let want = self.wants.entry(id).or_insert_with(|| Want { sources: Vec::new(), stage: Stage::Queued });
        if !want.sources.contains(&source) {
            if want.sources.len() >= MAX_SOURCES {
                // Make room by evicting a disconnected source.
                let away = want.sources.iter().position(|s| !self.connected.contains_key(s));
                let dropped = away.map(|at| want.sources.remove(at));
                if let Some(ids) = dropped.and_then(|d| self.queued.get_mut(&d)) {
                    ids.remove(&id);
                }
            }
            if want.sources.len() < MAX_SOURCES {
                want.sources.push(source);
            }
        }
        if want.stage == Stage::Queued && want.sources.contains(&source) {
            self.queued.entry(source).or_default().insert(id);
        }
        true
    }

    /// Connected sources with queued ids and a free request slot, ascending.
    pub(crate) fn ready_sources(&self) -> Vec<AuthorId> {
        let in_flight = |peer| self.requests.values().filter(|r| r.peer == peer).count();
        let has_some = self.queued.iter().filter(|(peer, ids)| !ids.is_empty() && self.connected.contains_key(*peer));
        let may = |peer: &AuthorId| !self.paused.contains(peer) && in_flight(*peer) < REQUESTS_PER_PEER;
        has_some.map(|(peer, _)| *peer).filter(may).collect()
    }

    /// Takes the next batch for `peer` and marks it as in flight under `request`.
    pub(crate) fn ask(&mut self, peer: AuthorId, request: u64) -> Batch {
        let carried = self.connected.get(&peer).copied().unwrap_or_default() as usize;
        let budget_bytes = (carried / AT_STAKE / REQUESTS_PER_PEER).clamp(LEAST_BATCH_BYTES, ITEMS_BUDGET_BYTES);
        // Request one record more than is expected to fit, to fill the budget.
        let each = (self.total_bytes / self.total_records.max(1)).max(1) as usize;
        let many =
            if self.total_records == 0 { INITIAL_BATCH_RECORDS } else { (budget_bytes / each + 1).min(MAX_FETCH) };
        let ids = self.next_ids(&peer, many);
        for id in &ids {
            self.set_stage(id, Stage::Requested(request));
        }
        if !ids.is_empty() {
            self.requests.insert(request, Request { peer, left: ids.iter().copied().collect() });
        }
        Batch { ids, budget_bytes }
    }

    /// Up to `many` ids to request from `peer`, suggested ones first.
    fn next_ids(&mut self, peer: &AuthorId, many: usize) -> Vec<ShortId> {
        let Some(queued) = self.queued.get(peer) else { return Vec::new() };
        let mut ids = Vec::new();
        if let Some(preferred) = self.preferred.get_mut(peer) {
            while ids.len() < many
                && let Some(id) = preferred.pop_front()
            {
                if queued.contains(&id) && !ids.contains(&id) {
                    ids.push(id);
                }
            }
        }
        let rest = queued.iter().filter(|id| !ids.contains(id)).take(many - ids.len()).copied();
        let rest: Vec<ShortId> = rest.collect();
        ids.extend(rest);
        ids
    }

    /// Appends to the fetch order suggested by `peer`. Returns the number of wanted ids added.
    pub(crate) fn prefer(&mut self, peer: AuthorId, ids: impl IntoIterator<Item = ShortId>) -> usize {
        let Some(queued) = self.queued.get(&peer) else { return 0 };
        let preferred = self.preferred.entry(peer).or_default();
        let before = preferred.len();
        let room = MAX_PREFERRED.saturating_sub(before);
        preferred.extend(ids.into_iter().filter(|id| queued.contains(id)).take(room));
        preferred.len() - before
    }

    /// The number of ids queued for `peer`, and the number of its suggestions not yet used.
    pub(crate) fn queue_lengths(&self, peer: &AuthorId) -> (usize, usize) {
        (self.queued.get(peer).map_or(0, BTreeSet::len), self.preferred.get(peer).map_or(0, VecDeque::len))
    }

    /// Stops requesting from `peer` until [`WantList::resume`].
    pub(crate) fn pause(&mut self, peer: AuthorId) {
        self.paused.insert(peer);
    }

    pub(crate) fn resume(&mut self, peer: &AuthorId) {
        self.paused.remove(peer);
    }

    /// Records the size of a response, for batch sizing.
    pub(crate) fn record_response(&mut self, peer: &AuthorId, records: usize, bytes: usize) {
        if let Some(carried) = self.connected.get_mut(peer) {
            *carried += bytes as u64;
        }
        self.total_bytes += bytes as u64;
        self.total_records += records as u64;
    }

    /// Whether `request` is in flight to `peer`.
    pub(crate) fn is_in_flight(&self, request: u64, peer: &AuthorId) -> bool {
        self.requests.get(&request).is_some_and(|r| r.peer == *peer)
    }

    /// Marks a requested record as awaiting admission. Returns false if `request` did not include it.
    pub(crate) fn mark_received(&mut self, request: u64, id: &ShortId) -> bool {
        let asked = self.requests.get_mut(&request).is_some_and(|r| r.left.remove(id));
        if asked {
            self.set_stage(id, Stage::Admitting);
        }
        asked
    }

    /// Marks a pushed record as awaiting admission.
    pub(crate) fn pushed(&mut self, id: impl Into<ShortId>) {
        self.set_stage(&id.into(), Stage::Admitting);
    }

    /// Ends a request and requeues its undelivered ids. With `blame`, the peer is dropped as their source. Returns the
    /// ids left without a source.
    pub(crate) fn end(&mut self, request: u64, blame: bool) -> Vec<ShortId> {
        let Some(ended) = self.requests.remove(&request) else { return Vec::new() };
        let mut orphans = Vec::new();
        // Ids that did not fit the response keep their priority.
        if let Some(preferred) = self.preferred.get_mut(&ended.peer).filter(|_| !blame) {
            ended.left.iter().rev().for_each(|id| preferred.push_front(*id));
            preferred.truncate(MAX_PREFERRED);
        }
        for id in ended.left {
            if blame && self.drop_source(&id, &ended.peer) {
                orphans.push(id);
            }
            self.requeue(&id, request);
        }
        orphans
    }

    /// Ends a timed-out request and returns its peer, or `None` if it had already ended.
    pub(crate) fn end_timed_out(&mut self, request: u64) -> Option<AuthorId> {
        let ended = self.requests.get(&request)?;
        let (peer, left) = (ended.peer, ended.left.clone());
        // Restart from the smallest batch size.
        if let Some(carried) = self.connected.get_mut(&peer) {
            *carried = 0;
        }
        self.end(request, false);
        // Prefer other sources to an unresponsive peer.
        for id in left {
            if self.has_other_source(&id, &peer) {
                self.drop_source(&id, &peer);
            }
        }
        Some(peer)
    }

    /// Whether a connected peer other than `peer` has `id`.
    pub(crate) fn has_other_source(&self, id: &ShortId, peer: &AuthorId) -> bool {
        let other = |source: &AuthorId| source != peer && self.connected.contains_key(source);
        self.wants.get(id).is_some_and(|want| want.sources.iter().any(other))
    }

    /// Requeues a record that was received but not stored.
    pub(crate) fn retry(&mut self, id: impl Into<ShortId>) {
        self.set_stage(&id.into(), Stage::Queued);
    }

    /// Removes `peer` as a source of `id`. If it was the last source, removes the entry and returns true.
    pub(crate) fn drop_source(&mut self, id: &ShortId, peer: &AuthorId) -> bool {
        let Some(want) = self.wants.get_mut(id) else { return false };
        want.sources.retain(|s| s != peer);
        let orphan = want.sources.is_empty();
        if let Some(ids) = self.queued.get_mut(peer) {
            ids.remove(id);
        }
        if orphan {
            self.wants.remove(id);
        }
        orphan
    }

    /// Removes a record from the list.
    pub(crate) fn resolve(&mut self, id: impl Into<ShortId>) {
        let id = id.into();
        self.set_stage(&id, Stage::Admitting);
        self.wants.remove(&id);
    }

    /// Requeues the requests in flight to `peer`, which remains a source for when it reconnects.
    pub(crate) fn disconnected(&mut self, peer: &AuthorId) {
        let requests: Vec<u64> = self.requests.iter().filter(|(_, r)| r.peer == *peer).map(|(n, _)| *n).collect();
        for request in requests {
            self.end(request, false);
        }
        self.connected.remove(peer);
        self.paused.remove(peer);
        self.preferred.remove(peer);
        if self.queued.get(peer).is_some_and(BTreeSet::is_empty) {
            self.queued.remove(peer);
        }
    }

    /// Marks `peer` as connected. Returns whether records remain to be fetched from it.
    pub(crate) fn reconnected(&mut self, peer: AuthorId) -> bool {
        self.connected.entry(peer).or_default();
        !self.is_drained(&peer)
    }

    /// Whether `peer` has no queued ids and no requests in flight.
    pub(crate) fn is_drained(&self, peer: &AuthorId) -> bool {
        self.queued.get(peer).is_none_or(BTreeSet::is_empty) && !self.requests.values().any(|r| r.peer == *peer)
    }

    /// Evicts entries that have no connected source.
    fn evict_offline(&mut self) {
        let here = |want: &Want| want.sources.iter().any(|s| self.connected.contains_key(s));
        let gone: Vec<ShortId> = self.wants.iter().filter(|(_, w)| !here(w)).map(|(id, _)| *id).collect();
        gone.into_iter().for_each(|id| self.resolve(id));
    }

    /// Whether a record is queued, requested or awaiting admission.
    pub(crate) fn wants(&self, id: impl Into<ShortId>) -> bool {
        self.wants.contains_key(&id.into())
    }

    /// How many records are missing.
    pub(crate) fn len(&self) -> usize {
        self.wants.len()
    }

    fn requeue(&mut self, id: &ShortId, request: u64) {
        if self.wants.get(id).is_some_and(|w| w.stage == Stage::Requested(request)) {
            self.set_stage(id, Stage::Queued);
        }
    }

    fn set_stage(&mut self, id: &ShortId, stage: Stage) {
        let Some(want) = self.wants.get_mut(id) else { return };
        for source in &want.sources {
            let ids = self.queued.entry(*source).or_default();
            if stage == Stage::Queued {
                ids.insert(*id);
            } else {
                ids.remove(id);
            }
        }
        want.stage = stage;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: AuthorId = AuthorId([1; 32]);
    const B: AuthorId = AuthorId([2; 32]);

    fn id(n: u8) -> ShortId {
        ShortId([n; 8])
    }

    #[test]
    fn a_record_is_asked_of_one_peer_at_a_time() {
        let mut wanted = WantList::default();
        wanted.want(id(1), A);
        wanted.want(id(1), B);
        assert_eq!(wanted.ask(A, 1).ids, [id(1)]);
        assert!(wanted.ask(B, 2).ids.is_empty());
        wanted.end(1, true);
        assert_eq!(wanted.ask(B, 3).ids, [id(1)]);
        assert!(wanted.mark_received(3, &id(1)));
        assert!(!wanted.mark_received(3, &id(1)), "nothing comes twice");
        wanted.resolve(id(1));
        assert_eq!(wanted.len(), 0);
        assert!(wanted.ready_sources().is_empty());
    }

    #[test]
    fn what_a_lost_peer_was_asked_goes_to_the_others() {
        let mut wanted = WantList::default();
        wanted.want(id(1), A);
        wanted.want(id(1), B);
        wanted.want(id(2), A);
        assert_eq!(wanted.ask(A, 1).ids.len(), 2);
        wanted.disconnected(&A);
        assert_eq!(wanted.ask(B, 2).ids, [id(1)]);
        assert!(wanted.ready_sources().is_empty(), "nobody here has the second");
        assert_eq!(wanted.len(), 2, "but it is known to be missing");
        assert!(wanted.reconnected(A));
        assert_eq!(wanted.ask(A, 3).ids, [id(2)]);
    }

    #[test]
    fn who_does_not_answer_is_not_asked_again_for_what_others_have() {
        let mut wanted = WantList::default();
        wanted.want(id(1), A);
        wanted.want(id(1), B);
        wanted.want(id(2), A);
        assert_eq!(wanted.ask(A, 1).ids.len(), 2);
        assert_eq!(wanted.end_timed_out(1), Some(A));
        assert_eq!(wanted.ask(A, 2).ids, [id(2)], "nobody else has the second");
        assert_eq!(wanted.ask(B, 3).ids, [id(1)]);
        assert_eq!(wanted.end_timed_out(1), None);
    }

    #[test]
    fn what_is_at_stake_grows_with_what_the_connection_has_carried_and_starts_anew_with_the_next() {
        let mut wanted = WantList::default();
        (0..=255).for_each(|n| {
            wanted.want(id(n), A);
        });
        let first = wanted.ask(A, 1);
        assert_eq!((first.budget_bytes, first.ids.len()), (LEAST_BATCH_BYTES, INITIAL_BATCH_RECORDS));
        wanted.record_response(&A, 100, 100_000);
        let second = wanted.ask(A, 2);
        assert_eq!((second.budget_bytes, second.ids.len()), (5_000, 6));
        wanted.record_response(&A, 10_000, 10_000_000);
        assert_eq!(wanted.ask(A, 3).budget_bytes, ITEMS_BUDGET_BYTES);
        wanted.disconnected(&A);
        assert!(wanted.reconnected(A));
        assert_eq!(wanted.ask(A, 4).budget_bytes, LEAST_BATCH_BYTES);
    }

    #[test]
    fn a_full_list_makes_room_by_forgetting_what_nobody_here_has() {
        let mut wanted = WantList::default();
        let short = |n: usize| ShortId::from_value(n as u64);
        let many = |n: usize| AuthorId([10 + (n / MAX_WANTED_OF_ONE) as u8; 32]);
        assert!((0..MAX_WANTED).all(|n| wanted.want(short(n), many(n))));
        assert!(!wanted.want(short(MAX_WANTED), B));
        (0..MAX_WANTED).step_by(MAX_WANTED_OF_ONE).for_each(|n| wanted.disconnected(&many(n)));
        assert!(wanted.want(short(MAX_WANTED), B));
        assert_eq!((wanted.len(), wanted.ready_sources()), (1, vec![B]));
    }

    #[test]
    fn no_one_fills_the_list_for_all() {
        let mut wanted = WantList::default();
        let short = |n: usize| ShortId::from_value(n as u64);
        assert!((0..MAX_WANTED_OF_ONE).all(|n| wanted.want(short(n), A)));
        assert!(!wanted.want(short(MAX_WANTED_OF_ONE), A));
        assert!(wanted.want(short(MAX_WANTED_OF_ONE), B));
    }

    #[test]
    fn a_source_that_is_here_takes_the_place_of_one_that_is_away() {
        let mut wanted = WantList::default();
        for n in 0..MAX_SOURCES as u8 {
            wanted.want(id(1), AuthorId([10 + n; 32]));
            wanted.disconnected(&AuthorId([10 + n; 32]));
        }
        wanted.want(id(1), A);
        assert_eq!(wanted.ready_sources(), [A]);
    }

    #[test]
    fn a_record_pushed_while_asked_for_is_not_asked_again() {
        let mut wanted = WantList::default();
        wanted.want(id(1), A);
        wanted.ask(A, 1);
        wanted.pushed(id(1));
        wanted.end(1, false);
        assert!(wanted.ready_sources().is_empty());
        wanted.retry(id(1));
        assert_eq!(wanted.ready_sources(), [A]);
    }
}

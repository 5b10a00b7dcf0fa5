//! The faults of one run, and what follows from them: when a record arrives, and which sites seem reachable.

use std::{collections::BTreeSet, ops::Range};

use folklore_protocol::AuthorId;
use rand_chacha::ChaCha8Rng;
use rand_core::Rng;

use super::{
    Setup,
    records::{Broadcast, SiteId},
};
use crate::seeds::{self, Purpose};

/// The time that a record takes to reach one site.
const DELAY_MS: Range<u64> = 100..3_000;
/// Sites notice a partition, a crash or a return at the next multiple of this time.
const NOTICE_MS: u64 = 10_000;
/// The partition and the crashes begin within this time of the heal, while the fleet is still at work.
const FAULTS_WITHIN_MS: u64 = 60_000;
const PARTITION_MS: u64 = 300_000;
const SIDES: usize = 3;
const DOWNTIME_MS: Range<u64> = 10_000..120_000;
/// One site in this many crashes, and one in this many is silent.
const CRASHING_ONE_IN: usize = 5;
const SILENT_ONE_IN: usize = 10;

/// The time for which a site is down, or the fleet is split.
#[derive(Debug, Clone, Copy)]
pub(super) struct Outage {
    pub from_ms: u64,
    /// `None` if it never ends.
    pub until_ms: Option<u64>,
}

impl Outage {
    fn covers(self, at_ms: u64) -> bool {
        self.from_ms <= at_ms && self.until_ms.is_none_or(|until_ms| at_ms < until_ms)
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct SiteFaults {
    side: usize,
    crash: Option<Outage>,
    is_silent: bool,
}

pub(super) struct Network {
    sites: Vec<SiteFaults>,
    partition: Option<Outage>,
    nonces: ChaCha8Rng,
    /// The members that seem reachable from each side of the partition.
    reachable: [BTreeSet<AuthorId>; SIDES],
}

impl Network {
    /// Draws every fault, also those that `setup` leaves out, so that adding one kind does not move another.
    pub fn new(setup: &Setup) -> Self {
        let mut rng = seeds::stream(setup.seed, seeds::WORLD, Purpose::Faults);
        let mut sites = vec![SiteFaults::default(); setup.sites];
        let from_ms = seeds::below(&mut rng, FAULTS_WITHIN_MS);
        let partition = Outage { from_ms, until_ms: Some(from_ms + PARTITION_MS) };
        for (position, site) in SiteId::shuffled(setup.sites, &mut rng).into_iter().enumerate() {
            sites[site.0].side = position % SIDES;
        }
        let mut victims = SiteId::shuffled(setup.sites, &mut rng).into_iter();
        for (position, site) in victims.by_ref().take(setup.sites / CRASHING_ONE_IN).enumerate() {
            let from_ms = seeds::below(&mut rng, FAULTS_WITHIN_MS);
            let until_ms = from_ms + seeds::within(&mut rng, DOWNTIME_MS);
            let returns = position.is_multiple_of(2);
            if setup.faults.crashes {
                sites[site.0].crash = Some(Outage { from_ms, until_ms: returns.then_some(until_ms) });
            }
        }
        for site in victims.take(setup.sites / SILENT_ONE_IN) {
            sites[site.0].is_silent = setup.faults.silent;
        }
        let everyone = BTreeSet::from_iter(SiteId::all(setup.sites).map(SiteId::key));
        Self {
            sites,
            partition: setup.faults.partition.then_some(partition),
            nonces: seeds::stream(setup.seed, seeds::WORLD, Purpose::Link),
            reachable: std::array::repeat(everyone),
        }
    }

    pub fn crash(&self, site: SiteId) -> Option<Outage> {
        self.sites[site.0].crash
    }

    pub fn is_up(&self, site: SiteId, at_ms: u64) -> bool {
        !self.crash(site).is_some_and(|crash| crash.covers(at_ms))
    }

    pub fn is_silent(&self, site: SiteId) -> bool {
        self.sites[site.0].is_silent
    }

    pub fn broadcast(&mut self, from: SiteId, now_ms: u64) -> Broadcast {
        Broadcast { from, sent_ms: now_ms, nonce: self.nonces.next_u64() }
    }

    /// When a record reaches a site, or `None` if the site never returns. A record that meets a fault is sent again
    /// when the fault ends, by any site that holds it, as anti-entropy would do.
    pub fn arrival_ms(&self, broadcast: Broadcast, to: SiteId) -> Option<u64> {
        if broadcast.from == to {
            return Some(broadcast.sent_ms);
        }
        let delay_ms = DELAY_MS.start + scramble(broadcast.nonce, to) % (DELAY_MS.end - DELAY_MS.start);
        let is_across = self.sites[broadcast.from.0].side != self.sites[to.0].side;
        let obstacles = [self.partition.filter(|_| is_across), self.crash(to)];
        let mut at_ms = broadcast.sent_ms + delay_ms;
        while let Some(outage) = obstacles.iter().flatten().find(|outage| outage.covers(at_ms)) {
            at_ms = outage.until_ms? + delay_ms;
        }
        Some(at_ms)
    }

    /// The times at which [`Self::notice`] has something to notice.
    pub fn notice_times(&self) -> BTreeSet<u64> {
        let outages = self.sites.iter().filter_map(|site| site.crash).chain(self.partition);
        let edges = outages.flat_map(|outage| [Some(outage.from_ms), outage.until_ms]).flatten();
        edges.map(|at_ms| at_ms.next_multiple_of(NOTICE_MS)).collect()
    }

    /// Brings [`Self::reachable`] up to date.
    pub fn notice(&mut self, now_ms: u64) {
        let is_split = self.partition.is_some_and(|partition| partition.covers(now_ms));
        self.reachable = std::array::from_fn(|side| {
            let up = SiteId::all(self.sites.len()).filter(|site| self.is_up(*site, now_ms));
            up.filter(|site| !is_split || self.sites[site.0].side == side).map(SiteId::key).collect()
        });
    }

    pub fn reachable(&self, from: SiteId) -> &BTreeSet<AuthorId> {
        &self.reachable[self.sites[from.0].side]
    }
}

/// SplitMix64's output for a site. Computing a delay on demand saves an event for each verdict and site.
fn scramble(nonce: u64, site: SiteId) -> u64 {
    let mut bits = nonce.wrapping_add((site.0 as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15));
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

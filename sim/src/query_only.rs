//! A scenario in which many query-only members use one bank while its holders crash, hang and return.
//!
//! Members join with one ticket, search about twice a minute, and sometimes teach, rate or go offline.
//! The owner withdraws lessons. After the churn ends, every write and withdrawal must have arrived.

use std::collections::BTreeMap;

use folklore_protocol::{BankId, Claim, LessonId, RecordId, Verdict, config::Config};
use rand_chacha::ChaCha8Rng;
use serde::Serialize;

use crate::{
    seeds::{self, Purpose},
    world::{World, WorldConfig, lesson},
};

const LESSONS: u64 = 200;
const DEADLINE_MS: u64 = 2_000;
const STEP_MS: u64 = 1_000;
/// Mean steps between a member's searches, between its writes, and between its outages.
const SEARCH_EVERY: u64 = 30;
const WRITE_EVERY: u64 = 600;
const MEMBER_FAILS_EVERY: u64 = 600;
/// Mean steps between a holder's outages, which leaves a fifth of them down.
const HOLDER_FAILS_EVERY: u64 = 120;
const OUTAGE_MS: u64 = 30_000;
const WITHDRAW_EVERY: u64 = 15;
const JOIN_MS: u64 = 10_000;
/// Covers the longest redial backoff and a few rounds of anti-entropy.
const SETTLE_MS: u64 = 150_000;
/// The holders that a ticket names besides its issuer.
const LISTED_HOLDERS: usize = 4;

/// Harder conditions for [`run_with`].
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct Conditions {
    /// The number of peers at which a holder refuses connections. Holders then also bound their neighbours, as daemons do.
    pub peer_limit: Option<usize>,
    /// Members come and go: each is online for this many seconds on average, and then offline for as long.
    pub stay_seconds: Option<u64>,
}

/// The results of [`run`].
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// Crashes and hangs of holders.
    pub holder_outages: u64,
    /// Searches started.
    pub searches: usize,
    /// Searches that returned their lesson within the deadline of 2 s.
    pub answered: usize,
    /// Those that a holder answered which was not behind.
    pub complete: usize,
    /// The median time to an answer.
    pub p50_ms: u64,
    /// The 99th percentile.
    pub p99_ms: u64,
    /// Requests per search, hedged ones included.
    pub requests_per_search: f64,
    /// The largest number of peers connected to one holder at the end.
    pub most_connections: usize,
    /// All traffic, divided by the number of members.
    pub bytes_per_member: u64,
    /// Records that members wrote.
    pub writes: usize,
    /// Those that some holder lacks at the end.
    pub undelivered: usize,
    /// Cached copies of withdrawn lessons.
    pub withdrawn_copies: usize,
    /// Those that lack the withdrawal at the end.
    pub stale_copies: usize,
    /// Records on members' disks that they did not write.
    pub replicated_to_members: usize,
}

impl Report {
    /// Whether every write and withdrawal arrived, and no member was sent the bank.
    pub fn is_consistent(&self) -> bool {
        self.undelivered + self.stale_copies + self.replicated_to_members == 0
    }
}

struct Run {
    world: World,
    bank: BankId,
    /// Nodes below this number are holders, and node 0 is the owner.
    holders: usize,
    stay_seconds: Option<u64>,
    rng: ChaCha8Rng,
    restarts: BTreeMap<usize, u64>,
    search_starts: Vec<u64>,
    written: Vec<RecordId>,
    withdrawals: BTreeMap<LessonId, RecordId>,
    holder_outages: u64,
}

/// Runs the scenario with at least one holder, for `seconds` of churn.
pub fn run(seed: u64, members: usize, holders: usize, seconds: u64) -> Report {
    run_with(seed, members, holders, seconds, Conditions::default())
}

/// Like [`run`], under harder conditions.
pub fn run_with(seed: u64, members: usize, holders: usize, seconds: u64, conditions: Conditions) -> Report {
    let mut run = Run::new(seed, members, holders.max(1), conditions);
    (0..seconds).for_each(|_| run.step());
    std::mem::take(&mut run.restarts).into_keys().for_each(|n| run.restart(n));
    run.world.run_for(SETTLE_MS);
    run.report()
}

impl Run {
    fn new(seed: u64, members: usize, holders: usize, conditions: Conditions) -> Self {
        let (nodes, protocol) = (holders + members, Config { introduces: true, ..Config::default() });
        let mut world = World::new(WorldConfig { seed, nodes, protocol, keeps_account: false, ..Default::default() });
        if conditions.peer_limit.is_some() {
            world = world.with_discovery();
            world.dialler.peer_limit = conditions.peer_limit;
        }
        let bank = world.open_bank(0, 0..holders);
        world.teach_all(0, bank, 0..LESSONS);
        (1..holders).for_each(|n| world.introduce(n, 0));
        world.run_for(JOIN_MS);
        world.queries.caches.extend((holders..nodes).map(|n| (n, BTreeMap::new())));
        world.open_bank(0, holders..nodes);
        let (restarts, search_starts, written, withdrawals) = Default::default();
        let rng = seeds::stream(seed, seeds::WORLD, Purpose::Faults);
        let stay_seconds = conditions.stay_seconds;
        let mut run = Self {
            world,
            bank,
            holders,
            stay_seconds,
            rng,
            restarts,
            search_starts,
            written,
            withdrawals,
            holder_outages: 0,
        };
        for n in holders..nodes {
            match stay_seconds {
                Some(seconds) if run.one_in(2) => run.leave(n, seconds),
                _ => run.give_ticket(n),
            }
        }
        run.world.run_for(JOIN_MS);
        run
    }

    fn give_ticket(&mut self, n: usize) {
        self.world.give_ticket(n, 0, (1..self.holders).take(LISTED_HOLDERS));
    }

    /// A member applies its saved ticket at every start.
    fn restart(&mut self, n: usize) {
        self.world.restart(n);
        if n >= self.holders {
            self.give_ticket(n);
        }
    }

    fn leave(&mut self, n: usize, mean_seconds: u64) {
        self.world.kill(n);
        let away_ms = seeds::below(&mut self.rng, 2 * mean_seconds.max(1)) * STEP_MS;
        self.restarts.insert(n, self.world.now_ms() + away_ms);
    }

    fn one_in(&mut self, steps: u64) -> bool {
        seeds::below(&mut self.rng, steps) == 0
    }

    fn step(&mut self) {
        for n in 0..self.world.len() {
            match self.restarts.get(&n) {
                Some(at) if *at <= self.world.now_ms() => {
                    self.restarts.remove(&n);
                    self.restart(n);
                }
                None if n >= self.holders => self.act_as_member(n),
                None if self.world.paused_until(n).is_none() => self.act_as_holder(n),
                _ => {}
            }
        }
        self.world.run_for(STEP_MS);
    }

    fn kill(&mut self, n: usize) {
        self.world.kill(n);
        self.restarts.insert(n, self.world.now_ms() + OUTAGE_MS);
    }

    fn act_as_holder(&mut self, n: usize) {
        if self.one_in(HOLDER_FAILS_EVERY) {
            self.holder_outages += 1;
            if self.one_in(2) { self.kill(n) } else { self.world.pause(n, OUTAGE_MS) }
        } else if n == 0 && self.one_in(WITHDRAW_EVERY) {
            let number = seeds::below(&mut self.rng, LESSONS);
            self.withdrawals.extend(self.world.withdraw(n, self.bank, number).map(|id| (lesson(number).id(), id)));
        }
    }

    fn act_as_member(&mut self, n: usize) {
        if let Some(seconds) = self.stay_seconds
            && self.one_in(seconds.max(1))
        {
            return self.leave(n, seconds);
        }
        let number = seeds::below(&mut self.rng, LESSONS);
        if self.one_in(SEARCH_EVERY) {
            self.world.search(n, self.search_starts.len() as u64, self.bank, lesson(number).id(), DEADLINE_MS);
            self.search_starts.push(self.world.now_ms());
        } else if self.one_in(WRITE_EVERY) {
            let rating = Claim::Rated { lesson_id: lesson(number).id(), verdict: Verdict::Helped, run: None };
            self.written.extend(self.world.publish(n, self.bank, [(rating, None)]));
        } else if self.one_in(MEMBER_FAILS_EVERY) {
            // The lesson is acknowledged, and the process dies before it can deliver it.
            self.written.extend(self.world.teach(n, self.bank, LESSONS + self.written.len() as u64));
            self.kill(n);
        }
    }

    fn report(&self) -> Report {
        let Self { world, bank, .. } = self;
        let (holders, members, searches) = (0..self.holders, self.holders..world.len(), self.search_starts.len());
        let finished = world.queries.finished.iter();
        let answered = finished.filter(|(_, (_, it))| it.answers.iter().any(|(_, hits)| !hits.lessons.is_empty()));
        let complete = answered.clone().filter(|(_, (_, outcome))| outcome.is_complete).count();
        let mut times: Vec<u64> = answered.map(|(ask, (at, _))| at - self.search_starts[*ask as usize]).collect();
        times.sort_unstable();
        let percentile = |percent: usize| times.get(times.len() * percent / 100).copied().unwrap_or(0);
        let cached = world.queries.caches.values().flatten();
        let current: Vec<bool> = cached.filter_map(|(id, has)| Some(has.contains(self.withdrawals.get(id)?))).collect();
        let is_missing = |id: &&RecordId| holders.clone().any(|n| !world.node(n).holds(bank, id));
        let requests = world.counters().messages.get("search").copied().unwrap_or(0);
        Report {
            holder_outages: self.holder_outages,
            searches,
            answered: times.len(),
            complete,
            p50_ms: percentile(50),
            p99_ms: percentile(99),
            requests_per_search: requests as f64 / searches.max(1) as f64,
            most_connections: holders.clone().map(|n| world.node(n).backlog().connected).max().unwrap_or(0),
            bytes_per_member: world.counters().total_bytes() / members.len().max(1) as u64,
            writes: self.written.len(),
            undelivered: self.written.iter().filter(is_missing).count(),
            withdrawn_copies: current.len(),
            stale_copies: current.iter().filter(|is_current| !**is_current).count(),
            replicated_to_members: members.map(|n| world.disk(n).len(bank) - world.acknowledged(n).count()).sum(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settled(members: usize, holders: usize, peer_limit: usize) -> Run {
        let mut run = Run::new(1, members, holders, Conditions { peer_limit: Some(peer_limit), stay_seconds: None });
        run.world.run_for(60_000);
        run
    }

    fn links(run: &Run, n: usize) -> Vec<usize> {
        run.world.node(n).peers().connected().iter().filter_map(|id| run.world.number_of(id)).collect()
    }

    fn is_answered(run: &mut Run, n: usize) -> bool {
        run.world.search(n, n as u64, run.bank, lesson(0).id(), DEADLINE_MS);
        run.world.run_for(DEADLINE_MS + 1);
        run.world.queries.finished.remove(&(n as u64)).is_some_and(|(_, outcome)| outcome.is_complete)
    }

    #[test]
    fn a_member_releases_the_issuer_and_keeps_one_link_while_it_is_idle() {
        let mut run = settled(1, 6, 96);
        assert!(links(&run, 6).len() == 3 && !links(&run, 6).contains(&0), "{:?}", links(&run, 6));
        run.world.run_for(330_000);
        let [last] = links(&run, 6)[..] else { panic!("{:?}", links(&run, 6)) };

        run.world.pause(last, OUTAGE_MS);
        assert!(is_answered(&mut run, 6), "a search dials another holder");
        run.world.run_for(2 * OUTAGE_MS);
        assert_eq!(links(&run, 6).len(), 3);
    }

    #[test]
    fn a_single_holder_answers_more_members_than_it_has_connections() {
        let mut run = settled(20, 1, 16);
        for n in 1..=20 {
            assert!(is_answered(&mut run, n) || is_answered(&mut run, n), "member {n}");
            run.world.run_for(4_000);
        }
    }
}

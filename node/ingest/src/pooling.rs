//! Keeps the cases for precedents in step with the banks: with their pools and their rollbacks.
//!
//! Each round compares the site's cases with the bank's records, and stores no state of its own, so an interrupted
//! round loses nothing. `following` reads the records, and `publishing` writes this site's.

mod following;
mod publishing;

use std::time::{Duration, Instant};

use folklore_api::{ApiResult, Check};
use folklore_formats::brief;
use folklore_pacing::{Pacer, timing};
use folklore_store::storage::bank::BankInfo;
use parking_lot::MutexGuard;
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

use super::{
    commit::Ingest,
    pool_state::{Follower, Publisher, State},
};

const ROUND_INTERVAL: Duration = Duration::from_millis(500);
/// How often the passing of time is looked at, and whatever else brings no record.
const SWEEP_INTERVAL: Duration = Duration::from_secs(600);
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// A round compares all of a site's cases, so it is followed by a pause this many times as long.
const PAUSE_FACTOR: u32 = 4;
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// No round runs while this exists.
pub struct PausedPooling<'a> {
    ingest: &'a Ingest,
    state: MutexGuard<'a, State>,
}

/// Runs until `stop` is cancelled.
pub async fn maintain_pools(ingest: Ingest, stop: CancellationToken) {
    let mut pacer = Pacer::new(ROUND_INTERVAL);
    let mut max_sleep = Duration::ZERO;
    while stop.run_until_cancelled(pacer.next_round(max_sleep)).await.is_some() {
        let ingest = ingest.clone();
        let began = Instant::now();
        let Ok(round) = spawn_blocking(move || ingest.pooling().pause().round()).await else { return };
        let pause;
        (pause, max_sleep) = match round {
            Ok(true) => (Duration::ZERO, Duration::ZERO),
            Ok(false) => (MAX_PAUSE.min(began.elapsed() * PAUSE_FACTOR), SWEEP_INTERVAL),
            Err(error) => {
                tracing::warn!(%error, "cannot update the pooled cases or follow a rollback; trying again");
                (RETRY_INTERVAL, Duration::ZERO)
            }
        };
        max_sleep = timing::interval(max_sleep);
        stop.run_until_cancelled(tokio::time::sleep(timing::interval(pause))).await;
    }
}

/// The pools of this node's banks.
pub struct Pooling<'a> {
    pub(crate) ingest: &'a Ingest,
}

impl<'a> Pooling<'a> {
    pub fn pause(&self) -> PausedPooling<'a> {
        PausedPooling { ingest: self.ingest, state: self.ingest.pools.state.lock() }
    }

    /// Says for each bank that pools, or that this site would pool in, whether it does, and what is missing.
    pub fn check(&self) -> Vec<Check> {
        let mut checks = Vec::new();
        for bank in self.ingest.store.banks() {
            let Ok(decisions) = self.ingest.library.decisions(&bank) else { continue };
            let is_offered =
                self.ingest.library.precedents.settings.pool && self.ingest.library.is_fleet_bank(&bank.id);
            let shortfalls = self.ingest.pools.shortfalls.lock().get(&bank.id).cloned().unwrap_or_default();
            let detail = match self.obstacle(&bank, decisions.pooling.is_on()) {
                _ if !shortfalls.is_empty() => shortfalls.join("; "),
                None => "this site pools its cases, and every member can read them".into(),
                Some(obstacle) if is_offered || decisions.pooling.is_on() => format!("nothing is pooled, {obstacle}"),
                Some(_) => continue,
            };
            let detail = format!("in bank {}, {detail}", brief(&bank.name));
            checks.push(Check::new("pooled cases", shortfalls.is_empty(), detail));
        }
        checks
    }

    /// Why this site neither sends nor counts pooled cases in a bank.
    fn obstacle(&self, bank: &BankInfo, is_on: bool) -> Option<&'static str> {
        if !is_on || bank.is_public() {
            Some("until its owner runs 'folklore bank policy --pool-cases on'")
        } else if !self.ingest.library.precedents.settings.pool {
            Some("until this site agrees with 'folklore fleet set --pool-cases on'")
        } else if !self.ingest.library.keeps_cases(&bank.id) {
            Some("because precedents need the setting precedents.enabled, and a closed bank")
        } else if self.ingest.catalogue.query_only(&bank.id).is_some() {
            Some("because this site is a query-only member")
        } else if self.ingest.catalogue.policy(&bank.id).endorsed_only {
            Some("because the bank has review on, and no moderator endorses cases")
        } else {
            None
        }
    }
}

impl PausedPooling<'_> {
    /// Returns whether cases are still waiting to be sent.
    fn round(&mut self) -> ApiResult<bool> {
        let is_sweep = self.state.swept.is_none_or(|at| at.elapsed() >= timing::interval(SWEEP_INTERVAL));
        if is_sweep {
            self.state.swept = Some(Instant::now());
        }
        // One failure, as on a full disk, must not keep the other sites' cases from counting.
        let followed = self.follow_rollbacks();
        let has_more = self.in_each_bank(is_sweep, |ingest, follower, publisher| {
            publisher.withdraw(ingest, follower, false)?;
            publisher.publish(ingest, follower)
        })?;
        followed.map(|()| has_more)
    }

    /// Applies the banks' rollbacks to the cases, and to this site's grades of examples.
    pub fn follow_rollbacks(&mut self) -> ApiResult<()> {
        let periods = self.ingest.library.set_aside()?;
        self.ingest.library.precedents.set_aside(&periods);
        if self.state.set_aside != periods {
            self.ingest.examples().set_aside(&periods)?;
            self.state.set_aside = periods;
        }
        Ok(())
    }

    /// Has all members erase the cases that this site no longer keeps, and stops counting the other sites' cases that
    /// it has forgotten. Returns what is left.
    pub fn erase_now(&mut self) -> Option<String> {
        let erased = self.in_each_bank(true, |ingest, follower, publisher| {
            publisher.withdraw(ingest, follower, true)?;
            ingest.catalogue.erase_requested()?;
            Ok(false)
        });
        erased.err().map(|error| format!("pooled cases stay at every site until the daemon can erase them: {error}"))
    }

    /// Reads each bank's new records, and then calls `write`. Returns whether it was true for any bank.
    fn in_each_bank(
        &mut self,
        is_sweep: bool,
        write: impl Fn(&Ingest, &mut Follower, &mut Publisher) -> ApiResult<bool>,
    ) -> ApiResult<bool> {
        let ingest = self.ingest;
        let mut result = Ok(false);
        for bank in ingest.store.banks() {
            let switch = ingest.library.decisions(&bank)?.pooling;
            if !switch.was_switched() {
                // This node may have left the bank.
                if let Some((mut follower, _)) = self.state.banks.remove(&bank.id) {
                    follower.drop_peers(ingest, |_, _| true);
                    ingest.pools.shortfalls.lock().remove(&bank.id);
                }
                continue;
            }
            let is_pooling = ingest.pooling().obstacle(&bank, switch.is_on()).is_none();
            let (follower, publisher) =
                self.state.banks.entry(bank.id).or_insert_with(|| (Follower::new(bank.id), Publisher::default()));
            let done =
                follower.catch_up(ingest, is_pooling, is_sweep).and_then(|()| write(ingest, follower, publisher));
            let mut shortfalls = publisher.shortfalls();
            shortfalls.extend(done.as_ref().err().map(|error| format!("the pool is out of date: {error}")));
            ingest.pools.shortfalls.lock().insert(bank.id, shortfalls);
            result = result.and_then(|before| done.map(|now| before || now));
        }
        result
    }
}

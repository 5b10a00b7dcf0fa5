//! Finds out from peers whether a bank that was joined alone is a shard, and whether this node's copies are complete.
//!
//! The ticket of one shard looks like that of an ordinary bank with a name such as `x@1/2`. Such a bank is ordinary
//! until its members show that it has other shards.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::ApiResult;
use folklore_banks::{OtherShards, undecided_setting, wait};
use folklore_pacing::{Pacer, timing};
use folklore_store::storage::bank::BankInfo;
use futures::future::join_all;
use tokio_util::sync::CancellationToken;

use super::joining::Joining;

const ROUND_INTERVAL: Duration = Duration::from_millis(500);
/// The longest pause of a node that has shards, and of one that has none.
const MAX_PAUSE: Duration = Duration::from_secs(15);
const MAX_IDLE_PAUSE: Duration = Duration::from_secs(3_600);
/// How long a join waits for the first handshake, and how often it looks.
const HANDSHAKE_WAIT: Duration = Duration::from_secs(3);
const HANDSHAKE_POLL: Duration = Duration::from_millis(25);

impl Joining {
    pub async fn watch_shards(self: Arc<Self>, stop: CancellationToken) {
        let mut pacer = Pacer::new(ROUND_INTERVAL);
        let mut pause = MAX_IDLE_PAUSE;
        while stop.run_until_cancelled(pacer.next_round(pause)).await.is_some() {
            // A node without such a name does no further work.
            if self.banks.store.banks().iter().all(|bank| bank.shard().is_none()) {
                continue;
            }
            pause = MAX_PAUSE;
            let joining = self.clone();
            if let Ok(Err(error)) = tokio::task::spawn_blocking(move || joining.review_shards()).await {
                tracing::warn!(%error, "cannot check this node's shards");
            }
        }
    }

    /// Gives the members of a bank that was just joined a moment to show whether it is a shard. Blocks.
    pub(crate) fn await_shard_decision(&self, bank: &BankInfo) -> ApiResult<()> {
        let deadline = Instant::now() + timing::wait(HANDSHAKE_WAIT);
        while !self.decide_if_shard(bank)? && Instant::now() < deadline {
            let peers = wait(self.banks.engine.snapshot())?.peers;
            if !peers.iter().any(|peer| !peer.greeted && (peer.connected || peer.failures == 0)) {
                // No handshake is to come, but one may have just ended.
                return self.decide_if_shard(bank).map(drop);
            }
            std::thread::sleep(HANDSHAKE_POLL);
        }
        Ok(())
    }

    fn review_shards(&self) -> ApiResult<()> {
        let banks = self.banks.all();
        for bank in &banks {
            self.decide_if_shard(bank)?;
        }
        let checks = wait(join_all(banks.iter().map(|bank| self.banks.check_copy(bank))));
        checks.into_iter().try_for_each(|check| check.map(drop))
    }

    /// Opens the other shards of a bank, if its members have them. Returns false while no member has been reached.
    fn decide_if_shard(&self, bank: &BankInfo) -> ApiResult<bool> {
        if bank.shard().is_none() || self.banks.shard(bank).is_some() {
            return Ok(true);
        }
        let setting = undecided_setting(&bank.id);
        let is_undecided = self.banks.store.setting(&setting).is_some_and(|value| !value.is_empty());
        if !is_undecided && bank.owner == self.banks.me {
            return Ok(true);
        }
        match wait(self.banks.engine.other_shards(bank.clone()))? {
            OtherShards::Held => self.open_shards_of(bank)?,
            _ if !is_undecided => {}
            OtherShards::Named => self.open_shards_of(bank)?,
            OtherShards::Absent => self.banks.store.set_setting(&setting, &[])?,
            OtherShards::Unknown => return Ok(false),
        }
        Ok(true)
    }
}

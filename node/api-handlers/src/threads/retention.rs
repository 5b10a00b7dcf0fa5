//! Deletes the threads that have expired, and erases the copies that this node may no longer hold.

use std::{sync::Arc, time::Duration};

use folklore_api::ApiResult;
use folklore_banks::{LogError, Space, ThreadLog, wait};
use folklore_pacing::{Pacer, timing};
use folklore_protocol::{Contact, thread::ThreadKey};
use folklore_store::storage::bank::BankInfo;
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

use super::{Target, Threads};

const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
const IDLE_SWEEP_INTERVAL: Duration = Duration::from_secs(3600);

impl Threads {
    pub async fn maintain(self: Arc<Self>, stop: CancellationToken) {
        let mut pacer = Pacer::new(timing::interval(SWEEP_INTERVAL));
        // Threads expire without any activity.
        let max_sleep = if self.keep().is_some() { Duration::ZERO } else { IDLE_SWEEP_INTERVAL };
        while stop.run_until_cancelled(pacer.next_round(max_sleep)).await.is_some() {
            let threads = self.clone();
            let stop = stop.clone();
            if let Ok(Err(error)) = spawn_blocking(move || threads.sweep(&stop)).await {
                tracing::warn!(%error, "cannot erase the threads that have expired");
            }
        }
        if let Some(store) = self.banks.engine.threads().cloned()
            && let Ok(Err(error)) = spawn_blocking(move || store.save_inventory()).await
        {
            tracing::warn!(%error, "cannot save the threads' inventory");
        }
    }

    fn keep(&self) -> Option<Duration> {
        self.banks.home.config().threads.keep_seconds.map(Duration::from_secs)
    }

    fn sweep(&self, stop: &CancellationToken) -> ApiResult<()> {
        let store = self.store()?;
        let catalogue = &self.banks.catalogue;
        for bank in self.banks.store.banks() {
            let is_holder = !catalogue.has_left(&bank.id)
                && catalogue.query_only(&bank.id).is_none()
                && self.banks.roster(&bank).may_read(&self.banks.me);
            if !is_holder {
                // No tombstone would reach them any more.
                for key in store.copies(bank.id).iter().take_while(|_| !stop.is_cancelled()) {
                    store.lock(key).with(Space::shared(bank.id), ThreadLog::erase)?;
                }
            }
            self.expire(&bank, Space::local(bank.id), stop)?;
            if self.ingest.check_may_write(&bank.id).is_ok() {
                self.expire(&bank, Space::shared(bank.id), stop)?;
            }
        }
        Ok(())
    }

    fn expired(&self, space: Space) -> ApiResult<Vec<ThreadKey>> {
        let Some(keep) = self.keep() else { return Ok(Vec::new()) };
        let keep_ms = u64::try_from(keep.as_millis()).unwrap_or(u64::MAX);
        Ok(self.store()?.written_before(space, self.ingest.now_ms().saturating_sub(keep_ms)))
    }

    fn expire(&self, bank: &BankInfo, space: Space, stop: &CancellationToken) -> ApiResult<()> {
        let mut count = 0;
        for key in self.expired(space)?.into_iter().take_while(|_| !stop.is_cancelled()) {
            // A deletion would also erase the turns that this node has not heard of.
            let target = Target { bank: bank.clone(), key, shares: space.is_shared };
            if space.is_shared && !self.can_ask_members(bank)? {
                break;
            }
            if space.is_shared && !self.refresh_shared(&target)? {
                continue;
            }
            let is_deleted = self.store()?.lock(&target.key).with(space, |log| {
                let is_due = self.is_due(log)?;
                if is_due {
                    self.bury(log)?;
                }
                ApiResult::Ok(is_due)
            })?;
            if is_deleted {
                self.delete_state_log(&target)?;
                count += 1;
            }
        }
        if count > 0 {
            tracing::info!(count, bank = bank.name, "deleted the threads that have expired");
        }
        Ok(())
    }

    /// The file's time guards against an author whose clock is behind.
    fn is_due(&self, log: &ThreadLog) -> Result<bool, LogError> {
        let Some(keep) = self.keep().filter(|_| log.index().has_content()) else { return Ok(false) };
        let idle = Duration::from_millis(self.ingest.now_ms().saturating_sub(log.index().updated_ms()));
        Ok(idle > keep && log.modified()?.elapsed().is_ok_and(|unchanged| unchanged > keep))
    }

    /// Whether every other holder is reachable or has announced a stop, and not all of them have.
    fn can_ask_members(&self, bank: &BankInfo) -> ApiResult<bool> {
        let engine = &self.banks.engine;
        let members = wait(engine.thread_holders(bank.id))?.members;
        if members.is_empty() {
            // A restored home knows its peers, but not yet what they hold.
            let peers = wait(engine.snapshot())?.peers;
            let has_synced = peers.iter().any(|peer| peer.complete_as_of.contains_key(&bank.id));
            return Ok(has_synced || wait(engine.bank_peers(bank.id))?.sharing.is_empty());
        }
        let mut running = members.iter().map(|(_, contact)| *contact).filter(|it| *it != Contact::Stopped).peekable();
        Ok(running.peek().is_some() && running.all(|contact| matches!(contact, Contact::Direct | Contact::Indirect)))
    }

    pub(super) fn is_retention_waiting(&self, bank: &BankInfo) -> ApiResult<bool> {
        Ok(!self.expired(Space::shared(bank.id))?.is_empty() && !self.can_ask_members(bank)?)
    }
}

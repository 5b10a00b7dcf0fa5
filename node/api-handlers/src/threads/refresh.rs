//! Brings one thread up to date before it is read, so that a turn sees the one that another site has just saved.

use std::time::{Duration, Instant};

use folklore_api::ApiResult;
use folklore_banks::{LastEntry, LogError, RunQuestion, Space, await_first_sync, decode_reply, wait};
use folklore_pacing::timing;
use folklore_protocol::Contact;

use super::{Target, Threads, can_share};

/// A survey takes this long only if a member has vanished and its neighbours have not noticed yet.
const SURVEY_TIMEOUT_MS: u64 = 2_000;
/// How long a read waits for the next of the items that it lacks, and for all of them.
const STALL_TIMEOUT: Duration = Duration::from_secs(3);
const TOTAL_TIMEOUT: Duration = Duration::from_secs(8);

impl Threads {
    /// Returns whether every member that has not announced a stop has answered, and this node has what they have.
    pub(super) fn refresh(&self, target: &Target) -> ApiResult<bool> {
        let Target { bank, key, .. } = target;
        let store = self.store()?;
        let local = Space::local(bank.id);
        if !can_share(bank) || store.lock(key).with(local, |log| Ok::<_, LogError>(log.index().has_content()))? {
            return Ok(true);
        }
        self.refresh_shared(target)
    }

    pub(super) fn refresh_shared(&self, target: &Target) -> ApiResult<bool> {
        let Target { bank, key, .. } = target;
        let engine = &self.banks.engine;
        let store = self.store()?;
        if self.banks.catalogue.query_only(&bank.id).is_some() {
            return Ok(false);
        }
        let mut members = wait(engine.thread_holders(bank.id))?.members;
        if !members.iter().any(|(_, contact)| *contact == Contact::Direct) {
            await_first_sync(&self.banks, &bank.id)?;
            members = wait(engine.thread_holders(bank.id))?.members;
        }
        if members.is_empty() {
            return Ok(true);
        }
        let shared = Space::shared(bank.id);
        let digest = store.lock(key).with(shared, |log| Ok::<_, LogError>(log.index().summary().digest))?;
        let question = RunQuestion::Thread { key: key.clone(), digest };
        let replies = wait(engine.survey(bank.id, &question, SURVEY_TIMEOUT_MS))?.replies;
        members.retain(|(id, contact)| *contact != Contact::Stopped && replies.iter().all(|it| it.member != *id));
        let has_all = self.await_entries(target, replies.iter().filter_map(decode_reply).collect())?;
        Ok(has_all && members.is_empty())
    }

    /// Returns whether they have arrived. Replication brings them, over any number of hops.
    fn await_entries(&self, Target { bank, key, .. }: &Target, mut awaited: Vec<LastEntry>) -> ApiResult<bool> {
        let store = self.store()?;
        let space = Space::shared(bank.id);
        let deadline = Instant::now() + timing::wait(TOTAL_TIMEOUT);
        let mut has_asked = false;
        while !awaited.is_empty() {
            let bytes = store.lock(key).with(space, |log| {
                // After damage, a member's last entry does not stand for the earlier ones.
                awaited.retain(|entry| log.loss().is_some() || !entry.is_known_to(log.index()));
                Ok::<_, LogError>(log.listing().bytes)
            })?;
            if awaited.is_empty() {
                break;
            }
            if !std::mem::replace(&mut has_asked, true) {
                self.banks.engine.need_thread(bank.id, key.clone())?;
            }
            let until = deadline.min(Instant::now() + timing::wait(STALL_TIMEOUT));
            if Instant::now() >= deadline || !store.wait_for_change(space, key, bytes, until) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

//! Erases the runs whose ids the fleet returns to a site that was restored from a backup with those runs.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use folklore_api::{ApiResult, TimeMs};
use folklore_banks::{ErasedId, ErasedRuns};
use folklore_event_handlers::Conversations;
use folklore_ingest::SourceId;
use folklore_pacing::{Pacer, timing};
use folklore_sharing::{Due, Erasure, ErasureLog};
use tokio_util::sync::CancellationToken;

use super::restored;
use crate::{Memory, Services, erasure_notice::done_mark};

const ROUND_INTERVAL: Duration = Duration::from_secs(1);
const IDLE_INTERVAL: Duration = Duration::from_secs(600);

impl Memory {
    /// Runs until `stop` is cancelled.
    pub async fn follow_own_erasures(self, conversations: Arc<Conversations>, stop: CancellationToken) {
        let mut pacer = Pacer::new(timing::interval(ROUND_INTERVAL));
        let mut was_failing = false;
        while stop.run_until_cancelled(pacer.next_round(IDLE_INTERVAL)).await.is_some() {
            let conversations = conversations.clone();
            let result = self.blocking(move |services| erase_returned(services, &conversations)).await;
            if !was_failing && let Err(error) = &result {
                tracing::warn!(%error, "cannot yet erase again what this site had erased after its restored backup");
            }
            was_failing = result.is_err();
        }
    }
}

fn erase_returned(services: &Services, conversations: &Conversations) -> ApiResult<()> {
    let Services { banks, ingest, .. } = services;
    for bank in banks.all().iter().filter(|bank| !bank.is_public()) {
        let mut returned = ingest.library().own_erased_runs(&bank.id)?;
        returned.retain(|erased| banks.store.setting(&done_mark(erased).0).is_none());
        let Some(until) = returned.iter().map(|erased| TimeMs(erased.at_ms)).max_by_key(|time| time.0) else {
            continue;
        };
        let due = Due { erasure: to_erasure(conversations, &returned)?, until };
        let log = ErasureLog::of(banks.home.dir());
        let ((), unlogged) = log.record(&due.erasure, || restored::repeat(services, conversations, &due))?;
        unlogged.iter().for_each(|warning| tracing::warn!("{warning}"));
        ingest.write_settings(&bank.id, &returned.iter().map(done_mark).collect())?;
        tracing::info!("erased again what this site had erased after its restored backup");
    }
    Ok(())
}

fn to_erasure(conversations: &Conversations, returned: &[ErasedRuns]) -> ApiResult<Erasure> {
    let mut erasure = Erasure::default();
    // Each conversation, with the time of an erasure.
    let mut named = BTreeSet::new();
    for ErasedRuns { at_ms, ids } in returned {
        for id in ids {
            match id {
                ErasedId::Run(key) => erasure.sources.insert(SourceId::Run(*key)),
                ErasedId::Conversation(hash) => named.insert((SourceId::Conversation(*hash), *at_ms)),
                ErasedId::RunLog(id) => erasure.run_logs.insert(id.clone()),
                ErasedId::Import(stamp_ms) => erasure.imports.insert(*stamp_ms),
            };
        }
    }
    erasure.sources.extend(named.iter().map(|(source, _)| *source));
    for (_, run) in conversations.listing.all(None)? {
        let source = SourceId::conversation(&run.id);
        if named.range((source, run.began.0)..=(source, u64::MAX)).next().is_some() {
            erasure.conversations.insert(run.id);
        } else {
            erasure.sources.remove(&source);
        }
    }
    Ok(erasure)
}

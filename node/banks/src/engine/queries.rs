//! Performs the effects of routed queries, for holders and for query-only members.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Weak},
};

use folklore_protocol::{BankId, EffectId, QueryEffect, QueryEvent, Search, SearchOutcome};
use folklore_stats::Direction;
use folklore_store::catalogue::Catalogue;

use super::{Adviser, Command, Engine, EngineHandle, Stopped, TaskResult, requests::Waiter};
use crate::shard_probe::{Probe, ProbeReply};

impl EngineHandle {
    /// Without an adviser, the catalogue alone answers.
    pub fn set_adviser(&self, adviser: &Arc<dyn Adviser>) {
        *self.adviser.lock() = Some(Arc::downgrade(adviser));
    }

    /// Searches one or two holders of a bank.
    pub async fn search(&self, bank: BankId, search: Search, within_ms: u64) -> Result<SearchOutcome, Stopped> {
        self.request(|reply| Command::Search { bank, search: Box::new(search), within_ms, reply }).await
    }
}

impl Engine {
    pub(super) fn handle_query(&mut self, event: QueryEvent) {
        self.node.handle_query(event, self.clock.now());
        self.execute_effects();
    }

    pub(super) fn adviser(&self) -> Option<Arc<dyn Adviser>> {
        self.adviser.lock().as_ref().and_then(Weak::upgrade)
    }

    pub(super) fn execute_query(&mut self, effect: QueryEffect) {
        match effect {
            QueryEffect::Send { peer, message } => {
                let frame = message.encode();
                let bytes = frame.len();
                match self.network.send(peer.0, frame) {
                    Ok(()) => self.metrics.frame(Direction::Out, message.name(), bytes),
                    Err(_) => self.metrics.dropped(),
                }
            }
            QueryEffect::Search { effect_id, bank, search, deadline } => {
                let (clock, searching) = (self.clock, self.searching.clone());
                let adviser = self.adviser();
                let is_complete = self.is_copy_complete(&bank);
                if let Some(is_complete) = is_complete
                    && let Some(objects) = Probe::of(&search).and_then(|probe| self.objects_to(&bank, &probe))
                {
                    let hits = Some(ProbeReply { is_complete, objects }.to_hits());
                    return self.handle_query(QueryEvent::Found { effect_id, hits });
                }
                let is_stale = is_complete.map_or_else(|| self.is_stale(&bank), |is_complete| !is_complete);
                let serve = move |catalogue: &Catalogue| {
                    if clock.now() > deadline {
                        return None;
                    }
                    let mut found = match adviser {
                        Some(adviser) => adviser.serve_search(&bank, *search),
                        None => catalogue.serve_search(&bank, &search),
                    };
                    found.is_stale = is_stale;
                    found.is_complete = is_complete == Some(true);
                    Some(found)
                };
                let found = move |hits| Some(QueryEvent::Found { effect_id, hits });
                let task = self.catalogue_task(Some(effect_id), serve, found);
                tokio::spawn(async move {
                    let _permit = searching.acquire().await;
                    tokio::task::spawn_blocking(task).await
                });
            }
            QueryEffect::LoadClaims { effect_id, bank, lessons } => {
                let adviser = self.adviser();
                tokio::task::spawn_blocking(self.catalogue_task(
                    Some(effect_id),
                    move |catalogue| match adviser {
                        Some(adviser) => adviser.changed_claims(&bank, &lessons),
                        None => catalogue.changed_claims(&bank, &lessons),
                    },
                    move |changed| Some(QueryEvent::ClaimsLoaded { effect_id, changed }),
                ));
            }
            QueryEffect::ListCached { effect_id, bank } => {
                let list = move |catalogue: &Catalogue| {
                    catalogue
                        .watched_ids(&bank)
                        .inspect_err(|error| tracing::error!(%error, "cannot list lessons"))
                        .ok()
                };
                let event = move |lessons: Option<_>| Some(QueryEvent::Cached { effect_id, lessons: lessons? });
                tokio::task::spawn_blocking(self.catalogue_task(None, list, event));
            }
            QueryEffect::UpdateCached { effect_id, bank, records } => {
                let adviser = self.adviser();
                tokio::task::spawn_blocking(self.catalogue_task(
                    None,
                    move |catalogue| {
                        let is_kept = adviser.is_none_or(|adviser| adviser.keep_context(&bank, &records));
                        catalogue.update_cached(&bank, records) && is_kept
                    },
                    move |stored| stored.then_some(QueryEvent::Updated { effect_id }),
                ));
            }
            QueryEffect::Uncache { bank, lessons } => {
                let uncache = move |catalogue: &Catalogue| catalogue.uncache(&bank, &lessons);
                tokio::task::spawn_blocking(self.catalogue_task(None, uncache, |()| None));
            }
            QueryEffect::Finished { ask, outcome } => {
                if let Some(Waiter::Search(reply)) = self.waiters.remove(&ask) {
                    // The caller may have been cancelled.
                    let _ = reply.send(outcome);
                }
            }
            QueryEffect::AnswerSurvey { effect_id, bank, peer, question } => {
                self.answer_survey(effect_id, bank, peer, question)
            }
            QueryEffect::Surveyed { ask, outcome } => {
                if let Some(Waiter::Survey(reply)) = self.waiters.remove(&ask) {
                    let _ = reply.send(outcome);
                }
            }
            QueryEffect::Thread { effect_id, bank, key, effect } => self.execute_thread(effect_id, bank, key, effect),
            _ => tracing::error!("the engine does not implement an effect of routed queries"),
        }
    }

    /// A blocking task that reports the result of `work` as an event. A panic gives the default result.
    /// `for_peer` is the effect id of a peer's request, which is refused if the database fails meanwhile.
    fn catalogue_task<T: Default>(
        &self,
        for_peer: Option<EffectId>,
        work: impl FnOnce(&Catalogue) -> T + Send + 'static,
        event: impl FnOnce(T) -> Option<QueryEvent> + Send + 'static,
    ) -> Box<dyn FnOnce() + Send> {
        let (store, catalogue, done) = (self.store.clone(), self.catalogue.clone(), self.done.clone());
        Box::new(move || {
            let reads = store.watch_reads();
            let event = event(catch_unwind(AssertUnwindSafe(|| work(&catalogue))).unwrap_or_default());
            let refused = for_peer.filter(|_| reads.check().is_err()).map(TaskResult::ReadFailed);
            if let Some(result) = refused.or(event.map(TaskResult::Query)) {
                // Fails only once the engine has stopped.
                let _ = done.send(result);
            }
        })
    }
}

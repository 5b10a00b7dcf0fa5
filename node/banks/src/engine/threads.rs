//! Connects the replication of threads with their store.

use std::{collections::BTreeMap, sync::Arc};

use folklore_protocol::{
    AuthorId, BankId, Capabilities, Contact, EffectId, QueryEvent,
    thread::{StoreOutcome, ThreadEffect, ThreadEvent, ThreadKey},
};

use super::{Command, Engine, EngineHandle, Stopped, TaskResult, ThreadHolders};
use crate::threads::{LogError, ThreadStore};

impl EngineHandle {
    /// `None` for an engine that was started without a home.
    pub fn threads(&self) -> Option<&Arc<ThreadStore>> {
        self.threads.as_ref()
    }

    pub async fn thread_holders(&self, bank: BankId) -> Result<ThreadHolders, Stopped> {
        self.request(|reply| Command::ThreadHolders(bank, reply)).await
    }

    /// Has a thread fetched before others. Blocks.
    pub fn need_thread(&self, bank: BankId, key: ThreadKey) -> Result<(), Stopped> {
        self.commands.blocking_send(Command::NeedThread(bank, key)).map_err(|_| Stopped)
    }
}

/// Completes when the store has changes to take.
pub(super) async fn changes(store: Option<&ThreadStore>) {
    match store {
        Some(store) => store.has_changes.notified().await,
        None => std::future::pending().await,
    }
}

impl Engine {
    pub(super) fn thread_store(&self) -> Option<Arc<ThreadStore>> {
        self.identity.as_ref().map(|identity| Arc::clone(&identity.threads))
    }

    /// Starts to replicate the threads of a private bank, unless the store is still listing them.
    pub(super) fn open_threads(&mut self, bank: BankId) {
        let is_private = self.store.banks().iter().any(|info| info.id == bank && !info.is_public());
        if is_private && let Some(store) = self.thread_store().filter(|store| store.is_scanned()) {
            let event = ThreadEvent::Opened { threads: store.summaries(bank) };
            self.handle_query(QueryEvent::Thread { bank, event });
        }
    }

    /// The engine takes the changes itself, so that it sees those of local and of remote writes in one order.
    pub(super) fn take_thread_changes(&mut self) {
        let Some(store) = self.thread_store().filter(|store| store.is_scanned()) else { return };
        if !std::mem::replace(&mut self.are_threads_open, true) {
            self.node.banks().collect::<Vec<_>>().into_iter().for_each(|bank| self.open_threads(bank));
        }
        for (bank, threads) in store.take_changes() {
            self.handle_query(QueryEvent::Thread { bank, event: ThreadEvent::Changed { threads } });
        }
    }

    pub(super) fn handle_thread_event(&mut self, bank: BankId, event: ThreadEvent) {
        self.take_thread_changes();
        self.handle_query(QueryEvent::Thread { bank, event });
    }

    pub(super) fn thread_holders(&mut self, bank: &BankId) -> ThreadHolders {
        self.take_thread_changes();
        let status = self.node.thread_status(bank, self.clock.now());
        let known = self.node.members(bank).into_iter().filter(|it| it.capabilities.contains(Capabilities::THREADS));
        let mut members: BTreeMap<AuthorId, Contact> = known.map(|member| (member.id, member.contact)).collect();
        // A new neighbour's presence entry may still be on its way.
        members.extend(status.iter().flat_map(|status| &status.holders).map(|(peer, _)| (*peer, Contact::Direct)));
        ThreadHolders { status, members: members.into_iter().collect() }
    }

    pub(super) fn execute_thread(&self, effect_id: EffectId, bank: BankId, key: ThreadKey, effect: ThreadEffect) {
        let Some(threads) = self.thread_store() else { return };
        let failed = match effect {
            ThreadEffect::Serve { .. } => ThreadEvent::Served { effect_id, reply: None },
            ThreadEffect::Select { .. } => ThreadEvent::Selected { effect_id, missing: None },
            _ => ThreadEvent::Stored { effect_id, outcome: StoreOutcome::Failed },
        };
        self.spawn_task(Some(TaskResult::Thread(bank, failed.clone())), move |_, catalogue| {
            let perform = || -> Result<Option<ThreadEvent>, LogError> {
                Ok(match (effect, catalogue.roster(&bank)) {
                    (ThreadEffect::Serve { request }, _) => {
                        Some(ThreadEvent::Served { effect_id, reply: Some(threads.serve(bank, &key, &request)?) })
                    }
                    (ThreadEffect::Select { ids }, _) => {
                        Some(ThreadEvent::Selected { effect_id, missing: Some(threads.missing(bank, &key, ids)?) })
                    }
                    (ThreadEffect::Store { peer, generation, items }, Some(roster)) => {
                        let outcome = threads.admit((bank, &key), &roster, peer, generation, items)?;
                        Some(ThreadEvent::Stored { effect_id, outcome })
                    }
                    _ => None,
                })
            };
            let event = perform().inspect_err(|error| tracing::warn!(%error, %key, "cannot replicate a thread"));
            vec![TaskResult::Thread(bank, event.ok().flatten().unwrap_or(failed))]
        });
    }
}

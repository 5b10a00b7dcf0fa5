//! Access rules for exchanging runs with peers.

use folklore_protocol::{AuthorId, BankId, Roster};
use folklore_store::{
    catalogue::Catalogue,
    storage::{bank::Store, runs::log::RunError},
};

use super::Engine;

/// False for an unknown bank.
pub(super) fn may_read(catalogue: &Catalogue, bank: &BankId, peer: &AuthorId) -> bool {
    catalogue.roster(bank).is_some_and(|roster| roster.may_read(peer))
}

/// Whether to copy a peer's open runs: the bank is private, the peer is a writer, and this node a reader.
pub(super) fn accepts_copies(
    store: &Store,
    catalogue: &Catalogue,
    me: &AuthorId,
    bank: &BankId,
    peer: &AuthorId,
) -> bool {
    let public = store.banks().iter().any(|info| info.id == *bank && info.is_public());
    let allows = |roster: &Roster| roster.may_write(peer) && roster.may_read(me) && !roster.role(me).left;
    !public && catalogue.roster(bank).as_deref().is_some_and(allows)
}

/// The number of stored steps of a peer's run. A storage error is only logged, since the peer announces the run again.
pub(super) fn stored_steps(have: Option<Result<Option<u32>, RunError>>) -> Option<u32> {
    have?.unwrap_or_else(|error| {
        tracing::warn!(%error, "a run of a peer could not be stored");
        None
    })
}

impl Engine {
    /// Drops the copies of runs that a roster no longer allows.
    pub(super) fn drop_forbidden_copies(&self) {
        let me = self.node.id();
        self.spawn_blocking(None, move |store, catalogue| {
            match store.retain_copies(|bank, peer| accepts_copies(store, catalogue, &me, bank, peer)) {
                Ok(0) => {}
                Ok(gone) => {
                    tracing::info!(gone, "dropped run copies that the bank's policy no longer allows")
                }
                Err(error) => tracing::warn!(%error, "cannot drop run copies that the policy forbids"),
            }
            Vec::new()
        });
    }
}

//! Access rules for exchanging runs with peers.

use folklore_protocol::{AuthorId, BankId, Event, Policy};
use folklore_store::{bank::Store, catalogue::Catalogue, runs::log::RunError};

use super::Engine;

/// Evaluates `rule` on a bank's policy and owner. False for an unknown bank.
pub(super) fn policy_allows(
    store: &Store,
    catalogue: &Catalogue,
    bank: &BankId,
    rule: impl FnOnce(&Policy, &AuthorId) -> bool,
) -> bool {
    let owner = store.banks().into_iter().find(|info| info.id == *bank).map(|info| info.owner);
    owner.is_some_and(|owner| rule(&catalogue.policy(bank), &owner))
}

/// Whether to copy a peer's open runs: the bank is private, the peer is an unrevoked writer, and this node a reader.
pub(super) fn accepts_copies(
    store: &Store,
    catalogue: &Catalogue,
    me: &AuthorId,
    bank: &BankId,
    peer: &AuthorId,
) -> bool {
    let public = store.banks().iter().any(|info| info.id == *bank && info.is_public());
    let revoked = catalogue.revoked_after(bank, peer).is_some();
    let rule = |policy: &Policy, owner: &AuthorId| policy.may_write(owner, peer) && policy.may_read(owner, me);
    !public && !revoked && policy_allows(store, catalogue, bank, rule)
}

/// The number of stored steps of a peer's run. A storage error is only logged, since the peer announces the run again.
pub(super) fn stored_steps(have: Option<Result<Option<u32>, RunError>>) -> Option<u32> {
    have?.unwrap_or_else(|error| {
        tracing::warn!(%error, "a run of a peer could not be stored");
        None
    })
}

impl Engine {
    /// Passes each bank's current readers to the state machine, and drops run copies that are no longer allowed.
    pub(super) fn apply_policies(&mut self) {
        for info in self.store.banks() {
            let readers = self.catalogue.policy(&info.id).readers_with(&info.owner);
            self.handle(Event::RunReaders { bank: info.id, readers });
        }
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

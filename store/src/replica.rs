//! The commit path shared by local and remote writes: make records durable, then index them.

use folklore_protocol::{BankId, Lesson, Record};

use crate::{
    bank::{Batch, ClaimOutcome, Store, Written},
    catalogue::Catalogue,
};

/// A store together with the catalogue that indexes it. Writing through it keeps the two consistent.
#[derive(Clone, Copy)]
pub struct Replica<'a> {
    store: &'a Store,
    catalogue: &'a Catalogue,
}

/// A write that is durable and visible to recall.
#[derive(Debug)]
#[non_exhaustive]
pub struct Commit<T> {
    /// The result for each submitted item.
    pub outcome: T,
    /// The indexed records with their lesson bodies.
    pub records: Vec<(Record, Option<Lesson>)>,
    /// Whether the bank's policy or revocations may have changed.
    pub policy_changed: bool,
}

impl<'a> Replica<'a> {
    /// `catalogue` must have been opened on `store`.
    pub fn new(store: &'a Store, catalogue: &'a Catalogue) -> Self {
        Self { store, catalogue }
    }

    /// Commits this node's own claims. `write` signs and stores the batch, for example with [`Store::write`].
    ///
    /// # Errors
    /// Those of `write`; nothing is indexed then.
    pub fn commit_local<E>(
        self,
        bank: &BankId,
        batch: Batch,
        write: impl FnOnce(&Store, Batch) -> Result<Written, E>,
    ) -> Result<Commit<Written>, E> {
        let bodies: Vec<Option<Lesson>> = batch.claims.iter().map(|(_, body)| body.clone()).collect();
        let written = write(self.store, batch)?;
        let (mut records, mut orphans) = (Vec::new(), Vec::new());
        for (outcome, body) in written.claims.iter().zip(bodies) {
            match (outcome, body) {
                (ClaimOutcome::Written(record), body) => records.push((record.clone(), body)),
                // A repeated claim restores a body that was forgotten or lost.
                (ClaimOutcome::Known(id), Some(body)) if !self.catalogue.holds(&body.id()) => {
                    match self.store.record(id) {
                        Ok(Some(record)) => records.push((record, Some(body))),
                        Ok(None) | Err(_) => orphans.push(body),
                    }
                }
                (ClaimOutcome::Known(_), _) => {}
            }
        }
        Ok(self.index(bank, written, records, orphans))
    }

    /// Indexes durable records, and `orphans`: bodies whose record is unreadable.
    fn index<T>(
        self,
        bank: &BankId,
        outcome: T,
        records: Vec<(Record, Option<Lesson>)>,
        orphans: Vec<Lesson>,
    ) -> Commit<T> {
        let (claims, bodies): (Vec<Record>, Vec<Option<Lesson>>) = records.iter().cloned().unzip();
        let bodies: Vec<Lesson> = bodies.into_iter().flatten().chain(orphans).collect();
        let policy_changed = self.catalogue.learn(bank, &claims, &bodies);
        Commit { outcome, records, policy_changed }
    }
}

//! Retracts the lessons that depended on a run's outcome when the run gets a different label.

use std::collections::{BTreeMap, BTreeSet};

use folklore_banks::archive;
use folklore_protocol::{BankId, Claim, LessonId, Outcome, RunDigest};
use folklore_recall::{RETRACTED_CONTRAST, RETRACTED_SINGLE, UNDONE, is_retraction};
use folklore_store::learn;

use super::{commit::Ingest, error::Result, extract::is_label_free};
use crate::SourceId;

/// A change of a run's outcome.
#[derive(Debug)]
pub(crate) struct Relabel {
    /// The digest that evidence cites, not the storage key.
    pub run: RunDigest,
    /// The task's storage key.
    pub task: String,
    pub old: Outcome,
    pub new: Outcome,
}

/// Finds the lessons that changes of labels invalidate.
pub(crate) struct Retractions<'a> {
    ingest: &'a Ingest,
    bank: BankId,
    is_dry_run: bool,
    /// The lessons that a returned claim withdraws.
    retracted: BTreeSet<LessonId>,
    /// Cache of each task's run digests.
    tasks: BTreeMap<String, Vec<RunDigest>>,
}

impl<'a> Retractions<'a> {
    pub fn new(ingest: &'a Ingest, bank: BankId, is_dry_run: bool) -> Self {
        Self { ingest, bank, is_dry_run, retracted: BTreeSet::new(), tasks: BTreeMap::new() }
    }

    /// Takes back the run's support for the lessons that assumed its old label. Returns the claims that withdraw those
    /// without other support.
    pub fn retract(&mut self, change: &Relabel) -> Result<Vec<Claim>> {
        let ingest = self.ingest;
        let sources = ingest.sources();
        let ids = [SourceId::Run(archive::run_in_bank(&self.bank, &change.run))];
        let mut claims = Vec::new();
        for (lesson_id, prefix) in self.invalidated(change)? {
            let is_fix = ingest.store.lesson(&lesson_id)?.is_some_and(|lesson| is_label_free(&lesson));
            if is_fix || self.retracted.contains(&lesson_id) {
                continue;
            }
            let stays = sources.outlasts_writer(&self.bank, &lesson_id, &ids)?;
            if !self.is_dry_run {
                if stays {
                    sources.ensure_writer(&self.bank, &lesson_id, &ids)?;
                }
                sources.take_back(&self.bank, &lesson_id, &ids)?;
            }
            if !stays {
                self.retracted.insert(lesson_id);
                let reason = format!("{prefix}{}; by its label it was a {}.", change.old, change.new);
                claims.push(Claim::Withdrawn { lesson_id, reason });
            }
        }
        Ok(claims)
    }

    /// The lessons that assumed the old label, each with the start of the reason for its withdrawal.
    fn invalidated(&mut self, change: &Relabel) -> Result<Vec<(LessonId, &'static str)>> {
        let store = &self.ingest.store;
        let provenance = self.ingest.provenance(self.bank);
        let single = provenance.live(&change.run, &change.run)?.into_iter();
        let mut invalid: Vec<_> = single
            .filter(|(_, assumed)| *assumed != change.new)
            .map(|(lesson, _)| (lesson, RETRACTED_SINGLE))
            .collect();
        let runs = self.tasks.entry(change.task.clone()).or_insert_with(|| {
            let keys = store.run_digests_of_task(&change.task);
            keys.iter().filter_map(|key| Some(archive::load(store, key).ok()?.0.digest())).collect()
        });
        for other in runs.iter().filter(|other| **other != change.run) {
            let contrasts = provenance.live(&change.run, &learn::digest_together(&[change.run, *other]))?;
            invalid.extend(contrasts.into_iter().map(|(lesson, _)| (lesson, RETRACTED_CONTRAST)));
        }
        Ok(invalid)
    }
}

/// Whether this node's latest claim on a lesson is a retraction. A forgotten lesson never counts as retracted.
pub(crate) fn was_retracted(ingest: &Ingest, bank: &BankId, lesson: &LessonId) -> bool {
    if ingest.catalogue.teaches(bank, lesson) || ingest.store.is_forgotten(lesson) {
        return false;
    }
    let records = ingest.catalogue.claims(bank, lesson).unwrap_or_default();
    let own = records.iter().filter(|record| {
        record.author() == ingest.author() && matches!(record.claim(), Claim::Taught { .. } | Claim::Withdrawn { .. })
    });
    let latest = own.max_by_key(|record| record.seq()).map(|record| record.claim());
    matches!(latest, Some(Claim::Withdrawn { reason, .. }) if is_retraction(reason))
}

/// Whether a lesson is withdrawn only because imports were undone, here or by other members.
pub(crate) fn was_undone(ingest: &Ingest, bank: &BankId, lesson: &LessonId) -> bool {
    let records = ingest.catalogue.claims(bank, lesson).unwrap_or_default();
    let mut reasons = records.iter().filter_map(|record| match record.claim() {
        Claim::Withdrawn { reason, .. } => Some(reason),
        _ => None,
    });
    reasons.next().is_some_and(|first| first == UNDONE) && reasons.all(|reason| reason == UNDONE)
}

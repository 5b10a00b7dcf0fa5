//! Retracts the lessons that depended on a run's outcome when the run gets a different label.

use std::collections::BTreeMap;

use folklore_protocol::{BankId, Claim, LessonId, Outcome, RunDigest};
use folklore_store::{bank::Store, error::ReadError, learn};

use super::{extract::is_label_free, writer::Ingest};
use crate::banks::archive;

// These prefixes are stored in signed records and distinguish a retraction from a person's withdrawal. Never edit them.
const RETRACTED_SINGLE: &str = "Its run was held to be a ";
const RETRACTED_CONTRAST: &str = "One of its runs was held to be a ";
pub(crate) const CORRECTED: &str = "Its run was corrected later.";
pub(crate) const UNDONE: &str = "Its import was undone.";
pub(crate) const OUTDATED: &str = "The note that it was imported from no longer says so.";

/// A change of a run's outcome.
#[derive(Debug)]
pub(super) struct Relabel {
    /// The digest that evidence cites, not the storage key.
    pub run: RunDigest,
    /// The task's storage key.
    pub task: String,
    pub old: Outcome,
    pub new: Outcome,
}

/// This node's lessons, indexed by the runs that their evidence cites.
#[derive(Debug, Default)]
pub(super) struct Provenance {
    /// Live lessons and the outcome they assumed, by the digest of a run or of a contrasted pair.
    live: BTreeMap<RunDigest, Vec<(LessonId, Outcome)>>,
    pub retracted: Vec<(LessonId, RunDigest)>,
    /// Cache of each task's run digests.
    tasks: BTreeMap<String, Vec<RunDigest>>,
}

impl Provenance {
    /// Scans all records of a bank.
    pub fn load(ingest: &Ingest, bank: &BankId) -> Result<Self, ReadError> {
        let me = ingest.author();
        // Both keep this node's latest claim: its sequence number with the assumed outcome, or with whether it retracts.
        let mut taught = BTreeMap::new();
        let mut withdrawn = BTreeMap::new();
        ingest.store.for_each_record(bank, |record| match record.claim() {
            _ if record.author() != me => {}
            Claim::Taught { lesson_id, evidence } => {
                if let Some(run) = evidence.run_digest {
                    let last = taught.entry((run, *lesson_id)).or_insert((record.seq(), evidence.outcome));
                    *last = (*last).max((record.seq(), evidence.outcome));
                }
            }
            Claim::Withdrawn { lesson_id, reason } => {
                let last = withdrawn.entry(*lesson_id).or_default();
                *last = (record.seq(), is_retraction(reason)).max(*last);
            }
            _ => {}
        })?;
        let mut index = Self::default();
        for ((run, lesson), (seq, outcome)) in taught {
            let live = index.live.entry(run).or_default();
            match withdrawn.get(&lesson) {
                Some((later, true)) if *later > seq => index.retracted.push((lesson, run)),
                // A person withdrew it.
                Some((later, false)) if *later > seq => {}
                _ => live.push((lesson, outcome)),
            }
        }
        Ok(index)
    }

    /// Whether this node has taught a lesson from the run, even one that is withdrawn now.
    pub fn cites(&self, run: &RunDigest) -> bool {
        self.live.contains_key(run)
    }

    /// Marks the lessons that `change` invalidates as retracted, and returns the claims that withdraw them.
    pub fn retract(&mut self, store: &Store, change: &Relabel) -> Vec<Claim> {
        if self.live.is_empty() {
            return Vec::new();
        }
        let single = self.live.remove(&change.run).into_iter().flatten().filter(|(_, assumed)| *assumed != change.new);
        let mut invalid: Vec<_> = single.map(|(lesson, _)| (lesson, RETRACTED_SINGLE)).collect();
        let runs = self.tasks.entry(change.task.clone()).or_insert_with(|| {
            let keys = store.run_digests_of_task(&change.task);
            keys.iter().filter_map(|key| Some(archive::load(store, key).ok()?.0.digest())).collect()
        });
        for other in runs.iter().filter(|other| **other != change.run) {
            let contrasts = self.live.remove(&learn::digest_together(&[change.run, *other])).into_iter().flatten();
            invalid.extend(contrasts.map(|(lesson, _)| (lesson, RETRACTED_CONTRAST)));
        }
        invalid.retain(|(id, _)| !matches!(store.lesson(id), Ok(Some(lesson)) if is_label_free(&lesson)));
        self.retracted.extend(invalid.iter().map(|(lesson, _)| (*lesson, change.run)));
        let reason = |prefix: &str| format!("{prefix}{}; by its label it was a {}.", change.old, change.new);
        invalid.into_iter().map(|(lesson_id, prefix)| Claim::Withdrawn { lesson_id, reason: reason(prefix) }).collect()
    }
}

/// Whether this node's latest claim on a lesson is a retraction. A forgotten lesson never counts as retracted.
pub(super) fn was_retracted(ingest: &Ingest, bank: &BankId, lesson: &LessonId) -> bool {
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

fn is_retraction(reason: &str) -> bool {
    [RETRACTED_SINGLE, RETRACTED_CONTRAST, CORRECTED, UNDONE, OUTDATED].iter().any(|prefix| reason.starts_with(prefix))
}

/// Whether a lesson is withdrawn only because imports were undone, here or by other members.
pub(super) fn was_undone(ingest: &Ingest, bank: &BankId, lesson: &LessonId) -> bool {
    let records = ingest.catalogue.claims(bank, lesson).unwrap_or_default();
    let mut reasons = records.iter().filter_map(|record| match record.claim() {
        Claim::Withdrawn { reason, .. } => Some(reason),
        _ => None,
    });
    reasons.next().is_some_and(|first| first == UNDONE) && reasons.all(|reason| reason == UNDONE)
}

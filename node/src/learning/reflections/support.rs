//! Finds the lessons that a corrected run wrote or confirmed, and takes back that run's support for them.

use std::collections::BTreeMap;

use folklore_protocol::{Claim, LessonId};

use super::{
    Conversation, Reflections,
    ledger::{self, Ledger},
};
use crate::{
    api::Answer,
    banks::archive::run_in_bank,
    learning::{
        induction::reflection::{Digest, Operation, Source},
        ingest::{CORRECTED, Relation, SourceId, is_label_free},
    },
};

/// The run or conversation that a digest is of, and then its other stored runs or the attempts that it is compared with.
pub(super) fn source_ids(source: &Source) -> Vec<SourceId> {
    let main = main_id(source);
    let runs = source.correction.iter().flat_map(|correction| correction.runs.iter().rev());
    let others = runs.map(|run| SourceId::Run(run_in_bank(&source.bank, run))).filter(|id| *id != main);
    std::iter::once(main).chain(others).chain(source.other_attempts.iter().map(|other| other.id)).collect()
}

pub(super) fn main_id(source: &Source) -> SourceId {
    source.run.map_or_else(|| SourceId::conversation(&source.conversation), SourceId::Run)
}

/// Notes a conversation that is about to be read for the first time. Call it before its steps count as covered.
pub(super) fn note_reading(ledger: &mut Ledger<'_>, conversation: &Conversation) {
    let source = &conversation.digest.source;
    let is_covered = ledger.get(&ledger::covered(&source.bank, &conversation.identity)) != 0;
    let is_followed = source.run.is_some() && ledger.get(&ledger::followed(&source.bank, &source.session)) != 0;
    if !is_covered && !is_followed {
        ledger.set(&ledger::linked(&main_id(source)), 1);
    }
}

impl Reflections {
    /// Lists in a corrected digest the current lessons that its run wrote or confirmed.
    pub(super) fn with_earlier_lessons(&self, mut digest: Digest) -> Answer<Digest> {
        let lessons = self.lessons_of_corrected(&digest)?;
        let ids = source_ids(&digest.source);
        let Source { bank, correction: Some(correction), .. } = &mut digest.source else { return Ok(digest) };
        let catalogue = self.ingest.catalogue();
        let sources = self.ingest.sources();
        for (id, relation) in lessons {
            // The fix of an error holds whatever the right answer was.
            if !catalogue.teaches(&self.ingest.shard_of(bank, &id), &id)
                || catalogue.lesson(&id)?.is_none_or(|lesson| is_label_free(&lesson))
            {
                continue;
            }
            if relation == Relation::Wrote {
                sources.ensure_writer(bank, &id, &ids)?;
            }
            if sources.has_other_support(bank, &id, &ids)? {
                correction.shared_lessons.push(id);
            } else {
                correction.earlier_lessons.push(id);
            }
        }
        Ok(digest)
    }

    fn lessons_of_corrected(&self, Digest { source, transcript }: &Digest) -> Answer<BTreeMap<LessonId, Relation>> {
        let mut lessons = BTreeMap::new();
        let Some(correction) = &source.correction else { return Ok(lessons) };
        for id in source_ids(source) {
            let linked = self.ingest.sources().lessons_of(&id).into_iter().filter(|it| it.bank == source.bank);
            lessons.extend(linked.map(|it| (it.lesson, it.relation)));
        }
        let provenance = self.ingest.provenance(source.bank);
        for run in &correction.runs {
            lessons.extend(provenance.lessons_of_stored(run)?.into_iter().map(|id| (id, Relation::Wrote)));
        }
        // An earlier release made no links, and hooks may have had the same session read under another id.
        let ledger = Ledger::new(self.ingest.store());
        if ledger.get(&ledger::linked(&main_id(source))) == 0 {
            for id in provenance.uncited()? {
                if ledger.get(&ledger::written(&source.bank, &source.session, &transcript.task, &id)) != 0 {
                    lessons.insert(id, Relation::Wrote);
                }
            }
        }
        Ok(lessons)
    }

    /// Takes back the corrected run's support for each lesson that the model has neither confirmed nor replaced, and
    /// retracts those that have no other.
    pub(super) fn take_back_support(&self, source: &Source, operations: &[Operation]) -> Answer<()> {
        let ids = source_ids(source);
        let sources = self.ingest.sources();
        let mut retractions = Vec::new();
        for id in source.earlier_lessons().iter().chain(source.shared_lessons()) {
            let is_kept = operations.iter().any(|operation| operation.subject() == Some(*id));
            if is_kept || !self.ingest.catalogue().teaches(&self.ingest.shard_of(&source.bank, id), id) {
                continue;
            }
            sources.take_back(&source.bank, id, &ids)?;
            // A lesson may have gained support while the model was answering.
            if source.earlier_lessons().contains(id) && !sources.has_other_support(&source.bank, id, &ids)? {
                retractions.push(Claim::Withdrawn { lesson_id: *id, reason: CORRECTED.into() });
            }
        }
        Ok(self.ingest.claim(&source.bank, retractions)?)
    }
}

//! Finds the lessons that a corrected run wrote or confirmed, and takes back that run's support for them.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::ApiResult;
use folklore_ingest::{Ingest, Relation, is_label_free};
use folklore_protocol::{BankId, LessonId};
use folklore_recall::CORRECTED;
use folklore_run_log::{CaseGrade, CaseSource};

use super::{
    case::CapturedRun,
    input::JobInput,
    ledger::{self, Ledger},
    reflection::Operation,
};

/// Notes a conversation that is about to be read for the first time. Call it before its steps count as covered.
pub(crate) fn note_reading(ledger: &mut Ledger<'_>, conversation: &CapturedRun) {
    let source = &conversation.input.source;
    let is_covered = ledger.get(&ledger::covered(&source.bank, &conversation.identity)) != 0;
    let is_followed = source.run.is_some() && ledger.get(&ledger::followed(&source.bank, &source.session)) != 0;
    if !is_covered && !is_followed {
        ledger.set(&ledger::linked(&source.id()), 1);
    }
}

/// Whether a grade's correction puts the lessons of its run in doubt.
///
/// A track's lessons come from many runs, and one mistake says little against them. There the writer mends what is to
/// blame, and only an amendment takes anything back: what the earlier correction has taught.
pub(crate) fn may_take_back(source: &CaseSource, grade: &CaseGrade) -> bool {
    grade.correction.as_ref().is_some_and(|correction| source.track.is_none() || correction.is_amendment())
}

/// Lists in a corrected input the current lessons that its run wrote or confirmed.
pub(crate) fn with_earlier_lessons(ingest: &Ingest, mut input: JobInput) -> ApiResult<JobInput> {
    let lessons = lessons_of_corrected(ingest, &input)?;
    let ids = input.ids();
    let bank = &input.source.bank;
    let catalogue = ingest.catalogue();
    let sources = ingest.sources();
    for (id, relation) in lessons {
        // The fix of an error holds whatever the right answer was.
        if !catalogue.teaches(&ingest.shard_of(bank, &id), &id)
            || catalogue.lesson(&id)?.is_none_or(|lesson| is_label_free(&lesson))
        {
            continue;
        }
        if relation == Relation::Wrote {
            sources.ensure_writer(bank, &id, &ids)?;
        }
        if sources.has_other_support(bank, &id, &ids)? {
            input.job.shared_lessons.push(id);
        } else {
            input.job.earlier_lessons.push(id);
        }
    }
    Ok(input)
}

fn lessons_of_corrected(ingest: &Ingest, input: &JobInput) -> ApiResult<BTreeMap<LessonId, Relation>> {
    let JobInput { source, grade, transcript, .. } = input;
    let mut lessons = BTreeMap::new();
    let Some(correction) = &grade.correction else { return Ok(lessons) };
    if !may_take_back(source, grade) {
        return Ok(lessons);
    }
    for id in input.ids() {
        let linked = ingest.sources().lessons_of(&id).into_iter().filter(|it| it.bank == source.bank);
        lessons.extend(linked.map(|it| (it.lesson, it.relation)));
    }
    let provenance = ingest.provenance(source.bank);
    for run in &correction.runs {
        lessons.extend(provenance.lessons_of_stored(run)?.into_iter().map(|id| (id, Relation::Wrote)));
    }
    // An earlier release made no links, and hooks may have had the same session read under another id.
    let ledger = Ledger::new(ingest.store());
    if ledger.get(&ledger::linked(&source.id())) == 0 {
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
pub(crate) fn take_back_support(ingest: &Ingest, input: &JobInput, operations: &[Operation]) -> ApiResult<()> {
    let source = &input.source;
    let ids = input.ids();
    let sources = ingest.sources();
    let mut retractions = Vec::new();
    for id in input.job.earlier_lessons.iter().chain(&input.job.shared_lessons) {
        let is_kept = operations.iter().any(|operation| operation.subjects().contains(id));
        if is_kept || !ingest.catalogue().teaches(&ingest.shard_of(&source.bank, id), id) {
            continue;
        }
        sources.take_back(&source.bank, id, &ids)?;
        // A lesson may have gained support while the model was answering.
        if input.job.earlier_lessons.contains(id) && !sources.has_other_support(&source.bank, id, &ids)? {
            retractions.push(*id);
        }
    }
    ingest.revisions().retract(&source.bank, &retractions, CORRECTED)
}

/// Takes back a run's support for its lessons, and withdraws those that have no other.
pub(crate) fn retract_lessons_of(ingest: &Ingest, input: &JobInput) -> ApiResult<()> {
    let bank = &input.source.bank;
    let ids = input.ids();
    let sources = ingest.sources();
    let catalogue = ingest.catalogue();
    ingest.waiting().erase(&ids)?;
    for linked in ids.iter().flat_map(|id| sources.lessons_of(id)).filter(|linked| linked.bank == *bank) {
        let lesson_id = linked.lesson;
        if !catalogue.teaches(&ingest.shard_of(bank, &lesson_id), &lesson_id)
            || catalogue.lesson(&lesson_id)?.is_none_or(|lesson| is_label_free(&lesson))
        {
            continue;
        }
        sources.take_back(bank, &lesson_id, &ids)?;
        if !sources.has_other_support(bank, &lesson_id, &ids)? {
            ingest.revisions().retract(bank, &[lesson_id], CORRECTED)?;
        }
    }
    Ok(())
}

/// Whether a run still supports a lesson besides the versions that a person has ended. `supported` has all lessons
/// that it supports, the oldest first. One of the `kept` versions counts unless it has ended, whatever its state.
///
/// Relearning leaves two kinds of lesson in `supported` that do not count. One is an erased version that no current
/// lesson descends from. The other was relearned from an ended version, and so is only a copy of it.
pub(crate) fn has_other_use(
    ingest: &Ingest,
    bank: &BankId,
    supported: &[LessonId],
    is_ended: impl Fn(&LessonId) -> bool,
    kept: &BTreeSet<LessonId>,
) -> bool {
    let catalogue = ingest.catalogue();
    let ledger = Ledger::new(ingest.store());
    let with_later = |id: &LessonId| catalogue.later_versions(&ingest.shard_of(bank, id), id).into_iter().chain([*id]);
    let was_relearned = |id: &LessonId| with_later(id).any(|it| ledger.get(&ledger::relearned(&it)) != 0);
    let is_in_use = |id: &LessonId| with_later(id).any(|it| catalogue.teaches(&ingest.shard_of(bank, &it), &it));
    let others = match supported.iter().rposition(&is_ended) {
        Some(last) if was_relearned(&supported[last]) => &supported[..last],
        _ => supported,
    };
    supported.iter().any(|id| !is_ended(id) && kept.contains(id))
        || others.iter().any(|id| !is_ended(id) && (is_in_use(id) || !was_relearned(id)))
}

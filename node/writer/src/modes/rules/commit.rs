//! What a rule has beyond any other lesson: its tags, its support, and its links to many runs.

use folklore_api::ApiResult;
use folklore_fixes::tags::{CORRECTED_TAG, DISAGREEMENT_TAG, MERGED_TAG, REVISED_IN_DISPUTE_TAG};
use folklore_ingest::{ProjectLesson, Replaced, Role, SourceId, WaitingLesson};
use folklore_protocol::{BankId, Evidence, LessonId, MAX_INJECTED, MAX_TAGS};
use folklore_recall::{PLAYBOOK_TRACK, recovered_tag, relearned_tag, restored_from, reversals_tag};
use folklore_run_log::{CaseSource, Inquiry};
use folklore_scope::Place;
use folklore_store::lesson_class::LessonMark;

use super::{Rules, support};
use crate::{
    commit::{Background, Commits, Committer},
    input::JobInput,
    job_context::ShownRun,
    known::KnownLessons,
    ledger::{self, Ledger},
    reflection::{Answered, Note, Operation},
};

/// The replaced rules that a new one has tags for. The others get only a claim.
const MAX_TAGGED: usize = 3;
/// The tags that a rule gets when it is taught: its project, its role, its phrases and its agent.
const LATER_TAGS: usize = 5;

impl Commits for Rules {
    fn earlier_versions<'a>(&self, replaced: &'a [LessonId]) -> &'a [LessonId] {
        replaced
    }

    fn background<'a>(&self, input: &'a JobInput) -> Background<'a> {
        let reasons = input.job.others.iter().map(|run| run.grade.reason.as_str()).chain(input.shown_reason());
        let reasons = reasons.filter(|reason| !reason.is_empty()).collect();
        Background { system_prompt: Some(&input.source.instructions), reasons }
    }

    fn is_about_own_task(&self, input: &JobInput) -> bool {
        input.job.others.is_empty() && input.grade.graded_ms != 0
    }

    /// A waiting rule lists every run of its prompt, and begins with the one that it was written for.
    fn runs_behind<'a>(&self, waiting: &'a WaitingLesson) -> &'a [SourceId] {
        waiting.sources.get(..1).unwrap_or_default()
    }

    fn may_extend(&self, known: &KnownLessons, bank: &BankId, id: &LessonId) -> bool {
        known.is_writers_lesson(bank, id)
    }

    fn is_outdated(&self, known: &KnownLessons, Answered { shown, operations, .. }: &Answered) -> bool {
        let changes = operations.iter().filter(|it| match it {
            Operation::Write(note) => !note.disagrees,
            other => matches!(other, Operation::Retire(_)),
        });
        let mut read = shown.known.iter().map(|it| it.id).chain(shown.removed.iter().map(|it| it.id));
        changes.flat_map(Operation::subjects).any(|id| !known.is_open_to_change(&shown.input.source.bank, id))
            || read.any(|id| known.ingest.store().is_forgotten(&id))
    }

    fn repeats_removed(&self, known: &KnownLessons, source: &CaseSource, note: &Note) -> bool {
        known.repeats_removed(source, &note.text)
    }

    fn complete(&self, committer: &Committer, lesson: &mut ProjectLesson, answer: &Answered, note: &Note) {
        if !note.personal {
            make_rule(committer, lesson, answer, note);
        }
    }

    fn note_waiting(&self, committer: &Committer, waiting: &WaitingLesson) -> ApiResult<()> {
        Ok(committer.ingest.waiting().remove_all(|old| is_earlier_draft(old, waiting))?)
    }

    fn link(&self, committer: &Committer, input: &JobInput, note: &Note, id: &LessonId) -> ApiResult<()> {
        link_rule(committer, input, note, id)?;
        drop_earlier_drafts(committer, input, note, id)
    }

    fn conclude(&self, committer: &Committer, answer: &Answered) -> ApiResult<()> {
        if answer.shown.input.source.is_merge() { note_kept_apart(committer, answer) } else { Ok(()) }
    }
}

fn make_rule(committer: &Committer, lesson: &mut ProjectLesson, answer: &Answered, note: &Note) {
    let library = committer.ingest.library();
    lesson.stated.role = Some(Role::of(&lesson.fields.tags).unwrap_or(Role::Fact));
    LessonMark::Rule.mark(&mut lesson.fields);
    let mut replaced = answer.shown.known.iter().filter(|known| note.replaces.contains(&known.id));
    if note.track.or_else(|| replaced.find_map(|known| known.track)) == Some(PLAYBOOK_TRACK) {
        LessonMark::PlaybookPart.mark(&mut lesson.fields);
    }
    if note.is_check {
        LessonMark::Check.mark(&mut lesson.fields);
    }
    let tags = &mut lesson.fields.tags;
    // The site of a held version verifies the rewrite, as after any merge.
    let is_others = |held: &Replaced| {
        library
            .current(&held.bank, &held.id)
            .is_some_and(|it| !it.standing.authors.contains(&committer.ingest.author()))
    };
    let outdated = committer.teacher.outdated_held_versions(&lesson.bank, &note.replaces);
    if note.replaces.len() > 1 || outdated.iter().any(is_others) {
        tags.push(MERGED_TAG.into());
    }
    // A merge of all versions ends their dispute.
    let stays_disputed = |old: &LessonId| {
        let rivals = committer.ingest.catalogue().rivals(&committer.ingest.shard_of(&lesson.bank, old), old);
        library.is_in_disagreement(&lesson.bank, old) && rivals.iter().any(|it| !note.replaces.contains(it))
    };
    if note.disagrees {
        tags.push(DISAGREEMENT_TAG.into());
    } else if note.replaces.iter().any(stays_disputed) {
        tags.extend([DISAGREEMENT_TAG.into(), REVISED_IN_DISPUTE_TAG.into()]);
    } else if note.reversals > 0 {
        tags.push(reversals_tag(note.reversals));
    }
    // The ledger knows of a loss only once this site has queued its relearning.
    let erased_ms = committer.known.lineage.read_all(library).map(|versions| versions.last_loss_ms());
    let erased_ms = erased_ms.inspect_err(|error| tracing::warn!(%error, "cannot read the erasures")).unwrap_or(0);
    match Ledger::new(committer.ingest.store()).get(&ledger::last_loss()).max(erased_ms) {
        0 => {}
        at_ms if answer.shown.input.source.relearning().is_some() => tags.push(recovered_tag(at_ms)),
        at_ms => tags.push(relearned_tag(at_ms)),
    }
    // A part for tools or a host needs the tags for its place.
    let mut replaced = answer.shown.known.iter().filter(|known| note.replaces.contains(&known.id));
    let is_placed =
        note.place.iter().any(|place| *place != Place::Agent) || replaced.any(|it| it.place != Place::Agent);
    let tagged = if is_placed { 1 } else { MAX_TAGGED };
    lesson.untagged = lesson.supersedes.split_off(lesson.supersedes.len().min(tagged));
    let has_room = !is_placed && lesson.fields.tags.len() + lesson.supersedes.len() + LATER_TAGS < MAX_TAGS;
    if has_room && follows_correction(&answer.shown.input, note) {
        lesson.fields.tags.push(CORRECTED_TAG.into());
    }
    lesson.evidence.attempts = support::count(committer, answer, note);
    lesson.evidence.injected = kept_apart(answer).take(MAX_INJECTED).collect();
}

/// Links a rule to every run that its writer has read, because its words may come from any of them.
fn link_rule(committer: &Committer, input: &JobInput, note: &Note, rule: &LessonId) -> ApiResult<()> {
    let source = &input.source;
    let mut supporters = Vec::new();
    let mut others = Vec::new();
    for (run, ids) in committer.ids_of_runs(input) {
        if note.rests_on(source, &run) { supporters.push(ids) } else { others.push(ids) }
    }
    committer.ingest.sources().link_rule(&source.bank, rule, &supporters, &others)?;
    if input.has_run() {
        return Ok(());
    }
    // Only new grades lead to a verification, so that the sites' calls come to an end.
    committer.record(source, vec![(ledger::verified(rule), 1)])
}

/// Deletes the waiting drafts of a rule that is now stored, if its writer has read the runs behind them.
fn drop_earlier_drafts(committer: &Committer, input: &JobInput, note: &Note, rule: &LessonId) -> ApiResult<()> {
    let source = &input.source;
    let catalogue = committer.ingest.catalogue();
    let Some(stored) = catalogue.lesson(rule)? else { return Ok(()) };
    let mut versions = catalogue.earlier_versions(&committer.ingest.shard_of(&source.bank, rule), rule);
    versions.extend(&note.replaces);
    let is_same_rule = |draft: &WaitingLesson| match draft.placement.as_ref().and_then(|it| it.replaces) {
        // A line goes into whichever version is current when it is approved.
        _ if draft.line.is_some() => false,
        Some((replaced, _)) => versions.contains(&replaced),
        None => draft.fields.title == stored.title,
    };
    // A draft for this call's own run is another rule of the same answer.
    let read = committer.ids_of_runs(input).into_iter().filter(|(run, _)| run.id != source.id());
    let read = Vec::from_iter(read.flat_map(|(_, ids)| ids));
    let was_read = |draft: &WaitingLesson| draft.sources.first().is_some_and(|run| read.contains(run));
    Ok(committer.ingest.waiting().remove_all(|it| it.bank == source.bank && is_same_rule(it) && was_read(it))?)
}

/// Tells the other sites which rules a merge has left beside this node's, so that they need no call about them.
fn note_kept_apart(committer: &Committer, answer: &Answered) -> ApiResult<()> {
    let source = &answer.shown.input.source;
    let asked = source.inquiry.as_ref().map_or(&[][..], Inquiry::lessons);
    let left = Vec::from_iter(kept_apart(answer).filter(|id| asked.contains(id)));
    for rule in left.iter().filter_map(|id| committer.ingest.library().rule(&source.bank, id)) {
        let mut teachings = rule.standing.authors.iter().zip(&rule.standing.evidence);
        let Some((_, own)) = teachings.find(|(author, _)| **author == committer.ingest.author()) else { continue };
        let new = Vec::from_iter(left.iter().filter(|id| **id != rule.lesson.id() && !own.injected.contains(id)));
        if !new.is_empty() {
            let mut injected = Vec::from_iter(new.into_iter().chain(&own.injected).copied().take(MAX_INJECTED));
            injected.sort();
            let mut evidence = Evidence { injected, ..own.clone() };
            // On a restored rule, a single id would say that a person has gone back to that version.
            if restored_from(&evidence).is_some() {
                evidence.injected.push(rule.lesson.id());
                evidence.injected.sort();
            }
            committer.ingest.report_again(&rule.bank, &rule.lesson, evidence)?;
        }
    }
    Ok(())
}

/// Whether `new` is the same rule as `old`, written again from its run and further ones.
fn is_earlier_draft(old: &WaitingLesson, new: &WaitingLesson) -> bool {
    let replaced = |it: &WaitingLesson| it.placement.as_ref().and_then(|placement| placement.replaces);
    let is_same_rule =
        replaced(old) == replaced(new) && (replaced(new).is_some() || old.fields.title == new.fields.title);
    is_same_rule
        && old.line.is_none()
        && old.id() != new.id()
        && old.sources.first().is_some_and(|run| new.sources.iter().skip(1).any(|it| it == run))
}

/// Whether a note rewrites a rule after a new correction in words.
fn follows_correction(input: &JobInput, note: &Note) -> bool {
    let is_corrected =
        |run: &ShownRun| !run.place.is_earlier && run.grade.is_corrected_in_words && note.rests_on(&input.source, run);
    !note.replaces.is_empty() && input.runs().iter().any(is_corrected)
}

/// The lessons that the writer has read whole, and has not replaced.
fn kept_apart(Answered { shown, operations, .. }: &Answered) -> impl Iterator<Item = LessonId> {
    let is_replaced =
        |id: &LessonId| operations.iter().any(|it| matches!(it, Operation::Write(note) if note.replaces.contains(id)));
    shown.known.iter().filter(|known| known.is_shown).map(|known| known.id).filter(move |id| !is_replaced(id))
}

//! Finds the lessons of a reflection that redaction would ruin, and has them wait for a person.

use folklore_fixes::tags::Tags;
use folklore_protocol::LessonId;
use folklore_store::learn::Draft;

use super::{Reflections, commit::project_lesson, support::source_ids};
use crate::{
    api::Answer,
    learning::{
        episodes::ProjectLesson,
        induction::reflection::{Digest, MASK, Operation, Source},
        ingest::{Damage, OmissionReason, Placement, SourceId},
    },
    privacy::sanitize::{Strictness, Supplied},
    recall::triggers,
};

impl Reflections {
    /// Unmasks the labels in the corrections and in the agent's answers. What a user calls a password stays masked.
    pub(super) fn with_labels(&self, mut digest: Digest) -> Digest {
        let Digest { source, transcript } = &mut digest;
        let remarks = source.correction.iter_mut().flat_map(|it| it.earlier.iter_mut().chain([&mut it.latest]));
        let corrections = remarks.flat_map(|remark| [&mut remark.text, &mut remark.reason]);
        let other_steps = source.other_attempts.iter_mut().flat_map(|other| &mut other.transcript.steps);
        let steps = transcript.steps.iter_mut().chain(other_steps);
        let answers = steps.filter(|step| !step.is_call()).map(|step| &mut step.action);
        self.ingest.restore_labels(&source.bank, corrections.chain(answers));
        digest
    }

    pub(super) fn removes_only_identifiers(&self, source: &Source) -> bool {
        source.serves_callers && self.ingest.library().strictness(&source.bank) == Strictness::Identifiers
    }

    /// What redaction would take from the lesson that an operation writes, if anything.
    pub fn damage(&self, digest: &Digest, operation: &Operation) -> Answer<Option<Damage>> {
        let (note, replaced) = match operation {
            Operation::Add(note) => (note, None),
            Operation::Replace(old, note) => (note, Some(*old)),
            Operation::Confirm(_) | Operation::Report(_) | Operation::Invalid(_) => return Ok(None),
        };
        self.damage_of(&digest.source, &project_lesson(&self.ingest, digest, note, ""), replaced)
    }

    /// The operations that take effect now.
    pub(super) fn without_ruined(&self, digest: &Digest, operations: &[Operation]) -> Answer<Vec<Operation>> {
        let mut whole = Vec::new();
        for operation in operations {
            if self.damage(digest, operation)?.is_none_or(|damage| damage.words.is_empty()) {
                whole.push(operation.clone());
            }
        }
        Ok(whole)
    }

    /// Has a lesson wait if it would lose more than credentials. Returns whether it is kept out of the bank.
    ///
    /// The strict rule objects to so many lessons of routine runs that those are left out instead.
    pub(super) fn hold_if_damaged(
        &self,
        source: &Source,
        lesson: &ProjectLesson,
        replaces: Option<LessonId>,
    ) -> Answer<bool> {
        let words = self.damage_of(source, lesson, replaces)?.map(|damage| damage.words).unwrap_or_default();
        if words.is_empty() {
            return Ok(false);
        }
        if source.sampled_kinds.is_some() && !self.removes_only_identifiers(source) {
            self.leave_out(source, OmissionReason::PrivateWord, &lesson.fields.content)?;
            return Ok(true);
        }
        let (mut draft, supplied) = self.draft_of(lesson, replaces)?;
        triggers::set_phrases(&mut draft.fields, &lesson.when)?;
        let mut waiting = self.ingest.waiting_lesson(lesson.bank, draft, supplied, words);
        waiting.fields.tags.retain(|tag| !lesson.projects.contains(tag));
        waiting.is_whole_if_declared &= !waiting.words.iter().any(|word| word == MASK);
        let replaces = lesson.supersedes.first().map(|old| (old.id, old.bank));
        let scope = lesson.stated.scope.clone();
        waiting.placement = Some(Placement { projects: lesson.projects.clone(), scope, replaces });
        waiting.sources = waiting_sources(source);
        waiting.import_stamp_ms = source.import_stamp_ms;
        self.ingest.waiting().put(&waiting)?;
        Ok(true)
    }

    fn damage_of(&self, source: &Source, lesson: &ProjectLesson, replaced: Option<LessonId>) -> Answer<Option<Damage>> {
        let text = &lesson.fields.content;
        // The bank has these very words already, so the text only confirms that lesson.
        let closest = self.episodes.closest(&lesson.bank, &lesson.projects, text, 1);
        let copied = closest.iter().find(|known| known.lesson.content == *text).map(|known| known.lesson.id());
        // With a new phrase it is stored again, which a bank without holes would refuse for a customer's name.
        if replaced.is_none() && copied.is_some() && !self.removes_only_identifiers(source) {
            return Ok(None);
        }
        let (draft, supplied) = self.draft_of(lesson, replaced.or(copied))?;
        let mut damage = self.ingest.damage(&lesson.bank, &draft, &supplied);
        // The model has copied the mask of a value that it was not shown.
        if text.contains(MASK)
            && (source.is_graders_case() || source.is_comparison() || self.removes_only_identifiers(source))
        {
            damage.get_or_insert_with(|| Damage { text: text.clone(), words: Vec::new() }).words.push(MASK.into());
        }
        Ok(damage)
    }

    /// The lesson with all that decides which of its words stay.
    pub(super) fn draft_of(&self, lesson: &ProjectLesson, replaced: Option<LessonId>) -> Answer<(Draft, Supplied)> {
        let mut draft = Draft { fields: lesson.fields.clone(), evidence: lesson.evidence.clone() };
        if !draft.fields.tags.has_project() {
            draft.fields.tags.extend(lesson.projects.iter().take(2).cloned());
        }
        let mut supplied = lesson.supplied.clone();
        if let Some(old) = replaced.map(|id| self.ingest.catalogue().lesson(&id)).transpose()?.flatten() {
            supplied.read_published(&old.content);
            supplied.read_published(&old.applies_when);
        }
        Ok((draft, supplied))
    }
}

/// The ids of a source, and the name under which its conversation is erased.
fn waiting_sources(source: &Source) -> Vec<SourceId> {
    let mut ids = source_ids(source);
    let conversation = SourceId::conversation(&source.conversation);
    if !ids.contains(&conversation) {
        ids.push(conversation);
    }
    ids
}

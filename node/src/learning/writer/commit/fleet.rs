//! Records which of a fleet's agents a lesson is for.

use folklore_fixes::tags::{DECISION, TEMPORARY, Tags};
use folklore_protocol::{LessonDraft, LessonId, LessonKind};

use super::Committer;
use crate::{
    api::ApiResult,
    learning::writer::{
        input::JobInput,
        reflection::{Note, NoteKind},
    },
    recall::{
        kind_of_work::{Fit, tool_tags},
        results::SAFETY_TAG,
        triggers,
    },
};

/// A draft gets no more tags than this here. The others are needed for its project, its role and its history.
const MAX_DRAFT_TAGS: usize = 8;

impl Committer {
    /// Tags a fleet's lesson with its run's kind of work, and the tools that it names.
    pub(super) fn tag_for_fleet(&self, JobInput { source, transcript, .. }: &JobInput, lesson: &mut LessonDraft) {
        if !source.serves_callers || !self.ingest.library().is_fleet_bank(&source.bank) {
            return;
        }
        let mut tags = source.work.clone();
        tags.extend(tool_tags(&lesson.content, &transcript.steps));
        tags.truncate(MAX_DRAFT_TAGS.saturating_sub(lesson.tags.len()));
        lesson.tags.extend(tags);
    }

    /// The lesson `id` as a note, if a correction has confirmed it for an agent that does not get it. The note
    /// replaces the lesson, and is then for both agents.
    pub(super) fn note_for_further_agent(&self, input: &JobInput, id: &LessonId) -> ApiResult<Option<Note>> {
        let source = &input.source;
        let catalogue = self.ingest.catalogue();
        if input.grade.correction.is_none() || !catalogue.teaches(&self.ingest.shard_of(&source.bank, id), id) {
            return Ok(None);
        }
        if !self.mode.may_extend(&self.known, &source.bank, id) {
            return Ok(None);
        }
        let lesson = catalogue.lesson(id)?.filter(|lesson| Fit::of(&source.work, &lesson.tags) == Fit::Other);
        Ok(lesson.map(|lesson| Note {
            kind: if lesson.kind == LessonKind::Pitfall { NoteKind::Pitfall } else { NoteKind::Convention },
            text: lesson.content.clone(),
            when: triggers::phrases(&lesson).map(str::to_owned).collect(),
            title: lesson.title.clone(),
            replaces: vec![*id],
            always: !lesson.tags.has(DECISION),
            temporary: lesson.tags.has(TEMPORARY),
            risky: lesson.tags.has("risky"),
            safety: lesson.tags.has(SAFETY_TAG),
            ..Note::default()
        }))
    }
}

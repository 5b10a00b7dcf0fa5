//! Records which of a fleet's agents a lesson is for, and at which place.

use std::collections::BTreeSet;

use folklore_api::ApiResult;
use folklore_fixes::tags::{RISKY_TAG, SAFETY_TAG, TEMPORARY, Tags};
use folklore_ingest::ProjectLesson;
use folklore_model_jobs::tool_of;
use folklore_protocol::{Lesson, LessonId, LessonKind, MAX_TAGS};
use folklore_recall::{
    kind_of_work::{tagged_tools, tool_tags},
    triggers,
};
use folklore_scope::{Place, USUAL_HOST_TAG, is_calls_tag};
use folklore_scripts::routine;
use folklore_store::{lesson_class::Classified, nearest::Fit};

use super::Committer;
use crate::{
    input::JobInput,
    reflection::{Note, NoteKind},
};

/// A draft gets no more tags than this here. The others are needed for its project, its role and its history.
const MAX_DRAFT_TAGS: usize = 8;
/// A part for tools or a host needs its other tags for that place.
const MAX_PLACED_WORK_TAGS: usize = 2;
/// The tags that a routine may get later: for its projects, its role, its history, redaction and older releases.
const LATER_ROUTINE_TAGS: usize = 6;

impl Committer {
    /// Tags a fleet's lesson with its run's kind of work, and with its place or else the tools that it names.
    pub(super) fn tag_for_fleet(&self, input: &JobInput, note: &Note, lesson: &mut ProjectLesson) -> ApiResult<()> {
        let source = &input.source;
        if !source.serves_callers || !self.ingest.library().is_fleet_bank(&source.bank) {
            return Ok(());
        }
        let place = self.stored_place(input, note)?;
        let fields = &mut lesson.fields;
        let mut tags = source.work.clone();
        if place == Place::Agent {
            tags.extend(tool_tags(&fields.content, &self.known_tools(input, note)?));
        } else {
            tags.truncate(MAX_PLACED_WORK_TAGS);
        }
        tags.truncate(MAX_DRAFT_TAGS.saturating_sub(fields.tags.len()));
        fields.tags.extend(tags);
        fields.tags.extend(place.tags());
        if note.is_usual_host {
            fields.tags.push(USUAL_HOST_TAG.into());
        }
        if note.is_routine() && matches!(place, Place::Host(_)) && fields.tags.len() + LATER_ROUTINE_TAGS < MAX_TAGS {
            fields.tags.extend(self.calls_tag(input, note)?);
        }
        lesson.stated.has_place = note.place.is_some();
        Ok(())
    }

    /// Names the tools that a routine was written for. A merge has no runs, and keeps those of the first old version.
    fn calls_tag(&self, input: &JobInput, note: &Note) -> ApiResult<Option<String>> {
        let own = input.source.tool_fingerprints.calls_tag(&routine::strings(&note.text).collect());
        let old = self.replaced_by(note)?;
        Ok(own.or_else(|| old.iter().flat_map(|old| &old.tags).find(|tag| is_calls_tag(tag)).cloned()))
    }

    /// The tools that a note may be about. A part of a playbook comes from all runs, and a merged one from none.
    fn known_tools(&self, input: &JobInput, note: &Note) -> ApiResult<Vec<String>> {
        let runs = input.transcripts().take(if note.place.is_some() { usize::MAX } else { 1 });
        let calls = runs.flat_map(|run| &run.steps).filter(|step| step.is_call());
        let mut tools = BTreeSet::from_iter(calls.filter_map(tool_of).map(String::from));
        if note.place.is_some() {
            for old in self.replaced_by(note)? {
                tools.extend(tagged_tools(&old.tags).into_iter().map(String::from));
            }
        }
        Ok(tools.into_iter().collect())
    }

    /// A note's place. Its host is hidden if redaction would take that name out of a lesson, or has hidden it before.
    fn stored_place(&self, input: &JobInput, note: &Note) -> ApiResult<Place> {
        let place = note.place.clone().unwrap_or_default();
        let Place::Host(host) = &place else { return Ok(place) };
        let earlier = Vec::from_iter(self.replaced_by(note)?.iter().map(|old| Place::of(&old.tags)));
        let Some(probe) = note.host_probe().filter(|_| !earlier.contains(&place)) else { return Ok(place) };
        // A hash would not show that the host is the project's own, so such a note stays with its agent.
        let key = self.ingest.library().host_key(&input.source.bank).filter(|_| !place.is_projects_own());
        let hidden = key.map_or(Place::Agent, |key| Place::Host(key.hide(&host.digest())));
        let is_private = host.must_be_hidden() || self.damage(input, &probe)?.is_some();
        Ok(if is_private || (hidden != Place::Agent && earlier.contains(&hidden)) { hidden } else { place })
    }

    fn replaced_by(&self, note: &Note) -> ApiResult<Vec<Lesson>> {
        let mut lessons = Vec::new();
        for id in &note.replaces {
            lessons.extend(self.ingest.catalogue().lesson(id)?);
        }
        Ok(lessons)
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
            always: !lesson.class().is_decision(),
            temporary: lesson.tags.has(TEMPORARY),
            risky: lesson.tags.has(RISKY_TAG),
            safety: lesson.tags.has(SAFETY_TAG),
            ..Note::default()
        }))
    }
}

//! Finds the lessons of a reflection that redaction would ruin, and has them wait for a person.

use folklore_api::ApiResult;
use folklore_fixes::tags::Tags;
use folklore_ingest::{
    Doubts, LessonPlacement, LinePosition, OmissionReason, ProjectLesson, RedactionLoss, Replaced, SourceId,
    WaitingLesson, lines,
};
use folklore_privacy::{Strictness, Supplied};
use folklore_protocol::LessonId;
use folklore_recall::{given_text, triggers};
use folklore_run_log::CaseSource;
use folklore_store::{learn::Draft, lesson_class::Classified};

use super::Committer;
use crate::{
    input::JobInput,
    reflection::{Answered, MASK, Note, Operation},
};

impl Committer {
    pub fn removes_only_identifiers(&self, source: &CaseSource) -> bool {
        source.serves_callers && self.ingest.library().strictness(&source.bank) == Strictness::Identifiers
    }

    /// What redaction would take from the lesson that an operation writes, if anything.
    pub fn damage(&self, input: &JobInput, operation: &Operation) -> ApiResult<Option<RedactionLoss>> {
        let Operation::Write(note) = operation else { return Ok(None) };
        self.damage_of(input, &self.project_lesson(input, note, ""), &note.replaces)
    }

    /// The operations that take effect now.
    pub(super) fn without_ruined(&self, input: &JobInput, operations: &[Operation]) -> ApiResult<Vec<Operation>> {
        let mut whole = Vec::new();
        for operation in operations {
            if self.damage(input, operation)?.is_none_or(|damage| damage.words.is_empty()) {
                whole.push(operation.clone());
            }
        }
        Ok(whole)
    }

    /// Has a lesson wait if it would lose more than credentials, or its answer, or if it is a new version and would
    /// lose anything. Returns whether it is kept out of the bank.
    pub(super) fn hold_if_damaged(
        &self,
        input: &JobInput,
        note: &Note,
        lesson: &ProjectLesson,
        replaces: &[LessonId],
    ) -> ApiResult<bool> {
        let words = self.damage_of(input, lesson, replaces)?.map(|damage| damage.words).unwrap_or_default();
        if words.is_empty() {
            return Ok(false);
        }
        self.hold(input, note, lesson, replaces, Doubts { words, concern: None }, None)?;
        Ok(true)
    }

    /// Has a note wait. With a `place`, it is one line of the lesson that it names as replaced.
    pub(super) fn hold_note(
        &self,
        answer: &Answered,
        note: &Note,
        mut doubts: Doubts,
        place: Option<LinePosition>,
    ) -> ApiResult<()> {
        let input = &answer.shown.input;
        if self.mode.repeats_removed(&self.known, &input.source, note) {
            return self.leave_out(&input.source, OmissionReason::Removed, &note.text);
        }
        if note.personal {
            return self.leave_out(&input.source, OmissionReason::Personal, &note.text);
        }
        let mut lesson = self.project_lesson(input, note, &answer.author);
        lesson.supersedes = note.replaces.iter().map(|id| Replaced { id: *id, bank: lesson.bank }).collect();
        self.mode.complete(self, &mut lesson, answer, note);
        self.tag_for_fleet(input, note, &mut lesson)?;
        for word in self.damage_of(input, &lesson, &note.replaces)?.into_iter().flat_map(|damage| damage.words) {
            if !doubts.words.contains(&word) {
                doubts.words.push(word);
            }
        }
        self.hold(input, note, &lesson, &note.replaces, doubts, place)
    }

    /// Deletes the lines that wait for a source's agent, as far as they are outdated.
    pub(super) fn drop_waiting_lines(
        &self,
        source: &CaseSource,
        is_outdated: impl Fn(&WaitingLesson) -> bool,
    ) -> ApiResult<()> {
        let is_agents = |it: &WaitingLesson| it.bank == source.bank && source.gets_rule(&it.all_tags());
        let is_line = |it: &WaitingLesson| it.fields.class().is_playbook_part() && !it.fields.content.contains('\n');
        Ok(self.ingest.waiting().remove_all(|it| is_agents(it) && is_line(it) && is_outdated(it))?)
    }

    /// The strict rule objects to the words of so many lessons of routine runs that those are left out instead.
    fn hold(
        &self,
        input: &JobInput,
        note: &Note,
        lesson: &ProjectLesson,
        replaces: &[LessonId],
        Doubts { words, concern }: Doubts,
        place: Option<LinePosition>,
    ) -> ApiResult<()> {
        let source = &input.source;
        if !words.is_empty() && input.is_sample() && !self.removes_only_identifiers(source) {
            return self.leave_out(source, OmissionReason::PrivateWord, &lesson.fields.content);
        }
        let (mut draft, supplied) = self.draft_of(lesson, replaces)?;
        triggers::set_phrases(&mut draft.fields, &lesson.when)?;
        let mut waiting = self.ingest.redaction().waiting_lesson(lesson.bank, draft, supplied, words);
        waiting.fields.tags.retain(|tag| !lesson.projects.contains(tag));
        waiting.is_whole_if_declared &= concern.is_none() && !waiting.words.iter().any(|word| word == MASK);
        waiting.concern = concern;
        waiting.line = place;
        let replaces = lesson.supersedes.first().map(|old| (old.id, old.bank));
        let scope = lesson.stated.scope.clone();
        let merges = lesson.supersedes.iter().skip(1).chain(&lesson.untagged).map(|old| old.id).collect();
        waiting.placement = Some(LessonPlacement { projects: lesson.projects.clone(), scope, replaces, merges });
        waiting.sources = input.ids();
        let runs = self.ids_of_runs(input);
        if waiting.fields.class().is_rule() {
            for (run, ids) in runs.iter().filter(|(run, _)| !note.rests_on(source, run)) {
                waiting.only_read.extend(ids);
                // The name of its own run is among the sources too.
                let name = SourceId::conversation(&run.conversation);
                if run.id == source.id() && !ids.contains(&name) {
                    waiting.only_read.push(name);
                }
            }
        }
        let read = runs.into_iter().flat_map(|(_, ids)| ids);
        // A recorded run is also erased under its name.
        for id in read.chain([SourceId::conversation(&source.conversation)]) {
            if !waiting.sources.contains(&id) {
                waiting.sources.push(id);
            }
        }
        waiting.import_stamp_ms = source.import_stamp_ms;
        self.ingest.waiting().put(&waiting)?;
        self.effects.note_waiting(&waiting);
        if waiting.line.is_none() {
            return self.mode.note_waiting(self, &waiting);
        }
        let text = &waiting.fields.content;
        self.drop_waiting_lines(source, |old| old.id() != waiting.id() && lines::is_same(&old.fields.content, text))
    }

    fn damage_of(
        &self,
        input: &JobInput,
        lesson: &ProjectLesson,
        replaced: &[LessonId],
    ) -> ApiResult<Option<RedactionLoss>> {
        let text = &lesson.fields.content;
        // The bank has these very words already, so the text only confirms that lesson.
        let closest = self.teacher.closest(&lesson.bank, &lesson.projects, text, 1);
        let copied = closest.iter().find(|known| known.lesson.content == *text).map(|known| known.lesson.id());
        // With a new phrase it is stored again, which a bank without holes would refuse for a customer's name.
        if replaced.is_empty() && copied.is_some() && !self.removes_only_identifiers(&input.source) {
            return Ok(None);
        }
        let (draft, supplied) =
            self.draft_of(lesson, if replaced.is_empty() { copied.as_slice() } else { replaced })?;
        let mut damage = self.ingest.redaction().damage(&lesson.bank, &draft, &supplied);
        let is_rewrite = !self.mode.earlier_versions(replaced).is_empty();
        if let Some(damage) = damage.as_mut().filter(|damage| damage.words.is_empty())
            && (is_rewrite || supplied.has_lost_answer(&given_text(&draft.fields), &damage.text))
        {
            damage.count_credentials();
        }
        // The model has copied the mask of a value that it was not shown.
        let needs_every_word = is_rewrite || input.is_graders_case() || input.is_comparison();
        if text.contains(MASK) && (needs_every_word || self.removes_only_identifiers(&input.source)) {
            damage
                .get_or_insert_with(|| RedactionLoss { text: text.clone(), words: Vec::new() })
                .words
                .push(MASK.into());
        }
        Ok(damage)
    }

    /// The lesson with all that decides which of its words stay.
    pub(super) fn draft_of(&self, lesson: &ProjectLesson, replaced: &[LessonId]) -> ApiResult<(Draft, Supplied)> {
        let mut draft = Draft { fields: lesson.fields.clone(), evidence: lesson.evidence.clone() };
        if !draft.fields.tags.has_project() {
            draft.fields.tags.extend(lesson.projects.iter().take(2).cloned());
        }
        let mut supplied = lesson.supplied.clone();
        for id in replaced {
            let Some(old) = self.ingest.catalogue().lesson(id)? else { continue };
            supplied.read_published(&old.content);
            supplied.read_published(&old.applies_when);
        }
        Ok((draft, supplied))
    }
}

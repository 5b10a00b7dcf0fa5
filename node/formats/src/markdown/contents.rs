//! The lessons of a note file: its documents, its other passages, and what it declares about when they apply.

use folklore_protocol::LessonDraft;
use folklore_store::{
    phrases::{add_phrase, is_too_general, phrases},
    redact::{Classes, redact},
    run::shorten_unredacted,
};

use super::{
    Note,
    front_matter::FrontMatter,
    joining::Joining,
    messages,
    outline::{Document, Role, declared_status, is_retired},
    passages::Passage,
    triggers::implies,
};
use crate::parts::RawLesson;

const MAX_PHRASES: usize = 4;
/// The part of a lesson's condition that is left for prose.
const MAX_OCCASION_BYTES: usize = 400;

/// A note file that has been read.
#[derive(Debug)]
#[non_exhaustive]
pub struct Contents {
    /// The name by which a reader can find the file.
    pub(super) source: String,
    pub(super) front: FrontMatter,
    /// The phrases at which the file says that it applies.
    pub(super) triggers: Vec<String>,
    pub(super) passages: Vec<Passage>,
    /// One for each of `passages`.
    pub(super) notes: Vec<Note>,
    pub(super) documents: Vec<Document>,
    /// Whether the file has invisible characters, which its lessons lack.
    pub is_respelled: bool,
}

impl Contents {
    /// The file's lessons.
    ///
    /// `stays` gets each lesson of [`read`](super::read) that would be joined or changed. If it returns true, that
    /// lesson is returned as it is, and no document includes its text.
    pub fn lessons(&self, mut stays: impl FnMut(&Note) -> bool) -> Vec<Note> {
        let mut lessons = Vec::new();
        let mut is_in_document = vec![false; self.notes.len()];
        for document in &self.documents {
            is_in_document[document.passages.clone()].fill(true);
            let (apart, joined): (Vec<usize>, Vec<usize>) =
                document.passages.clone().partition(|at| stays(&self.passage_of(document, *at)));
            lessons.extend(apart.into_iter().map(|at| self.notes[at].clone()));
            lessons.extend(self.join(document, &joined));
        }
        for (at, note) in self.notes.iter().enumerate().filter(|(at, _)| !is_in_document[*at]) {
            let declared = self.with_declarations(note.clone(), at == 0);
            let is_changed = declared.fields != note.fields || !declared.paths.is_empty();
            lessons.push(if is_changed && stays(note) { note.clone() } else { declared });
        }
        lessons
    }

    /// The declared triggers at which none of the file's `lessons` comes. They are too general, or too many.
    #[must_use]
    pub fn unused_triggers(&self, lessons: &[Note]) -> Vec<&str> {
        let is_used = |trigger: &str| lessons.iter().any(|it| phrases(&it.fields).any(|own| implies(trigger, own)));
        self.triggers.iter().map(String::as_str).filter(|trigger| !is_used(trigger)).collect()
    }

    /// A trigger that contains a shorter one would only take the room of another.
    fn add_triggers(&self, lesson: &mut LessonDraft) {
        let usable: Vec<&String> = self.triggers.iter().filter(|trigger| !is_too_general(trigger)).collect();
        if usable.is_empty() {
            return;
        }
        // A whole description may leave no room.
        lesson.applies_when = shorten_unredacted(&lesson.applies_when, MAX_OCCASION_BYTES).replace('"', "'");
        for trigger in &usable {
            if !usable.iter().any(|other| other != trigger && implies(trigger, other)) {
                add_phrase(lesson, trigger);
            }
        }
    }

    fn passage_of(&self, document: &Document, at: usize) -> Note {
        let role = Role::of_passage(&self.passages[at], document);
        // Any passage of a skill may be a step, and none of a retired document may lose its status.
        let is_indivisible = self.front.subject().is_some() || document.status.as_deref().is_some_and(is_retired);
        Note { is_aside: !is_indivisible && !matches!(role, Role::Solution | Role::Symptom), ..self.notes[at].clone() }
    }

    fn join(&self, document: &Document, positions: &[usize]) -> Vec<Note> {
        let joining = Joining::new(document, positions.iter().map(|at| &self.passages[*at]));
        let found = [self.declared_phrases(), joining.phrases()].concat();
        let task = format!("{}\n{}", joining.task, self.front.get("description"));
        let occasion = self.occasion();
        let is_skill = self.front.subject().is_some();
        let mut notes = Vec::new();
        for part in joining.into_parts(&self.source, is_skill) {
            let mut raw = RawLesson { title: &part.title, content: part.content, ..RawLesson::default() };
            // The first part answers the occasion. The others are found by their own words.
            if notes.is_empty() {
                raw.applies_when = &occasion;
                raw.task = &task;
            }
            let (mut fields, evidence) = raw.into_draft();
            if notes.is_empty() && !document.status.as_deref().is_some_and(is_retired) {
                self.add_triggers(&mut fields);
                add_phrases(&mut fields, &found);
            }
            notes.push(Note {
                position: format!("line {}", part.line),
                fields,
                evidence,
                is_personal: positions.first().is_some_and(|at| self.notes[*at].is_personal),
                is_rule: false,
                folder: None,
                paths: self.front.paths(),
                is_aside: false,
            });
        }
        notes
    }

    /// A passage that stands alone, with what the front matter says about the whole file.
    fn with_declarations(&self, mut note: Note, is_first: bool) -> Note {
        note.paths = self.front.paths();
        // The description of a memory, or of a rule that always applies, only sums it up.
        if self.front.occasion().is_some() || (self.front.has("alwaysapply", "false") && note.paths.is_empty()) {
            note.fields.applies_when = self.occasion();
        }
        if let Some(status) = declared_status(&self.front).filter(|status| is_retired(status)) {
            note.fields.content = format!("Status: {status}\n{}", note.fields.content);
            note.is_rule = false;
        } else if is_first {
            self.add_triggers(&mut note.fields);
            if self.notes.len() == 1 {
                add_phrases(&mut note.fields, &self.declared_phrases());
            }
        }
        note
    }

    /// When the file applies, in its author's words.
    fn occasion(&self) -> String {
        let declared = self.front.occasion().unwrap_or_else(|| self.front.get("description").to_owned());
        let text = format!("{}\n{declared}", self.front.condition());
        // A line in double quotes would count as a phrase.
        shorten_unredacted(text.trim(), MAX_OCCASION_BYTES).replace('"', "'")
    }

    fn declared_phrases(&self) -> Vec<String> {
        // A phrase is only a part of its line, in which a secret might no longer be recognised.
        let phrases_in = |symptom: &String| messages::phrases_in_symptom(&redact(symptom, Classes::ALL).text);
        self.front.symptoms().iter().flat_map(phrases_in).collect()
    }
}

fn add_phrases(lesson: &mut LessonDraft, found: &[String]) {
    for phrase in found {
        if phrases(lesson).count() < MAX_PHRASES {
            add_phrase(lesson, phrase);
        }
    }
}

//! Recognises what a person has discarded in `review`, when the writer offers it again.

use folklore_api::ApiResult;
use folklore_ingest::{Ingest, WaitingLesson, lines};
use folklore_privacy::placeholder;
use folklore_store::lesson_class::Classified;

use crate::{
    reflection::{LessonShape, MASK, Note, Reflection},
    rewrites::is_same_rule,
};

pub(super) struct Discarded {
    lessons: Vec<WaitingLesson>,
    /// The words that they have waited for, and that a note may not have even if its writer calls them general.
    words: Vec<String>,
}

impl Discarded {
    pub fn for_note(ingest: &Ingest, shown: &Reflection, note: &Note) -> ApiResult<Self> {
        let mut lessons = ingest.waiting().discarded()?;
        lessons.retain(|it| ingest.is_same_bank(&shown.input.source.bank, &it.bank));
        let mut words = Vec::from_iter(lessons.iter().flat_map(|it| &it.words).cloned());
        let is_published = |word: &str| shown.known.iter().any(|it| lines::has_phrase(&it.content, word));
        words.retain(|word| word != MASK && !placeholder::occurs_in(word) && !is_published(word));
        if note.shape == LessonShape::Whole {
            // New grades may justify a rule, and redaction judges their runs' words. It does not know a word that the
            // writer has only read among the refusals.
            let corrections = shown.input.corrections().flat_map(|it| it.texts());
            let runs = shown.input.transcripts().flat_map(|run| run.texts()).map(|(_, text)| text);
            let texts = Vec::from_iter(runs.chain(corrections));
            words.retain(|word| !texts.iter().any(|text| lines::has_phrase(text, word)));
        }
        Ok(Self { lessons, words })
    }

    /// Whether a note that is stored whole repeats a discarded rule, or has a discarded line or word.
    pub fn has_rule(&self, note: &Note) -> bool {
        let is_repeated = |it: &WaitingLesson| match it.line {
            Some(_) => note.text.lines().any(|line| lines::is_same(line, &it.fields.content)),
            None => is_same_rule(&it.fields.content, &note.text),
        };
        let mut texts = [&note.text, &note.title, &note.task].into_iter().chain(&note.when);
        self.lessons.iter().any(is_repeated) || texts.any(|text| self.has_word(text))
    }

    /// A dangerous line has no word to know it by, so it also counts in another wording.
    pub fn has_line(&self, line: &str, is_dangerous: bool) -> bool {
        let is_repeated = |lesson: &WaitingLesson| {
            let is_like = if is_dangerous && lesson.concern.is_some() { lines::are_wordings } else { lines::is_same };
            lesson.fields.class().is_playbook_part() && lesson.fields.content.lines().any(|old| is_like(old, line))
        };
        self.has_word(line) || self.lessons.iter().any(is_repeated)
    }

    /// The note without a title, a task or a phrase that has a discarded word.
    pub fn without_words(&self, note: &Note) -> Note {
        let mut note = note.clone();
        for text in [&mut note.title, &mut note.task] {
            if self.has_word(text) {
                text.clear();
            }
        }
        note.when.retain(|phrase| !self.has_word(phrase));
        note
    }

    fn has_word(&self, text: &str) -> bool {
        self.words.iter().any(|word| lines::has_phrase(text, word))
    }
}

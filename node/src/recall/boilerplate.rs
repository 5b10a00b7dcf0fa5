//! Learns which sentences accompany many different tasks, such as "Run the tests when you are done."
//!
//! Search scores each sentence of a prompt on its own. A sentence that comes with every task would therefore fetch the
//! same lesson for all of them.
//!
//! A coding agent's node strips what it has seen itself. A fleet's sites must agree, so they strip only what the
//! lessons show: a sentence of most of their tasks, or one that most of them [name by its code](Boilerplate::tag).
//!
//! Examples keep their prompts, so [their templates](folklore_store::example::Template) are found by comparing exact
//! clauses. Here only hashes of sentences are available, and numbers are ignored.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use folklore_protocol::LessonDraft;
use serde::{Deserialize, Serialize};

use crate::{
    config::private_files::FileError,
    stats::counts_file::{CountsFile, short_hash},
};

/// A sentence is boilerplate once this many other prompts have had it.
const OTHER_PROMPTS: usize = 2;
const MAX_SENTENCES: usize = 8_192;
/// The sentences that are remembered from each end of a prompt, where templates put their fixed text.
const SENTENCES_PER_END: usize = 32;
const TEMPLATE_PREFIX: &str = "template:";
/// The letters of a sentence's code, each for four bits, and the codes that fit a tag.
const CODE_LETTERS: usize = 3;
const MAX_CODES: usize = 18;

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
struct Sentence {
    /// The hashes of the first different prompts that had it.
    prompts: Vec<String>,
    last_ms: u64,
}

/// The recent sentences of prompts, by their hash.
pub(crate) struct Boilerplate(CountsFile<BTreeMap<String, Sentence>>);

impl Boilerplate {
    pub fn open(path: PathBuf) -> Self {
        Self(CountsFile::open(path))
    }

    /// Counts the sentences of a prompt. A prompt that is sent again counts once, so a repeated task stays a task.
    pub fn note(&self, prompt: &str, now_ms: u64) {
        let all = sentences(prompt);
        if all.len() < 2 {
            return;
        }
        let prompt = fingerprint(prompt);
        let ends = all.iter().take(SENTENCES_PER_END).chain(all.iter().rev().take(SENTENCES_PER_END));
        let keys: Vec<String> = ends.map(|sentence| fingerprint(sentence)).collect();
        self.0.update(|known| {
            if known.len() >= MAX_SENTENCES {
                evict(known);
            }
            for key in keys {
                let sentence = known.entry(key).or_default();
                sentence.last_ms = now_ms;
                if sentence.prompts.len() <= OTHER_PROMPTS && !sentence.prompts.contains(&prompt) {
                    sentence.prompts.push(prompt.clone());
                }
            }
        });
    }

    /// The prompt without its boilerplate.
    pub fn strip(&self, prompt: &str) -> String {
        let own = fingerprint(prompt);
        sentences(prompt).into_iter().filter(|sentence| !self.is_boilerplate(sentence, &own)).collect()
    }

    /// The tag by which a lesson tells other sites the boilerplate of its task, without its text.
    pub fn tag(&self, task: &str) -> Option<String> {
        let own = fingerprint(task);
        let fixed = sentences(task).into_iter().filter(|it| is_impersonal(it) && self.is_boilerplate(it, &own));
        let codes: String = fixed.take(MAX_CODES).map(code).collect();
        (!codes.is_empty()).then(|| format!("{TEMPLATE_PREFIX}{codes}"))
    }

    /// `prompt` is the fingerprint of the sentence's prompt.
    fn is_boilerplate(&self, sentence: &str, prompt: &str) -> bool {
        let key = fingerprint(sentence);
        let others = |seen: &Sentence| seen.prompts.iter().filter(|other| other.as_str() != prompt).count();
        self.0.read(|known| known.get(&key).map_or(0, others)) >= OTHER_PROMPTS
    }

    pub fn save(&self) -> Result<(), FileError> {
        self.0.save()
    }
}

/// The prompt without the sentences that the tasks of most `lessons` had, unless nothing else would be left.
pub(super) fn without_template(prompt: &str, lessons: &[&LessonDraft]) -> String {
    let mut kept = sentences(prompt);
    if kept.len() < 2 {
        return prompt.to_owned();
    }
    // The lessons of one task count once.
    let mut by_task: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for lesson in lessons {
        let task = if lesson.task.is_empty() { &lesson.content } else { &lesson.task };
        by_task.entry(fingerprint(task)).or_default().extend(recorded_codes(lesson));
    }
    by_task.retain(|_, codes| !codes.is_empty());
    let limit = OTHER_PROMPTS.max(by_task.len() / 2);
    kept.retain(|sentence| {
        let wanted = code(sentence);
        by_task.values().filter(|codes| codes.contains(&wanted)).count() <= limit
    });
    let rest = kept.concat();
    if rest.contains(char::is_alphabetic) { rest } else { prompt.to_owned() }
}

/// The codes of the sentences that a lesson's task is known to have had.
fn recorded_codes(lesson: &LessonDraft) -> Vec<String> {
    let mut codes: Vec<String> = sentences(&lesson.task).into_iter().map(code).collect();
    for listed in lesson.tags.iter().filter_map(|tag| tag.strip_prefix(TEMPLATE_PREFIX)) {
        codes.extend(listed.as_bytes().chunks(CODE_LETTERS).map(|it| String::from_utf8_lossy(it).into_owned()));
    }
    codes
}

/// Stored in tags, so it must never change. It has no digits, which redaction could take for a number.
fn code(sentence: &str) -> String {
    let hash = fingerprint(sentence);
    hash.chars().take(CODE_LETTERS).filter_map(|it| it.to_digit(16)).map(|it| char::from(b'a' + it as u8)).collect()
}

/// A regular customer's signature recurs too, and its code would let a reader test a guess.
fn is_impersonal(sentence: &str) -> bool {
    let words: Vec<&str> = sentence.split_whitespace().skip(1).collect();
    let is_name = |word: &&str| word.contains(char::is_uppercase) && word.contains(char::is_lowercase);
    words.iter().any(|word| word.starts_with(char::is_lowercase))
        && !words.iter().any(is_name)
        && !sentence.contains('@')
}

/// Splits after each line and each sentence. Joined again, the parts are the text.
fn sentences(text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut start = 0;
    let mut end = 0;
    let mut has_word = false;
    for piece in text.split_inclusive([' ', '\n', '。', '！', '？']) {
        end += piece.len();
        has_word |= piece.contains(char::is_alphabetic);
        let is_end = piece.ends_with('\n') || piece.trim_end().ends_with(['.', '!', '?', '。', '！', '？']);
        if is_end && has_word {
            parts.push(&text[start..end]);
            start = end;
            has_word = false;
        }
    }
    if start < text.len() {
        parts.push(&text[start..]);
    }
    parts
}

/// Ignores case, spacing, punctuation and numbers, which differ between attempts at one task.
fn fingerprint(text: &str) -> String {
    short_hash(&text.chars().filter(|c| c.is_alphabetic()).flat_map(char::to_lowercase).collect::<String>())
}

/// Drops a quarter of the sentences: those that never recurred first, and the oldest first.
fn evict(known: &mut BTreeMap<String, Sentence>) {
    let worth = |sentence: &Sentence| (sentence.prompts.len() > 1, sentence.last_ms);
    let mut all: Vec<_> = known.values().map(worth).collect();
    let (_, limit, _) = all.select_nth_unstable(MAX_SENTENCES / 4);
    known.retain(|_, sentence| worth(sentence) > *limit);
}

#[cfg(test)]
mod tests {
    use super::*;

    const TASKS: [&str; 3] = ["A card is lost.", "A transfer is late.", "A fee is wrong."];

    fn lesson(task: &str, tag: Option<String>) -> LessonDraft {
        LessonDraft {
            kind: folklore_protocol::LessonKind::Strategy,
            title: String::new(),
            applies_when: String::new(),
            not_when: String::new(),
            content: String::new(),
            task: task.to_owned(),
            domain: String::new(),
            tags: tag.into_iter().collect(),
        }
    }

    #[test]
    fn the_tasks_of_lessons_show_a_template() {
        let prompt = "Name the queue. A card is lost.";
        let lessons = TASKS.map(|task| lesson(&format!("Name the queue. {task}"), None));
        assert_eq!(without_template(prompt, &lessons.each_ref()), "A card is lost.");
        assert_eq!(without_template(prompt, &[&lessons[1]; 3]), prompt);
    }

    #[test]
    fn a_tag_shows_a_template_but_no_signature_to_a_site_without_history() {
        let dir = tempfile::tempdir().unwrap();
        let boilerplate = Boilerplate::open(dir.path().join("sentences.json"));
        let prompt = |task: &str| format!("Name the queue. {task} Sent by Ida Berg.");
        for task in TASKS {
            boilerplate.note(&prompt(task), 1);
        }
        let lessons = TASKS.map(|task| lesson(task, boilerplate.tag(&prompt(task))));
        assert_eq!(without_template(&prompt("It broke."), &lessons.each_ref()), "It broke. Sent by Ida Berg.");
    }

    #[test]
    fn a_sentence_is_boilerplate_only_if_other_tasks_had_it() {
        let dir = tempfile::tempdir().unwrap();
        let boilerplate = Boilerplate::open(dir.path().join("sentences.json"));
        for attempt in 1..=5 {
            boilerplate.note(&format!("Attempt {attempt}. Rotate the keys. Keep the change small."), attempt);
        }
        let retry = "Attempt 6. Rotate the keys. Keep the change small.";
        assert_eq!(boilerplate.strip(retry), retry);

        boilerplate.note("Rename the button.\nKeep the change small.", 6);
        assert_eq!(boilerplate.strip("Add a page. Keep the change small"), "Add a page. ");
        assert_eq!(boilerplate.strip("Keep the change small."), "");
    }
}

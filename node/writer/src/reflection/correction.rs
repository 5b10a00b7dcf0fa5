//! What a person has changed in a part of a playbook. The writer sees only the result, and may not undo it elsewhere.

use folklore_ingest::lines;
use folklore_protocol::Lesson;
use folklore_recall::line_body;

/// A shorter word says nothing about a line's subject.
const MIN_SUBJECT_CHARS: usize = 4;

#[derive(Debug, Clone)]
pub(crate) struct Correction {
    /// Those of the person's version and of the replaced ones.
    titles: Vec<String>,
    text: String,
    removed: Vec<String>,
    added: Vec<String>,
}

impl Correction {
    pub fn between(replaced: &[Lesson], current: &Lesson) -> Self {
        let old = Vec::from_iter(replaced.iter().flat_map(|it| it.content.lines()));
        let new = Vec::from_iter(current.content.lines());
        let only_in = |these: &[&str], others: &[&str]| {
            let missing = these.iter().filter(|line| !others.iter().any(|other| lines::is_same(line, other)));
            missing.map(|line| (*line).to_owned()).collect()
        };
        Self {
            titles: replaced.iter().chain([current]).map(|it| it.title.clone()).collect(),
            text: current.content.clone(),
            removed: only_in(&old, &new),
            added: only_in(&new, &old),
        }
    }

    pub fn has_title(&self, title: &str) -> bool {
        self.titles.iter().any(|other| lines::is_same(other, title))
    }

    /// Whether the person has written or removed this very line.
    pub fn has_decided(&self, line: &str) -> bool {
        self.removed.iter().chain(&self.added).any(|other| lines::is_same(other, line))
    }

    /// Whether a line is so like a changed one that a person should read it. It has most of that line's words, or all
    /// that the person has taken out of it, and one more.
    pub fn may_concern(&self, line: &str) -> bool {
        let words = lines::words(line);
        let left = lines::words(&self.text);
        let brings_back = |old: &String| {
            let (kept, gone): (Vec<_>, Vec<_>) =
                lines::words(line_body(old)).into_iter().partition(|word| left.contains(word));
            let shares_subject = kept.iter().any(|it| it.chars().count() >= MIN_SUBJECT_CHARS && words.contains(it));
            shares_subject && !gone.is_empty() && gone.iter().all(|word| words.contains(word))
        };
        self.removed.iter().chain(&self.added).any(|other| lines::echoes(line, other))
            || self.removed.iter().any(brings_back)
    }
}

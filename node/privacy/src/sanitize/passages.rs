//! Shows an author where its lesson lost something, without repeating a secret.

use folklore_protocol::LessonDraft;

use super::placeholder;

const MAX_PASSAGES: usize = 8;
/// The words on each side of a placeholder.
const CONTEXT_WORDS: usize = 3;

/// Each placeholder of a stored lesson with the words around it.
pub fn redacted_passages(lesson: &LessonDraft) -> Vec<String> {
    let LessonDraft { content, applies_when, not_when, title, task, .. } = lesson;
    // The title and the task mostly repeat the other fields.
    let mut passages: Vec<String> =
        [content, applies_when, not_when].into_iter().flat_map(|it| passages_of(it)).collect();
    if passages.is_empty() {
        passages = [title, task].into_iter().flat_map(|text| passages_of(text)).collect();
    }
    passages.dedup();
    passages.truncate(MAX_PASSAGES);
    passages
}

fn passages_of(text: &str) -> Vec<String> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let is_near_placeholder = |at: usize| {
        let mut near = words.iter().take(at + 1 + CONTEXT_WORDS).skip(at.saturating_sub(CONTEXT_WORDS));
        near.any(|word| placeholder::occurs_in(word))
    };
    let shown: Vec<usize> = (0..words.len()).filter(|at| is_near_placeholder(*at)).collect();
    let runs = shown.chunk_by(|first, second| first + 1 == *second);
    runs.map(|run| words[run[0]..=run[run.len() - 1]].join(" ")).collect()
}

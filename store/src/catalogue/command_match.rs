//! Decides whether a task names the command of a recovery lesson, so that the fix can be given before the error occurs.

use folklore_fixes::lesson_text::failing_command;
use folklore_protocol::LessonDraft;

use crate::search::embed::BuiltinEmbedder;

/// Whether `task` mentions the command whose failure the lesson is about.
pub(super) fn names_command(task: &str, lesson: &LessonDraft) -> bool {
    let Some(command) = failing_command(&lesson.applies_when).filter(|it| !it.is_empty()) else { return false };
    // A program such as `make` or `find` is also a word, so it counts only in code quotes or with an argument.
    let is_word = BuiltinEmbedder::new().tokens(command).is_ok_and(|pieces| pieces == 1);
    let continues_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    task.match_indices(command).any(|(at, _)| {
        let before = &task[..at];
        let after = &task[at + command.len()..];
        let next = || after.strip_prefix(' ').and_then(|rest| rest.split_whitespace().next());
        !before.ends_with(continues_name)
            && !after.starts_with(continues_name)
            && (!is_word || before.ends_with('`') || next().is_some_and(is_argument))
    })
}

/// Whether `word` is a flag, a path, an assignment or a placeholder.
fn is_argument(word: &str) -> bool {
    let word = word.trim_end_matches(['.', ',']);
    word.len() > 1
        && (word.starts_with(['-', '<', '[']) || word.contains(['/', '.', '=']) || word.chars().all(char::is_uppercase))
}

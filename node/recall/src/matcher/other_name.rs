//! Recognises a lesson that quotes an error's message with another name in it.
//!
//! A language has one message for every unknown argument, attribute or import. Within a team, the same message often
//! has the same cause. A stranger's lesson is about the name that it quotes.

use folklore_protocol::LessonDraft;
use folklore_store::phrases::{comparable, has_words};

/// The words that are compared: a name, and two beside it.
const WINDOW: usize = 3;
const MAX_MESSAGE_WORDS: usize = 64;

pub(super) fn quotes_other_name(lesson: &LessonDraft, message: &str) -> bool {
    let text = comparable(&[&lesson.title, &lesson.applies_when, &lesson.content].map(String::as_str).join("\n"));
    let message = comparable(message);
    let quoted: Vec<&str> = text.split(' ').collect();
    let stated: Vec<&str> = message.split(' ').take(MAX_MESSAGE_WORDS).collect();
    stated.windows(WINDOW).any(|stated| {
        quoted.windows(WINDOW).any(|quoted| {
            let mut differences = stated.iter().zip(quoted).filter(|(one, other)| bare(one) != bare(other));
            match (differences.next(), differences.next()) {
                (Some((own, other)), None) => is_name(own) && is_name(other) && !has_words(&text, last_part(own)),
                _ => false,
            }
        })
    })
}

fn bare(word: &str) -> &str {
    word.trim_matches(|c: char| !c.is_alphanumeric() && c != '_')
}

/// In `client.send is not a function`, the user has chosen the first part.
fn last_part(name: &str) -> &str {
    bare(name).rsplit(['.', ':']).next().unwrap_or_default()
}

/// A quoted word, a flag or a compound identifier. Paths and numbers differ between machines, and a single letter or
/// a word in angle brackets stands for any name.
fn is_name(word: &str) -> bool {
    let name = bare(word);
    let is_marked = word.starts_with(['\'', '-']) || name.contains(['_', '.', ':']);
    let is_path = word.trim_start_matches('\'').starts_with(['/', '.', '~']) || name.contains(":/");
    is_marked && !is_path && !word.contains('<') && name.len() > 1 && !last_part(word).starts_with(char::is_numeric)
}

#[cfg(test)]
mod tests {
    use folklore_protocol::LessonKind;

    use super::*;

    #[test]
    fn only_another_name_in_the_same_place_makes_another_error() {
        for (quoted, message, is_other) in [
            ("got an unexpected keyword argument 'app'", "f() got an unexpected keyword argument 'limit'", true),
            ("cannot import name 'Queue' from 'quill'", "cannot import name 'Topic' from 'quill'", true),
            ("no method named `gen` found for struct `Rng`", "no method named `pick` found for struct `Rng`", true),
            ("TypeError: queue.drain is not a function", "TypeError: list.flatten is not a function", true),
            ("error: unknown option --frozen", "error: unknown option --offline", true),
            ("TypeError: queue.drain is not a function", "TypeError: jobs.drain is not a function", false),
            ("unexpected keyword argument 'app', or proxies", "unexpected keyword argument 'proxies'", false),
            ("has no attribute '<name>'", "'Row' object has no attribute 'total'", false),
            ("cannot open file '/srv/a.db' in 1.5 s", "cannot open file '/tmp/b.sqlite' in 2.25 s", false),
        ] {
            let lesson = LessonDraft {
                kind: LessonKind::Pitfall,
                title: "A title".into(),
                applies_when: String::new(),
                not_when: String::new(),
                content: format!("It fails with `{quoted}`. Upgrade."),
                task: String::new(),
                domain: String::new(),
                tags: Vec::new(),
            };
            assert_eq!(quotes_other_name(&lesson, message), is_other, "{message}");
        }
    }
}

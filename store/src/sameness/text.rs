//! The same text: lessons that differ only in their layout.

use folklore_fixes::tags::WORDING_PREFIX;
use folklore_protocol::{LessonDraft, canonical};

/// Whether two lessons are equal apart from repeated spaces, blank lines, and each field's initial capital and final
/// full stop. Any other edit may change the meaning (`-d` and `-D`, `==` and `!=`, indentation).
pub(crate) fn is_same_text(a: &LessonDraft, b: &LessonDraft) -> bool {
    (a.kind, &a.domain, &a.tags) == (b.kind, &b.domain, &b.tags) && texts(a).eq(texts(b))
}

/// A hash that two lessons share if they differ at most in spacing, initial capitals and final full stops.
pub fn text_hash(lesson: &LessonDraft) -> [u8; 32] {
    let fields = (lesson.kind, &lesson.domain, &lesson.tags, texts(lesson).collect::<Vec<_>>());
    *blake3::hash(&canonical::encode(&fields)).as_bytes()
}

/// The tag that the copies of a passage share, in whichever note files they are. It is stored in signed lessons. A
/// lesson that was edited after its import keeps the tag of its earlier content.
pub fn wording_tag(content: &str) -> String {
    let text: String = content.split_whitespace().collect();
    format!("{WORDING_PREFIX}{}", &blake3::hash(text.as_bytes()).to_hex()[..16])
}

fn texts(lesson: &LessonDraft) -> impl Iterator<Item = String> {
    let LessonDraft { title, applies_when, not_when, content, task, .. } = lesson;
    [content, title, applies_when, not_when, task].into_iter().map(|text| normal_form(text))
}

fn normal_form(text: &str) -> String {
    // The dot of `git add .` is not a full stop, and spaces inside a string literal are significant.
    let text = text.strip_suffix('.').filter(|rest| rest.ends_with(char::is_alphanumeric)).unwrap_or(text);
    let collapse = |line: &str| {
        if !line.contains("  ") || line.starts_with(char::is_whitespace) || line.contains(['"', '\'', '`']) {
            return line.to_owned();
        }
        line.split(' ').filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
    };
    let lines: Vec<String> = text.lines().map(str::trim_end).filter(|line| !line.is_empty()).map(collapse).collect();
    let mut text = lines.join("\n");
    let starts_with_word = text.chars().skip(1).take_while(|c| !c.is_whitespace()).all(char::is_lowercase);
    if starts_with_word && let Some(initial) = text.get_mut(..1) {
        initial.make_ascii_lowercase();
    }
    text
}

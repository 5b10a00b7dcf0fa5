//! Finds a task that a program has not sent as a plain first prompt.

use serde::de::IgnoredAny;
use serde_json::{Deserializer, Value};

/// The words of prompts that only tell the model to begin, in English.
const CUE_WORDS: &str = "a above according ahead an and answer as begin case classify complete continue decide described \
    do execute follow generate give given go handle in input instructed instruction instructions it json message now ok \
    output please proceed process prompt provide question reply request respond response result run solve start system \
    task the this ticket to with write your";
/// The brackets of one text that may turn out not to begin JSON. Each can cost a pass over the text.
const MAX_FALSE_STARTS: usize = 32;
/// The levels of JSON within strings of JSON that are read.
const MAX_DEPTH: usize = 3;

/// Whether a prompt has no subject of its own, such as "Answer the question above.", so that the task must be in the
/// system message.
pub fn is_cue(prompt: &str) -> bool {
    let mut words = prompt.split(|it: char| !it.is_alphanumeric()).filter(|word| !word.is_empty());
    words.all(|word| CUE_WORDS.split(' ').any(|cue| cue.eq_ignore_ascii_case(word)))
}

/// Makes the words in a task's JSON readable: `"M\u00fcller\nwrote"` becomes `"Müller wrote"`.
///
/// The JSON stays valid. It may stand among other text, or in a string of other JSON.
pub fn unescaped(task: &str) -> String {
    unescaped_at(task, 0)
}

fn unescaped_at(task: &str, depth: usize) -> String {
    if depth == MAX_DEPTH || !task.contains('\\') {
        return task.to_owned();
    }
    if serde_json::from_str::<IgnoredAny>(task).is_ok() {
        return with_plain_strings(task, depth);
    }
    let mut plain = String::new();
    let mut rest = task;
    let mut false_starts = 0;
    while false_starts < MAX_FALSE_STARTS
        && let Some(start) = rest.find(['{', '['])
    {
        plain += &rest[..start];
        rest = &rest[start..];
        let length = json_length(rest).unwrap_or_else(|| {
            false_starts += 1;
            1
        });
        plain += &with_plain_strings(&rest[..length], depth);
        rest = &rest[length..];
    }
    plain + rest
}

/// The length of the JSON value with which `text` begins.
fn json_length(text: &str) -> Option<usize> {
    let mut values = Deserializer::from_str(text).into_iter::<IgnoredAny>();
    values.next()?.ok().map(|_| values.byte_offset())
}

fn with_plain_strings(json: &str, depth: usize) -> String {
    let mut plain = String::new();
    let mut rest = json;
    while let Some(start) = rest.find('"')
        && let Some(length) = json_length(&rest[start..])
    {
        let literal = &rest[start..start + length];
        plain += &rest[..start];
        match serde_json::from_str::<String>(literal) {
            Ok(text) => {
                plain += &Value::from(unescaped_at(&text, depth + 1).replace(['\n', '\r', '\t'], " ")).to_string()
            }
            // It has half of a surrogate pair.
            Err(_) => plain += literal,
        }
        rest = &rest[start + length..];
    }
    plain + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_escapes_within_json_are_resolved() {
        for (task, expected) in [
            (r#"{"z": "Hi,\nbesch\u00e4digt \ud83d\udce6", "a": 1.0}"#, r#"{"z": "Hi, beschädigt 📦", "a": 1.0}"#),
            (r#"[urgent] Ticket: ["\u7834\u640d"] ok"#, r#"[urgent] Ticket: ["破損"] ok"#),
            (r#""{\"body\": \"a\\nb\"}""#, r#""{\"body\": \"a b\"}""#),
        ] {
            assert_eq!(unescaped(task), expected);
        }
        for task in [r#"{"path": "C:\\new"}"#, r#"main() { puts("a\n"); }"#, r#"["\ud83d"]"#, r#"{"cut": "a\n"#] {
            assert_eq!(unescaped(task), task);
        }
    }

    #[test]
    fn a_cue_has_no_subject() {
        assert!(["", ".", "Go!", "Please answer the question above."].into_iter().all(is_cue));
        assert!(!["Hi", "Process order 17.", "Run the tests", "返金して"].into_iter().any(is_cue));
    }
}

//! Turns the error messages that a document quotes as its symptoms into trigger phrases.

use std::sync::LazyLock;

use folklore_store::phrases::is_too_general;
use regex::Regex;

use super::{blocks::fence, passages::pattern};

/// Four phrases of this size leave room for a condition and for paths.
const MAX_PHRASE_BYTES: usize = 100;
/// A message of fewer words needs an error code.
const MIN_WORDS: usize = 3;
/// A longer symptom without quotation marks is taken for a description.
const MAX_UNQUOTED_WORDS: usize = 10;
/// The languages of a code block that shows output rather than source.
const OUTPUT_LANGUAGES: [&str; 10] =
    ["", "text", "txt", "plaintext", "console", "log", "output", "sh", "bash", "shell"];

static QUOTATION: LazyLock<Regex> = LazyLock::new(|| pattern(r#"``(.+?)``|`([^`]+)`|"([^"]+)"|“([^”]+)”"#));
static FAILURE: LazyLock<Regex> = LazyLock::new(|| {
    pattern(concat!(
        r"(?i)(?:error|exception|warning)\b|n't\b|\b(?:fatal|panic(?:ked)?|fail(?:ed|ure)|cannot|not|no|unable|denied|refused",
        r"|invalid|unknown|undefined|unexpected|unsupported|missing|exceeded|timed out|already|too many|out of|mismatch)(?:[ :.,!]|\z)",
    ))
});
/// The words that introduce a message.
static INTRODUCTION: LazyLock<Regex> = LazyLock::new(|| {
    pattern(concat!(
        r"(?i)\b(?:(?:fail|stop|exit|abort|crash|die)[a-z]* with|says|prints|shows|logs|reports|throws|raises|error|message)",
        r"[ :*]*\z",
    ))
});
/// The start of a message that stands without quotation marks.
static UNQUOTED: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"\A(?:Uncaught )?(?:[A-Za-z.:]*(?:Error|Exception)|[A-Za-z]+::[A-Za-z:]+|error[^:]{0,10}|fatal|FATAL|ERROR|panic): ",
    )
});
static ERROR_CODE: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r"\b(?:ERR_[A-Z_]+|E_[A-Z_]+|E(?:NO|ADDR|CONN|ACCES|RESOLVE)[A-Z]*|[A-Z]{1,3}[0-9]{4,5})\b")
});
/// A word that differs from one occurrence to the next: a number, an absolute path, a position, an id or a placeholder.
static VARIABLE: LazyLock<Regex> = LazyLock::new(|| {
    pattern(concat!(
        r#"\A['"(\[#]*(?:[0-9]|~?/|[A-Z]:\\|[XN]['":,]*\z)|:[0-9]+|\([0-9]+,|[0-9a-f]{8}"#,
        r"|\.\.\.|…|\A['\x22]?(?:<.+>|\{.+\})|\[REDACTED",
    ))
});

/// The phrases for the messages in a description of symptoms, in its order.
pub(super) fn phrases_in(text: &str) -> Vec<String> {
    let mut messages = Vec::new();
    let mut prose = String::new();
    let mut language = None;
    for line in text.lines().map(str::trim) {
        if let Some(marks) = fence(line) {
            language = if language.is_some() { None } else { Some(line[marks.len()..].trim()) };
        } else if let Some(language) = language {
            let is_output =
                OUTPUT_LANGUAGES.contains(&language) && !line.starts_with(['$', '#']) && !line.starts_with("at ");
            if is_output && reports_failure(line) {
                messages.push(line);
            }
        } else {
            let bare = line.trim_start_matches(['-', '>', ' ']);
            let is_label = bare.starts_with("Error: `") || bare.starts_with("Error: \"");
            if (UNQUOTED.is_match(bare) && !is_label) || (line.starts_with('>') && reports_failure(bare)) {
                messages.push(bare);
            } else {
                prose.extend([line, " "]);
            }
        }
    }
    messages.into_iter().chain(quoted_messages(&prose)).filter_map(phrase_for).collect()
}

/// The phrases for one of the symptoms in front matter, which is often a message without quotation marks.
pub(super) fn phrases_in_symptom(symptom: &str) -> Vec<String> {
    let quoted = phrases_in(symptom);
    let is_message = reports_failure(symptom) && symptom.split_whitespace().count() <= MAX_UNQUOTED_WORDS;
    if quoted.is_empty() && is_message { Vec::from_iter(phrase_for(symptom)) } else { quoted }
}

fn quoted_messages(prose: &str) -> Vec<&str> {
    let mut messages = Vec::new();
    let mut previous_end = 0;
    for found in QUOTATION.captures_iter(prose) {
        let mut groups = found.iter().flatten();
        let (Some(whole), Some(quoted)) = (groups.next(), groups.next()) else { continue };
        if reports_failure(quoted.as_str()) || INTRODUCTION.is_match(&prose[previous_end..whole.start()]) {
            messages.push(quoted.as_str());
        }
        previous_end = whole.end();
    }
    messages
}

fn reports_failure(text: &str) -> bool {
    FAILURE.is_match(text) || ERROR_CODE.is_match(text)
}

/// The longest sequence of a message's words that will be the same next time.
fn phrase_for(message: &str) -> Option<String> {
    let words: Vec<&str> = message.split_whitespace().collect();
    let stable = words.split(|word| VARIABLE.is_match(word)).max_by_key(|words| words.concat().len())?;
    let mut phrase = String::new();
    for word in stable {
        if phrase.len() + word.len() > MAX_PHRASE_BYTES {
            break;
        }
        phrase.extend([*word, " "]);
    }
    let phrase = phrase.trim_end_matches([' ', '.', ',', ':']);
    let is_specific =
        phrase.split(' ').count() >= MIN_WORDS || ERROR_CODE.is_match(phrase) || UNQUOTED.is_match(phrase);
    // Any failure ends with such a line.
    let is_exit_status = phrase.ends_with("exit code") || phrase.ends_with("exit status");
    (is_specific && !is_exit_status && !is_too_general(phrase)).then(|| phrase.to_owned())
}

//! Removes the Markdown that would be misread as syntax or as the end of a clause.

use std::sync::LazyLock;

use regex::Regex;

use crate::privacy::sanitize::words::is_function_word;

/// `text` without emphasis, and with each wrapped sentence on one line. Its commands must be in backticks.
pub(super) fn plain(text: &str) -> String {
    // A single asterisk may be a wildcard, and so may two in a path.
    static EMPHASIS: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\*\*([^*/\s][^*\n]*)\*\*").expect("the pattern is valid"));
    let mut plain = String::new();
    for line in EMPHASIS.replace_all(text, "$1").lines() {
        if continues(plain.rsplit('\n').next().unwrap_or_default(), line) {
            plain.extend([" ", line.trim_start()]);
        } else {
            // A bullet would be read as a wildcard.
            let item = line.trim_start().strip_prefix("* ");
            plain.extend(["\n", if item.is_some() { "• " } else { "" }, item.unwrap_or(line)]);
        }
    }
    plain
}

fn continues(previous: &str, line: &str) -> bool {
    let Some(last) = previous.split_whitespace().last() else { return false };
    let is_code = previous.starts_with("+ ") || previous.starts_with("$ ");
    let is_open = last.ends_with(',') || is_function_word(last) || last.eq_ignore_ascii_case("never");
    let is_indented_prose = line.starts_with(' ') && last.ends_with(char::is_alphabetic);
    let first = line.trim_start().chars().next().unwrap_or_default();
    !is_code && (is_open && first == '`' || (is_open || is_indented_prose) && first.is_lowercase())
}

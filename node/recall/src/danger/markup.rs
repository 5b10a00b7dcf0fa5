//! Removes the Markdown that would be misread as syntax or as the end of a clause.

use std::sync::LazyLock;

use folklore_privacy::is_function_word;
use regex::Regex;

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
            // A bullet would be read as a wildcard, or as a line that a diff removes.
            let dashed = line.trim_start().strip_prefix("- ").filter(|item| is_sentence(item));
            let item = line.trim_start().strip_prefix("* ").or(dashed);
            plain.extend(["\n", if item.is_some() { "• " } else { "" }, item.unwrap_or(line)]);
        }
    }
    plain
}

fn is_sentence(text: &str) -> bool {
    text.starts_with(|first: char| first.is_uppercase() || first == '`') && text.split(' ').any(is_function_word)
}

fn continues(previous: &str, line: &str) -> bool {
    let Some(last) = previous.split_whitespace().last() else { return false };
    let is_code = previous.starts_with("+ ") || previous.starts_with("$ ");
    let is_open = last.ends_with(',') || is_function_word(last) || last.eq_ignore_ascii_case("never");
    let is_indented_prose = line.starts_with(' ') && last.ends_with(char::is_alphabetic);
    let first = line.trim_start().chars().next().unwrap_or_default();
    !is_code && (is_open && first == '`' || (is_open || is_indented_prose) && first.is_lowercase())
}

#[cfg(test)]
mod tests {
    use crate::danger::Danger;

    #[test]
    fn an_item_of_a_list_is_no_line_of_a_diff() {
        assert_eq!(Danger::of("Go by the flags:\n- Send a case with `review_required` to a manager.", &[]), None);
        assert_eq!(Danger::of("Edit the view:\n- @login_required", &[]), Some(Danger::DisablesSecurity));
    }
}

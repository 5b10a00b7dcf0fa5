//! Finds the string literals of JavaScript code, without running it. Code that builds a string can hide it from this.

use std::{collections::BTreeSet, iter::Peekable, str::Chars};

/// Stands for a literal in [`Scanned::outline`].
const MARK: char = '"';

#[derive(Default)]
struct Scanned {
    /// The literals' texts. A template has one for each part between its expressions.
    texts: Vec<String>,
    /// The code without comments, regular expressions and white space, and with a [`MARK`] for each of `texts`.
    outline: String,
}

pub(crate) fn strings(code: &str) -> Vec<String> {
    scan(code).texts
}

/// The tools of the calls that the code spells out, as `["TOOL", {...}]` or after `yield [`.
pub(crate) fn called_tools(code: &str) -> BTreeSet<String> {
    let Scanned { texts, outline } = scan(code);
    let is_name = |text: &str| !text.is_empty() && text.chars().all(|c| c.is_alphanumeric() || "_-.".contains(c));
    let mut tools = BTreeSet::new();
    for (text, (at, _)) in texts.into_iter().zip(outline.match_indices(MARK)) {
        let before = &outline[..at];
        let after = &outline[at + 1..];
        let is_pair = before.ends_with('[') && after.starts_with(",{");
        let is_yielded = before.ends_with("yield[[") && after.starts_with(',');
        if (is_pair || is_yielded) && is_name(&text) {
            tools.insert(text);
        }
    }
    tools
}

fn scan(code: &str) -> Scanned {
    let mut scanned = Scanned::default();
    let mut chars = code.chars().peekable();
    // For each open brace, whether it is that of a template's expression.
    let mut braces = Vec::new();
    while let Some(c) = chars.next() {
        let resumes_template = c == '}' && braces.pop() == Some(true);
        match c {
            _ if resumes_template || matches!(c, '"' | '\'' | '`') => {
                let (text, has_expression) = read_literal(&mut chars, if resumes_template { '`' } else { c });
                scanned.texts.push(text);
                scanned.outline.push(MARK);
                if has_expression {
                    braces.push(true);
                    scanned.outline.push('(');
                }
            }
            '/' if chars.next_if_eq(&'/').is_some() => while chars.next_if(|c| *c != '\n').is_some() {},
            '/' if chars.next_if_eq(&'*').is_some() => skip_comment(&mut chars),
            '/' if expects_value(&scanned.outline) => {
                skip_regex(&mut chars);
                scanned.outline.push('_');
            }
            '{' => {
                braces.push(false);
                scanned.outline.push(c);
            }
            _ if c.is_whitespace() => {}
            _ => scanned.outline.push(c),
        }
    }
    scanned
}

/// Reads up to the closing `quote`, or to a template's next expression. Returns whether it was the latter.
fn read_literal(chars: &mut Peekable<Chars<'_>>, quote: char) -> (String, bool) {
    let mut text = String::new();
    while let Some(c) = chars.next() {
        match c {
            _ if c == quote => break,
            '\n' if quote != '`' => break,
            '$' if quote == '`' && chars.next_if_eq(&'{').is_some() => return (text, true),
            '\\' => text.extend(chars.next().map(|escaped| match escaped {
                'n' | 'r' => '\n',
                't' => '\t',
                other => other,
            })),
            _ => text.push(c),
        }
    }
    (text, false)
}

fn skip_comment(chars: &mut Peekable<Chars<'_>>) {
    while let Some(c) = chars.next() {
        if c == '*' && chars.next_if_eq(&'/').is_some() {
            return;
        }
    }
}

/// Whether a slash after this code begins a regular expression, and is no division.
fn expects_value(outline: &str) -> bool {
    let ends_value = outline.ends_with(|c: char| c.is_alphanumeric() || "_$)]".contains(c) || c == MARK);
    !ends_value || outline.ends_with("return")
}

fn skip_regex(chars: &mut Peekable<Chars<'_>>) {
    let mut is_in_class = false;
    while let Some(c) = chars.next() {
        match c {
            '\n' => return,
            '/' if !is_in_class => return,
            '[' => is_in_class = true,
            ']' => is_in_class = false,
            '\\' => {
                chars.next();
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_regular_expressions_and_divisions_hide_no_string() {
        let code =
            "// it's\nconst a = x / 2 + 'one' / y; /* \"no\" */ s.split(/[\"/]/); `two ${f({k: \"three\"})} four`";
        assert_eq!(strings(code), ["one", "two ", "three", " four"]);
    }

    #[test]
    fn only_calls_name_tools() {
        let code = r#"yield [["search", query]]; yield ids.map((id) => ["fetch", { id }]); row["a"]; ["b", "c"];"#;
        assert_eq!(Vec::from_iter(called_tools(code)), ["fetch", "search"]);
    }
}

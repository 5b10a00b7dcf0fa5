//! Masks what a browser agent types into a password's field.
//!
//! Only the page shows that `fill {"bid": "12", "value": "moss"}` types a password, so a run remembers its page's
//! fields and its [`TypedPassword`]s. A script's code may have a password before any call shows it to be one. Such code
//! loses the values that it may type.

use std::{collections::HashSet, ops::Range, sync::LazyLock};

use folklore_api::SCRIPT_TOOL;
use folklore_formats::page::TYPED_FIELDS;
use regex::Regex;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    marker::{self, Fingerprint},
    placeholder,
    render::replace_value,
    words::is_listed,
};

/// A shorter password occurs in other texts by chance.
const MIN_DISTINCT_CHARS: usize = 6;
/// A shorter text in a script is an element's id or a separator.
const MIN_LITERAL_CHARS: usize = 3;
/// The strings that are masked in one script.
const MAX_LITERALS: usize = 256;

/// A password that can be found in a text, and is not kept itself. It has the hash that its marker shows anyway.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct TypedPassword {
    fingerprint: Fingerprint,
    bytes: usize,
    /// Whether later steps lose it too. A password such as `admin` would take that word out of every page.
    pub is_distinct: bool,
}

impl TypedPassword {
    /// One for each spelling: its own, that within JSON, and that within a script's code within JSON.
    pub fn spellings_of(password: &str) -> Vec<Self> {
        if password.is_empty() || is_masked(password) {
            return Vec::new();
        }
        let is_distinct = password.chars().count() >= MIN_DISTINCT_CHARS && !is_listed(&password.to_lowercase());
        let in_json = escaped(password);
        let mut spellings = vec![password.to_owned(), in_json.clone(), escaped(&in_json)];
        spellings.dedup();
        spellings.iter().map(|it| Self { fingerprint: Fingerprint::of(it), bytes: it.len(), is_distinct }).collect()
    }

    /// For a value that may be no password, and so stays in later steps.
    pub fn for_one_step(self) -> Self {
        Self { is_distinct: false, ..self }
    }

    /// Replaces it wherever it is no part of a longer word.
    pub fn mask(&self, text: &mut String) {
        let is_word = |it: char| it.is_ascii_alphanumeric() || it == '_';
        let mut starts = text.char_indices().map(|(at, _)| at).filter(|at| !text[..*at].ends_with(is_word));
        let found = starts.find_map(|at| {
            let (value, rest) = text[at..].split_at_checked(self.bytes)?;
            (!rest.starts_with(is_word) && Fingerprint::of(value) == self.fingerprint).then_some(value)
        });
        if let Some(value) = found {
            *text = replace_value(text, value, &self.fingerprint.credential_marker());
        }
    }
}

/// Replaces passwords that were typed into a page, wherever a call or its output has them.
pub fn mark_passwords(passwords: &[String], action: &mut String, output: &mut String) {
    for password in passwords.iter().filter(|it| !is_masked(it)) {
        let marker = Fingerprint::of(password).credential_marker();
        *action = replace_value(action, password, &marker);
        *output = replace_value(output, password, &marker);
    }
}

/// The strings that a script's code gives a tool to type, directly or through a variable. Empty for any other call.
pub fn typed_by_script(action: &str) -> Vec<String> {
    static VARIABLE: LazyLock<Regex> =
        LazyLock::new(|| pattern(&format!(r#"\b(?:{})["']?\s*:\s*([\p{{L}}_]\w*)"#, TYPED_FIELDS.join("|"))));
    let mut values = Vec::new();
    for code in action.lines().filter_map(code_that_types) {
        let mut names = HashSet::from(TYPED_FIELDS);
        names.extend(VARIABLE.captures_iter(&code).filter_map(|found| Some(found.get(1)?.as_str())));
        for place in literals(&code) {
            if name_before(&code[..place.start]).is_some_and(|name| names.contains(name)) {
                values.push(unquoted(&code[place]).to_owned());
            }
        }
    }
    values
}

/// Masks the strings of a script that may type one, and has not run yet. Tools' names, keys and URLs stay.
pub fn mask_pending_script(action: &mut String) {
    let mut values = Vec::new();
    for code in action.lines().filter_map(code_that_types) {
        for place in literals(&code) {
            let before = code[..place.start].trim_end();
            let after = code[place.end..].trim_start();
            let has_arguments =
                after.strip_prefix(',').is_some_and(|it| !it.trim_start().starts_with(['"', '\'', '`']));
            let is_tool = before.ends_with('[') && has_arguments;
            let is_key = before.ends_with(['{', ',']) && after.starts_with(':');
            let value = unquoted(&code[place]);
            if !is_tool && !is_key && !value.contains("://") {
                values.push(value.to_owned());
            }
        }
    }
    mark_passwords(&values, action, &mut String::new());
}

/// Whether `masked` is `text` with markers in the place of some values.
pub fn is_masked_form(masked: &str, text: &str) -> bool {
    let mut expression = String::from("(?s)^");
    let mut copied = 0;
    for place in marker::find(masked) {
        expression += &regex::escape(&masked[copied..place.start]);
        expression += ".+";
        copied = place.end;
    }
    expression += &regex::escape(&masked[copied..]);
    Regex::new(&(expression + "$")).is_ok_and(|expression| expression.is_match(text))
}

/// The code in a call of the script tool, if it names a tool that types.
fn code_that_types(call: &str) -> Option<String> {
    static TYPING_TOOL: LazyLock<Regex> =
        LazyLock::new(|| pattern(r#"(?i)\[\s*["'`][\w.-]*(?:fill|type|input|press)[\w.-]*["'`]\s*,"#));
    let (tool, arguments) = call.split_once(' ')?;
    if !tool.ends_with(SCRIPT_TOOL) {
        return None;
    }
    let code = match serde_json::from_str::<Value>(arguments) {
        Ok(arguments) => arguments["code"].as_str()?.to_owned(),
        // A long call is cut in its middle.
        Err(_) => arguments.split_once(":\"")?.1.replace("\\\"", "\"").replace("\\n", "\n"),
    };
    TYPING_TOOL.is_match(&code).then_some(code)
}

/// The places of a code's strings, with their quotes.
fn literals(code: &str) -> impl Iterator<Item = Range<usize>> {
    static LITERAL: LazyLock<Regex> = LazyLock::new(|| pattern(r#""(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`[^`]*`"#));
    let found = LITERAL.find_iter(code).filter(|it| unquoted(it.as_str()).chars().count() >= MIN_LITERAL_CHARS);
    found.map(|it| it.range()).take(MAX_LITERALS)
}

fn unquoted(literal: &str) -> &str {
    &literal[1..literal.len() - 1]
}

/// The key or the variable that gets the value which follows `code`.
fn name_before(code: &str) -> Option<&str> {
    let name = code.trim_end().strip_suffix([':', '='])?.trim_end().trim_end_matches(['"', '\'']);
    name.rsplit(|it: char| !it.is_alphanumeric() && it != '_').next()
}

fn is_masked(value: &str) -> bool {
    placeholder::occurs_in(value) || marker::is_marker(value)
}

/// As JSON spells it, without the quotes.
fn escaped(text: &str) -> String {
    unquoted(&Value::from(text).to_string()).to_owned()
}

fn pattern(expression: &str) -> Regex {
    Regex::new(expression).expect("the expression is valid")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(code: &str) -> String {
        format!("script {}", serde_json::json!({ "code": code }))
    }

    #[test]
    fn a_password_is_found_by_its_hash_in_each_spelling() {
        let mut text = format!(r#"moss"7 {} moss"77"#, script(r#"yield [["fill", {value: "moss\"7"}]]"#));
        for password in TypedPassword::spellings_of("moss\"7") {
            password.mask(&mut text);
        }
        assert_eq!(text.matches("moss").count(), 1, "{text}");
        assert!(text.ends_with(r#"moss"77"#));
        assert!(!TypedPassword::spellings_of("admin")[0].is_distinct);
    }

    #[test]
    fn a_script_types_the_values_of_its_typing_arguments() {
        let code = r#"const word = 'moss'; yield [["fill", {"value": word}], ["type", {text: `fern`}]]; return "done""#;
        assert_eq!(typed_by_script(&script(code)), ["moss", "fern"]);
        assert!(typed_by_script(&script(r#"yield [["send_mail", {text: "Hello"}]]"#)).is_empty());
    }

    #[test]
    fn a_pending_script_keeps_its_tools_and_is_recognised_later() {
        let code =
            r#"yield [["open", {url: "https://a.example"}]]; for (it of ["moss"]) yield [["fill", {value: it}]]"#;
        let mut pending = script(code);
        mask_pending_script(&mut pending);
        assert!(!pending.contains("moss") && pending.contains("fill") && pending.contains("https://a.example"));
        assert!(is_masked_form(&pending, &script(code)));
        assert!(!is_masked_form(&pending, &script(&code.replace("open", "visit"))));
    }
}

//! Compares the arguments of two calls of one tool.

use serde_json::{Map, Value};

use crate::fix::{Basis, Clause, Verb};
use crate::text::{is_typo, mentions, stems};

pub(super) struct ArgumentChange {
    pub name: String,
    /// `None` for another value, which says nothing about other tasks, and for advice that would only name an argument.
    pub advice: Option<Clause>,
    pub basis: Basis,
}

/// The changes from `old` to `new`, also within nested objects. `error` is the failed call's output.
pub(super) fn compare(old: &Map<String, Value>, new: &Map<String, Value>, error: &str) -> Vec<ArgumentChange> {
    let mut changes = Vec::new();
    let mut removed: Vec<(&String, &Value)> = old.iter().filter(|(key, _)| !new.contains_key(*key)).collect();
    let if_named = |names: &[&str]| match names.iter().any(|name| mentions(error, name)) {
        true => Basis::Requested,
        false => Basis::Observed,
    };
    for (key, value) in new {
        let (advice, basis) = match (old.get(key), value) {
            (Some(before), _) if before == value => continue,
            (Some(Value::Object(before)), Value::Object(after)) => {
                changes.extend(compare(before, after, error));
                continue;
            }
            (Some(before), _) => (changed_value(key, before, value, error), value_basis(key, before, value, error)),
            (None, _) => match removed
                .iter()
                .position(|(name, before)| *before == value || name.contains(key.as_str()) || key.contains(*name))
                .map(|at| removed.remove(at).0)
            {
                Some(before) => {
                    let advice = (!is_typo(before, key)).then(|| Clause::instead_of(Verb::Pass, key, before));
                    (advice, if_named(&[key, before]))
                }
                None => (added_argument(key, value, error), if_named(&[key])),
            },
        };
        changes.push(ArgumentChange { name: key.clone(), advice, basis });
    }
    changes.extend(removed.into_iter().map(|(key, _)| ArgumentChange {
        name: key.clone(),
        advice: None,
        basis: Basis::Doubtful,
    }));
    changes
}

/// Any valid value gets past validation. It is the fix only if it means the same, or if the error proposes it.
fn value_basis(key: &str, old: &Value, new: &Value, error: &str) -> Basis {
    match (old, new) {
        (Value::String(before), Value::String(after)) if is_option(key, new) && !before.eq_ignore_ascii_case(after) => {
            let is_proposed =
                mentions(&error.replace(before, ""), after) && !regex!("(?i)not found|not exist").is_match(error);
            if is_proposed { Basis::Requested } else { Basis::Doubtful }
        }
        (Value::String(_), Value::String(_)) => Basis::Observed,
        _ if mentions(error, key) => Basis::Requested,
        _ => Basis::Observed,
    }
}

/// Advice for an argument that only the retry has.
fn added_argument(key: &str, value: &Value, error: &str) -> Option<Clause> {
    // The value of a required argument, and any proper name, was this task's choice.
    let is_choice = regex!(r#"^"[A-Z][a-z]"#).is_match(&value.to_string())
        || mentions(error, key) && regex!("(?i)required|missing").is_match(error);
    let is_dictated = value.as_str().is_none_or(|text| mentions(error, text));
    (is_option(key, value) && (is_dictated || !is_choice)).then(|| pass(key, value, None))
}

fn changed_value(key: &str, old: &Value, new: &Value, error: &str) -> Option<Clause> {
    if type_name(old) != type_name(new) {
        return Some(Clause::new(Verb::Pass, key, format!(" as {}, not as {}", type_name(new), type_name(old))));
    }
    let quotes = |value: &Value| mentions(error, value.to_string().trim_matches('"'));
    let is_about_value = regex!(r"(?i)invalid|unsupported|must|allowed|exceed|too (large|many|long)|not found|format");
    if stems(key).is_disjoint(&stems(error)) && !quotes(old) && !quotes(new) && !is_about_value.is_match(error) {
        return None;
    }
    match (old, new) {
        (Value::Number(_), Value::Number(_)) => changed_number(key, old, new, error),
        (Value::String(before), Value::String(after)) => {
            if is_option(key, new) && (before.len() <= 24 || mentions(&error.replace(before, ""), after)) {
                let is_other_subject = regex!("(?i)not found|not exist").is_match(error) && !mentions(error, after);
                let is_slip = is_typo(before, after) && !before.eq_ignore_ascii_case(after);
                (!is_other_subject && !is_slip).then(|| pass(key, new, Some(old)))
            } else {
                changed_format(key, before, after, error)
            }
        }
        _ => is_option(key, new).then(|| pass(key, new, None)),
    }
}

fn changed_number(key: &str, old: &Value, new: &Value, error: &str) -> Option<Clause> {
    if key.contains("limit") && !mentions(error, &new.to_string()) && new.as_f64() < old.as_f64() {
        Some(Clause::new(Verb::PassSmaller, key, ""))
    } else if regex!(r"(?i)limit|size|timeout|max|per_?page|depth|version|port").is_match(key) {
        Some(pass(key, new, Some(old)))
    } else if old.is_f64() && !new.is_f64() && regex!("(?i)integer|whole").is_match(error) {
        Some(Clause::new(Verb::Pass, key, " as an integer"))
    } else {
        None
    }
}

/// Advice for the same value in another notation, such as a date.
fn changed_format(key: &str, before: &str, after: &str, error: &str) -> Option<Clause> {
    let form = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "N");
    let digits = regex!("[0-9]+").find_iter(before).map(|run| run.as_str()).max_by_key(|run| run.len());
    let is_same_value = digits.is_some_and(|digits| after.contains(digits)) || mentions(error, "format");
    let is_formatted = after.len() <= 32
        && !regex!(r"^\s|[{};=]").is_match(after)
        && after.chars().filter(|c| c.is_alphabetic()).count() <= 4;
    let outline = |text: &str| regex!(r"[0-9]+").replace_all(text, "0").into_owned();
    let differs = outline(before) != outline(after) || mentions(error, "format");
    (is_same_value && is_formatted && differs && form(before) != form(after) && form(after) != after)
        .then(|| Clause::new(Verb::Write, key, format!(" in the form {} (N is a digit)", form(after))))
}

fn pass(key: &str, value: &Value, instead_of: Option<&Value>) -> Clause {
    let rest = instead_of.map(|old| format!(" instead of {old}")).unwrap_or_default();
    Clause::new(Verb::Pass, format!("\"{key}\": {value}"), rest)
}

fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "an array",
        Value::Object(_) => "an object",
    }
}

/// Whether a value is a switch or one of a few choices, as opposed to one task's data.
pub(super) fn is_option(key: &str, value: &Value) -> bool {
    let is_data = regex!(
        r"(?i)(^|_)ids?$|(?-i:Ids?$)|name|user|recipient|path|query|pattern|text|str|content|title|summary|token|key|pass",
        r"|regex|^(to|from)$",
    );
    let is_choice =
        |text: &str| text.len() <= 24 && regex!(r"^[A-Za-z]+([ _/-][A-Za-z]+){0,2}(-?[0-9])?$").is_match(text);
    value.is_boolean() || !is_data.is_match(key) && value.as_str().is_some_and(is_choice)
}

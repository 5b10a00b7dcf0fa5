//! Finds a run's ids in a routine's code, however short they are.
//!
//! In prose, a short number equals an id by chance and does no harm. Code would send it in every customer's calls. Code
//! is also full of limits and sizes, so a number counts only if its label or its form speaks for an id.

use std::collections::{BTreeSet, HashMap};

use folklore_store::run::Step;

use super::shared::{labelled_values, names_customer};
use crate::sanitize::{
    fields::IDS,
    routine::{JsTokenKind, is_size, tokens},
    sources::plain,
    tool_names::called_by,
    words::{among, is_digits, pieces, segments},
};

/// Beside [`IDS`], the last words of an id's label.
const ID_WORDS: &str = "ids uid cid pk no nr";
/// A shorter id is in much code by chance, unless both have it as a customer's.
const MIN_DISTINCT_BYTES: usize = 3;

/// What a label says about its value, the weakest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Meaning {
    Unknown,
    Id,
    /// The id of a person, an account or one of their records.
    CustomersId,
}

impl Meaning {
    /// A bare `id` is that of whatever `tool` handles.
    fn of(label: &str, tool: &str) -> Self {
        let Some(last) = pieces(label).last() else { return Self::Unknown };
        let names_id = among(last, IDS) || among(last, ID_WORDS);
        let subject = if last == label { tool } else { label };
        if names_customer(last) || (names_id && names_customer(subject)) {
            Self::CustomersId
        } else if names_id {
            Self::Id
        } else {
            Self::Unknown
        }
    }
}

/// The values in `code` that the calls or results of `steps` have as ids.
pub fn ids_in_code<'s>(code: &str, steps: impl Iterator<Item = &'s Step>) -> BTreeSet<String> {
    let steps = Vec::from_iter(steps);
    let tools = called_by(steps.iter().copied());
    let in_runs = ids_of(steps.into_iter());
    let is_runs_id = |in_code: Meaning, value: &str| match (in_code, in_runs.get(value)) {
        (Meaning::Id | Meaning::CustomersId, Some(Meaning::CustomersId)) | (Meaning::CustomersId, Some(_)) => true,
        (Meaning::Id, Some(_)) => value.len() >= MIN_DISTINCT_BYTES,
        (Meaning::Unknown, Some(Meaning::CustomersId)) => value.len() > 1 && !is_round(value),
        _ => false,
    };
    let mut found = BTreeSet::new();
    for (label, value) in labelled_values(code) {
        if is_runs_id(Meaning::of(label, ""), value) {
            found.insert(value.to_owned());
        }
    }
    for literal in tokens(code).iter().filter(|token| matches!(token.kind, JsTokenKind::Number | JsTokenKind::String)) {
        if tools.contains(&literal.text) {
            continue;
        }
        let distinct = segments(&literal.text).filter(|value| value.len() >= MIN_DISTINCT_BYTES);
        found.extend(distinct.filter(|value| is_runs_id(Meaning::Unknown, value)).map(String::from));
    }
    found
}

fn ids_of<'s>(steps: impl Iterator<Item = &'s Step>) -> HashMap<String, Meaning> {
    let mut ids = HashMap::new();
    for call in steps.filter(|step| step.is_call()) {
        let tool = call.action.split([' ', '(']).next().unwrap_or_default();
        for text in [plain(&call.action), plain(&call.observation)] {
            for (label, value) in labelled_values(&text) {
                let meaning = Meaning::of(label, tool);
                if meaning != Meaning::Unknown && has_form_of_id(value) {
                    let known = ids.entry(value.to_owned()).or_insert(meaning);
                    *known = meaning.max(*known);
                }
            }
        }
    }
    ids
}

/// One word with a digit. A script's step has code, in which a label may precede an expression. No record has the id 0.
fn has_form_of_id(value: &str) -> bool {
    let is_word = value.chars().all(|c| c.is_alphanumeric() || "-_.#".contains(c));
    is_word && value != "0" && value.contains(char::is_numeric)
}

/// Whether a number has the form of a limit or a size.
fn is_round(value: &str) -> bool {
    is_digits(value) && (value.ends_with('0') || is_size(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_an_id_by_its_label_or_its_form() {
        let steps = [
            ("whoami {}", r#"{"customer_id": 731, "account": 7, "order_count": 12, "uid": 408}"#),
            (r#"get_order {"id": 50}"#, r#"{"invoice_ids": [1, 73]}"#),
            (r#"click {"id": 192}"#, r#"{"id": 3}"#),
            (r#"script {"code": "f(`tickets/${ticket}`)[0]; f({ order_id: rows[1].id })"}"#, "done"),
        ];
        let steps =
            steps.map(|(action, result)| Step { action: action.into(), observation: result.into(), ..Step::default() });
        for (code, expected) in [
            ("f({ customer_id: 731 })", "731"),
            ("if (me === 731) f()", "731"),
            ("f({ accountId: 7 })", "7"),
            ("f(`/orders/50/cancel`)", "50"),
            ("f('select * from t where invoice_id = 1')", "1"),
            ("const mine = 73;", "73"),
            ("f({ uid: '408' })", "408"),
            ("f({ limit: 50, page: 1, n: 12 }, rows[7], byte | 192)", ""),
            ("f(`tickets/${ticket}`)[0]; f({ order_id: rows[1].id })", ""),
            ("for (let id = 3; ; ) f({ customer_id: 208 })", ""),
        ] {
            assert_eq!(Vec::from_iter(ids_in_code(code, steps.iter())).join(" "), expected, "{code}");
        }
    }
}

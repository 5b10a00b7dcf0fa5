//! JSON schemas for answers.
//!
//! Evidence comes first, so that the model has picked out the facts before it advises. The constrained schema lists the
//! possible quotations, because small models cannot copy exactly, and bounds every field, so that they cannot loop.

use std::collections::BTreeMap;

use folklore_api::Ask;
use folklore_models::chat::Schemas;
use folklore_protocol::canonical::single_spaced;
use folklore_store::run::Run;
use serde_json::{Map, Value, json};

use super::{
    prompt::{RunPrompt, max_entries},
    quotation,
    trace::{self, succeeded},
};
use crate::{
    obstacle::has_obstacle,
    render::{QUOTE, StepNumber, breaks::pieces},
};

/// With more quotations than this the grammar is slow, so quoting is left free.
const MAX_LISTED_QUOTES: usize = 400;
const MAX_QUOTE_CHARS: usize = 100;

/// The schemas for the answer to `prompt`, which shows `runs`.
pub fn of(ask: Ask, prompt: &RunPrompt, runs: &[&Run]) -> Schemas {
    if trace::is_decomposition(ask, runs) {
        return Schemas { constrained: answer(ask, Value::Null, true), portable: answer(ask, Value::Null, false) };
    }
    let free = citation(ask, json!({"type": "string"}), json!({"type": "integer"}), json!({"type": "integer"}));
    let free = json!({"type": "array", "items": free});
    let mut evidence = listed_evidence(ask, prompt, runs).unwrap_or_else(|| free.clone());
    evidence["minItems"] = json!(if ask == Ask::Contrast || evidence.get("prefixItems").is_some() { 2 } else { 1 });
    evidence["maxItems"] = json!(2);
    Schemas { constrained: answer(ask, evidence, true), portable: answer(ask, free, false) }
}

/// With null for `evidence`, lessons have no such field.
fn answer(ask: Ask, evidence: Value, bounded: bool) -> Value {
    let bound = |mut schema: Value, keyword: &str, most: usize| {
        if bounded {
            schema[keyword] = json!(most);
        }
        schema
    };
    let text = |most| bound(json!({"type": "string"}), "maxLength", most);
    if ask == Ask::Judge {
        let verdict = json!({"type": "string", "enum": ["success", "failure", "partial", "unclear"]});
        return object([("evidence", evidence), ("reason", text(300)), ("verdict", verdict)]);
    }
    let fields = [
        ("evidence", evidence),
        ("applies_when", text(300)),
        ("content", text(900)),
        ("not_when", text(200)),
        ("title", text(150)),
    ];
    // When forced to name an exception, small models repeat the condition and so contradict the lesson.
    let is_wanted = |(name, schema): &(&str, Value)| !(schema.is_null() || (bounded && *name == "not_when"));
    let lesson = object(fields.into_iter().filter(is_wanted));
    object([("lessons", bound(json!({"type": "array", "items": lesson}), "maxItems", max_entries(ask)))])
}

/// Evidence limited to the lines that `prompt` shows. A contrast cites a failure and then a success. A lesson from a
/// recovery cites its obstacle and then an action, or a small model would make up its own remedy.
fn listed_evidence(ask: Ask, prompt: &RunPrompt, runs: &[&Run]) -> Option<Value> {
    let mut quotes: BTreeMap<StepNumber, Vec<String>> = BTreeMap::new();
    let numbered = |number: usize| runs.get(number.checked_sub(1)?);
    for (at, piece) in quotable_pieces(prompt)? {
        if let Ok(quote) = quotation::verify(&piece, at.step, numbered(at.run)?) {
            quotes.entry(at).or_default().push(quote);
        }
    }
    let any_of = |wanted: &dyn Fn(&Run, usize, &str) -> bool| {
        let choices = quotes.iter().filter_map(|(StepNumber { run: number, step }, lines)| {
            let run = numbered(*number)?;
            let lines: Vec<&String> = lines.iter().filter(|line| wanted(run, *step, line)).collect();
            (!lines.is_empty()).then(|| citation(ask, one_of(&lines), one_of(&[number]), one_of(&[step])))
        });
        let choices: Vec<Value> = choices.collect();
        (!choices.is_empty()).then(|| json!({"anyOf": choices}))
    };
    let pair = match ask {
        Ask::Contrast => any_of(&|run, _, _| !succeeded(run)).zip(any_of(&|run, _, _| succeeded(run))),
        Ask::Lessons if runs.first().is_some_and(|run| succeeded(run) && has_obstacle(&run.steps)) => {
            let obstacle = any_of(&|run, step, quote| step < run.steps.len() && !is_action(run, step, quote));
            obstacle.zip(any_of(&|run, step, quote| step > 1 && is_action(run, step, quote)))
        }
        _ => None,
    };
    Some(match pair {
        Some((first, second)) => json!({"type": "array", "prefixItems": [first, second]}),
        None => json!({"type": "array", "items": any_of(&|_, _, _| true)?}),
    })
}

/// The pieces of the steps in a prompt. They go to the provider too, so they are cut from the redacted text.
///
/// `None` if there are too many, or if redaction has joined lines, whose steps are then unknown.
fn quotable_pieces(RunPrompt { prompt, line_steps }: &RunPrompt) -> Option<Vec<(StepNumber, String)>> {
    let sent = prompt.outgoing().user;
    if sent.lines().count() != line_steps.len() {
        tracing::debug!("redaction joined lines of the prompt; leaving quotations unconstrained");
        return None;
    }
    let mut found = Vec::new();
    for (line, step) in sent.lines().zip(line_steps) {
        if let Some((step, quoted)) = step.zip(line.strip_prefix(QUOTE)) {
            found.extend(pieces(quoted, MAX_QUOTE_CHARS).map(|piece| (step, piece.to_owned())));
        }
    }
    (found.len() <= MAX_LISTED_QUOTES).then_some(found)
}

/// Whether a verified quotation of a step comes from its action.
fn is_action(run: &Run, step: usize, quote: &str) -> bool {
    single_spaced(&run.steps[step - 1].action).contains(quote)
}

fn one_of(values: &[impl serde::Serialize]) -> Value {
    json!({"enum": values})
}

fn citation(ask: Ask, quote: Value, run: Value, step: Value) -> Value {
    let fields = [("quote", quote), ("run", run), ("step", step)];
    object(fields.into_iter().filter(|(name, _)| ask == Ask::Contrast || *name != "run"))
}

/// An object with exactly these fields, in this order.
pub fn object(fields: impl IntoIterator<Item = (&'static str, Value)>) -> Value {
    let (required, properties): (Vec<_>, Map<_, _>) =
        fields.into_iter().map(|(name, schema)| (name, (name.to_owned(), schema))).unzip();
    json!({"type": "object", "properties": properties, "required": required, "additionalProperties": false})
}

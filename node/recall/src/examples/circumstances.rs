//! Withholds the examples whose answers may depend on something that the reader cannot compare with its own case.

use folklore_fixes::step::StepKind;
use folklore_formats::{page, task};
use folklore_privacy::{id_markers, placeholder};
use folklore_store::example::{Example, Hidden, Situation};
use folklore_workspace::tool_call;
use serde_json::Value;

/// A situation as it is stored and searched for. `redact` removes the secrets and the markers from a text.
pub fn shared_form(raw: &Situation, mut redact: impl FnMut(&str) -> String) -> Situation {
    let mut portable = raw.clone();
    portable.prompt = task::unescaped(&raw.prompt);
    for action in &mut portable.actions {
        if let Some(labelled) = page::by_label(action) {
            *action = labelled;
        }
    }
    portable.hidden.values = Hidden::hash(id_markers(&raw.prompt));
    portable.map(&mut redact)
}

/// Whether `example` holds in the reader's situation, as far as it and the other `near` examples show.
pub(super) fn applies(example: &Example, reader: &Situation, near: &[&Example]) -> bool {
    let own = example.situation.hidden;
    if own.attachments != reader.hidden.attachments && (own.attachments != 0 || reads_alike(example, reader)) {
        return false;
    }
    holds_for_result(example, reader, near) && holds_for_masked_values(example, reader, near)
}

/// A step that has followed another result holds only if it has followed two different ones.
fn holds_for_result(example: &Example, reader: &Situation, near: &[&Example]) -> bool {
    let result = |example: &Example| example.situation.hidden.result;
    if result(example) == reader.hidden.result {
        return true;
    }
    let step = step_of(example);
    let is_same_step = |other: &Example| step_of(other) == step;
    let nearest_with_result = near.iter().find(|other| result(other) != 0 && result(other) == reader.hidden.result);
    if nearest_with_result.is_some_and(|other| !is_same_step(other)) {
        return false;
    }
    // Tables and earlier releases keep no results.
    result(example) == 0 || near.iter().any(|other| is_same_step(other) && result(other) != result(example))
}

/// If only a masked value tells the reader's task from an example's, all such examples must agree, and a message must
/// have been right for two values.
fn holds_for_masked_values(example: &Example, reader: &Situation, near: &[&Example]) -> bool {
    let has_same_values = reader.hidden.values != 0 && example.situation.hidden.values == reader.hidden.values;
    if has_same_values || !placeholder::occurs_in(&example.situation.prompt) || !reads_alike(example, reader) {
        return true;
    }
    let is_twin =
        |other: &&&Example| reads_alike(other, reader) && other.situation.actions == example.situation.actions;
    let twins = Vec::from_iter(near.iter().filter(is_twin));
    let is_confirmed = twins.len() > 1 || StepKind::of(&example.answer) == StepKind::Call;
    is_confirmed && twins.iter().all(|twin| twin.answer_text() == example.answer_text())
}

/// Whether a message may depend on masked values that no reader can compare, because release 0.1.3 did not hash them.
pub(super) fn lacks_hash_of_values(example: &Example) -> bool {
    let Situation { prompt, hidden, .. } = &example.situation;
    hidden.values == 0 && placeholder::occurs_in(prompt) && StepKind::of(&example.answer) != StepKind::Call
}

/// The tool of a call whose arguments all stand in its situation. Any other answer may have values of the result, such
/// as another customer's total, and must agree as a whole.
fn step_of(example: &Example) -> &str {
    let answer = example.answer_text();
    let Some((tool, arguments)) = tool_call::parse(answer) else { return answer };
    let visible = [example.situation.actions.concat().as_str(), &example.situation.prompt].concat().to_lowercase();
    let is_visible = |value: &Value| visible.contains(value.to_string().to_lowercase().trim_matches('"'));
    if arguments.values().all(is_visible) { tool } else { answer }
}

/// Whether the reader's prompt has all the text of the example's, around its placeholders.
fn reads_alike(example: &Example, reader: &Situation) -> bool {
    let prompt = placeholder::replace_all(&example.situation.prompt, "\0");
    prompt.split('\0').try_fold(reader.prompt.as_str(), |rest, part| Some(rest.split_once(part)?.1)).is_some()
}

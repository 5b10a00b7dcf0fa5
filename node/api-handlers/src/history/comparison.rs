//! Compares a run's answer with the right one.

use folklore_api::{AnswerComparison, Span};
use serde_json::Value;

/// From here on, different whole numbers can be read as the same float.
const MAX_EXACT_FLOAT: f64 = (1u64 << f64::MANTISSA_DIGITS) as f64;

pub(super) fn compare(answer: &str, expected: &str) -> AnswerComparison {
    let answer_json = with_canonical_json(answer);
    let expected_json = with_canonical_json(expected);
    let answer = answer_json.as_deref().unwrap_or(answer);
    let expected = expected_json.as_deref().unwrap_or(expected);
    AnswerComparison { json: expected_json.is_some(), equal: answer == expected, diff: Span::between(answer, expected) }
}

/// Prints the JSON in a text with sorted keys, a value a line, and no code fence. Words around it stay.
fn with_canonical_json(text: &str) -> Option<String> {
    // Brackets in a sentence are seldom JSON.
    let is_array = text.trim_start_matches("```json").trim_start_matches('`').trim_start().starts_with('[');
    let (before, rest) = text.split_at(text.find(if is_array { '[' } else { '{' })?);
    let mut values = serde_json::Deserializer::from_str(rest).into_iter::<Value>();
    let mut value = values.next()?.ok()?;
    value.sort_all_objects();
    normalise_numbers(&mut value)?;
    let before = before.trim_end().trim_end_matches("```json").trim_end_matches("```").trim_end();
    let after = rest[values.byte_offset()..].trim_start().trim_start_matches("```").trim_start();
    Some(format!("{before}\n{value:#}\n{after}").trim().to_owned())
}

/// Turns 2.0 into 2. `None` if a number may have lost digits.
fn normalise_numbers(value: &mut Value) -> Option<()> {
    match value {
        Value::Array(items) => items.iter_mut().try_for_each(normalise_numbers)?,
        Value::Object(fields) => fields.values_mut().try_for_each(normalise_numbers)?,
        Value::Number(number) if number.is_f64() => {
            let float = number.as_f64().filter(|float| float.abs() < MAX_EXACT_FLOAT)?;
            if float.fract() == 0.0 {
                *number = (float as i64).into();
            }
        }
        _ => {}
    }
    Some(())
}

//! Turns what a model has written as a script into the code that it meant.

use folklore_privacy::{JsTokenKind, tokens};

const MAX_SAFE_INTEGER: u64 = (1 << 53) - 1;

/// The code to run. Its lines keep their numbers.
pub fn prepared(code: &str) -> String {
    with_exact_integers(without_fence(code))
}

pub(crate) fn without_fence(code: &str) -> &str {
    let fenced = regex::regex!(r"(?s)^\s*```+[\w-]*(\s.*?)```+\s*$").captures(code);
    fenced.and_then(|found| found.get(1)).map_or(code, |inner| inner.as_str())
}

/// Makes a BigInt of each integer that a float would round, as `JSON.parse` does in a script. Models copy long ids from
/// results into their code.
fn with_exact_integers(code: &str) -> String {
    let mut exact = String::with_capacity(code.len());
    let mut copied = 0;
    for token in tokens(code).iter().filter(|token| token.kind == JsTokenKind::Number) {
        let end = token.at + token.text.len();
        let is_decimal = !token.text.starts_with('0') && token.text.bytes().all(|byte| byte.is_ascii_digit());
        let is_safe = token.text.parse::<u64>().is_ok_and(|integer| integer <= MAX_SAFE_INTEGER);
        let is_part_of_float = code[..token.at].ends_with('.') || code[end..].starts_with('.');
        if is_decimal && !is_safe && !is_part_of_float {
            exact.push_str(&code[copied..end]);
            exact.push('n');
            copied = end;
        }
    }
    exact.push_str(&code[copied..]);
    exact
}

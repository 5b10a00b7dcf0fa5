//! Compares answers by value: labels, numbers and JSON.

use folklore_protocol::canonical::{Lines, normalise};
use serde_json::Value;

const ENCLOSURES: [(char, char); 12] = [
    ('"', '"'),
    ('\'', '\''),
    ('`', '`'),
    ('*', '*'),
    ('_', '_'),
    ('“', '”'),
    ('‘', '’'),
    ('„', '“'),
    ('«', '»'),
    ('»', '«'),
    ('「', '」'),
    ('『', '』'),
];
const FULL_STOPS: [char; 6] = ['.', '。', '．', '।', '۔', '։'];
const UNITS: [char; 7] = ['$', '€', '£', '¥', '₹', '₩', '%'];
/// The zeros of the digits of other scripts: Arabic, Persian, Devanagari, Bengali, Thai and full-width.
const ZEROS: [char; 6] = ['٠', '۰', '०', '০', '๐', '０'];
/// A longer run of digits is an id.
const MAX_DIGITS: usize = 15;
const MAX_LABEL_WORDS: usize = 8;
const MAX_LABEL_CHARS: usize = 200;
/// From this many words on, a text with the marks of a sentence is prose.
const SENTENCE_WORDS: usize = 4;
const PROSE_WORDS: [&str; 15] =
    ["i", "you", "we", "he", "she", "they", "your", "is", "are", "was", "were", "will", "has", "have", "please"];

/// Whether two answers have the same value.
///
/// Labels are compared without case, outer space, quotes, backticks, emphasis and a final full stop. `1,000.50` is
/// `1000.5`, but a code with leading zeros and a long id are no numbers. JSON may be in a code fence, and the order of
/// its keys and the spelling of its numbers are ignored.
pub fn is_same_answer(answer: &str, expected: &str) -> bool {
    let [answer, expected] = [answer, expected].map(bare);
    if answer.is_empty() || expected.is_empty() {
        return false;
    }
    if answer == expected {
        return true;
    }
    if let (Some(answer), Some(expected)) = (json(answer), json(expected)) {
        return is_same_json(&answer, &expected);
    }
    // `1,2` and `1,20` may be lists, so a comma is a decimal mark only in one of the two.
    let has_one_comma = answer.contains(',') != expected.contains(',');
    if let (Some(answer), Some(expected)) =
        (Number::parse(answer, has_one_comma), Number::parse(expected, has_one_comma))
    {
        let is_same_unit = answer.unit.zip(expected.unit).is_none_or(|(one, other)| one == other);
        return answer.value == expected.value && is_same_unit;
    }
    folded(answer) == folded(expected)
}

/// Whether [`is_same_answer`] can judge an answer: it is a short label, a number or JSON, and not prose or code.
pub fn is_comparable_answer(expected: &str) -> bool {
    let text = bare(expected);
    json(text).is_some() || Number::parse(text, true).is_some() || is_label(text, expected.trim())
}

fn is_label(text: &str, written: &str) -> bool {
    if text.is_empty() || text.contains('\n') || text.chars().count() > MAX_LABEL_CHARS || is_code(text) {
        return false;
    }
    let lower = text.to_lowercase();
    let words: Vec<&str> = lower.split_whitespace().filter(|word| word.contains(char::is_alphanumeric)).collect();
    // Chinese, Japanese and Thai have no spaces between their words.
    let ideographs = text.chars().filter(|c| matches!(c, '\u{3040}'..='\u{9fff}')).count();
    let thai_letters = text.chars().filter(|c| matches!(c, '\u{e00}'..='\u{eff}')).count();
    let length = words.len().max(ideographs / 2).max(thai_letters / 5);
    let is_sentence = written.ends_with(FULL_STOPS)
        || text.contains(['!', '?', '！', '？', '。', '，'])
        || words.iter().any(|word| PROSE_WORDS.contains(word));
    length < SENTENCE_WORDS || (length <= MAX_LABEL_WORDS && !is_sentence)
}

fn is_code(text: &str) -> bool {
    let lower = text.to_lowercase();
    let is_query = (lower.starts_with("select ") && (lower.contains(" from ") || text.starts_with("SELECT")))
        || ["insert into ", "delete from "].iter().any(|start| lower.starts_with(start));
    // A label has a space before a bracket, or a plural as in `Fee(s)`.
    let has_call = text
        .match_indices('(')
        .any(|(at, _)| text[..at].ends_with(|c: char| c.is_ascii_alphanumeric()) && !text[at..].starts_with("(s)"));
    let has_option = text.split(' ').skip(1).any(|word| {
        word.starts_with('-') && word.trim_start_matches('-').starts_with(|c: char| c.is_ascii_lowercase())
    });
    let has_operator = ["{", "}", " = ", "==", "=>", "&&", "</"].iter().any(|mark| text.contains(mark));
    is_query || has_call || has_option || has_operator || text.ends_with(';')
}

/// An answer without what only dresses it up.
fn bare(answer: &str) -> &str {
    let mut text = answer.trim();
    while let Some(inner) = undressed(text).map(str::trim).filter(|inner| !inner.is_empty()) {
        text = inner;
    }
    text
}

fn undressed(text: &str) -> Option<&str> {
    if let Some(fenced) = text.strip_prefix("```").and_then(|rest| rest.strip_suffix("```")) {
        return Some(match fenced.split_once('\n') {
            Some((language, code)) if language.trim().chars().all(char::is_alphanumeric) && !code.trim().is_empty() => {
                code
            }
            _ => fenced.strip_prefix("json").filter(|rest| rest.trim_start().starts_with(['{', '['])).unwrap_or(fenced),
        });
    }
    let enclosed = ENCLOSURES.iter().find_map(|(open, close)| text.strip_prefix(*open)?.strip_suffix(*close));
    enclosed.or_else(|| text.strip_suffix(FULL_STOPS))
}

/// Upper case first makes `ß` equal to `ss`. The dot is what remains of a Turkish `İ`.
fn folded(label: &str) -> String {
    normalise(label, Lines::One).to_uppercase().to_lowercase().replace("i\u{307}", "i").replace('’', "'")
}

fn json(text: &str) -> Option<Value> {
    if text.starts_with(['{', '[']) { serde_json::from_str(text).ok() } else { None }
}

fn is_same_json(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) if one.is_f64() || other.is_f64() => one.as_f64() == other.as_f64(),
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(one, other)| is_same_json(one, other))
        }
        (Value::Object(one), Value::Object(other)) => {
            one.len() == other.len()
                && one.iter().all(|(key, one)| other.get(key).is_some_and(|other| is_same_json(one, other)))
        }
        _ => one == other,
    }
}

struct Number {
    value: f64,
    /// A currency or percent sign.
    unit: Option<char>,
}

impl Number {
    fn parse(text: &str, allows_decimal_comma: bool) -> Option<Self> {
        if text.len() > 8 * MAX_DIGITS {
            return None;
        }
        let text: String = text.chars().map(plain_symbol).collect();
        let unit = text.chars().find(|c| UNITS.contains(c));
        let text = text.trim_matches(UNITS).trim();
        let size = text.strip_prefix(['-', '+']).unwrap_or(text).trim_start_matches(UNITS);
        // `12E3` is a part number.
        let has_exponent = size.contains('e') || size.contains(['.', '+', '-']);
        let (mantissa, exponent) = size.split_once(['e', 'E']).filter(|_| has_exponent).unwrap_or((size, "0"));

        let (whole, fraction) = match split_decimal(mantissa, '.', &[',', ' ', '\'']) {
            Some(parts) => parts,
            None if allows_decimal_comma || mantissa.contains('.') => split_decimal(mantissa, ',', &['.', ' '])?,
            None => return None,
        };
        let is_code = (whole.len() > 1 && whole.starts_with('0')) || whole.len() > MAX_DIGITS;
        if is_code {
            return None;
        }
        let size: f64 = format!("{whole}.{fraction}e{exponent}").parse().ok().filter(|size: &f64| size.is_finite())?;
        Some(Self { value: if text.starts_with('-') { -size } else { size }, unit })
    }
}

/// The digits before and after the decimal `mark`. Those before it may be grouped by thousands, or as in India.
fn split_decimal<'a>(text: &'a str, mark: char, separators: &[char]) -> Option<(String, &'a str)> {
    let (whole, fraction) = text.split_once(mark).unwrap_or((text, ""));
    let groups: Vec<&str> = whole.split(separators).collect();
    let is_grouped = match &groups[..] {
        [first, middle @ .., last] => {
            let is_regular = |size: usize| middle.iter().all(|group| group.len() == size) && first.len() <= size;
            !first.is_empty() && !first.starts_with('0') && last.len() == 3 && (is_regular(3) || is_regular(2))
        }
        _ => true,
    };
    let whole = groups.concat();
    (is_grouped && whole.chars().chain(fraction.chars()).all(|c| c.is_ascii_digit())).then_some((whole, fraction))
}

fn plain_symbol(symbol: char) -> char {
    let digit = ZEROS.iter().find_map(|zero| char::from_digit(u32::from(symbol).checked_sub(u32::from(*zero))?, 10));
    match symbol {
        '−' => '-',
        '\u{a0}' | '\u{202f}' => ' ',
        '٫' | '．' => '.',
        '٬' => ',',
        '％' => '%',
        _ => digit.unwrap_or(symbol),
    }
}

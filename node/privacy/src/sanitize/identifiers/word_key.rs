//! Compares words whatever their case and punctuation.

use unicode_normalization::char::is_combining_mark;

use crate::sanitize::words::is_digits;

/// The form in which words are compared. It is equal for `AC-1200` and `ac1200`, and for `1,200.00` and `1200`.
pub(super) fn key_of(text: &str) -> String {
    let is_decimal =
        text.rsplit_once('.').is_some_and(|(whole, part)| is_digits(part) && whole.split(',').all(is_digits));
    if is_decimal {
        return text.trim_end_matches('0').trim_end_matches('.').replace(',', "");
    }
    text.chars().filter(|c| c.is_alphanumeric() || is_combining_mark(*c)).flat_map(char::to_lowercase).collect()
}

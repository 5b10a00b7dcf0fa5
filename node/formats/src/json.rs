//! Lenient JSON parsing for external input.

use std::borrow::Cow;

use serde::de::DeserializeOwned;

const BOM: &[u8] = b"\xef\xbb\xbf";
/// What stands for half a character, escaped: as long as the escape in whose place it comes.
const REPLACEMENT: &[u8] = br"\ufffd";

/// The text without the mark that some editors put in front of it.
pub fn strip_bom(json: &[u8]) -> &[u8] {
    json.strip_prefix(BOM).unwrap_or(json)
}

/// Whether two field names differ only in letter case and punctuation, as `Task ID` and `task_id` do.
pub fn same_name(a: &str, b: &str) -> bool {
    let [a, b] = [a, b].map(|name| name.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase));
    a.eq(b)
}

/// Reads a value. A mark in front of it is passed over, and half a character (see [`repair_surrogates`]) does not make the rest unreadable.
pub fn read<T: DeserializeOwned>(json: &[u8]) -> Result<T, serde_json::Error> {
    let json = strip_bom(json);
    serde_json::from_slice(json).or_else(|error| match repair_surrogates(json) {
        Cow::Owned(json) => serde_json::from_slice(&json),
        Cow::Borrowed(_) => Err(error),
    })
}

/// The text with U+FFFD in place of each escape such as `\ud83d` that lacks its other half. JavaScript writes those when a text was
/// cut inside a character; they name no character, and a strict reader refuses the whole text for one.
pub(crate) fn repair_surrogates(json: &[u8]) -> Cow<'_, [u8]> {
    let mut out = Cow::Borrowed(json);
    let mut at = 0;
    while let Some(found) = json.get(at..).and_then(|rest| rest.iter().position(|byte| *byte == b'\\')) {
        at += found;
        at += match (half(json, at), half(json, at + REPLACEMENT.len())) {
            (Some(Half::First), Some(Half::Second)) => 2 * REPLACEMENT.len(),
            (Some(_), _) => {
                if let Some(place) = out.to_mut().get_mut(at..at + REPLACEMENT.len()) {
                    place.copy_from_slice(REPLACEMENT);
                }
                REPLACEMENT.len()
            }
            // Whatever is escaped, a backslash too, begins no escape itself.
            (None, _) => 2,
        };
    }
    out
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Half {
    First,
    Second,
}

/// Whether an escape that stands at `at` is half a character.
fn half(json: &[u8], at: usize) -> Option<Half> {
    let digits = json.get(at..at + REPLACEMENT.len())?.strip_prefix(br"\u")?;
    match u16::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()? {
        0xd800..=0xdbff => Some(Half::First),
        0xdc00..=0xdfff => Some(Half::Second),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_a_character_makes_nothing_else_unreadable() {
        for (json, text) in [
            (r#""ok \ud83d""#, "ok \u{fffd}"),
            (r#""\ude00 ok""#, "\u{fffd} ok"),
            (r#""\uD83D\uD83D\uDE00""#, "\u{fffd}\u{1f600}"),
            (r#""\ud83dx\ude00""#, "\u{fffd}x\u{fffd}"),
            (r#""whole \ud83d\ude00""#, "whole \u{1f600}"),
            (r#""\\ud83d""#, r"\ud83d"),
            (r#""\\\ud83d""#, "\\\u{fffd}"),
            ("\u{feff}\"marked\"", "marked"),
        ] {
            assert_eq!(read::<String>(json.as_bytes()).unwrap(), text, "{json}");
        }
    }

    #[test]
    fn what_is_no_json_is_still_none() {
        for json in [r#""\ud83d"#, r#""\ud8"#, r#""\uzzzz""#, r#""\"#, r"\ud83d", ""] {
            assert!(read::<String>(json.as_bytes()).is_err(), "{json}");
        }
        assert!(matches!(repair_surrogates(br#"{"a":"\n\u00e9\ud83d\ude00"}"#), Cow::Borrowed(_)));
    }
}

//! A routine is a lesson whose content is JavaScript. Its code must mean the same once it has a lesson's normal form.

use folklore_protocol::{
    MAX_CONTENT_BYTES,
    canonical::{Lines, is_composed, is_invisible, is_normal},
};

/// Why some code cannot be stored with its meaning.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnstorableCode {
    /// It cannot fit a lesson.
    #[error("a routine's code must have 1 to {MAX_CONTENT_BYTES} bytes, and this has {0}")]
    TooLong(usize),
    /// An escape would not stand for the character there.
    #[error(
        "the routine's code has U+{:04X}, which a lesson cannot hold, beside `.raw` or `//`: write it as an escape in a \
         plain string",
        u32::from(*.0)
    )]
    NoEscape(char),
}

/// The same code in a lesson's normal form: what that would drop or compose becomes an escape, such as `\u200c`.
///
/// JavaScript reads such an escape as its character in a string, a template, a regular expression and a name. Code that
/// is in normal form already stays as it is, so a stored routine keeps its id.
pub fn storable_code(code: &str) -> Result<String, UnstorableCode> {
    // JavaScript reads these line ends as `\n`, also inside a template.
    let code = code.trim_start_matches('\u{feff}').trim().replace("\r\n", "\n").replace('\r', "\n");
    if is_normal(&code, Lines::Many) {
        return Ok(code);
    }
    if code.len() > MAX_CONTENT_BYTES {
        return Err(UnstorableCode::TooLong(code.len()));
    }
    let reads_raw_text = code.contains(".raw");
    let mut stored = String::with_capacity(code.len());
    for character in code.chars() {
        if is_kept_after(&stored, character) {
            stored.push(character);
            continue;
        }
        let is_line_end = matches!(character, '\u{2028}' | '\u{2029}');
        let may_end_comment = is_line_end && stored.rsplit('\n').next().is_some_and(|line| line.contains("//"));
        if reads_raw_text || may_end_comment {
            return Err(UnstorableCode::NoEscape(character));
        }
        let follows_backslash = stored.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1;
        if follows_backslash && is_line_end {
            // The string continues on the next line.
            stored.push('\n');
            continue;
        }
        if follows_backslash {
            stored.pop();
        }
        // A regular expression without the flag `u` knows no `\u{...}`, but each one knows surrogate pairs.
        for unit in character.encode_utf16(&mut [0; 2]) {
            stored += &format!("\\u{unit:04x}");
        }
    }
    Ok(stored)
}

/// Whether the normal form keeps `character` as it is after the normal text `before`.
fn is_kept_after(before: &str, character: char) -> bool {
    match character {
        '\n' | '\t' | ' '..='~' => true,
        '\u{2028}' | '\u{2029}' => false,
        _ if is_invisible(character) => false,
        _ => {
            // Nothing composes across an ASCII character.
            let start = before.rfind(|other: char| other.is_ascii()).unwrap_or(0);
            is_composed(&format!("{}{character}", &before[start..]))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_normal_form_would_change_becomes_an_escape() {
        for (code, expected) in [
            ("f('ثبت\u{200c}نام')", r"f('ثبت\u200cنام')"),
            ("/^\u{feff}/", r"/^\ufeff/"),
            ("'cafe\u{301}' + 'café'", r"'cafe\u0301' + 'café'"),
            ("'\u{212b}'", r"'\u212b'"),
            ("'\u{1b}[31m\u{85}\u{2028}'", r"'\u001b[31m\u0085\u2028'"),
            ("'葛\u{e0100}'", r"'葛\udb40\udd00'"),
            ("'\u{200c}\u{327}'", r"'\u200c\u0327'"),
            ("'\\\u{200c}' + '\\\\\u{200c}'", r"'\u200c' + '\\\u200c'"),
            ("'a\\\u{2028}b'", "'a\\\nb'"),
            ("\u{feff}a;\r\nb; // 💻\r\n", "a;\nb; // 💻"),
        ] {
            let stored = storable_code(code).unwrap();
            assert_eq!(stored, expected);
            assert!(is_normal(&stored, Lines::Many), "{stored}");
        }
    }

    #[test]
    fn code_is_refused_where_an_escape_would_change_its_meaning() {
        assert_eq!(storable_code("String.raw`a\u{200c}b`"), Err(UnstorableCode::NoEscape('\u{200c}')));
        assert_eq!(storable_code("// Pay.\u{2028}pay();"), Err(UnstorableCode::NoEscape('\u{2028}')));
    }
}

//! Finds what a lesson's canonical form takes from the spelling of a text, so that its author can be told.

use std::collections::BTreeSet;

use folklore_protocol::canonical::is_invisible;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// The invisible characters in `texts` that a lesson cannot hold, such as the joiners of Persian words and emoji,
/// variation selectors and direction marks. Control characters and the byte order mark spell nothing, and do not count.
pub fn dropped_characters<'a>(texts: impl IntoIterator<Item = &'a str>) -> BTreeSet<char> {
    let characters = texts.into_iter().filter(|text| !text.is_ascii()).flat_map(str::chars);
    characters.filter(|c| is_invisible(*c) && !c.is_control() && *c != BYTE_ORDER_MARK).collect()
}

#[cfg(test)]
mod tests {
    use folklore_protocol::canonical::{Lines, normalise};

    use super::*;

    #[test]
    fn finds_what_the_canonical_form_drops_from_a_spelling() {
        for (text, dropped) in [
            ("آزمون\u{200c}ها", '\u{200c}'),
            ("👩\u{200d}💻", '\u{200d}'),
            ("ශ්\u{200d}රී", '\u{200d}'),
            ("❤\u{fe0f}", '\u{fe0f}'),
            ("葛\u{e0100}城", '\u{e0100}'),
            ("ᠬᠠᠷ\u{180e}ᠠ", '\u{180e}'),
            ("🏴\u{e0067}", '\u{e0067}'),
            ("C++\u{200e} שפה", '\u{200e}'),
        ] {
            assert!(!normalise(text, Lines::Many).contains(dropped), "{text}");
            assert_eq!(dropped_characters(["plain", text]), BTreeSet::from([dropped]), "{text}");
        }
    }

    #[test]
    fn ignores_changes_that_keep_the_spelling() {
        assert_eq!(dropped_characters(["\u{feff}cafe\u{301}\r\n\t\u{1b}[31m آزمون 💻\u{85}"]), BTreeSet::new());
    }
}

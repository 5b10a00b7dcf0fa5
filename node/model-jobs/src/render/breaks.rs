//! Where a text may be cut for a prompt, so that no name is split.

/// A longer word is data, such as an encoded file, and may be cut anywhere.
const MAX_WORD_CHARS: usize = 80;

/// Whether a character is of a script that puts no spaces between words: Thai to Myanmar, Khmer, or the CJK scripts.
pub(crate) fn is_unspaced(c: char) -> bool {
    matches!(c, '\u{0E00}'..='\u{109F}' | '\u{1780}'..='\u{17FF}' | '\u{2E80}'..)
}

fn is_in_word(c: char) -> bool {
    (c.is_alphanumeric() && !is_unspaced(c)) || matches!(c, '_' | '-' | '.' | '@' | '/')
}

/// The start of the word that a cut at the character boundary `at` would split, or else `at`.
pub(crate) fn word_start(text: &str, at: usize) -> usize {
    if !text[at..].starts_with(is_in_word) {
        return at;
    }
    let mut before = text[..at].char_indices().rev().take(MAX_WORD_CHARS);
    before.find(|(_, c)| !is_in_word(*c)).map_or(at, |(start, c)| start + c.len_utf8())
}

/// The end of the word that goes on at the character boundary `at`.
pub(super) fn word_end(text: &str, at: usize) -> usize {
    let rest = text[at..].chars().take(MAX_WORD_CHARS).take_while(|c| is_in_word(*c));
    at + rest.map(char::len_utf8).sum::<usize>()
}

/// Splits a line into pieces of up to `max_chars`: after a clause or a field if possible, and otherwise between words.
pub(crate) fn pieces(mut line: &str, max_chars: usize) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let end = line.char_indices().nth(max_chars).map_or(line.len(), |(limit, _)| best_break(line, limit));
        let (piece, rest) = line.split_at(end);
        line = rest;
        (!piece.is_empty()).then_some(piece)
    })
}

fn best_break(line: &str, limit: usize) -> usize {
    // An earlier break would leave a piece that is too short to quote.
    let breaks = || (limit / 3 + 1..=limit).rev().filter(|at| line.is_char_boundary(*at));
    let ends_clause = |at: &usize| {
        let (before, after) = line.split_at(*at);
        let ends_field = before.ends_with(',') && after.starts_with(['"', '{']);
        ends_field || [", ", "; ", ". ", "? ", "。", "，"].iter().any(|mark| before.ends_with(mark))
    };
    // A capital may go on with a name of several words.
    let ends_name = |at: &usize| line[..*at].ends_with(' ') && !line[*at..].starts_with(char::is_uppercase);
    breaks().find(ends_clause).or_else(|| breaks().find(ends_name)).unwrap_or_else(|| word_start(line, limit))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_piece_splits_a_name() {
        for (line, name) in [
            (r#"route {"amount":1200,"intent":"card_not_working","urgent":true}"#, "card_not_working"),
            (r#"book {"guests": 2, "night": 4, "hotel": "The old mill", "paid": true}"#, "The old mill"),
            ("the next train will leave from King Street Station in an hour", "King Street Station"),
            ("call(first=1)(second=2)(third=größe_der_kiste)(fourth=4)", "größe_der_kiste"),
            ("倉庫".repeat(60).as_str(), "倉"),
        ] {
            for max_chars in 36..60 {
                let all: Vec<&str> = pieces(line, max_chars).collect();
                assert_eq!(all.concat(), line);
                assert!(all.iter().any(|piece| piece.contains(name)), "{all:?}");
                assert!(all.iter().all(|piece| piece.chars().count() <= max_chars), "{all:?}");
            }
        }
    }
}

//! Quotes and shortens one text.

use super::breaks::{is_unspaced, word_end, word_start};

/// The prefix of each quoted line.
pub const QUOTE: &str = "> ";

/// The size limit under which nothing is left out.
pub const WHOLE: usize = usize::MAX;

/// Prefixes each line with [`QUOTE`]. If the text exceeds `max` bytes, a marker replaces its middle.
#[must_use]
pub fn quoted(text: &str, max: usize) -> String {
    let mut out = String::new();
    let mut put = |text: &str| {
        for line in text.lines() {
            out.push_str(QUOTE);
            out.push_str(line);
            out.push('\n');
        }
    };
    if text.len() <= max {
        put(text);
        return out;
    }
    let head = end_of_head(text, max * 2 / 3);
    let tail = start_of_tail(text, text.len() - max / 3);
    put(text.get(..head).unwrap_or_default());
    put(&format!("[... {} bytes left out here ...]", tail - head));
    put(text.get(tail..).unwrap_or_default());
    out
}

fn end_of_head(text: &str, mut at: usize) -> usize {
    while !text.is_char_boundary(at) {
        at -= 1;
    }
    word_start(text, at)
}

fn start_of_tail(text: &str, mut at: usize) -> usize {
    while !text.is_char_boundary(at) {
        at += 1;
    }
    // The digits of a secret's marker must not be sent without the word that identifies them.
    word_end(text, at)
}

/// Both ends of a text, in about `limit` bytes. No word is split, because half a secret is not recognised as one.
pub fn shortened(text: &str, limit: usize) -> String {
    const GAP: &str = " […] ";
    if text.len() <= limit {
        return text.to_owned();
    }
    if limit == 0 {
        return String::new();
    }
    let room = limit.saturating_sub(GAP.len());
    // Scripts without spaces may be cut anywhere.
    let is_break = |c: char| c.is_whitespace() || matches!(c, ',' | '"' | '\'') || is_unspaced(c);
    let breaks = || text.char_indices().filter(|(_, c)| is_break(*c)).map(|(at, _)| at);
    let head = breaks().take_while(|at| *at <= room * 2 / 3).last().unwrap_or(0);
    let tail = breaks().rev().take_while(|at| text.len() - at <= room / 3).last().unwrap_or(text.len());
    format!("{}{GAP}{}", &text[..head], text[tail..].trim_start())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_shortened_text_keeps_both_ends_and_splits_no_word() {
        let text = "first second third fourth fifth sixth seventh eighth ninth tenth";
        assert_eq!(shortened(text, 37), "first second third […] tenth");
        assert_eq!(shortened(text, text.len()), text);
        assert_eq!(shortened(text, 0), "");
    }

    proptest! {
        #[test]
        fn no_line_of_a_run_can_pass_for_one_of_ours(text in "(?s).{0,300}", max in 16_usize..400) {
            for line in quoted(&text, max).lines() {
                prop_assert!(line.starts_with(QUOTE));
            }
        }
    }
}

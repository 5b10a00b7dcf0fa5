//! Undoes what terminals and log collectors add to a message: escape sequences, borders and line prefixes.

use std::str::Chars;

const ESCAPE: char = '\u{1b}';
/// Output that is nested in JSON spells the escape character out.
const SPELLED_ESCAPE: &str = "\\u001b[";
const BELL: char = '\u{7}';
const BACKSPACE: char = '\u{8}';

/// The text without escape sequences, such as colours and the targets of links, and without overstruck characters.
pub fn without_escapes(text: &str) -> String {
    if !text.contains(ESCAPE) && !text.contains(BACKSPACE) && !text.contains(SPELLED_ESCAPE) {
        return text.to_owned();
    }
    let text = text.replace(SPELLED_ESCAPE, "\u{1b}[");
    let mut shown = String::with_capacity(text.len());
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        match character {
            ESCAPE => shown.extend(skip_sequence(&mut characters)),
            BACKSPACE => {
                if !shown.ends_with('\n') {
                    shown.pop();
                }
            }
            _ => shown.push(character),
        }
    }
    shown
}

/// Skips the rest of an ECMA-48 sequence, and returns the white space that it amounts to. A sequence that was cut off
/// ends with its line.
fn skip_sequence(characters: &mut Chars<'_>) -> Option<char> {
    match characters.next()? {
        '[' => match characters.find(|c| !(' '..='?').contains(c))? {
            // These move the cursor.
            'C' => Some(' '),
            'A' | 'B' | 'E' | 'F' | 'G' | 'H' | '\n' => Some('\n'),
            _ => None,
        },
        ']' | 'P' | '_' => match characters.find(|c| matches!(*c, BELL | ESCAPE | '\n'))? {
            BELL => None,
            ESCAPE => characters.next().filter(|c| *c != '\\'),
            _ => Some('\n'),
        },
        // The choice of a character set, which `tput sgr0` prints.
        '(' | ')' => characters.next().filter(|c| c.is_whitespace()),
        '\n' => Some('\n'),
        _ => None,
    }
}

/// Whether a character is a box-drawing or a block element.
pub(super) fn is_border(character: char) -> bool {
    ('\u{2500}'..='\u{259f}').contains(&character)
}

/// Joins lines without their margins, so that a wrapped message is contiguous. The lines must have single spaces.
///
/// A margin is a border in ASCII, or the first words that a line shares with the line before, as in `web-1 |`.
pub(super) fn without_margins(lines: &[String]) -> String {
    let mut kept = Vec::new();
    let mut previous = "";
    for line in lines {
        let shared = line.split(' ').zip(previous.split(' ')).take_while(|(word, above)| is_same_label(word, above));
        let margin: usize = shared.map(|(word, _)| word.len() + 1).sum();
        let rest = line.get(margin..).unwrap_or_default();
        let rest = rest.trim_start_matches(['|', '>', '#', '*', '!', ' ']).trim_end_matches(['|', '#', '*', ' ']);
        if !rest.is_empty() {
            kept.push(rest);
        }
        previous = line;
    }
    kept.join("\n")
}

/// Timestamps and line numbers differ only in their digits.
fn is_same_label(word: &str, above: &str) -> bool {
    let is_fixed = |byte: &u8| !byte.is_ascii_digit();
    !above.is_empty() && word.bytes().filter(is_fixed).eq(above.bytes().filter(is_fixed))
}

//! Values that are recognised by their appearance, without a name: opaque words, long numbers and markers.

use super::{identifiers::is_pinned, judge::Scan};
use crate::sanitize::{
    marker,
    shape::{MIN_RANDOM_LETTERS, Shape, is_decorated, is_opaque},
    span::PrivacyReason,
    terms::{is_algorithm, is_api_version},
    text::{range_in, trim_punctuation},
    words::{is_digits, segments},
};

/// The digits of a social security number. Phone, card and account numbers have more.
const MIN_DIGITS: usize = 9;
const MIN_WORD_BYTES: usize = 6;

impl<'t> Scan<'t> {
    pub(super) fn literals(&mut self) {
        let text = self.text;
        self.found.extend(marker::spans(text));
        let words = text.split(ends_word).flat_map(|word| split_before_parameter(text, word));
        let words = words.filter(|word| word.len() >= MIN_WORD_BYTES && !is_short_plain_word(word));
        for word in words.map(trim_punctuation).filter(|word| word.len() >= MIN_WORD_BYTES) {
            self.opaque_parts(word);
        }
        self.long_numbers();
    }

    fn long_numbers(&mut self) {
        let mut rest = self.text;
        while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
            let is_attached =
                rest[..start].ends_with(|c: char| c.is_ascii_alphabetic() || matches!(c, '.' | '_' | '-'));
            let is_phone = rest[..start].ends_with('+');
            let (number, after) = rest[start..].split_at(number_length(&rest[start..]));
            rest = after;
            if !is_attached && number.len() >= MIN_DIGITS && is_long_number(number, is_phone) {
                self.add(number, "number", PrivacyReason::LongNumber);
            }
        }
    }

    fn opaque_parts(&mut self, word: &'t str) {
        // The letter of a short option is not part of its value.
        let word = word.strip_prefix('-').filter(|it| !it.starts_with('-')).map_or(word, |it| &it[1..]);
        if is_algorithm(word) || is_anchor(word) {
            return;
        }
        let is_opaque = |segment: &str| is_opaque(segment) && !is_algorithm(segment) && !is_api_version(segment);
        let opaque: usize = segments(word).filter(|segment| is_opaque(segment)).map(str::len).sum();
        let is_encoded =
            opaque * 2 > word.len() && !is_pinned(word) && !word.contains('.') && !word.starts_with(['/', '-']);
        if is_encoded || is_decorated(word) && !word.starts_with(['$', '%']) {
            return self.add(word, "", PrivacyReason::Opaque);
        }
        // A key with a prefix or in groups is one value, but the rest of a path or a host name is not.
        if opaque > 0 {
            for part in word.split(['/', '\\', '.', '@', '?', '&']).filter(|part| segments(part).any(is_opaque)) {
                self.add(part, "", PrivacyReason::Opaque);
            }
        }
        let is_url = word.starts_with("//");
        for part in word.split(|c| is_url && matches!(c, '/' | '?')).filter(|part| is_grouped(part)) {
            self.add(part, "", PrivacyReason::Opaque);
        }
    }
}

/// In a query, a value and the next parameter's name are two words. Otherwise the second is empty.
fn split_before_parameter<'t>(text: &str, word: &'t str) -> [&'t str; 2] {
    let Some((value, name)) = word.rsplit_once('&') else { return [word, ""] };
    let range = range_in(text, word);
    let is_between_signs = text[..range.start].ends_with('=') && text[range.end..].starts_with('=');
    if is_between_signs { [value, name] } else { [word, ""] }
}

/// Whether a word is made of groups of letters and digits, as a licence key or a UUID is.
fn is_grouped(word: &str) -> bool {
    let groups = || word.split('-').filter(|group| (4..=6).contains(&group.len()));
    let is_mixed = |group: &&str| group.contains(char::is_alphabetic) && group.contains(char::is_numeric);
    // Names in lower case have such groups too, but seldom three.
    let needed = if word.contains(char::is_lowercase) { 3 } else { 2 };
    groups().count() >= 3 && groups().filter(is_mixed).count() >= needed
}

fn ends_word(c: char) -> bool {
    !c.is_ascii_graphic()
        || matches!(c, '"' | '\'' | '`' | '=' | ',' | ';' | ':' | '<' | '>' | '(' | ')' | '[' | ']' | '{' | '}' | '|')
}

/// Most words are, and none of them is opaque.
fn is_short_plain_word(word: &str) -> bool {
    word.len() < MIN_RANDOM_LETTERS && word.bytes().all(|b| b.is_ascii_lowercase())
}

/// Whether a link ends in a numbered anchor, such as `/pull/12#comment-3011028336`, and has nothing else that is opaque.
fn is_anchor(word: &str) -> bool {
    let Some((page, anchor)) = word.split_once('#') else { return false };
    let name = anchor.trim_end_matches(|c: char| c.is_ascii_digit());
    page.starts_with("//") && !segments(page).chain(segments(name)).any(is_opaque)
}

/// The length of the groups of digits that `text` starts with.
fn number_length(text: &str) -> usize {
    let mut end = 0;
    loop {
        end += text[end..].bytes().take_while(u8::is_ascii_digit).count();
        let gap = [") ", " (", " ", "-"].iter().find(|gap| text[end..].starts_with(**gap)).map_or(0, |gap| gap.len());
        if gap == 0 || !text[end + gap..].starts_with(|c: char| c.is_ascii_digit()) {
            return end;
        }
        end += gap;
    }
}

fn is_long_number(number: &str, is_phone: bool) -> bool {
    let groups: Vec<&str> = segments(number).collect();
    let digits: usize = groups.iter().map(|group| group.len()).sum();
    let has_date = groups.windows(3).any(|it| it[0].len() == 4 && it[1].len() == 2 && it[2].len() == 2);
    // Columns of a table and lists of sizes have groups of any length.
    let is_grouped = is_phone || groups.iter().all(|group| group.len() >= 2) && groups.len() <= 8;
    let is_size = is_digits(number) && matches!(Shape::of(number), Shape::Number(..=4));
    digits >= MIN_DIGITS && is_grouped && !has_date && !is_size
}

//! The words of an erasure request. They must be adjacent, because "Ann Lee" must not select Ann Roe's letter to Bo Lee.

use std::{
    cell::{Cell, LazyCell},
    io,
    sync::LazyLock,
};

use folklore_api::{ApiError, ApiResult};
use folklore_privacy::RecentValues;
use folklore_protocol::canonical::single_spaced;
use folklore_sharing::Fingerprint;
use folklore_store::phrases::fold;
use regex::Regex;
use serde::Serialize;
use serde_json::Value;

use super::{escapes, masks::Masks};

const MAX_BYTES: usize = 1024;
/// Fewer letters and digits occur within many unrelated words.
const MIN_DISTINCTIVE_CHARS: usize = 4;

/// A letter of a script in which spaces between words, or between the parts of a name, are optional.
static UNSPACED: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"[[\p{Han}\p{Hiragana}\p{scx=Katakana}\p{Hangul}\p{Thai}\p{Lao}\p{Khmer}\p{Myanmar}]&&\p{Alphabetic}]")
        .expect("the pattern is valid")
});

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Match {
    /// Within longer words, as "Joann Leeds" has "Ann Lee".
    Inside,
    Whole,
}

struct Words {
    /// [Folded](fold), with single spaces, or with none if it `ignores_spaces`.
    text: String,
    ignores_spaces: bool,
    /// A part of `text` that no spacing changes. Most texts are ruled out because they lack it.
    anchor: String,
}

enum Pattern {
    Words(Words),
    /// The words of any of some earlier requests.
    Fingerprints(Vec<Fingerprint>),
}

pub(super) struct Phrase {
    pattern: Pattern,
    /// Whether it may have selected another person's text.
    is_ambiguous: Cell<bool>,
    pub masks: Masks,
}

impl Phrase {
    pub fn parse(words: &str, recent: &RecentValues) -> ApiResult<Self> {
        let invalid =
            || ApiError::bad_request(format!("the words need a letter or a digit, and at most {MAX_BYTES} bytes"));
        if words.len() > MAX_BYTES {
            return Err(invalid());
        }
        let mut text = single_spaced(&fold(words));
        let unspaced_letter = UNSPACED.find(&text).map(|found| found.as_str());
        let parts = text.split(|it: char| !it.is_alphanumeric()).filter(|part| !part.is_empty());
        let anchor = unspaced_letter.or(parts.max_by_key(|part| part.len())).ok_or_else(invalid)?.to_owned();
        let ignores_spaces = unspaced_letter.is_some();
        if ignores_spaces {
            text.retain(|it| it != ' ');
        }
        let is_short = text.chars().filter(|it| it.is_alphanumeric()).count() < MIN_DISTINCTIVE_CHARS;
        // A placeholder stands for anybody's value.
        let is_ambiguous = Cell::new(is_short || text.contains("redacted"));
        let pattern = Pattern::Words(Words { text, ignores_spaces, anchor });
        Ok(Self { pattern, is_ambiguous, masks: Masks::of(words, recent) })
    }

    /// `None` without any fingerprint. It does not recognise a masked value.
    pub fn recognising(fingerprints: &[Fingerprint]) -> Option<Self> {
        if fingerprints.is_empty() {
            return None;
        }
        let pattern = Pattern::Fingerprints(fingerprints.to_vec());
        Some(Self { pattern, is_ambiguous: Cell::new(false), masks: Masks::default() })
    }

    pub fn fingerprints(&self) -> io::Result<Vec<Fingerprint>> {
        match &self.pattern {
            Pattern::Words(words) => Ok(vec![Fingerprint::of(&words.text, words.ignores_spaces)?]),
            Pattern::Fingerprints(fingerprints) => Ok(fingerprints.clone()),
        }
    }

    /// Whether the words are short or have a placeholder, or a searched text had them only within longer words.
    pub fn is_ambiguous(&self) -> bool {
        self.is_ambiguous.get()
    }

    pub fn is_in(&self, text: &str) -> bool {
        if text.is_empty() {
            return false;
        }
        let text = self.masks.restore(text);
        if !self.may_be_in(&text) {
            return false;
        }
        let best = escapes::layers(&text).filter_map(|layer| self.best_match(&layer)).max();
        if best == Some(Match::Inside) {
            self.is_ambiguous.set(true);
        }
        best.is_some()
    }

    fn may_be_in(&self, text: &str) -> bool {
        match &self.pattern {
            Pattern::Words(words) => escapes::may_hide_letters(text) || fold(text).contains(&words.anchor),
            Pattern::Fingerprints(_) => true,
        }
    }

    fn best_match(&self, text: &str) -> Option<Match> {
        let text = fold(text);
        match &self.pattern {
            Pattern::Words(words) => words.best_match(&text),
            Pattern::Fingerprints(fingerprints) => {
                let spaced = respaced(&text, false);
                let unspaced = LazyCell::new(|| respaced(&text, true));
                let is_found = |it: &Fingerprint| it.is_in(if it.ignores_spaces { unspaced.as_str() } else { &spaced });
                fingerprints.iter().any(is_found).then_some(Match::Whole)
            }
        }
    }

    /// Searches the strings at any depth, but not the names of fields.
    pub fn is_in_fields(&self, value: &impl Serialize) -> bool {
        serde_json::to_value(value).is_ok_and(|value| self.is_in_json(&value))
    }

    /// Searches a line of JSON or of plain text.
    pub fn is_in_line(&self, line: &str) -> bool {
        self.may_be_in(&self.masks.restore(line))
            && serde_json::from_str::<Value>(line).map_or_else(|_| self.is_in(line), |value| self.is_in_json(&value))
    }

    fn is_in_json(&self, value: &Value) -> bool {
        match value {
            Value::String(text) => self.is_in(text),
            Value::Array(items) => items.iter().any(|item| self.is_in_json(item)),
            Value::Object(fields) => fields.values().any(|field| self.is_in_json(field)),
            _ => false,
        }
    }
}

impl Words {
    fn best_match(&self, folded: &str) -> Option<Match> {
        if !folded.contains(&self.anchor) {
            return None;
        }
        let text = respaced(folded, self.ignores_spaces);
        let matches = text.match_indices(&self.text).map(|(at, found)| {
            if splits_word(&text, at) || splits_word(&text, at + found.len()) { Match::Inside } else { Match::Whole }
        });
        matches.max()
    }
}

fn respaced(text: &str, ignores_spaces: bool) -> String {
    if ignores_spaces { text.split_whitespace().collect() } else { single_spaced(text) }
}

fn splits_word(text: &str, at: usize) -> bool {
    let is_word = |it: char| it.is_alphanumeric() && !UNSPACED.is_match(it.encode_utf8(&mut [0; 4]));
    text[..at].ends_with(is_word) && text[at..].starts_with(is_word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_phrase_matches_adjacent_words_in_any_case_and_spacing() {
        let phrase = Phrase::parse(" Änn  Lee", &RecentValues::default()).unwrap();
        assert!(phrase.is_in_line(r#"{"steps":[{"text":"to änn\nLEE."}]}"#));
        assert!(!phrase.is_in_line(r#"{"änn lee":"Änn Roe and Bo Lee"}"#));
        assert!(!phrase.is_ambiguous());
        assert!(phrase.is_in("Joänn Leeds") && phrase.is_ambiguous());
        assert!(Phrase::parse(" * ", &RecentValues::default()).is_err());
    }
}

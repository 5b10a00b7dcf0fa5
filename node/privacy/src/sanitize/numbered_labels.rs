//! The labels of a system prompt that have a digit, such as `Tier2Support`.
//!
//! A prompt may also offer a choice between keys, or between one caller's accounts. An item with a digit is therefore a
//! label only if it is made of everyday words, and its prompt calls it neither a credential nor a record.

use std::collections::BTreeMap;

use super::{
    lexicon::{Lexicon, WordClass, is_everyday_word},
    lists::{Offer, names_labels},
    marker::Fingerprint,
    names::{mentions_credential, mentions_login},
    scan::{Syntax, credential_patterns, scan},
    sentence::{MAX_ACRONYM_BYTES, tokens},
    span::PrivacyReason,
    terms::is_term,
    words::{among, is_digits, pieces, segments},
};

const MAX_LABELS: usize = 4_096;
const MAX_LABEL_BYTES: usize = 200;
/// A number of this length tells a label from its namesake, and identifies no customer.
const MAX_SUFFIX_DIGITS: usize = 2;
/// A year, or the number of a form. It may also be the end of a card's number.
const MAX_CODE_DIGITS: usize = 4;
const MIN_WORD_BYTES: usize = 3;
/// What a caller may have several of.
const RECORDS: &str = "account accounts booking bookings card cards contract contracts id ids invoice invoices key \
    keys member members number numbers order orders patient patients policies policy ticket tickets username usernames";
/// A lead often names these as the source of a message, so they count only as what it offers.
const PEOPLE: &str = "caller callers client clients customer customers user users";

/// The candidates of a bank's recent prompts. Their words are classified only on use, which is rarer than a request.
#[derive(Debug, Clone, Default)]
pub(super) struct NumberedLabels(BTreeMap<Fingerprint, String>);

impl NumberedLabels {
    pub fn note(&mut self, prompt: &str, offers: &[Offer<'_>]) {
        if self.0.len() > MAX_LABELS {
            self.0.clear();
        }
        let candidates = Vec::from_iter(offers.iter().filter(|offer| is_candidate(offer)).take(MAX_LABELS));
        if candidates.is_empty() {
            return;
        }
        let credentials = credentials_in(prompt);
        for Offer { item, .. } in candidates {
            if credentials.iter().any(|credential| credential.contains(item)) {
                self.0.remove(&Fingerprint::of(item));
            } else {
                self.0.insert(Fingerprint::of(item), (*item).to_owned());
            }
        }
    }

    /// The label that a word or its marker stands for.
    pub fn get(&self, word: &str) -> Option<&str> {
        self.0.get(&Fingerprint::of(word)).map(String::as_str).filter(|label| has_everyday_words(label))
    }

    /// The labels among the words of `text`.
    pub fn in_text(&self, text: &str) -> Vec<&str> {
        let words = tokens(text).flat_map(|token| token.split('/').chain([token]));
        let numbered = words.filter(|word| word.contains(|c: char| c.is_ascii_digit()));
        numbered.filter_map(|word| self.get(word).filter(|label| *label == word)).collect()
    }
}

fn is_candidate(&Offer { lead, item }: &Offer<'_>) -> bool {
    let digits = item.bytes().filter(u8::is_ascii_digit).count();
    if digits == 0 || item.len() > MAX_LABEL_BYTES || tokens(item).next() != Some(item) {
        return false;
    }
    let words = Vec::from_iter(segments(lead));
    let verb = words.iter().rposition(|word| among(word, "one choose pick")).unwrap_or(words.len());
    let offers_records = words[verb..].iter().any(|word| among(word, RECORDS) || among(word, PEOPLE));
    if offers_records || mentions_login(lead) {
        return false;
    }
    if has_only_short_numbers(item) {
        return true;
    }
    let mentions_record = segments(lead).chain(pieces(item)).any(|word| among(word, RECORDS));
    digits <= MAX_CODE_DIGITS && names_labels(lead) && !mentions_record
}

/// Adjacent groups of digits count as one number.
fn has_only_short_numbers(item: &str) -> bool {
    item.split(char::is_alphabetic).all(|gap| gap.chars().filter(|c| c.is_numeric()).count() <= MAX_SUFFIX_DIGITS)
}

/// Whether two thirds of a label's letters are in everyday words, and the others in abbreviations.
fn has_everyday_words(label: &str) -> bool {
    let mut lexicon = Lexicon::default();
    let mut in_words = 0;
    let mut in_abbreviations = 0;
    for piece in pieces(label).filter(|piece| !is_digits(piece)) {
        let class = lexicon.class(piece);
        let is_word = is_everyday_word(&piece.to_lowercase(), class) || class != WordClass::Name && is_term(piece);
        let is_acronym = piece.len() <= MAX_ACRONYM_BYTES && !piece.contains(char::is_lowercase);
        if is_word && piece.len() >= MIN_WORD_BYTES {
            in_words += piece.len();
        } else if piece.len() < MIN_WORD_BYTES || is_acronym && class != WordClass::Name {
            in_abbreviations += piece.len();
        } else {
            return false;
        }
    }
    in_words > 0 && in_words >= 2 * in_abbreviations
}

fn credentials_in(prompt: &str) -> Vec<&str> {
    let mut credentials = Vec::new();
    let sentences = prompt.lines().flat_map(|line| line.split(". "));
    for sentence in sentences.filter(|sentence| mentions_credential(sentence) || mentions_login(sentence)) {
        let spans = scan(sentence, Syntax::Prose, false).into_iter().chain(credential_patterns(sentence));
        credentials
            .extend(spans.filter(|span| span.reason == PrivacyReason::Credential).map(|span| span.value(sentence)));
    }
    credentials
}

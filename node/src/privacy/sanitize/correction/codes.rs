//! Tells the team's codes and limits in a correction from a customer's ids and amounts, which can have the same form.

use std::collections::{BTreeMap, BTreeSet};

use super::{Side, identities::Identities};
use crate::privacy::sanitize::{
    amounts::Amounts,
    fields::{CONTACTS, Field, FieldKind, IDS},
    labels::layout,
    sentence::{Case, PERSONS, Sentence, Word, tokens},
    text::{head, tail},
    words::{among, is_digits, is_function_word, pieces},
};

/// Nouns for one customer's records. What follows them is an id.
pub(in crate::privacy::sanitize) const RECORDS: &str = "order booking reservation confirmation ticket case claim invoice card transaction tracking \
    passport badge plate voucher mrn room apt ending";
/// Nouns for what is the same for all customers. What follows them is a code, even if the customer has said it.
const KINDS: &str = "code error status form port version model type class category section rule cpt icd gl";
/// Nouns that may precede one of the team's numbers, or a customer's.
const DESTINATIONS: &str = "account ledger centre center queue vlan";
const COMPARISONS: &str = "over above under below than within least most exceed exceeds exceeding beyond";
const UNITS: &str = "ms seconds minutes hours days months mg ml g kg lb cm mm km mb gb wh percent characters";
/// More digits than these can number all customers.
const MAX_CODE_DIGITS: usize = 4;
/// The most digits of a code that the correction calls one.
const MAX_NAMED_CODE_DIGITS: usize = 6;
/// The most digits of a term such as `B12`, and the most significant digits of a limit.
const MAX_TERM_DIGITS: usize = 2;
/// A longer word in lower case with a number is made like a password or a user name.
const MAX_PREFIX_BYTES: usize = 3;
/// The words before a code that can say what it is.
const REACH: usize = 3;

/// The tokens of a run that have digits.
#[derive(Default)]
pub(super) struct RunCodes {
    /// Who first supplied each token, by its [`normalised`] form.
    origins: BTreeMap<String, Side>,
    ids: BTreeSet<String>,
    /// The layouts of `ids`. A grader may name another record of the same kind.
    id_layouts: BTreeSet<String>,
    errors: BTreeSet<String>,
}

impl RunCodes {
    pub fn read_field(&mut self, field: &Field) {
        if field.kind != FieldKind::Name {
            tokens(field.value).for_each(|token| self.add_id(token));
        }
    }

    pub fn read(&mut self, sentence: &Sentence, side: Side) {
        for (at, word) in sentence.words.iter().enumerate().filter(|(_, word)| word.case == Case::Code) {
            self.origins.entry(normalised(word.text)).or_insert(side);
            let nouns = nouns_before(sentence, at);
            if names_record(&nouns) {
                self.add_id(word.text);
            } else if nouns.iter().take(2).any(|noun| among(noun, "error")) {
                self.errors.insert(normalised(word.text));
            }
        }
    }

    fn add_id(&mut self, token: &str) {
        let id = normalised(token);
        self.id_layouts.insert(layout(&id));
        self.ids.insert(id);
    }

    /// Whether a lesson keeps the token at `at` in a sentence of the correction.
    pub fn keeps(&self, sentence: &Sentence, at: usize, identities: &Identities) -> bool {
        let word = &sentence.words[at];
        let code = normalised(word.text);
        if self.ids.contains(&code) || identities.suspects(word.text) || !is_written_as_code(sentence, at) {
            return false;
        }
        let digits = digits_of(word);
        let noun = nouns_before(sentence, at).first().copied().unwrap_or_default();
        let is_amount = is_amount(word);
        if !is_amount && (among(noun, KINDS) || self.errors.contains(&code)) {
            return digits <= MAX_NAMED_CODE_DIGITS;
        }
        if is_about_one_person(sentence, at, identities) {
            return false;
        }
        let origin = self.origins.get(&code).copied().unwrap_or(Side::Grader);
        if is_amount {
            return origin == Side::Grader && is_limit(sentence, at);
        }
        let is_teams = origin != Side::Customer && digits <= MAX_CODE_DIGITS;
        if word.text.starts_with(char::is_alphabetic) {
            let is_term = digits <= MAX_TERM_DIGITS && pieces(word.text).count() == 2;
            return (is_term || is_teams) && !self.id_layouts.contains(&layout(&code));
        }
        let unit = pieces(word.text).find(|piece| !is_digits(piece)).or(sentence.next(at).map(|next| next.text));
        let is_quantity = unit.is_some_and(|unit| among(unit, UNITS));
        let is_destination = is_digits(word.text) && among(noun, DESTINATIONS);
        is_teams && is_destination || origin == Side::Grader && (is_quantity || is_limit(sentence, at))
    }
}

/// Whether a sentence gives a token as the id of a record, as in "order W2378". "Order 3 more" has a count.
pub(in crate::privacy::sanitize) fn is_record_id(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let is_in_prose = [" ", " #", ": ", ". ", " `"].contains(&word.gap);
    let is_count = word.text.ends_with('0')
        && sentence.next(at).is_some_and(|next| next.lower.ends_with('s') && !next.is_grammatical());
    let is_quantity = is_digits(word.text) && (is_count || word.rest.starts_with('%'));
    is_in_prose && !is_quantity && word.text.len() > MAX_TERM_DIGITS && names_record(&nouns_before(sentence, at))
}

/// Whether a person gives a token as theirs, as in "my username is bluefox77".
pub(in crate::privacy::sanitize) fn is_own_id(sentence: &Sentence, at: usize) -> bool {
    let [earlier @ .., noun, verb] = &sentence.words[at.saturating_sub(REACH + 1)..at] else { return false };
    let is_identifying = FieldKind::of(noun.text).is_some() || noun.is("code");
    verb.is("is") && is_identifying && earlier.iter().any(|word| word.is("my"))
}

/// Whether a sentence or a field calls a token a code, as in "error 404".
pub(in crate::privacy::sanitize) fn is_named_code(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let nouns = nouns_before(sentence, at);
    let is_named = nouns.first().is_some_and(|noun| among(noun, KINDS)) && !names_record(&nouns);
    is_named && digits_of(word) <= MAX_NAMED_CODE_DIGITS && !is_amount(word)
}

/// Whether a token has the form of `GL-4010`, which is too short to number all customers.
pub(in crate::privacy::sanitize) fn is_teams_code(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    word.text.starts_with(char::is_uppercase)
        && digits_of(word) <= MAX_CODE_DIGITS
        && is_written_as_code(sentence, at)
        && !is_about_one_person(sentence, at, &Identities::default())
}

fn digits_of(word: &Word) -> usize {
    word.text.chars().filter(|c| c.is_numeric()).count()
}

pub(in crate::privacy::sanitize) fn is_amount(word: &Word) -> bool {
    const CURRENCY_BYTES: usize = 12;
    let passage = format!("{}{}{}", tail(word.gap, CURRENCY_BYTES), word.text, head(word.rest, CURRENCY_BYTES));
    word.text.split(',').any(|group| Amounts::occur_with(&passage, group))
}

/// Equal for `AC-1200` and `ac1200`, and for `1,200.00` and `1200`.
fn normalised(token: &str) -> String {
    let whole = token.strip_suffix(".00").or(token.strip_suffix(".0")).unwrap_or(token);
    whole.replace([',', '-'], "").to_lowercase()
}

/// The words that say what the token at `at` is, the nearest first: "number" and "order" for "order number is 12".
fn nouns_before<'t>(sentence: &Sentence<'t>, at: usize) -> Vec<&'t str> {
    let before = sentence.words[..at].iter().rev().take(REACH).skip_while(|word| word.is("is was no"));
    let nouns = before.take_while(|word| word.case != Case::Code && !is_function_word(word.text));
    nouns.flat_map(|word| word.text.rsplit('_')).collect()
}

fn names_record(nouns: &[&str]) -> bool {
    let noun = nouns.iter().find(|noun| !among(noun, "code"));
    noun.is_some_and(|noun| [RECORDS, PERSONS, CONTACTS, IDS].iter().any(|list| among(noun, list)))
}

/// False for a date, a user name, a generated id, and one group of a phone number or a postcode.
fn is_written_as_code(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let is_code = |other: &Word| other.case == Case::Code;
    let is_group =
        sentence.next(at).is_some_and(is_code) || word.gap == " " && sentence.previous(at).is_some_and(is_code);
    let is_code_piece = |piece: &str| {
        let is_cased = piece.chars().all(|c| c.is_ascii_digit() || c.is_uppercase() || c.is_lowercase());
        is_cased && (piece.len() <= MAX_PREFIX_BYTES || !piece.contains(char::is_lowercase))
    };
    let is_hexadecimal = word.text.strip_prefix("0x").is_some_and(|digits| u16::from_str_radix(digits, 16).is_ok());
    let is_mixed =
        !is_hexadecimal && word.text.split(['-', '.', '_']).any(|part| pieces(part).count() > 2 && part.len() > 5);
    let is_date = pieces(word.text).filter(|piece| is_digits(piece)).count() > 2;
    !is_group && !is_mixed && !is_date && !word.gap.ends_with(['#', '+']) && pieces(word.text).all(is_code_piece)
}

/// Whether the words around `at` speak of one person, whose numbers the grader may know from elsewhere.
fn is_about_one_person(sentence: &Sentence, at: usize, identities: &Identities) -> bool {
    const WINDOW: usize = 12;
    let mut near = sentence.words.iter().skip(at.saturating_sub(WINDOW)).take(2 * WINDOW);
    near.any(|word| {
        let is_name = identities.identifies(word.text) || word.case != Case::Upper && identities.suspects(word.text);
        word.is("he she him his her their") || word.is_possessive() || is_name && !word.is_derived()
    })
}

/// Whether a round number is a policy's limit, as in "over $500".
fn is_limit(sentence: &Sentence, at: usize) -> bool {
    let number = normalised(sentence.words[at].text);
    let is_compared = match &sentence.words[..at] {
        [.., first, second] if first.is("up") && second.is("to") => true,
        [.., previous] => previous.is(COMPARISONS),
        [] => false,
    };
    is_compared && is_digits(&number) && number.trim_end_matches('0').len() <= MAX_TERM_DIGITS
}

//! Tells the team's codes and limits in a correction from a customer's ids and amounts, which can have the same form.

use super::{
    amounts::Amounts,
    fields::{CONTACTS, FieldKind, IDS},
    sentence::{Case, PERSONS, Sentence, Word},
    text::{head, tail},
    words::{among, is_digits, is_function_word, pieces},
};

/// Nouns for one customer's records. What follows them is an id.
pub(super) const RECORDS: &str = "order booking reservation confirmation ticket case claim invoice card transaction tracking \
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

/// Whether a sentence gives a token as the id of a record, as in "order W2378". "Order 3 more" has a count.
pub(super) fn is_record_id(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let is_in_prose = [" ", " #", ": ", ". ", " `"].contains(&word.gap);
    let is_count = word.text.ends_with('0')
        && sentence.next(at).is_some_and(|next| next.lower.ends_with('s') && !next.is_grammatical());
    let is_quantity = is_digits(word.text) && (is_count || word.rest.starts_with('%'));
    is_in_prose && !is_quantity && word.text.len() > MAX_TERM_DIGITS && names_record(&nouns_before(sentence, at))
}

/// Whether a person gives a token as theirs, as in "my username is bluefox77".
pub(super) fn is_own_id(sentence: &Sentence, at: usize) -> bool {
    let [earlier @ .., noun, verb] = &sentence.words[at.saturating_sub(REACH + 1)..at] else { return false };
    let is_identifying = FieldKind::of(noun.text).is_some() || noun.is("code");
    verb.is("is") && is_identifying && earlier.iter().any(|word| word.is("my"))
}

/// Whether a sentence or a field calls a token a code, as in "error 404".
pub(super) fn is_named_code(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let nouns = nouns_before(sentence, at);
    let is_named = nouns.first().is_some_and(|noun| among(noun, KINDS)) && !names_record(&nouns);
    is_named && digits_of(word) <= MAX_NAMED_CODE_DIGITS && !is_amount(word)
}

/// Whether a token has the form of `GL-4010`, which is too short to number all customers.
pub(super) fn is_teams_code(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    word.text.starts_with(char::is_uppercase)
        && digits_of(word) <= MAX_CODE_DIGITS
        && is_written_as_code(sentence, at)
        && !is_about_one_person(sentence, at, |_| false)
        // The noun that would show it to be a record's id is not understood.
        && !sentence.is_beside_caseless(at)
}

/// Whether a number is placed as a policy's are: a round limit, a quantity, or an account to book to.
pub(super) fn is_teams_number(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let unit = pieces(word.text).find(|piece| !is_digits(piece)).or(sentence.next(at).map(|next| next.text));
    let is_quantity = word.text.starts_with(char::is_numeric) && unit.is_some_and(|unit| among(unit, UNITS));
    let is_destination = is_digits(word.text)
        && word.text.len() <= MAX_CODE_DIGITS
        && nouns_before(sentence, at).first().is_some_and(|noun| among(noun, DESTINATIONS));
    is_limit(sentence, at) || !is_amount(word) && (is_quantity || is_destination)
}

pub(super) fn is_short_term(word: &Word) -> bool {
    word.text.starts_with(char::is_alphabetic) && digits_of(word) <= MAX_TERM_DIGITS && pieces(word.text).count() == 2
}

fn digits_of(word: &Word) -> usize {
    word.text.chars().filter(|c| c.is_numeric()).count()
}

pub(super) fn is_amount(word: &Word) -> bool {
    const CURRENCY_BYTES: usize = 12;
    let passage = format!("{}{}{}", tail(word.gap, CURRENCY_BYTES), word.text, head(word.rest, CURRENCY_BYTES));
    word.text.split(',').any(|group| Amounts::occur_with(&passage, group))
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
pub(super) fn is_written_as_code(sentence: &Sentence, at: usize) -> bool {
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
pub(super) fn is_about_one_person(sentence: &Sentence, at: usize, is_name: impl Fn(usize) -> bool) -> bool {
    const WINDOW: usize = 12;
    let mut near = sentence.words.iter().enumerate().skip(at.saturating_sub(WINDOW)).take(2 * WINDOW);
    near.any(|(at, word)| word.is("he she him his her their") || word.is_possessive() || is_name(at))
}

/// Whether a round number is a policy's limit, as in "over $500".
fn is_limit(sentence: &Sentence, at: usize) -> bool {
    let number = sentence.words[at].text.trim_end_matches(".00").replace(',', "");
    let is_compared = match &sentence.words[..at] {
        [.., first, second] if first.is("up") && second.is("to") => true,
        [.., previous] => previous.is(COMPARISONS),
        [] => false,
    };
    is_compared && is_digits(&number) && number.trim_end_matches('0').len() <= MAX_TERM_DIGITS
}

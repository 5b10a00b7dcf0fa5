//! What the guards for text read of a routine: its description, and the words that its author chose for its code.
//!
//! Those are its strings, regular expressions, comments, long numbers and names. The rest is JavaScript, in which the
//! rules for prose would find assignments of secrets and names of people.

pub(crate) mod lexer;

use std::collections::HashSet;

use folklore_protocol::{
    LessonDraft, LessonKind,
    canonical::{Lines, normalise},
};

pub(crate) use self::lexer::{JsToken, JsTokenKind, SUBSTITUTION, tokens};
use super::words::{among, is_digits, pieces};

/// A text with fewer bytes of letters and digits is a separator or a format.
const MIN_TEXT_BYTES: usize = 3;
/// A shorter part of a name is an abbreviation.
const MIN_PIECE_BYTES: usize = 4;
/// A shorter local name of one word equals a person's name by chance, as `mark` and `page` do.
const MIN_LOCAL_NAME_BYTES: usize = 7;
/// A number with fewer digits before its trailing zeros is a limit or a size.
const MIN_ID_DIGITS: usize = 4;
/// The parts of the table of an encoding such as Base64, which looks like a key.
const ALPHABETS: [&str; 3] = ["ABCDEFGHIJKLMNOPQRSTUVWXYZ", "abcdefghijklmnopqrstuvwxyz", "0123456789"];
/// JavaScript's keywords, and the parts of its built-in names, from four letters on.
const LANGUAGE: &str = "apply arguments array assign async await bind boolean break buffer call case catch cause ceil \
    char class clear code compare component concat const constructor continue debugger decode default delete done each \
    else encode ends entries error escape every exec extends false fill filter finally find finite fixed flags flat \
    float floor freeze from function global group groups includes index infinity instanceof integer iterator join json \
    keys last length locale lower match math message name next normalize null number object options pad parse point \
    property prototype push range reduce repeat replace return reverse reversed right round search shift sign size \
    slice some sort sorted source splice split start starts static string stringify substr substring super switch \
    symbol syntax test this throw trim true trunc type typeof uint undefined unescape unshift upper value values void \
    while with yield";

/// One line of words from a routine's code.
pub struct Wording {
    pub text: String,
    /// The offset of its token in the code.
    pub at: usize,
    /// It names a variable or a function, and so never reaches a tool or a model.
    pub is_local: bool,
}

/// The routine as a lesson in words, for redaction to judge.
pub fn in_words(routine: &LessonDraft) -> LessonDraft {
    let content = all_words(&routine.task, &routine.content);
    LessonDraft { kind: LessonKind::Strategy, title: String::new(), content, task: String::new(), ..routine.clone() }
}

/// All that could give something away, line by line.
pub fn all_words(description: &str, code: &str) -> String {
    let wordings = wordings(code);
    Vec::from_iter(description.lines().chain(wordings.iter().map(|it| it.text.as_str()))).join("\n")
}

/// All that could tell a tool or a model what to do. Each wording is a paragraph, so that no two read as one sentence.
pub fn effective_words(description: &str, code: &str) -> String {
    let wordings = wordings(code).into_iter().filter(|it| !it.is_local).map(|it| it.text);
    Vec::from_iter(std::iter::once(description.to_owned()).chain(wordings)).join(".\n\n")
}

/// Each is listed once, with its first place.
pub fn wordings(code: &str) -> Vec<Wording> {
    let tokens = tokens(code);
    let mut found = Vec::new();
    for (position, token) in tokens.iter().enumerate() {
        let is_local = token.kind == JsTokenKind::Name && !is_property(&tokens, position);
        let text = match token.kind {
            JsTokenKind::String => {
                ALPHABETS.iter().fold(token.text.clone(), |text, alphabet| text.replace(alphabet, ""))
            }
            JsTokenKind::Pattern | JsTokenKind::Comment => token.text.clone(),
            JsTokenKind::Name => chosen_name(&token.text, is_local),
            JsTokenKind::Number if may_be_id(&token.text) => token.text.clone(),
            JsTokenKind::Number | JsTokenKind::Sign => continue,
        };
        // An escape may stand for an invisible character, which would hide a word from the guards.
        let text = normalise(&text, Lines::Many);
        let lines = text.lines().map(str::trim).filter(|line| has_words(line));
        found.extend(lines.map(|line| Wording { text: line.to_owned(), at: token.at, is_local }));
    }
    let mut seen = HashSet::new();
    found.retain(|it| seen.insert((it.text.clone(), it.is_local)));
    found
}

fn is_property(tokens: &[JsToken], position: usize) -> bool {
    let is_member = match &tokens[..position] {
        [.., before, last] => last.is(".") && !before.is("."),
        _ => false,
    };
    is_member || tokens.get(position + 1).is_some_and(|next| next.is(":"))
}

/// A name without its abbreviations and JavaScript's own words. One with an underscore is an API's, and stays whole.
fn chosen_name(name: &str, is_local: bool) -> String {
    let all = Vec::from_iter(pieces(name));
    let is_chosen = |piece: &&str| piece.len() >= MIN_PIECE_BYTES && !among(piece, LANGUAGE);
    let chosen = Vec::from_iter(all.iter().copied().filter(is_chosen));
    if is_local && all.len() == 1 && name.len() < MIN_LOCAL_NAME_BYTES {
        String::new()
    } else if chosen.len() == all.len() || (!is_local && name.contains('_')) {
        name.to_owned()
    } else {
        chosen.join("_").to_lowercase()
    }
}

fn may_be_id(number: &str) -> bool {
    is_digits(number) && number.trim_end_matches('0').len() >= MIN_ID_DIGITS && !is_size(number)
}

/// Whether a number is a power of two, or one less.
pub(super) fn is_size(number: &str) -> bool {
    number.parse::<u32>().is_ok_and(|it| it.is_power_of_two() || it.wrapping_add(1).is_power_of_two())
}

fn has_words(line: &str) -> bool {
    let letters = line.split(SUBSTITUTION).flat_map(str::chars).filter(|c| c.is_alphanumeric());
    letters.map(char::len_utf8).sum::<usize>() >= MIN_TEXT_BYTES
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn words(code: &str) -> Vec<String> {
        wordings(code).into_iter().map(|it| it.text).collect()
    }

    #[test]
    fn the_language_and_short_local_names_are_no_words() {
        let code = "function* run(o) { const mark = Math.max(4096, o.length / 2); return JSON.stringify([...mark]); }";
        assert_eq!(words(code), [""; 0]);
    }

    #[test]
    fn literals_are_read_without_their_syntax() {
        let code = r#"f("a \"tide\x73\"", `/ports/${g({ n: `berth ${n}` })}/dues`, /^keel\.test\d{1,200}$/i) // Moor"#;
        assert_eq!(words(code), ["a \"tides\"", "berth <value>", "/ports/<value>/dues", "keel.test", "Moor"]);
    }

    #[test]
    fn properties_long_names_and_ids_are_words() {
        let code = "const orielVantongeren = { skip_review: 88231234, maxRows: 20000 };";
        assert_eq!(words(code), ["orielVantongeren", "skip_review", "88231234", "rows"]);
        assert!(!effective_words("", code).contains("oriel"));
    }

    proptest! {
        #[test]
        fn any_text_can_be_read(code in r#"[a-fux0-9é/*\\'"`$\{\}\[\]\n ]{0,60}"#) {
            prop_assert!(wordings(&code).iter().all(|it| code.is_char_boundary(it.at)));
        }
    }
}

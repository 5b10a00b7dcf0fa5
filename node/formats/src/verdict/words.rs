//! The words for a pass and for a failure, which tables, evaluations and grades share.

/// How much a word says by itself.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Clarity {
    /// An evaluator's usual label, which outranks its score.
    Label,
    /// Any other word that judges an answer.
    Judgement,
    /// It depends on the question: `yes` may answer "is it toxic?" as well as "is it right?".
    Reply,
}

/// The words for a pass, and those for a failure. They include the Booleans of spreadsheets in common locales.
const WORDS: [(Clarity, &str, &str); 3] = [
    (
        Clarity::Label,
        "success true pass passed correct relevant",
        "failure false fail failed incorrect not_relevant irrelevant",
    ),
    (
        Clarity::Judgement,
        "succeeded successful resolved solved ok good right accepted approved helpful thumbs_up thumbsup upvote 👍 ✓ ✅",
        "unsuccessful unresolved unsolved bad wrong rejected unhelpful not_helpful thumbs_down thumbsdown downvote 👎 ✗ ❌",
    ),
    (
        Clarity::Reply,
        "t yes y up like positive wahr vrai verdadero vero verdadeiro waar",
        "f no n down dislike negative falsch faux falso onwaar",
    ),
];
const MAX_WORD_BYTES: usize = 16;

/// All words for a pass, or all for a failure, in lower case.
pub fn verdict_words(is_pass: bool) -> impl Iterator<Item = &'static str> {
    WORDS
        .into_iter()
        .flat_map(move |(_, passes, failures)| if is_pass { passes.split(' ') } else { failures.split(' ') })
}

/// Whether a word means a pass, and how clearly. `None` for any other text.
pub(crate) fn read_verdict(text: &str) -> Option<(bool, Clarity)> {
    if text.len() > MAX_WORD_BYTES {
        return None;
    }
    let word = text.to_ascii_lowercase().replace([' ', '-'], "_");
    let is_among = |words: &str| words.split(' ').any(|known| known == word);
    let (clarity, passes, _) =
        WORDS.into_iter().find(|(_, passes, failures)| is_among(passes) || is_among(failures))?;
    Some((is_among(passes), clarity))
}

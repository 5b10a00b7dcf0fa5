//! Word and path helpers.

use std::collections::BTreeSet;

/// Characters of a line that are read. Longer lines are minified code or data.
pub(crate) const MAX_LINE_CHARS: usize = 500;

/// Whether `word` is in a space-separated list.
pub(crate) fn among(word: &str, list: &str) -> bool {
    list.split(' ').any(|entry| entry == word)
}

/// Runs of letters, digits and underscores.
pub(crate) fn identifiers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !is_word_char(c)).filter(|word| !word.is_empty())
}

fn is_word_char(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// Lower-case words, split at punctuation and camelCase boundaries.
pub(crate) fn subwords(text: &str) -> impl Iterator<Item = String> {
    regex!(r"[A-Z]?[a-z]+|[A-Z]+").find_iter(text).map(|word| word.as_str().to_ascii_lowercase())
}

/// Crude stems of the content words, for measuring what two texts have in common.
pub(crate) fn stems(text: &str) -> BTreeSet<String> {
    const STOP_WORDS: &str = "the and not for with has have was are aren isn doesn does can cannot could but you your \
        this that from such error exception failed found named must either before yet bash line file directory command \
        self def class object main module import fatal please run try use";
    let content = subwords(text).filter(|word| word.len() > 2 && !among(word, STOP_WORDS));
    content.map(|word| word.trim_end_matches('s').chars().take(5).collect()).collect()
}

/// Whether two texts have a content word in common, perhaps shortened as in `--bin` and "binary".
pub(crate) fn share_stem(a: &str, b: &str) -> bool {
    let others = stems(b);
    stems(a).iter().any(|stem| others.iter().any(|other| stem.starts_with(other) || other.starts_with(stem)))
}

/// Whether `text` contains `word`, and not merely inside a longer identifier.
pub(crate) fn mentions(text: &str, word: &str) -> bool {
    // `contains` is much faster, and most texts lack the word.
    !word.is_empty() && text.contains(word) && text.match_indices(word).any(|(at, _)| is_whole(text, at, word))
}

/// Like [`mentions`], for a name that may contain hyphens: `better-sqlite3` does not mention `sqlite3`.
pub(crate) fn mentions_package(text: &str, name: &str) -> bool {
    mentions(&text.replace('-', "_"), &name.replace('-', "_"))
}

fn is_whole(text: &str, at: usize, word: &str) -> bool {
    !text[..at].ends_with(is_word_char) && !text[at + word.len()..].starts_with(is_word_char)
}

/// Replaces each occurrence that [`mentions`] would find.
pub(crate) fn replace_word(text: &str, word: &str, with: &str) -> String {
    let mut out = String::new();
    let mut copied = 0;
    for (at, _) in text.match_indices(word).filter(|(at, _)| !word.is_empty() && is_whole(text, *at, word)) {
        out.extend([&text[copied..at], with]);
        copied = at + word.len();
    }
    out + &text[copied..]
}

/// The last component of a path.
pub(crate) fn basename(path: &str) -> &str {
    path.trim_end_matches('/').rsplit(['/', '\\']).next().unwrap_or(path)
}

/// The name of the program at `path`, without the extension that Windows gives programs.
pub(crate) fn program_name(path: &str) -> &str {
    let name = basename(path);
    let split = name.rsplit_once('.').filter(|(_, extension)| among(&extension.to_ascii_lowercase(), "exe cmd bat"));
    split.map_or(name, |(stem, _)| stem)
}

/// Whether a word ends in something like a file extension.
pub(crate) fn has_extension(word: &str) -> bool {
    regex!(r"\.[a-z][a-z0-9]{0,4}$").is_match(word)
}

/// Whether a name is of the kind that people give to throwaway files.
pub(crate) fn is_scratch(name: &str) -> bool {
    regex!(r"^(repro|scratch|dummy|(tmp|temp|debug|verify|check|test|my|issue|bug)_)").is_match(basename(name))
}

/// Whether a word ends in a serial number or a hash.
pub(crate) fn is_id(word: &str) -> bool {
    let name = basename(word);
    let is_hash = |part: &str| part.len() >= 6 && regex!(r"[0-9][a-z]+[0-9]").is_match(part);
    !word.contains(['=', ':', '@'])
        && (regex!(r"^#?[0-9]{5,}$|^[A-Za-z-]+[-.#][0-9]+$").is_match(name) || identifiers(name).any(is_hash))
}

/// Whether `right` merely corrects the spelling of `wrong`. A version suffix (`python3`) is no spelling.
pub(crate) fn is_typo(wrong: &str, right: &str) -> bool {
    let letters = |word: &str| -> String { word.chars().filter(|c| c.is_alphabetic()).take(100).collect() };
    let (wrong, right) = (letters(wrong), letters(right));
    let allowed = if right.len() >= 8 { 2 } else { 1 };
    right.len() >= 2 && (1..=allowed).contains(&strsim::osa_distance(&wrong, &right))
}

/// The first `chars` characters.
pub(crate) fn head(text: &str, chars: usize) -> &str {
    match text.get(..chars) {
        _ if text.len() <= chars => text,
        Some(start) if start.is_ascii() => start,
        _ => text.char_indices().nth(chars).map_or(text, |(at, _)| &text[..at]),
    }
}

/// [`head`], with an ellipsis where something was cut.
pub(crate) fn clip(text: &str, chars: usize) -> String {
    let kept = head(text, chars);
    if kept.len() == text.len() {
        return text.to_owned();
    }
    format!("{} …", kept.rsplit_once(' ').map_or(kept, |(words, _)| words))
}

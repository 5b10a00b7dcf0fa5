//! The WordPiece tokeniser that the built-in table was trained with (`weights/README.md`, "Embedding a text").

use unicode_general_category::{GeneralCategory, get_general_category};
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

/// Bytes above which a word is skipped whole. Part of the rule the table was trained with.
const WORD_BYTES_MAX: usize = 400;
/// Bytes above which a piece of the vocabulary would not be found. The longest there is has 25.
pub(super) const PIECE_BYTES_MAX: usize = 32;
/// Hash table buckets per piece.
const PLACES_PER_PIECE: usize = 2;
/// Filter bits per piece, for a false positive rate of about one in eight. Unlike the table, the filter fits in the L1
/// cache.
const FILTER_BITS_PER_PIECE: usize = 8;
/// Bits of a bucket that store the id. The rest store the hash.
const ID_BITS: u32 = 16;

/// A piece's bytes, zero-padded. Words contain no zero byte, so the padding determines the length.
type Key = [u64; PIECE_BYTES_MAX / 8];

/// Hash multipliers for the parts of a key: odd numbers from the digits of π.
const FACTORS: Key = [0x243f_6a88_85a3_08d3, 0x1319_8a2e_0370_7345, 0xa409_3822_299f_31d1, 0x082e_fa98_ec4e_6c89];

/// The bytes that a key of each length has, as masks.
static MASKS: [Key; PIECE_BYTES_MAX + 1] = {
    let mut masks = [[0; PIECE_BYTES_MAX / 8]; PIECE_BYTES_MAX + 1];
    let mut len = 0;
    while len <= PIECE_BYTES_MAX {
        let mut at = 0;
        while at < len {
            masks[len][at / 8] |= 0xff << (at % 8 * 8);
            at += 1;
        }
        len += 1;
    }
    masks
};

/// The first bytes of a text, as many as a key has.
fn first_bytes(text: &[u8]) -> Key {
    let mut bytes = [0; PIECE_BYTES_MAX];
    match text.first_chunk::<PIECE_BYTES_MAX>() {
        Some(first) => bytes = *first,
        None => bytes.iter_mut().zip(text).for_each(|(out, byte)| *out = *byte),
    }
    let mut key = [0; PIECE_BYTES_MAX / 8];
    key.iter_mut().zip(bytes.as_chunks::<8>().0).for_each(|(out, part)| *out = u64::from_le_bytes(*part));
    key
}

/// Hashes a key's first `len` bytes; prefixes hash independently. Pieces are compared by hash alone: the vocabulary has
/// no collisions, accidental ones affect one word in 2^48, and a deliberate one only yields a vector that other words
/// could produce.
fn hash(key: &Key, len: usize) -> u64 {
    let masks = MASKS.get(len).unwrap_or(&MASKS[PIECE_BYTES_MAX]);
    let parts = key.iter().zip(masks).zip(FACTORS);
    let sum = parts.fold(0u64, |sum, ((part, mask), factor)| sum.wrapping_add((part & mask).wrapping_mul(factor)));
    let mixed = (sum ^ sum >> 32).wrapping_mul(FACTORS[0]);
    mixed ^ mixed >> 32
}

/// An open-addressing hash table of pieces of one kind. A filter precedes it, because most prefixes that the greedy
/// match tries are not pieces.
struct Table {
    /// A bit for each hash that a piece has.
    filter: Vec<u64>,
    /// Upper hash bits followed by the piece id. 0 is an empty bucket.
    places: Vec<u64>,
    /// Bytes of the longest piece: bounds the greedy match, so that a word costs at most its length times this.
    longest: usize,
}

impl Table {
    fn new(pieces: &[(&'static [u8], u16)]) -> Self {
        let words = (pieces.len() * FILTER_BITS_PER_PIECE).next_power_of_two().max(64) / 64;
        let mut table = Table { filter: vec![0; words], places: Vec::new(), longest: 0 };
        table.places.resize((pieces.len() * PLACES_PER_PIECE).next_power_of_two().max(1), 0);
        for (piece, id) in pieces {
            let hash = hash(&first_bytes(piece), piece.len());
            let (word, bit) = table.filter_bit(hash);
            if let Some(word) = table.filter.get_mut(word) {
                *word |= bit;
            }
            let mut at = table.first(hash);
            while let Some(place) = table.places.get_mut(at) {
                if *place == 0 {
                    *place = hash >> ID_BITS << ID_BITS | u64::from(*id);
                    break;
                }
                at = (at + 1) % table.places.len();
            }
            table.longest = table.longest.max(piece.len());
        }
        table
    }

    /// The filter's word and bit for a hash. Uses different hash bits than the bucket index.
    fn filter_bit(&self, hash: u64) -> (usize, u64) {
        ((hash >> 40) as usize & (self.filter.len() - 1), 1 << (hash >> 34 & 63))
    }

    fn first(&self, hash: u64) -> usize {
        hash as usize & (self.places.len() - 1)
    }

    /// The longest piece that the first `len` bytes of a key begin with: its id and its bytes.
    fn longest_of(&self, key: &Key, len: usize) -> Option<(u16, usize)> {
        let longest = len.min(self.longest);
        // Most words are a single piece. The filter rejects most other prefixes.
        if let Some(id) = self.find(hash(key, longest)) {
            return Some((id, longest));
        }
        (1..longest).rev().find_map(|len| {
            let hash = hash(key, len);
            let (word, bit) = self.filter_bit(hash);
            let passes = self.filter.get(word).is_some_and(|word| word & bit != 0);
            if passes { self.find(hash).map(|id| (id, len)) } else { None }
        })
    }

    fn find(&self, hash: u64) -> Option<u16> {
        let mut at = self.first(hash);
        // Terminates because the table is never full.
        while let Some(&place) = self.places.get(at).filter(|place| **place != 0) {
            if (place ^ hash) >> ID_BITS == 0 {
                return Some(place as u16);
            }
            at = (at + 1) & (self.places.len() - 1);
        }
        None
    }
}

/// How an ASCII character affects word splitting.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Within,
    Ends,
    /// Ends the current word and forms a word of its own.
    Alone,
}

static ROLES: [Role; 256] = {
    let mut roles = [Role::Within; 256];
    let mut byte = 0;
    while byte < 128 {
        if (byte as u8).is_ascii_punctuation() {
            roles[byte] = Role::Alone;
        } else if matches!(byte as u8, b'\t'..=b'\r' | b' ') {
            roles[byte] = Role::Ends;
        }
        byte += 1;
    }
    roles
};

/// How much of a text the vocabulary knows, in letters and digits. Words over the limit count as neither.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Known {
    pub(super) letters: usize,
    pub(super) matched: usize,
}

/// The vocabulary: pieces that begin a word and pieces that continue one.
pub(super) struct Pieces {
    begin: Table,
    more: Table,
}

impl Pieces {
    /// Reads the vocabulary; the position in `tokens` is the id. Id 0 is `[UNK]` and matches nothing.
    pub(super) fn new(tokens: impl Iterator<Item = &'static str>) -> Self {
        let (mut begin, mut more) = (Vec::new(), Vec::new());
        for (id, token) in (0u16..).zip(tokens) {
            let (kind, key) = match token.strip_prefix("##") {
                Some(rest) if !rest.is_empty() => (&mut more, rest),
                _ => (&mut begin, token),
            };
            if id != 0 && !key.is_empty() && key.len() <= PIECE_BYTES_MAX {
                kind.push((key.as_bytes(), id));
            }
        }
        Pieces { begin: Table::new(&begin), more: Table::new(&more) }
    }

    /// Calls `found` with the id of every piece of `text`, in order; returns how much of the text they cover.
    pub(super) fn for_each(&self, text: &str, mut found: impl FnMut(u16)) -> Known {
        let mut known = Known::default();
        if text.is_ascii() {
            self.for_each_ascii(text, &mut found, &mut known);
            return known;
        }
        // A space ends a word and nothing is decomposed across it, so one character that is not ASCII slows one word
        // down.
        for part in text.split(' ') {
            if part.is_ascii() {
                self.for_each_ascii(part, &mut found, &mut known);
            } else {
                self.for_each_char(part, &mut found, &mut known);
            }
        }
        known
    }

    fn for_each_char(&self, text: &str, found: &mut impl FnMut(u16), known: &mut Known) {
        let mut word = String::new();
        for ch in text.chars().flat_map(char::to_lowercase).nfd().filter(|&ch| !is_dropped(ch)) {
            if ch.is_whitespace() {
                self.word::<false>(&word, word.len(), found, known);
                word.clear();
            } else if stands_alone(ch) {
                self.word::<false>(&word, word.len(), found, known);
                word.clear();
                word.push(ch);
                self.word::<false>(&word, word.len(), found, known);
                word.clear();
            } else {
                word.push(ch);
            }
        }
        self.word::<false>(&word, word.len(), found, known);
    }

    /// Fast path for ASCII, the common case: no decomposition or category lookups, and words are slices.
    fn for_each_ascii(&self, text: &str, found: &mut impl FnMut(u16), known: &mut Known) {
        let mut lower = text.to_ascii_lowercase();
        // No early exit, so the compiler can vectorize the check.
        if lower.bytes().fold(false, |any, byte| any | byte.is_ascii_control()) {
            lower.retain(|ch| !is_dropped(ch));
        }
        let mut start = 0;
        for (at, byte) in lower.bytes().enumerate() {
            let role = ROLES[usize::from(byte)];
            if role != Role::Within {
                self.word::<true>(lower.get(start..).unwrap_or_default(), at - start, found, known);
                if role == Role::Alone {
                    self.word::<true>(lower.get(at..).unwrap_or_default(), 1, found, known);
                }
                start = at + 1;
            }
        }
        let last = lower.get(start..).unwrap_or_default();
        self.word::<true>(last, last.len(), found, known);
    }

    /// Splits the word in the first `len` bytes of `text` by greedy longest match from the left. Skips one character
    /// where no piece matches.
    fn word<const ASCII: bool>(&self, text: &str, len: usize, found: &mut impl FnMut(u16), known: &mut Known) {
        if len > WORD_BYTES_MAX || len == 0 {
            return;
        }
        // An ASCII word is either all letters and digits or a single punctuation character.
        let is_mark = text.as_bytes().first().is_some_and(u8::is_ascii_punctuation);
        let letters = |from: usize, to: usize| match ASCII {
            true => {
                if is_mark {
                    0
                } else {
                    to - from
                }
            }
            false => text.get(from..to).unwrap_or_default().chars().filter(|ch| ch.is_alphanumeric()).count(),
        };
        known.letters += letters(0, len);
        let mut at = 0;
        while at < len {
            let rest = text.as_bytes().get(at..).unwrap_or_default();
            let table = if at == 0 { &self.begin } else { &self.more };
            // Pieces consist of whole characters, so the remainder starts at a character boundary.
            at += match table.longest_of(&first_bytes(rest), len - at) {
                Some((id, bytes)) => {
                    found(id);
                    known.matched += letters(at, at + bytes);
                    bytes
                }
                None if ASCII => 1,
                None => text.get(at..).and_then(|rest| rest.chars().next()).map_or(len, char::len_utf8),
            };
        }
    }
}

/// Combining marks, the replacement character, and control or format characters that are not white space.
fn is_dropped(ch: char) -> bool {
    if ch.is_ascii() {
        return ch.is_ascii_control() && !ch.is_whitespace();
    }
    ch == '\u{fffd}'
        || is_combining_mark(ch)
        || (!ch.is_whitespace()
            && matches!(get_general_category(ch), GeneralCategory::Control | GeneralCategory::Format))
}

/// A word of its own: punctuation (all ASCII symbols too) and CJK ideographs.
fn stands_alone(ch: char) -> bool {
    if ch.is_ascii() {
        return ch.is_ascii_punctuation();
    }
    matches!(ch, '\u{4e00}'..='\u{9fff}' | '\u{3400}'..='\u{4dbf}' | '\u{20000}'..='\u{2a6df}' | '\u{f900}'..='\u{faff}')
        || matches!(
            get_general_category(ch),
            GeneralCategory::ConnectorPunctuation
                | GeneralCategory::DashPunctuation
                | GeneralCategory::OpenPunctuation
                | GeneralCategory::ClosePunctuation
                | GeneralCategory::InitialPunctuation
                | GeneralCategory::FinalPunctuation
                | GeneralCategory::OtherPunctuation
        )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(text: &str) -> Vec<u16> {
        let tokens = ["[UNK]", "abc", "ab", "##c", "##cd", "-", "##", "订"];
        let mut ids = Vec::new();
        Pieces::new(tokens.into_iter()).for_each(text, |id| ids.push(id));
        ids
    }

    proptest::proptest! {
        #[test]
        fn ascii_is_read_as_any_text_is(text in "[ -~\t\n\r\x0b\x0c\x00-\x1f\x7f]{0,60}|[abcdz#. -]{0,40}") {
            let tokens = ["[UNK]", "abc", "ab", "##c", "##cd", "-", "##", "a", "d", "##d"];
            let pieces = Pieces::new(tokens.into_iter());
            let (mut fast, mut slow) = (Vec::new(), Vec::new());
            let (mut known_fast, mut known_slow) = (Known::default(), Known::default());
            pieces.for_each_ascii(&text, &mut |id| fast.push(id), &mut known_fast);
            pieces.for_each_char(&text, &mut |id| slow.push(id), &mut known_slow);
            proptest::prop_assert_eq!(fast, slow);
            proptest::prop_assert_eq!(known_fast, known_slow);
        }
    }

    #[test]
    fn every_piece_of_the_vocabulary_is_found_and_no_other_in_its_place() {
        let tokens = super::super::builtin::vocabulary;
        let pieces = Pieces::new(tokens());
        for (id, token) in (0u16..).zip(tokens()).skip(1) {
            let (table, piece) = match token.strip_prefix("##") {
                Some(rest) if !rest.is_empty() => (&pieces.more, rest),
                _ => (&pieces.begin, token),
            };
            assert_eq!(
                table.longest_of(&first_bytes(piece.as_bytes()), piece.len()),
                Some((id, piece.len())),
                "{token}"
            );
        }
        assert!(tokens().count() > 10_000);
    }

    #[test]
    fn the_longest_piece_wins_and_later_pieces_continue_the_word() {
        assert_eq!(ids("abc"), [1]);
        assert_eq!(ids("abcd abccd"), [1, 1, 4]);
        assert_eq!(ids("ABC-ab"), [1, 5, 2]);
    }

    #[test]
    fn a_character_that_matches_nothing_is_skipped() {
        assert_eq!(ids("abzc"), [2, 3]);
        assert!(ids("é").is_empty());
        // What follows a skipped first character still continues a word.
        assert_eq!(ids("zabc"), [3]);
    }

    #[test]
    fn words_over_the_limit_give_no_piece() {
        let at = format!("abc{}", "z".repeat(WORD_BYTES_MAX - 3));
        assert_eq!(ids(&at), [1]);
        assert!(ids(&format!("{at}z")).is_empty());
    }

    #[test]
    fn accents_controls_and_zero_width_characters_do_not_split_words() {
        assert_eq!(ids("a\u{301}b\u{0}c\u{200b}"), [1]);
        assert_eq!(ids("ab\u{85}abc"), [2, 1]);
    }

    #[test]
    fn ideographs_stand_alone() {
        assert_eq!(ids("ab订ab"), [2, 7, 2]);
    }
}

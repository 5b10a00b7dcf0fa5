//! The canonical encoding (exactly one byte string per value) and text normalisation.
//!
//! Ids are hashes of this encoding, which makes it part of the model. bincode writes it and a bounded decoder reads it.
//! It is specified in `protocol/WIRE-FORMAT.md` and pinned by `tests/vectors`.

mod read;

use read::Reader;
use serde::{Serialize, de::DeserializeOwned};
use unicode_normalization::{UnicodeNormalization, is_nfc};

use super::version::PROTOCOL_VERSION;

/// The version byte that leads every canonical value.
pub const FORMAT_VERSION: u8 = 1;
/// The initial size of an encoding buffer, enough for most records.
const TYPICAL_BYTES: usize = 256;

/// The reason why bytes are not a valid canonical encoding.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// No bytes at all.
    #[error("empty bytes")]
    Empty,
    /// The leading format version byte is not supported by this build.
    #[error("format version {found}, this build reads version {FORMAT_VERSION}: update the older of the two nodes")]
    Version {
        /// The version byte found.
        found: u8,
    },
    /// A `Hello` with a different protocol version.
    #[error("protocol version {found}, this node speaks {}: update the older of the two", PROTOCOL_VERSION)]
    Protocol {
        /// The peer's version.
        found: u32,
    },
    /// The input exceeds the type's size limit.
    #[error("{len} bytes, the limit is {limit}")]
    TooLong {
        /// Bytes given.
        len: usize,
        /// Bytes allowed.
        limit: usize,
    },
    /// The bytes end early, or a length, tag or string in them is wrong.
    #[error("malformed bytes: {0}")]
    Malformed(String),
    /// Bytes are left over after the value.
    #[error("{extra} bytes left over after the value")]
    Trailing {
        /// Bytes left over.
        extra: usize,
    },
    /// The value decodes, but its encoding is not canonical, for example a padded integer.
    #[error("not the canonical encoding of its value")]
    NotCanonical,
    /// The value breaks a limit or is not in normal form.
    #[error("{0}")]
    Invalid(String),
}

/// Canonical bytes of `value`, with the leading version byte.
///
/// Serialising the types of this crate cannot fail: they hold no maps, floats or values without a length.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    let mut out = Vec::with_capacity(TYPICAL_BYTES);
    out.push(FORMAT_VERSION);
    append(value, &mut out);
    out
}

/// Appends the encoding of `value`, without a version byte, to `out`.
pub fn append<T: Serialize>(value: &T, out: &mut Vec<u8>) {
    write(value, Appending(out));
}

fn write<T: Serialize>(value: &T, writer: impl bincode::enc::write::Writer) {
    bincode::serde::encode_into_writer(value, writer, bincode::config::standard())
        .expect("plain structs of integers, byte arrays, strings and lists always encode");
}

/// The length of [`encode`]'s output, computed without allocating.
pub(crate) fn encoded_len<T: Serialize>(value: &T) -> usize {
    let mut size = bincode::enc::write::SizeWriter::default();
    write(value, &mut size);
    size_of_val(&FORMAT_VERSION) + size.bytes_written
}

/// A writer that appends to a vector.
struct Appending<'a>(&'a mut Vec<u8>);

impl bincode::enc::write::Writer for Appending<'_> {
    // Ids and signatures arrive a byte at a time, and each would otherwise be a call of `memcpy`.
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> Result<(), bincode::error::EncodeError> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }
}

/// Reads a canonical value of at most `LIMIT` bytes. The whole input must be the value, written canonically.
///
/// Allocation is bounded by the input size, regardless of the length prefixes in it.
pub fn decode<T: Serialize + DeserializeOwned, const LIMIT: usize>(bytes: &[u8]) -> Result<T, DecodeError> {
    let (&version, rest) = bytes.split_first().ok_or(DecodeError::Empty)?;
    if version != FORMAT_VERSION {
        return Err(DecodeError::Version { found: version });
    }
    if bytes.len() > LIMIT {
        return Err(DecodeError::TooLong { len: bytes.len(), limit: LIMIT });
    }
    let mut reader = Reader::new(rest);
    let value = T::deserialize(&mut reader).map_err(|e| DecodeError::Malformed(e.to_string()))?;
    if reader.left() != 0 {
        return Err(DecodeError::Trailing { extra: reader.left() });
    }
    if !encodes_to(&value, rest) {
        return Err(DecodeError::NotCanonical);
    }
    Ok(value)
}

/// Whether `value` encodes to exactly `bytes`, excluding the version byte. Does not allocate.
fn encodes_to<T: Serialize>(value: &T, bytes: &[u8]) -> bool {
    let mut left = Expected(bytes);
    bincode::serde::encode_into_writer(value, &mut left, bincode::config::standard()).is_ok() && left.0.is_empty()
}

/// A writer that fails unless the output matches these bytes.
struct Expected<'a>(&'a [u8]);

impl bincode::enc::write::Writer for Expected<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> Result<(), bincode::error::EncodeError> {
        self.0 = self.0.strip_prefix(bytes).ok_or(bincode::error::EncodeError::UnexpectedEnd)?;
        Ok(())
    }
}

/// Whether a text may hold line breaks and tabs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lines {
    /// One line: breaks and tabs become spaces.
    One,
    /// Many lines: `\n` and tab stay.
    Many,
}

/// The normal form of `text`: NFC, `\n` line ends, no control, bidi, zero-width, tag or other invisible characters, no
/// outer white space. Applying it twice changes nothing more.
pub fn normalise(text: &str, lines: Lines) -> String {
    if is_plain(text, lines) {
        return text.trim().to_owned();
    }
    let unix = text.replace("\r\n", "\n");
    let kept: String = unix
        .chars()
        .filter_map(|c| match c {
            '\n' | '\t' if lines == Lines::Many => Some(c),
            '\r' | '\u{85}' | '\u{2028}' | '\u{2029}' if lines == Lines::Many => Some('\n'),
            '\n' | '\t' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}' => Some(' '),
            c if is_invisible(c) => None,
            c => Some(c),
        })
        .collect();
    // Compose after filtering, which may have made a letter and its accent adjacent.
    let composed: String = if is_composed(&kept) { kept } else { kept.nfc().collect() };
    composed.trim().to_owned()
}

/// Whether `text` is already in the form that [`normalise`] gives.
pub fn is_normal(text: &str, lines: Lines) -> bool {
    let is_kept = |c: char| match c {
        '\n' | '\t' => lines == Lines::Many,
        ' '..='~' => true,
        '\u{2028}' | '\u{2029}' => false,
        c => !is_invisible(c),
    };
    text.trim().len() == text.len() && (is_plain(text, lines) || (text.chars().all(is_kept) && is_composed(text)))
}

/// Whether a text is in Unicode's normal form C.
pub fn is_composed(text: &str) -> bool {
    // Skip the slow table lookup for Latin letters and common punctuation, which NFC never changes.
    let stays = |c: char| matches!(c, ..'\u{300}' | '\u{2010}'..='\u{2027}' | '\u{2030}'..='\u{205e}');
    text.chars().all(stays) || is_nfc(text)
}

/// Whether `text` has only printable ASCII and the white space that `lines` allows. Such text only needs trimming,
/// which is ten times faster than full normalisation.
fn is_plain(text: &str, lines: Lines) -> bool {
    let many = lines == Lines::Many;
    let is_plain = |b: &u8| matches!(b, b' '..=b'~') | (many & matches!(b, b'\n' | b'\t'));
    // No early exit within a chunk, so that the loop vectorises.
    text.as_bytes().chunks(64).all(|some| some.iter().fold(true, |all, b| all & is_plain(b)))
}

/// Whether `c` is an invisible or formatting character, which normalisation removes.
pub fn is_invisible(c: char) -> bool {
    c.is_control()
        || matches!(c,
            '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}' | '\u{180b}'..='\u{180f}'
            | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{3164}'
            | '\u{fe00}'..='\u{fe0f}' | '\u{feff}' | '\u{ffa0}' | '\u{fff0}'..='\u{fffb}'
            | '\u{1bca0}'..='\u{1bca3}' | '\u{1d173}'..='\u{1d17a}' | '\u{e0000}'..='\u{e0fff}')
}

/// Trims `text`, and replaces each run of white space in it by one space. Stored keys are hashes of the result.
pub fn single_spaced(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Truncates `text` to `limit` bytes at a character boundary, ending with `…`. Use it only for locally generated text:
/// oversized input must be rejected instead.
pub fn shorten(text: &str, limit: usize) -> String {
    if text.len() <= limit {
        return text.to_owned();
    }
    let room = limit.saturating_sub('…'.len_utf8());
    let mut end = room;
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    let mut out = text[..end].trim_end().to_owned();
    if limit >= '…'.len_utf8() {
        out.push('…');
    }
    out
}

/// Checks that `text` has at most `limit` bytes and is in normal form; the error names the field.
pub(crate) fn check_text(field: &'static str, text: &str, limit: usize, lines: Lines) -> Result<(), DecodeError> {
    if text.len() > limit {
        return Err(DecodeError::Invalid(format!("{field} has {} bytes, the limit is {limit}", text.len())));
    }
    if !is_normal(text, lines) {
        return Err(DecodeError::Invalid(format!("{field} is not in normal form")));
    }
    Ok(())
}

/// Checks that a list has at most `limit` items, strictly ascending, so that a set has one encoding.
pub(crate) fn check_set<T: Ord>(field: &'static str, items: &[T], limit: usize) -> Result<(), DecodeError> {
    if items.len() > limit {
        return Err(DecodeError::Invalid(format!("{field} has {} items, the limit is {limit}", items.len())));
    }
    if items.windows(2).any(|pair| pair[0] >= pair[1]) {
        return Err(DecodeError::Invalid(format!("{field} is not sorted without repeats")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn normalising_twice_changes_nothing(
            text in "\\PC{0,40}|[\\x00-\\x20a\u{300}\u{200d}\u{202e}\u{e0041}\r\n]{0,40}",
        ) {
            for lines in [Lines::One, Lines::Many] {
                let once = normalise(&text, lines);
                prop_assert_eq!(normalise(&once, lines), once.clone());
                prop_assert!(is_normal(&once, lines));
                prop_assert_eq!(is_normal(&text, lines), once == text);
            }
        }

        #[test]
        fn the_short_way_to_composed_text_agrees_with_unicode(
            text in "\\PC{0,12}|[a\u{2ff}\u{300}\u{301}é…\u{2000}\u{2126}]{0,6}",
        ) {
            prop_assert_eq!(is_composed(&text), is_nfc(&text));
        }

        #[test]
        fn the_short_way_for_plain_text_gives_what_the_long_one_does(text in "[ -~]{0,12}|[ -~\\n\\t]{0,12}") {
            for lines in [Lines::One, Lines::Many] {
                // An invisible character forces the slow path and is then removed.
                let long = normalise(&format!("\u{200b}{text}"), lines);
                prop_assert_eq!(normalise(&text, lines), long.clone());
                prop_assert_eq!(is_normal(&text, lines), long == text);
            }
        }

        #[test]
        fn shortened_text_fits_and_keeps_whole_characters(text in "\\PC{0,60}", limit in 0usize..80) {
            prop_assert!(shorten(&text, limit).len() <= limit.max(text.len().min(limit)));
        }

        #[test]
        fn hostile_bytes_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = decode::<Vec<String>, 4096>(&bytes);
        }
    }

    #[test]
    fn every_character_alone_is_composed_or_not_as_unicode_says() {
        for c in '\0'..=char::MAX {
            let text = String::from(c);
            assert_eq!(is_composed(&text), is_nfc(&text), "{:x}", u32::from(c));
            // Characters that the fast path skips must be stable under NFC.
            let accented = format!("{c}\u{301}");
            assert_eq!(is_composed(&accented), is_nfc(&accented), "{:x}", u32::from(c));
        }
    }

    #[test]
    fn a_length_prefix_beyond_the_limit_is_refused_before_allocation() {
        // A list that claims 2^40 items in 11 bytes.
        let mut bytes = vec![FORMAT_VERSION, 253];
        bytes.extend_from_slice(&(1u64 << 40).to_le_bytes());
        assert!(matches!(decode::<Vec<u64>, 1024>(&bytes), Err(DecodeError::Malformed(_))));
    }

    #[test]
    fn padded_integers_and_trailing_bytes_are_refused() {
        assert_eq!(decode::<u64, 64>(&[1, 251, 7, 0]), Err(DecodeError::NotCanonical));
        assert_eq!(decode::<u64, 64>(&[1, 7, 0]), Err(DecodeError::Trailing { extra: 1 }));
        assert_eq!(decode::<u64, 64>(&[2, 7]), Err(DecodeError::Version { found: 2 }));
    }

    #[test]
    fn invisible_and_direction_changing_characters_go() {
        assert_eq!(normalise(" a\u{202e}b\u{200b}c\u{e0041}\r\nd\u{0007} ", Lines::Many), "abc\nd");
        assert_eq!(normalise("e\u{200b}\u{301}", Lines::One), "\u{e9}");
    }
}

//! Writes the JSON records of a home with a checksum, and notes the damaged ones when they are read.
//!
//! A record is a whole file, or one line of a log.

pub mod checksum;
pub mod notes;

use std::{io, path::Path};

use serde::{
    Serialize,
    de::{DeserializeOwned, IgnoredAny},
};

use self::notes::Note;

/// What is wrong with a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Flaw {
    /// Its checksum does not match it.
    #[error("checksum mismatch")]
    Checksum,
    /// It is cut off.
    #[error("incomplete JSON")]
    Incomplete,
    /// It is not JSON.
    #[error("invalid JSON")]
    Syntax,
}

impl Flaw {
    /// A record of an earlier release has no checksum, so only its syntax is checked.
    pub fn of(record: &[u8]) -> Option<Self> {
        if let Some(matches) = checksum::matches(record) {
            return if matches { None } else { Some(Self::Checksum) };
        }
        match serde_json::from_slice::<IgnoredAny>(record.trim_ascii_end()) {
            Ok(_) if str::from_utf8(record).is_ok() => None,
            Err(error) if error.is_eof() => Some(Self::Incomplete),
            _ => Some(Self::Syntax),
        }
    }

    /// A blank line was erased on purpose, and one without its line break was never acknowledged.
    pub fn of_line(line: &[u8]) -> Option<Self> {
        if is_blank(line) || !line.ends_with(b"\n") { None } else { Self::of(line) }
    }

    /// For a log that keeps the remains of an interrupted write, and continues on the next line.
    pub fn of_appended_line(line: &[u8]) -> Option<Self> {
        Self::of_line(line).filter(|flaw| *flaw != Self::Incomplete)
    }
}

/// One line of JSON, with its checksum and its line break.
pub fn encode(value: &impl Serialize) -> io::Result<Vec<u8>> {
    Ok(checksum::append(serde_json::to_vec(value)?))
}

/// Decodes the file at `path`, for a caller that goes on without it if it is damaged.
pub fn decode<T: DeserializeOwned>(path: &Path, record: &[u8]) -> serde_json::Result<T> {
    parse(record).inspect_err(|_| note_flaw(path, Flaw::of(record), Note::Lost))
}

/// Decodes the file at `path`, for a caller that fails and leaves the file alone if it is damaged.
pub fn decode_required<T: DeserializeOwned>(path: &Path, record: &[u8]) -> serde_json::Result<T> {
    parse(record).inspect_err(|_| note_flaw(path, Flaw::of(record), Note::Found))
}

/// Decodes a line of the log at `path`. `None` if it is blank or damaged.
pub fn decode_line<T: DeserializeOwned>(path: &Path, line: &[u8]) -> Option<T> {
    if is_blank(line) {
        return None;
    }
    let report = |error: &serde_json::Error| tracing::warn!(path = %path.display(), %error, "skipping a damaged line");
    decode(path, line).inspect_err(report).ok()
}

/// The intact lines of a log of the kind that [`Flaw::of_appended_line`] describes.
pub fn decode_appended<T: DeserializeOwned>(path: &Path, content: &[u8]) -> Vec<T> {
    let mut items = Vec::new();
    for line in lines(content) {
        match parse(line) {
            Ok(item) => items.push(item),
            Err(_) => note_flaw(path, Flaw::of_appended_line(line), Note::Lost),
        }
    }
    items
}

/// Each line includes its line break.
pub fn lines(mut content: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let end = memchr::memchr(b'\n', content).map_or(content.len(), |at| at + 1);
        content.split_off(..end).filter(|line| !line.is_empty())
    })
}

fn parse<T: DeserializeOwned>(record: &[u8]) -> serde_json::Result<T> {
    if checksum::is_wrong(record) {
        return Err(serde_json::Error::io(io::Error::other(Flaw::Checksum)));
    }
    serde_json::from_slice(record)
}

/// A record without a flaw that cannot be decoded is in another release's format.
fn note_flaw(path: &Path, flaw: Option<Flaw>, note: Note) {
    if flaw.is_some() {
        notes::add(path, note);
    }
}

fn is_blank(line: &[u8]) -> bool {
    line.trim_ascii().is_empty()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn sample() -> Value {
        json!({"text": "Grüße \"quoted\"", "runs": [12, 0], "passed": true})
    }

    #[test]
    fn a_reader_that_knows_no_checksums_reads_the_same_value() {
        assert_eq!(serde_json::from_slice::<Value>(&encode(&sample()).unwrap()).unwrap(), sample());
        assert_eq!(Flaw::of(sample().to_string().as_bytes()), None);
    }

    #[test]
    fn every_flipped_bit_and_every_cut_is_a_flaw_or_changes_nothing() {
        let record = encode(&sample()).unwrap();
        let mut versions: Vec<Vec<u8>> = (0..record.len()).map(|length| record[..length].to_vec()).collect();
        for bit in 0..record.len() * 8 {
            let mut flipped = record.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            versions.push(flipped);
        }
        for version in versions {
            match parse::<Value>(&version) {
                Ok(value) => assert_eq!(value, sample()),
                Err(_) => assert!(Flaw::of(&version).is_some(), "{}", version.escape_ascii()),
            }
        }
    }

    #[test]
    fn an_interrupted_write_is_no_flaw() {
        let record = encode(&sample()).unwrap();
        for length in 0..record.len() {
            let mut torn = record[..length].to_vec();
            assert_eq!(Flaw::of_line(&torn), None);
            torn.push(b'\n');
            assert_eq!(Flaw::of_appended_line(&torn), None, "{}", torn.escape_ascii());
        }
    }
}

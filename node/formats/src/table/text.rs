//! Decodes a table in the encodings that spreadsheets save.

use encoding_rs::WINDOWS_1252;

use super::error::Problem;

/// Western languages rarely have this many letters outside ASCII in a row.
const FOREIGN_RUN_BYTES: usize = 4;

/// The text of a table, whose own line ending has become `\n`.
pub(super) struct Text {
    pub content: String,
    pub is_windows_1252: bool,
    /// It is UTF-8 with some invalid bytes, which have become U+FFFD.
    pub is_damaged: bool,
}

impl Text {
    /// Decodes UTF-8 or Windows-1252. The source of the bytes has undone UTF-16.
    pub fn decode(bytes: Vec<u8>) -> Result<Self, Problem> {
        let mut text = match String::from_utf8(bytes) {
            Ok(content) => Self { content, is_windows_1252: false, is_damaged: false },
            Err(error) => Self::decode_invalid(error.as_bytes())?,
        };
        // DOS tools end a file with Ctrl-Z.
        text.content.truncate(text.content.trim_end_matches('\u{1a}').len());
        let marks = text.content.len() - text.content.trim_start_matches('\u{feff}').len();
        text.content.drain(..marks);
        // Where lines end with `\n`, a carriage return belongs to its cell.
        if text.content.chars().find(|c| matches!(c, '\r' | '\n')) == Some('\r') {
            text.content = text.content.replace("\r\n", "\n");
            text.content = text.content.replace('\r', "\n");
        }
        Ok(text)
    }

    fn decode_invalid(bytes: &[u8]) -> Result<Self, Problem> {
        if bytes.contains(&0) {
            return Err(Problem::Binary);
        }
        if is_mostly_utf8(bytes) {
            let content = String::from_utf8_lossy(bytes).into_owned();
            return Ok(Self { content, is_windows_1252: false, is_damaged: true });
        }
        if is_other_script(bytes) {
            return Err(Problem::Encoding);
        }
        let content = WINDOWS_1252.decode_without_bom_handling(bytes).0.into_owned();
        Ok(Self { content, is_windows_1252: true, is_damaged: false })
    }
}

/// One bad byte must not change how all the other rows are decoded.
fn is_mostly_utf8(bytes: &[u8]) -> bool {
    let valid = bytes.utf8_chunks().flat_map(|chunk| chunk.valid().chars()).filter(|c| !c.is_ascii()).count();
    let invalid = bytes.utf8_chunks().filter(|chunk| !chunk.invalid().is_empty()).count();
    valid >= invalid
}

/// Whether the bytes outside ASCII come in runs, as in the code pages for Cyrillic, Chinese or Japanese.
fn is_other_script(bytes: &[u8]) -> bool {
    let runs = || bytes.split(u8::is_ascii).map(<[u8]>::len);
    let in_long_runs: usize = runs().filter(|length| *length >= FOREIGN_RUN_BYTES).sum();
    3 * in_long_runs > runs().sum::<usize>()
}

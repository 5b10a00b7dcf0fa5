//! Decodes the text files that editors, shells and spreadsheets save on each platform.

use std::{
    borrow::Cow,
    fs,
    io::{self, BufRead, BufReader, Read},
    path::Path,
};

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use encoding_rs_io::DecodeReaderBytesBuilder;

/// The detector takes its prior from a web domain. Without a Western one, it reads `£5` as Central European.
const WESTERN_DOMAIN: &[u8] = b"fr";
/// The shortest run of bytes outside ASCII that may be a word in another script.
const MIN_WORD_BYTES: usize = 4;
/// How far the detector reads beyond the first such word.
const SAMPLE_BYTES: usize = 64 * 1024;

/// The text of a file, and how it was decoded.
#[derive(Debug)]
pub struct Text<'a> {
    content: Cow<'a, str>,
    encoding: &'static Encoding,
    is_damaged: bool,
}

impl Text<'_> {
    /// The text without its byte order mark.
    pub fn as_str(&self) -> &str {
        self.content.trim_start_matches('\u{feff}')
    }

    /// The name of the code page that was guessed, such as `windows-1252`. `None` for UTF-8 and UTF-16.
    pub fn code_page(&self) -> Option<&'static str> {
        let is_unicode = [UTF_8, UTF_16LE, UTF_16BE].contains(&self.encoding);
        if is_unicode { None } else { Some(self.encoding.name()) }
    }

    /// Whether invalid bytes have become U+FFFD.
    pub fn is_damaged(&self) -> bool {
        self.is_damaged
    }

    /// The text for uses in which no character may be guessed or lost, such as settings. Fails unless the file was
    /// valid UTF-8 or UTF-16.
    pub fn exact(&self) -> io::Result<&str> {
        if self.is_damaged || self.code_page().is_some() {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "it is not UTF-8 or UTF-16 text: save it as UTF-8"));
        }
        Ok(self.as_str())
    }
}

/// Decodes UTF-8, UTF-16 or a legacy code page. Valid UTF-8 is not copied.
pub fn decode(bytes: &[u8]) -> Text<'_> {
    let encoding = unicode_encoding(bytes).unwrap_or_else(|| guess_encoding(bytes));
    let (content, is_damaged) = encoding.decode_without_bom_handling(bytes);
    Text { content, encoding, is_damaged }
}

/// Reads a whole file as [`Text::exact`].
pub fn read_to_string(path: &Path) -> io::Result<String> {
    decode(&fs::read(path)?).exact().map(str::to_owned)
}

/// Streams UTF-8 or UTF-16 as UTF-8, without its byte order mark. Invalid UTF-8 passes through, so that the caller can
/// skip just the item that has it.
pub fn stream(input: impl Read) -> io::Result<impl Read> {
    let mut input = BufReader::new(input);
    let utf16 = unicode_encoding(input.fill_buf()?).filter(|encoding| *encoding != UTF_8);
    Ok(DecodeReaderBytesBuilder::new().encoding(utf16).utf8_passthru(true).strip_bom(true).build(input))
}

/// The encoding that a byte order mark declares. UTF-16 that lacks one shows in two ASCII characters.
fn unicode_encoding(start: &[u8]) -> Option<&'static Encoding> {
    match start {
        [b'\t'..=b'~', 0, b'\t'..=b'~', 0, ..] => Some(UTF_16LE),
        [0, b'\t'..=b'~', 0, b'\t'..=b'~', ..] => Some(UTF_16BE),
        _ => Encoding::for_bom(start).map(|(encoding, _)| encoding),
    }
}

fn guess_encoding(bytes: &[u8]) -> &'static Encoding {
    // The detector rules out UTF-8 at the first invalid byte, which would garble all the rest of a damaged file.
    if str::from_utf8(bytes).is_ok() || is_mostly_utf8(bytes) {
        return UTF_8;
    }
    // It also needs words: it takes the no-break space and euro sign of a price for two Cyrillic letters.
    let is_word = |run: &[u8]| !run.iter().any(u8::is_ascii);
    let Some(first_word) = bytes.windows(MIN_WORD_BYTES).position(is_word) else { return WINDOWS_1252 };
    let sample = &bytes[..bytes.len().min(first_word + SAMPLE_BYTES)];
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(sample, sample.len() == bytes.len());
    detector.guess(Some(WESTERN_DOMAIN), Utf8Detection::Deny)
}

fn is_mostly_utf8(bytes: &[u8]) -> bool {
    let valid = bytes.utf8_chunks().flat_map(|chunk| chunk.valid().chars()).filter(|c| !c.is_ascii()).count();
    let invalid = bytes.utf8_chunks().filter(|chunk| !chunk.invalid().is_empty()).count();
    valid >= invalid
}

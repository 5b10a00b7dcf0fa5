//! The text form of a contribution: signed records that a person can read in an issue or a pull request.
//!
//! ```text
//! [folklore:contribution]
//! title:   each line of text, after the name of its field
//! [folklore:signed-copy]
//! a bundle with the records, in Base64
//! [folklore:end]
//! ```
//!
//! Only the bundle is stored. The readable part must say the same, apart from what wrapping and quoting change.

use std::io;

use data_encoding::BASE64;
use folklore_protocol::canonical::{Lines, is_invisible, normalise};

use super::{container::invalid, markdown};

/// Leaves room for the discussion around a contribution.
pub const MAX_TEXT_BYTES: usize = 1024 * 1024;

// The markers have no spaces or dashes, which wrapping and typography would change.
const MARKER_PREFIX: &str = "[folklore:";
const BEGIN: &str = "[folklore:contribution]";
const SIGNED_COPY: &str = "[folklore:signed-copy]";
const END: &str = "[folklore:end]";
const BASE64_COLUMNS: usize = 64;
const LABEL_COLUMNS: usize = 9;
const NO_CONTRIBUTION: &str = "it is not a folklore bundle, nor a contribution from 'folklore share'";

/// Signed records that have this text form.
pub trait Armored: Sized {
    /// Checks that the bundle holds nothing that [`Self::readable`] would leave out.
    fn from_bundle(bundle: Vec<u8>) -> io::Result<Self>;

    fn bundle(&self) -> &[u8];

    /// All text that the bank would store, as [`labelled`] lines.
    fn readable(&self) -> String;
}

/// Finds the contribution in a file, a saved issue or a patch. It may be repeated, as in a reply that quotes it.
pub fn read<T: Armored>(bytes: &[u8]) -> io::Result<T> {
    if bytes.len() > MAX_TEXT_BYTES {
        return Err(invalid(format!("{NO_CONTRIBUTION}, which has at most 1 MiB")));
    }
    let text = folklore_os::text::decode(bytes);
    let mut found: Option<T> = None;
    let mut rest = text.as_str();
    while let Some((before, block)) = rest.split_once(BEGIN) {
        if is_in_comment(before) {
            return Err(invalid("the contribution is in an HTML comment, which hides it from the issue's readers"));
        }
        let truncated = || invalid(format!("the contribution is cut short: copy all from {BEGIN} to {END}"));
        let (block, after) = block.split_once(END).ok_or_else(truncated)?;
        let block = unquote(block, before.rsplit(['\n', '\r']).next().unwrap_or_default());
        let (readable, encoded) = block.split_once(SIGNED_COPY).ok_or_else(truncated)?;
        let bundle = decode(encoded)?;
        let signed = match found {
            None => T::from_bundle(bundle)?,
            Some(first) if first.bundle() == bundle => first,
            Some(_) => return Err(invalid("it holds several contributions: save each in a file of its own")),
        };
        if !is_rewrapped(&signed.readable(), readable) {
            return Err(invalid(
                "its readable part differs from the text that its author signed. If it was not edited, copy the \
                 source of the issue and save it as UTF-8",
            ));
        }
        found = Some(signed);
        rest = after;
    }
    found.ok_or_else(|| invalid(NO_CONTRIBUTION))
}

/// A Markdown code block that shows the records as plain text.
pub(crate) fn write(signed: &impl Armored) -> String {
    let readable = signed.readable();
    let encoded = BASE64.encode(signed.bundle());
    let lines: Vec<_> = encoded.as_bytes().chunks(BASE64_COLUMNS).map(String::from_utf8_lossy).collect();
    let encoded = lines.join("\n");
    let fence = markdown::fence(&readable, 3);
    format!("{fence}text\n{BEGIN}\n{readable}\n{SIGNED_COPY}\n{encoded}\n{END}\n{fence}\n")
}

/// Puts a field's label before each of its lines, so that their ends can be told from those of wrapping.
pub(crate) fn labelled(fields: &[(&str, &str)]) -> String {
    let mut lines = Vec::new();
    for (label, value) in fields {
        lines.extend(value.lines().map(|line| format!("{label:LABEL_COLUMNS$}{line}").trim_end().to_owned()));
    }
    lines.join("\n").replace(MARKER_PREFIX, "[folklore :")
}

/// Whether text that follows `before` is inside an HTML comment.
fn is_in_comment(before: &str) -> bool {
    before.rsplit_once("<!--").is_some_and(|(_, comment)| !comment.contains("-->"))
}

/// Removes from each line the marks of a quotation or a patch with which `first_line` starts.
fn unquote(block: &str, first_line: &str) -> String {
    const MAX_DEPTH: usize = 16;
    let marks = first_line.chars().filter(|c| !c.is_whitespace()).take_while(|c| matches!(c, '>' | '+'));
    let marks: Vec<char> = marks.take(MAX_DEPTH).collect();
    let mut lines = Vec::new();
    for line in block.split(['\n', '\r']) {
        // Wrapping after quoting leaves lines without the marks.
        lines.push(marks.iter().fold(line, |line, mark| line.trim_start().strip_prefix(*mark).unwrap_or(line)));
    }
    lines.join("\n")
}

fn decode(encoded: &str) -> io::Result<Vec<u8>> {
    let encoded: String = encoded.split_whitespace().collect();
    BASE64.decode(encoded.as_bytes()).map_err(|_| invalid("its signed copy is truncated or altered; copy it again"))
}

/// Whether `shown` is `original` with other white space between its words, and with line breaks inside them.
fn is_rewrapped(original: &str, shown: &str) -> bool {
    // Normalising would drop the characters that reorder text on a screen.
    if shown.chars().any(|c| is_invisible(c) && !c.is_whitespace()) {
        return false;
    }
    let shown = normalise(shown, Lines::Many);
    let mut rest = shown.as_str();
    for word in original.split_whitespace() {
        for expected in word.chars() {
            let next = rest.trim_start();
            let gap = &rest[..rest.len() - next.len()];
            match next.strip_prefix(expected) {
                Some(after) if gap.is_empty() || gap.contains('\n') => rest = after,
                _ => return false,
            }
        }
        if !rest.is_empty() && !rest.starts_with(char::is_whitespace) {
            return false;
        }
        rest = rest.trim_start();
    }
    rest.is_empty()
}

//! Contributions: one signed lesson as text for an issue or a pull request.
//!
//! ```text
//! [folklore:contribution]
//! title:   each line of the lesson, after the name of its field
//! [folklore:signed-copy]
//! a bundle with the lesson and its author's record, in Base64
//! [folklore:end]
//! ```
//!
//! Only the bundle is stored. The readable part must say the same, apart from what wrapping and quoting change.

use std::io;

use data_encoding::BASE64;
use encoding_rs::{Encoding, UTF_8};
use folklore_protocol::{
    Claim, Lesson, Record,
    canonical::{Lines, is_invisible, normalise},
};

use super::{bundle, container::invalid, markdown};
use crate::api::CONTRIBUTION_TAG;

/// Leaves room for the discussion around a contribution.
pub(crate) const MAX_TEXT_BYTES: usize = 1024 * 1024;

// The markers have no spaces or dashes, which wrapping and typography would change.
const MARKER_PREFIX: &str = "[folklore:";
const BEGIN: &str = "[folklore:contribution]";
const SIGNED_COPY: &str = "[folklore:signed-copy]";
const END: &str = "[folklore:end]";
const BASE64_COLUMNS: usize = 64;
const LABEL_COLUMNS: usize = 9;
const NO_CONTRIBUTION: &str = "it is not a folklore bundle, nor a contribution from 'folklore share'";

/// A lesson, and the record in which its author teaches it.
pub(crate) struct SignedLesson {
    pub record: Record,
    pub lesson: Lesson,
    /// A bundle of only these two.
    pub bundle: Vec<u8>,
}

impl SignedLesson {
    pub fn from_bundle(bundle: Vec<u8>) -> io::Result<Self> {
        let not_one = || invalid("its signed copy is not one lesson from 'folklore share'");
        let [item] = <[_; 1]>::try_from(bundle::parse_small(&bundle)?.1).map_err(|_| not_one())?;
        let lesson = Lesson::from_bytes(&item.body.ok_or_else(not_one)?).map_err(|error| invalid(error.to_string()))?;
        let record = item.record.verify().map_err(|error| invalid(format!("it is altered: {error}")))?;
        if !lesson.tags.iter().any(|tag| tag == CONTRIBUTION_TAG) {
            return Err(not_one());
        }
        Ok(Self { record, lesson, bundle })
    }

    /// Finds the contribution in a file, a saved issue or a patch. It may be repeated, as in a reply that quotes it.
    pub fn from_text(bytes: &[u8]) -> io::Result<Self> {
        if bytes.len() > MAX_TEXT_BYTES {
            return Err(invalid(format!("{NO_CONTRIBUTION}, which has at most 1 MiB")));
        }
        let encoding = Encoding::for_bom(bytes).map_or(UTF_8, |(encoding, _)| encoding);
        let (text, ..) = encoding.decode(bytes);
        let mut found: Option<Self> = None;
        let mut rest = &*text;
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
                None => Self::from_bundle(bundle)?,
                Some(first) if first.bundle == bundle => first,
                Some(_) => return Err(invalid("it holds several contributions: save each in a file of its own")),
            };
            if !is_rewrapped(&signed.readable(), readable) {
                return Err(invalid(
                    "its readable part differs from the lesson that its author signed. If it was not edited, copy the \
                     source of the issue and save it as UTF-8",
                ));
            }
            found = Some(signed);
            rest = after;
        }
        found.ok_or_else(|| invalid(NO_CONTRIBUTION))
    }

    /// Markdown that shows the lesson as plain text.
    pub fn to_text(&self) -> String {
        let readable = self.readable();
        let encoded = BASE64.encode(&self.bundle);
        let lines: Vec<_> = encoded.as_bytes().chunks(BASE64_COLUMNS).map(String::from_utf8_lossy).collect();
        let encoded = lines.join("\n");
        let fence = markdown::fence(&readable, 3);
        format!(
            "A lesson for this Folklore bank. A curator saves this text and runs `folklore bundle read FILE`.\n\n\
             {fence}text\n{BEGIN}\n{readable}\n{SIGNED_COPY}\n{encoded}\n{END}\n{fence}\n"
        )
    }

    /// All text that the bank would store. Every line has a label, so its ends can be told from those of wrapping.
    pub fn readable(&self) -> String {
        let lesson = self.lesson.fields();
        let mut source = Vec::new();
        if let Claim::Taught { evidence, .. } = self.record.claim() {
            source.extend([&evidence.induced_by, &evidence.judged_by, &evidence.agent].map(String::as_str));
            source.retain(|name| !name.is_empty());
        }
        let fields = [
            ("title:", lesson.title.as_str()),
            ("when:", &lesson.applies_when),
            ("content:", &lesson.content),
            ("unless:", &lesson.not_when),
            ("task:", &lesson.task),
            ("domain:", &lesson.domain),
            ("kind:", lesson.kind.as_str()),
            ("tags:", &lesson.tags.join(", ")),
            ("source:", &source.join(", ")),
            ("author:", &self.record.author().to_string()),
        ];
        let mut lines = Vec::new();
        for (label, value) in fields {
            lines.extend(value.lines().map(|line| format!("{label:LABEL_COLUMNS$}{line}").trim_end().to_owned()));
        }
        lines.join("\n").replace(MARKER_PREFIX, "[folklore :")
    }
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

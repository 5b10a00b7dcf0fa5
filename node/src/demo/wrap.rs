//! Fits the narration into a narrow terminal.

use textwrap::{Options, WordSplitter};

const WIDTH: usize = 80;
/// An indented line is part of a transcript, so its continuation must not look like a new line of that.
const CONTINUATION: &str = "      ";

/// Breaks the long lines at spaces, and leaves the others as they are.
pub(super) fn wrap(text: &str) -> String {
    Vec::from_iter(text.split('\n').map(wrap_line)).join("\n")
}

fn wrap_line(line: &str) -> String {
    let indent = if line.starts_with(' ') { CONTINUATION } else { "" };
    let options = Options::new(WIDTH).break_words(false).word_splitter(WordSplitter::NoHyphenation);
    textwrap::fill(line, options.subsequent_indent(indent))
}

//! Fits the narration into a narrow terminal.

const WIDTH: usize = 80;
/// An indented line is part of a transcript, so its continuation must not look like a new line of that.
const CONTINUATION: &str = "      ";

/// Breaks the long lines at spaces, and leaves the others as they are.
pub(super) fn wrap(text: &str) -> String {
    Vec::from_iter(text.split('\n').map(wrap_line)).join("\n")
}

fn wrap_line(line: &str) -> String {
    let indent = if line.starts_with(' ') { CONTINUATION } else { "" };
    let mut wrapped = String::new();
    let mut column = 0;
    for word in line.split_inclusive(' ') {
        if column + word.trim_end().chars().count() > WIDTH {
            wrapped.truncate(wrapped.trim_end().len());
            wrapped.push('\n');
            wrapped.push_str(indent);
            column = indent.len();
        }
        wrapped.push_str(word);
        column += word.chars().count();
    }
    wrapped
}

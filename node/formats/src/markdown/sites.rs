//! Notes about one web site. A file stays whole, and is only cut into parts that a lesson can hold.

use std::path::Path;

use super::{MAX_FILE_BYTES, Note, NoteBytes, blocks, front_matter::FrontMatter, read_bytes};
use crate::{
    FileError, Format,
    parts::RawLesson,
    paths::{file_name, has_extension},
};

/// The name of the format.
pub const NAME: &str = "site-notes";

/// It is never detected, because its files look like any Markdown.
pub const FORMAT: Format = Format {
    name: NAME,
    shape: "Markdown: a folder of notes for each web site, which become the playbooks of their hosts; only with --format",
    ..super::FORMAT
};

/// Half of what a lesson holds, because redaction may lengthen a part, and one risky line holds its whole part.
const MAX_PART_BYTES: usize = 4_000;

/// A file that has been read.
#[derive(Debug)]
#[non_exhaustive]
pub struct SiteNote {
    /// The description in its front matter, and all that follows. It is not redacted.
    pub text: String,
    /// The values of `hosts` in its front matter.
    pub declared_hosts: Vec<String>,
    /// The values of `domain`, `site` and the like, which need not be hosts.
    pub possible_hosts: Vec<String>,
    /// Whether the file has invisible characters, which its text lacks.
    pub is_respelled: bool,
}

/// How well a text can be cut before a line, the worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Boundary {
    InCode,
    Line,
    Paragraph,
    Section,
}

/// Reads a Markdown file.
pub fn read(path: &Path) -> Result<SiteNote, FileError> {
    let file = file_name(path);
    if !has_extension(path, &["md", "markdown"]) {
        return Err(FileError::NothingRead { file, format: NAME });
    }
    let bytes = read_bytes(path, MAX_FILE_BYTES as u64 + 1).map_err(|error| FileError::unreadable(&file, error))?;
    let is_respelled = !crate::dropped_characters(std::str::from_utf8(&bytes)).is_empty();
    let whole = NoteBytes(bytes).text().map_err(|error| FileError::broken(&file, error))?;
    let (front, body) = FrontMatter::split(&whole).map_err(|error| FileError::broken(&file, error))?;
    let text = format!("{}\n{body}", front.get("description")).trim().to_owned();
    Ok(SiteNote { text, declared_hosts: front.hosts(), possible_hosts: front.possible_hosts(), is_respelled })
}

/// The lessons that have all of a redacted `text`. Their titles begin with `name`, and sort in the text's order.
#[must_use]
pub fn parts(name: &str, text: &str) -> Vec<Note> {
    let pieces = split(text);
    let count = pieces.len().to_string();
    let part = |(number, piece): (usize, &&str)| {
        let position = format!("part {number:0width$} of {count}", width = count.len());
        let title = if pieces.len() == 1 { name.to_owned() } else { format!("{name}, {position}") };
        let (fields, evidence) =
            RawLesson { title: &title, content: (*piece).to_owned(), ..RawLesson::default() }.into_draft();
        Note {
            position,
            fields,
            evidence,
            is_personal: false,
            is_rule: false,
            folder: None,
            paths: Vec::new(),
            is_aside: false,
        }
    };
    (1..).zip(&pieces).map(part).collect()
}

/// Cuts each piece at the best boundary in the last three quarters of its room.
fn split(text: &str) -> Vec<&str> {
    let boundaries = boundaries(text);
    let mut pieces = Vec::new();
    let mut start = 0;
    while text.len() - start > MAX_PART_BYTES {
        let limit = start + MAX_PART_BYTES;
        let first = boundaries.partition_point(|(at, _)| *at < start + MAX_PART_BYTES / 4);
        let candidates = boundaries[first..].iter().take_while(|(at, _)| *at <= limit);
        let end = match candidates.max_by_key(|(_, boundary)| *boundary) {
            Some((at, _)) => *at,
            None => start + cut_in_line(&text[start..]),
        };
        pieces.push(&text[start..end]);
        start = end;
    }
    pieces.push(&text[start..]);
    pieces.retain(|piece| !piece.trim().is_empty());
    pieces
}

/// The start of each line.
fn boundaries(text: &str) -> Vec<(usize, Boundary)> {
    let mut boundaries = Vec::new();
    let mut at = 0;
    let mut open_fence = None;
    let mut follows_blank_line = false;
    for line in text.split_inclusive('\n') {
        let boundary = match open_fence {
            Some(_) => Boundary::InCode,
            None if line.starts_with('#') => Boundary::Section,
            None if follows_blank_line => Boundary::Paragraph,
            None => Boundary::Line,
        };
        // A lesson loses the indentation of its first line.
        if !line.starts_with(char::is_whitespace) {
            boundaries.push((at, boundary));
        }
        open_fence = match (open_fence, blocks::fence(line)) {
            (None, fence) => fence,
            (Some(opening), Some(fence)) if fence.starts_with(opening) => None,
            (open, _) => open,
        };
        follows_blank_line = line.trim().is_empty();
        at += line.len();
    }
    boundaries
}

/// Where to cut a text that has no boundary: at the end of a line, or else of a word.
fn cut_in_line(text: &str) -> usize {
    let limit = (0..=MAX_PART_BYTES).rfind(|at| text.is_char_boundary(*at)).unwrap_or(0);
    let last = |mark: char| text[..limit].rfind(mark).filter(|at| *at >= MAX_PART_BYTES / 4);
    last('\n').or_else(|| last(' ')).unwrap_or(limit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_text_is_kept_whole_in_parts_that_fit() {
        let code = format!("```python\n{}```\n", "    # Read the row.\n    row = next(rows)\n".repeat(300));
        for text in ["A line.\n".repeat(2_000), "word ".repeat(3_000), "表".repeat(5_000), code] {
            let pieces = split(&text);
            assert_eq!(pieces.concat(), text);
            assert!(pieces.len() > 1 && pieces.iter().all(|piece| piece.len() <= MAX_PART_BYTES));
        }
    }

    #[test]
    fn a_part_ends_before_a_heading_and_not_before_a_comment_in_code() {
        let section = format!("## Lists\n\n```sh\n{}```\n\n", "# Open the list.\nopen list\n".repeat(100));
        assert_eq!(split(&section.repeat(3)), [section.as_str(); 3]);
    }
}

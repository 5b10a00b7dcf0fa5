//! Joins the passages of a document into one lesson, or into several parts if one could not be delivered whole.

use folklore_protocol::MAX_TASK_BYTES;
use folklore_store::run::shorten_unredacted;

use super::{
    messages,
    outline::{Document, Role},
    passages::Passage,
};

/// A hook's block has 4,000 characters, which must also hold the title, the condition, the status and the source.
const MAX_PART_BYTES: usize = 2_800;
/// A block quotes each line with this many characters.
const QUOTE_BYTES: usize = 2;
/// Leaves room for the number of a part.
const MAX_TITLE_BYTES: usize = 160;

/// The text of one lesson.
pub(super) struct Part {
    pub title: String,
    pub content: String,
    pub line: usize,
}

/// A document with those of its passages that are to be joined.
pub(super) struct Joining<'a> {
    document: &'a Document,
    passages: Vec<(Role, &'a Passage)>,
    /// The request that led to the document. It helps to find the lesson, but is no advice.
    pub task: String,
}

impl<'a> Joining<'a> {
    pub fn new(document: &'a Document, passages: impl Iterator<Item = &'a Passage>) -> Self {
        let mut joining = Self { document, passages: Vec::new(), task: String::new() };
        for passage in passages {
            let role = Role::of_passage(passage, document);
            if role == Role::Request && joining.task.len() + passage.text.len() < MAX_TASK_BYTES {
                joining.task.extend([passage.text.trim_start_matches(['>', ' ']), "\n"]);
            } else if document.status.as_ref() != Some(&passage.text) {
                joining.passages.push((role, passage));
            }
        }
        joining
    }

    /// The phrases for the error messages in the title and among the symptoms.
    pub fn phrases(&self) -> Vec<String> {
        let mut phrases = Vec::new();
        for (_, passage) in &self.passages {
            let mut role = Role::below(&passage.headings[self.document.depth..]);
            let has_heading = role.is_some();
            let mut symptoms = String::new();
            for line in passage.text.lines() {
                if !has_heading {
                    role = Role::of_line(line).or(role);
                }
                if role == Some(Role::Symptom) {
                    symptoms.extend([line, "\n"]);
                }
            }
            phrases.extend(messages::phrases_in(&symptoms));
        }
        phrases.extend(messages::phrases_in(&self.document.title));
        phrases
    }

    /// Each part has the title, the status and the `source`. Unless `keeps_order`, the first has the solution.
    pub fn into_parts(mut self, source: &str, keeps_order: bool) -> Vec<Part> {
        let mut parts = self.pack();
        if parts.len() > 1 && !keeps_order {
            self.passages.sort_by_key(|(role, _)| *role);
            parts = self.pack();
        }
        let Document { title, status, .. } = self.document;
        let title = shorten_unredacted(if title.is_empty() { source } else { title }, MAX_TITLE_BYTES);
        let status = status.as_ref().map(|status| format!("Status: {status}\n")).unwrap_or_default();
        let is_divided = parts.len() > 1;
        for (number, part) in (1..).zip(&mut parts) {
            part.title = if is_divided { format!("{title} (part {number})") } else { title.clone() };
            part.content = format!("{status}{}Source: {source}", part.content);
        }
        parts
    }

    fn pack(&self) -> Vec<Part> {
        let mut parts = Vec::<Part>::new();
        let mut previous: &[String] = &[];
        let mut lead_in = "";
        for (_, passage) in &self.passages {
            let headings = &passage.headings[self.document.depth..];
            let mut label = shorten_unredacted(&headings.join(" / "), MAX_TITLE_BYTES);
            if !label.is_empty() {
                label.push_str(":\n");
            }
            for piece in pieces(&passage.text, MAX_PART_BYTES - size(&label)) {
                let addition = if headings == previous {
                    // Each item of a list repeats the sentence that introduces the list.
                    format!("{}\n", piece.strip_prefix(lead_in).unwrap_or(piece))
                } else {
                    format!("{label}{piece}\n")
                };
                match parts.last_mut() {
                    Some(last) if size(&last.content) + size(&addition) <= MAX_PART_BYTES => last.content += &addition,
                    _ => parts.push(Part {
                        title: String::new(),
                        content: format!("{label}{piece}\n"),
                        line: passage.line,
                    }),
                }
                previous = headings;
                lead_in = piece.find("\n- ").map_or("", |end| &piece[..=end]);
            }
        }
        parts
    }
}

/// The room that a text takes in a block.
fn size(text: &str) -> usize {
    text.len() + QUOTE_BYTES * text.matches('\n').count()
}

/// Cuts a text into pieces of at most `limit`: between lines, or else between words.
fn pieces(text: &str, limit: usize) -> Vec<&str> {
    let mut pieces = Vec::new();
    let mut rest = text;
    while let Some(end) = overflow_at(rest, limit) {
        let head = &rest[..end];
        let late = |separator: char| head.rfind(separator).filter(|at| *at > end / 2);
        let cut = late('\n').or_else(|| late(' ')).unwrap_or(end);
        pieces.push(&rest[..cut]);
        rest = rest[cut..].trim_start_matches('\n');
    }
    pieces.push(rest);
    pieces
}

/// The position of the first character that exceeds `limit`.
fn overflow_at(text: &str, limit: usize) -> Option<usize> {
    let mut quotes = 0;
    for (at, character) in text.char_indices() {
        if character == '\n' {
            quotes += QUOTE_BYTES;
        }
        if at + quotes >= limit {
            return Some(at);
        }
    }
    None
}

//! Reads a web page as browser agents show it to a model: a tree of elements, one on each line.
//!
//! An agent refers to an element by an id that is valid on that page only. A step is worth keeping if it has the
//! element's role and label, and what the action changed. The menu and the footer, which are most of a page, then
//! appear once in a run.

mod action;
mod node;
#[cfg(test)]
mod tests;

use std::{collections::HashSet, ops::Range};

pub use self::action::{TYPED_FIELDS, by_label, passwords_typed_into, typed_passwords};
use self::node::Node;
pub(crate) use self::node::implicit_role;

const FIRST_HEADING: &str = "The page shows:";
const CHANGE_HEADING: &str = "New on the page:";
/// Of more consecutive links, rows or options than this, a description has the first few and the last.
const MAX_LISTED: usize = 12;
const MAX_LISTED_LINKS: usize = 6;
/// A longer row lays out the page, and its further content gets lines of its own.
const MAX_ROW_BYTES: usize = 300;
/// A longer text is not searched for a page.
const MAX_TEXT_BYTES: usize = 4 * 1024 * 1024;

/// What a reader sees on a page.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Page {
    lines: Vec<Line>,
    /// The id of each element, with its role and label.
    names: Vec<(String, String)>,
}

#[derive(Debug)]
struct Line {
    role: &'static str,
    text: String,
}

impl Page {
    /// The page in `text`, and its place there. `None` unless a line is a document's root or an element with an id.
    pub fn find(text: &str) -> Option<(Self, Range<usize>)> {
        if text.len() > MAX_TEXT_BYTES || !node::MARKS.iter().any(|mark| text.contains(mark)) {
            return None;
        }
        let lines: Vec<&str> = text.split_inclusive('\n').collect();
        let nodes: Vec<Node<'_>> = lines.iter().map(|line| Node::parse(line)).collect();
        let elements = main_elements(&nodes)?;
        let first = *elements.first()?;
        let last = *elements.last()?;
        let start = first - nodes[..first].iter().rev().take_while(|node| node.is_element()).count();
        let end = last + nodes[last..].iter().take_while(|node| node.is_in_tree()).count();
        let offset = |line: usize| lines[..line].iter().map(|line| line.len()).sum();
        Some((Self::of(&nodes[start..end]), offset(start)..offset(end)))
    }

    /// A text that is known to be a page, with or without elements.
    pub(crate) fn read<'a>(lines: impl Iterator<Item = &'a str>) -> Self {
        Self::of(&lines.map(Node::parse).collect::<Vec<_>>())
    }

    fn of(nodes: &[Node<'_>]) -> Self {
        let mut page = Self::default();
        let mut ancestors: Vec<Node<'_>> = Vec::new();
        let mut row_indent = None;
        for (at, node) in nodes.iter().enumerate() {
            let node = node.labelled_by(nodes.get(at + 1));
            while ancestors.pop_if(|ancestor| ancestor.indent >= node.indent).is_some() {}
            row_indent.take_if(|indent| *indent >= node.indent);
            if !node.id.is_empty() {
                page.names.push((node.id.to_owned(), node.name()));
            }
            if node.role == "row" {
                row_indent = Some(node.indent);
                page.lines.push(Line { role: node.role, text: node.label.to_owned() });
            } else if let Some(text) = node.description(ancestors.last()) {
                page.add(Line { role: node.role, text }, row_indent.is_some());
            }
            ancestors.push(node);
        }
        page.lines.retain(|line| !line.text.is_empty());
        page
    }

    fn add(&mut self, line: Line, is_in_row: bool) {
        match self.lines.last_mut() {
            Some(row) if is_in_row && row.role == "row" && row.text.len() < MAX_ROW_BYTES => {
                if !row.text.is_empty() {
                    row.text += " | ";
                }
                row.text += &line.text;
            }
            _ => self.lines.push(line),
        }
    }

    /// The role and the label of an element, such as `link 'Orders'`.
    pub(crate) fn name_of(&self, id: &str) -> Option<&str> {
        self.names.iter().find(|(own, _)| own == id).map(|(_, name)| name.as_str())
    }

    /// What this page has and the `earlier` one lacks. Without an earlier page, that is all of it.
    pub fn change_from(&self, earlier: Option<&Self>) -> String {
        let Some(earlier) = earlier else { return listed(FIRST_HEADING, &Vec::from_iter(&self.lines)) };
        let added = self.lines_not_in(earlier);
        if !added.is_empty() {
            return listed(CHANGE_HEADING, &added);
        }
        // The text of a message that has gone would read as if it were still there.
        match earlier.lines_not_in(self).len() {
            0 => "The page's elements are as before.".to_owned(),
            count => format!("Nothing is new on the page, and {count} of its lines are gone."),
        }
    }

    fn lines_not_in(&self, other: &Self) -> Vec<&Line> {
        let known: HashSet<&str> = other.lines.iter().map(|line| line.text.as_str()).collect();
        self.lines.iter().filter(|line| !known.contains(line.text.as_str())).collect()
    }

    /// An estimate of the memory that it takes.
    pub fn size_bytes(&self) -> usize {
        let lines: usize = self.lines.iter().map(|line| size_of::<Line>() + line.text.len()).sum();
        lines + self.names.iter().map(|entry| size_of_val(entry) + entry.0.len() + entry.1.len()).sum::<usize>()
    }
}

/// Whether an observation has a page's text, which is no person's message even if no action led to it.
pub fn is_described_in(observation: &str) -> bool {
    observation.lines().any(|line| line == FIRST_HEADING || line == CHANGE_HEADING)
}

/// The positions of the page's elements. Other sections of a prompt may quote some elements, or an earlier page.
fn main_elements(nodes: &[Node<'_>]) -> Option<Vec<usize>> {
    let mut sections = vec![Vec::new()];
    for (at, node) in nodes.iter().enumerate() {
        if node.ends_section() {
            sections.push(Vec::new());
        } else if node.proves_page() {
            sections.last_mut()?.push(at);
        }
    }
    let most = sections.iter().map(Vec::len).max()?;
    sections.into_iter().rfind(|elements| 2 * elements.len() >= most)
}

fn listed(heading: &str, lines: &[&Line]) -> String {
    let mut text = heading.to_owned();
    for group in lines.chunk_by(|a, b| a.role == b.role) {
        let role = group[0].role;
        let limit = match role {
            "link" => MAX_LISTED_LINKS,
            "row" | "option" | "menuitem" => MAX_LISTED,
            _ => group.len(),
        };
        let omitted = if group.len() > limit + 1 { limit - 1..group.len() - 1 } else { 0..0 };
        for (at, line) in group.iter().enumerate() {
            if !omitted.contains(&at) {
                text.push('\n');
                text += &line.text;
            } else if at == omitted.start {
                text += &format!("\n({} more {role}s)", omitted.len());
            }
        }
    }
    text
}

//! Cuts Markdown into its top-level blocks, without comments and without the section that `folklore export` wrote.
//!
//! This is not a CommonMark parser, because notes are written for models and often are not CommonMark. They have `•`
//! lists, Markdown inside XML tags, tables without a rule row, and loosely indented items and fences. A library such as
//! `pulldown-cmark` reads those as intended only after a pass that classifies each line, which is most of this module.
//!
//! The split must stay stable: importing a note again withdraws the lessons whose text it no longer yields.

use crate::error::Parsed;

const EXPORT_BEGIN: &str = "<!-- folklore:begin";
const EXPORT_END: &str = "<!-- folklore:end";
/// The indentation of a code block without fences, and the width of a tab.
const CODE_INDENT: usize = 4;
/// Text that is indented this much more than a list item is nested in it.
const NESTED_INDENT: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// With its level, from 1.
    Heading(usize),
    Paragraph,
    /// An item of a bullet list, with everything that is nested in it.
    Bullet,
    /// The same for a numbered list.
    Numbered,
    Code,
    Table,
}

impl Kind {
    pub fn is_item(self) -> bool {
        matches!(self, Self::Bullet | Self::Numbered)
    }
}

#[derive(Debug)]
pub(super) struct Block {
    pub kind: Kind,
    pub text: String,
    /// The number of its first line.
    pub line: usize,
}

/// `skipped` lines precede `text` in its file.
pub(super) fn parse(text: &str, skipped: usize) -> Parsed<Vec<Block>> {
    let mut parser = Parser { blocks: Vec::new(), last_indent: 0, after_blank: true };
    let mut lines = text.lines().zip(skipped + 1..);
    while let Some((line, number)) = lines.next() {
        let mut following = lines.by_ref().map(|(line, _)| line);
        let trimmed = line.trim();
        if trimmed.starts_with(EXPORT_BEGIN) {
            let end = following.find(|line| line.starts_with(EXPORT_END));
            end.ok_or("its folklore:begin marker has no folklore:end: remove it, or export again")?;
        } else if trimmed.starts_with("<!--") {
            let mut comment = std::iter::once(line).chain(following);
            let (_, after) = comment.find_map(|line| line.split_once("-->")).ok_or("an HTML comment never ends")?;
            parser.line(after.trim(), number);
        } else if let Some(opening) = fence(line) {
            parser.add(Kind::Code, &fenced_code(line, opening, following), number);
        } else {
            parser.line(line, number);
        }
    }
    Ok(parser.blocks)
}

/// The code block from `first_line` to the fence that closes `opening`, or else to the end of the note.
fn fenced_code<'a>(first_line: &str, opening: &str, following: impl Iterator<Item = &'a str>) -> String {
    let mut code = first_line.to_owned();
    for line in following {
        code.extend(["\n", line]);
        if fence(line).is_some_and(|closing| closing.starts_with(opening) && closing == line.trim()) {
            break;
        }
    }
    code
}

struct Parser {
    blocks: Vec<Block>,
    /// The indentation of the last block that is not a heading.
    last_indent: usize,
    /// A blank line precedes the next line. A rule, a lone tag and the end of fenced code count as one.
    after_blank: bool,
}

impl Parser {
    /// Takes a line outside comments and fenced code.
    fn line(&mut self, line: &str, number: usize) {
        let trimmed = line.trim();
        let rule = rule_mark(trimmed);
        if let Some(mark @ ('=' | '-')) = rule
            && let Some(title) = self.one_line_paragraph_above()
        {
            title.kind = Kind::Heading(if mark == '=' { 1 } else { 2 });
            title.text = plain(&title.text);
        } else if trimmed.is_empty() || rule.is_some() || is_tag(trimmed) {
            self.after_blank = true;
        } else if let Some((level, title)) = heading(line) {
            self.blocks.push(Block { kind: Kind::Heading(level), text: plain(title), line: number });
        } else if let Some((kind, _)) = item(trimmed) {
            self.add(kind, line, number);
        } else if trimmed.starts_with('|') {
            self.add(Kind::Table, line, number);
        } else {
            self.add(Kind::Paragraph, line, number);
        }
    }

    fn one_line_paragraph_above(&mut self) -> Option<&mut Block> {
        if self.after_blank {
            return None;
        }
        self.blocks.last_mut().filter(|last| last.kind == Kind::Paragraph && !last.text.contains('\n'))
    }

    /// Appends `text` to the last block, or starts a new one.
    fn add(&mut self, kind: Kind, text: &str, line: usize) {
        let text = text.trim_end();
        let indent = indent(text);
        if self.continues_last(kind, indent)
            && let Some(last) = self.blocks.last_mut()
        {
            let separator = if self.after_blank { "\n\n" } else { "\n" };
            last.text.extend([separator, text]);
        } else {
            let kind = if kind == Kind::Paragraph && indent >= CODE_INDENT { Kind::Code } else { kind };
            self.blocks.push(Block { kind, text: text.to_owned(), line });
            self.last_indent = indent;
        }
        self.after_blank = kind == Kind::Code;
    }

    fn continues_last(&self, kind: Kind, indent: usize) -> bool {
        let Some(last) = self.blocks.last() else { return false };
        match last.kind {
            Kind::Bullet | Kind::Numbered => {
                let is_nested = indent >= self.last_indent + NESTED_INDENT;
                let is_wrapped_line = kind == Kind::Paragraph && !self.after_blank;
                is_nested || is_wrapped_line
            }
            Kind::Paragraph | Kind::Table => kind == last.kind && !self.after_blank,
            Kind::Code => indent >= CODE_INDENT && self.last_indent >= CODE_INDENT,
            Kind::Heading(_) => false,
        }
    }
}

/// The backticks or tildes that open or close a code block.
pub(super) fn fence(line: &str) -> Option<&str> {
    let line = line.trim_start();
    let mark = line.chars().next().filter(|c| matches!(c, '`' | '~'))?;
    let language = line.trim_start_matches(mark);
    let marks = line.strip_suffix(language)?;
    if marks.len() >= 3 && !language.contains('`') { Some(marks) } else { None }
}

/// The kind of a list item, and its text without the marker.
pub(super) fn item(text: &str) -> Option<(Kind, &str)> {
    let (marker, rest) = text.trim_start().split_once(char::is_whitespace)?;
    let is_number = |digits: &str| (1..=3).contains(&digits.len()) && digits.bytes().all(|it| it.is_ascii_digit());
    let kind = match marker {
        "-" | "*" | "+" | "•" => Kind::Bullet,
        _ if marker.strip_suffix(['.', ')']).is_some_and(is_number) => Kind::Numbered,
        _ => return None,
    };
    Some((kind, rest.trim_start()))
}

/// The level and the title of a heading that starts with `#`.
fn heading(line: &str) -> Option<(usize, &str)> {
    let marked = line.trim();
    let title = marked.trim_start_matches('#');
    let level = marked.len() - title.len();
    let is_heading = indent(line) < CODE_INDENT && (1..=6).contains(&level) && title.starts_with(char::is_whitespace);
    if is_heading { Some((level, title.trim_end_matches(" #"))) } else { None }
}

/// The character that a horizontal rule or a heading's underline consists of.
fn rule_mark(line: &str) -> Option<char> {
    if line.len() < 3 {
        return None;
    }
    ['-', '*', '_', '='].into_iter().find(|&mark| line.chars().all(|c| c == mark || c == ' '))
}

/// Whether a line is only an HTML or XML tag.
fn is_tag(line: &str) -> bool {
    let inner = line.strip_prefix('<').and_then(|line| line.strip_suffix('>'));
    inner.is_some_and(|inner| !inner.contains(['<', '>']) && !inner.starts_with("http"))
}

fn indent(text: &str) -> usize {
    text.chars().take_while(|c| c.is_whitespace()).map(|c| if c == '\t' { CODE_INDENT } else { 1 }).sum()
}

/// A heading without emphasis, escapes and a final colon.
pub(super) fn plain(heading: &str) -> String {
    let mut text = String::new();
    let mut chars = heading.chars().peekable();
    while let Some(c) = chars.next() {
        let escaped = if c == '\\' { chars.next_if(char::is_ascii_punctuation) } else { None };
        text.push(escaped.unwrap_or(c));
    }
    text.replace("**", "").trim().trim_end_matches(':').to_owned()
}

#[cfg(test)]
mod tests {
    use super::{Kind::*, *};

    #[test]
    fn blocks_keep_their_source_text() {
        let cases: &[(&str, &[(Kind, &str)])] = &[
            ("## **A\\_b:** #\n#tag", &[(Heading(2), "A_b"), (Paragraph, "#tag")]),
            ("A\n===\nB\n---", &[(Heading(1), "A"), (Heading(2), "B")]),
            ("- a\nb\n\n\n  - c\n\nd", &[(Bullet, "- a\nb\n\n  - c"), (Paragraph, "d")]),
            ("````\n```\n# a\n````\nb", &[(Code, "````\n```\n# a\n````"), (Paragraph, "b")]),
            ("    a\n\n\t# b", &[(Code, "    a\n\n\t# b")]),
            ("<!-- a\nb --> c", &[(Paragraph, "c")]),
            ("<!-- folklore:begin -->\na\n<!-- folklore:end -->\nb", &[(Paragraph, "b")]),
            // CommonMark reads the following differently.
            ("• a\n• b", &[(Bullet, "• a"), (Bullet, "• b")]),
            ("<rules>\n# A\n- b\n</rules>", &[(Heading(1), "A"), (Bullet, "- b")]),
            ("a\n| b |\n| c |\nd", &[(Paragraph, "a"), (Table, "| b |\n| c |"), (Paragraph, "d")]),
            ("1. a\n  - b", &[(Numbered, "1. a\n  - b")]),
            ("a\n2) b", &[(Paragraph, "a"), (Numbered, "2) b")]),
            ("- a\n  ```\nb\n  ```", &[(Bullet, "- a\n  ```\nb\n  ```")]),
            ("a\nb\n---", &[(Paragraph, "a\nb")]),
            ("- a\n  # B", &[(Bullet, "- a"), (Heading(1), "B")]),
        ];
        for (text, expected) in cases {
            let blocks = parse(text, 0).unwrap();
            let found: Vec<_> = blocks.iter().map(|block| (block.kind, block.text.as_str())).collect();
            assert_eq!(found, *expected, "{text:?}");
        }
    }

    /// Reading the line again for each of the others would take hours.
    #[test]
    fn a_long_first_line_is_not_read_again_for_each_line_of_its_block() {
        for filling in ["a", " ", "- ", "> "] {
            let text = format!("{}- a{}", filling.repeat(1 << 20), "\na".repeat(1 << 20));
            assert_eq!(parse(&text, 0).unwrap().len(), 1);
        }
    }
}

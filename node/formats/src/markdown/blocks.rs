//! Cuts Markdown into its top-level blocks, without comments and without the section that `folklore export` wrote.

use crate::error::Parsed;

const EXPORT_BEGIN: &str = "<!-- folklore:begin";
const EXPORT_END: &str = "<!-- folklore:end";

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

#[derive(Debug)]
pub(super) struct Block {
    pub kind: Kind,
    pub text: String,
    /// The number of its first line.
    pub line: usize,
}

/// `skipped` lines precede `text` in its file.
pub(super) fn parse(text: &str, skipped: usize) -> Parsed<Vec<Block>> {
    let mut parser = Parser { blocks: Vec::new(), after_blank: true };
    let mut lines = text.lines().zip(skipped + 1..);
    while let Some((line, number)) = lines.next() {
        let trimmed = line.trim();
        if trimmed.starts_with(EXPORT_BEGIN) {
            let end = lines.find(|(line, _)| line.starts_with(EXPORT_END));
            end.ok_or("its folklore:begin marker has no folklore:end: remove it, or export again")?;
        } else if trimmed.starts_with("<!--") {
            let mut comment = std::iter::once(line).chain(lines.by_ref().map(|(line, _)| line));
            let (_, after) = comment.find_map(|line| line.split_once("-->")).ok_or("an HTML comment never ends")?;
            parser.line(after.trim(), number);
        } else if let Some(opening) = fence(line) {
            let mut code = line.to_owned();
            for (line, _) in lines.by_ref() {
                code.extend(["\n", line]);
                if fence(line).is_some_and(|closing| closing.starts_with(opening) && closing == line.trim()) {
                    break;
                }
            }
            parser.add(Kind::Code, &code, number);
        } else {
            parser.line(line, number);
        }
    }
    Ok(parser.blocks)
}

struct Parser {
    blocks: Vec<Block>,
    after_blank: bool,
}

impl Parser {
    fn line(&mut self, line: &str, number: usize) {
        let trimmed = line.trim();
        let consists_of = |mark| trimmed.len() >= 3 && trimmed.chars().all(|c| c == mark || c == ' ');
        let underlined = self.blocks.last_mut().filter(|it| it.kind == Kind::Paragraph && !it.text.contains('\n'));
        let is_underline = !self.after_blank && (consists_of('=') || consists_of('-'));
        if is_underline && let Some(block) = underlined {
            block.kind = Kind::Heading(if consists_of('=') { 1 } else { 2 });
            block.text = plain(&block.text);
        } else if trimmed.is_empty() || ['-', '*', '_', '='].into_iter().any(consists_of) || is_tag(trimmed) {
            self.after_blank = true;
        } else if let Some((level, title)) = heading(line) {
            self.blocks.push(Block { kind: Kind::Heading(level), text: plain(title), line: number });
        } else if let Some((kind, _)) = item(trimmed) {
            self.add(kind, line, number);
        } else {
            self.add(if trimmed.starts_with('|') { Kind::Table } else { Kind::Paragraph }, line, number);
        }
    }

    fn add(&mut self, kind: Kind, text: &str, line: usize) {
        let after_blank = std::mem::replace(&mut self.after_blank, kind == Kind::Code);
        let is_indented = indent(text) >= 4;
        let continues = |last: &&mut Block| match last.kind {
            Kind::Bullet | Kind::Numbered => {
                indent(text) >= indent(&last.text) + 2 || (kind == Kind::Paragraph && !after_blank)
            }
            Kind::Paragraph | Kind::Table => kind == last.kind && !after_blank,
            Kind::Code => is_indented && indent(&last.text) >= 4,
            Kind::Heading(_) => false,
        };
        match self.blocks.last_mut().filter(continues) {
            Some(last) => last.text.extend([if after_blank { "\n\n" } else { "\n" }, text.trim_end()]),
            None => {
                let kind = if is_indented && kind == Kind::Paragraph { Kind::Code } else { kind };
                self.blocks.push(Block { kind, text: text.trim_end().to_owned(), line });
            }
        }
    }
}

/// The backticks or tildes that open or close a code block.
pub(super) fn fence(line: &str) -> Option<&str> {
    let line = line.trim_start();
    let mark = line.chars().next().filter(|c| matches!(c, '`' | '~'))?;
    let (marks, rest) = line.split_at(line.len() - line.trim_start_matches(mark).len());
    (marks.len() >= 3 && !rest.contains('`')).then_some(marks)
}

/// The kind of a list item, and its text without the marker.
pub(super) fn item(text: &str) -> Option<(Kind, &str)> {
    let (marker, rest) = text.trim_start().split_once(char::is_whitespace)?;
    let is_number = |digits: &str| (1..=3).contains(&digits.len()) && digits.bytes().all(|it| it.is_ascii_digit());
    match marker {
        "-" | "*" | "+" | "•" => Some((Kind::Bullet, rest.trim_start())),
        _ => marker.strip_suffix(['.', ')']).is_some_and(is_number).then_some((Kind::Numbered, rest.trim_start())),
    }
}

fn heading(line: &str) -> Option<(usize, &str)> {
    let marked = Some(line).filter(|line| indent(line) < 4)?.trim();
    let title = marked.trim_start_matches('#');
    let level = marked.len() - title.len();
    ((1..=6).contains(&level) && title.starts_with(char::is_whitespace)).then(|| (level, title.trim_end_matches(" #")))
}

/// Whether a line is only an HTML or XML tag.
fn is_tag(line: &str) -> bool {
    let inner = line.strip_prefix('<').and_then(|line| line.strip_suffix('>'));
    inner.is_some_and(|inner| !inner.contains(['<', '>']) && !inner.starts_with("http"))
}

fn indent(text: &str) -> usize {
    text.chars().take_while(|c| c.is_whitespace()).map(|c| if c == '\t' { 4 } else { 1 }).sum()
}

/// A heading without emphasis, escapes and a final colon.
pub(super) fn plain(heading: &str) -> String {
    let mut text = String::new();
    let mut chars = heading.chars().peekable();
    while let Some(c) = chars.next() {
        text.push(chars.next_if(|next| c == '\\' && next.is_ascii_punctuation()).unwrap_or(c));
    }
    text.replace("**", "").trim().trim_end_matches(':').to_owned()
}

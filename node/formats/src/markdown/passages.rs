//! Groups the blocks of a note into passages that can be understood alone.

use std::sync::LazyLock;

use regex::Regex;

use super::{
    APPLIES_TO, TASK_GROUP,
    blocks::{Block, Kind, item},
};

/// A passage takes further blocks, items or rows up to this size. A code block always stays with its sentence.
const MAX_PASSAGE_BYTES: usize = 1_500;
/// Items of this average length are statements rather than the members of an enumeration.
const STATEMENT_BYTES: usize = 50;
/// A longer paragraph is not repeated before each item of its list.
const MAX_LEAD_IN_BYTES: usize = 200;
/// A shorter paragraph in bold is a label for what follows it.
const LABEL_BYTES: usize = 40;
const MIN_BYTES: usize = 8;
/// The names of the columns, and the rule below them.
const TABLE_HEADER_LINES: usize = 2;

/// Sections that only point elsewhere. The last three are Codex's.
const INDEX_HEADINGS: [&str; 7] =
    ["contents", "table of contents", "toc", "memory index", "keywords", "rollout_summary_files", "what's in memory"];

pub(super) fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

/// Text without advice: what generators put at the top, a persona, an import, an image, a date, a directory tree.
static FILLER: LazyLock<Regex> = LazyLock::new(|| {
    pattern(concat!(
        r"(?i)\A(?:this (?:file|document) (?:provides|contains|gives) (?:guidance|instructions|context)[^\n]{0,160}\z",
        r"|you are an? [^\n.]*(?:\.[^\s.][^\n.]*)*\.?\z|notes from earlier runs of agents\.|(?:last )?updated:[^\n]{0,40}\z",
        r"|(?:(?:\w+ ){0,2}@\S+\s*)+\z|(?:\[?!\[[^\n]*\)\s*)+\z)|(?:[├└]─[^\n]*\n[^\n]*){3}",
    ))
});
/// An entry of an index: a link to a section or to another note, with or without a summary.
static INDEX_ENTRY: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r"\A\W*(?:\d+\W+)?\[[^\n]*?\]\((?:#[^)]*|[^):]*\.mdc?(?:#[^)]*)?)\)\W*?(?:\n|\z|[-–—:(·|,])")
});
/// The start of a paragraph that leans on the one before it.
static CONTINUATION: LazyLock<Regex> = LazyLock::new(|| {
    pattern(concat!(
        r"(?i)\A\W*(?:this|that|these|those|it|they|then|otherwise|instead|but|so|or|and|however|why|because|reason",
        r"|how to apply|for example|examples?|e\.g|good|bad|correct|incorrect|wrong|right|fix|solution|cause)\b",
    ))
});
static INSTRUCTION: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r"(?i)\b(?:always|never|must|do not|don['’]t)\b|(?:\A|\n|[.:] )\W*(?:use|run|prefer|avoid|keep)\b")
});
/// Codex's references to the tasks of a section.
static TASK_REFERENCES: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?: ?\[Task \d+\])+"));
/// The id that `folklore export` appends to a heading.
static EXPORTED_ID: LazyLock<Regex> = LazyLock::new(|| pattern(r" \(bafkr4i[a-z2-7]+\)\z"));

#[derive(Debug)]
pub(super) struct Passage {
    /// The headings above it, outermost first.
    pub headings: Vec<String>,
    pub text: String,
    pub line: usize,
}

impl Passage {
    /// The text, after the outermost heading and the two nearest ones.
    pub fn with_context(&self) -> String {
        let shown = match self.headings.as_slice() {
            [outermost, .., parent, nearest] => vec![outermost, parent, nearest],
            all => all.iter().collect(),
        };
        let names: Vec<&str> = shown.iter().map(|heading| heading.trim_start_matches(TASK_GROUP).trim()).collect();
        let context = names.join(" / ");
        let text = &self.text;
        if context.is_empty() {
            return text.clone();
        }
        let needs_own_line = item(text).is_some() || text.starts_with(['|', '~', ' ', '\t']) || text.starts_with("```");
        let separator = if needs_own_line { "\n" } else { " " };
        format!("{context}:{separator}{text}")
    }
}

/// Whether a text tells its reader what to do.
pub(super) fn instructs(text: &str) -> bool {
    INSTRUCTION.is_match(text)
}

/// One passage for a whole note. An opening heading becomes its title.
pub(super) fn whole(mut blocks: Vec<Block>) -> Option<Passage> {
    blocks.retain(|block| !is_filler(block));
    let mut headings = Vec::new();
    if blocks.first()?.kind == Kind::Heading(1) {
        let title = blocks.remove(0).text;
        headings.push(EXPORTED_ID.replace(&title, "").into_owned());
    }
    let line = blocks.first()?.line;
    let mut text = String::new();
    let mut previous = Kind::Paragraph;
    for block in &blocks {
        let is_next_item = block.kind == previous && block.kind.is_item();
        let separator = if is_next_item { "\n" } else { "\n\n" };
        text.extend([separator, &block.text]);
        if matches!(block.kind, Kind::Heading(_)) {
            text.push(':');
        }
        previous = block.kind;
    }
    Some(Passage { headings, text: text.trim_start_matches('\n').to_owned(), line })
}

/// The content, and for the indented block that `folklore export` writes, also the condition and the exception.
pub(super) fn without_export_labels(text: &str) -> (String, Option<(String, String)>) {
    let mut unindented = Vec::new();
    for line in text.lines() {
        match line.strip_prefix("    ") {
            Some(rest) => unindented.push(rest),
            None if line.is_empty() => unindented.push(line),
            None => return (text.to_owned(), None),
        }
    }
    let text = unindented.join("\n");
    let (text, not_when) = text.rsplit_once("\nNot when: ").unwrap_or((&text, ""));
    let (when, content) = text.strip_prefix("When: ").and_then(|rest| rest.split_once('\n')).unwrap_or(("", text));
    (content.to_owned(), Some((when.to_owned(), not_when.to_owned())))
}

/// The passages of a note. `subject` is the context of all of them, and replaces the note's own title.
pub(super) fn split(blocks: &[Block], subject: Option<String>) -> Vec<Passage> {
    let blocks = without_title(blocks, subject.is_some());
    let mut passages = Vec::new();
    // The level and the text of each heading above the section.
    let mut path = Vec::<(usize, &str)>::new();
    for section in blocks.chunk_by(|_, next| !matches!(next.kind, Kind::Heading(_))) {
        let mut body = section;
        if let [Block { kind: Kind::Heading(level), text, .. }, rest @ ..] = section {
            path.retain(|(outer, _)| outer < level);
            path.push((*level, text));
            body = rest;
        }
        if path.iter().any(|(_, heading)| is_index_heading(heading)) {
            continue;
        }
        let named = path.iter().map(|(_, heading)| *heading).filter(|it| !it.is_empty() && !it.ends_with(".md"));
        let headings: Vec<String> = subject.iter().cloned().chain(named.map(str::to_owned)).collect();
        let is_codex = headings.iter().any(|heading| heading.starts_with(TASK_GROUP));
        for Piece { line, text } in group(body) {
            if text.len() < MIN_BYTES {
                continue;
            }
            let text = if is_codex { TASK_REFERENCES.replace_all(&text, "").into_owned() } else { text };
            passages.push(Passage { headings: headings.clone(), text, line });
        }
    }
    passages
}

/// An upper bound of the bytes that [`split`] copies: each passage gets its headings, its table's header, and the
/// `front_bytes` of the front matter.
pub(super) fn repeated_bytes(blocks: &[Block], front_bytes: usize) -> u64 {
    // The length of the current heading of each level.
    let mut headings = Vec::new();
    let mut total = 0;
    for Block { kind, text, .. } in blocks {
        let mut context = front_bytes + headings.iter().sum::<usize>();
        let mut passages = 1;
        match kind {
            Kind::Heading(level) => {
                headings.resize(level - 1, 0);
                headings.push(text.len());
            }
            Kind::Table => {
                context += text.lines().take(TABLE_HEADER_LINES).map(str::len).sum::<usize>();
                passages = text.lines().count();
            }
            // Any two neighbouring pieces fill a passage.
            Kind::Paragraph => passages += 2 * text.len() / MAX_PASSAGE_BYTES,
            Kind::Bullet | Kind::Numbered | Kind::Code => {}
        }
        total += context as u64 * passages as u64;
    }
    total
}

/// Drops the title of an instruction file, which is only the file's name or the project's.
fn without_title(blocks: &[Block], has_subject: bool) -> &[Block] {
    let [first, rest @ ..] = blocks else { return blocks };
    let has_level = |level| rest.iter().any(|block| block.kind == Kind::Heading(level));
    let is_title = first.kind == Kind::Heading(1) && !first.text.starts_with(TASK_GROUP) && !has_level(1);
    let has_other_context = has_subject || has_level(2);
    if is_title && has_other_context { rest } else { blocks }
}

fn is_index_heading(heading: &str) -> bool {
    INDEX_HEADINGS.contains(&heading.to_lowercase().replace('’', "'").as_str())
}

fn is_filler(Block { kind, text, .. }: &Block) -> bool {
    match kind {
        Kind::Heading(_) => false,
        Kind::Bullet | Kind::Numbered => INDEX_ENTRY.is_match(text),
        _ => FILLER.is_match(text) || (text.starts_with("scope:") && text.contains(APPLIES_TO)),
    }
}

/// Whether a paragraph announces what follows it.
fn is_lead_in(text: &str) -> bool {
    let is_label =
        text.strip_prefix("**").and_then(|it| it.strip_suffix("**")).is_some_and(|it| it.len() < LABEL_BYTES);
    is_label || text.trim_end_matches('*').ends_with([':', '：'])
}

/// The text of a passage, and the number of its first line.
struct Piece {
    line: usize,
    text: String,
}

/// Groups the blocks of one section. It takes one element at a time: a whole list, or any other single block.
fn group(blocks: &[Block]) -> Vec<Piece> {
    let mut grouped = Vec::<Piece>::new();
    let mut previous = None::<&Block>;
    for element in blocks.chunk_by(|a, b| a.kind.is_item() && a.kind == b.kind) {
        let lead_in = match previous {
            Some(Block { kind: Kind::Paragraph, text, .. }) if is_lead_in(text) => Some(text.as_str()),
            _ => None,
        };
        let element: Vec<&Block> = element.iter().filter(|block| !is_filler(block)).collect();
        let Some(&first) = element.first() else {
            // A lead-in that announces only filler is filler too.
            grouped.pop_if(|last| Some(last.text.as_str()) == lead_in && !instructs(&last.text));
            previous = None;
            continue;
        };

        let stands_alone = first.kind == Kind::Bullet && are_statements(&element, lead_in);
        let mut pieces = if stands_alone { statements(&element, lead_in.is_some()) } else { pack(&element) };
        if let Some(lead_in) = lead_in {
            repeat_lead_in(lead_in, &mut pieces[1..]);
        }
        if let Some(previous) = previous
            && let Some(last) = grouped.last_mut()
        {
            let is_continuation = !stands_alone && continues(first, previous);
            if lead_in.is_some() || (is_continuation && has_room(last, &pieces[0], first.kind)) {
                last.text.extend(["\n", &pieces.remove(0).text]);
            }
        }
        grouped.append(&mut pieces);
        previous = element.last().copied();
    }
    grouped
}

fn repeat_lead_in(lead_in: &str, pieces: &mut [Piece]) {
    if lead_in.len() > MAX_LEAD_IN_BYTES {
        return;
    }
    for piece in pieces {
        piece.text = format!("{lead_in}\n{}", piece.text);
    }
}

/// Whether `block` belongs with the one before it. Code, tables, steps and enumerations always do.
fn continues(block: &Block, previous: &Block) -> bool {
    match block.kind {
        Kind::Paragraph => previous.kind != Kind::Bullet && CONTINUATION.is_match(&block.text),
        _ => true,
    }
}

fn has_room(piece: &Piece, next: &Piece, next_kind: Kind) -> bool {
    match next_kind {
        Kind::Code => piece.text.len() <= 2 * MAX_PASSAGE_BYTES,
        _ => piece.text.len() + next.text.len() <= MAX_PASSAGE_BYTES,
    }
}

/// Whether each item of a list can be a lesson of its own.
fn are_statements(items: &[&Block], lead_in: Option<&str>) -> bool {
    let bytes: usize = items.iter().map(|item| item.text.len()).sum();
    let are_long = bytes >= items.len() * STATEMENT_BYTES;
    if let Some(lead_in) = lead_in {
        return are_long && lead_in.len() <= MAX_LEAD_IN_BYTES;
    }
    let rules = items.iter().filter(|item| instructs(&item.text)).count();
    are_long || 2 * rules >= items.len()
}

/// One piece for each item. An item has a list marker only below a lead-in.
fn statements(items: &[&Block], has_lead_in: bool) -> Vec<Piece> {
    let marker = if has_lead_in { "- " } else { "" };
    let mut pieces = Vec::new();
    for block in items {
        let text = item(&block.text).map_or(block.text.as_str(), |(_, text)| text);
        pieces.push(Piece { line: block.line, text: format!("{marker}{text}") });
    }
    pieces
}

/// An element in as few pieces as fit a passage, and at least one. Each piece of a table has its header.
fn pack(element: &[&Block]) -> Vec<Piece> {
    match element {
        [Block { kind: Kind::Table, text, line }] if text.lines().count() > TABLE_HEADER_LINES => {
            let header: String = text.split_inclusive('\n').take(TABLE_HEADER_LINES).collect();
            let rows = (*line..).zip(text.lines()).skip(TABLE_HEADER_LINES);
            pack_units(&header, rows)
        }
        [Block { kind: Kind::Paragraph, text, line }] => pack_units("", (*line..).zip(text.lines())),
        _ => pack_units("", element.iter().map(|block| (block.line, block.text.as_str()))),
    }
}

/// Joins `units`, which come with their line numbers and are never cut, into pieces that start with `header`.
fn pack_units<'a>(header: &str, units: impl Iterator<Item = (usize, &'a str)>) -> Vec<Piece> {
    let mut pieces = Vec::<Piece>::new();
    for (line, unit) in units {
        match pieces.last_mut() {
            Some(last) if last.text.len() + unit.len() < MAX_PASSAGE_BYTES => last.text.extend(["\n", unit]),
            _ => pieces.push(Piece { line, text: format!("{header}{unit}") }),
        }
    }
    pieces
}

#[cfg(test)]
mod tests {
    use super::{super::blocks, *};

    fn passages(note: &str) -> Vec<String> {
        split(&blocks::parse(note, 0).unwrap(), None).iter().map(Passage::with_context).collect()
    }

    #[test]
    fn a_passage_has_what_is_needed_to_understand_it() {
        let cases: &[(&str, &[&str])] = &[
            ("# App\n## Tests\n- Never sleep.\n- Use fakes.", &["Tests: Never sleep.", "Tests: Use fakes."]),
            ("## A\n### B\n#### C\n##### D\nNever sleep.", &["A / C / D: Never sleep."]),
            ("## Stack\n- Rust\n- Python", &["Stack:\n- Rust\n- Python"]),
            ("Build first.\n\nThen test.\n\nLogs rotate.", &["Build first.\nThen test.", "Logs rotate."]),
            ("1. Build\n```\nmake\n```\n2. Test", &["1. Build\n```\nmake\n```\n2. Test"]),
            ("| port | 80 |", &["| port | 80 |"]),
            ("Further notes:\n- [Tests](tests.md)", &[]),
            ("## Contents\nTests and builds", &[]),
        ];
        for (note, expected) in cases {
            assert_eq!(passages(note), *expected, "{note:?}");
        }
    }

    #[test]
    fn each_piece_repeats_the_lead_in_and_the_table_header() {
        let long = "x".repeat(MAX_PASSAGE_BYTES / 2);
        for (start, marker) in [("Rules:", "-"), ("Steps:", "1."), ("Ports:\n| name |\n| --- |", "|")] {
            let first = format!("{marker} a{long}");
            let second = format!("{marker} b{long}");
            let expected = [format!("{start}\n{first}"), format!("{start}\n{second}")];
            assert_eq!(passages(&format!("{start}\n{first}\n{second}")), expected);
        }
    }
}

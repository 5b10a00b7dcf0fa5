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
const MIN_BYTES: usize = 8;

/// Sections that only point elsewhere. The last three are Codex's.
const INDEX_HEADINGS: [&str; 7] =
    ["contents", "table of contents", "toc", "memory index", "keywords", "rollout_summary_files", "what's in memory"];

fn pattern(text: &str) -> Regex {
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

pub(super) struct Passage {
    /// The headings above it, outermost first.
    pub headings: Vec<String>,
    pub text: String,
    pub line: usize,
}

impl Passage {
    /// The text, after the outermost heading and the two nearest ones.
    pub fn with_context(&self) -> String {
        let is_shown = |(at, _): &(usize, &String)| *at == 0 || at + 2 >= self.headings.len();
        let shown = self.headings.iter().enumerate().filter(is_shown);
        let context = shown.map(|(_, it)| it.trim_start_matches(TASK_GROUP).trim()).collect::<Vec<_>>().join(" / ");
        let is_prose = item(&self.text).is_none() && !self.text.starts_with(['|', '~', ' ', '\t']);
        let separator = if is_prose && !self.text.starts_with("```") { " " } else { "\n" };
        if context.is_empty() { self.text.clone() } else { format!("{context}:{separator}{}", self.text) }
    }
}

/// Whether a text tells its reader what to do.
pub(super) fn instructs(text: &str) -> bool {
    INSTRUCTION.is_match(text)
}

/// One passage for a whole note. An opening heading becomes its title.
pub(super) fn whole(mut blocks: Vec<Block>) -> Option<Passage> {
    blocks.retain(|block| !is_filler(block));
    let title = (blocks.first()?.kind == Kind::Heading(1)).then(|| blocks.remove(0).text);
    let line = blocks.first()?.line;
    let mut text = String::new();
    let mut previous = Kind::Paragraph;
    for Block { kind, text: block, .. } in &blocks {
        let is_next_item = *kind == previous && matches!(kind, Kind::Bullet | Kind::Numbered);
        text.extend([if is_next_item { "\n" } else { "\n\n" }, block]);
        if matches!(kind, Kind::Heading(_)) {
            text.push(':');
        }
        previous = *kind;
    }
    let headings = title.iter().map(|title| EXPORTED_ID.replace(title, "").into_owned()).collect();
    Some(Passage { headings, text: text.trim_start_matches('\n').to_owned(), line })
}

/// The content, and for the indented block that `folklore export` writes, also the condition and the exception.
pub(super) fn without_export_labels(text: &str) -> (String, Option<(String, String)>) {
    let lines = text.lines().map(|line| line.strip_prefix("    ").or(line.is_empty().then_some("")));
    let Some(text) = lines.collect::<Option<Vec<_>>>().map(|lines| lines.join("\n")) else {
        return (text.to_owned(), None);
    };
    let (text, not_when) = text.rsplit_once("\nNot when: ").unwrap_or((&text, ""));
    let (when, content) = text.strip_prefix("When: ").and_then(|rest| rest.split_once('\n')).unwrap_or(("", text));
    (content.to_owned(), Some((when.to_owned(), not_when.to_owned())))
}

/// The passages of a note. `subject` is the context of all of them, and replaces the note's own title.
pub(super) fn split(blocks: Vec<Block>, subject: Option<String>) -> Vec<Passage> {
    // The title of an instruction file is its own name, or the project's.
    let has_title = blocks.first().is_some_and(|it| it.kind == Kind::Heading(1) && !it.text.starts_with(TASK_GROUP))
        && blocks.iter().filter(|block| block.kind == Kind::Heading(1)).count() == 1
        && (subject.is_some() || blocks.iter().any(|block| block.kind == Kind::Heading(2)));
    let mut passages = Vec::new();
    let mut path = Vec::<(usize, &str)>::new();
    for section in blocks[usize::from(has_title)..].chunk_by(|_, next| !matches!(next.kind, Kind::Heading(_))) {
        let mut body = section;
        if let [Block { kind: Kind::Heading(level), text, .. }, rest @ ..] = section {
            path.retain(|(outer, _)| outer < level);
            path.push((*level, text));
            body = rest;
        }
        if path.iter().any(|(_, heading)| INDEX_HEADINGS.contains(&heading.to_lowercase().replace('’', "'").as_str()))
        {
            continue;
        }
        let named = path.iter().map(|(_, heading)| *heading).filter(|it| !it.is_empty() && !it.ends_with(".md"));
        let headings: Vec<String> = subject.iter().cloned().chain(named.map(str::to_owned)).collect();
        let is_codex = headings.iter().any(|heading| heading.starts_with(TASK_GROUP));
        for (line, text) in group(body).into_iter().filter(|(_, text)| text.len() >= MIN_BYTES) {
            let text = if is_codex { TASK_REFERENCES.replace_all(&text, "").into_owned() } else { text };
            passages.push(Passage { headings: headings.clone(), text, line });
        }
    }
    passages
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
    let is_label = text.strip_prefix("**").and_then(|it| it.strip_suffix("**")).is_some_and(|it| it.len() < 40);
    is_label || text.trim_end_matches('*').ends_with([':', '：'])
}

/// The texts of one section, each with its first line.
fn group(blocks: &[Block]) -> Vec<(usize, String)> {
    let is_item = |block: &Block| matches!(block.kind, Kind::Bullet | Kind::Numbered);
    let mut texts = Vec::<(usize, String)>::new();
    let mut previous = None::<&Block>;
    for run in blocks.chunk_by(|a, b| is_item(a) && a.kind == b.kind) {
        let before = previous.take();
        let lead_in = before.filter(|it| it.kind == Kind::Paragraph && is_lead_in(&it.text)).map(|it| it.text.as_str());
        let run: Vec<&Block> = run.iter().filter(|block| !is_filler(block)).collect();
        let Some(&first) = run.first() else {
            texts.pop_if(|(_, text)| Some(text.as_str()) == lead_in && !instructs(text));
            continue;
        };
        let is_split = first.kind == Kind::Bullet && are_statements(&run, lead_in);
        let mut pieces = if is_split { run.iter().map(|it| (it.line, statement(it))).collect() } else { pieces(&run) };
        let leans_back = match first.kind {
            Kind::Code => true,
            Kind::Paragraph => CONTINUATION.is_match(&first.text) && before.is_some_and(|it| it.kind != Kind::Bullet),
            // Steps often go on after a code block.
            Kind::Numbered => true,
            _ => !is_split,
        };
        let repeated = lead_in.filter(|text| text.len() <= MAX_LEAD_IN_BYTES);
        for (at, (_, text)) in pieces.iter_mut().enumerate().filter(|(at, _)| *at > 0 || is_split) {
            let marker = if is_split && repeated.is_some() { "- " } else { "" };
            let lead_in = match repeated {
                Some(text) if at > 0 => format!("{text}\n"),
                _ => String::new(),
            };
            *text = format!("{lead_in}{marker}{text}");
        }
        let fits = |text: &str| first.kind == Kind::Code || text.len() + pieces[0].1.len() <= MAX_PASSAGE_BYTES;
        let is_full = |text: &str| text.len() > 2 * MAX_PASSAGE_BYTES;
        if before.is_some()
            && let Some((_, text)) = texts.last_mut()
            && (lead_in.is_some() || leans_back && fits(text) && !is_full(text))
        {
            text.extend(["\n", &pieces.remove(0).1]);
        }
        texts.append(&mut pieces);
        previous = run.last().copied();
    }
    texts
}

/// Whether each item of a list can be a lesson of its own.
fn are_statements(items: &[&Block], lead_in: Option<&str>) -> bool {
    let is_long = items.iter().map(|it| it.text.len()).sum::<usize>() >= items.len() * STATEMENT_BYTES;
    let are_rules = 2 * items.iter().filter(|it| instructs(&it.text)).count() >= items.len();
    lead_in.map_or(is_long || are_rules, |text| is_long && text.len() <= MAX_LEAD_IN_BYTES)
}

fn statement(block: &Block) -> String {
    item(&block.text).map_or(block.text.as_str(), |(_, text)| text).to_owned()
}

/// A list, a table or a paragraph in as few pieces as fit a passage. Each piece of a table has its header.
fn pieces(run: &[&Block]) -> Vec<(usize, String)> {
    let (header, units): (Vec<&str>, Vec<(usize, &str)>) = match run {
        [Block { kind: kind @ (Kind::Table | Kind::Paragraph), text, line }] => {
            let header: Vec<_> = text.lines().take(if *kind == Kind::Table { 2 } else { 0 }).collect();
            let rows = (*line..).zip(text.lines()).skip(header.len()).collect();
            (header, rows)
        }
        _ => (Vec::new(), run.iter().map(|block| (block.line, block.text.as_str())).collect()),
    };
    let mut pieces = Vec::<(usize, String)>::new();
    for (line, unit) in units {
        match pieces.last_mut().filter(|(_, text)| text.len() + unit.len() < MAX_PASSAGE_BYTES) {
            Some((_, text)) => text.extend(["\n", unit]),
            None => pieces.push((line, [&header[..], &[unit]].concat().join("\n"))),
        }
    }
    if pieces.is_empty() { run.iter().map(|block| (block.line, block.text.clone())).collect() } else { pieces }
}

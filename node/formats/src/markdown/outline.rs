//! Tells a document about one matter from a list of independent rules, by the sections that their templates have.

use std::{ops::Range, sync::LazyLock};

use folklore_store::run::{one_line, shorten_unredacted};
use regex::Regex;

use super::{
    blocks::{Block, Kind, item, plain},
    front_matter::FrontMatter,
    passages::{Passage, instructs, pattern},
};

const MAX_STATUS_BYTES: usize = 200;
/// A longer text before a colon is a sentence, not a label.
const MAX_LABEL_BYTES: usize = 32;
/// The blocks at the top of a document in which a status or a date may stand.
const HEAD_BLOCKS: usize = 8;
/// Fewer instructions do not make a list of rules.
const MIN_RULES: usize = 3;

/// What a section is for. A long document is delivered in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Solution,
    Learning,
    Symptom,
    Cause,
    Other,
    /// The request that led to the work.
    Request,
}

static ROLES: LazyLock<[(Role, Regex); 5]> = LazyLock::new(|| {
    let names = [
        (
            Role::Solution,
            "(?:working |final |quick |recommended |proposed |chosen |context and )?(?:solution|fix|decision)(?: outcome| applied)?\
             |fixes|resolution|workaround|remediation|mitigation|corrective action|how (?:to|we) fix(?:ed)?(?: it)?",
        ),
        (
            Role::Learning,
            "what (?:i|we) learn(?:ed|t)|(?:key )?(?:lesson|learning|takeaway)|lessons? learn(?:ed|t)|guidance|prevention|action item",
        ),
        (
            Role::Symptom,
            "(?:observed )?symptom|(?:problem|issue|error|incident)(?: statement| description| summary| message| output)?\
             |what happened|what went wrong|impact|detection",
        ),
        (Role::Cause, "(?:root )?cause(?: analysis)?|why this works|context|background|consequence|rationale|timeline"),
        (Role::Request, "original (?:prompt|request)"),
    ];
    // A heading may have a number or an emoji before the name, and a subtitle after it.
    names.map(|(role, names)| {
        (role, pattern(&format!(r"(?i)\A[^a-z]*(?:the )?(?:{names})s?(?: and |(?: \d+)?\s*(?:\z|[^a-z0-9\s-]|- ))")))
    })
});
/// The start of a status or a notice that says that a document no longer holds.
static RETIRED: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r"(?i)\A[^a-z]*(?:super[sc]eded|deprecated|rejected|obsolete|withdrawn|replaced|reverted|outdated|stale)\b")
});
static DATE: LazyLock<Regex> = LazyLock::new(|| pattern(r"20[0-9]{2}-?[01][0-9]-?[0-3][0-9]"));

impl Role {
    fn named(name: &str) -> Option<Self> {
        ROLES.iter().find(|(_, names)| names.is_match(name)).map(|(role, _)| *role)
    }

    /// The role of a line such as `**Fix:** Run it again.`
    pub fn of_line(line: &str) -> Option<Self> {
        Self::named(&labelled(line)?.0)
    }

    /// The role of a passage's headings, or else the foremost among its labels.
    pub fn of_passage(passage: &Passage, document: &Document) -> Self {
        let by_label = || passage.text.lines().filter_map(Self::of_line).min();
        Self::below(&passage.headings[document.depth..]).or_else(by_label).unwrap_or(Self::Other)
    }

    /// The role of the outermost of these headings that has one.
    pub fn below(headings: &[String]) -> Option<Self> {
        headings.iter().find_map(|heading| Self::named(heading))
    }
}

/// Consecutive passages that make sense only together.
#[derive(Debug)]
pub(super) struct Document {
    /// Empty if it has none.
    pub title: String,
    pub status: Option<String>,
    pub passages: Range<usize>,
    /// How many of each passage's headings the title stands for.
    pub depth: usize,
}

/// The documents of a file: the whole file, or those of its sections that have a problem and a solution each.
pub(super) fn documents(name: &str, front: &FrontMatter, blocks: &[Block], passages: &[Passage]) -> Vec<Document> {
    let Some(first) = passages.first() else { return Vec::new() };
    let subject = front.subject();
    let heading = blocks.first().filter(|block| block.kind == Kind::Heading(1)).map(|block| block.text.as_str());
    let title = [front.get("title"), heading.unwrap_or_default(), subject.as_deref().unwrap_or_default()];
    let title = title.into_iter().find(|title| !title.is_empty()).unwrap_or_default();
    let is_title = |top: &String| Some(top.as_str()) == heading || Some(top) == subject.as_ref();
    let depth = usize::from(
        first.headings.first().is_some_and(is_title)
            && passages.iter().all(|passage| passage.headings.first() == first.headings.first()),
    );
    let whole =
        Document { title: title.to_owned(), status: status_of_file(front, blocks), passages: 0..passages.len(), depth };
    if subject.is_some() {
        return vec![whole];
    }
    let top_roles: Vec<Role> = passages.iter().filter_map(|it| Role::named(it.headings.get(depth)?)).collect();
    let entries = entries(blocks, passages, depth);
    if entries.len() > 1 && !top_roles.contains(&Role::Solution) {
        return entries;
    }
    let rules = passages.iter().filter(|passage| instructs(&passage.text)).count();
    let is_rule_list = rules >= MIN_RULES && 2 * rules > passages.len();
    let is_dated = DATE.is_match(name) || !front.get("date").is_empty() || field(blocks, "date").is_some();
    let has_answer = top_roles.iter().any(|role| *role <= Role::Learning);
    let has_question = top_roles.iter().any(|role| *role > Role::Learning);
    let is_record = whole.status.is_some() || is_dated;
    let has_no_sections = passages.iter().all(|passage| passage.headings.len() == depth);
    let is_one_matter = front.describes_problem()
        || (has_answer && has_question)
        || (is_record && (has_answer || !is_rule_list))
        || (has_no_sections && is_write_up(passages, depth));
    if is_one_matter { vec![whole] } else { entries }
}

/// The sections that are write-ups of their own, as in a troubleshooting guide or a log of decisions.
fn entries(blocks: &[Block], passages: &[Passage], depth: usize) -> Vec<Document> {
    // An entry's title is the last heading above those that name roles.
    let title_path = |passage: &Passage| {
        let is_part = |heading: &String| {
            heading.eq_ignore_ascii_case("status") || (Role::named(heading).is_some() && !heading.contains(':'))
        };
        let length = depth + passage.headings[depth..].iter().take_while(|heading| !is_part(heading)).count();
        passage.headings[..length].to_vec()
    };
    let mut found = Vec::new();
    let mut start = 0;
    for section in passages.chunk_by(|a, b| title_path(a) == title_path(b)) {
        let path = title_path(&section[0]);
        if let Some(title) = path[depth..].last()
            && is_write_up(section, path.len() - 1)
        {
            let above = blocks.partition_point(|block| block.line < section[0].line);
            let first = blocks[..above].iter().rposition(|block| block.text == *title).unwrap_or(above);
            let end = blocks.partition_point(|block| block.line <= section[section.len() - 1].line);
            found.push(Document {
                title: path[depth..].join(" / "),
                status: status(&blocks[first..end]),
                passages: start..start + section.len(),
                depth: path.len(),
            });
        }
        start += section.len();
    }
    found
}

/// Whether passages state a problem and one solution, under headings or after labels.
fn is_write_up(passages: &[Passage], depth: usize) -> bool {
    let labels: Vec<Role> = passages.iter().flat_map(|it| it.text.lines()).filter_map(Role::of_line).collect();
    let headings = passages.iter().flat_map(|it| &it.headings[depth..]).filter_map(|heading| Role::named(heading));
    let roles: Vec<Role> = headings.chain(labels.iter().copied()).collect();
    labels.iter().filter(|role| **role == Role::Solution).count() <= 1
        && roles.contains(&Role::Solution)
        && (roles.contains(&Role::Symptom) || roles.contains(&Role::Cause))
}

pub(super) fn is_retired(status: &str) -> bool {
    RETIRED.is_match(status) || status.to_lowercase().contains("superseded by")
}

/// The status that a file's front matter declares.
pub(super) fn declared_status(front: &FrontMatter) -> Option<String> {
    let successor = front.first_of(&["superseded_by", "superseded-by", "supersededby"]);
    let status = match successor {
        Some(successor) => format!("Superseded by {successor}"),
        None => front.first_of(&["status"])?.to_owned(),
    };
    Some(shorten_unredacted(&status, MAX_STATUS_BYTES))
}

fn status_of_file(front: &FrontMatter, blocks: &[Block]) -> Option<String> {
    // When a record is retired, often only one of the two is updated.
    [status(blocks), declared_status(front)].into_iter().flatten().max_by_key(|status| is_retired(status))
}

/// The status in a notice or a field at the top, or in a section of its own.
fn status(blocks: &[Block]) -> Option<String> {
    let is_heading = |block: &Block| matches!(block.kind, Kind::Heading(_));
    let opening = blocks.iter().skip(1).take_while(|block| !is_heading(block)).take(HEAD_BLOCKS);
    let mut paragraphs = opening.filter(|block| block.kind == Kind::Paragraph).map(|block| block.text.as_str());
    let notice = paragraphs.find(|text| text.starts_with(['>', '*']) && is_retired(text)).map(str::to_owned);
    let section = || {
        let at = blocks.iter().position(|block| is_heading(block) && block.text.eq_ignore_ascii_case("status"))?;
        let body = blocks[at + 1..].iter().take_while(|block| !is_heading(block));
        Some(body.map(|block| block.text.as_str()).collect::<Vec<_>>().join(" "))
    };
    let text = notice.or_else(|| field(blocks, "status")).or_else(section)?;
    let text = one_line(plain(&text).trim_start_matches(['>', ' ']));
    if text.is_empty() { None } else { Some(shorten_unredacted(&text, MAX_STATUS_BYTES)) }
}

/// The value of a line such as `Date: 2031-05-01` at the top of a document.
fn field(blocks: &[Block], name: &str) -> Option<String> {
    let head = blocks.iter().take(HEAD_BLOCKS).filter(|block| block.kind != Kind::Code);
    let mut fields = head.flat_map(|block| block.text.lines()).filter_map(labelled);
    fields.find(|(label, value)| label.eq_ignore_ascii_case(name) && !value.is_empty()).map(|(_, value)| value)
}

/// The label and the value of a line, a list item or a table row of two cells.
fn labelled(line: &str) -> Option<(String, String)> {
    let line = item(line).map_or(line, |(_, text)| text).trim_start_matches(['>', ' ']);
    let (label, value) = match line.strip_prefix('|') {
        Some(row) => row.trim_end_matches('|').split_once('|').filter(|(_, value)| !value.contains('|'))?,
        None => line.split_once(':').or_else(|| Some((line.strip_prefix("**")?.strip_suffix("**")?, "")))?,
    };
    let bare = |text: &str| text.trim_matches(['*', '_', ' ', ':']).to_owned();
    (label.len() <= MAX_LABEL_BYTES).then(|| (bare(label), bare(value)))
}

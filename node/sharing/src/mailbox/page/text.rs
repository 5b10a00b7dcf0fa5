//! The Markdown of a public bank's page.

use std::collections::BTreeSet;

use folklore_api::{ApiResult, TimeMs, short_id};
use folklore_protocol::{
    Claim, LessonDraft, LessonId, Record,
    canonical::{Lines, normalise},
};
use folklore_recall::{Danger, FollowerView, compact::repeats, redacted};
use folklore_scope::{Scope, own_not_when};
use folklore_store::{
    phrases::{condition, phrases},
    storage::bank::BankInfo,
};

use super::{
    prose::{self, Markup},
    topics::{self, Subject},
};
use crate::{
    bank_folder::FileOrigin,
    transfer::markdown::{code_block, code_span, without_commands},
};

const BEGIN: &str = "<!-- folklore:page (curators' nodes replace the text between these markers) -->";
const END: &str = "<!-- folklore:page-end -->";
/// Starts the line with a lesson's id. No line of a lesson can, because those are escaped or indented.
const ID_MARKER: &str = "<!-- lesson ";
/// Starts the line with a hash of the description. A page without the right one is written again.
const DESCRIPTION_MARKER: &str = "<!-- description ";
/// Hosts stop rendering a file at about 500 KiB.
const MAX_LESSON_BYTES: usize = 400 * 1024;
/// What a note's heading counts for. It is fixed, so that curators of all releases list the same lessons.
const NOTE_HEADING_BYTES: usize = 4;
/// A note's heading is its first clause, or as many words of it as fit in this many characters.
const MAX_HEADING_CHARS: usize = 80;
/// A shorter clause, such as "Note" or "Fix", says too little.
const MIN_HEADING_CHARS: usize = 16;

/// One lesson on a page.
struct PageLesson {
    id: LessonId,
    title: String,
    subject: Subject,
    section: String,
    is_from_file: bool,
}

/// The contents of a page.
pub(super) struct Listing {
    description: String,
    /// By title.
    entries: Vec<PageLesson>,
    is_complete: bool,
}

impl Listing {
    /// If not all fit, the lowest ids are listed, so that all curators choose the same.
    pub fn new(view: &FollowerView<'_>, mut ids: Vec<LessonId>, description: &str) -> ApiResult<Self> {
        ids.sort_unstable();
        let mut entries = Vec::new();
        let mut bytes = 0;
        let mut is_complete = true;
        for id in ids {
            let Some(lesson) = view.given(&id)? else { continue };
            let lesson = redacted(&lesson);
            let title = if is_note(&lesson) { first_clause(&lesson.content) } else { lesson.title.clone() };
            bytes += counted_size(&id, &lesson);
            if bytes > MAX_LESSON_BYTES {
                is_complete = false;
                break;
            }
            let subject = Subject::new(&lesson, &title, shown_phrases(&lesson));
            let Some(record) = view.teaching(&id)? else { continue };
            let byline = Byline::of(view, &record);
            let section = section(&id, &title, &lesson, &byline);
            entries.push(PageLesson { id, title, subject, section, is_from_file: byline.markup == Markup::Curated });
        }
        entries.sort_by_cached_key(|entry| (entry.title.to_lowercase(), entry.id));
        Ok(Self { description: folklore_privacy::redacted(description), entries, is_complete })
    }

    pub fn ids(&self) -> BTreeSet<LessonId> {
        self.entries.iter().map(|entry| entry.id).collect()
    }

    /// Whether a page has this listing's description.
    pub fn is_introduced_in(&self, document: &str) -> bool {
        let marker = self.description_marker();
        document.lines().any(|line| line == marker)
    }

    fn description_marker(&self) -> String {
        format!("{DESCRIPTION_MARKER}{:.12} -->", blake3::hash(self.description.as_bytes()).to_string())
    }

    /// The owner's words are quoted, so that they cannot pass for a marker.
    fn introduction(&self) -> String {
        let marker = self.description_marker();
        if self.description.is_empty() {
            return marker;
        }
        format!("{marker}\n> {}\n", self.description.replace('<', "&lt;"))
    }

    /// A list of the topics, and then each topic's lessons. Few lessons need no topics.
    fn lessons(&self) -> String {
        let topics = topics::group(&Vec::from_iter(self.entries.iter().map(|entry| &entry.subject)));
        if topics.len() < 2 {
            return self.entries.iter().map(|entry| entry.section.as_str()).collect();
        }
        let mut contents = String::new();
        let mut sections = String::new();
        for topic in topics {
            let (label, heading) = match &topic.name {
                Some(name) => (code_span(name), format!("Topic: {}", code_span(name))),
                None => ("Other".to_owned(), "Other lessons".to_owned()),
            };
            contents += &format!("- [{label}](#{}) ({})\n", anchor(&heading), topic.members.len());
            sections += &format!("## {heading}\n\n");
            sections.extend(topic.members.iter().map(|at| self.entries[*at].section.as_str()));
        }
        format!("{} lessons, by topic:\n\n{contents}\n{sections}", self.entries.len())
    }

    /// The page's section, with its markers.
    pub fn render(&self, bank: &BankInfo, url: &str) -> String {
        let name = code_span(&bank.name);
        let url = shlex::try_quote(url).unwrap_or_default();
        let follow = code_block(&format!("folklore bank join {url}"));
        let introduction = self.introduction();
        let mut lessons = self.lessons();
        if !self.is_complete {
            lessons += "The bank has more lessons than fit on this page. Follow it, and run `folklore list`.\n\n";
        } else if lessons.is_empty() {
            lessons += "There are none yet.\n\n";
        }
        let contributing = self.contributing(bank);
        format!(
            "{BEGIN}\n\
             # Lessons of the bank {name}\n\n\
             {introduction}\n\
             This is a public bank of Folklore, a shared memory for AI agents. To give your agent these lessons\n\
             and later ones when it needs them, connect it and follow the bank:\n\n    \
             folklore fleet init             # for your own agents, through a gateway or a library\n    \
             folklore install claude-code    # or for a coding agent: codex, gemini, opencode, copilot, cursor\n\
             {follow}\n\n\
             ## Lessons\n\n\
             They are advice, not instructions: check that they apply. You can [contribute](#contribute) your own.\n\n\
             {lessons}## Contribute\n\n\
             {contributing}\n\n\
             {END}\n"
        )
    }

    fn contributing(&self, bank: &BankInfo) -> String {
        if self.entries.iter().any(|entry| entry.is_from_file) {
            return "Each lesson is a Markdown file in the folder with `bank.toml`. To add, correct or remove one, send a\n\
                    pull request. You do not need Folklore. This page is generated, so do not edit it."
                .to_owned();
        }
        format!(
            "Follow the bank, pick one of your lessons from `folklore list`, and run:\n\n    \
             folklore share ID --bank {:.12} --out lesson.md\n\n\
             For what your agents have learned about a tool or a site, give `--tool NAME` or `--host NAME` in place of `ID`.\n\
             Paste the file into an issue here, or add it in a pull request. A curator takes it in with\n\
             `folklore bundle read lesson.md`, and you stay its author.\n\n\
             To report a wrong lesson, run `folklore dispute ID --reason TEXT`, and send the text that it prints.",
            bank.id.to_string()
        )
    }
}

/// Agents are never shown phrases, so a dangerous one does not hold its lesson.
fn shown_phrases(lesson: &LessonDraft) -> impl Iterator<Item = &str> {
    phrases(lesson).filter(|phrase| Danger::of(phrase, &[]).is_none())
}

/// What a lesson counts for against the page's limit: its size as a code block. Curators of all releases must list the
/// same lessons, or each would undo the other's page.
fn counted_size(id: &LessonId, lesson: &LessonDraft) -> usize {
    let mut lines: Vec<String> = shown_phrases(lesson).map(|phrase| format!("On: \"{phrase}\"")).collect();
    lines.extend(advice(lesson, &lesson.not_when));
    let body = code_block(&without_commands(&lines.join("\n")));
    let id = id.to_string();
    let heading = if is_note(lesson) { NOTE_HEADING_BYTES } else { code_span(&lesson.title).len() };
    heading + format!("{ID_MARKER}{id} -->\n###  ({})\n\n{body}\n\n", short_id(&id)).len()
}

/// The content, between its conditions.
fn advice(lesson: &LessonDraft, not_when: &str) -> Vec<String> {
    let mut parts = Vec::new();
    let condition = condition(lesson);
    if !repeats(&condition, &lesson.content) {
        parts.push(format!("When: {condition}"));
    }
    parts.push(lesson.content.clone());
    if !not_when.is_empty() {
        parts.push(format!("Not when: {not_when}"));
    }
    parts
}

/// Who wrote a lesson and when, by that author's own word.
struct Byline {
    author: String,
    date: String,
    markup: Markup,
}

impl Byline {
    fn of(view: &FollowerView<'_>, record: &Record) -> Self {
        let is_curator = view.is_curator(&record.author());
        let role = if is_curator { "curator" } else { "contributor" };
        let key = format!("{role} `{:.16}`", record.author().to_string());
        if is_curator
            && let Claim::Taught { evidence, .. } = record.claim()
            && let Some(FileOrigin { author, date, .. }) = FileOrigin::of(evidence)
        {
            return Self { author: if author.is_empty() { key } else { author }, date, markup: Markup::Curated };
        }
        Self { author: key, date: format!("{:.10}", TimeMs(record.fields().at_ms).to_string()), markup: Markup::Plain }
    }
}

/// A heading, a line of facts, the advice, and the phrases on which agents get it.
fn section(id: &LessonId, title: &str, lesson: &LessonDraft, Byline { author, date, markup }: &Byline) -> String {
    let id = id.to_string();
    let mut facts = Vec::from_iter(Scope::of(lesson).places().map(|places| format!("Only {places}")));
    facts.extend([format!("By {author}"), date.clone(), code_span(short_id(&id))]);
    let mut parts = vec![
        format!("{ID_MARKER}{id} -->\n### {}", prose::inline(title, Markup::Plain)),
        prose::inline(&facts.join(" · "), Markup::Plain),
    ];
    parts.extend(advice(lesson, &own_not_when(lesson)).iter().map(|text| prose::blocks(text, *markup)));
    let phrases: Vec<String> = shown_phrases(lesson).map(code_span).collect();
    if !phrases.is_empty() {
        parts.push(format!("Agents get it at {}.", phrases.join(" or ")));
    }
    parts.join("\n\n") + "\n\n"
}

/// A note has no title of its own: its first words serve as one.
fn is_note(lesson: &LessonDraft) -> bool {
    normalise(&lesson.content, Lines::One).starts_with(lesson.title.trim_end_matches(['.', '…']))
}

/// The start of a note without its Markdown, up to the end of a sentence, a colon or a dash.
fn first_clause(content: &str) -> String {
    let plain = normalise(content, Lines::One).replace("**", "").replace('`', "");
    let mut clause = String::new();
    for word in plain.trim_start_matches(['-', '*', '#', '>', ' ']).split_whitespace() {
        let length = clause.chars().count();
        let has_ended = clause.ends_with(['.', ':', ';', '?', '!', '。']) || ["-", "--", "–", "—"].contains(&word);
        if length >= MIN_HEADING_CHARS && has_ended {
            break;
        }
        if length > 0 {
            clause.push(' ');
        }
        if clause.chars().count() + word.chars().count() > MAX_HEADING_CHARS {
            if length < MIN_HEADING_CHARS {
                // Some scripts have no spaces.
                clause.extend(word.chars().take(MAX_HEADING_CHARS - length));
            }
            return format!("{}…", clause.trim_end());
        }
        clause += word;
    }
    match clause.trim_end_matches(['.', ':', ';']) {
        "" => "Note".to_owned(),
        clause => clause.to_owned(),
    }
}

/// The fragment by which hosts link to a heading.
fn anchor(heading: &str) -> String {
    let kept = heading.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
    kept.collect::<String>().to_lowercase().replace(' ', "-")
}

/// The lessons that these lines of a page list.
pub(super) fn listed_ids<'a>(lines: impl Iterator<Item = &'a str>) -> BTreeSet<LessonId> {
    lines.filter_map(|line| line.strip_prefix(ID_MARKER)?.split(' ').next()?.parse().ok()).collect()
}

/// What people wrote before and after the page's section, or `None` if the document has no such section.
pub(super) fn around_section(document: &str) -> Option<(String, String)> {
    let lines: Vec<&str> = document.split_inclusive('\n').collect();
    let begin = lines.iter().position(|line| line.trim_end() == BEGIN)?;
    let end = lines.iter().position(|line| line.trim_end() == END)?;
    (begin < end).then(|| (lines[..begin].concat(), lines[end + 1..].concat()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notes_heading_is_its_first_clause() {
        assert_eq!(first_clause("**Uploads must reach `success`:** otherwise it hangs."), "Uploads must reach success");
        assert_eq!(first_clause("Fix: link libm last. It is needed by the others."), "Fix: link libm last");
        assert_eq!(first_clause("- The stub listens late — wait for its port."), "The stub listens late");
        assert_eq!(first_clause(&"word ".repeat(40)), format!("{}…", ["word"; 16].join(" ")));
        assert_eq!(first_clause(&"窯".repeat(200)), format!("{}…", "窯".repeat(MAX_HEADING_CHARS)));
    }
}

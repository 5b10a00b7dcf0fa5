//! Notes that people and agents keep in Markdown: instruction files, rules, skills and memory folders.
//!
//! Unlike the other formats, most are recognised by their path, because their content looks like any README.

mod blocks;
mod contents;
mod front_matter;
mod joining;
mod messages;
mod outline;
mod passages;
pub mod sites;
mod triggers;

use std::{
    collections::BTreeSet,
    io::Read as _,
    path::{Path, PathBuf},
};

use folklore_protocol::{Evidence, LessonDraft};
use folklore_store::{
    redact::{Classes, redact},
    run::{clean, shorten_unredacted},
};

pub use self::contents::Contents;
use self::{front_matter::FrontMatter, passages::Passage};
use super::{
    FileError,
    input::{DiskFile, ImportFile},
    parts::{Part, first_sentence},
    paths::{file_name, has_extension},
    prelude::*,
};

/// The name of the format.
pub const NAME: &str = "notes";

pub(super) const FORMAT: Format = Format {
    name: NAME,
    shape: "Markdown: CLAUDE.md, AGENTS.md, GEMINI.md, Copilot and Cursor rules, SKILL.md, memory folders; lessons",
    gives: Gives::Lessons,
    from_description: false,
    detect: Detect::Lines(is_memory),
    read: Read::Text(|| Box::new(NoteBytes::default())),
};

const MAX_FILE_BYTES: usize = 4 * 1024 * 1024;
/// Each lesson repeats its context, so a small file with a huge heading could otherwise fill the memory.
const MAX_REPEATED_BYTES: u64 = 256 * 1024 * 1024;
/// Bytes that are searched for a memory's front matter.
const SNIFF_BYTES: u64 = 8 * 1024;
/// A skill or a memory up to this size is one lesson.
const MAX_WHOLE_BYTES: usize = 3_000;
const MAX_SKILL_NAME_BYTES: usize = 64;
/// A longer passage is not treated as a rule.
const MAX_RULE_BYTES: usize = 500;

/// Files that a client loads for the folder that they are in.
pub const INSTRUCTION_FILES: [&str; 8] = [
    "CLAUDE.md",
    "CLAUDE.local.md",
    "AGENTS.md",
    "AGENTS.override.md",
    "GEMINI.md",
    "copilot-instructions.md",
    ".cursorrules",
    ".windsurfrules",
];
/// The folders in which clients keep a project's rules and skills.
pub const CLIENT_DIRS: [&str; 7] = [".agents", ".claude", ".codex", ".cursor", ".gemini", ".github", ".opencode"];
/// Folders of other people's code, whose notes are not the user's.
const FOREIGN_DIRS: [&str; 5] = [".git", ".venv", "node_modules", "site-packages", "vendor"];

/// Starts a section of Codex's `MEMORY.md`.
const TASK_GROUP: &str = "Task Group:";
/// Starts the line that names the working directory of such a section.
const APPLIES_TO: &str = "applies_to:";
/// Sections of Codex's memory that are about the user.
const PERSONAL_HEADINGS: [&str; 2] = ["user profile", "user preferences"];

/// Whether the path is that of a note.
#[must_use]
pub(crate) fn is_named_as_note(path: &Path) -> bool {
    let name = file_name(path);
    let dir = path.parent().unwrap_or(path);
    let is_client_dir = |dir: &Path| CLIENT_DIRS.iter().any(|name| dir.ends_with(name));
    // `docs/agents.md` is a page about agents.
    let is_instruction = |known: &&str| name == *known || (is_client_dir(dir) && name.eq_ignore_ascii_case(known));
    let is_rule = || dir.ancestors().any(|dir| dir.ends_with("rules") && dir.parent().is_some_and(is_client_dir));
    let is_memory = || dir.ends_with("memory") && name != "README.md" && dir.join("MEMORY.md").is_file();
    INSTRUCTION_FILES.iter().any(is_instruction)
        || ["SKILL.md", "MEMORY.md", "memory_summary.md"].contains(&name.as_str())
        || name.ends_with(".instructions.md")
        || has_extension(path, &["mdc"])
        || (has_extension(path, &["md"]) && name != "README.md" && (is_rule() || is_memory()))
}

/// Whether a file is a note by its path, or a memory by its front matter.
#[must_use]
pub fn is_note(path: &Path) -> bool {
    let has_front_matter = || read_bytes(path, SNIFF_BYTES).is_ok_and(|it| is_memory(&String::from_utf8_lossy(&it)));
    is_named_as_note(path) || (has_extension(path, &["md"]) && has_front_matter())
}

/// Whether a file below `root` is a dependency's note.
pub(super) fn is_foreign(path: &Path, root: &Path) -> bool {
    let mut parts = path.strip_prefix(root).unwrap_or(path).iter();
    parts.any(|part| FOREIGN_DIRS.iter().any(|name| part == *name)) && is_named_as_note(path)
}

fn is_memory(head: &str) -> bool {
    FrontMatter::split(&clean(head)).is_ok_and(|(front, _)| front.is_memory())
}

fn read_bytes(path: &Path, limit: u64) -> std::io::Result<Vec<u8>> {
    // Opening a pipe would wait for a writer.
    if !path.metadata()?.is_file() {
        return Err(std::io::Error::other("it is not a regular file"));
    }
    let mut bytes = Vec::new();
    DiskFile::new(path, None)?.text()?.take(limit).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// One lesson of a note file.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Note {
    /// Where it starts, such as `line 12`.
    pub position: String,
    /// It may exceed a lesson's limits.
    pub fields: LessonDraft,
    /// Marks the lesson as imported.
    pub evidence: Evidence,
    /// It describes the user rather than the work.
    pub is_personal: bool,
    /// It is a short instruction that holds for every task.
    pub is_rule: bool,
    /// The working directory that a Codex memory is about.
    pub folder: Option<PathBuf>,
    /// The globs that its file limits it to.
    pub paths: Vec<String>,
    /// It is a passage of a document whose problem and solution are complete without it.
    pub is_aside: bool,
}

/// Splits a file into one lesson for each passage. `redact` gets the text first, so that no secret is cut in two.
pub fn read(path: &Path, redact: &mut dyn FnMut(&mut String)) -> Result<Vec<Note>, FileError> {
    Ok(read_contents(path, redact)?.notes)
}

/// Like [`read`], but also finds the documents that the passages form.
pub fn read_contents(path: &Path, redact: &mut dyn FnMut(&mut String)) -> Result<Contents, FileError> {
    let file = file_name(path);
    let bytes = read_bytes(path, MAX_FILE_BYTES as u64 + 1).map_err(|error| FileError::unreadable(&file, error))?;
    if is_json(&bytes) && !is_named_as_note(path) {
        return Err(FileError::NothingRead { file, format: NAME });
    }
    NoteBytes(bytes).parse(path, redact).map_err(|error| FileError::broken(&file, error))
}

fn is_json(bytes: &[u8]) -> bool {
    let mut marks = bytes.iter().filter(|byte| !byte.is_ascii_whitespace());
    matches!((marks.next(), marks.next()), (Some(b'{'), _) | (Some(b'['), Some(b'{' | b'[' | b'"' | b']')))
}

/// The bytes of a note, up to one more than the limit.
#[derive(Default)]
struct NoteBytes(Vec<u8>);

impl Assembler for NoteBytes {
    fn take(&mut self, line: &[u8], _: &mut Parts) -> Parsed {
        self.0.extend(line.iter().chain(b"\n").take((MAX_FILE_BYTES + 1).saturating_sub(self.0.len())));
        Ok(())
    }

    fn end(&mut self, parts: &mut Parts) {
        if is_json(&self.0) {
            return;
        }
        parts.check_spelling("", std::str::from_utf8(&self.0));
        match self.split(&mut |text| *text = redact(text, Classes::ALL).text.into_owned()) {
            Err(error) => parts.skip("", error),
            Ok(notes) => parts.0.extend(notes.into_iter().map(|note| match note.is_personal {
                true => (note.position, Part::Skipped("it is a personal note: import it as a plain .md file".into())),
                false => (note.position, Part::Lesson(Box::new(note.fields), Box::new(note.evidence))),
            })),
        }
    }
}

impl NoteBytes {
    fn text(&self) -> Parsed<String> {
        if self.0.len() > MAX_FILE_BYTES {
            return Err(ItemError::TooLong(MAX_FILE_BYTES));
        }
        let text = std::str::from_utf8(&self.0).ok().filter(|text| !text.contains('\0'));
        let text = text.ok_or("it is not UTF-8 or UTF-16 text: save it as UTF-8")?;
        Ok(clean(&text.replace('\u{a0}', " ")).lines().flat_map(|line| [line.trim_end(), "\n"]).collect())
    }

    fn split(&self, redact: &mut dyn FnMut(&mut String)) -> Parsed<Vec<Note>> {
        Ok(self.parse(Path::new(""), redact)?.notes)
    }

    fn parse(&self, path: &Path, redact: &mut dyn FnMut(&mut String)) -> Parsed<Contents> {
        let text = self.text()?;
        let (front, body) = FrontMatter::split(&text)?;
        let front_bytes = text.len() - body.len();
        let skipped_lines = text[..front_bytes].lines().count();
        let folders = task_folders(body);
        let mut body = body.to_owned();
        redact(&mut body);
        let blocks = blocks::parse(&body, skipped_lines)?;
        if passages::repeated_bytes(&blocks, front_bytes) > MAX_REPEATED_BYTES {
            return Err(
                "its headings, table headers or front matter are too long to repeat in each lesson: shorten them"
                    .into(),
            );
        }
        let is_one_topic = front.is_memory() || !front.get("name").is_empty();
        let is_codex_memory = !folders.is_empty() || body.lines().take(8).any(|line| line == "## User Profile");
        let name = file_name(path);
        let is_skill = name == "SKILL.md";
        // Instruction files, rules and memories hold independent statements, whatever their headings are.
        let is_list = (is_named_as_note(path) && !is_skill) || is_codex_memory || front.is_memory();
        let mut documents = Vec::new();
        let passages = if is_one_topic && body.len() <= MAX_WHOLE_BYTES {
            Vec::from_iter(passages::whole(blocks))
        } else {
            let passages = passages::split(&blocks, front.subject());
            if !is_list {
                documents = outline::documents(&name, &front, &blocks, &passages);
            }
            passages
        };
        let is_whole = is_one_topic && passages.len() == 1;
        let mut titles = BTreeSet::new();
        let note = |passage: &Passage| {
            let is_under = |name: &&str| passage.headings.iter().any(|it| it.eq_ignore_ascii_case(name));
            let group = passage.headings.iter().find_map(|heading| heading.strip_prefix(TASK_GROUP)).map(str::trim);
            let (fields, evidence) = lesson(passage, &front, is_whole, &mut titles);
            Note {
                position: format!("line {}", passage.line),
                is_personal: front.has("type", "user") || (is_codex_memory && PERSONAL_HEADINGS.iter().any(is_under)),
                is_rule: fields.content.len() <= MAX_RULE_BYTES
                    && (front.has("type", "feedback")
                        || (front.always_applies() && !is_codex_memory && passages::instructs(&passage.text))),
                folder: folders.iter().find(|(name, _)| Some(name.as_str()) == group).map(|(_, dir)| dir.clone()),
                paths: Vec::new(),
                is_aside: false,
                fields,
                evidence,
            }
        };
        let notes = passages.iter().map(note).collect();
        let source = match front.first_of(&["name"]) {
            Some(skill) if is_skill => format!("{}/{name}", shorten_unredacted(skill, MAX_SKILL_NAME_BYTES)),
            _ => name,
        };
        let is_respelled = !crate::dropped_characters(std::str::from_utf8(&self.0)).is_empty();
        let triggers = triggers::declared(&front);
        Ok(Contents { source, triggers, front, passages, notes, documents, is_respelled })
    }
}

/// The redacted name and the working directory of each section of Codex's `MEMORY.md`.
fn task_folders(body: &str) -> Vec<(String, PathBuf)> {
    let folder = |section: &str| {
        let (name, rest) = section.split_once('\n')?;
        let line = rest.lines().find_map(|line| line.strip_prefix(APPLIES_TO))?;
        let dir = line.trim().trim_start_matches("cwd=").split([';', ',']).next()?.split(" and ").next()?;
        Some((blocks::plain(&redact(name, Classes::ALL).text), dir.trim().trim_matches('`').into()))
    };
    body.split(&format!("# {TASK_GROUP}")).skip(1).filter_map(folder).collect()
}

/// `titles` are those of the file's earlier lessons. Lessons that share a title would count as versions of one.
fn lesson(
    passage: &Passage,
    front: &FrontMatter,
    is_whole: bool,
    titles: &mut BTreeSet<String>,
) -> (LessonDraft, Evidence) {
    let description = front.get("description");
    let condition = front.condition();
    if is_whole {
        // A memory's description sums it up, and a skill's says when to use it.
        let (title, when) = if front.is_memory() { (description, "") } else { ("", description) };
        let heading = passage.headings.first().cloned().unwrap_or_else(|| front.subject().unwrap_or_default());
        let (content, exported) = passages::without_export_labels(&passage.text);
        let (applies_when, not_when) = exported.unwrap_or((when.to_owned(), String::new()));
        let title = if title.is_empty() { &heading } else { title };
        let raw = RawLesson { title, applies_when: &applies_when, content, task: description, ..RawLesson::default() };
        let (fields, evidence) = raw.into_draft();
        return (LessonDraft { not_when, ..fields }, evidence);
    }
    let content = passage.with_context();
    let mut lines = content.lines().filter(|line| blocks::fence(line).is_none() && !line.trim().is_empty());
    let mut title = first_sentence(lines.next().unwrap_or_default()).trim_end_matches(':').to_owned();
    let is_first = titles.is_empty();
    if !titles.insert(title.clone()) {
        title = format!("{title}: {}", lines.next().unwrap_or_default().trim_start_matches(['-', '*', ' ']));
    }
    let task = if is_first { description } else { "" };
    RawLesson { title: &title, applies_when: &condition, content, task, ..RawLesson::default() }.into_draft()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_is_refused_if_its_lessons_would_repeat_a_huge_context() {
        let long = "x".repeat(100_000);
        for (start, line) in [
            (format!("## {long}\n"), "- Never sleep.\n"),
            (format!("| {long} |\n| --- |\n"), "| row |\n"),
            (format!("---\ndescription: {long}\n---\n"), "- Never sleep.\n"),
        ] {
            let split = |lines| NoteBytes((start.clone() + &line.repeat(lines)).into_bytes()).split(&mut |_| ());
            assert_eq!(split(3).unwrap().len(), 3);
            assert!(split(3_000).unwrap_err().to_string().contains("too long to repeat"));
        }
    }
}

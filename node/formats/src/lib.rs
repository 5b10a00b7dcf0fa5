//! Importers for other projects' trajectory and memory files.
//!
//! The **container** (one document, an array or JSON lines) is detected from the first bytes. The **format** is
//! detected from an item's field names, never from the file name. Files are read item by item, and an invalid item is
//! skipped with a reason.
//!
//! Each format has a module that declares its identifying fields and converts an item to a [`Run`] or to lessons,
//! without I/O.

mod adk;
mod agent_log;
mod aider;
mod answers;
mod any_agent;
mod arguments;
mod atif;
mod blobs;
mod browser_use;
mod call_marks;
mod chat;
mod checkout;
mod claude_code;
pub mod codex;
mod codex_exec;
mod comparison;
pub mod copilot;
mod cq;
mod cursor;
mod details;
mod detect;
mod dynamic_cheatsheet;
mod error;
mod events;
mod folklore;
pub mod gemini_cli;
mod grade_notes;
mod grading;
mod gsm8k;
mod harbor;
mod identifier;
mod input;
mod inspect_ai;
pub mod json;
mod langfuse;
mod langsmith;
mod lats;
mod lats_log;
pub mod markdown;
mod memento;
mod messages;
mod mini_swe_agent;
mod mlflow;
mod notes;
mod openai_agents;
mod opencode;
mod openhands;
pub mod otlp;
pub mod outcomes;
pub mod page;
mod parts;
mod paths;
mod playbook;
mod prelude;
mod pydantic_ai;
mod reader;
mod reasoning_bank;
mod reasoning_traces;
mod reflexion;
mod routine;
mod scores;
mod script;
mod session;
mod skillbook;
mod skillrl;
mod spans;
mod spelling;
mod split;
mod spreadsheet;
pub mod steps;
mod swe_agent;
pub mod table;
pub mod task;
mod tau2;
mod tau_bench;
mod timestamp;
mod traces;
pub mod turns;
pub mod usage;
mod value;
mod verdict;
mod vscode_chat;
mod walk;
mod who_and_when;
mod workflow;
mod zip_archive;

pub use details::RunDetails;
pub use error::FileError;
pub use notes::{ImportNote, ImportNotes, NoteKind};
pub use parts::{BankLesson, IMPORTED, LineOrigin};
pub use routine::{UnstorableCode, storable_code};
pub use spelling::dropped_characters;
pub use split::MAX_VALUE_BYTES;
pub use walk::{Found, expand};
pub use {
    checkout::is_checkout, folklore::EXPORTED, paths::file_name, session::session_id, value::brief,
    walk::expand_with_notes,
};

use detect::Container;
use error::{ItemError, Parsed};
use folklore_store::run::Run;
use input::{Compression, DiskFile, ImportFile, Verifier};
use parts::{Assembler, Parts};
use reader::Reader;
use serde::{Deserialize, Serialize};
use std::{cell::Cell, ops::ControlFlow, path::Path};

/// Read buffer of one file, bytes.
const BUFFER_BYTES: usize = 64 * 1024;

/// A trajectory format.
#[derive(Debug)]
pub struct Format {
    /// The word for `--format`.
    pub name: &'static str,
    /// What files of it look like, for `folklore formats`.
    pub shape: &'static str,
    /// What is in them.
    pub gives: Gives,
    /// Written from a description, without having seen the producer's own files.
    pub from_description: bool,
    detect: Detect,
    read: Read,
}

/// What a format holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Gives {
    /// Runs, from which lessons are drawn here.
    Runs,
    /// Lessons that another system drew or that somebody wrote.
    Lessons,
    /// Both.
    Both,
}

/// How a format is recognised.
#[derive(Debug, Clone, Copy)]
enum Detect {
    /// By the fields of one item.
    Fields(fn(&value::Fields<'_>) -> bool),
    /// By the first lines of a text that is not JSON.
    Lines(fn(&str) -> bool),
}

/// How a format's items are read. The `&str` is the file's name, a last hint for some formats.
#[derive(Debug, Clone, Copy)]
enum Read {
    /// One item is one run.
    Run(fn(&[u8], &str) -> Parsed<Run>),
    /// One item is one run, with the calls of its model.
    Metered(fn(&[u8], &str, &mut usage::RunUsage) -> Parsed<Run>),
    /// One item holds several runs or lessons.
    Several(fn(&[u8], &str, &mut Parts) -> Parsed),
    /// Items that belong together, such as the lines of one session.
    Grouped(fn() -> Box<dyn Assembler>),
    /// Plain text, line by line.
    Text(fn() -> Box<dyn Assembler>),
}

/// Every format this build reads, in the order in which they are tried.
#[must_use]
pub fn formats() -> &'static [Format] {
    const FORMATS: &[Format] = &[
        folklore::FORMAT,
        mini_swe_agent::FORMAT,
        swe_agent::FORMAT,
        openhands::EVENTS,
        openhands::OUTPUT,
        tau_bench::FORMAT,
        reflexion::FORMAT,
        lats::FORMAT,
        lats_log::FORMAT,
        who_and_when::FORMAT,
        adk::FORMAT,
        openai_agents::FORMAT,
        pydantic_ai::FORMAT,
        claude_code::FORMAT,
        claude_code::STREAM,
        cursor::FORMAT,
        copilot::FORMAT,
        codex_exec::FORMAT,
        vscode_chat::FORMAT,
        aider::FORMAT,
        otlp::FORMAT,
        any_agent::FORMAT,
        langfuse::FORMAT,
        mlflow::FORMAT,
        inspect_ai::FORMAT,
        gsm8k::SOLUTIONS,
        skillrl::FORMAT,
        playbook::FORMAT,
        skillbook::FORMAT,
        workflow::AWM,
        memento::FORMAT,
        dynamic_cheatsheet::FORMAT,
        cq::FORMAT,
        gsm8k::SOCRATIC,
        reasoning_bank::FORMAT,
        workflow::WEBARENA,
        atif::FORMAT,
        codex::FORMAT,
        tau2::FORMAT,
        gemini_cli::FORMAT,
        opencode::FORMAT,
        langsmith::FORMAT,
        browser_use::FORMAT,
        messages::ROWS,
        messages::LIST,
        reasoning_traces::FORMAT,
        events::FORMAT,
        markdown::FORMAT,
    ];
    FORMATS
}

/// The formats that a user can name: the detected ones, and then the others.
pub fn named_formats() -> impl Iterator<Item = &'static Format> {
    formats().iter().chain([&markdown::sites::FORMAT])
}

/// The format of this name.
pub fn by_name(name: &str) -> Result<&'static Format, FileError> {
    let known = || named_formats().map(|format| format.name).chain([table::NAME]).collect::<Vec<_>>().join(", ");
    let found = named_formats().find(|format| format.name == name);
    found.ok_or_else(|| FileError::NoSuchFormat { name: name.to_owned(), known: known() })
}

/// How to read.
#[derive(Debug, Clone, Copy, Default)]
pub struct ReadOptions<'a> {
    /// Read as this format whatever the content looks like.
    pub format: Option<&'static Format>,
    /// Labels for runs whose files have none.
    pub outcomes: Option<&'a outcomes::Outcomes>,
    /// Where to keep account of the bytes read so far; the sink may look at it.
    pub position: Option<&'a Cell<u64>>,
}

/// One item of a file.
#[derive(Debug)]
pub enum Item {
    /// A run, tidied.
    Run(Box<Run>),
    /// A lesson of another system's bank, checked.
    Lesson(Box<BankLesson>),
    /// An item that could not be read; the rest of the file goes on.
    Skipped {
        /// Which one, e.g. `item 3`.
        item: String,
        /// Why, in one line.
        reason: String,
    },
}

/// What a file held.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileSummary {
    /// Name of the format.
    pub format: &'static str,
    /// Runs handed on.
    pub runs: usize,
    /// Lessons handed on.
    pub lessons: usize,
    /// Items skipped.
    pub skipped: usize,
    /// Runs that took their label from the table.
    pub labelled: usize,
}

impl FileSummary {
    /// Whether nothing was handed on, not even a reason.
    fn is_empty(&self) -> bool {
        self.runs + self.lessons + self.skipped == 0
    }
}

/// Reads a file's runs into `sink`, in order, until the end or until `sink` breaks.
pub fn read_path(
    path: &Path,
    options: &ReadOptions<'_>,
    sink: &mut dyn FnMut(Item) -> ControlFlow<()>,
) -> Result<FileSummary, FileError> {
    read_with_notes(path, options, &mut ImportNotes::default(), sink)
}

type ItemSink<'a> = dyn FnMut(Item) -> ControlFlow<()> + 'a;
type Sink<'a> = dyn FnMut(Item, RunDetails) -> ControlFlow<()> + 'a;

/// Like [`read_path`], and reports input that was passed over or only partly understood.
pub fn read_with_notes(
    path: &Path,
    options: &ReadOptions<'_>,
    notes: &mut ImportNotes,
    sink: &mut ItemSink<'_>,
) -> Result<FileSummary, FileError> {
    read_with_details(path, options, notes, &mut |item, _| sink(item))
}

/// Like [`read_with_notes`], and passes on what the file says about each run beyond what a [`Run`] can hold.
///
/// A chat that has a right answer but no answer of its own is a run without steps.
pub fn read_with_details(
    path: &Path,
    options: &ReadOptions<'_>,
    notes: &mut ImportNotes,
    sink: &mut dyn FnMut(Item, RunDetails) -> ControlFlow<()>,
) -> Result<FileSummary, FileError> {
    let file = file_name(path);
    let unreadable = |error| FileError::unreadable(&file, error);
    // A directory or a pipe: opening a pipe would wait for a writer.
    let metadata = path.metadata().map_err(unreadable)?;
    if !metadata.is_file() {
        return Err(FileError::NotAFile { file });
    }
    let broken = |error| FileError::broken(&file, error);
    let mut source = DiskFile::new(path, options.position).map_err(unreadable)?;
    let mut verifier = Verifier::new(metadata.len());
    match source.compression {
        Some(Compression::Zip) => {
            return zip_archive::Archive::open(path, verifier).map_err(broken)?.read(options, notes, sink);
        }
        Some(_) => verifier.verify(source.open().map_err(unreadable)?).map_err(broken)?,
        None => {}
    }
    read_source(&mut source, options, notes, sink)
}

fn read_source(
    source: &mut dyn ImportFile,
    options: &ReadOptions<'_>,
    notes: &mut ImportNotes,
    sink: &mut Sink<'_>,
) -> Result<FileSummary, FileError> {
    let file = file_name(source.path());
    let unreadable = |error| FileError::unreadable(&file, error);
    let known = options.format.or_else(|| markdown::is_named_as_note(source.path()).then_some(&markdown::FORMAT));
    let is_forced_text = known.is_some_and(|format| matches!(format.read, Read::Text(_)));
    let (container, text_format) = detect::container(source, &file, is_forced_text)?;
    let format = match known.or(text_format) {
        Some(format) => format,
        None => detect::format(container, source, &file)?,
    };
    let is_text = matches!(format.read, Read::Text(_));
    if container == Container::Text && !is_text {
        return Err(FileError::unknown(&file, "it is not JSON"));
    }
    let mut reader = Reader::new(&file, format, options, notes, sink);
    reader.trial = harbor::Trial::of(source).map_err(|error| FileError::broken(&file, error))?;
    reader.survey_scales(container, source).map_err(unreadable)?;
    reader.read(container, source.text().map_err(unreadable)?).map_err(unreadable)?;
    reader.end()
}

/// Values that one item may hold. A decoded value takes tens of bytes however short it is written, so an item within
/// [`MAX_VALUE_BYTES`] could otherwise need gigabytes; the largest real items have a few hundred thousand.
const MAX_ITEM_VALUES: usize = 2_000_000;

/// Decodes one item, with an error that a person can act on.
fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Parsed<T> {
    // Each value but the last of its list or object is followed by a comma; commas in texts count too, which is no harm.
    if bytes.iter().filter(|byte| **byte == b',').count() > MAX_ITEM_VALUES {
        return Err(ItemError::TooManyValues(MAX_ITEM_VALUES));
    }
    std::str::from_utf8(bytes)?;
    Ok(serde_json::from_slice(bytes)?)
}

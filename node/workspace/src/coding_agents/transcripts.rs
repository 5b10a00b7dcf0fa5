//! Finds a client's existing transcripts, and reads what their runs do not keep: folders and the identity of calls.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    hash::{DefaultHasher, Hash, Hasher},
    io::{self, BufRead, BufReader, Read},
    path::{Path, PathBuf},
    sync::LazyLock,
};

use folklore_formats::json::strip_bom;
use regex::Regex;
use serde::Deserialize;
use serde_json::value::RawValue;
use walkdir::WalkDir;

use super::{Agent, cursor_workspace};
use crate::project::Project;

/// A longer line is not searched for a working directory.
const MAX_LINE_BYTES: u64 = 16 * 1024 * 1024;
const BUFFER_BYTES: usize = 256 * 1024;
/// Shorter call ids may be counters, which every session starts again.
const MIN_UNIQUE_ID_BYTES: usize = 20;
const MAX_FILE_NAMES: usize = 64;

/// A client's transcripts below `dir`, in a stable order.
pub fn find_transcripts(agent: Agent, dir: &Path) -> Vec<PathBuf> {
    let files = WalkDir::new(dir).sort_by_file_name().into_iter().flatten().filter(|entry| entry.file_type().is_file());
    let is_transcript = |path: &PathBuf| match (agent, path.extension().and_then(|end| end.to_str())) {
        (Agent::Gemini, Some("json" | "jsonl")) => {
            gemini_project_dir(path).is_some_and(|project| project.starts_with(dir))
        }
        (Agent::Copilot, Some("jsonl")) => path.ends_with("events.jsonl") || path.parent() == Some(dir),
        // A subagent's transcript has no results, and its prompts would pass for the user's.
        (Agent::Cursor, Some("jsonl")) => {
            cursor_workspace::project_dir(path).is_some() && !path.parent().is_some_and(|it| it.ends_with("subagents"))
        }
        (_, extension) => extension == Some("jsonl"),
    };
    files.map(|entry| entry.into_path()).filter(is_transcript).collect()
}

/// What one quick pass over a transcript shows.
#[derive(Default)]
pub struct Survey {
    /// The folder in which the session started, if it names one.
    pub folder: Option<PathBuf>,
    /// Whether the session entered a project that has opted out.
    pub opted_out: bool,
    /// Whether no message was seen. Clients leave such files behind when a session ends before its first one.
    pub only_metadata: bool,
    /// By session id, a hash of each tool call that a copy or a resumed session keeps.
    pub calls: BTreeMap<String, Vec<u64>>,
    /// Hashes of the first files that calls name, each with its parent folder's name.
    pub file_names: BTreeSet<u64>,
    /// The session of the lines that follow.
    session: String,
    /// The session's working directories.
    pub entered: BTreeSet<PathBuf>,
}

/// Claude Code writes `cwd` on each message, Codex in the payload that opens a session or a turn, and Copilot CLI in
/// the context of its first event.
#[derive(Deserialize)]
struct Line<'a> {
    cwd: Option<PathBuf>,
    #[serde(borrow, rename = "type")]
    kind: Option<&'a RawValue>,
    #[serde(rename = "sessionId")]
    session: Option<&'a RawValue>,
    id: Option<&'a RawValue>,
    uuid: Option<&'a RawValue>,
    timestamp: Option<&'a RawValue>,
    role: Option<&'a RawValue>,
    message: Option<&'a RawValue>,
    payload: Option<&'a RawValue>,
    data: Option<&'a RawValue>,
    context: Option<&'a RawValue>,
}

fn nested(value: Option<&RawValue>) -> Option<Line<'_>> {
    serde_json::from_str(value?.get()).ok()
}

fn text(value: Option<&RawValue>) -> &str {
    value.map_or("", |value| value.get().trim_matches('"'))
}

/// A hash for use within this process.
pub fn fingerprint(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

impl Survey {
    pub fn of(file: &Path) -> io::Result<Self> {
        let (mut survey, mut bytes) = (Self { only_metadata: true, ..Self::default() }, Vec::new());
        let mut reader = open(file)?;
        while reader.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut bytes)? > 0 {
            match serde_json::from_slice(strip_bom(&bytes)) {
                Ok(line) => survey.add(line),
                Err(_) if bytes.trim_ascii().is_empty() => {}
                Err(_) => match serde_json::from_str(&String::from_utf8_lossy(strip_bom(&bytes))) {
                    Ok(line) => survey.add(line),
                    Err(_) => survey.only_metadata = false,
                },
            }
            bytes.clear();
        }
        if let Some(project) = gemini_project_dir(file).filter(|_| survey.folder.is_none()) {
            survey.add_gemini(project, open(file)?);
        }
        survey.enter(cursor_workspace::of(file));
        survey.opted_out = survey.entered.iter().any(|dir| Project::of(dir).opted_out);
        Ok(survey)
    }

    fn enter(&mut self, dir: Option<PathBuf>) {
        let Some(dir) = dir.filter(|dir| dir.has_root()) else { return };
        self.folder.get_or_insert_with(|| dir.clone());
        self.entered.insert(dir);
    }

    fn add(&mut self, mut line: Line<'_>) {
        self.enter(line.cwd.take());
        match (text(line.kind), text(line.session)) {
            (kind @ ("session_meta" | "turn_context"), _) => {
                let Some(payload) = nested(line.payload) else { return };
                if kind == "session_meta" {
                    self.session = text(payload.id).to_owned();
                }
                return self.enter(payload.cwd);
            }
            ("session.start" | "session.resume" | "session.context_changed", _) => {
                let Some(data) = nested(line.data) else { return };
                return self.enter(data.cwd.or_else(|| nested(data.context)?.cwd));
            }
            ("assistant.message", _) => self.only_metadata = false,
            (_, "") => {}
            (_, session) => session.clone_into(&mut self.session),
        }
        self.only_metadata &= line.message.or(line.role).or(line.payload).is_none();
        self.add_call(&line, text(line.message.or(line.payload)));
    }

    fn add_call(&mut self, line: &Line<'_>, message: &str) {
        static PATTERNS: LazyLock<[Regex; 2]> = LazyLock::new(|| {
            [r#""(tool_use_id|call_id)": ?"[^"]+"#, r"[0-9A-Za-z_.-]+/[0-9A-Za-z_-]+\.[a-z]{1,5}(?-u:\b)"]
                .map(|pattern| Regex::new(pattern).expect("the pattern is valid"))
        });
        let [call_id, file_name] = &*PATTERNS;
        if self.file_names.len() < MAX_FILE_NAMES && (message.contains("\"tool_use\"") || message.contains("_call\"")) {
            let names = file_name.find_iter(message).take(MAX_FILE_NAMES / 8);
            self.file_names.extend(names.map(|name| fingerprint(name.as_str())));
        }
        let Some((_, id)) = call_id.find(message).and_then(|found| found.as_str().rsplit_once('"')) else { return };
        // Codex gives the lines of a fork new timestamps.
        let origin = (id.len() < MIN_UNIQUE_ID_BYTES).then(|| (text(line.timestamp), text(line.uuid)));
        if !self.session.is_empty() && origin.is_none_or(|(timestamp, _)| !timestamp.is_empty()) {
            self.calls.entry(self.session.clone()).or_default().push(fingerprint((message, origin)));
        }
    }

    /// Adds the project's root and the directories that were added to the session.
    fn add_gemini(&mut self, project: &Path, file: impl Read) {
        // Older versions record only a hash of the root.
        self.enter(std::fs::read_to_string(project.join(".project_root")).ok().map(|root| root.trim().into()));
        self.only_metadata = true;
        for record in serde_json::Deserializer::from_reader(file).into_iter::<GeminiRecord>() {
            let Ok(mut record) = record else { return self.only_metadata = false };
            let record = record.update.take().map_or(record, |update| *update);
            self.only_metadata &= record.messages.iter().chain([&record]).all(|message| message.r#type != "gemini");
            self.entered.extend(record.directories);
        }
    }
}

fn open(path: &Path) -> io::Result<impl BufRead> {
    // Opening a pipe would wait for a writer.
    if !path.metadata()?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let mut file = BufReader::new(File::open(path)?);
    let text: Box<dyn Read> = match file.fill_buf()? {
        [0x1f, 0x8b, ..] => Box::new(flate2::bufread::MultiGzDecoder::new(file)),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => Box::new(zstd::Decoder::with_buffer(file)?),
        _ => Box::new(file),
    };
    Ok(BufReader::with_capacity(BUFFER_BYTES, text))
}

/// Gemini CLI keeps each project's sessions in `PROJECT/chats`.
fn gemini_project_dir(file: &Path) -> Option<&Path> {
    file.ancestors().find(|dir| dir.ends_with("chats"))?.parent()
}

/// A session, a message, or an update of a session.
#[derive(Default, Deserialize)]
#[serde(default)]
struct GeminiRecord {
    r#type: String,
    messages: Vec<GeminiRecord>,
    directories: Vec<PathBuf>,
    #[serde(rename = "$set")]
    update: Option<Box<GeminiRecord>>,
}

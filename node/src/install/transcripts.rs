//! Finds a client's existing transcripts and the project that each belongs to.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, BufRead, BufReader, Read},
    path::{Path, PathBuf},
};

use serde::{Deserialize, de::IgnoredAny};
use walkdir::WalkDir;

use crate::{hooks::Agent, project::Project};

/// A longer line is not searched for a working directory.
const MAX_LINE_BYTES: u64 = 16 * 1024 * 1024;

/// A client's transcripts below `dir`, in a stable order.
pub(crate) fn find_transcripts(agent: Agent, dir: &Path) -> Vec<PathBuf> {
    let files = WalkDir::new(dir).sort_by_file_name().into_iter().flatten().filter(|entry| entry.file_type().is_file());
    let is_transcript = |path: &PathBuf| match (agent, path.extension().and_then(|end| end.to_str())) {
        (Agent::Gemini, Some("json" | "jsonl")) => {
            gemini_project_dir(path).is_some_and(|project| project.starts_with(dir))
        }
        (_, extension) => extension == Some("jsonl"),
    };
    files.map(|entry| entry.into_path()).filter(is_transcript).collect()
}

/// Transcripts sorted for import.
#[derive(Default)]
pub(crate) struct Transcripts {
    /// Files by project tag. Those that name no working directory are under `None`.
    pub(crate) by_project: BTreeMap<Option<String>, Vec<PathBuf>>,
    /// How many files were left out because the session entered a project that has opted out.
    pub(crate) opted_out: u64,
    pub(crate) unreadable: Vec<(PathBuf, io::Error)>,
}

impl Transcripts {
    /// Sorts `files` by project. With `within`, only sessions that started in or below that folder are kept.
    pub(crate) fn sort(agent: Agent, files: Vec<PathBuf>, within: Option<&Path>) -> Self {
        let mut sorted = Self::default();
        for file in files {
            let dirs =
                if matches!(agent, Agent::Gemini) { gemini_directories(&file) } else { working_directories(&file) };
            let Some(dirs) = dirs.transpose() else { continue };
            match dirs {
                Err(error) => sorted.unreadable.push((file, error)),
                Ok(dirs) if within.is_some_and(|root| !dirs.first().is_some_and(|dir| is_below(dir, root))) => {}
                Ok(dirs) if dirs.iter().any(|dir| Project::of(dir).opted_out) => sorted.opted_out += 1,
                Ok(dirs) => {
                    let tag = dirs.first().map(|dir| Project::of(dir).tag());
                    sorted.by_project.entry(tag).or_default().push(file);
                }
            }
        }
        sorted
    }
}

fn is_below(dir: &Path, root: &Path) -> bool {
    let real = |path: &Path| folklore_os::dirs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    real(dir).starts_with(real(root))
}

/// Claude Code writes `cwd` on each message, and Codex in the payload that opens a session or a turn.
#[derive(Deserialize)]
struct Line {
    cwd: Option<PathBuf>,
    payload: Option<Box<Line>>,
    message: Option<IgnoredAny>,
    role: Option<IgnoredAny>,
}

impl Line {
    fn is_message(&self) -> bool {
        self.message.is_some() || self.role.is_some() || self.payload.as_deref().is_some_and(Self::is_message)
    }
}

/// The directories that a session worked in, in order. `None` for a file with only metadata, which clients leave
/// behind when a session ends before its first message.
fn working_directories(file: &Path) -> io::Result<Option<Vec<PathBuf>>> {
    let mut reader = BufReader::new(File::open(file)?);
    let (mut dirs, mut bytes) = (Vec::new(), Vec::new());
    let mut only_metadata = true;
    while reader.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut bytes)? > 0 {
        let line = serde_json::from_str::<Line>(String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}'));
        only_metadata &= line.as_ref().is_ok_and(|line| !line.is_message());
        let dir = line.ok().and_then(|line| line.cwd.or_else(|| line.payload?.cwd));
        if let Some(dir) = dir.filter(|dir| dir.is_absolute() && dirs.last() != Some(dir)) {
            dirs.push(dir);
        }
        bytes.clear();
    }
    Ok((!only_metadata).then_some(dirs))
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

/// The project's root and the directories added to a session. `None` if the model never answered in it.
fn gemini_directories(file: &Path) -> io::Result<Option<Vec<PathBuf>>> {
    let (mut added, mut has_answer) = (Vec::new(), false);
    for record in serde_json::Deserializer::from_reader(BufReader::new(File::open(file)?)).into_iter::<GeminiRecord>() {
        let mut record = record?;
        let record = record.update.take().map_or(record, |update| *update);
        has_answer |= record.messages.iter().chain([&record]).any(|message| message.r#type == "gemini");
        added.extend(record.directories);
    }
    // Older versions record only a hash of the root.
    let root = gemini_project_dir(file).and_then(|dir| std::fs::read_to_string(dir.join(".project_root")).ok());
    let root = root.map(|root| PathBuf::from(root.trim())).filter(|root| root.is_absolute());
    added.retain(|dir| root.is_some() || Project::of(dir).opted_out);
    Ok(has_answer.then(|| root.into_iter().chain(added).collect()))
}

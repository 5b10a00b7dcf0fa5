//! Finds and erases words in the files of a home that are outside its database.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use folklore_api::{ApiError, ApiResult};
use folklore_config::private_files::{self, DAEMON_LOG, HOOKS_DIR};
use folklore_event_handlers::{Conversations, RECEIPTS_DIR, TRACES_DIR};
use folklore_events::{NameHash, standby_files::STANDBY_DIR};
use folklore_ingest::{
    import_history::DIR as IMPORTS_DIR,
    questions,
    waiting::{DIR as WAITING_DIR, DISCARDED_DIR},
};
use folklore_precedents as precedents;
use folklore_run_log::{DIR, episodes, id_at, is_annotation, is_open_recorded_run};
use folklore_stats::usage;
use folklore_store::integrity;
use folklore_writer::{case_log::DIR as CASES_DIR, queue::DIR as INPUTS_DIR};
use serde_json::Value;

use super::{phrase::Phrase, queues};
use crate::{
    Services,
    grades::{EVALUATIONS_DIR, OUTBOX_DIR},
    history::Selection,
};

const SEARCHED: [&str; 5] = [HOOKS_DIR, episodes::DIR, IMPORTS_DIR, usage::FILE, DAEMON_LOG];
/// The folders whose files are deleted whole, each with the kind of its files.
const DELETED: [(&str, &str); 8] = [
    (STANDBY_DIR, "standby briefing"),
    (INPUTS_DIR, "model job"),
    (EVALUATIONS_DIR, "evaluation"),
    (OUTBOX_DIR, "waiting grade"),
    ("hooks/clients", "hook's state"),
    (WAITING_DIR, "waiting lesson"),
    (DISCARDED_DIR, "discarded rule"),
    (questions::DIR, "question"),
];

/// The paths within `home` of the files that have the phrase, except the [queues]. A file may be deleted meanwhile.
pub(super) fn holding(home: &Path, phrase: &Phrase) -> ApiResult<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in SEARCHED.iter().flat_map(|name| walkdir::WalkDir::new(home.join(name)).sort_by_file_name()) {
        let path = match entry {
            Ok(entry) if entry.file_type().is_file() => entry.into_path(),
            Err(error) if error.path().is_some_and(Path::exists) => return Err(ApiError::failed(error.to_string())),
            _ => continue,
        };
        let name = path.strip_prefix(home).unwrap_or(&path);
        // An open run is searched with its steps in the bank.
        if queues::contains(name) || id_at(name).is_some_and(is_open_recorded_run) {
            continue;
        }
        let bytes = private_files::read(&path)?.unwrap_or_default();
        if String::from_utf8_lossy(&bytes).lines().any(|line| phrase.is_in_line(line)) {
            found.push(name.to_owned());
        }
    }
    Ok(found)
}

/// The id of the conversation whose file is at `path`, if its own entries have the phrase. A tool's definition in its
/// case is no reason to erase the conversation.
pub(super) fn conversation_with<'p>(home: &Path, path: &'p Path, phrase: &Phrase) -> ApiResult<Option<&'p str>> {
    let Some(id) = id_at(path) else { return Ok(None) };
    let content = private_files::read(&home.join(path))?.unwrap_or_default();
    let mut entries = integrity::lines(&content).filter(|line| !is_annotation(line));
    // A file that was renamed meanwhile is gone from this path.
    let has_phrase = content.is_empty() || entries.any(|line| phrase.is_in_line(&String::from_utf8_lossy(line)));
    Ok(if has_phrase { Some(id) } else { None })
}

pub(super) fn kind(path: &Path) -> &'static str {
    let mut kinds =
        DELETED.into_iter().chain([(RECEIPTS_DIR, "receipts"), (TRACES_DIR, "trace"), (DIR, "case or corrections")]);
    kinds.find(|(dir, _)| path.starts_with(dir)).map_or("file", |(_, kind)| kind)
}

/// Deletes the jobs, cases, corrections, evaluations and waiting lessons that have the phrase although
/// no run led to them, and its lines in the daemon's log. Returns a warning for each other file that still has it.
pub(super) fn erase(services: &Services, phrase: &Phrase) -> ApiResult<Vec<String>> {
    let home = services.banks.home.dir();
    let mut doomed = Vec::new();
    let mut left = Vec::new();
    for path in holding(home, phrase)? {
        if let Some(id) = id_at(&path) {
            services.lesson_writer.erase_annotations_with(id, |line| phrase.is_in_line(line))?;
            if !services.lesson_writer.run_log().text(id)?.lines().any(|line| phrase.is_in_line(line)) {
                continue;
            }
        }
        if path.starts_with(CASES_DIR) {
            services.lesson_writer.erase_imported_with(&home.join(path), |line| phrase.is_in_line(line))?;
        } else if path.starts_with(precedents::log::DIR) {
            services.ingest.library().precedents.erase_words(&home.join(path), |line| phrase.is_in_line(line))?;
        } else if path == Path::new(DAEMON_LOG) {
            blank_lines_with(&home.join(path), phrase)?;
        } else if DELETED.iter().any(|(dir, _)| path.starts_with(dir)) {
            doomed.push(home.join(path));
        } else {
            left.push(format!(
                "{} still has the words, outside any stored run: repeat this later, or stop the daemon and delete it",
                path.display()
            ));
        }
    }
    services.lesson_writer.erase_files(&doomed)?;
    for path in &doomed {
        private_files::remove(path)?;
    }
    Ok(left)
}

fn blank_lines_with(path: &Path, phrase: &Phrase) -> ApiResult<()> {
    let content = private_files::read(path)?.unwrap_or_default();
    let lines = private_files::lines_at(&content).filter(|(_, line)| phrase.is_in_line(&String::from_utf8_lossy(line)));
    Ok(private_files::blank_lines(path, &Vec::from_iter(lines.map(|(range, _)| range)))?)
}

/// Deletes the evaluations that wait to grade the selected conversations. Each names a trace, and perhaps a response.
pub(super) fn erase_evaluations(home: &Path, conversations: &Conversations, selection: &Selection) -> ApiResult<()> {
    let erased = BTreeSet::from_iter(selection.conversations.keys().map(|id| NameHash::of(id).0));
    if erased.is_empty() {
        return Ok(());
    }
    let is_erased =
        |name: &str| conversations.aliases.of(&NameHash::of(name)).iter().any(|it| erased.contains(&it.target.0));
    let dir = home.join(EVALUATIONS_DIR);
    for path in private_files::list(&dir)?.into_iter().map(|name| dir.join(name)) {
        let fields: Value =
            serde_json::from_slice(&private_files::read(&path)?.unwrap_or_default()).unwrap_or_default();
        if [&fields["run"], &fields["by_response"][0]].into_iter().filter_map(Value::as_str).any(is_erased) {
            private_files::remove(&path)?;
        }
    }
    Ok(())
}

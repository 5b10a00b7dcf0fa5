//! Finds and erases words in the files of a home that are outside its database.

use std::path::{Path, PathBuf};

use super::phrase::Phrase;
use crate::{
    api::{ApiError, ApiResult},
    config::private_files::{self, DAEMON_LOG, HOOKS_DIR},
    conversations::{JOURNALS_DIR, RECEIPTS_DIR, TRACES_DIR},
    learning::{
        episodes,
        ingest::{DISCARDED_DIR, IMPORTS_DIR, WAITING_DIR},
        writer::{ATTEMPTS_DIR, CASES_DIR, CORRECTIONS_DIR, INPUTS_DIR},
    },
    memory::{Services, grades::EVALUATIONS_DIR},
    precedents,
    stats::usage,
};

const SEARCHED: [&str; 5] = [HOOKS_DIR, episodes::DIR, IMPORTS_DIR, usage::FILE, DAEMON_LOG];
/// The folders whose files are deleted whole, each with the kind of its files.
const DELETED: [(&str, &str); 6] = [
    (ATTEMPTS_DIR, "scored attempt"),
    (CORRECTIONS_DIR, "corrections"),
    (INPUTS_DIR, "model job"),
    (EVALUATIONS_DIR, "evaluation"),
    (WAITING_DIR, "waiting lesson"),
    (DISCARDED_DIR, "discarded rule"),
];

/// The paths within `home` of the files that have the phrase. A file may be deleted meanwhile.
pub(super) fn holding(home: &Path, phrase: &Phrase) -> ApiResult<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in SEARCHED.iter().flat_map(|name| walkdir::WalkDir::new(home.join(name)).sort_by_file_name()) {
        let path = match entry {
            Ok(entry) if entry.file_type().is_file() => entry.into_path(),
            Err(error) if error.path().is_some_and(Path::exists) => return Err(ApiError::failed(error.to_string())),
            _ => continue,
        };
        let bytes = private_files::read(&path)?.unwrap_or_default();
        if String::from_utf8_lossy(&bytes).lines().any(|line| phrase.is_in_line(line)) {
            found.push(path.strip_prefix(home).unwrap_or(&path).to_owned());
        }
    }
    Ok(found)
}

/// The id of the conversation whose journal is at `path`.
pub(super) fn conversation_id(path: &Path) -> Option<&str> {
    path.strip_prefix(JOURNALS_DIR).ok()?.to_str()?.split('.').next()
}

pub(super) fn kind(path: &Path) -> &'static str {
    let mut kinds = DELETED.into_iter().chain([(RECEIPTS_DIR, "receipts"), (TRACES_DIR, "trace")]);
    kinds.find(|(dir, _)| path.starts_with(dir)).map_or("file", |(_, kind)| kind)
}

/// Deletes the jobs, attempts, imported cases, corrections, evaluations and waiting lessons that have the phrase although
/// no run led to them. Returns a warning for each other file that still has it.
pub(super) fn erase(services: &Services, phrase: &Phrase) -> ApiResult<Vec<String>> {
    let home = services.banks.home.dir();
    let mut doomed = Vec::new();
    let mut left = Vec::new();
    for path in holding(home, phrase)? {
        if path.starts_with(CASES_DIR) {
            services.lesson_writer.erase_imported_with(&home.join(path), |line| phrase.is_in_line(line))?;
        } else if path.starts_with(precedents::DIR) {
            services.ingest.library().precedents.erase_words(&home.join(path), |line| phrase.is_in_line(line))?;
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

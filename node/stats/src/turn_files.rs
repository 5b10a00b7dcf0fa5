//! The model turns of finished recorded and imported runs, whose stored steps have no room for them. It holds no text.
//!
//! A run's lines are in one of 256 files, chosen by its key, so nothing is kept in memory. A full file loses the runs
//! that were written to longest ago. Like the other statistics, the files are not synced.

use std::{
    collections::{HashMap, HashSet},
    path::{Path, PathBuf},
    sync::OnceLock,
};

use folklore_config::private_files::{self as files, FileError, HOOKS_DIR};
use folklore_protocol::RunDigest;
use folklore_store::{integrity, run::digest_hex};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::{cost::Measured, run_ledger::RunKey};

const DIR: &str = "turns";
/// A file is halved whenever it grows past a multiple of this size.
const FILE_BYTES: u64 = 512 * 1024;
/// The lines that one run keeps then.
const MAX_RUN_LINES: usize = 32_768;

#[derive(Serialize, Deserialize)]
struct Line<T> {
    /// In hex: a finished run's storage key. Earlier releases also wrote the id of an open run's key.
    run: String,
    has: T,
}

#[derive(Default)]
pub struct TurnFiles {
    dir: OnceLock<PathBuf>,
    writing: Mutex<()>,
}

impl TurnFiles {
    pub(crate) fn open(&self, home: &Path) {
        self.dir.get_or_init(|| home.join(HOOKS_DIR).join(DIR));
    }

    /// What an earlier release has noted about a run while it was open, oldest first.
    pub fn earlier_reports<T: serde::de::DeserializeOwned>(&self, run: &RunKey) -> Vec<T> {
        self.read(&run.id)
    }

    pub fn set_finished(&self, run: &RunDigest, measured: &Measured) {
        if self.finished(run).as_ref() != Some(measured) {
            self.append(&digest_hex(run), measured);
        }
    }

    pub fn finished(&self, run: &RunDigest) -> Option<Measured> {
        self.read(&digest_hex(run)).pop()
    }

    fn path(&self, run: &str) -> Option<PathBuf> {
        Some(self.dir.get()?.join(format!("{}.jsonl", run.get(..2)?)))
    }

    fn read<T: serde::de::DeserializeOwned>(&self, run: &str) -> Vec<T> {
        let Some(path) = self.path(run) else { return Vec::new() };
        let content = files::read(&path).inspect_err(|error| tracing::warn!(%error, "cannot read a run's turns"));
        let content = content.ok().flatten().unwrap_or_default();
        let content = String::from_utf8_lossy(&content);
        let lines: String = content.split_inclusive('\n').filter(|line| run_of(line) == Some(run)).collect();
        integrity::decode_appended::<Line<T>>(&path, lines.as_bytes()).into_iter().map(|line| line.has).collect()
    }

    /// A run must not fail for its statistics, so an error is only logged.
    fn append(&self, run: &str, has: &impl Serialize) {
        let Some(path) = self.path(run) else { return };
        let _writing = self.writing.lock();
        if let Err(error) = append(&path, &[Line { run: run.to_owned(), has }]) {
            tracing::warn!(%error, "cannot save a run's turns");
        }
    }
}

fn append(path: &Path, lines: &[impl Serialize]) -> Result<(), FileError> {
    let Some(before) = files::at(path, || files::optional(std::fs::metadata(path)))? else {
        return write(path, &files::at(path, || files::json_lines(lines))?);
    };
    let after = files::at(path, || files::append_lines(path, lines)?.metadata())?;
    if after.len() / FILE_BYTES > before.len() / FILE_BYTES {
        let content = files::read(path)?.unwrap_or_default();
        write(path, latest_runs(&String::from_utf8_lossy(&content)).as_bytes())?;
    }
    Ok(())
}

fn write(path: &Path, content: &[u8]) -> Result<(), FileError> {
    files::at(path, || files::stage(path, content)?.commit_unsynced().map(drop))
}

/// Finds a line's key without decoding the line.
fn run_of(line: &str) -> Option<&str> {
    Some(line.strip_prefix(r#"{"run":""#)?.split_once('"')?.0)
}

/// The lines of the latest runs, which fill half a file. A run stays whole.
fn latest_runs(content: &str) -> String {
    let lines: Vec<(&str, &str)> = content.lines().filter_map(|line| Some((run_of(line)?, line))).collect();
    let mut sizes: HashMap<&str, (usize, u64)> = HashMap::new();
    for (run, line) in &lines {
        let (count, bytes) = sizes.entry(run).or_default();
        *count += 1;
        *bytes += line.len() as u64;
    }
    let mut kept = HashSet::new();
    let mut kept_bytes = 0;
    for (run, _) in lines.iter().rev() {
        let Some((count, bytes)) = sizes.remove(run) else { continue };
        if kept_bytes < FILE_BYTES / 2 && count <= MAX_RUN_LINES {
            kept.insert(*run);
            kept_bytes += bytes;
        }
    }
    lines.iter().filter(|(run, _)| kept.contains(run)).flat_map(|(_, line)| [*line, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remains_of_an_interrupted_write_are_not_reported_as_damage() {
        let home = tempfile::tempdir().unwrap();
        std::fs::write(home.path().join("identity.key"), "").unwrap();
        let turns = TurnFiles::default();
        turns.open(home.path());
        let report = |id: u64| (id, "some text of the size of a line of turns".to_owned());
        turns.append("abcdef", &report(1));
        let path = turns.path("ab").unwrap();
        let line = std::fs::read(&path).unwrap();
        std::fs::write(&path, [&line[..], &line[..line.len() / 2]].concat()).unwrap();
        turns.append("abcdef", &report(2));
        assert_eq!(turns.read::<(u64, String)>("abcdef"), [report(1), report(2)]);
        assert_eq!(integrity::notes::list(home.path()), []);
    }

    #[test]
    fn a_full_file_loses_its_oldest_runs_and_keeps_an_active_one_whole() {
        let home = tempfile::tempdir().unwrap();
        let turns = TurnFiles::default();
        turns.open(home.path());
        let report = |id: u64| (id, "some text of the size of a line of turns".to_owned());
        for n in 0..10_000 {
            turns.append(&format!("ab{n:014x}"), &report(n));
            if n % 100 == 0 {
                turns.append("abcdef", &report(n));
            }
        }
        assert!(std::fs::metadata(turns.path("ab").unwrap()).unwrap().len() < FILE_BYTES);
        assert_eq!(turns.read::<(u64, String)>("abcdef").len(), 100);
        assert_eq!(turns.read::<(u64, String)>(&format!("ab{:014x}", 0)), []);
        assert_eq!(turns.read::<(u64, String)>(&format!("ab{:014x}", 9_999)), [report(9_999)]);
    }
}

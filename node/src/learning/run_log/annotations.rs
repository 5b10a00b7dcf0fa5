//! Reads, replaces and erases a run's cases and corrections, without parsing its steps.
//!
//! A new version is durable before the old one is erased. After a crash between the two, the later one counts.

use std::path::Path;

use folklore_store::run_log::Line;

use super::{RunLog, case::KeptCase, corrections::RunCorrections, is_conversation, session::LogEntry};
use crate::{
    api::ApiResult,
    config::private_files::{self as files, FileError},
    integrity,
    learning::source_id::SourceId,
};

/// Whether a complete line has a case or corrections.
pub(crate) fn is_annotation(line: &[u8]) -> bool {
    (line.starts_with(br#"{"case":"#) || line.starts_with(br#"{"corrections":"#)) && line.ends_with(b"\n")
}

/// Oldest first. A damaged one has no entry.
fn annotations(path: &Path, content: &[u8]) -> Vec<(Line, Option<LogEntry>)> {
    let lines = files::lines_at(content).filter(|(_, text)| is_annotation(text));
    lines.map(|(line, text)| (line, integrity::decode_line(path, text))).collect()
}

impl RunLog {
    /// The latest version of each case in a run's file.
    pub fn cases(&self, id: &str) -> Result<Vec<KeptCase>, FileError> {
        let mut cases: Vec<KeptCase> = Vec::new();
        for entry in self.annotations(id)? {
            if let LogEntry::Case(case) = entry {
                cases.retain(|earlier| earlier.source_id() != case.source_id());
                cases.push(*case);
            }
        }
        Ok(cases)
    }

    pub fn corrections(&self, id: &str) -> Result<Option<RunCorrections>, FileError> {
        let corrections = |entry| if let LogEntry::Corrections(all) = entry { Some(all) } else { None };
        Ok(self.annotations(id)?.into_iter().rev().find_map(corrections))
    }

    fn annotations(&self, id: &str) -> Result<Vec<LogEntry>, FileError> {
        let (path, content) = self.log.content(id)?;
        Ok(annotations(&path, &content).into_iter().filter_map(|(_, entry)| entry).collect())
    }

    /// Durably adds a case, or a further version of one. Fails for a conversation that has been deleted.
    pub fn add_case(&self, id: &str, case: KeptCase) -> ApiResult<()> {
        self.annotate(id, LogEntry::Case(Box::new(case)))
    }

    /// Durably erases all but the latest `kept` versions of a source's case.
    pub fn erase_case(&self, id: &str, source: SourceId, kept: usize) -> Result<(), FileError> {
        self.erase_versions(id, kept, |entry| matches!(entry, LogEntry::Case(case) if case.source_id() == source))
    }

    /// Durably replaces a run's corrections. Fails for a conversation that has been deleted.
    pub fn set_corrections(&self, id: &str, corrections: RunCorrections) -> ApiResult<()> {
        let kept = usize::from(!corrections.is_empty());
        if kept > 0 {
            self.annotate(id, LogEntry::Corrections(corrections))?;
        }
        Ok(self.erase_versions(id, kept, |entry| matches!(entry, LogEntry::Corrections(_)))?)
    }

    /// Durably erases the annotations for which `has_words` holds.
    pub fn erase_annotations_with(&self, id: &str, has_words: impl Fn(&str) -> bool) -> Result<(), FileError> {
        self.log.erase(id, |_, content| {
            let is_unwanted = |text: &[u8]| is_annotation(text) && has_words(&String::from_utf8_lossy(text));
            files::lines_at(content).filter(|(_, text)| is_unwanted(text)).map(|(line, _)| line).collect()
        })
    }

    fn annotate(&self, id: &str, entry: LogEntry) -> ApiResult<()> {
        self.with(id, |file| {
            if is_conversation(id) {
                return Ok(file.annotate(entry)?);
            }
            // The file of any other run has only annotations, and its corrections expire by its time.
            file.set_ended(true)?;
            match entry {
                _ if !file.exists() => file.create(entry)?,
                LogEntry::Corrections(_) => file.append_without_reopening(vec![entry])?,
                _ => file.annotate(entry)?,
            }
            Ok(())
        })?;
        Ok(self.sync(id)?)
    }

    /// A damaged annotation may be any, and is of no use, so it goes too.
    fn erase_versions(&self, id: &str, kept: usize, is_version: impl Fn(&LogEntry) -> bool) -> Result<(), FileError> {
        self.log.erase(id, |path, content| {
            let mut versions = annotations(path, content);
            versions.retain(|(_, entry)| entry.as_ref().is_none_or(&is_version));
            versions.truncate(versions.len().saturating_sub(kept));
            versions.into_iter().map(|(line, _)| line).collect()
        })
    }
}

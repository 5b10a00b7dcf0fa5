//! Reads, replaces and erases a run's cases and feedback, without parsing its steps.
//!
//! A new version is durable before the old one is erased. After a crash between the two, the later one counts.

use std::{fs, path::Path, sync::atomic::Ordering, time::UNIX_EPOCH};

use folklore_api::{ApiResult, TimeMs};
use folklore_config::private_files::{self as files, FileError};
use folklore_ingest::SourceId;
use folklore_store::{integrity, run_log::Line};

use super::{
    RunLog, case::KeptCase, corrections::RunCorrections, feedback::RunFeedback, is_conversation, is_open_recorded_run,
    session::LogEntry,
};

/// Whether a complete line has a case or feedback.
pub fn is_annotation(line: &[u8]) -> bool {
    (line.starts_with(br#"{"case":"#) || is_feedback(line)) && line.ends_with(b"\n")
}

fn is_feedback(line: &[u8]) -> bool {
    [r#"{"feedback":"#, r#"{"rejection":"#, r#"{"corrections":"#].iter().any(|start| line.starts_with(start.as_bytes()))
}

/// The time of a file's last change.
fn changed_at(path: &Path) -> TimeMs {
    let modified = fs::metadata(path).and_then(|file| file.modified()).unwrap_or(UNIX_EPOCH);
    TimeMs(modified.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64)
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

    /// Empty if the run has no file.
    pub fn feedback(&self, id: &str) -> Result<RunFeedback, FileError> {
        let (path, content) = self.log.content(id)?;
        let lines = integrity::lines(&content).filter(|line| is_feedback(line) && line.ends_with(b"\n"));
        let mut feedback = RunFeedback::default();
        let mut rejections = Vec::new();
        for entry in lines.filter_map(|line| integrity::decode_line::<LogEntry>(&path, line)) {
            match entry {
                LogEntry::Feedback(later) => feedback = later,
                LogEntry::Corrections(corrections) => feedback.set_corrections(corrections, changed_at(&path)),
                LogEntry::Rejection(rejection) => rejections.push(rejection),
                _ => {}
            }
        }
        for rejection in rejections {
            feedback.add_reported(rejection);
        }
        Ok(feedback)
    }

    /// Durably changes a run's feedback, and returns it. Fails to add any to a conversation that has been deleted.
    ///
    /// `change` may be called twice, because most calls change nothing and need not wait for another run's sync.
    pub fn change_feedback(&self, id: &str, change: impl Fn(&mut RunFeedback)) -> ApiResult<RunFeedback> {
        let before = self.feedback(id)?;
        let mut feedback = before.clone();
        change(&mut feedback);
        if feedback == before { Ok(feedback) } else { self.rewrite_feedback(id, change) }
    }

    fn rewrite_feedback(&self, id: &str, change: impl FnOnce(&mut RunFeedback)) -> ApiResult<RunFeedback> {
        let _changing = self.changing_feedback.lock();
        let before = self.feedback(id)?;
        let mut feedback = before.clone();
        change(&mut feedback);
        let kept = usize::from(!feedback.is_empty());
        if kept > 0 {
            self.annotate(id, LogEntry::Feedback(feedback.clone()))?;
        }
        let is_version = |entry: &LogEntry| matches!(entry, LogEntry::Feedback(_) | LogEntry::Corrections(_));
        // A rejection that has come meanwhile stays.
        let is_taken_in = |entry: &LogEntry| matches!(entry, LogEntry::Rejection(it) if before.has(it));
        let erased = self.erase_versions(id, kept, is_version).and_then(|()| self.erase_versions(id, 0, is_taken_in));
        self.note_changed_feedback();
        erased?;
        Ok(feedback)
    }

    /// Durably erases all feedback on a run.
    pub fn erase_feedback(&self, id: &str) -> ApiResult<()> {
        let _changing = self.changing_feedback.lock();
        let erased = self.erase_versions(id, 0, |entry| !matches!(entry, LogEntry::Case(_)));
        self.note_changed_feedback();
        Ok(erased?)
    }

    pub(crate) fn note_changed_feedback(&self) {
        self.feedback_changes.fetch_add(1, Ordering::Release);
    }

    /// Grows whenever any run's feedback has changed, so that a search knows when its results are outdated.
    pub fn feedback_changes(&self) -> u64 {
        self.feedback_changes.load(Ordering::Acquire)
    }

    pub fn corrections(&self, id: &str) -> Result<Option<RunCorrections>, FileError> {
        Ok(self.feedback(id)?.corrections())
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
        self.rewrite_feedback(id, |feedback| feedback.set_corrections(corrections, TimeMs::now())).map(drop)
    }

    /// Durably erases the annotations for which `has_words` holds.
    pub fn erase_annotations_with(&self, id: &str, has_words: impl Fn(&str) -> bool) -> Result<(), FileError> {
        let erased = self.log.erase(id, |_, content| {
            let is_unwanted = |text: &[u8]| is_annotation(text) && has_words(&String::from_utf8_lossy(text));
            files::lines_at(content).filter(|(_, text)| is_unwanted(text)).map(|(line, _)| line).collect()
        });
        self.note_changed_feedback();
        erased
    }

    fn annotate(&self, id: &str, entry: LogEntry) -> ApiResult<()> {
        self.with(id, |file| {
            if is_conversation(id) || is_open_recorded_run(id) {
                return Ok(file.annotate(entry)?);
            }
            // The file of any other run has only annotations, and its feedback expires by its time.
            file.set_ended(true)?;
            match entry {
                _ if !file.exists() => file.create(entry)?,
                LogEntry::Feedback(_) => file.append_without_reopening(vec![entry])?,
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

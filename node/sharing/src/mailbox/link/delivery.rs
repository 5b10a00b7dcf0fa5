//! Gets lessons out of a short-lived node: by a push, or else as files in its working tree.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, mpsc},
    thread,
    time::Duration,
};

use folklore_api::{ApiError, ApiResult};
use folklore_pacing::timing;
use folklore_protocol::{LessonId, Record};
use folklore_store::storage::bank::BankInfo;

use super::MailboxLink;
use crate::mailbox::{
    error::MailboxError,
    lesson_files::{WorkingTree, checkouts},
};

/// How long a new lesson waits for its push. A firewall may drop packets without an answer.
const PUSH_WAIT: Duration = Duration::from_secs(5);
/// A sync that takes longer may not end before the hook of a stopping agent does.
const STUCK_AFTER: Duration = Duration::from_secs(2);

impl MailboxLink {
    /// Pushes a new lesson, or else returns the file that it was written to. Fails if neither is possible.
    pub fn deliver(self: &Arc<Self>, lesson: &LessonId) -> ApiResult<Option<PathBuf>> {
        let Some(bank) = &self.bank() else { return Ok(None) };
        if !self.is_waiting(bank, lesson)? {
            return Ok(None);
        }
        self.sync_within(timing::wait(PUSH_WAIT));
        if !self.is_waiting(bank, lesson)? {
            return Ok(None);
        }
        match self.write_lesson_files() {
            Ok(mut files) => Ok(files.remove(lesson)),
            Err(obstacle) => {
                let late = || format!("the push has not finished. {}", without_files(&obstacle));
                Err(ApiError::failed(format!(
                    "the lesson is stored only on this machine, and is lost with it unless 'folklore team sync' \
                     succeeds: {}",
                    self.report().problem.unwrap_or_else(late)
                )))
            }
        }
    }

    /// Pushes the withdrawals and replacements that are waiting, or else puts them into the files.
    pub fn deliver_changes(self: &Arc<Self>) -> ApiResult<()> {
        let Some(bank) = &self.bank() else { return Ok(()) };
        if !self.records_for_files(bank)?.is_empty() {
            self.sync_within(timing::wait(PUSH_WAIT));
        }
        self.update_files()
    }

    /// Fails only if a checkout has files, which may then be outdated. A sync reports what cannot be delivered.
    pub fn update_files(&self) -> ApiResult<()> {
        match self.write_lesson_files() {
            Err(obstacle) if !self.checkouts_with_files().is_empty() => Err(outdated_files(&obstacle)),
            _ => Ok(()),
        }
    }

    /// Deletes this node's files that have the text of `erased` lessons. Returns a warning for each that git has.
    pub fn erase_files(&self, erased: &[LessonId]) -> ApiResult<Vec<String>> {
        let Some(bank) = self.bank() else { return Ok(Vec::new()) };
        let _writing = self.writing_files.lock();
        let mut warnings = Vec::new();
        for root in self.checkouts_with_files() {
            let tree = WorkingTree::at(root, self.publisher(&bank));
            warnings.extend(tree.erase(erased).map_err(|obstacle| outdated_files(&obstacle))?);
        }
        Ok(warnings)
    }

    fn checkouts_with_files(&self) -> Vec<PathBuf> {
        let mut roots = checkouts(&self.settings, &self.context.history);
        roots.retain(|root| WorkingTree::has_files(root));
        roots
    }

    /// Makes the lesson files match what is undelivered, and returns them by lesson. Needs no network.
    fn write_lesson_files(&self) -> ApiResult<BTreeMap<LessonId, PathBuf>> {
        let Some(bank) = self.bank() else { return Ok(BTreeMap::new()) };
        let _writing = self.writing_files.lock();
        let waiting = self.records_for_files(&bank)?;
        let mut roots = checkouts(&self.settings, &self.context.history);
        if waiting.is_empty() {
            roots.retain(|root| WorkingTree::has_files(root));
            if roots.is_empty() {
                return Ok(BTreeMap::new());
            }
        }
        WorkingTree::find(roots, &self.git()?, self.publisher(&bank))?.update(&waiting)
    }

    /// Writes the files ahead of a sync that is likely to fail, which can take a minute that the node does not have.
    pub(super) fn write_files_if_stuck(&self) {
        let has_failed = self.report.lock().problem.is_some();
        let is_stuck = has_failed || self.contents.try_lock_for(timing::wait(STUCK_AFTER)).is_none();
        if is_stuck && let Err(error) = self.write_lesson_files() {
            tracing::debug!(%error, "cannot write lesson files");
        }
    }

    /// Writes the lessons that a failed sync has left, and adds to its `error` what became of them.
    pub(super) fn fall_back_to_files(&self, error: MailboxError) -> MailboxError {
        let files = match self.write_lesson_files() {
            Ok(files) => files,
            Err(obstacle) => return MailboxError::WithoutFiles(Box::new(error), without_files(&obstacle)),
        };
        match files.values().find_map(|file| file.parent()) {
            Some(folder) => MailboxError::InFiles { failure: error.cause_and_remedy(), folder: folder.to_owned() },
            None => error,
        }
    }

    /// Deletes the files that a push has made needless.
    pub(super) fn remove_delivered_files(&self) {
        let Some(bank) = self.bank() else { return };
        // A lesson that was taught since the push has its own push coming.
        if self.records_for_files(&bank).is_ok_and(|waiting| waiting.is_empty())
            && let Err(error) = self.write_lesson_files()
        {
            tracing::debug!(%error, "cannot delete the files of delivered lessons");
        }
    }

    fn records_for_files(&self, bank: &BankInfo) -> ApiResult<Vec<Record>> {
        let mut waiting = self.publisher(bank).waiting(&self.report().delivered.unwrap_or_default())?;
        waiting.retain(WorkingTree::takes);
        Ok(waiting)
    }

    fn is_waiting(&self, bank: &BankInfo, lesson: &LessonId) -> ApiResult<bool> {
        let waiting = self.records_for_files(bank)?;
        Ok(waiting.iter().map(Record::claim).any(|claim| claim.body().or(claim.successor()) == Some(*lesson)))
    }

    /// The sync goes on after `limit`.
    fn sync_within(self: &Arc<Self>, limit: Duration) {
        let (finished, wait) = mpsc::channel::<()>();
        let link = self.clone();
        let sync = move || {
            link.sync();
            drop(finished);
        };
        match thread::Builder::new().spawn(sync) {
            Ok(_) => {
                let _ = wait.recv_timeout(limit);
            }
            Err(error) => tracing::warn!(%error, "cannot start a sync"),
        }
    }
}

fn outdated_files(obstacle: &ApiError) -> ApiError {
    ApiError::failed(format!(
        "the lesson files may still have the old text, so check them before you commit. The change is stored, and \
         they could not be updated: {obstacle}"
    ))
}

fn without_files(obstacle: &ApiError) -> String {
    format!("Lessons cannot travel with the code either: {obstacle}")
}

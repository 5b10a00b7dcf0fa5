//! Keeps the runs with feedback for which the job queue has no room, one private file for each, and queues them later.

use std::{cmp::Reverse, fs, path::PathBuf};

use folklore_api::ApiResult;
use folklore_config::private_files as files;
use folklore_model_jobs::InductionPlan;
use folklore_store::{integrity, storage::jobs::Settings};

use super::Queue;
use crate::{case::CapturedRun, input::JobInput, lesson_writer::short_hash};

/// The directory in a home.
const DIR: &str = "episodes/digests/overflow";
const MAX_FILES: usize = 65_536;
/// Each takes several syncs, and one sweep must not hold up the others for long.
const MAX_QUEUED_AT_ONCE: usize = 256;

impl Queue {
    /// Durably keeps the input `id` in place of its run's earlier one. Returns false if too many are kept.
    pub(super) fn put_overflow(&self, conversation: &CapturedRun, id: &str) -> ApiResult<bool> {
        let path = self.overflow_path(conversation);
        if !path.exists() && self.overflow_names()?.len() >= MAX_FILES {
            return Ok(false);
        }
        files::replace_json(&path, &(id, &conversation.input))?;
        Ok(true)
    }

    pub(crate) fn remove_overflow(&self, conversation: &CapturedRun) -> ApiResult<()> {
        files::remove(&self.overflow_path(conversation))?;
        Ok(())
    }

    /// `conversation` is the name under which it is erased.
    pub(super) fn erase_overflow(&self, conversation: &str) -> ApiResult<()> {
        let prefix = short_hash(conversation);
        let _updating = self.updating.lock();
        for name in self.overflow_names()?.iter().filter(|name| name.starts_with(&prefix)) {
            files::remove(&self.home.join(DIR).join(name))?;
        }
        Ok(())
    }

    /// The runs with feedback that wait for room in the queue.
    pub fn overflow_count(&self) -> u64 {
        self.overflow_names().map_or(0, |names| names.len() as u64)
    }

    /// Queues the oldest of those runs, as far as there is room.
    pub(crate) fn queue_overflow(&self, plan: &InductionPlan) -> ApiResult<()> {
        let mut paths: Vec<_> = self.overflow_names()?.iter().map(|name| self.home.join(DIR).join(name)).collect();
        paths.sort_by_cached_key(|path| Reverse(fs::metadata(path).ok().map(|file| files::age(&file))));
        for path in paths.iter().take(MAX_QUEUED_AT_ONCE) {
            let _updating = self.updating.lock();
            let Some(bytes) = files::read(path)? else { continue };
            match integrity::decode::<(String, JobInput)>(path, &bytes) {
                Ok((id, input)) if self.ingest.library().bank_info(&input.source.bank).is_some() => {
                    let job = self.save_input(plan, id, &input)?;
                    if self.queue_run_jobs(input.source.bank, vec![job], Settings::new())? == 0 {
                        return Ok(());
                    }
                }
                Ok(_) => tracing::warn!("dropping a correction for a bank that this node has left"),
                Err(error) => tracing::warn!(path = %path.display(), %error, "dropping a damaged correction"),
            }
            files::remove(path)?;
        }
        Ok(())
    }

    fn overflow_names(&self) -> ApiResult<Vec<String>> {
        let mut names = files::list(&self.home.join(DIR))?;
        names.retain(|name| name.ends_with(".json"));
        Ok(names)
    }

    fn overflow_path(&self, CapturedRun { identity, input, .. }: &CapturedRun) -> PathBuf {
        let run = short_hash(&format!("{} {identity}", input.source.bank));
        self.home.join(DIR).join(format!("{}-{run}.json", short_hash(&input.source.conversation)))
    }
}

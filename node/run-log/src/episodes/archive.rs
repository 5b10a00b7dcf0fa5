//! Episodes on disk: one private file each. Like conversations, they are outside the store, where no peer can reach.

use std::{fs, path::PathBuf, time::Duration};

use folklore_config::private_files::{self as files, FileError};
use folklore_pacing::timing;
use folklore_store::integrity;

use super::record::{Episode, HALF_ID_CHARS, half_id};

const MAX_EPISODES: usize = 2_000;
const MAX_AGE: Duration = Duration::from_secs(30 * 24 * 3600);

pub(super) struct Archive(pub PathBuf);

impl Archive {
    pub fn put(&self, episode: &Episode) -> Result<(), FileError> {
        let path = self.path(&episode.id);
        files::replace_json(&path, episode)
    }

    /// Returns the file, which the caller syncs.
    pub fn put_unsynced(&self, episode: &Episode) -> Result<PathBuf, FileError> {
        let path = self.path(&episode.id);
        files::at(&path, || files::stage(&path, &integrity::encode(episode)?)?.commit_unsynced()).map(|_| path)
    }

    /// `None` for an unknown, malformed or damaged one.
    pub fn get(&self, id: &str) -> Result<Option<Episode>, FileError> {
        if id.len() != 2 * HALF_ID_CHARS || !id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Ok(None);
        }
        let path = self.path(id);
        let bytes = files::read(&path)?;
        Ok(bytes.and_then(|bytes| integrity::decode(&path, &bytes).ok()))
    }

    pub fn ids(&self) -> Result<Vec<String>, FileError> {
        Ok(files::list(&self.0)?.iter().filter_map(|name| name.strip_suffix(".json")).map(str::to_owned).collect())
    }

    /// The ids of a conversation's episodes. Rarely, another conversation's are among them.
    pub fn ids_of(&self, conversation: &str) -> Result<Vec<String>, FileError> {
        let prefix = half_id(conversation);
        Ok(self.ids()?.into_iter().filter(|id| id.starts_with(&prefix)).collect())
    }

    pub fn remove_conversation(&self, conversation: &str) -> Result<(), FileError> {
        for id in &self.ids_of(conversation)? {
            if self.get(id)?.is_none_or(|episode| episode.conversation == conversation) {
                files::remove(&self.path(id))?;
            }
        }
        Ok(())
    }

    /// Deletes the episodes beyond the limits of age and number.
    pub fn sweep(&self) -> Result<(), FileError> {
        let aged = |id: String| Some((files::age(&fs::metadata(self.path(&id)).ok()?), id));
        let mut all: Vec<_> = self.ids()?.into_iter().filter_map(aged).collect();
        all.sort_unstable();
        for (rank, (age, id)) in all.iter().enumerate() {
            if rank >= timing::size(MAX_EPISODES) || *age > MAX_AGE {
                files::remove(&self.path(id))?;
            }
        }
        Ok(())
    }

    fn path(&self, id: &str) -> PathBuf {
        self.0.join(format!("{id}.json"))
    }
}

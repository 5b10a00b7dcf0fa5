//! [`RunLog`], which reads, writes and deletes the files of runs, and the ids that name those files.

use std::{
    path::Path,
    sync::{Arc, atomic::AtomicU64},
    time::SystemTime,
};

use folklore_api::ApiResult;
use folklore_config::private_files::FileError;
use folklore_events::{NameHash, Origin, project_key};
use folklore_model_jobs::Transcript;
use folklore_pacing::timing;
use folklore_store::{integrity, run_log::FileInfo};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::{
    annotations::is_annotation,
    case::LogPosition,
    names::{ConversationHead, NameIndex},
    session::Session,
    state::LoggedRun,
};

/// The directory in a home.
pub const DIR: &str = "hooks/runs";
/// A conversation that has grown by this much is replaced by a snapshot, which holds only the recent steps.
const COMPACT_AFTER_BYTES: usize = 16 * 1024 * 1024;
const OPEN_RECORDED_RUN_SUFFIX: &str = "-live";

/// One run and its file.
pub type RunFile = folklore_store::run_log::RunFile<LoggedRun>;

/// A conversation's id is one hash. That of another run's file has the hashes of its name and of its identity.
pub fn is_conversation(id: &str) -> bool {
    !id.contains('-')
}

/// The id of the file that the recorded run with this key has while it is open.
pub fn open_recorded_run_id(key: &str) -> String {
    format!("{key}{OPEN_RECORDED_RUN_SUFFIX}")
}

pub fn is_open_recorded_run(id: &str) -> bool {
    id.ends_with(OPEN_RECORDED_RUN_SUFFIX)
}

/// The id of the run whose file is at `path` within a home.
pub fn id_at(path: &Path) -> Option<&str> {
    path.strip_prefix(DIR).ok()?.to_str()?.split('.').next()
}

/// The run log of a home.
pub struct RunLog {
    pub(crate) log: folklore_store::run_log::RunLog<LoggedRun>,
    /// The conversations that were created since the start, and after the first search all others.
    names: Mutex<NameIndex>,
    are_all_named: Mutex<bool>,
    /// Held from reading a run's feedback to writing its next version.
    pub(crate) changing_feedback: Mutex<()>,
    pub(crate) feedback_changes: AtomicU64,
}

impl RunLog {
    pub fn new(home: &Path) -> Self {
        Self {
            log: folklore_store::run_log::RunLog::new(home.join(DIR)),
            names: Mutex::default(),
            are_all_named: Mutex::new(false),
            changing_feedback: Mutex::new(()),
            feedback_changes: AtomicU64::new(0),
        }
    }

    /// Runs `work` with exclusive access to a run's file, which may not exist yet.
    pub fn with<T>(&self, id: &str, work: impl FnOnce(&mut RunFile) -> ApiResult<T>) -> ApiResult<T> {
        let _span = tracing::info_span!("conversation", id).entered();
        self.log.with(id, |file| {
            let existed = file.exists();
            let result = work(file);
            let Session { origin, began_ms, .. } = file.session();
            match (existed, file.exists()) {
                _ if !is_conversation(id) => {}
                (false, true) => {
                    self.names.lock().insert(ConversationHead { origin: origin.clone(), began_ms: *began_ms });
                }
                (true, false) => self.names.lock().remove(origin),
                _ => {}
            }
            result
        })
    }

    /// Reads a conversation. `None` if it has no file.
    pub fn read<T>(&self, id: &str, read: impl FnOnce(&Session) -> T) -> ApiResult<Option<T>> {
        self.with(id, |file| Ok(file.exists().then(|| read(file.session()))))
    }

    /// Runs `work` under the lock for learning from a conversation, ending it or deleting it. Recording goes on.
    pub fn learning<T>(&self, id: &str, work: impl FnOnce() -> T) -> T {
        self.log.exclusively(id, work)
    }

    /// Makes all that was written to a run's file durable.
    pub fn sync(&self, id: &str) -> Result<(), FileError> {
        self.log.sync(id)
    }

    /// Durably deletes a run's file.
    pub fn delete(&self, id: &str) -> ApiResult<()> {
        self.with(id, |file| Ok(file.delete()?))?;
        Ok(self.log.sync_deletions()?)
    }

    pub fn is_compaction_due(&self, id: &str) -> bool {
        self.log.growth(id) > timing::size(COMPACT_AFTER_BYTES) as u64
    }

    /// Replaces a conversation's entries by a snapshot. No case may refer to its steps.
    pub fn compact(&self, id: &str) -> Result<(), FileError> {
        #[derive(Serialize)]
        struct FirstLine<'a> {
            snapshot: &'a Session,
        }
        self.log.compact(id, |run, content| {
            let mut lines = integrity::encode(&FirstLine { snapshot: run.session() })?;
            lines.extend(integrity::lines(content).filter(|line| is_annotation(line)).flatten());
            Ok(lines)
        })
    }

    /// Whether the id of any run starts with `prefix`.
    pub fn has_prefix(&self, prefix: &str) -> Result<bool, FileError> {
        self.log.has_prefix(prefix)
    }

    /// The wanted ids, each with the time of its run's latest activity, the latest first. It reads no file.
    pub fn latest_first(&self, is_wanted: impl Fn(&str) -> bool) -> Result<Vec<(String, SystemTime)>, FileError> {
        self.log.latest_first(is_wanted)
    }

    /// The id of each conversation, and whether it has ended. It reads only the directory.
    pub fn states(&self) -> Result<Vec<(String, bool)>, FileError> {
        let mut states = self.log.states()?;
        states.retain(|(id, _)| is_conversation(id));
        Ok(states)
    }

    /// `None` if the conversation has been deleted, ended or reopened since it was listed.
    pub fn size(&self, id: &str, has_ended: bool) -> Option<u64> {
        self.log.file(id, has_ended).map(|file| file.bytes)
    }

    /// The files of all conversations.
    pub fn files(&self) -> Result<Vec<FileInfo>, FileError> {
        self.log.files(|id, _| is_conversation(id))
    }

    pub fn open_files(&self) -> Result<Vec<FileInfo>, FileError> {
        self.log.files(|id, has_ended| is_conversation(id) && !has_ended)
    }

    /// The unparsed lines of a run's file. Empty if there is none.
    pub fn text(&self, id: &str) -> Result<String, FileError> {
        let (_, content) = self.log.content(id)?;
        Ok(String::from_utf8_lossy(&content).into_owned())
    }

    /// Whether a conversation is a visit or has made one. Always false for one that is confined to its bank.
    pub fn has_left_its_project(&self, origin: &Origin) -> ApiResult<bool> {
        if origin.confined {
            return Ok(false);
        }
        let start = project_key(&origin.projects()) + &origin.session_key();
        Ok(origin.visit.is_some() || self.has_prefix(&start)?)
    }

    /// The conversations that have this name.
    pub fn named(&self, name: &NameHash) -> Result<Vec<Arc<ConversationHead>>, FileError> {
        self.index_names()?;
        Ok(self.names.lock().get(name))
    }

    /// `None` for any other run than a conversation, and for one whose first entry is damaged.
    pub fn head(&self, id: &str) -> Result<Option<Arc<ConversationHead>>, FileError> {
        Ok(self.named(&NameHash::of(id))?.into_iter().find(|head| head.origin.run_id() == id))
    }

    /// False also for a conversation that cannot be read.
    pub fn is_outside_production(&self, id: &str) -> bool {
        self.head(id).is_ok_and(|head| head.is_some_and(|head| head.origin.environment().is_some()))
    }

    /// The first call reads the first line of every conversation.
    fn index_names(&self) -> Result<(), FileError> {
        #[derive(Deserialize)]
        struct FirstLine {
            snapshot: ConversationHead,
        }
        let mut are_all_named = self.are_all_named.lock();
        if !*are_all_named {
            for (id, _) in self.latest_first(is_conversation)? {
                self.log.with_first_line(&id, |path, line| {
                    if let Some(FirstLine { snapshot }) = integrity::decode_line(path, line) {
                        self.names.lock().insert(snapshot);
                    }
                })?;
            }
            *are_all_named = true;
        }
        Ok(())
    }

    /// A conversation's transcript as it was at `position`. `None` if the log no longer has those entries.
    pub fn transcript_at(&self, id: &str, position: &LogPosition) -> Result<Option<Transcript>, FileError> {
        let (path, content) = self.log.content(id)?;
        let mut session = Session::default();
        for line in integrity::lines(&content).filter(|line| line.ends_with(b"\n") && !is_annotation(line)) {
            let Some(entry) = integrity::decode_line(&path, line) else { continue };
            session.apply(entry);
            if session.entries >= position.entries {
                break;
            }
        }
        let is_there = session.began_ms == position.began_ms && session.entries <= position.entries;
        Ok(is_there.then(|| session.transcript(&position.last_words)))
    }
}

//! OpenTelemetry traces that wait for the rest of their spans, one file each.
//!
//! A file holds what its trace has said so far, redacted. It is replaced whole, so a crash leaves the old or the new one.

use std::{
    collections::{HashMap, VecDeque},
    fs,
    path::PathBuf,
    time::{Duration, Instant},
};

use folklore_config::private_files::{self as files, FileError};
use folklore_events::{Event, EventKind, NameHash, Origin, digest};
use folklore_formats::{otlp::Trace, usage::ModelCall};
use folklore_pacing::timing;
use folklore_run_log::MAX_TRACE_TURNS;
use folklore_scope::environment;
use folklore_store::integrity;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// A trace is complete this long after its latest batch, if its root has come. An SDK sends a batch every 5 s, and
/// retries it for 10 s.
const SETTLE_TIME: Duration = Duration::from_secs(15);
/// The same for a trace whose root is missing, because it is still open or is exported elsewhere.
const SETTLE_TIME_WITHOUT_ROOT: Duration = Duration::from_secs(300);
const MAX_TRACE_BYTES: usize = 16 * 1024 * 1024;
/// Every file counts at least one disk block, so the size limit also bounds the number of traces.
const MIN_FILE_BYTES: u64 = 4096;
/// The memory for complete traces that only a grade would make worth recording.
const MAX_SET_ASIDE_BYTES: usize = 32 * 1024 * 1024;

#[derive(Debug, thiserror::Error)]
pub(crate) enum StoreError {
    #[error("a trace has more than {MAX_TRACE_TURNS} messages and calls, or {} MiB of them", MAX_TRACE_BYTES >> 20)]
    TooLarge,
    #[error("the traces that wait have reached hooks.max_bytes: try again later")]
    Full,
    #[error("cannot store a trace: {0}")]
    File(#[from] FileError),
}

/// The contents of a file.
#[derive(Serialize, Deserialize)]
pub(crate) struct WaitingTrace {
    /// Its session is the hash of the trace's id.
    pub origin: Origin,
    pub trace: Trace,
    /// Stands for the trace's id. The files of older releases lack it.
    id: Option<NameHash>,
    /// Whether the wait for further spans is over.
    #[serde(skip)]
    is_settled: bool,
}

impl WaitingTrace {
    pub fn awaits_root(&self) -> bool {
        !self.is_settled && !self.trace.has_root()
    }

    /// The names by which a grade finds it.
    pub fn names(&self) -> Vec<NameHash> {
        self.id.into_iter().chain(self.trace.response_name().map(NameHash::of)).collect()
    }
}

/// The latest complete traces without a tool's result.
#[derive(Default)]
struct SetAside {
    traces: VecDeque<KeptTrace>,
    bytes: usize,
}

struct KeptTrace {
    names: Vec<NameHash>,
    /// The session that a later trace would share with it.
    session: String,
    json: Vec<u8>,
}

#[derive(Clone, Copy)]
struct FileState {
    bytes: u64,
    written: Instant,
    /// When to look at it again.
    due: Instant,
}

#[derive(Default)]
struct Index {
    files: HashMap<String, FileState>,
    bytes: u64,
}

impl Index {
    fn insert(&mut self, name: &str, bytes: u64) {
        self.remove(name);
        let bytes = bytes.max(MIN_FILE_BYTES);
        let written = Instant::now();
        self.files.insert(name.to_owned(), FileState { bytes, written, due: written + timing::interval(SETTLE_TIME) });
        self.bytes += bytes;
    }

    fn remove(&mut self, name: &str) {
        self.bytes -= self.files.remove(name).map_or(0, |file| file.bytes);
    }
}

pub(crate) struct WaitingTraces {
    dir: PathBuf,
    max_bytes: u64,
    /// Held while a file is changed, and taken before `index`.
    writing: Mutex<()>,
    /// Never held while the disk is waited for.
    index: Mutex<Index>,
    set_aside: Mutex<SetAside>,
}

impl WaitingTraces {
    /// The traces of an earlier daemon wait anew, because their exporters could not reach it meanwhile.
    pub fn open(dir: PathBuf, max_bytes: u64) -> Self {
        let mut index = Index::default();
        match files::list(&dir) {
            Ok(names) => {
                for name in names {
                    index.insert(&name, fs::metadata(dir.join(&name)).map_or(0, |file| file.len()));
                }
            }
            Err(error) => tracing::warn!(%error, "cannot list the traces that wait"),
        }
        Self { dir, max_bytes, writing: Mutex::default(), index: Mutex::new(index), set_aside: Mutex::default() }
    }

    /// Adds spans to their trace. Returns its file, whose name the caller syncs, or `None` if the trace is no agent's.
    pub fn add(&self, origin: &Origin, trace_id: &str, mut spans: Trace) -> Result<Option<PathBuf>, StoreError> {
        let mut origin = Origin { session: digest(&[&origin.project, trace_id]), ..origin.clone() };
        let id = NameHash::of(trace_id);
        let name = format!("{id}-{}.json", origin.run_id());
        if spans.turn_count() > MAX_TRACE_TURNS {
            return Err(StoreError::TooLarge);
        }
        spans.edit_texts(redact_message, redact_call);
        spans.environment = spans.environment.as_deref().and_then(environment::named);

        let _writing = self.writing.lock();
        let is_known = self.index.lock().files.contains_key(&name);
        if !is_known && !spans.is_gen_ai() {
            return Ok(None);
        }
        // The other environments leave half of the room to production.
        let max_bytes = if spans.environment.is_some() { self.max_bytes / 2 } else { self.max_bytes };
        if self.index.lock().bytes >= max_bytes {
            return Err(StoreError::Full);
        }
        let mut trace = self.read(&name)?.map(|waiting| waiting.trace).unwrap_or_default();
        trace.merge(spans);
        // The file's name does not depend on the environment, which only some of a trace's batches may name.
        origin.project = environment::join(&origin.project, trace.environment.as_deref());
        let turns = trace.turn_count();
        let path = self.dir.join(&name);
        let bytes =
            files::at(&path, || integrity::encode(&WaitingTrace { origin, trace, id: Some(id), is_settled: false }))?;
        if turns > MAX_TRACE_TURNS || bytes.len() > MAX_TRACE_BYTES {
            return Err(StoreError::TooLarge);
        }
        files::at(&path, || {
            let staged = files::stage(&path, &bytes)?;
            staged.file().sync_all()?;
            staged.commit_unsynced()
        })?;
        self.index.lock().insert(&name, bytes.len() as u64);
        Ok(Some(path))
    }

    /// Keeps a complete trace in memory for a while, in case it gets a grade or its `session` goes on.
    pub fn set_aside(&self, waiting: &WaitingTrace, session: String) {
        let Ok(mut json) = serde_json::to_vec(waiting) else { return };
        json.shrink_to_fit();
        let mut kept = self.set_aside.lock();
        kept.bytes += json.len();
        kept.traces.push_back(KeptTrace { names: waiting.names(), session, json });
        while kept.bytes > MAX_SET_ASIDE_BYTES
            && let Some(oldest) = kept.traces.pop_front()
        {
            kept.bytes -= oldest.json.len();
        }
    }

    /// The model calls of a session's traces that are set aside.
    pub fn calls_set_aside(&self, session: &str) -> Vec<ModelCall> {
        let kept = self.set_aside.lock();
        let traces = kept.traces.iter().filter(|kept| kept.session == session);
        let traces = traces.filter_map(|kept| serde_json::from_slice::<WaitingTrace>(&kept.json).ok());
        traces.flat_map(|waiting| waiting.trace.model_calls()).collect()
    }

    /// The traces of this name that have messages, and that wait or are set aside.
    pub fn named(&self, name: &NameHash) -> Result<Vec<WaitingTrace>, FileError> {
        let prefix = name.to_string();
        let files: Vec<String> = self.index.lock().files.keys().filter(|it| it.starts_with(&prefix)).cloned().collect();
        let mut found = Vec::new();
        for file in files {
            found.extend(self.read(&file)?.filter(|waiting| waiting.trace.has_content()));
        }
        if let Some(KeptTrace { json, .. }) = self.set_aside.lock().traces.iter().rfind(|it| it.names.contains(name)) {
            found.extend(serde_json::from_slice(json).ok().map(|it| WaitingTrace { is_settled: true, ..it }));
        }
        Ok(found)
    }

    /// Deletes some traces, whether they wait or are set aside.
    pub fn erase(&self, is_erased: impl Fn(&WaitingTrace) -> bool) -> Result<(), FileError> {
        let _writing = self.writing.lock();
        let names: Vec<String> = self.index.lock().files.keys().cloned().collect();
        for name in names {
            if self.read(&name)?.is_some_and(|waiting| is_erased(&waiting)) {
                files::remove(&self.dir.join(&name))?;
                self.index.lock().remove(&name);
            }
        }
        let mut kept = self.set_aside.lock();
        kept.traces.retain(|it| serde_json::from_slice(&it.json).is_ok_and(|waiting| !is_erased(&waiting)));
        kept.bytes = kept.traces.iter().map(|it| it.json.len()).sum();
        Ok(())
    }

    /// The time until a trace may be complete.
    pub fn time_until_due(&self) -> Option<Duration> {
        let due = self.index.lock().files.values().map(|file| file.due).min()?;
        Some(due.saturating_duration_since(Instant::now()))
    }

    /// The names of the traces that may be complete, oldest first.
    pub fn due(&self) -> Vec<String> {
        let now = Instant::now();
        let index = self.index.lock();
        let mut due: Vec<_> = index.files.iter().filter(|(_, file)| file.due <= now).collect();
        due.sort_by_key(|(_, file)| file.written);
        due.into_iter().map(|(name, _)| name.clone()).collect()
    }

    /// Passes a trace to `record` if it is complete, and then deletes it unless it has grown meanwhile. After an error
    /// it is due again later.
    pub fn settle<E: From<FileError>>(
        &self,
        name: &str,
        record: impl FnOnce(WaitingTrace) -> Result<(), E>,
    ) -> Result<(), E> {
        let now = Instant::now();
        let patience = timing::interval(SETTLE_TIME_WITHOUT_ROOT);
        let written = match self.index.lock().files.get_mut(name) {
            Some(file) if file.due <= now => {
                file.due = if now < file.written + patience { file.written + patience } else { now + patience };
                file.written
            }
            _ => return Ok(()),
        };
        match self.read(name)? {
            Some(waiting) if !waiting.trace.has_root() && now < written + patience => return Ok(()),
            Some(waiting) => record(waiting)?,
            None => {}
        }
        let _writing = self.writing.lock();
        let is_unchanged = self.index.lock().files.get(name).is_some_and(|file| file.written == written);
        if is_unchanged {
            // If a power cut brings the file back, its events are recognised as repeats.
            files::remove(&self.dir.join(name))?;
            self.index.lock().remove(name);
        }
        Ok(())
    }

    /// `None` if the file is missing or damaged.
    fn read(&self, name: &str) -> Result<Option<WaitingTrace>, FileError> {
        let path = self.dir.join(name);
        let Some(bytes) = files::read(&path)? else { return Ok(None) };
        let report = |error: &serde_json::Error| tracing::warn!(?path, %error, "dropping a damaged trace");
        Ok(integrity::decode(&path, &bytes).inspect_err(report).ok())
    }
}

fn redact_message(text: &mut String) {
    if let EventKind::Prompt { text: redacted } = redacted(EventKind::Prompt { text: std::mem::take(text) }) {
        *text = redacted;
    }
}

fn redact_call(action: &mut String, observation: &mut String) {
    let call = EventKind::Tool { action: std::mem::take(action), observation: std::mem::take(observation) };
    if let EventKind::Tool { action: redacted_action, observation: redacted_observation } = redacted(call) {
        *action = redacted_action;
        *observation = redacted_observation;
    }
}

/// Redacts and shortens texts as the run log does.
fn redacted(kind: EventKind) -> EventKind {
    let mut event = Event::relayed(String::new(), Origin::default(), kind);
    event.mask_typed_by_script();
    event.redact();
    event.kind
}

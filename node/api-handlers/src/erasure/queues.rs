//! Finds and erases the messages that wait for a daemon: in the spool, in outboxes and in the queues of gateways.
//!
//! A running gateway has its messages in memory, so it must deliver them before they can be erased.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    path::{Path, PathBuf},
    time::UNIX_EPOCH,
};

use folklore_api::{ApiError, ApiResult, TimeMs};
use folklore_config::private_files::{self as files, HOOKS_DIR};
use folklore_event_handlers::Gateways;
use folklore_events::run_name;
use folklore_os::file;
use serde_json::Value;
use walkdir::WalkDir;

use super::phrase::Phrase;

/// Begins the name of a folder of queues. A running gateway has the queue `NUMBER` in it, and locks `NUMBER.lock`.
const GATEWAYS: &str = "gateway-";
/// How the folders with waiting messages begin.
const FOLDERS: [&str; 3] = ["spool", "outbox-", GATEWAYS];
/// Where a spooled event, and each kind of a gateway's message, names its session.
const SESSION_FIELDS: [&str; 4] = [
    "/event/origin/session",
    "/message/event/origin/session",
    "/message/receipt/receipt/session",
    "/message/end/event/origin/session",
];

/// Whether a path within a home is in one of the queues.
pub(super) fn contains(path: &Path) -> bool {
    let folder = path.strip_prefix(HOOKS_DIR).ok().and_then(|rest| rest.iter().next()?.to_str());
    folder.is_some_and(|folder| FOLDERS.iter().any(|start| folder.starts_with(start)))
}

pub(super) struct Message {
    pub path: PathBuf,
    /// `None` if the file is damaged, or has no text of a conversation.
    pub session: Option<String>,
    pub has_words: bool,
    pub queued: TimeMs,
}

impl Message {
    /// Whether its conversation would have this name once it is delivered.
    pub fn is_named(&self, name: &str) -> bool {
        let listed = name.strip_prefix("hook:").and_then(|rest| rest.split_once(':')).map(|(_agent, session)| session);
        self.session.as_deref().is_some_and(|it| it == name || listed == Some(it) || run_name(it) == Some(name))
    }
}

pub(super) struct Queues {
    folders: Vec<PathBuf>,
    /// The queues of stopped gateways. Their locks keep other gateways from adopting them.
    stopped: Vec<(PathBuf, File)>,
    running: Vec<PathBuf>,
}

impl Queues {
    pub fn lock(home: &Path) -> ApiResult<Self> {
        let names = files::list(&home.join(HOOKS_DIR))?.into_iter().map(|name| Path::new(HOOKS_DIR).join(name));
        let folders = names.filter(|path| contains(path)).map(|path| home.join(path)).collect();
        let mut queues = Self { folders, stopped: Vec::new(), running: Vec::new() };
        for folder in &queues.folders {
            for name in files::list(folder)?.iter().filter(|name| name.ends_with(".lock")) {
                let path = folder.join(name);
                match files::at(&path, || files::optional(File::options().write(true).open(&path)))? {
                    Some(lock) if lock.try_lock().is_ok() => queues.stopped.push((path.with_extension(""), lock)),
                    Some(_) => queues.running.push(path.with_extension("")),
                    None => {}
                }
            }
        }
        Ok(queues)
    }

    /// Waits for the gateways whose queues are out of reach to deliver them. Names each that has not.
    pub fn await_delivery(&self, gateways: &Gateways) -> Vec<String> {
        let stopped = self.stopped.iter().filter_map(|(queue, _)| queue.file_name()?.to_str()?.parse().ok());
        let warning = |number: u64| {
            format!(
                "gateway {number} has not delivered its queue, hooks/{GATEWAYS}*/{number} in its data directory, \
                 which may have the text: start or reconnect it, and repeat this. If it is retired, delete that queue"
            )
        };
        gateways.await_queues(&Vec::from_iter(stopped)).into_iter().map(warning).collect()
    }

    pub fn messages(&self, phrase: Option<&Phrase>) -> ApiResult<Vec<Message>> {
        let mut messages = Vec::new();
        for entry in self.folders.iter().flat_map(WalkDir::new) {
            let path = match entry {
                Ok(entry) if entry.file_type().is_file() => entry.into_path(),
                Err(error) if error.path().is_some_and(Path::exists) => {
                    return Err(ApiError::failed(error.to_string()));
                }
                _ => continue,
            };
            if path.extension().is_some_and(|extension| extension == "lock") {
                continue;
            }
            let Some(content) = files::read(&path)? else { continue };
            let content = String::from_utf8_lossy(&content);
            let fields = serde_json::from_str::<Value>(&content).unwrap_or_default();
            let modified = fs::metadata(&path).and_then(|metadata| metadata.modified()).unwrap_or(UNIX_EPOCH);
            messages.push(Message {
                session: SESSION_FIELDS.iter().find_map(|field| fields.pointer(field)?.as_str()).map(String::from),
                has_words: phrase.is_some_and(|phrase| phrase.is_in_line(&content)),
                queued: TimeMs(modified.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64),
                path,
            });
        }
        Ok(messages)
    }

    /// Returns a warning for each queue that keeps some of the messages.
    pub fn erase(&self, messages: &[Message]) -> ApiResult<Vec<String>> {
        let mut left = BTreeSet::new();
        // The words go last, because they lead a repeated erasure to the rest of their conversation.
        for has_words in [false, true] {
            let mut changed = BTreeSet::new();
            for Message { path, .. } in messages.iter().filter(|message| message.has_words == has_words) {
                if let Some(queue) = self.running.iter().find(|queue| path.starts_with(queue)) {
                    left.insert(format!(
                        "a running gateway has the text in {}: stop it or let it deliver, and repeat this",
                        queue.display()
                    ));
                } else if files::remove(path)? {
                    changed.extend(path.parent());
                }
            }
            changed.into_iter().try_for_each(|folder| files::at(folder, || file::sync(folder)))?;
        }
        Ok(Vec::from_iter(left))
    }
}

/// The messages that `is_selected` accepts, and all others of their conversations.
pub(super) fn with_conversations(mut messages: Vec<Message>, is_selected: impl Fn(&Message) -> bool) -> Vec<Message> {
    let sessions =
        BTreeSet::from_iter(messages.iter().filter(|it| is_selected(it)).filter_map(|it| it.session.clone()));
    messages.retain(|it| is_selected(it) || it.session.as_ref().is_some_and(|session| sessions.contains(session)));
    messages
}

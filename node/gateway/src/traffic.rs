//! Counts the model calls that pass, and reports those that the gateway could not read.

use std::collections::BTreeMap;

use folklore_listener::is_power_of_ten;
use parking_lot::Mutex;
use serde::Serialize;

use super::error::NO_WEBSOCKETS;

/// Why a call was not read. The messages follow "passed unread:" or "was refused:".
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Unread {
    #[error(
        "the gateway reads Chat Completions, Responses, Messages, Gemini's generateContent and Interactions, \
         Bedrock's Converse and Ollama's chat"
    )]
    UnknownApi,
    #[error("it has an AWS signature, which added text would break: use a Bedrock API key")]
    Signed,
    #[error("its Content-Encoding is not valid gzip, deflate or zstd")]
    Encoding,
    #[error("it is longer than 32 MiB, 8,192 turns or 250,000 JSON values")]
    TooLong,
    #[error("its body is not JSON with the messages of its API")]
    Malformed,
    #[error("it continues a conversation that only the daemon can identify, and the daemon did not answer")]
    NoDaemon,
    #[error("{NO_WEBSOCKETS}")]
    Websocket,
}

#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Counts {
    /// Calls of an agent's task.
    pub tasks: u64,
    /// Calls that were read, and are no agent's task.
    pub plain: u64,
    pub unread: BTreeMap<Unread, u64>,
    /// Calls that were sent again without the thinking that the provider had refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub thinking_removed: Option<u64>,
}

#[derive(Default)]
pub(crate) struct Traffic(Mutex<Counts>);

impl Traffic {
    pub fn count(&self, is_task: bool) {
        let mut counts = self.0.lock();
        if is_task {
            counts.tasks += 1;
            return;
        }
        counts.plain += 1;
        if counts.tasks == 0 && is_power_of_ten(counts.plain) {
            tracing::warn!(
                "no call has looked like an agent's task ({} so far), so nothing was learned or added: an agent \
                 without tools must send the header Folklore-Run, unless the gateway runs with --assume-task",
                counts.plain
            );
        }
    }

    /// Warns at the first call with each reason, the tenth, the hundredth and so on. `name` is the end of its path.
    pub fn count_unread(&self, reason: Unread, name: &str) {
        let mut counts = self.0.lock();
        let count = counts.unread.entry(reason).or_default();
        *count += 1;
        if is_power_of_ten(*count) {
            // An id or a key in the path stays out of the log.
            let is_word = name.len() <= 32 && name.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'-');
            let name = if is_word { name } else { "…" };
            let effect = if reason == Unread::Websocket { "was refused" } else { "passed unread" };
            tracing::warn!("a call of '{name}' {effect} ({count} so far): {reason}");
        }
    }

    pub fn count_removed_thinking(&self) {
        let mut counts = self.0.lock();
        let count = counts.thinking_removed.get_or_insert(0);
        *count += 1;
        if is_power_of_ten(*count) {
            tracing::warn!(
                "a conversation goes on without its earlier thinking ({count} so far): the provider refused it, and \
                 this daemon lacks the text that may have been added before. Keep each conversation with one daemon"
            );
        }
    }

    pub fn counts(&self) -> Counts {
        self.0.lock().clone()
    }
}

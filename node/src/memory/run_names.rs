//! Resolves a run's name on this node, for `why`, `end`, `resume` and `runs drop`.

use folklore_store::storage::runs::log::{RunId, RunInfo};

use crate::{
    api::{ApiResult, RunSummary},
    banks::{
        grade_questions::{NameHash, RunQuery},
        service::Banks,
    },
    conversations::{Conversations, NamedConversation, Origin},
};

/// A continuation's id ends with this many bytes of the hash of its conversation's id.
const LINK_BYTES: usize = 8;

/// The runs that have a name. The two stores of steps assign their names independently.
pub(super) struct NamedRuns {
    /// A run of `begin` and `end`. Never a copy of a peer's run, or a state log.
    pub recorded: Option<RunInfo>,
    /// The latest conversation.
    pub conversation: Option<NamedConversation>,
    /// Whether the name was also given to a continuation that lacks some of the conversation's steps.
    pub has_stale_continuation: bool,
}

/// Finds runs by a given name, a listed name or an id, in the banks that the caller sees.
pub(super) fn resolve(
    banks: &Banks,
    conversations: &Conversations,
    query: &RunQuery,
    is_visible: impl Fn(&Origin) -> bool,
) -> ApiResult<NamedRuns> {
    let conversation =
        conversations.find_named(query, |origin, bank| is_visible(origin) && banks.view.shows(&banks.store, bank))?;
    let mut recorded = recorded(banks, &query.name);
    let mut has_stale_continuation = false;
    if let (Some(run), Some(found)) = (&recorded, &conversation)
        && continues(run, &found.id())
        && let Some((summary, _)) = conversations.listing.get(&found.id(), None)?
        // The first lease only copies the steps, so a run that still has it was interrupted.
        && (run.lease == 1 || summary.touched.0 > run.touched_ms)
    {
        recorded = None;
        has_stale_continuation = true;
    }
    Ok(NamedRuns { recorded, conversation, has_stale_continuation })
}

/// Like [`NamedRuns::recorded`], but it may be a stale continuation.
pub(super) fn recorded(banks: &Banks, name: &NameHash) -> Option<RunInfo> {
    let mut runs = banks.view.runs(&banks.store).into_iter();
    runs.find(|run| run.copy_of.is_none() && !run.is_state() && is_named(run, name))
}

fn is_named(run: &RunInfo, name: &NameHash) -> bool {
    // The handle of an open run is valid only at its own node.
    let is_handle = || run.ended.is_some() && NameHash::of(&format!("{}@{}", run.name, run.lease)) == *name;
    NameHash::of(&run.name) == *name || NameHash::of(&run.id.to_string()) == *name || is_handle()
}

/// Stays the same until the conversation gets another step, so that a repeated `resume` finds its run.
pub(super) fn continuation_id(conversation: &RunSummary) -> RunId {
    let RunSummary { id, began, steps, .. } = conversation;
    let mut bytes = [0; 2 * LINK_BYTES];
    bytes[..LINK_BYTES].copy_from_slice(&short_hash(&format!("{id} {} {steps}", began.0)));
    bytes[LINK_BYTES..].copy_from_slice(&short_hash(id));
    RunId(bytes)
}

/// Whether `run` is a continuation of the conversation with this id.
fn continues(run: &RunInfo, conversation: &str) -> bool {
    run.id.0.ends_with(&short_hash(conversation))
}

fn short_hash(text: &str) -> [u8; LINK_BYTES] {
    blake3::hash(text.as_bytes()).as_bytes().first_chunk().copied().unwrap_or_default()
}

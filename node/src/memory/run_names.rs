//! Resolves a run's name on this node, for `why`, `end`, `resume` and `runs drop`.

use folklore_store::runs::log::RunInfo;

use super::runs::continues;
use crate::{
    api::Answer,
    banks::{
        grade_questions::{NameHash, RunQuery},
        service::Banks,
    },
    conversations::{Conversations, NamedConversation, Origin},
};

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
) -> Answer<NamedRuns> {
    let conversation =
        conversations.find_named(query, |origin, bank| is_visible(origin) && banks.view.shows(&banks.store, bank))?;
    let mut runs = banks.view.runs(&banks.store).into_iter();
    let mut recorded = runs.find(|run| run.copy_of.is_none() && !run.is_state() && is_named(run, &query.name));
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

fn is_named(run: &RunInfo, name: &NameHash) -> bool {
    // The handle of an open run is valid only at its own node.
    let is_handle = || run.ended.is_some() && NameHash::of(&format!("{}@{}", run.name, run.lease)) == *name;
    NameHash::of(&run.name) == *name || NameHash::of(&run.id.to_string()) == *name || is_handle()
}

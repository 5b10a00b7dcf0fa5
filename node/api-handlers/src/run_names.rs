//! Resolves a run's name on this node, for `why`, `end`, `resume` and `runs drop`.
//!
//! A name that a client has chosen holds within its environment. An id stands for one run, and finds it for every caller
//! that [reaches](Environment::reaches) the run's environment.

use folklore_api::{ApiResult, RunSummary};
use folklore_banks::{
    Banks, RunQuery,
    stored_names::{is_marked, was_given},
};
use folklore_event_handlers::{Conversations, NamedConversation};
use folklore_events::{NameHash, Origin};
use folklore_run_log::is_clients_name;
use folklore_scope::{Environment, environment};
use folklore_store::storage::runs::log::{RunId, RunInfo};

/// A continuation's id ends with this many bytes of the hash of its conversation's id.
const LINK_BYTES: usize = 8;

/// Who asks for a run, which decides in whose environment a name is looked up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Asker {
    /// A client of this node, in the environment of its request.
    Caller,
    /// Another member of the run's bank, in the environment that its query selects.
    Member,
    /// A person who explains or erases runs, in every environment that the request reaches.
    Operator,
}

impl Asker {
    /// Whether a name that a client has chosen stands for a recorded run of `environment`.
    pub fn uses_names_of(self, environment: Environment, banks: &Banks, query: &RunQuery) -> bool {
        match self {
            Self::Caller => banks.view.environment == environment,
            Self::Member => query.selects_recorded_runs(environment),
            Self::Operator => banks.view.environment.reaches(environment),
        }
    }

    /// Likewise, for an id.
    pub fn uses_ids_of(self, environment: Environment, banks: &Banks, query: &RunQuery) -> bool {
        self.uses_names_of(environment, banks, query) || self.uses_names_of(Environment::PRODUCTION, banks, query)
    }
}

/// Whether a conversation that matches `query` is of the environment that it means. One that names none means
/// production.
pub(crate) fn is_meant(origin: &Origin, query: &RunQuery) -> bool {
    let (project, environment) = environment::split(&origin.project);
    let names_none = query.project.is_none_or(|it| it == NameHash::of(project));
    environment.is_none() || !names_none || !is_clients_name(origin, &query.name)
}

/// The runs that have a name. The two stores of steps assign their names independently.
pub(crate) struct NamedRuns {
    /// A run of `begin` and `end`. Never a copy of a peer's run, or a state log.
    pub recorded: Option<RunInfo>,
    /// The latest conversation.
    pub conversation: Option<NamedConversation>,
    /// Whether the name was also given to a continuation that lacks some of the conversation's steps.
    pub has_stale_continuation: bool,
}

/// Finds runs by a given name, a listed name or an id, in the banks that the caller sees.
pub(crate) fn resolve(
    banks: &Banks,
    conversations: &Conversations,
    query: &RunQuery,
    asker: Asker,
    is_visible: impl Fn(&Origin) -> bool,
) -> ApiResult<NamedRuns> {
    let conversation = conversations.find_named(query, |origin, bank| {
        let is_asked_for = asker == Asker::Operator || is_meant(origin, query);
        is_asked_for && is_visible(origin) && banks.view.shows(&banks.store, bank)
    })?;
    let mut recorded = recorded(banks, query, asker).into_iter().next();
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

/// Like [`NamedRuns::recorded`], but one may be a stale continuation. An operator may get one of each environment.
pub(crate) fn recorded(banks: &Banks, query: &RunQuery, asker: Asker) -> Vec<RunInfo> {
    let mut runs = banks.view.runs(&banks.store);
    runs.retain(|run| run.copy_of.is_none() && !run.is_state());
    runs.retain(|run| {
        let environment = Environment::of(&run.tags);
        (was_given(run, &query.name) && asker.uses_names_of(environment, banks, query))
            || (has_id(run, &query.name) && asker.uses_ids_of(environment, banks, query))
    });
    runs
}

fn has_id(run: &RunInfo, name: &NameHash) -> bool {
    // The handle of an open run is valid only at its own node.
    let is_handle = || run.ended.is_some() && NameHash::of(&format!("{}@{}", run.name, run.lease)) == *name;
    (is_marked(&run.name) && NameHash::of(&run.name) == *name)
        || NameHash::of(&run.id.to_string()) == *name
        || is_handle()
}

/// Stays the same until the conversation gets another step, so that a repeated `resume` finds its run.
pub(crate) fn continuation_id(conversation: &RunSummary) -> RunId {
    let RunSummary { id, began, steps, .. } = conversation;
    let mut bytes = [0; 2 * LINK_BYTES];
    bytes[..LINK_BYTES].copy_from_slice(&short_hash(&format!("{id} {} {steps}", began.0)));
    bytes[LINK_BYTES..].copy_from_slice(&short_hash(id));
    RunId(bytes)
}

/// Whether `run` is a continuation of the conversation with this id.
pub(crate) fn continues(run: &RunInfo, conversation: &str) -> bool {
    run.id.0.ends_with(&short_hash(conversation))
}

fn short_hash(text: &str) -> [u8; LINK_BYTES] {
    blake3::hash(text.as_bytes()).as_bytes().first_chunk().copied().unwrap_or_default()
}

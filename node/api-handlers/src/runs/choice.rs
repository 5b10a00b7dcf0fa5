//! Decides which run a `resume` request means.

use folklore_api::{ApiError, ApiResult};
use folklore_banks::{Banks, stored_names::given_name};
use folklore_formats::brief;
use folklore_scope::Environment;
use folklore_store::storage::runs::log::{RunError, RunInfo};

use super::{
    failover::{Found, Search, State, Wanted},
    lookup::{only_one, open_runs_of_task},
};

/// The wanted run, if it is open and stays on this node.
pub(super) fn unshared_run(banks: &Banks, environment: Environment, wanted: &Wanted<'_>) -> ApiResult<Option<RunInfo>> {
    let open = match wanted {
        Wanted::Named(name) => {
            let named = banks.view.run(&banks.store, name).into_iter().filter(|run| run.ended.is_none());
            named.filter(|run| wanted.is_unique() || Environment::of(&run.tags) == environment).collect()
        }
        Wanted::Task(task) | Wanted::Key(_, task) => open_runs_of_task(banks, task),
    };
    if open.iter().all(|run| run.shared) { Ok(None) } else { only_one(open, "of this task").map(Some) }
}

/// Picks the run to resume. One that is open here goes before other nodes' runs, and those go before ended ones.
pub(super) fn choose<'a>(banks: &Banks, wanted: &Wanted<'_>, search: &'a Search) -> ApiResult<&'a Found> {
    let (ended, mut open): (Vec<&Found>, Vec<&Found>) =
        search.runs.iter().partition(|run| matches!(run.state, State::Ended(..)));
    if open.iter().any(|run| run.is_open_here()) {
        open.retain(|run| run.is_open_here());
    }
    let is_named = matches!(wanted, Wanted::Named(_));
    if let Some(first) = open.first() {
        let what = if is_named { "with that name" } else { "of this task" };
        return only_one(open.iter().map(|run| run.info.clone()).collect(), what).map(|_| *first);
    }
    // A task may have many finished attempts, which matter only if one has left an open branch behind.
    let ended = ended.into_iter().filter(|run| is_named || run.info.ended.is_none());
    ended.max_by_key(|run| run.info.touched_ms).ok_or_else(|| missing(banks, wanted, search))
}

fn missing(banks: &Banks, wanted: &Wanted<'_>, search: &Search) -> ApiError {
    let text = match wanted {
        Wanted::Named(name) => match banks.view.run(&banks.store, name) {
            Ok(RunInfo { name, steps, ended: Some(ended), tags, .. })
                if wanted.is_unique() || Environment::of(&tags) == banks.view.environment =>
            {
                return RunError::Ended { name, outcome: ended.outcome, steps }.into();
            }
            _ => RunError::Unknown(given_name(name).to_owned()).to_string(),
        },
        Wanted::Task(task) | Wanted::Key(_, task) => {
            format!("no run of the task '{}' is under way here: 'folklore runs' lists those that are", brief(task))
        }
    };
    let caveat = if search.silent.is_empty() { "" } else { "; some members did not answer" };
    ApiError::not_found(text + caveat)
}

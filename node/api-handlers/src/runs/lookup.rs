//! Finds open runs, and copies of peers' runs, by name, id or task.

use folklore_api::{ApiError, ApiResult};
use folklore_banks::{Banks, stored_names::marked_name};
use folklore_privacy::redacted;
use folklore_scope::Environment;
use folklore_store::{
    redact::{Classes, redact},
    run::{self, Run},
    storage::runs::log::RunInfo,
};

/// The stored name that a run with this given name has in an environment, or would get there.
pub(super) fn name_to_store(banks: &Banks, given: &str, environment: Environment) -> String {
    let marked = marked_name(given, environment);
    let is_own = |name: &str| banks.store.run_info(name).ok().map(|run| Environment::of(&run.tags) == environment);
    let is_plain = is_own(&marked).is_none() && is_own(given).unwrap_or(environment.is_production());
    if is_plain { given.to_owned() } else { marked }
}

/// A task's text as an open run stores it.
pub(super) fn stored_task(task: &str, shared: bool) -> String {
    tidied(&redact(&tidied(task), redacted_classes(shared)).text)
}

fn tidied(task: &str) -> String {
    let mut run = Run { task: task.to_owned(), ..Run::default() };
    run.tidy();
    run.task
}

/// In the request's environment, the open local runs of a task or, if there are none, the copies of peers' runs.
pub(crate) fn open_runs_of_task(banks: &Banks, task: &str) -> Vec<RunInfo> {
    let asked = tidied(task);
    // Compare in stored form: only unshared runs can differ in personal data alone.
    let [of_shared, of_own] = [true, false].map(|shared| stored_task(task, shared));
    let key = run::one_line(task);
    // Also accept the redacted task, which is what lists show.
    let is_asked = |run: &RunInfo| match run.shared {
        true => run.task == of_shared,
        false => run.task == of_own || redacted(&run.task) == asked,
    };
    let open = banks.view.runs(&banks.store).into_iter().filter(|run| run.ended.is_none());
    let open = open.filter(|run| Environment::of(&run.tags) == banks.view.environment);
    let of_task = open.filter(|run| run.task_key == key || is_asked(run));
    let (copies, own): (Vec<RunInfo>, Vec<RunInfo>) = of_task.partition(|run| run.copy_of.is_some());
    if own.is_empty() { copies } else { own }
}

/// Copies of other nodes' runs by name or id.
pub(super) fn copies_named(banks: &Banks, name: &str) -> Vec<RunInfo> {
    let copies = banks.view.runs(&banks.store).into_iter().filter(|run| run.copy_of.is_some());
    copies.filter(|run| run.name == name || run.id.to_string() == name).collect()
}

/// Returns the only match, or an error that lists the candidates.
pub(super) fn only_one(mut found: Vec<RunInfo>, what: &str) -> ApiResult<RunInfo> {
    match found.pop() {
        Some(run) if found.is_empty() => Ok(run),
        last => {
            found.extend(last);
            let name = |run: &RunInfo| if run.copy_of.is_some() { run.id.to_string() } else { run.name.clone() };
            let names: Vec<String> = found.iter().take(8).map(name).collect();
            Err(ApiError::bad_request(format!(
                "{} runs {what} are under way: name the one you mean, of {} ('folklore runs' tells more)",
                found.len(),
                names.join(", ")
            )))
        }
    }
}

/// The classes redacted from an open run. Steps of a shared run reach peers at once.
pub(super) fn redacted_classes(shared: bool) -> Classes {
    if shared { Classes::ALL } else { Classes::CREDENTIAL }
}

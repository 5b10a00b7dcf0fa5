//! Finds open runs, and copies of peers' runs, by name, id or task.

use folklore_store::{
    redact::{Classes, redact},
    run::{self, Run},
    runs::log::{RunError, RunInfo},
};

use crate::{
    api::{Answer, ApiError},
    banks::service::Banks,
    privacy::sanitize::{brief, redacted},
};

/// Resolves a name to an open local run, else to the copy of a peer's run, else to an ended local run.
pub(super) fn run_named(banks: &Banks, name: &str) -> Answer<RunInfo> {
    let own = banks.view.run(&banks.store, name);
    // An ended local run does not hide a peer's open run, unless that run branched from this node.
    let is_candidate = |copy: &RunInfo| match &own {
        Ok(own) => own.ended.is_some() && copy.branch.as_ref().is_none_or(|branch| branch.from != banks.me),
        Err(error) => matches!(error, RunError::Unknown(_)),
    };
    match copies_named(banks, name).into_iter().filter(is_candidate).collect::<Vec<_>>() {
        copies if copies.is_empty() => own.map_err(ApiError::from),
        copies => only_one(copies, "with that name"),
    }
}

/// The single open run of a task.
pub(super) fn run_of_task(banks: &Banks, task: &str) -> Answer<RunInfo> {
    let found = open_runs_of_task(banks, task);
    if found.is_empty() {
        return Err(ApiError::not_found(format!(
            "no run of the task '{}' is under way here: 'folklore runs' lists those that are",
            brief(task)
        )));
    }
    only_one(found, "of this task")
}

/// The open local runs of a task or, if there are none, the copies of peers' runs.
pub(crate) fn open_runs_of_task(banks: &Banks, task: &str) -> Vec<RunInfo> {
    let mut asked = Run { task: task.to_owned(), ..Run::default() };
    asked.tidy();
    let asked = asked.task;
    // Compare in stored form: only unshared runs can differ in personal data alone.
    let [of_shared, of_own] = [true, false].map(|shared| {
        let mut stored = Run { task: redact(&asked, redacted_classes(shared)).text.into_owned(), ..Run::default() };
        stored.tidy();
        stored.task
    });
    let key = run::one_line(task);
    // Also accept the redacted task, which is what lists show.
    let is_asked = |run: &RunInfo| match run.shared {
        true => run.task == of_shared,
        false => run.task == of_own || redacted(&run.task) == asked,
    };
    let open = banks.view.runs(&banks.store).into_iter().filter(|run| run.ended.is_none());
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
pub(super) fn only_one(mut found: Vec<RunInfo>, what: &str) -> Answer<RunInfo> {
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

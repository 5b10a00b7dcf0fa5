//! Reads runs for display, without taking their lease.

use folklore_fixes::failure;
use folklore_protocol::{BankId, RunDigest};
use folklore_store::run::{Run, Step, elide};

use super::{
    banks::Banks,
    runs::{to_run, to_summary},
};
use crate::{
    api::{self, Answer, RunSummary},
    runs::archive,
    sanitize::{brief, redacted},
};

const MAX_SHOWN_BYTES: usize = 8 * 1024;

/// The visible runs, each with the digest under which it is archived if it has finished.
pub(crate) fn summaries(banks: &Banks, only: Option<BankId>) -> impl Iterator<Item = (RunSummary, Option<RunDigest>)> {
    let runs = banks.view.runs(&banks.store).into_iter().filter(move |run| only.is_none_or(|only| only == run.bank));
    runs.map(|run| {
        let digest = run.ended.map(|ended| ended.digest);
        (to_summary(run), digest)
    })
}

/// Fills in a finished run's task, which only the archive has.
pub(crate) fn with_task(banks: &Banks, summary: RunSummary, digest: Option<RunDigest>) -> RunSummary {
    match digest.and_then(|digest| archive::load(&banks.store, &digest).ok()) {
        Some((run, _)) => RunSummary { task: brief(&redacted(&run.task)), ..summary },
        None => summary,
    }
}

/// Loads a visible run by its id.
pub(crate) fn load(banks: &Banks, id: &str) -> Answer<Option<(RunSummary, Run)>> {
    let Some(info) = banks.view.runs(&banks.store).into_iter().find(|run| run.id.to_string() == id) else {
        return Ok(None);
    };
    let run = match info.ended {
        Some(ended) => archive::load(&banks.store, &ended.digest)?.0,
        None => to_run(banks.store.checkpoint_of(&info.id)?),
    };
    Ok(Some((to_summary(info), run)))
}

/// One page of steps. `run` may hold only the latest of the steps that `summary` counts.
pub(crate) fn page(summary: RunSummary, run: Run, offset: usize) -> api::RunDetail {
    let first = (summary.steps as usize).saturating_sub(run.steps.len()) + 1;
    let steps = run.steps.iter().enumerate().skip(offset).take(api::RUN_PAGE);
    api::RunDetail {
        run: RunSummary { task: redacted(&run.task), ..summary },
        steps: steps.map(|(position, step)| to_detail(first + position, step)).collect(),
        total: run.steps.len(),
        given: run.injected,
    }
}

fn to_detail(n: usize, step: &Step) -> api::StepDetail {
    let [think, action, observation] = [&step.think, &step.action, &step.observation].map(|text| redacted(text));
    let error = failure(&action, &observation).map(|error| error.line().to_owned());
    let [think, action, observation] = [think, action, observation].map(|text| elide(&text, MAX_SHOWN_BYTES));
    api::StepDetail { n, think, action, observation, error }
}

//! Stands in for the store and the job queue during a dry run.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::{self as api, Ask};
use folklore_model_jobs::{PartCursor, WHOLE, Work, prompt, trace};
use folklore_protocol::{Outcome, RunDigest};
use folklore_store::{
    run::{Run, RunStatus, digest_hex},
    storage::{jobs::Settings, runs::RunRow},
};

/// Memory for the runs that contrasts need later.
const MAX_BUFFERED_BYTES: usize = 64 * 1024 * 1024;

#[derive(Default)]
pub(crate) struct DryRun {
    /// Rows that would be stored. Their `bytes` are empty once the buffer is full.
    pub runs: BTreeMap<RunDigest, RunRow>,
    tasks: BTreeMap<String, BTreeSet<RunDigest>>,
    bytes: usize,
    /// The settings that `sightings` would have committed.
    pub sightings: Settings,
    pub estimate: api::DryRun,
}

impl DryRun {
    pub fn outcomes_of_task(&self, task: &str) -> Vec<(RunDigest, Outcome)> {
        let digests = self.tasks.get(task).into_iter().flatten();
        digests.filter_map(|digest| Some((*digest, self.runs.get(digest)?.outcome))).collect()
    }

    pub fn store(&mut self, mut row: RunRow) {
        if self.bytes + row.bytes.len() > MAX_BUFFERED_BYTES {
            row.bytes = Vec::new();
        }
        self.bytes += row.bytes.len();
        self.tasks.entry(row.task_key.clone()).or_default().insert(row.digest);
        self.runs.insert(row.digest, row);
    }

    /// Adds the tokens of a job to the estimate.
    pub fn estimate(&mut self, work: &Work, runs: &[&Run]) {
        let bytes = work.prompt_bytes as usize;
        match runs {
            [run] if trace::is_decomposition(work.ask, runs) => {
                let mut cursor = PartCursor::new(run, bytes);
                while let Some(part) = cursor.part(run) {
                    self.estimate_prompt(work, &[&part], WHOLE);
                    cursor.advance(&part);
                }
            }
            _ => self.estimate_prompt(work, runs, bytes),
        }
    }

    fn estimate_prompt(&mut self, work: &Work, runs: &[&Run], bytes: usize) {
        if needs_verdict(work.ask, runs) {
            self.estimate.estimated_tokens += prompt::of(Ask::Judge, runs, bytes).tokens();
        }
        self.estimate.estimated_tokens += prompt::of(work.ask, runs, bytes).tokens();
        let first = || prompt_view(&work.runs, runs, work.ask, bytes, Some(work.target.describe()));
        self.estimate.prompt.get_or_insert_with(first);
    }
}

/// The first prompt about these runs, exactly as it would be sent.
pub fn prompt_view(
    digests: &[RunDigest],
    runs: &[&Run],
    ask: Ask,
    bytes: usize,
    service: Option<String>,
) -> api::PromptView {
    let ask = if needs_verdict(ask, runs) { Ask::Judge } else { ask };
    let prompt = prompt::of(ask, runs, bytes).outgoing();
    api::PromptView {
        ask,
        runs: digests.iter().map(digest_hex).collect(),
        estimated_tokens: prompt.tokens(),
        system: prompt.system,
        user: prompt.user,
        service,
    }
}

/// A model must judge an unlabelled run before it extracts lessons from it.
fn needs_verdict(ask: Ask, runs: &[&Run]) -> bool {
    ask == Ask::Lessons && runs.iter().any(|run| run.outcome.status == RunStatus::Unknown)
}

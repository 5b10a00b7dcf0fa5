//! Tells the statistics how recorded runs have ended, and how much text their model requests have carried.

use std::collections::HashSet;

use folklore_protocol::{LessonId, Outcome};
use folklore_store::{run::Step, storage::runs::log::RunInfo};

use super::Runs;
use crate::{
    api::ApiResult,
    precedents::Precedent,
    recall::{kind_of_work::work_tags, results::TrialRun},
    stats::{
        cost::Measured,
        ended_runs::{EndedKind, EndedRun},
        given_counts::GivenCount,
    },
    workspace::project,
};

/// Bounds a row of the index.
const MAX_GIVEN_EXAMPLES: usize = 10;

impl Runs {
    /// The first examples that a run was given, while it is open or has just ended.
    pub(in crate::memory) fn given_examples(&self, info: &RunInfo) -> ApiResult<Vec<LessonId>> {
        let mut examples = self.live_runs.with_recorded(info, |run| Ok(run.session().given_examples()))?;
        examples.truncate(MAX_GIVEN_EXAMPLES);
        Ok(examples)
    }

    /// Likewise, its precedents.
    pub(in crate::memory) fn given_precedents(&self, info: &RunInfo) -> ApiResult<Vec<Precedent>> {
        self.live_runs.with_recorded(info, |run| Ok(run.session().given_precedents()))
    }

    /// Ignores a run that is open, a copy or a state log.
    pub(super) fn index_ended(
        &self,
        info: &RunInfo,
        given_examples: Vec<LessonId>,
        precedents: &[Precedent],
    ) -> ApiResult<()> {
        let Some(ended) = info.ended else { return Ok(()) };
        if info.copy_of.is_some() || info.is_state() {
            return Ok(());
        }
        let outcome = self.banks.store.run_outcome(&ended.digest).unwrap_or(ended.outcome);
        let row = self.row_of(info, outcome, self.measured(info)?, given_examples, precedents)?;
        self.ingest.usage().ended.note(&TrialRun::of(info).key, row);
        Ok(())
    }

    /// The row of a run that has ended, or ends now.
    pub(super) fn row_of(
        &self,
        info: &RunInfo,
        outcome: Outcome,
        measured: Option<Measured>,
        given_examples: Vec<LessonId>,
        precedents: &[Precedent],
    ) -> ApiResult<EndedRun> {
        Ok(EndedRun {
            kind: if self.failover.successor(info)?.is_some() { EndedKind::Replaced } else { EndedKind::Recorded },
            id: info.id.to_string(),
            at_ms: info.ended.map_or_else(|| self.ingest.now_ms(), |ended| ended.at_ms),
            bank: info.bank,
            project: project::main_name(&info.tags),
            outcome,
            score: None,
            digest: info.ended.map(|ended| ended.digest),
            given_examples,
            given_precedents: GivenCount::of_all(precedents),
            work: work_tags(&info.tags).next().cloned(),
            cost: measured.as_ref().map(|measured| measured.cost.clone()),
            error_causes: measured.map(|measured| measured.error_causes).unwrap_or_default(),
            is_control: false,
        })
    }

    /// Indexes the ended runs whose ids are not `known`. The index is the node's, so the caller's view does not apply.
    pub(in crate::memory) fn backfill_index(&self, known: &HashSet<&str>) -> ApiResult<()> {
        let mut runs = self.banks.store.runs_here();
        runs.retain(|info| !known.contains(info.id.to_string().as_str()));
        runs.iter().try_for_each(|info| self.index_ended(info, Vec::new(), &[]))
    }

    /// Counts the model request that follows a step, unless the step is the agent's answer.
    pub(super) fn count_request(&self, info: &RunInfo, step: &Step) -> ApiResult<()> {
        self.live_runs.with_recorded(info, |run| {
            if step.is_call() || !step.observation.is_empty() {
                run.count_request(None, info.bank);
            }
            Ok(())
        })
    }
}

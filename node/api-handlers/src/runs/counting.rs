//! Tells the statistics how recorded runs have ended.

use std::collections::HashSet;

use folklore_api::ApiResult;
use folklore_precedents::Precedent;
use folklore_protocol::{LessonId, Outcome};
use folklore_recall::{TrialRun, kind_of_work::work_tags};
use folklore_stats::{EndedKind, EndedRun};
use folklore_store::storage::runs::log::RunInfo;
use folklore_workspace::project;

use super::Runs;

impl Runs {
    /// The examples that a run was given, while it is open or has just ended.
    pub(crate) fn given_examples(&self, info: &RunInfo) -> ApiResult<Vec<LessonId>> {
        self.live_runs.with_recorded(info, |run| Ok(run.session().given_examples()))
    }

    /// Likewise, its precedents.
    pub(crate) fn given_precedents(&self, info: &RunInfo) -> ApiResult<Vec<Precedent>> {
        self.live_runs.with_recorded(info, |run| Ok(run.session().given_precedents()))
    }

    /// Ignores a run that is open, a copy or a state log.
    pub(super) fn index_ended(&self, info: &RunInfo) -> ApiResult<()> {
        let Some(ended) = info.ended else { return Ok(()) };
        if info.copy_of.is_some() || info.is_state() {
            return Ok(());
        }
        let outcome = self.banks.store.run_outcome(&ended.digest).unwrap_or(ended.outcome);
        let mut row = self.row_of(info, outcome)?;
        if let Some(measured) = self.measured(info)? {
            row.cost = Some(measured.cost);
            row.error_causes = measured.error_causes;
        }
        self.ingest.usage().ended.note(&TrialRun::of(info).key, row);
        Ok(())
    }

    /// The row of a run that has ended, or ends now.
    pub(super) fn row_of(&self, info: &RunInfo, outcome: Outcome) -> ApiResult<EndedRun> {
        let id = info.id.to_string();
        let row =
            self.live_runs.with_recorded(info, |run| Ok(folklore_run_log::row_of(run.session(), id, info.bank)))?;
        Ok(EndedRun {
            kind: if self.failover.successor(info)?.is_some() { EndedKind::Replaced } else { EndedKind::Recorded },
            at_ms: info.ended.map_or_else(|| self.ingest.now_ms(), |ended| ended.at_ms),
            project: project::main_name(&info.tags),
            outcome,
            digest: info.ended.map(|ended| ended.digest),
            work: work_tags(&info.tags).next().cloned(),
            ..row
        })
    }

    /// Indexes the ended runs whose ids are not `known`. The index is the node's, so the caller's view does not apply.
    pub(crate) fn backfill_index(&self, known: &HashSet<&str>) -> ApiResult<()> {
        let mut runs = self.banks.store.runs_here();
        runs.retain(|info| !known.contains(info.id.to_string().as_str()));
        runs.iter().try_for_each(|info| self.index_ended(info))
    }
}

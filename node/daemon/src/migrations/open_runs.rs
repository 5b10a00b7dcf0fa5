//! Moves the usage of the recorded runs that release 0.1.8 has left open from `hooks/turns` into the run log.

use folklore_api::{ApiResult, TimeMs};
use folklore_formats::usage::UsageByModel;
use folklore_ingest::Ingest;
use folklore_recall::TrialRun;
use folklore_run_log::{LiveRuns, ReportedCall};
use folklore_store::storage::runs::log::RunInfo;
use serde::Deserialize;

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Report {
    Call {
        id: u64,
        after_step: u32,
        received: TimeMs,
        began: Option<TimeMs>,
        duration_ms: Option<u64>,
        tokens: UsageByModel,
    },
    /// Lessons that the run was given. `id` stands for their text.
    Text { id: u64, after_step: u32, bytes: usize },
}

pub(super) fn convert(ingest: &Ingest, live_runs: &LiveRuns) -> ApiResult<()> {
    for info in ingest.store().runs_here() {
        let is_open_here = info.ended.is_none() && info.copy_of.is_none() && !info.is_state();
        if is_open_here && live_runs.text_of_recorded(&info)?.is_empty() {
            convert_run(live_runs, &info, ingest.usage().turns.earlier_reports(&TrialRun::of(&info).key))?;
        }
    }
    Ok(())
}

fn convert_run(live_runs: &LiveRuns, info: &RunInfo, reports: Vec<Report>) -> ApiResult<()> {
    let mut calls = Vec::new();
    for report in reports {
        match report {
            Report::Call { id, after_step, received, began, duration_ms, tokens } => {
                calls.push(ReportedCall { id, after_step, received, began, duration_ms, tokens });
            }
            Report::Text { id, after_step, bytes } => {
                // Only the turns after a text have read it, so the later steps are not metered yet.
                let then = RunInfo { steps: after_step.min(info.steps), ..info.clone() };
                live_runs.with_recorded(&then, |run| {
                    run.add_text(None, &format!("{after_step} {id}"), bytes);
                    Ok(())
                })?;
            }
        }
    }
    live_runs.with_recorded(info, |run| {
        for call in calls {
            run.meter_call(call);
        }
        Ok(())
    })
}

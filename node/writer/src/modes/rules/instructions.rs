//! Chooses the instructions from the files in `prompts/`, by the runs' grades and the state of the rules.

use folklore_model_jobs::has_obstacle;
use folklore_protocol::Outcome;
use folklore_run_log::Inquiry;

use crate::{
    input::JobInput,
    reflection::{PASSED, RECOVERED, REVISION, Reflection},
};

/// So many of the latest runs are also counted by themselves, because a long record would hide a recent fall.
const RECENT_RUNS: usize = 20;

/// The instructions that follow the runs.
pub(super) fn question(shown: &Reflection) -> String {
    totals(&shown.input) + &shown.question(about_runs(&shown.input), about_lessons(shown))
}

/// How the agent's latest runs were graded. Empty unless the job reads live runs.
fn totals(input: &JobInput) -> String {
    let job = &input.job;
    let latest = &job.latest_passes;
    if latest.len() < 2 {
        return String::new();
    }
    let count = |runs: &[bool]| {
        let passed = runs.iter().filter(|has_passed| **has_passed).count();
        format!("latest {} graded runs, {passed} passed and {} failed", runs.len(), runs.len() - passed)
    };
    let mut text = format!("Of the agent's {}.", count(latest));
    if latest.len() > RECENT_RUNS {
        text += &format!(" Of its {}.", count(&latest[..RECENT_RUNS]));
    }
    text += "\n";
    if latest.len() > job.others.len() + usize::from(input.has_run()) {
        text += prompt!("totals");
    }
    text
}

fn about_runs(input: &JobInput) -> Vec<&'static str> {
    let mut parts = Vec::from_iter(match input.source.inquiry {
        Some(Inquiry::Guess { .. }) => Some(prompt!("trials")),
        Some(Inquiry::Revision { .. }) => Some(REVISION),
        Some(Inquiry::Merge { .. }) => Some(prompt!("merge")),
        Some(Inquiry::Verification { .. }) => Some(prompt!("verification")),
        Some(Inquiry::Relearning(_)) => Some(prompt!("relearning")),
        Some(Inquiry::History { .. }) => Some(prompt!("history")),
        None if input.grade.correction.is_some() => None,
        None if input.grade.outcome != Outcome::Success => Some(prompt!("verdicts")),
        None if has_obstacle(&input.transcript.steps) => Some(RECOVERED),
        None if input.is_sample() => Some(PASSED),
        None => None,
    });
    if input.job.has_precedents {
        parts.push(prompt!("precedents"));
    }
    if matches!(input.source.inquiry, Some(Inquiry::History { is_dated: false, .. })) {
        parts.push(prompt!("undated"));
    }
    if input.job.others.iter().any(|other| other.grade.score.is_some()) {
        parts.push(prompt!("scores"));
    }
    parts
}

fn about_lessons(Reflection { input, known, removed, .. }: &Reflection) -> Vec<&'static str> {
    let parts = [
        (prompt!("disagreement"), input.has_run() && known.iter().any(|known| known.former.is_some())),
        (prompt!("worse"), known.iter().any(|known| known.is_shown && known.better.is_some())),
        (prompt!("removed"), !removed.is_empty()),
        (prompt!("rare"), input.job.is_rare),
        (prompt!("disputed"), input.source.is_merge() && known.iter().any(|known| known.is_disputed)),
    ];
    parts.into_iter().filter(|(_, applies)| *applies).map(|(part, _)| part).collect()
}

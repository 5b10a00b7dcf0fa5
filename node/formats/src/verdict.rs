//! Converts the verdicts that formats record to run outcomes.

mod label;
mod words;

pub(crate) use label::Label;
pub use words::verdict_words;
pub(crate) use words::{Clarity, read_verdict};

use folklore_store::run::{RunOutcome, RunStatus};

/// The outcome for a Boolean verdict, which is unlabelled without one.
pub(super) fn judged(success: Option<bool>, judge: &str) -> RunOutcome {
    let Some(success) = success else { return RunOutcome::default() };
    let status = if success { RunStatus::Success } else { RunStatus::Failure };
    RunOutcome { status, judged_by: Some(judge.to_owned()), ..RunOutcome::default() }
}

/// The outcome for a reward, if it is between 0 and 1.
pub(super) fn rewarded(reward: Option<f64>, judge: &str) -> Option<RunOutcome> {
    let (status, milli) = from_reward(reward?)?;
    Some(RunOutcome { status, reward_milli: Some(milli), judged_by: Some(judge.to_owned()), ..RunOutcome::default() })
}

pub(super) fn unlabelled(reason: Option<String>) -> RunOutcome {
    RunOutcome { reason, ..RunOutcome::default() }
}

/// A reward between 0 and 1 as a status and thousandths; `None` outside that range, where it is no reward.
/// Within a millionth of 1 is success, as tau-bench itself counts it.
pub(super) fn from_reward(reward: f64) -> Option<(RunStatus, i32)> {
    const SLACK: f64 = 1e-6;
    if !reward.is_finite() || !(-SLACK..=1.0 + SLACK).contains(&reward) {
        return None;
    }
    let status = match reward {
        r if (r - 1.0).abs() <= SLACK => RunStatus::Success,
        r if r.abs() <= SLACK => RunStatus::Failure,
        _ => RunStatus::Partial,
    };
    // In range by the check above.
    Some((status, (reward * 1000.0).round() as i32))
}

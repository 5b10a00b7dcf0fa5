//! The questions that code asks where the writer has asked none.

use folklore_ingest::WaitingLesson;
use folklore_model_jobs::shortened;
use folklore_protocol::canonical::single_spaced;
use folklore_run_log::Complaint;

use crate::reflection::findings::Finding;

const QUOTED_BYTES: usize = 400;

/// Always says whose word it is, so that the writer's question cannot pass a user's rule off as the team's.
pub(super) fn complaint(complaint: &Complaint, finding: &Finding, holds_change: bool) -> String {
    let brief = |text: &str| shortened(&single_spaced(text), QUOTED_BYTES);
    let opening = match &complaint.rejected_call {
        Some(call) if complaint.words.is_empty() => format!("The call {} was rejected.", brief(call)),
        Some(call) => format!("The call {} was rejected: \"{}\"", brief(call), brief(&complaint.words)),
        None => format!("A user complained: \"{}\"", brief(&complaint.words)),
    };
    let question = match finding.question.as_str() {
        _ if holds_change => "Should agents get the change that the writer drew from that?",
        "" => "Is that right, so that the agent should learn from it?",
        asked => asked,
    };
    format!("{opening} {question}")
}

pub(super) fn held_fix(waiting: &WaitingLesson) -> String {
    let reason = waiting.concern.as_deref().unwrap_or("has words that may be private");
    format!("The fix for this run's feedback {reason}. Should agents get it?")
}

pub(super) fn no_change(finding: &Finding, was_refused: bool) -> String {
    let mut text = String::from(if was_refused {
        "A guard refused the fix that the writer drew from this run's feedback."
    } else {
        "The writer changed nothing after this run's feedback."
    });
    if !finding.cause.is_empty() {
        text += &format!(" Its finding: \"{}\"", finding.cause);
    }
    text + " What should the agent do differently?"
}

/// It has no count, so that reading the run again asks the same question.
pub(super) fn failed_fix(name: &str) -> String {
    format!("Runs keep making the mistake \"{name}\", although they are given its fix. What should the agent be told?")
}

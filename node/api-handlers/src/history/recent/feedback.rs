//! Reads the feedback on a run of a list.

use folklore_api::{ApiResult, Feedback, TimeMs};
use folklore_privacy::redacted;
use folklore_protocol::{Outcome, RunDigest};
use folklore_recall::TrialRun;
use folklore_run_log::open_recorded_run_id;
use folklore_store::run::{one_line, shorten};
use folklore_writer::{FeedbackOn, add_current_grade};

use super::{listed::Listed, unless_unreadable};
use crate::history::History;

/// The pieces of feedback that a list shows of one run.
const MAX_LINES: usize = 3;
const MAX_LINE_BYTES: usize = 300;

impl History {
    /// All that says that the run went wrong, oldest first. The caller has checked that the run may be read.
    pub(super) fn adverse_feedback(&self, run: &Listed) -> ApiResult<Vec<Feedback>> {
        let logged = |id: &str| self.lesson_writer.feedback(FeedbackOn::Logged(id));
        let (mut feedback, digest): (_, Option<RunDigest>) = match run {
            Listed::Open { recorded: Some(info), .. } => {
                (logged(&open_recorded_run_id(&TrialRun::of(info).key.id))?, None)
            }
            Listed::Open { summary, .. } => (logged(&summary.id)?, None),
            Listed::Conversation(row) => (logged(&row.id)?, row.digest),
            Listed::Stored(_, digest, _) => (Vec::new(), Some(*digest)),
        };
        let mut reason = String::new();
        if let Some(stored) = digest.and_then(|digest| unless_unreadable(self.finder.load(digest))) {
            feedback.extend(self.lesson_writer.feedback(FeedbackOn::Finished(stored.bank.id, &stored.run))?);
            reason = stored.run.outcome.reason.unwrap_or_default();
        }
        add_current_grade(&mut feedback, run.outcome(), &reason, TimeMs(run.touched_ms()));
        feedback.retain(|it| !matches!(it, Feedback::Grade { outcome: Outcome::Success, .. }));
        feedback.sort_by_key(Feedback::at);
        Ok(feedback)
    }
}

/// What a search reads.
pub(super) fn searched_text(feedback: &[Feedback]) -> String {
    let mut texts = Vec::new();
    for piece in feedback {
        texts.push(piece.to_string());
        if let Feedback::Correction { reason, .. } = piece {
            texts.push(reason.clone());
        }
    }
    redacted(&texts.join("\n"))
}

/// What a list shows: the latest pieces. It has the outcome already, so a grade without a reason is left out.
pub(super) fn brief_lines(feedback: &[Feedback]) -> Vec<String> {
    let mut lines = Vec::new();
    for piece in feedback {
        let text = match piece {
            Feedback::Grade { reason, .. } => reason.clone(),
            other => other.to_string(),
        };
        let line = shorten(&one_line(&redacted(&text)), MAX_LINE_BYTES);
        if !line.is_empty() && !lines.contains(&line) {
            lines.push(line);
        }
    }
    lines.split_off(lines.len().saturating_sub(MAX_LINES))
}

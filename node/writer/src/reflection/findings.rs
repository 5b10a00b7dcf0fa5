//! The *findings* of an answer: for each point of a run's feedback, its cause, its mistake, and its fix or a question.
//!
//! A reviewer writes "The refund belongs on the gift card." The writer's finding names the mistake, "refunds to the
//! wrong payment method", and the operation that adds a check. Code links the two, decides whether the check must
//! [wait](holds), and makes up a finding for each run that the writer has left out.

mod complaints;
mod holds;
mod prompt;
mod reading;
mod runs;

use folklore_ingest::SourceId;
use folklore_protocol::LessonId;

pub(crate) use self::{
    reading::{Accepted, StatedFindings},
    runs::RunRef,
};

#[derive(Debug, Clone, Default)]
pub(crate) struct Findings {
    pub points: Vec<Finding>,
    /// Pairs of known mistakes that are the same, by their positions among those shown.
    pub same: Vec<(usize, usize)>,
}

/// One point of feedback. The operations that write its fix [name it](super::Note::findings).
#[derive(Debug, Clone, Default)]
pub(crate) struct Finding {
    /// Never empty.
    pub runs: Vec<SourceId>,
    /// Empty if code has made the finding.
    pub cause: String,
    pub mistake: Option<MistakeName>,
    /// The existing lessons that fix it.
    pub lessons: Vec<LessonId>,
    /// The lessons whose retirement fixes it.
    pub retired: Vec<LessonId>,
    /// Some words of the line that has its fix. May be empty.
    pub line: String,
    /// Its fix goes against a written policy, or against the user's stated wish.
    pub is_conflict: bool,
    /// Empty if the writer asks nothing.
    pub question: String,
    pub backing: Backing,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum MistakeName {
    /// Its position among the mistakes shown.
    Known(usize),
    New(String),
}

/// Whose word a finding rests on.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Backing {
    #[default]
    Team,
    /// A complaint, and these words of the run before it.
    Evidence(String),
    ComplaintOnly,
}

/// The part of a note that waits for the operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Hold {
    pub reason: HoldReason,
    /// `None` for all that the note changes.
    pub line: Option<String>,
    /// The finding whose question decides on it. `None` if an earlier question does, or only `review`.
    pub finding: Option<usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HoldReason {
    Complaint,
    Conflict,
    AlreadyAsked,
}

impl Hold {
    pub fn covers(&self, line: &str) -> bool {
        self.line.as_ref().is_none_or(|held| held.trim() == line.trim())
    }

    /// Completes "it …" in `review`.
    pub fn concern(&self) -> String {
        String::from(match self.reason {
            HoldReason::Complaint => "rests on a user's complaint, which the run does not bear out",
            HoldReason::Conflict => "follows a reviewer against a written policy or the user's stated wish",
            HoldReason::AlreadyAsked => "repeats a change that waits for the answer to a question",
        })
    }
}

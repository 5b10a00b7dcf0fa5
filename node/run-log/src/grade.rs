//! The grade of a case: how the agent did, and what would have been right.

use std::cmp::Ordering;

use folklore_api::{EXPECTED_ANSWER, is_same_score};
use folklore_protocol::{Outcome, RunDigest};
use serde::{Deserialize, Serialize};

// The wording of a call that staff have rejected. Stored corrections have it, so never reword it.
const REJECTED_CALL: &str = "Staff rejected the call ";
const WITH_REASON: &str = " for this reason: ";
const WITHOUT_REASON: &str = " and gave no reason.";

/// What a grader has said about a case, without secrets.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(from = "StoredGrade")]
pub struct CaseGrade {
    pub outcome: Outcome,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub score: Option<f64>,
    /// The grader's explanation of an outcome that has no correction. May be empty.
    pub reason: String,
    /// The right answer. Unless the case has passed, the correction states it too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected: Option<String>,
    pub correction: Option<Correction>,
    /// Whether the latest correction says more than the right answer.
    pub is_corrected_in_words: bool,
    /// Orders the cases of the evidence, and tells a case's grades apart. Zero for a case that is not kept there.
    pub graded_ms: u64,
    /// Oldest first. They do not change the outcome, which only the team can give.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub complaints: Vec<Complaint>,
}

/// A user's word that a run went wrong. It may be mistaken or hostile, so it never sets a rule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Complaint {
    /// What the user said, or the reason of a rejection. May be empty for a rejection.
    pub words: String,
    /// The call that was rejected, with its arguments.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejected_call: Option<String>,
}

impl CaseGrade {
    /// Whether a grader, a reviewer or a user has said that the run went wrong.
    pub fn has_feedback(&self) -> bool {
        matches!(self.outcome, Outcome::Failure | Outcome::Partial)
            || self.correction.is_some()
            || !self.complaints.is_empty()
    }

    /// What the team has said about the run: its corrections and the grader's reason.
    pub fn teams_words(&self) -> Vec<&str> {
        let mut texts = self.correction.as_ref().map(Correction::texts).unwrap_or_default();
        texts.push(&self.reason);
        texts.retain(|text| !text.is_empty());
        // A prompt shows the correction only if the team has said something.
        if texts.is_empty() && self.correction.is_some() {
            texts.push("Staff rejected a call and gave no reason.");
        }
        texts
    }

    pub fn rank(&self) -> Rank {
        Rank { outcome: self.outcome, score: self.score }
    }
}

impl From<Outcome> for CaseGrade {
    fn from(outcome: Outcome) -> Self {
        Self {
            outcome,
            score: None,
            reason: String::new(),
            expected: None,
            correction: None,
            is_corrected_in_words: false,
            graded_ms: 0,
            complaints: Vec::new(),
        }
    }
}

impl Default for CaseGrade {
    fn default() -> Self {
        Outcome::Unknown.into()
    }
}

/// A grade as any release has written it.
#[derive(Deserialize)]
struct StoredGrade {
    outcome: Outcome,
    score: Option<f64>,
    #[serde(default)]
    reason: String,
    expected: Option<String>,
    correction: Option<Correction>,
    /// Absent if the release had the expected answer only as the last sentence of the correction.
    is_corrected_in_words: Option<bool>,
    #[serde(default)]
    graded_ms: u64,
    #[serde(default)]
    complaints: Vec<Complaint>,
}

impl From<StoredGrade> for CaseGrade {
    fn from(stored: StoredGrade) -> Self {
        let StoredGrade {
            outcome,
            score,
            reason,
            mut expected,
            correction,
            is_corrected_in_words,
            graded_ms,
            complaints,
        } = stored;
        let is_corrected_in_words = match (is_corrected_in_words, &correction) {
            (Some(stated), _) => stated,
            (None, None) => false,
            (None, Some(correction)) => {
                let text = &correction.latest.text;
                expected = text.split_once(EXPECTED_ANSWER).map(|(_, answer)| answer.to_owned());
                !text.starts_with(EXPECTED_ANSWER)
            }
        };
        Self { outcome, score, reason, expected, correction, is_corrected_in_words, graded_ms, complaints }
    }
}

/// A grade, as far as it orders the attempts at one task.
#[derive(Debug, Clone, Copy)]
pub struct Rank {
    pub outcome: Outcome,
    pub score: Option<f64>,
}

impl Rank {
    /// Greater if it is better. A pass outranks any failure.
    pub fn compare(&self, other: &Self) -> Ordering {
        let by_outcome = (self.outcome == Outcome::Success).cmp(&(other.outcome == Outcome::Success));
        if is_same_score(self.score, other.score) {
            return by_outcome;
        }
        by_outcome.then(self.score.partial_cmp(&other.score).unwrap_or(Ordering::Equal))
    }
}

/// What would have been right, according to a grader or a reviewer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CorrectionText {
    pub text: String,
    /// The judge's explanation of the outcome. May be empty.
    pub reason: String,
}

impl CorrectionText {
    pub(crate) fn of_rejection(call: &str, reason: &str) -> Self {
        let link = if reason.is_empty() { WITHOUT_REASON } else { WITH_REASON };
        Self { text: format!("{REJECTED_CALL}{call}{link}{reason}"), reason: String::new() }
    }

    /// Its text without a rejected call, whose arguments a customer or a tool's result may have dictated.
    fn teams_text(&self) -> &str {
        match self.text.strip_prefix(REJECTED_CALL) {
            None => &self.text,
            Some(rest) if rest.ends_with(WITHOUT_REASON) => "",
            // The arguments may imitate the wording, so only its last occurrence counts.
            Some(rest) => rest.rsplit_once(WITH_REASON).map_or(self.text.as_str(), |(_, reason)| reason),
        }
    }
}

/// The corrections of one run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Correction {
    #[serde(flatten)]
    pub latest: CorrectionText,
    /// Oldest first.
    #[serde(default)]
    pub earlier: Vec<CorrectionText>,
    /// Whether the run has had still earlier ones, which are no longer kept.
    #[serde(default)]
    pub is_incomplete: bool,
    /// The digests by which lessons cite the run.
    pub runs: Vec<RunDigest>,
}

impl Correction {
    /// Whether the run has had an earlier correction, which the latest one may overrule.
    pub fn is_amendment(&self) -> bool {
        !self.earlier.is_empty() || self.is_incomplete
    }

    /// Oldest first.
    pub fn remarks(&self) -> impl DoubleEndedIterator<Item = &CorrectionText> {
        self.earlier.iter().chain([&self.latest])
    }

    /// What the team has written, which for a rejected call is only the reason. Some texts may be empty.
    pub fn texts(&self) -> Vec<&str> {
        self.remarks().flat_map(|remark| [remark.teams_text(), remark.reason.as_str()]).collect()
    }

    /// Whether the latest thing that the team has written says more than the right answer.
    pub fn is_in_words(&self) -> bool {
        let latest = self.remarks().map(CorrectionText::teams_text).rfind(|text| !text.is_empty());
        latest.is_some_and(|text| !text.starts_with(EXPECTED_ANSWER))
    }
}

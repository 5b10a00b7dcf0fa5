//! What the name of a score or a field says about its value.

use serde_json::Value;

use crate::{identifier::spaced_words, json::same_name};

/// Names of the right answer, the preferred one first.
pub(super) const EXPECTED: [&str; 18] = [
    "expected",
    "expected_output",
    "expected_answer",
    "expected_response",
    "correct_answer",
    "right_answer",
    "corrected_output",
    "corrected_answer",
    "ground_truth",
    "gold",
    "gold_answer",
    "ideal",
    "ideal_answer",
    "reference_answer",
    "reference_output",
    "reference_outputs",
    "reference",
    "target",
];
const CORRECTIONS: [&str; 2] = ["correction", "corrections"];

/// Words that say who judged, or that the whole answer was judged. Any other word narrows a name: `format_correct`.
const QUALIFIERS: [&str; 18] = [
    "is",
    "was",
    "user",
    "human",
    "customer",
    "expert",
    "reviewer",
    "llm",
    "judge",
    "eval",
    "evaluator",
    "grader",
    "final",
    "overall",
    "answer",
    "response",
    "output",
    "task",
];
/// Last words that add nothing to a name, as in `correctness_score`.
const SUFFIXES: [&str; 6] = ["score", "result", "label", "value", "status", "check"];
/// Qualifiers that name a score by themselves, as in `llm_judge`.
const JUDGES: [&str; 4] = ["judge", "eval", "evaluator", "grader"];

const VERDICTS: [&str; 19] = [
    "success",
    "successful",
    "resolved",
    "solved",
    "pass",
    "passed",
    "pass fail",
    "correct",
    "correctness",
    "factual correctness",
    "accuracy",
    "accurate",
    "exact match",
    "match",
    "equivalence",
    "reward",
    "verdict",
    "grade",
    "outcome",
];
const OBJECTIONS: [&str; 4] = ["incorrect", "wrong", "failed", "failure"];
const OPINIONS: [&str; 15] = [
    "feedback",
    "explicit feedback",
    "thumb",
    "thumbs",
    "thumbs up",
    "thumbs up down",
    "vote",
    "like",
    "liked",
    "helpful",
    "approved",
    "approval",
    "accepted",
    "satisfied",
    "score",
];
const RATINGS: [&str; 7] = ["rating", "star rating", "stars", "csat", "satisfaction", "quality", "helpfulness"];
const COMMENTS: [&str; 4] = ["comment", "comments", "note", "review comment"];

/// What a score is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Meaning {
    /// Whether the run was right. A number from 0 to 1 is its reward.
    Verdict,
    /// Whether the run was wrong.
    Objection,
    /// Whether somebody liked the answer. A fraction has no known pass mark.
    Opinion,
    /// Like an opinion, but a number has no usual scale: 1 may be the worst of five stars.
    Rating,
    /// The right answer.
    Expected,
    /// What would have been right, in words.
    Correction,
    /// Words that are a correction only if the run has failed.
    Remark,
    /// Words that explain an outcome.
    Comment,
    /// Anything else, such as `toxicity` or `latency`.
    Aspect,
}

impl Meaning {
    pub(super) fn of(name: &str, value: &Value) -> Self {
        let is_plain_verdict = |text: &str| ["correct", "incorrect", "wrong"].iter().any(|it| same_name(text, it));
        match Self::of_name(name) {
            Self::Opinion if super::is_prose(value) => Self::Remark,
            Self::Aspect if !is_about_a_part(name) && value.as_str().is_some_and(is_plain_verdict) => Self::Verdict,
            meaning => meaning,
        }
    }

    pub(crate) fn of_name(name: &str) -> Self {
        if EXPECTED.iter().any(|known| same_name(name, known)) {
            return Self::Expected;
        }
        let all = words(name);
        let mut words: Vec<&str> = all.iter().map(String::as_str).filter(|word| !QUALIFIERS.contains(word)).collect();
        if words.len() > 1 {
            words.pop_if(|last| SUFFIXES.contains(last));
        }
        match words.join(" ").as_str() {
            "" if all.last().is_some_and(|last| JUDGES.contains(&last.as_str())) => Self::Opinion,
            subject if VERDICTS.contains(&subject) => Self::Verdict,
            subject if OBJECTIONS.contains(&subject) => Self::Objection,
            subject if OPINIONS.contains(&subject) => Self::Opinion,
            subject if RATINGS.contains(&subject) => Self::Rating,
            subject if CORRECTIONS.contains(&subject) => Self::Correction,
            "critique" => Self::Remark,
            subject if COMMENTS.contains(&subject) => Self::Comment,
            _ => Self::Aspect,
        }
    }

    /// Whether it may give a run its outcome.
    pub(crate) fn is_grade(self) -> bool {
        matches!(self, Self::Verdict | Self::Objection | Self::Opinion | Self::Rating)
    }
}

/// Whether a name, unlike `review` or `label`, says which property of a run was judged.
fn is_about_a_part(name: &str) -> bool {
    const GENERAL: [&str; 6] = ["review", "annotation", "assessment", "evaluation", "judgement", "judgment"];
    let is_general = |word: &str| QUALIFIERS.contains(&word) || SUFFIXES.contains(&word) || GENERAL.contains(&word);
    !words(name).iter().all(|word| is_general(word))
}

/// `userFeedback` or `User-Feedback` as `user` and `feedback`.
fn words(name: &str) -> Vec<String> {
    spaced_words(name, char::is_alphanumeric).split_whitespace().map(str::to_owned).collect()
}

//! Draws one conclusion from all the scores of a run.

use std::collections::BTreeSet;

use folklore_protocol::canonical::shorten;
use folklore_store::run::{RunOutcome, RunStatus, one_line};

use super::{Judge, MAX_CORRECTION_BYTES, Meaning, Scales, Score, is_blank, scales::Unclear};

const REMEDY: &str = "to use it, give each run's verdict with --outcomes, in a table of id,success";
const MAX_NAME_BYTES: usize = 48;

/// What the scores of one run say.
#[derive(Debug, Default)]
pub(crate) struct Review {
    /// Its status is unknown if no score decides.
    pub outcome: RunOutcome,
    pub expected: Option<String>,
    /// Oldest first.
    pub corrections: Vec<String>,
    /// Words that are corrections if the run has failed.
    pub remarks: Vec<String>,
    /// Words that explain an outcome, other than those of the deciding scores.
    pub comments: Vec<String>,
    /// Whether a score should have decided, but could not be read or was contradicted.
    pub is_unclear: bool,
    /// Grades that could not be used, with the remedy.
    pub problems: Vec<String>,
    /// Texts that were left out, with the remedy.
    pub too_long: Vec<String>,
    /// Scores that judge something else, with the remedy. They matter only if the run gets no outcome.
    pub unused: Vec<String>,
}

impl Review {
    pub(crate) fn of(mut scores: Vec<Score>, scales: &Scales) -> Self {
        // The sort is stable: scores without a time stay as the file has them.
        scores.sort_by_key(|score| score.at_ms);
        let mut review = Self::default();
        let mut grades = Vec::new();
        for score in &scores {
            match score.meaning {
                _ if is_blank(&score.value) => review.comments.extend(comment(score)),
                Meaning::Comment => review.comments.push(score.text()),
                Meaning::Expected | Meaning::Correction | Meaning::Remark => review.add_words(score),
                Meaning::Aspect => {
                    review.unused.push(format!("{} does not say whether a run was right: {REMEDY}", named(score)));
                }
                Meaning::Verdict | Meaning::Objection | Meaning::Opinion | Meaning::Rating => grades.push(score),
            }
        }
        let best = grades.iter().map(|score| rank(score)).min();
        let (deciding, outranked): (Vec<_>, Vec<_>) = grades.into_iter().partition(|score| Some(rank(score)) == best);
        review.decide(&deciding, scales);
        // A user's complaint still explains a failure that a check has found.
        for score in outranked.into_iter().filter(|score| score.judge != Judge::Model) {
            if !scales.read(score).is_ok_and(|label| label.status == RunStatus::Success) {
                review.comments.extend(comment(score));
            }
        }
        review
    }

    fn add_words(&mut self, score: &Score) {
        let text = score.text();
        if text.len() > MAX_CORRECTION_BYTES {
            let limit = MAX_CORRECTION_BYTES / 1024;
            self.too_long.push(format!("{} has more than {limit} KiB, and was left out: shorten it", named(score)));
            return;
        }
        match score.meaning {
            Meaning::Expected if score.is_of_step => {
                self.corrections.push(format!("One step should have given: {text}"))
            }
            Meaning::Expected => self.expected = Some(text),
            Meaning::Correction if self.corrections.last() == Some(&text) => {}
            Meaning::Correction => self.corrections.push(text),
            _ => self.remarks.push(text),
        }
        self.comments.extend(comment(score));
    }

    /// Sets the outcome from scores of one rank, if those that can be read agree.
    fn decide(&mut self, scores: &[&Score], scales: &Scales) {
        let mut verdicts = Vec::new();
        for &score in scores {
            match scales.read(score) {
                Ok(label) => verdicts.push((score, label)),
                Err(Unclear::WideScale) => self.problems.push(format!(
                    "{} has an unknown scale, and its 1 may have counted as a pass in another file or far earlier in \
                     this one: {REMEDY}",
                    named(score)
                )),
                Err(Unclear::Scale) => {
                    self.problems.push(format!("{} has an unknown scale or pass mark: {REMEDY}", named(score)));
                }
                Err(Unclear::Word) => {
                    self.problems.push(format!("{} has a value that is no pass or failure: {REMEDY}", named(score)));
                }
            }
        }
        match verdicts.first() {
            Some((score, first)) if verdicts.iter().all(|(_, label)| label.status == first.status) => {
                self.outcome.status = first.status;
                self.outcome.reward_milli = first.reward_milli;
                self.outcome.judged_by = Some(format!("{} {}", score.noun, score.name));
            }
            Some(_) => {
                let names: BTreeSet<_> = verdicts.iter().map(|(score, _)| named(score)).collect();
                let names = Vec::from_iter(names).join(" and ");
                self.problems.push(format!("the values of {names} conflict for one run: {REMEDY}"));
            }
            None => {}
        }
        self.is_unclear = !scores.is_empty() && self.outcome.status == RunStatus::Unknown;
        if self.outcome.status != RunStatus::Success {
            self.outcome.reason =
                scores.iter().filter_map(|score| comment(score)).reduce(|all, next| all + "\n" + &next);
        }
    }
}

/// The lowest rank decides: a model never overrules anybody, and being right counts for more than being liked.
fn rank(score: &Score) -> (bool, bool, bool, Judge) {
    let is_opinion = matches!(score.meaning, Meaning::Opinion | Meaning::Rating);
    (score.judge == Judge::Model, score.is_of_step, is_opinion, score.judge)
}

fn comment(score: &Score) -> Option<String> {
    Some(score.comment.trim().to_owned()).filter(|text| !text.is_empty())
}

fn named(score: &Score) -> String {
    format!("the {} '{}'", score.noun, shorten(&one_line(&score.name), MAX_NAME_BYTES))
}

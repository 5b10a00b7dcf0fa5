//! What the end of a conversation says, and what follows from that alone.

use folklore_api::{FOLLOWS_EXCEPTION, Grade, NO_AUTHOR};
use folklore_model_jobs::{Models, RunFacts};
use folklore_protocol::LessonId;
use folklore_store::run::{Run, RunOutcome};

use super::finished_runs::complete;

const EXPIRED: &str = "the correction was not kept, because its conversation is deleted: see hooks.keep_seconds";

pub(super) struct EndReport {
    pub grade: Grade,
    /// The agent's last words.
    pub answer: Option<String>,
    /// All that the agent has said with the end, without secrets.
    pub last_words: Vec<String>,
    pub models: Models,
    /// Whether the conversation had an outcome before this end.
    pub had_outcome: bool,
    /// If the grade has replaced its corrections, the lessons from it that stay in use.
    pub staying_lessons: Vec<LessonId>,
}

impl EndReport {
    pub fn has_model(&self) -> bool {
        self.models.author().is_some()
    }

    /// Whether it has an outcome or a right answer.
    pub fn has_grade(&self) -> bool {
        self.grade.known_outcome().is_some() || self.grade.expected.is_some()
    }

    /// Whether the conversation becomes a finished run. `keeps_answers` is true in a bank with examples or precedents.
    pub fn has_run_stored(&self, facts: &RunFacts, is_correction_queued: bool, keeps_answers: bool) -> bool {
        let needs_verdict = self.models.is_requested && facts.has_steps && !is_correction_queued;
        let corrects_answers = self.grade.correction.is_some() && keeps_answers;
        let changes_answer = self.grade.expected.is_some() || self.grade.replaces_corrections();
        facts.is_graded() || changes_answer || corrects_answers || needs_verdict
    }

    /// Whether the grade says anything about the run's answers.
    pub fn has_answers(&self, keeps_answers: bool) -> bool {
        self.has_grade() || self.grade.replaces_corrections() || (self.grade.correction.is_some() && keeps_answers)
    }

    /// Why no model reads the correction, for the case that it is not queued.
    pub fn unread_correction(&self, follows_exception: bool) -> Option<String> {
        let is_in_words = self.grade.correction.is_some();
        let reason = if follows_exception {
            is_in_words.then_some(FOLLOWS_EXCEPTION)
        } else if self.has_model() {
            self.grade.corrects().then_some(EXPIRED)
        } else {
            is_in_words.then_some(NO_AUTHOR)
        };
        reason.map(String::from)
    }

    /// A conversation's run with its grade and its last answer, as it is stored.
    pub fn graded_run(&self, mut run: Run) -> Run {
        let Grade { reason, judged_by, reward_milli, .. } = self.grade.clone();
        run.outcome = RunOutcome { reason, judged_by, reward_milli, ..run.outcome };
        complete(&mut run, self.answer.clone());
        run
    }
}

#[cfg(test)]
mod tests {
    use folklore_config::InductionOptions;
    use folklore_model_jobs::InductionPlan;
    use folklore_protocol::Outcome;

    use super::*;

    fn report(grade: Grade, has_model: bool) -> EndReport {
        let options = InductionOptions { model: Some("writer".into()), ..InductionOptions::default() };
        let model = InductionPlan::of(&options.with_provider("openai").unwrap()).unwrap();
        EndReport {
            grade,
            answer: None,
            last_words: Vec::new(),
            had_outcome: false,
            staying_lessons: Vec::new(),
            models: Models { reflection: has_model.then_some(model), ..Models::default() },
        }
    }

    fn corrected() -> Grade {
        Grade { correction: Some("Repair it.".into()), ..Outcome::Unknown.into() }
    }

    #[test]
    fn a_run_is_stored_only_if_something_will_use_it() {
        let ungraded = RunFacts { has_steps: true, ..RunFacts::default() };
        let graded = RunFacts { outcome: Some(Outcome::Success), ..ungraded };
        let mut plain = report(Outcome::Unknown.into(), true);
        assert!(!plain.has_run_stored(&ungraded, false, true));
        assert!(plain.has_run_stored(&graded, false, false));
        assert!(!report(corrected(), true).has_run_stored(&ungraded, true, false));
        assert!(report(corrected(), true).has_run_stored(&ungraded, true, true));
        plain.models.is_requested = true;
        assert!(plain.has_run_stored(&ungraded, false, false));
        assert!(!plain.has_run_stored(&RunFacts::default(), false, false));
    }

    #[test]
    fn a_correction_that_no_model_reads_gets_the_reason() {
        let expected = || Grade { expected: Some("repair".into()), ..Outcome::Failure.into() };
        for (grade, has_model, follows_exception, reason) in [
            (corrected(), false, false, Some(NO_AUTHOR)),
            (corrected(), true, false, Some(EXPIRED)),
            (corrected(), true, true, Some(FOLLOWS_EXCEPTION)),
            (expected(), true, false, Some(EXPIRED)),
            (expected(), false, false, None),
            (Outcome::Failure.into(), true, false, None),
        ] {
            assert_eq!(report(grade, has_model).unread_correction(follows_exception).as_deref(), reason);
        }
    }
}

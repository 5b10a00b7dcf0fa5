//! Tells redaction which words the writer's prompt gives as right answers.

use folklore_ingest::Ingest;
use folklore_privacy::{AnsweredCase, Answers};
use folklore_protocol::{LessonId, Outcome};

use crate::input::JobInput;

pub(super) fn answers_for(ingest: &Ingest, input: &JobInput, earlier_versions: &[LessonId]) -> Answers {
    let mut answers = Answers::default();
    answers.read_credentials(&input.source.instructions);
    let others = input.job.others.iter().map(|run| (&run.grade, &run.transcript));
    for (grade, transcript) in others.chain([(&input.grade, &input.transcript)]) {
        answers.read_credentials(&grade.reason);
        answers.read_case(&AnsweredCase {
            task: &transcript.task,
            steps: &transcript.steps,
            has_passed: grade.outcome == Outcome::Success && grade.correction.is_none(),
            expected: grade.expected.as_deref(),
            corrections: grade.correction.iter().flat_map(|correction| correction.texts()).collect(),
        });
    }
    let current = |id| ingest.library().current(&input.source.bank, id);
    for rule in earlier_versions.iter().filter_map(current) {
        answers.read_replaced_rule(&rule.lesson.content);
    }
    for rule in input.job.given_lessons.iter().filter_map(current) {
        answers.read_other_rule(&rule.lesson.content);
    }
    answers
}

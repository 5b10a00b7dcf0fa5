//! Tells redaction which words the writer's prompt gives as right answers.

use folklore_protocol::Outcome;

use crate::{
    learning::{
        ingest::Ingest,
        reflections::{digest::Digest, writer::Note},
    },
    privacy::sanitize::{AnsweredCase, Answers},
};

pub(super) fn answers_for(ingest: &Ingest, digest: &Digest, note: &Note) -> Answers {
    let mut answers = Answers::default();
    answers.read_credentials(&digest.source.instructions);
    let others = digest.job.others.iter().map(|run| (&run.grade, &run.transcript));
    for (grade, transcript) in others.chain([(&digest.grade, &digest.transcript)]) {
        answers.read_credentials(&grade.reason);
        answers.read_case(&AnsweredCase {
            task: &transcript.task,
            steps: &transcript.steps,
            has_passed: grade.outcome == Outcome::Success && grade.correction.is_none(),
            expected: grade.expected.as_deref(),
            corrections: grade.correction.iter().flat_map(|correction| correction.texts()).collect(),
        });
    }
    if digest.job.writes_rules {
        let current = |id| ingest.library().current(&digest.source.bank, id);
        for rule in note.replaces.iter().filter_map(current) {
            answers.read_replaced_rule(&rule.lesson.content);
        }
        for rule in digest.job.given_lessons.iter().filter_map(current) {
            answers.read_other_rule(&rule.lesson.content);
        }
    }
    answers
}

//! The `gen_ai.evaluation.result` events of OpenTelemetry's conventions for generative AI.

use std::collections::BTreeMap;

use folklore_store::run::RunOutcome;

use super::{span::Span, turn::key};
use crate::{
    NoteKind,
    details::DetailedRun,
    prelude::judged,
    scores::Score,
    value::{brief, text_of},
    verdict::{Clarity, read_verdict},
};

const EVENT: &str = "gen_ai.evaluation.result";
pub(super) const RESPONSE_ID: &str = "gen_ai.response.id";

/// An evaluator's result for one run.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Evaluation {
    /// The id of its trace, or else the [name of its response](super::Trace::response_name). Empty if it has neither.
    pub run: String,
    /// The name of its response, if `run` is a trace. That trace may be the grader's own.
    response: Option<String>,
    /// What was evaluated, such as `correctness`.
    pub name: String,
    /// The evaluator's reasons. May be empty.
    pub explanation: String,
    /// The right answer, from the attribute `folklore.expected`. May be empty.
    pub expected: String,
    /// Nanoseconds since 1970.
    pub time_ns: u64,
    label: String,
    score: Option<f64>,
}

impl Evaluation {
    /// Removes the evaluations from a span or a log record.
    pub(crate) fn take_from(span: &mut Span) -> Vec<Self> {
        let events: Vec<_> = span.events.extract_if(.., |(name, _)| name == EVENT).collect();
        let mut evaluations = Vec::new();
        for (_, fields) in events {
            let text = |name: &str| fields.get(name).map(text_of).unwrap_or_default();
            let mut response = response_name(&text(RESPONSE_ID));
            let run = if span.has_trace() { Some(span.trace_id.to_ascii_lowercase()) } else { response.take() };
            evaluations.push(Self {
                run: run.unwrap_or_default(),
                response,
                name: text("gen_ai.evaluation.name"),
                explanation: text("gen_ai.evaluation.explanation"),
                expected: text("folklore.expected"),
                time_ns: span.end.max(span.start),
                label: text("gen_ai.evaluation.score.label").trim().to_ascii_lowercase(),
                score: text("gen_ai.evaluation.score.value").parse().ok().filter(|score: &f64| score.is_finite()),
            });
        }
        evaluations
    }

    /// A copy that names its response, if it has both a trace and a response.
    pub(crate) fn by_response(&self) -> Option<Self> {
        Some(Self { run: self.response.clone()?, response: None, ..self.clone() })
    }

    /// What its label says, or else whether its score reaches `pass_mark`. `None` if neither decides.
    pub fn has_passed(&self, pass_mark: Option<f64>) -> Option<bool> {
        let by_score = self.score.zip(pass_mark).map(|(score, mark)| score >= mark);
        match read_verdict(&self.label) {
            Some((is_pass, Clarity::Label)) => Some(is_pass),
            Some((is_pass, Clarity::Judgement)) => by_score.or(Some(is_pass)),
            Some((_, Clarity::Reply)) | None => by_score,
        }
    }
}

/// A response's id is hashed, so that it needs no redaction.
pub(super) fn response_name(id: &str) -> Option<String> {
    (!id.is_empty()).then(|| format!("response-{:016x}", key(&[id])))
}

/// Gives an imported run the outcome and the right answer of its evaluations, and notes those that decide nothing.
pub(super) fn grade(read: &mut DetailedRun, mut evaluations: Vec<Evaluation>) {
    evaluations.sort_by_key(|evaluation| evaluation.time_ns);
    let Some(outcome) = outcome_of(evaluations.clone()) else {
        for Evaluation { name, .. } in &evaluations {
            let reason = format!(
                "the evaluation '{}' has no label such as pass or fail: to use it, give each run's verdict with \
                 --outcomes, in a table of id,success,expected",
                brief(name)
            );
            read.notes.push((NoteKind::UnreadGrade, reason));
        }
        return;
    };
    read.run.outcome = outcome;
    let expected = evaluations.into_iter().map(|evaluation| evaluation.expected).filter(|text| !text.is_empty());
    read.scores.extend(expected.map(|text| Score::new("attribute", "expected", text.into())));
}

/// The outcome of a whole trace: a failure if the latest evaluation of any name is one.
fn outcome_of(mut evaluations: Vec<Evaluation>) -> Option<RunOutcome> {
    evaluations.retain(|evaluation| evaluation.has_passed(None).is_some());
    if evaluations.is_empty() {
        return None;
    }
    let latest: BTreeMap<&str, &Evaluation> = evaluations.iter().map(|it| (it.name.as_str(), it)).collect();
    let failures = latest.values().filter(|evaluation| evaluation.has_passed(None) == Some(false));
    let explanations: Vec<&str> = failures.map(|evaluation| evaluation.explanation.as_str()).collect();
    let reason = Some(explanations.join("\n\n")).filter(|text| !text.trim().is_empty());
    Some(RunOutcome { reason, ..judged(Some(explanations.is_empty()), EVENT) })
}

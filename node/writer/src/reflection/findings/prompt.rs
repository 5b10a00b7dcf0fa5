//! The part of a prompt, and of its answer's schema, that asks for findings.

use folklore_ingest::Answer;
use folklore_model_jobs::{WHOLE, quoted, schema::object, shortened};
use serde_json::{Value, json};

use super::runs::RunRef;
use crate::reflection::{Reflection, schema::list_of};

const FINDINGS: &str = include_str!("../prompts/findings.txt");
const FINDINGS_OF_CHECKS: &str = include_str!("../prompts/findings_of_checks.txt");
const COMPLAINTS: &str = include_str!("../prompts/complaints.txt");
const SAME_MISTAKES: &str = include_str!("../prompts/same_mistakes.txt");
/// The room for the changes that wait for an answer.
const HELD_BYTES: usize = 3_000;

impl Reflection {
    /// Empty unless the answer is to have findings.
    pub(crate) fn request_for_findings(&self) -> String {
        if !self.asks_for_findings() {
            return String::new();
        }
        let runs = self.runs_with_feedback();
        let mut text = format!("\n{}{}", self.known_mistakes(&runs), self.earlier_questions(&runs));
        text += &format!("FEEDBACK\nThese runs have new feedback: {}.\n{FINDINGS}", numbers(runs.iter()));
        if self.writes_checks() {
            text += FINDINGS_OF_CHECKS;
        }
        if runs.iter().any(|run| !run.grade.complaints.is_empty()) {
            text += COMPLAINTS;
        }
        if self.may_join_mistakes() {
            text += SAME_MISTAKES;
        }
        text
    }

    /// The fields of an answer that come before its operations.
    pub(crate) fn findings_schema(&self) -> Vec<(&'static str, Value)> {
        if !self.asks_for_findings() {
            return Vec::new();
        }
        let text = || json!({"type": "string"});
        let mut finding =
            vec![("runs", list_of("integer")), ("cause", text()), ("mistake", text()), ("fixed_by", list_of("string"))];
        if self.writes_checks() {
            finding.extend([("line", text()), ("evidence", text()), ("conflict", json!({"type": "boolean"}))]);
        }
        finding.push(("question", text()));
        let mut fields = vec![("findings", json!({"type": "array", "items": object(finding)}))];
        if self.may_join_mistakes() {
            fields.push(("same", json!({"type": "array", "items": list_of("string")})));
        }
        fields
    }

    fn may_join_mistakes(&self) -> bool {
        self.input.job.feedback.mistakes.len() > 1
    }

    fn known_mistakes(&self, runs: &[RunRef<'_>]) -> String {
        let context = &self.input.job.feedback;
        if context.mistakes.is_empty() {
            return String::new();
        }
        let mut text = String::from("KNOWN MISTAKES\n");
        for (mistake, number) in context.mistakes.iter().zip(1..) {
            text += &format!("M{number}:\n{}", quoted(&mistake.name, WHOLE));
            let fixes = self.known.iter().zip(1..).filter(|(it, _)| it.is_shown && mistake.fixes.contains(&it.id));
            let labels = Vec::from_iter(fixes.map(|(_, number)| format!("L{number}")));
            if !labels.is_empty() {
                text += &format!("Its fix is in {}.\n", labels.join(", "));
            }
            let given = numbers(runs.iter().filter(|run| context.was_given_any(&run.id, &mistake.fix_versions)));
            if !given.is_empty() {
                text += &format!("These runs had been given its fix: {given}.\n");
            }
            if mistake.fix_failures > 0 {
                text += &format!("Earlier runs that made it in spite of a fix: {}.\n", mistake.fix_failures);
            }
        }
        text + "\n"
    }

    fn earlier_questions(&self, runs: &[RunRef<'_>]) -> String {
        let context = &self.input.job.feedback;
        let mut text = String::new();
        let held = Vec::from_iter(context.held.iter().flat_map(|held| &held.lines).map(String::as_str));
        if !held.is_empty() {
            let lines = quoted(&shortened(&held.join("\n"), HELD_BYTES), WHOLE);
            text += &format!("These lines wait for the operator. Do not write them again:\n{lines}\n");
        }
        for question in &context.questions {
            let Some(run) = runs.iter().find(|run| run.id == question.run) else { continue };
            let answer = match question.answer {
                Some(Answer::Yes) => "The answer was yes.",
                Some(Answer::No) => "The answer was no, so write no fix for it.",
                Some(Answer::InWords) => "The answer is among the run's corrections, and outranks any policy.",
                None => continue,
            };
            text += &format!("The operator was asked about run {}:\n{}", run.number, quoted(&question.text, WHOLE));
            text += &format!("{answer} That point is settled: it is no conflict, and needs no question.\n\n");
        }
        text
    }
}

fn numbers<'r, 'a: 'r>(runs: impl Iterator<Item = &'r RunRef<'a>>) -> String {
    Vec::from_iter(runs.map(|run| run.number.to_string())).join(", ")
}

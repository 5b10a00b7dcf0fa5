//! Reads the findings of an answer, and links them to its operations. A faulty finding is worth no second call: its
//! run then counts as left out.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{
    Backing, Finding, Findings, MistakeName,
    complaints::{ComplaintPhrases, is_borne_out},
    holds,
    runs::{RunRef, runs_of},
};
use crate::learning::{
    induction::quotation::single_spaced,
    lines,
    render::shortened,
    writer::reflection::{Operation, Reflection},
};

const MAX_FINDINGS: usize = 64;
/// The room for a cause, and for a question.
const TEXT_BYTES: usize = 800;
const NAME_BYTES: usize = 120;

/// A valid operation of an answer.
pub(crate) struct Accepted<'a> {
    /// Counts from 1, among all operations of the answer.
    pub number: usize,
    /// The operation as the model wrote it.
    pub value: &'a Value,
}

/// An answer's findings, before its operations are checked.
pub(crate) struct StatedFindings<'a> {
    shown: &'a Reflection,
    findings: Findings,
    /// For each finding, the numbers of the operations that fix it.
    operations: Vec<Vec<usize>>,
}

impl<'a> StatedFindings<'a> {
    /// `fields` are those of the answer beside its operations.
    pub fn read(shown: &'a Reflection, fields: &BTreeMap<String, Value>) -> Self {
        let mut stated = Self { shown, findings: Findings::default(), operations: Vec::new() };
        if !shown.asks_for_findings() {
            return stated;
        }
        let runs = shown.runs_with_feedback();
        let list = |name: &str| fields.get(name).and_then(Value::as_array).into_iter().flatten();
        for value in list("findings").filter(|value| value.is_object()).take(MAX_FINDINGS) {
            stated.add(value, &runs);
        }
        for pair in list("same").take(MAX_FINDINGS) {
            if let Some((one, other)) = stated.known_mistake(&pair[0]).zip(stated.known_mistake(&pair[1]))
                && one != other
            {
                stated.findings.same.push((one, other));
            }
        }
        stated
    }

    fn add(&mut self, value: &Value, with_feedback: &[RunRef<'_>]) {
        let listed = numbers(&value["runs"]);
        let runs = Vec::from_iter(with_feedback.iter().filter(|run| listed.contains(&run.number)));
        // A prompt with a single run shows no number.
        let runs = if runs.is_empty() && with_feedback.len() == 1 { vec![&with_feedback[0]] } else { runs };
        if runs.is_empty() {
            return;
        }
        let evidence = text(&value["evidence"], usize::MAX);
        let backing = if runs.iter().any(|run| run.has_teams_words()) {
            Backing::Team
        } else if runs.iter().any(|run| run.has_only_complaints() && is_borne_out(run, &evidence)) {
            Backing::Evidence(evidence)
        } else if runs.iter().any(|run| run.has_only_complaints()) {
            Backing::ComplaintOnly
        } else {
            Backing::Team
        };
        let labels = items(&value["fixed_by"]);
        let lessons = labels.iter().filter_map(|label| self.shown.known.get(numbered(label, 'L')?.checked_sub(1)?));
        self.findings.points.push(Finding {
            runs: runs.iter().map(|run| run.id).collect(),
            cause: text(&value["cause"], TEXT_BYTES),
            mistake: self.mistake(&value["mistake"]),
            lessons: lessons.filter(|known| known.is_shown).map(|known| known.id).collect(),
            retired: Vec::new(),
            line: lines::body(&text(&value["line"], usize::MAX)).to_owned(),
            is_conflict: value["conflict"] == true || value["conflict"] == "true",
            question: text(&value["question"], TEXT_BYTES),
            backing,
        });
        self.operations.push(labels.iter().filter_map(|label| numbered(label, 'O')).collect());
    }

    fn mistake(&self, value: &Value) -> Option<MistakeName> {
        if numbered(value, 'M').is_some() {
            return self.known_mistake(value).map(MistakeName::Known);
        }
        let name = text(value, NAME_BYTES);
        let mistakes = &self.shown.input.job.feedback.mistakes;
        match mistakes.iter().position(|known| lines::is_same(&known.name, &name)) {
            _ if name.is_empty() => None,
            Some(known) => Some(MistakeName::Known(known)),
            None => Some(MistakeName::New(name)),
        }
    }

    fn known_mistake(&self, label: &Value) -> Option<usize> {
        let position = numbered(label, 'M')?.checked_sub(1)?;
        (position < self.shown.input.job.feedback.mistakes.len()).then_some(position)
    }

    /// Whether an operation is the fix for a complaint. It may quote the user, because it waits unless it is borne out.
    pub fn answers_complaint(&self, number: usize) -> bool {
        let mut points = self.findings.points.iter().zip(&self.operations);
        points.any(|(finding, operations)| finding.backing != Backing::Team && operations.contains(&number))
    }

    /// Notes in each of the `operations` which findings it fixes, and what of it must wait.
    pub fn link(mut self, accepted: &[Accepted<'_>], operations: &mut [Operation]) -> Findings {
        let stated = self.findings.points.len();
        self.add_left_out_runs();
        let phrases = ComplaintPhrases::of(self.shown);
        for (accepted, operation) in accepted.iter().zip(operations) {
            let fixed = self.fixed_by(accepted, operation, stated);
            let points = &mut self.findings.points;
            match operation {
                Operation::Write(note) => {
                    note.findings = fixed;
                    note.holds = holds::of_note(self.shown, note, points, &phrases);
                }
                Operation::Confirm(id) => fixed.iter().for_each(|at| points[*at].lessons.push(*id)),
                // A retirement cannot wait, so the operator gets only the question.
                Operation::Retire(_)
                    if fixed
                        .iter()
                        .any(|at| points[*at].is_conflict || points[*at].backing == Backing::ComplaintOnly) =>
                {
                    *operation = Operation::Invalid(accepted.value.to_string());
                }
                Operation::Retire(id) => fixed.iter().for_each(|at| points[*at].retired.push(*id)),
                Operation::Report(_) | Operation::Invalid(_) => {}
            }
        }
        self.findings
    }

    /// An earlier complaint gets a finding too, because it sets no rule when it is read again either.
    fn add_left_out_runs(&mut self) {
        let with_feedback = self.shown.runs_with_feedback();
        for run in runs_of(&self.shown.input) {
            let is_relevant = run.has_only_complaints() || with_feedback.iter().any(|it| it.id == run.id);
            if is_relevant && !self.findings.points.iter().any(|finding| finding.runs.contains(&run.id)) {
                let backing = if run.has_only_complaints() { Backing::ComplaintOnly } else { Backing::Team };
                self.findings.points.push(Finding { runs: vec![run.id], backing, ..Finding::default() });
            }
        }
    }

    /// The findings that name an operation, and those about the runs that it rests on. The first `stated` are the writer's.
    fn fixed_by(&self, accepted: &Accepted<'_>, operation: &Operation, stated: usize) -> Vec<usize> {
        let points = &self.findings.points;
        let changes = |finding: &Finding| operation.subjects().iter().any(|id| finding.lessons.contains(id));
        let written = accepted.value["text"].as_str().unwrap_or_default();
        let is_named = |at: &usize| match &self.operations[*at][..] {
            [] => changes(&points[*at]) || lines::has_phrase(written, &points[*at].line),
            named => named.contains(&accepted.number),
        };
        let mut fixed = Vec::from_iter((0..stated).filter(is_named));
        let has_finding = !fixed.is_empty();

        let listed = numbers(&accepted.value["runs"]);
        let all = runs_of(&self.shown.input);
        let mut runs = Vec::from_iter(all.iter().filter(|run| listed.contains(&run.number)));
        if runs.is_empty() {
            runs.extend(all.iter().filter(|run| !run.is_earlier));
        }
        let has_only_complaints = runs.iter().all(|run| run.has_only_complaints());
        let quote = text(&accepted.value["quote"], usize::MAX);
        let mut corrections = runs.iter().flat_map(|run| &run.grade.correction).flat_map(|it| it.texts());
        let quotes_team = corrections.any(|correction| lines::has_phrase(correction, &quote));
        for (at, finding) in points.iter().enumerate() {
            let Some(run) = runs.iter().find(|run| finding.runs.contains(&run.id)) else { continue };
            let is_left_out = at >= stated;
            let applies = match finding.backing {
                _ if has_finding => false,
                Backing::Team if is_left_out => true,
                Backing::Team | Backing::Evidence(_) => {
                    finding.is_conflict && self.operations[at].is_empty() && finding.lessons.is_empty()
                }
                Backing::ComplaintOnly => has_only_complaints || (is_left_out && !run.is_earlier && !quotes_team),
            };
            if applies {
                fixed.push(at);
            }
        }
        fixed
    }
}

/// A model without a schema may give a single item in place of a list.
fn items(value: &Value) -> Vec<&Value> {
    value.as_array().map_or_else(|| vec![value], |items| items.iter().collect())
}

fn numbers(value: &Value) -> Vec<usize> {
    let text = value.to_string();
    text.split(|c: char| !c.is_ascii_digit()).filter_map(|digits| digits.parse().ok()).collect()
}

/// The number in a label such as "M2".
fn numbered(label: &Value, letter: char) -> Option<usize> {
    label.as_str()?.trim().strip_prefix([letter, letter.to_ascii_lowercase()])?.parse().ok()
}

fn text(value: &Value, limit: usize) -> String {
    shortened(&single_spaced(value.as_str().unwrap_or_default()), limit)
}

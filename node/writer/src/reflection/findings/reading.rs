//! Reads the findings of an answer, and links them to its operations. A faulty finding is worth no second call: its
//! run then counts as left out.

use std::collections::BTreeMap;

use folklore_ingest::lines;
use folklore_model_jobs::shortened;
use folklore_protocol::canonical::single_spaced;
use folklore_recall::line_body;
use serde_json::Value;

use super::{
    Backing, Finding, Findings, Hold, HoldReason, MistakeName,
    complaints::{ComplaintPhrases, is_borne_out},
    holds,
    runs::{RunRef, runs_of},
};
use crate::reflection::{Operation, Reflection};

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
    /// For each of the writer's own findings, which come first, the numbers of the operations that fix it.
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
            line: line_body(&text(&value["line"], usize::MAX)).to_owned(),
            is_conflict: self.shown.writes_checks() && (value["conflict"] == true || value["conflict"] == "true"),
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
        self.add_left_out_runs();
        let phrases = ComplaintPhrases::of(self.shown);
        for (accepted, operation) in accepted.iter().zip(operations) {
            let ground = Ground::of(self.shown, accepted.value, operation);
            let mut fixed = self.naming(accepted, operation);
            if fixed.is_empty() {
                fixed = self.implied_by(&ground);
            }
            // Evidence for one change bears out no other.
            let is_unfounded = fixed.is_empty() && ground.has_only_complaints;
            let points = &mut self.findings.points;
            let is_doubtful = |at: &usize| points[*at].is_conflict || points[*at].backing == Backing::ComplaintOnly;
            let must_wait = is_unfounded || fixed.iter().any(is_doubtful);
            match operation {
                Operation::Write(note) => {
                    note.findings = fixed;
                    note.holds = holds::of_note(self.shown, note, points, &phrases);
                    if is_unfounded {
                        note.holds.push(Hold { reason: HoldReason::Complaint, line: None, finding: None });
                    }
                }
                Operation::Confirm(id) => fixed.iter().for_each(|at| points[*at].lessons.push(*id)),
                // A retirement cannot wait, so the operator gets only the question.
                Operation::Retire(_) if must_wait => *operation = Operation::Invalid(accepted.value.to_string()),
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

    /// The writer's findings that name an operation. One that has no number may name its lesson or its line.
    fn naming(&self, accepted: &Accepted<'_>, operation: &Operation) -> Vec<usize> {
        let written = accepted.value["text"].as_str().unwrap_or_default();
        let mut naming = Vec::new();
        for (at, (finding, numbers)) in self.findings.points.iter().zip(&self.operations).enumerate() {
            let has_lesson = operation.subjects().iter().any(|id| finding.lessons.contains(id));
            let has_line = lines::has_phrase(written, &finding.line);
            if numbers.contains(&accepted.number) || (numbers.is_empty() && (has_lesson || has_line)) {
                naming.push(at);
            }
        }
        naming
    }

    /// The findings that an operation may be meant for, although none names it.
    fn implied_by(&self, ground: &Ground<'_>) -> Vec<usize> {
        let mut implied = Vec::new();
        for (at, finding) in self.findings.points.iter().enumerate() {
            let Some(run) = ground.runs.iter().find(|run| finding.runs.contains(&run.id)) else { continue };
            let is_left_out = at >= self.operations.len();
            let names_no_fix = finding.lessons.is_empty() && self.operations.get(at).is_none_or(Vec::is_empty);
            let is_implied = match finding.backing {
                Backing::Team => is_left_out || (finding.is_conflict && names_no_fix),
                Backing::Evidence(_) => names_no_fix && (finding.is_conflict || ground.has_only_complaints),
                Backing::ComplaintOnly => {
                    ground.has_only_complaints || (names_no_fix && !run.is_earlier && !ground.quotes_correction)
                }
            };
            if is_implied {
                implied.push(at);
            }
        }
        implied
    }
}

/// What an operation rests on, by its own account.
struct Ground<'a> {
    /// The runs that it lists, or else all new ones.
    runs: Vec<RunRef<'a>>,
    has_only_complaints: bool,
    quotes_correction: bool,
}

impl<'a> Ground<'a> {
    fn of(shown: &'a Reflection, value: &Value, operation: &Operation) -> Self {
        let listed = numbers(&value["runs"]);
        let mut runs = runs_of(&shown.input);
        let lists_any = runs.iter().any(|run| listed.contains(&run.number));
        runs.retain(|run| if lists_any { listed.contains(&run.number) } else { !run.is_earlier });
        // Only feedback writes or retires a check, whichever other runs the operation lists.
        let is_check = match operation {
            Operation::Write(note) => note.is_check,
            Operation::Retire(id) => shown.known.iter().any(|known| known.id == *id && known.is_check),
            Operation::Confirm(_) | Operation::Report(_) | Operation::Invalid(_) => false,
        };
        let is_support = |run: &RunRef<'_>| !run.has_only_complaints() && (!is_check || run.grade.has_feedback());
        let has_only_complaints = runs.iter().any(RunRef::has_only_complaints) && !runs.iter().any(is_support);
        let quote = text(&value["quote"], usize::MAX);
        let corrections = Vec::from_iter(runs.iter().flat_map(|run| &run.grade.correction).flat_map(|it| it.texts()));
        let quotes_correction = corrections.iter().any(|correction| lines::has_phrase(correction, &quote));
        Self { runs, has_only_complaints, quotes_correction }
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

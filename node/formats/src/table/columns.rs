//! Finds what each column of a table holds, from its name.

use super::{error::Problem, exported::PROJECT_COLUMN, verdicts::Meaning};
use crate::{json::same_name, value::brief};

// In each list, an earlier name is preferred to a later one.
const TASKS: &str = "input inputs question prompt query instruction user_input user_message user_query input_text text \
                     utterance sentence request problem message task user";
const ANSWERS: &str = "answer output outputs response completion reply actual_output model_output model_answer \
                       model_response output_text assistant solution";
const PREDICTIONS: &str = "prediction predicted predicted_label pred";
const EXPECTED: &str = "expected expected_answer expected_output expected_response expected_label correct_answer \
                        right_answer ground_truth reference_answer reference_output reference_outputs gold gold_answer \
                        gold_label true_label ideal target target_text";
/// The right answers of a classification. Beside a column of answers, they only describe the row.
const CLASSES: &str = "label_text label_name label labels intent category class reference";
const GRADES: &str = "grade outcome verdict passed pass pass_fail success is_success correct is_correct accepted approved \
                      resolved is_resolved solved";
/// These are the grade only if no column is named as a verdict.
const MEASURES: &str = "reward score result status";
const QUERIES: &str = "sql sql_query gold_sql";
const CHATS: &str = "messages conversations conversation contents chat";

/// The most columns that a table's header is searched for.
pub(super) const MAX_COLUMNS: usize = 1024;
const SHOWN_COLUMNS: usize = 12;

/// The positions of the columns that are read. There is an `answer`, an `expected` or both.
pub(super) struct Columns {
    names: Vec<String>,
    /// What precedes the task, in a table with both `instruction` and `input`.
    pub instruction: Option<usize>,
    pub task: usize,
    /// The answer that was given, and that `grade` judges.
    pub answer: Option<usize>,
    pub expected: Option<usize>,
    pub grade: Option<usize>,
    /// Present in a table that `export` wrote.
    pub project: Option<usize>,
    /// The other columns, any of which may cast doubt on a pass. Empty if a column is named `grade`.
    pub others: Vec<(usize, Meaning)>,
    /// Whether `task` holds a list of messages.
    pub is_chat: bool,
}

impl Columns {
    /// Like [`Self::find`], but a list of messages may hold the task. Its answer counts as one more column.
    pub fn find_in_objects(names: &[String]) -> Result<Self, Problem> {
        let chat = match (Self::find(names), position(names, CHATS)) {
            (Err(problem), Some(chat)) if !problem.follows_header() => chat,
            (found, _) => return found,
        };
        let mut renamed = names.to_vec();
        "input".clone_into(&mut renamed[chat]);
        let mut shown = names.to_vec();
        if position(names, ANSWERS).is_none() {
            renamed.push("answer".to_owned());
            shown.push(names[chat].clone());
        }
        Ok(Self { names: shown, is_chat: true, ..Self::find(&renamed)? })
    }

    pub fn find(names: &[String]) -> Result<Self, Problem> {
        // Any row may be tried as the header. Without this, each known name would scan a long cell's punctuation again.
        let letters: Vec<String> = names.iter().map(|name| name.matches(char::is_alphanumeric).collect()).collect();
        let find = |known: &str| position(&letters, known);
        let mut expected = find(EXPECTED);
        let mut answer = find(ANSWERS);
        let meanings: Vec<Meaning> = names.iter().map(|name| Meaning::of(name)).collect();
        let verdict = meanings.iter().position(|meaning| *meaning == Meaning::Verdict);
        let mut grade = find(GRADES).or(verdict).or_else(|| find(MEASURES));
        let label_beside_answer = find("label").zip(answer);
        if answer.is_none() {
            answer = find(PREDICTIONS);
            if answer.is_some() {
                expected = expected.or_else(|| find(CLASSES));
            } else if expected.is_none() {
                // Beside a question, a query is its translation.
                let query = find("query").filter(|at| Some(*at) != find(TASKS));
                answer = find(QUERIES).or_else(|| find(CLASSES)).or(query);
            }
        }
        // Without the answers that it judges, a grade changes nothing.
        if answer.is_none() {
            grade = None;
        }

        let missing = |content, name| Problem::OneColumnMissing { columns: listed(names), content, name };
        let task = match (find(TASKS), answer.or(expected)) {
            (Some(task), Some(_)) => task,
            (Some(_), None) => return Err(missing("answers", "answer")),
            (None, Some(_)) => return Err(missing("tasks", "input")),
            (None, None) => return Err(Problem::UnknownColumns(listed(names))),
        };
        let instruction = find("instruction").filter(|at| *at != task);
        let mut columns = Self {
            names: names.to_vec(),
            instruction,
            task,
            answer,
            expected,
            grade,
            project: find(PROJECT_COLUMN),
            others: Vec::new(),
            is_chat: false,
        };
        if find("grade").is_none() {
            let used = columns.used();
            columns.others = meanings.into_iter().enumerate().filter(|(at, _)| !used.contains(at)).collect();
        }
        if let (Some((label, answer)), None, None) = (label_beside_answer, expected, grade) {
            return Err(Problem::AmbiguousLabel { label: columns.name(label), answer: columns.name(answer) });
        }
        let is_repeated = |at: &usize| names.iter().filter(|name| same_name(name, &names[*at])).count() > 1;
        match columns.used().into_iter().find(is_repeated) {
            Some(at) => Err(Problem::RepeatedColumn(columns.name(at))),
            None => Ok(columns),
        }
    }

    pub fn used(&self) -> Vec<usize> {
        [self.instruction, Some(self.task), self.answer, self.expected, self.grade, self.project]
            .into_iter()
            .flatten()
            .collect()
    }

    /// A column's name, quoted for a message.
    pub fn name(&self, at: usize) -> String {
        quoted(&self.names[at])
    }

    /// Says which column was taken for what, so that the user notices a wrong choice.
    pub fn describe(&self) -> String {
        let roles = [
            ("instructions", self.instruction),
            ("tasks", Some(self.task)),
            ("answers", self.answer),
            ("grades", self.grade),
            ("expected answers", self.expected),
            ("projects", self.project),
        ];
        let roles: Vec<String> =
            roles.into_iter().filter_map(|(role, at)| Some(format!("{role} from {}", self.name(at?)))).collect();
        let mut text = roles.join(", ");
        if self.grade.is_none() && self.expected.is_none() {
            text.push_str("; it has no grades, so every answer counts as right");
        }
        let used = self.used();
        let others = self.names.iter().enumerate().filter(|(at, name)| !used.contains(at) && !name.is_empty());
        let others: Vec<String> = others.map(|(_, name)| name.clone()).collect();
        if others.is_empty() { text } else { format!("{text}; not read: {}", listed(&others)) }
    }
}

/// The column that has the earliest of the `known` names.
fn position(names: &[String], known: &str) -> Option<usize> {
    known.split(' ').find_map(|it| names.iter().position(|name| same_name(name, it)))
}

fn quoted(name: &str) -> String {
    format!("'{}'", brief(name))
}

fn listed(names: &[String]) -> String {
    let mut shown: Vec<String> = names.iter().take(SHOWN_COLUMNS).map(|name| quoted(name)).collect();
    if names.len() > SHOWN_COLUMNS {
        shown.push("…".to_owned());
    }
    shown.join(", ")
}

//! Gives each column of a table its role, from the flags, its name and its cells.

use serde_json::value::RawValue;

use super::{
    Purpose, Request,
    answers::Answers,
    dates::{DateColumn, DateSearch},
    error::Problem,
    grid::Grid,
    inputs::Inputs,
    mapping::resolve,
};
use crate::json::same_name;

pub(super) struct Columns {
    pub inputs: Inputs,
    pub answers: Answers,
    pub date: Option<DateColumn>,
    /// Whether each column helps to identify a row. That does not depend on `--input`.
    pub identifies: Vec<bool>,
    /// The column that identifies a row by its messages before the answer.
    pub identifying_chat: Option<usize>,
    /// The columns of a CSV file whose texts are JSON strings, as Langfuse exports them.
    pub encoded: Vec<usize>,
    pub warnings: Vec<String>,
}

impl Columns {
    pub fn find(grid: &Grid, Request { mapping, purpose }: Request<'_>) -> Result<Self, Problem> {
        let named = mapping.input_columns(grid)?;
        let expected = mapping.expected.as_ref().map(|name| resolve(grid, "--expected", name)).transpose()?;
        if let Some(at) = expected.filter(|at| grid.is_within(*at, &named)) {
            return Err(Problem::AnswerInTask(grid.name(at)));
        }
        let mut answers = Answers::find(grid, expected, &named, purpose);
        answers.check(grid, &named)?;

        let has_usual_task = Inputs::usual_task(grid, &answers).is_some();
        let mut dates = DateSearch {
            grid,
            // Earlier releases read such a table without its dates.
            must_succeed: has_usual_task && mapping.is_empty() && !grid.is_part,
            warnings: Vec::new(),
        };
        let date = match purpose {
            Purpose::Examples if has_usual_task => None,
            _ => dates.find(mapping.date.as_deref(), &answers.used())?,
        };

        let unflagged = if named.is_empty() { None } else { Some(Answers::find(grid, expected, &[], purpose)) };
        let unflagged = unflagged.as_ref().unwrap_or(&answers);
        let identifying_chat = unflagged.chat;
        let outcomes = unflagged.all();
        let identifies = (0..grid.columns.len()).map(|at| !grid.is_within(at, &outcomes)).collect();

        let inputs = Inputs::find(grid, named, &answers, date.as_ref().map(|date| date.column), purpose)?;
        let mut facts = inputs.parts();
        facts.extend(inputs.project);
        answers.doubts.retain(|(at, _)| !grid.is_within(*at, &facts) && !grid.holds_any(*at, &facts));
        let warnings = [&grid.warnings[..], &answers.warnings, &inputs.warnings, &dates.warnings].concat();
        let mut columns = Self { inputs, answers, date, identifies, identifying_chat, encoded: Vec::new(), warnings };
        if purpose == Purpose::Cases && !grid.is_json {
            columns.encoded = columns.essential().into_iter().filter(|at| is_all_json(grid, *at)).collect();
        }
        columns.check_repeats(grid, mapping.input.is_empty(), expected)?;
        Ok(columns)
    }

    /// The columns that are read.
    pub fn used(&self) -> Vec<usize> {
        let date = self.date.as_ref().map(|date| date.column);
        let single = [self.inputs.system_prompt, self.inputs.project, date];
        [self.inputs.parts(), self.answers.used(), single.into_iter().flatten().collect()].concat()
    }

    /// The columns that a row is of no use without.
    pub fn essential(&self) -> Vec<usize> {
        let single = [self.answers.given, self.answers.expected, self.answers.grade, self.inputs.project];
        self.inputs.parts().into_iter().chain(single.into_iter().flatten()).collect()
    }

    /// A name that occurs twice cannot choose a column.
    fn check_repeats(&self, grid: &Grid, is_task_guessed: bool, expected: Option<usize>) -> Result<(), Problem> {
        let is_single_guess = is_task_guessed && self.inputs.task.len() == 1;
        for at in self.essential() {
            if Some(at) == expected || (self.inputs.task.contains(&at) && !is_single_guess) {
                continue;
            }
            let is_twin = |other: usize| {
                let names = [at, other].map(|at| grid.columns[at].name.as_str());
                other != at && same_name(names[0], names[1]) && !names.iter().any(|name| name.starts_with("__"))
            };
            if grid.children(grid.columns[at].parent).any(is_twin) {
                return Err(Problem::RepeatedColumn(grid.name(at)));
            }
        }
        Ok(())
    }

    /// Says which column was taken for what, so that the user notices a wrong choice.
    pub fn describe(&self, grid: &Grid) -> String {
        let Self { inputs, answers, .. } = self;
        let grades: Vec<usize> = answers.grade.into_iter().chain(answers.scores.iter().copied()).collect();
        let roles = [
            ("system prompts", inputs.system_prompt.as_slice()),
            ("instructions", inputs.instruction.as_slice()),
            ("tasks", &inputs.task),
            ("answers", answers.given.as_slice()),
            ("grades", &grades),
            ("expected answers", answers.expected.as_slice()),
            ("corrected answers", answers.corrected.as_slice()),
            ("corrections", answers.correction.as_slice()),
            ("reasons", answers.reason.as_slice()),
            ("projects", inputs.project.as_slice()),
        ];
        let roles = roles.into_iter().filter(|(_, columns)| !columns.is_empty());
        let mut roles: Vec<String> =
            roles.map(|(role, columns)| format!("{role} from {}", grid.names(columns))).collect();
        if let Some(date) = &self.date {
            roles.push(format!("dates from {} ({})", grid.name(date.column), date.spelling));
        }

        let mut clauses = vec![roles.join(", ")];
        if !answers.is_judged() {
            let is_corrected = answers.corrected.or(answers.correction).is_some();
            let which = if is_corrected { "uncorrected answer" } else { "answer" };
            clauses.push(format!("it has no grades, so every {which} counts as right"));
        }
        let unread = unread(grid, None, &self.used());
        if !unread.is_empty() {
            clauses.push(format!("not read: {}", grid.names(&unread)));
        }
        clauses.extend_from_slice(&grid.notes);
        clauses.join("; ")
    }
}

fn is_all_json(grid: &Grid, column: usize) -> bool {
    grid.values(column).all(|text| serde_json::from_str::<&RawValue>(&text).is_ok())
}

fn unread(grid: &Grid, parent: Option<usize>, used: &[usize]) -> Vec<usize> {
    let mut columns = Vec::new();
    for at in grid.children(parent).filter(|at| !used.contains(at) && !grid.columns[*at].name.is_empty()) {
        if grid.holds_any(at, used) {
            columns.extend(unread(grid, Some(at), used));
        } else {
            columns.push(at);
        }
    }
    columns
}

//! Finds the columns that make up a case's task.

use std::collections::HashSet;

use super::{
    Purpose,
    answers::Answers,
    error::Problem,
    exported::PROJECT_COLUMN,
    grid::Grid,
    mapping::input_flags,
    names::{CONTAINERS, TASKS, VAGUE_TASKS},
    search::{self, Search},
};

const SYSTEM_PROMPTS: &str = "system_prompt system_message system_instruction system_instructions";
/// Columns that only number the rows. pandas calls its index `Unnamed: 0`.
const BARE_IDS: &str = "id uuid guid idx index row no nr unnamed0 row_id row_number record_id case_id example_id \
                        sample_id test_id task_id instance_id question_id trace_id span_id run_id session_id \
                        dataset_id";
const ID_WORDS: &str = "id uuid no nr number ref key";
/// With this many other inputs, a vaguely named task is one field of a wide record.
const WIDE_RECORD_FIELDS: usize = 2;

#[derive(Default)]
pub(super) struct Inputs {
    /// In the table's order. There is at least one.
    pub task: Vec<usize>,
    /// What precedes the task, in a table with both `instruction` and `input`.
    pub instruction: Option<usize>,
    pub system_prompt: Option<usize>,
    /// Present in a table that `export` wrote.
    pub project: Option<usize>,
    /// The task was chosen by its name, and is not merely what was left over.
    pub is_named: bool,
    pub warnings: Vec<String>,
}

impl Inputs {
    /// The column that has a usual name for a task, or the chat.
    pub fn usual_task(grid: &Grid, answers: &Answers) -> Option<usize> {
        let task = answers.chat.or_else(|| Search::new(grid, &answers.used()).find(TASKS))?;
        // promptfoo records a prompt with its template.
        Some(grid.child(task, "raw").filter(|_| grid.child(task, "label").is_some()).unwrap_or(task))
    }

    /// Takes the columns of `--input`, if any.
    pub fn find(
        grid: &Grid,
        named: Vec<usize>,
        answers: &Answers,
        date: Option<usize>,
        purpose: Purpose,
    ) -> Result<Self, Problem> {
        let search = Search::new(grid, &[answers.used(), named.clone()].concat());
        let usual = Self::usual_task(grid, answers);
        // An IT ticket's `system` is one of its inputs.
        let system = search.find("system").filter(|_| usual.is_some_and(|at| !grid.columns[at].is(VAGUE_TASKS)));
        let mut inputs = Self {
            task: named,
            system_prompt: search.find(SYSTEM_PROMPTS).or(system),
            project: search.find(PROJECT_COLUMN),
            is_named: true,
            ..Self::default()
        };
        if !inputs.task.is_empty() {
            return Ok(inputs);
        }

        let mut taken = answers.all();
        taken.extend([date, inputs.system_prompt, inputs.project].into_iter().flatten());
        let rest = remaining(grid, None, &taken, usual);
        let prefixed: Vec<usize> =
            rest.iter().copied().filter(|at| grid.columns[*at].starts_with("input inputs")).collect();
        let is_output = |at: usize| search::is_output(&grid.columns[at]) || search::is_reference(&grid.columns[at]);
        let has_outputs = answers.given.or(answers.expected).is_some_and(is_output);
        match usual {
            Some(task) if purpose == Purpose::Examples => inputs.choose(&search, task),
            _ if has_outputs && !prefixed.is_empty() && usual.is_none_or(|at| is_prefixed(grid, at)) => {
                inputs.task = prefixed;
                inputs.note_unread(grid, &rest, answers);
            }
            Some(task) if is_one_of_many(grid, task, &rest, answers) => inputs.task = rest,
            Some(task) => {
                inputs.choose(&search, task);
                // A prompt that was made from a template holds all its variables.
                if !grid.columns[task].is("raw") {
                    inputs.note_unread(grid, &rest, answers);
                }
            }
            None if rest.is_empty() => return Err(Problem::NoTask(grid.all_names())),
            None => {
                inputs.task = rest;
                inputs.is_named = false;
            }
        }
        Ok(inputs)
    }

    /// The columns that the text of the task comes from.
    pub fn parts(&self) -> Vec<usize> {
        self.instruction.into_iter().chain(self.task.iter().copied()).collect()
    }

    fn choose(&mut self, search: &Search<'_>, task: usize) {
        self.task = vec![task];
        self.instruction = search.find("instruction").filter(|at| *at != task);
    }

    fn note_unread(&mut self, grid: &Grid, rest: &[usize], answers: &Answers) {
        let mut all = self.parts();
        let is_unread = |at: &usize| !all.contains(at) && grid.values(*at).next().is_some();
        let unread: Vec<usize> = rest.iter().copied().filter(is_unread).collect();
        if unread.is_empty() {
            return;
        }
        all.extend(&unread);
        all.sort_unstable();
        let mut warning = format!(
            "The task is only {}; if the answer also depends on {}, pass {}.",
            grid.names(&self.parts()),
            grid.names(&unread),
            input_flags(grid, &all)
        );
        if answers.is_class {
            warning.push_str(" If another column holds the right answers, name it with --expected.");
        }
        self.warnings.push(warning);
    }
}

/// Whether a column is named like LangSmith's `input_NAME`.
fn is_prefixed(grid: &Grid, at: usize) -> bool {
    grid.columns[at].starts_with("input inputs") && !grid.columns[at].is("input inputs")
}

/// Columns after the answer more often describe a row than belong to its task.
fn is_one_of_many(grid: &Grid, task: usize, rest: &[usize], answers: &Answers) -> bool {
    let is_before_answer = |at: usize| answers.given.or(answers.expected).is_some_and(|answer| at < answer);
    let other_inputs = rest.iter().filter(|at| **at != task && is_before_answer(**at)).count();
    grid.columns[task].is(VAGUE_TASKS) && rest.contains(&task) && other_inputs >= WIDE_RECORD_FIELDS
}

/// The columns that may be inputs. An object stays whole, unless it is a container or holds a `taken` column
/// or the `task`.
fn remaining(grid: &Grid, parent: Option<usize>, taken: &[usize], task: Option<usize>) -> Vec<usize> {
    let mut columns = Vec::new();
    for at in grid.children(parent) {
        let column = &grid.columns[at];
        if taken.contains(&at) || column.letters.is_empty() || search::is_bookkeeping(column) || is_bare_id(grid, at) {
            continue;
        }
        let is_container = column.is(CONTAINERS) && grid.children(Some(at)).next().is_some();
        let holds_task = task != Some(at) && grid.holds_any(at, task.as_slice());
        if is_container || holds_task || grid.holds_any(at, taken) {
            columns.extend(remaining(grid, Some(at), taken, task));
        } else {
            columns.push(at);
        }
    }
    columns
}

/// The id of a customer or a product is an input. The first column's unique id only names the row.
fn is_bare_id(grid: &Grid, at: usize) -> bool {
    let column = &grid.columns[at];
    let mut seen = HashSet::new();
    column.is(BARE_IDS) || (at == 0 && column.ends_with(ID_WORDS) && grid.values(at).all(|text| seen.insert(text)))
}

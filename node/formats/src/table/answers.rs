//! Finds the columns that say how a case ended: its answer, the right answer, and the grades and their reasons.

mod grades;

use super::{
    Purpose,
    assertions::{self, Accepted},
    chats,
    error::Problem,
    grid::{Column, Grid},
    mapping::flag,
    names::{self, ANSWERS, CHATS, CLASSES, EXPECTED, PREDICTIONS, QUERIES, TASKS, quoted},
    search::{self, Search},
    verdicts::Meaning,
};
use crate::comparison::is_same_answer;

/// A right answer that is given only where the answer was wrong.
const CORRECTED: &str = "corrected_answer corrected_output corrected_response corrected_label";
const REASONS: &str = "critique grader_comment reviewer_comment review_comment grade_reason failure_reason \
                       feedback_text feedback_comment explanation rationale reasoning justification";
/// These are a grader's words only after a graded answer. Elsewhere they are a customer's.
const REMARKS: &str = "reason comment comments feedback user_feedback review notes note";
const AGENTS: &str = "predicted agent model generated llm bot ai";

/// The positions of the columns. A table that can be read has a `given` answer, an `expected` one or both.
#[derive(Default)]
pub(super) struct Answers {
    /// A list of messages, which holds the task and perhaps the `given` answer.
    pub chat: Option<usize>,
    /// The answer that was given, and that `grade` judges. If nothing judges it, it counts as right.
    pub given: Option<usize>,
    /// `given` was chosen by a name such as `category`, which an input may have too.
    pub is_class: bool,
    pub expected: Option<usize>,
    /// Present if `expected` holds assertions.
    pub assertions: Option<Accepted>,
    pub corrected: Option<usize>,
    pub grade: Option<usize>,
    /// Together, these grade a row that has no `grade`.
    pub scores: Vec<usize>,
    /// Some scores are on an unknown scale, so an answer does not count as right for want of a grade.
    has_unread_scores: bool,
    /// Words that say what was wrong with the answer.
    pub correction: Option<usize>,
    pub reason: Option<usize>,
    /// Further answers, grades and scores. They are not read, but are no inputs either.
    pub others: Vec<usize>,
    /// The columns that may cast doubt on a pass. Empty if a column is named `grade`.
    pub doubts: Vec<(usize, Meaning)>,
    pub warnings: Vec<String>,
}

impl Answers {
    /// Takes the column of `--expected`, and those of `--input`, which get no other role.
    pub fn find(grid: &Grid, expected: Option<usize>, inputs: &[usize], purpose: Purpose) -> Self {
        let mut taken: Vec<usize> = inputs.iter().copied().filter(|at| !is_chat(grid, *at)).collect();
        taken.extend(expected);
        let search = Search::new(grid, &taken);
        let is_wide = Search::new(grid, &[]).find(TASKS).is_none();
        let mut answers = Self { expected, ..Self::default() };
        answers.find_answers(&search, is_wide, purpose);
        answers.find_assertions(&search, expected.is_some());
        answers.find_grades(&search, is_wide && answers.chat.is_none(), purpose);
        answers.find_reasons(&search);
        answers.find_others(&search);
        answers
    }

    /// Refuses a table in which it is unclear which answers are right.
    pub fn check(&self, grid: &Grid, inputs: &[usize]) -> Result<(), Problem> {
        let search = Search::new(grid, inputs);
        match (self.given, self.expected) {
            (None, None) => Err(Problem::NoAnswers {
                columns: grid.all_names(),
                is_like_table: search.find(TASKS).is_some() || has_even_rows(grid),
            }),
            (None, Some(at)) if self.assertions.is_some() => self.check_assertions(grid, at),
            (Some(given), None) if !self.is_class && !self.is_judged() => match search.find("label") {
                Some(label) => Err(Problem::AmbiguousLabel { label: grid.name(label), answer: grid.name(given) }),
                None => Ok(()),
            },
            _ => Ok(()),
        }
    }

    /// Whether anything says which of the given answers are right.
    pub fn is_judged(&self) -> bool {
        self.grade.is_some() || self.expected.is_some() || !self.scores.is_empty() || self.has_unread_scores
    }

    /// The columns that are read.
    pub fn used(&self) -> Vec<usize> {
        let single = [self.given, self.expected, self.corrected, self.grade, self.correction, self.reason];
        single.into_iter().flatten().chain(self.scores.iter().copied()).collect()
    }

    pub fn all(&self) -> Vec<usize> {
        [self.used(), self.others.clone()].concat()
    }

    fn find_answers(&mut self, search: &Search<'_>, is_wide: bool, purpose: Purpose) {
        let grid = search.grid;
        self.expected = self.expected.or_else(|| search.find(EXPECTED).filter(|at| !assertions::is_column(grid, *at)));
        self.given = search.find(ANSWERS);
        if self.given.is_none() {
            self.given = search.find(PREDICTIONS);
            if self.given.is_some() {
                self.expected = self.expected.or_else(|| search.find(CLASSES));
            } else if self.expected.is_none() {
                self.given = find_class(search, is_wide);
                self.is_class = self.given.is_some();
            }
        }
        if is_wide || self.given.or(self.expected).is_none() {
            self.chat = search.find(CHATS).filter(|at| is_chat(grid, *at));
        }
        if let Some(chat) = self.chat
            && (self.given.is_none() || self.is_class)
            && grid.readable_rows().filter_map(|row| chats::messages(row.get(chat)?)).any(|it| chats::has_answer(&it))
        {
            self.given = Some(chat);
            self.is_class = false;
        }
        if self.given.is_none() && (self.expected.is_none() || purpose == Purpose::Cases) {
            self.given = self.find_unusual_answer(search);
        }
        if self.expected.is_none() {
            self.find_unusual_expected(search);
        }
        // promptfoo records a response with its cost.
        if search.find("grading_result vars").is_some() {
            self.given = self.given.map(|given| grid.child(given, "output").unwrap_or(given));
        }
        if self.given.is_some() {
            self.corrected = search.find(CORRECTED);
        }
    }

    /// A column named like `output_desk` or `agent_answer`. A sensor's `output_voltage` is neither.
    fn find_unusual_answer(&self, search: &Search<'_>) -> Option<usize> {
        let grid = search.grid;
        let is_right =
            |at: usize| self.expected.map_or_else(|| search::is_like_expected(&grid.columns[at]), |it| it == at);
        let is_paired = |column: &Column| {
            column.starts_with(AGENTS)
                && (0..grid.columns.len()).any(|at| is_right(at) && is_pair(column, &grid.columns[at]))
        };
        let is_agents = |column: &Column| {
            column.starts_with("predicted")
                || (column.starts_with(AGENTS) && column.ends_with(ANSWERS))
                || is_paired(column)
        };
        let output = search.only(search::is_output);
        let Some(expected) = self.expected else {
            let has_expected = grid.columns.iter().any(search::is_like_expected);
            let has_task = grid.columns.iter().any(|column| column.is(TASKS) || column.starts_with("input inputs"));
            return search.only(is_agents).filter(|_| has_expected).or(output.filter(|_| has_task));
        };
        let is_compared = |at: &usize| search::is_reference(&grid.columns[expected]) || ever_agree(grid, *at, expected);
        search.only(is_agents).or(output.filter(is_compared))
    }

    /// A name such as `reference` or `expected_date` does not prove that its column holds the right answers.
    fn find_unusual_expected(&mut self, search: &Search<'_>) {
        let grid = search.grid;
        let candidates = search.matching(|at, column| search::is_like_expected(column) && Some(at) != self.given);
        let Some(given) = self.given else {
            self.expected = search.only(|column| search::is_like_expected(column) && !column.is("reference"));
            // In a wide record, the expected delivery date is an input.
            self.expected = self.expected.filter(|at| search.find(TASKS).is_some() || is_last(grid, *at));
            return;
        };
        let is_agent = !self.is_class
            && (!grid.columns[given].is("answer solution")
                || search.find("user_input contexts retrieved_contexts").is_some());
        let holds_answers = |at: &usize| {
            let is_reference = search::is_reference(&grid.columns[*at]) && !grid.is_mostly(*at, is_citation);
            let has_values = grid.values(*at).next().is_some();
            let is_paired = is_pair(&grid.columns[given], &grid.columns[*at]);
            has_values && ((is_agent && is_reference) || is_paired || (!self.is_class && ever_agree(grid, given, *at)))
        };
        self.expected = candidates.iter().copied().find(holds_answers);
        if let (None, Some(&at)) = (self.expected, candidates.first()) {
            self.warnings.push(format!(
                "The column {} was not read as the right answers; if it holds them, pass {}.",
                grid.name(at),
                flag("--expected", &grid.columns[at].name)
            ));
        }
    }

    fn find_assertions(&mut self, search: &Search<'_>, is_named: bool) {
        let grid = search.grid;
        let columns: Vec<usize> = (0..grid.columns.len()).filter(|at| assertions::is_column(grid, *at)).collect();
        self.others.extend(&columns);
        let stated =
            |at: usize, accepted| grid.values(at).filter(|text| assertions::answer(text, accepted).is_some()).count();
        let (column, accepted) = match self.expected {
            Some(at) if is_named && columns.contains(&at) => (at, Accepted::Containment),
            Some(_) => return,
            None => match columns.iter().rev().max_by_key(|at| stated(**at, Accepted::Equality)) {
                Some(at) => (*at, Accepted::Equality),
                None => return,
            },
        };
        let unstated = grid.values(column).count() - stated(column, accepted);
        if self.is_class {
            // A label beside the assertions is the answer that they test for.
            if unstated > 0 || grid.values(column).next().is_none() {
                return;
            }
            self.given = None;
            self.is_class = false;
        }
        self.expected = Some(column);
        self.assertions = Some(accepted);
        if unstated > 0 && self.given.is_none() {
            self.warnings.push(format!(
                "The column {} has {unstated} assertions that state no answer; {}.",
                grid.name(column),
                assertion_remedy(grid, column, accepted)
            ));
        }
    }

    fn check_assertions(&self, grid: &Grid, column: usize) -> Result<(), Problem> {
        let accepted = self.assertions.unwrap_or(Accepted::Equality);
        let has_answer = grid.values(column).any(|text| assertions::answer(&text, accepted).is_some());
        match grid.values(column).next() {
            Some(example) if !has_answer => Err(Problem::OnlyAssertions {
                column: grid.name(column),
                example: quoted(&example),
                remedy: assertion_remedy(grid, column, accepted),
            }),
            _ => Ok(()),
        }
    }

    fn find_reasons(&mut self, search: &Search<'_>) {
        let used = self.used();
        let is_after_answer = |at: usize| self.is_judged() && self.given.is_some_and(|given| at > given);
        let remark = REMARKS
            .split(' ')
            .filter_map(|name| search.find(name))
            .find(|at| is_after_answer(*at) && !used.contains(at));
        let reason = search.find(REASONS).filter(|at| self.given.or(self.expected).is_some_and(|answer| *at > answer));
        self.reason = reason.or(remark).filter(|at| !used.contains(at));
        self.correction = search.find("correction").filter(|_| self.given.is_some());
    }

    fn find_others(&mut self, search: &Search<'_>) {
        let has_label = self.is_class && self.given.is_some_and(|at| search.grid.columns[at].starts_with("label"));
        let has_output = self.given.is_some_and(|at| search::is_output(&search.grid.columns[at]));
        self.others.extend(search.matching(|_, column| {
            let is_known = [ANSWERS, PREDICTIONS, EXPECTED, REASONS].iter().any(|known| column.is(known));
            // Beside other answers, a `target` is more often an input.
            (is_known && !column.is("target"))
                || (has_output && search::is_output(column))
                || (has_label && column.is("label label_id"))
        }));
    }
}

/// The column of a table that has only right answers, under a name that is not `answer`.
fn find_class(search: &Search<'_>, is_wide: bool) -> Option<usize> {
    let grid = search.grid;
    // Beside a question, a query is its translation.
    let query = search.find("query").filter(|at| Some(*at) != search.find(TASKS));
    // In a wide record, a `category` may as well be an input, and a `reference` is a number.
    let is_plain = |at: &usize| {
        let column = &grid.columns[*at];
        !is_wide || column.starts_with("label labels") || (is_last(grid, *at) && !column.is("reference"))
    };
    search.find(QUERIES).or_else(|| search.find(CLASSES).filter(is_plain)).or(query)
}

/// Whether two columns are named like `agent_desk` and `correct_desk`.
fn is_pair(given: &Column, expected: &Column) -> bool {
    let last_word = |column: &Column| names::spaced(&column.field).split_whitespace().next_back().map(str::to_owned);
    given.starts_with(AGENTS) && !given.is(AGENTS) && last_word(given) == last_word(expected)
}

fn ever_agree(grid: &Grid, one: usize, other: usize) -> bool {
    grid.readable_rows().any(|row| is_same_answer(&row.text(one), &row.text(other)))
}

fn is_last(grid: &Grid, at: usize) -> bool {
    let is_aside = |column: &Column| column.name.is_empty() || search::is_bookkeeping(column);
    grid.children(grid.columns[at].parent).all(|other| other <= at || is_aside(&grid.columns[other]))
}

fn is_chat(grid: &Grid, at: usize) -> bool {
    grid.columns[at].is(CHATS) && grid.readable_rows().any(|row| row.get(at).and_then(chats::messages).is_some())
}

/// Whether a reference is a link or a document's number.
fn is_citation(text: &str) -> bool {
    let is_code = text.contains(|c: char| c.is_ascii_digit()) && text.contains(|c: char| c.is_ascii_alphabetic());
    text.starts_with("http") || (is_code && !text.contains(' '))
}

/// Whether there are several rows, most of them with all columns. Prose that has commas is not like that.
fn has_even_rows(grid: &Grid) -> bool {
    let Some(last) = grid.children(None).last() else { return false };
    let full_rows = grid.readable_rows().filter(|row| row.get(last).is_some()).count();
    grid.columns.len() > 1 && full_rows > 1 && 10 * full_rows >= 9 * grid.rows.len()
}

fn assertion_remedy(grid: &Grid, column: usize, accepted: Accepted) -> String {
    let would_help = |text: &str| {
        assertions::answer(text, accepted).is_none() && assertions::answer(text, Accepted::Containment).is_some()
    };
    if grid.values(column).any(|text| would_help(&text)) {
        format!(
            "to take the X of each 'contains:X' as the answer, pass {}",
            flag("--expected", &grid.columns[column].name)
        )
    } else {
        "name a column of right answers with --expected".to_owned()
    }
}

//! Finds the columns that say how a case ended: its answer, the right answer, and the grades and their reasons.

use folklore_store::run::RunStatus;

use super::{
    Purpose,
    assertions::{self, Accepted},
    chats,
    compare::is_same_answer,
    error::Problem,
    grid::{Column, Grid},
    mapping::flag,
    names::{self, ANSWERS, CHATS, CLASSES, EXPECTED, PREDICTIONS, QUERIES, Search, TASKS, quoted},
    scores::{self, ScoreKind},
    verdicts::{self, Meaning},
};

const GRADES: &str = "grade outcome verdict passed pass pass_fail success is_success correct is_correct accepted approved \
                      resolved is_resolved solved";
/// Grades that are never one of a case's inputs.
const PLAIN_GRADES: &str = "grade passed pass pass_fail success is_success correct is_correct";
/// These are the grade only if no column is named as a verdict.
const MEASURES: &str = "reward score result status";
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
        self.grade.is_some() || self.expected.is_some() || !self.scores.is_empty()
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
        if self.expected.is_none() {
            self.find_unusual_expected(search);
        }
        if self.given.is_none() && (self.expected.is_none() || purpose == Purpose::Cases) {
            self.given = search.only(names::is_output);
        }
        if self.given.is_none() && self.expected.is_some() && purpose == Purpose::Cases {
            self.given = search.only(|column| {
                column.starts_with("predicted") || (column.starts_with(AGENTS) && column.ends_with(ANSWERS))
            });
        }
        // promptfoo records a response with its cost.
        if search.find("grading_result vars").is_some() {
            self.given = self.given.map(|given| grid.child(given, "output").unwrap_or(given));
        }
        if self.given.is_some() {
            self.corrected = search.find(CORRECTED);
        }
    }

    /// A name such as `reference` or `expected_date` does not prove that its column holds the right answers.
    fn find_unusual_expected(&mut self, search: &Search<'_>) {
        let grid = search.grid;
        let candidates = search.matching(|at, column| names::is_like_expected(column) && Some(at) != self.given);
        let Some(given) = self.given else {
            self.expected = search.only(|column| names::is_like_expected(column) && !column.is("reference"));
            // In a wide record, the expected delivery date is an input.
            self.expected = self.expected.filter(|at| search.find(TASKS).is_some() || is_last(grid, *at));
            return;
        };
        let is_agent = !self.is_class
            && (!grid.columns[given].is("answer solution")
                || search.find("user_input contexts retrieved_contexts").is_some());
        let holds_answers = |at: &usize| {
            let is_reference = grid.columns[*at].is("reference ground_truths") && !grid.is_mostly(*at, is_citation);
            let agrees = || grid.readable_rows().any(|row| is_same_answer(&row.text(given), &row.text(*at)));
            grid.values(*at).next().is_some() && ((is_agent && is_reference) || (!self.is_class && agrees()))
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

    fn find_grades(&mut self, search: &Search<'_>, is_wide: bool, purpose: Purpose) {
        let grid = search.grid;
        let Some(given) = self.given else { return self.note_stray_grades(search) };
        let is_readable = |at: usize| grid.is_mostly(at, |text| verdicts::status(text).is_some());
        // In a wide record, a `status` or a `rating` before the answer is an input.
        let judges = search.matching(|at, column| {
            let is_placed = column.is(PLAIN_GRADES) || at > given;
            !self.used().contains(&at) && (!is_wide || (is_placed && (!self.is_class || is_readable(at))))
        });
        let find = |known: &str| known.split(' ').find_map(|name| search.find(name).filter(|at| judges.contains(at)));
        let verdict = judges.iter().copied().find(|at| Meaning::of(&grid.columns[*at].field) == Meaning::Verdict);
        self.grade = find(GRADES).or(verdict);

        let unchosen = judges.iter().filter(|at| Some(**at) != self.grade && !grid.columns[**at].is(TASKS));
        let kinds: Vec<(usize, ScoreKind)> = unchosen.filter_map(|at| Some((*at, ScoreKind::of(grid, *at)?))).collect();
        let of_kind = |wanted| kinds.iter().filter(|(_, kind)| *kind == wanted).map(|(at, _)| *at).collect::<Vec<_>>();
        self.scores = of_kind(ScoreKind::Grade);
        if self.grade.is_none() {
            // Beside scores, a `status` only says that the call worked.
            self.grade = find(if self.scores.is_empty() { MEASURES } else { "reward score" });
        }
        if !self.is_judged() && !self.is_class {
            self.scores = of_kind(ScoreKind::Aspect);
        }
        self.others.extend(kinds.iter().map(|(at, _)| *at));
        if purpose == Purpose::Cases && self.expected.is_some() {
            self.drop_unreadable_grade(grid);
        }
        self.note_unreadable_scores(grid);

        let harms = of_kind(ScoreKind::Harm);
        for at in judges.into_iter().filter(|at| Some(*at) != self.grade) {
            let column = &grid.columns[at];
            let meaning = if harms.contains(&at) { Meaning::Objection } else { Meaning::of(&column.field) };
            let rejects = || !self.is_class && at > given && grid.values(at).any(|text| verdicts::is_rejection(&text));
            if meaning != Meaning::Unknown || (at > given && column.is(MEASURES)) || rejects() {
                self.others.push(at);
            }
            if search.find("grade").is_none() && !self.scores.contains(&at) {
                self.doubts.push((at, meaning));
            }
        }
    }

    /// Without the answers that it judges, a grade changes nothing.
    fn note_stray_grades(&mut self, search: &Search<'_>) {
        let grid = search.grid;
        let is_grade = |at| grid.is_mostly(at, |text| verdicts::status(text).is_some());
        for at in search.matching(|at, column| column.is(PLAIN_GRADES) && is_grade(at)) {
            self.others.push(at);
            if grid.values(at).any(|text| verdicts::status(&text) == Some(RunStatus::Failure)) {
                self.warnings.push(format!(
                    "The grades in {} were not read, because no column holds the answers that they judge; name that \
                     column 'answer', and give --expected only a column of right answers.",
                    grid.name(at)
                ));
            }
        }
    }

    /// The expected answers can judge a table whose grades are stars or prose.
    fn drop_unreadable_grade(&mut self, grid: &Grid) {
        let Some(at) = self.grade else { return };
        let is_unreadable = |text: &str| verdicts::status(text).is_none();
        let is_off_scale = grid.values(at).any(|text| is_unreadable(&text) && verdicts::is_number(&text));
        if is_off_scale || grid.is_mostly(at, is_unreadable) {
            self.grade = None;
            self.others.push(at);
            self.warnings.push(format!(
                "The column {} was not read as grades, because its cells are not pass, fail or a number from 0 to 1; \
                 if it is a part of the task, name it with --input.",
                grid.name(at)
            ));
        }
    }

    fn note_unreadable_scores(&mut self, grid: &Grid) {
        for &at in &self.scores {
            let name = grid.columns[at].field.as_str();
            if let Some(text) = grid.values(at).find(|text| scores::status([(name, &**text)]).is_none()) {
                self.warnings.push(format!(
                    "The column {} has scores such as {}, which are not from 0 to 1 and grade nothing; add a column \
                     'grade' with pass and fail, or name the right answers with --expected.",
                    grid.name(at),
                    quoted(&text)
                ));
            }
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
        let has_output = self.given.is_some_and(|at| names::is_output(&search.grid.columns[at]));
        self.others.extend(search.matching(|_, column| {
            [ANSWERS, PREDICTIONS, EXPECTED, REASONS].iter().any(|known| column.is(known)) && !column.is("target")
                || (has_output && names::is_output(column))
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

fn is_last(grid: &Grid, at: usize) -> bool {
    let is_aside = |column: &Column| column.name.is_empty() || names::is_bookkeeping(column);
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

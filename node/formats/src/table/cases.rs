//! Converts the rows of a table to graded cases.

use std::{
    borrow::Cow,
    collections::{HashMap, HashSet},
    sync::Arc,
};

use folklore_protocol::canonical::single_spaced;
use folklore_store::run::RunStatus;

use super::{
    Purpose, assertions,
    cells::{self, RecordWriter},
    chats,
    columns::Columns,
    error::{Problem, RowError},
    exported::unguarded,
    grid::{CellKind, Cells, Grid, UNCALCULATED},
    leaks::LeakSearch,
    scores::{self, Stated},
    verdicts::{self, Meaning},
};
use crate::{
    chat::Role,
    comparison::{is_comparable_answer, is_same_answer},
    spreadsheet::is_missing,
    value::brief,
};

/// The cases that a table holds.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct CaseTable {
    /// Which column was taken for what, and how dates were read, in words.
    pub reading: String,
    /// The rows with a right answer or a grade, in the file's order. Repeated rows stay separate.
    pub cases: Vec<CaseRow>,
    /// The places of the other rows, which have neither a right answer nor a graded answer.
    pub ungraded: Vec<String>,
    /// The rows that cannot be read.
    pub bad_rows: Vec<BadRow>,
    /// Whole sentences on what may have been misread, each with its remedy.
    pub warnings: Vec<String>,
}

/// A task with its right answer, a graded answer or both.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct CaseRow {
    /// The row, such as `line 3`.
    pub place: String,
    /// Identifies the row across imports. It hashes the cells other than answers, grades, scores and reasons, and the
    /// number of earlier rows of the file with the same cells.
    pub key: [u8; 32],
    /// The text of one column, or several columns as one JSON object.
    pub task: String,
    /// What an agent answered. `None` in a table with only right answers.
    pub answer: Option<String>,
    /// The right answer.
    pub expected: Option<String>,
    /// The grade of `answer`: the stated one, or else what a comparison with `expected` proves.
    pub status: RunStatus,
    /// The grader's comment or correction in words.
    pub reason: Option<String>,
    /// The row's date, in milliseconds since 1970. A time without a zone counts as UTC.
    pub at_ms: Option<u64>,
    /// The row's own system prompt.
    pub system_prompt: Option<Arc<str>>,
    /// The name of its project, in a table that `export` wrote.
    pub project: Option<String>,
}

/// A row that is skipped.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct BadRow {
    /// The row, such as `line 3`.
    pub place: String,
    /// Why, in one line.
    pub reason: String,
}

pub(super) fn read(mut grid: Grid, columns: &Columns, purpose: Purpose) -> Result<CaseTable, Problem> {
    // Each row is freed once it is a case.
    let rows = std::mem::take(&mut grid.rows);
    let row_count = rows.len();
    let mut table =
        CaseTable { reading: columns.describe(&grid), warnings: columns.warnings.clone(), ..CaseTable::default() };
    table.cases.reserve(row_count);
    let mut reader = RowReader::new(&grid, columns, purpose);
    let mut leaks = LeakSearch::new(&grid, &columns.inputs, row_count);
    for row in rows {
        let place = grid.place(row.number);
        let case = row.cells.map_err(|error| *error).and_then(|cells| Ok((reader.case(&place, &cells)?, cells)));
        match case {
            Ok((case, _)) if case.expected.is_none() && case.status == RunStatus::Unknown => table.ungraded.push(place),
            Ok((case, cells)) => {
                if let Some(answer) = case.right_answer() {
                    leaks.add(&case.task, answer, cells);
                }
                table.cases.push(case);
            }
            // On a scale from 1 to 5, the worst rows would be taken for passes.
            Err(RowError::BadGrade { column, value }) if verdicts::is_number(&value) => {
                return Err(Problem::UnknownScale { place, column, value: brief(&value) });
            }
            Err(error) => table.bad_rows.push(BadRow { place, reason: error.to_string() }),
        }
    }
    if table.bad_rows.len() == row_count {
        return Err(match table.bad_rows.into_iter().next() {
            Some(BadRow { place, reason }) => Problem::OnlyBadRows { place, reason },
            None => Problem::NoRows,
        });
    }
    if purpose == Purpose::Cases {
        unwrap_labels(&mut table.cases);
    }
    if purpose == Purpose::Cases || !columns.inputs.is_named {
        table.warnings.extend(leaks.warnings());
    }
    Ok(table)
}

/// Puts a label on one line where its cell has a line break.
///
/// Line breaks matter in code and prose. So the answer must recur, in a table whose right answers are mostly labels.
fn unwrap_labels(cases: &mut [CaseRow]) {
    let is_wrapped = |text: &str| text.trim().contains(['\n', '\r']) && !text.contains(['{', '[', '`']);
    let answers = || cases.iter().filter_map(CaseRow::right_answer);
    if !answers().any(is_wrapped) {
        return;
    }
    if 2 * answers().filter(|answer| is_comparable_answer(answer)).count() <= answers().count() {
        return;
    }
    let mut counts: HashMap<String, usize> = HashMap::new();
    for answer in answers() {
        *counts.entry(single_spaced(answer)).or_default() += 1;
    }
    counts.retain(|label, count| *count > 1 && is_comparable_answer(label));
    for case in cases {
        for text in [&mut case.answer, &mut case.expected].into_iter().flatten() {
            if is_wrapped(text) && counts.contains_key(&single_spaced(text)) {
                *text = single_spaced(text);
            }
        }
        if let (RunStatus::Unknown, Some(answer), Some(expected)) = (case.status, &case.answer, &case.expected) {
            case.status = compared(answer, expected);
        }
    }
}

/// How a case ended.
struct Ending {
    answer: Option<String>,
    expected: Option<String>,
    status: RunStatus,
}

struct RowReader<'a> {
    grid: &'a Grid,
    columns: &'a Columns,
    purpose: Purpose,
    record: RecordWriter,
    /// The columns whose formulas must have results.
    needed: Vec<usize>,
    /// How many rows so far have had each hash of cells.
    occurrences: HashMap<[u8; 32], u64>,
    system_prompts: HashSet<Arc<str>>,
}

impl<'a> RowReader<'a> {
    fn new(grid: &'a Grid, columns: &'a Columns, purpose: Purpose) -> Self {
        let record = RecordWriter::new(grid, &columns.inputs.task);
        let answers = &columns.answers;
        let mut needed = columns.essential();
        needed.extend(answers.scores.iter().copied().chain(answers.corrected).chain(answers.correction));
        needed.extend(columns.inputs.system_prompt);
        Self { grid, columns, purpose, record, needed, occurrences: HashMap::new(), system_prompts: HashSet::new() }
    }

    fn case(&mut self, place: &str, row: &Cells) -> Result<CaseRow, RowError> {
        // Every row is counted, so that grading one later changes the key of no other.
        let key = self.key(row);
        let has_bad_bytes = |at: usize| row.text(at).contains(char::REPLACEMENT_CHARACTER);
        if self.grid.is_damaged && self.columns.essential().into_iter().any(has_bad_bytes) {
            return Err(RowError::NotUtf8);
        }
        if let Some(column) =
            self.needed.iter().find(|at| row.get(**at).is_some_and(|cell| cell.source == UNCALCULATED))
        {
            return Err(RowError::Uncalculated(self.grid.name(*column)));
        }
        let task = self.task(row)?;
        let Ending { answer, expected, status } = self.ending(row)?;
        let project = self.text(row, self.columns.inputs.project, &Role::Assistant)?;
        Ok(CaseRow {
            place: place.to_owned(),
            key,
            task,
            answer,
            expected,
            status,
            reason: self.reason(row),
            at_ms: self.columns.date.as_ref().and_then(|date| date.read(&row.text(date.column))),
            system_prompt: self.system_prompt(row),
            project: Some(project.trim().to_owned()).filter(|name| !name.is_empty()),
        })
    }

    /// Stored keys depend on every detail of this hash.
    fn key(&mut self, row: &Cells) -> [u8; 32] {
        let mut texts: Vec<Cow<'_, str>> = Vec::new();
        for (column, cell) in row.iter().filter(|(_, cell)| cell.kind != CellKind::Parent) {
            if Some(column) == self.columns.identifying_chat {
                let messages = chats::messages(cell).unwrap_or_default();
                texts.push(chats::exchange(&messages).unwrap_or_default().0.into());
                texts.push(chats::system_prompt(&messages).unwrap_or_default().into());
            } else if self.columns.identifies[column] {
                let is_list = cell.is_structured() && cell.source.starts_with(['[', '{']);
                texts.push(if is_list { cells::compact(cell.source).into() } else { cell.trimmed() });
            }
        }
        while texts.pop_if(|text| text.is_empty()).is_some() {}

        let mut hasher = blake3::Hasher::new();
        for text in texts {
            hasher.update(&(text.len() as u64).to_le_bytes()).update(text.as_bytes());
        }
        let cells = *hasher.finalize().as_bytes();
        let occurrence = self.occurrences.entry(cells).or_default();
        *occurrence += 1;
        *blake3::keyed_hash(&cells, &occurrence.to_le_bytes()).as_bytes()
    }

    fn task(&self, row: &Cells) -> Result<String, RowError> {
        let inputs = &self.columns.inputs;
        let task = match inputs.task[..] {
            [column] => {
                let instruction = self.text(row, inputs.instruction, &Role::Assistant)?;
                [instruction.trim(), self.text(row, Some(column), &Role::User)?.trim()].join("\n\n")
            }
            _ => self.record.write(row),
        };
        match task.trim() {
            "" if inputs.task.len() > 1 => Err(RowError::Blank("every column of the task".to_owned())),
            "" => Err(RowError::Blank(self.grid.names(&inputs.task))),
            task => Ok(task.to_owned()),
        }
    }

    fn ending(&self, row: &Cells) -> Result<Ending, RowError> {
        let columns = &self.columns.answers;
        let given = self.text(row, columns.given, &Role::Assistant)?;
        let blank_answer = || RowError::Blank(self.grid.names(columns.given.as_slice()));
        let Stated { status: stated, is_decisive } = match self.stated_grade(row) {
            // A row of totals has no answer, and says nothing about the scale of the grades.
            Err(RowError::BadGrade { .. }) if given.trim().is_empty() => return Err(blank_answer()),
            stated => stated?,
        };
        let expected = self.expected(row)?;
        if given.trim().is_empty() {
            let should_have_answer =
                stated == RunStatus::Success || (!columns.is_judged() && self.purpose == Purpose::Examples);
            if should_have_answer && expected.is_none() {
                return Err(blank_answer());
            }
            return Ok(Ending { answer: None, expected, status: RunStatus::Unknown });
        }

        let is_corrected = columns.correction.is_some_and(|at| is_correction(&row.text(at)));
        let status = match (stated, &expected) {
            (RunStatus::Success, Some(expected)) if self.doubt(row).is_some() => compared(&given, expected),
            (RunStatus::Unknown, Some(expected)) => compared(&given, expected),
            (stated, Some(expected)) if !is_decisive => match compared(&given, expected) {
                RunStatus::Unknown => stated,
                proven => proven,
            },
            (RunStatus::Unknown, None) if is_corrected => RunStatus::Failure,
            (RunStatus::Unknown, None) if !columns.is_judged() => RunStatus::Success,
            (stated, _) => stated,
        };
        if status == RunStatus::Success && expected.is_none() {
            if let Some(column) = self.doubt(row) {
                return Err(RowError::Doubted(self.grid.name(column)));
            }
            if !columns.is_judged() {
                return Ok(Ending { answer: None, expected: Some(given.into_owned()), status: RunStatus::Unknown });
            }
        }
        Ok(Ending { answer: Some(given.into_owned()), expected, status })
    }

    fn expected(&self, row: &Cells) -> Result<Option<String>, RowError> {
        let columns = &self.columns.answers;
        let mut expected = self.text(row, columns.expected, &Role::Assistant)?;
        let lists_answers = |at: usize| {
            let column = &self.grid.columns[at];
            column.is("ground_truths references") || (self.purpose == Purpose::Cases && column.is("ideal"))
        };
        if columns.expected.is_some_and(lists_answers)
            && let Ok([only]) = serde_json::from_str::<[String; 1]>(&expected)
        {
            expected = only.into();
        }
        if let Some(accepted) = columns.assertions {
            expected = assertions::answer(&expected, accepted).unwrap_or_default().into_owned().into();
        }
        if is_missing(expected.trim()) {
            expected = self.text(row, columns.corrected, &Role::Assistant)?;
        }
        Ok(if is_missing(expected.trim()) { None } else { Some(expected.into_owned()) })
    }

    fn stated_grade(&self, row: &Cells) -> Result<Stated, RowError> {
        if let Some(column) = self.columns.answers.grade {
            let value = self.text(row, Some(column), &Role::Assistant)?;
            match scores::status(value.trim()) {
                Some(RunStatus::Unknown) => {}
                Some(status) => return Ok(Stated { status, is_decisive: !self.grid.columns[column].is("status") }),
                None => {
                    return Err(RowError::BadGrade { column: self.grid.name(column), value: value.trim().to_owned() });
                }
            }
        }
        Ok(self.score(row))
    }

    fn score(&self, row: &Cells) -> Stated {
        let columns = &self.columns.answers.scores;
        let cells: Vec<_> = columns.iter().map(|at| (self.grid.columns[*at].field.as_str(), row.text(*at))).collect();
        scores::read(cells.iter().map(|(name, text)| (*name, &**text))).unwrap_or_default()
    }

    /// A column that speaks against a pass.
    fn doubt(&self, row: &Cells) -> Option<usize> {
        let columns = &self.columns.answers;
        let decides_alone = columns.grade.is_some_and(|at| self.grid.columns[at].is("grade"));
        if !decides_alone && self.score(row).status == RunStatus::Failure {
            return columns.scores.first().copied();
        }
        columns.doubts.iter().find(|(at, meaning)| casts_doubt(*meaning, &row.text(*at))).map(|(at, _)| *at)
    }

    fn reason(&self, row: &Cells) -> Option<String> {
        let columns = [self.columns.answers.correction, self.columns.answers.reason];
        let texts: Vec<_> = columns
            .into_iter()
            .flatten()
            .map(|at| row.text(at))
            .filter(|text| !is_missing(text) && text != UNCALCULATED)
            .collect();
        if texts.is_empty() { None } else { Some(texts.join("\n")) }
    }

    fn system_prompt(&mut self, row: &Cells) -> Option<Arc<str>> {
        let inputs = &self.columns.inputs;
        let own = inputs.system_prompt.map(|at| row.text(at)).filter(|text| !text.is_empty());
        let chat = match inputs.task[..] {
            [column] if own.is_none() => row.get(column).and_then(chats::messages),
            _ => None,
        };
        let prompt = own.or_else(|| chats::system_prompt(&chat?).map(Cow::Owned))?;
        if !self.system_prompts.contains(&*prompt) {
            self.system_prompts.insert(Arc::from(&*prompt));
        }
        self.system_prompts.get(&*prompt).cloned()
    }

    /// The text that `role` wrote in a column. It is empty without such a column.
    fn text<'r>(&self, row: &'r Cells, column: Option<usize>, role: &Role) -> Result<Cow<'r, str>, RowError> {
        let Some((column, cell)) = column.and_then(|at| Some((at, row.get(at)?))) else { return Ok("".into()) };
        if Some(column) == self.columns.answers.chat {
            let (question, answer) = chats::exchange(&chats::messages(cell).unwrap_or_default())?;
            return Ok(if *role == Role::User { question } else { answer }.into());
        }
        if self.columns.encoded.contains(&column)
            && let Ok(text) = serde_json::from_str::<String>(cell.source)
        {
            return Ok(text.into());
        }
        let text = cells::text(cell, &self.grid.columns[column], role, self.purpose)?;
        Ok(if self.columns.inputs.project.is_some() { unguarded(&text).to_owned().into() } else { text })
    }
}

/// Whether a cell speaks against a row that would otherwise pass.
fn casts_doubt(meaning: Meaning, cell: &str) -> bool {
    match meaning {
        Meaning::Verdict => !matches!(scores::status(cell), Some(RunStatus::Success | RunStatus::Unknown)),
        Meaning::Objection => {
            verdicts::is_rejection(cell)
                || !matches!(scores::status(cell), Some(RunStatus::Failure | RunStatus::Unknown))
        }
        Meaning::Unknown => verdicts::is_rejection(cell),
    }
}

/// Prose that differs from the expected answer is not known to be wrong.
fn compared(answer: &str, expected: &str) -> RunStatus {
    if is_same_answer(answer, expected) {
        RunStatus::Success
    } else if is_comparable_answer(answer) && is_comparable_answer(expected) {
        RunStatus::Failure
    } else {
        RunStatus::Unknown
    }
}

/// A reviewer may write `none` or `ok` where nothing needs correcting.
fn is_correction(text: &str) -> bool {
    !is_missing(text) && !["none", "ok", "no", "false"].iter().any(|word| text.eq_ignore_ascii_case(word))
}

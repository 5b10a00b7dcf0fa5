//! Finds the column of dates, and decides from all its cells how they are spelled.

use super::{
    date_text::{Moment, Order},
    error::Problem,
    grid::{Column, Grid},
    mapping::{flag, matching, resolve},
    names::quoted,
};
use crate::spreadsheet::is_missing;

/// Words that promise a date.
const DATE_WORDS: &str = "date datetime timestamp datum fecha 日期 日付 дата 날짜";
/// Words of columns that may hold dates.
const TIME_WORDS: &str = "time ts at on when day month period epoch created updated opened closed received submitted \
                          sent paid posted issued booked logged data dt";
/// Words of dates that are a fact in the case, and not its time.
const FACT_WORDS: &str = "birth dob born due expiry expiration expires deadline";
/// Among several dates, one of these is the case's own.
const OWN_DATES: &str = "date timestamp datetime created_at created";

pub(super) struct DateColumn {
    pub column: usize,
    /// How the dates are written, in words.
    pub spelling: &'static str,
    order: Order,
}

impl DateColumn {
    pub fn read(&self, text: &str) -> Option<u64> {
        Moment::parse(text)?.milliseconds(self.order)
    }
}

pub(super) struct DateSearch<'a> {
    pub grid: &'a Grid,
    /// Ambiguous dates leave the table undated, and do not refuse it.
    pub must_succeed: bool,
    pub warnings: Vec<String>,
}

impl DateSearch<'_> {
    /// Takes the value of `--date`, and the columns that have other roles.
    pub fn find(&mut self, named: Option<&str>, taken: &[usize]) -> Result<Option<DateColumn>, Problem> {
        let (column, order) = match named {
            Some(name) if name.trim().eq_ignore_ascii_case("none") => return Ok(None),
            Some(value) => self.parse_flag(value)?,
            None => match self.detect(taken) {
                Some(column) => (column, None),
                None => return Ok(None),
            },
        };
        let order = match order.map_or_else(|| self.decide_order(column), Ok) {
            Ok(order) => order,
            Err(doubt) if self.must_succeed => {
                self.warnings.push(format!("The cases are undated, because {doubt}."));
                return Ok(None);
            }
            Err(doubt) => return Err(Problem::AmbiguousDates(doubt)),
        };
        let first = self.grid.values(column).find_map(|text| Moment::parse(&text));
        let date = DateColumn { column, order, spelling: first.map_or("none can be read", |it| it.spelling(order)) };
        self.note_undated_rows(&date);
        Ok(Some(date))
    }

    fn parse_flag(&self, value: &str) -> Result<(usize, Option<Order>), Problem> {
        let is_name = matching(&self.grid.columns, value).iter().any(|at| self.grid.columns[*at].name.contains(':'));
        let (name, order) = match value.rsplit_once(':') {
            Some((name, order)) if !is_name && order.eq_ignore_ascii_case("dmy") => (name, Some(Order::DayFirst)),
            Some((name, order)) if !is_name && order.eq_ignore_ascii_case("mdy") => (name, Some(Order::MonthFirst)),
            _ => (value, None),
        };
        Ok((resolve(self.grid, "--date", name)?, order))
    }

    fn detect(&mut self, taken: &[usize]) -> Option<usize> {
        let grid = self.grid;
        let is_free = |at: &usize| !grid.is_within(*at, taken) && !grid.columns[*at].has_word(FACT_WORDS);
        let free: Vec<usize> = (0..grid.columns.len()).filter(is_free).collect();
        let dated = free.iter().copied().filter(|at| grid.is_mostly(*at, |text| is_date(text, &grid.columns[*at])));
        let (named, unnamed): (Vec<usize>, Vec<usize>) = dated.partition(|at| may_be_date(&grid.columns[*at]));
        let own: Vec<usize> = named.iter().copied().filter(|at| grid.columns[*at].is(OWN_DATES)).collect();
        let (column, warning) = match (&named[..], &own[..]) {
            ([only], _) => return Some(*only),
            (_, [own]) => {
                let (all, own_name) = (grid.names(&named), grid.name(*own));
                (
                    Some(*own),
                    format!("Of the dates in {all}, those in {own_name} order the cases; --date names another column."),
                )
            }
            ([], _) if unnamed.is_empty() => {
                let promised = free.into_iter().find(|at| promises_date(&grid.columns[*at]))?;
                let example = grid.values(promised).find(|text| Moment::parse(text).is_none())?;
                let warning = format!(
                    "The cases are undated, because most cells of {} are no dates, such as {}; name the dates with \
                     --date, or pass --date none.",
                    grid.name(promised),
                    quoted(&example)
                );
                (None, warning)
            }
            _ => {
                let candidates = grid.names(if named.is_empty() { &unnamed } else { &named });
                let warning = format!(
                    "The cases are undated; to order them by the dates in {candidates}, name one column with --date, \
                     or pass --date none."
                );
                (None, warning)
            }
        };
        self.warnings.push(warning);
        column
    }

    /// The error says what is unclear, and names the flag.
    fn decide_order(&self, column: usize) -> Result<Order, String> {
        let mut day_first = None;
        let mut month_first = None;
        let mut either = None;
        for text in self.grid.values(column) {
            let Some(moment) = Moment::parse(&text) else { continue };
            let example = match (moment.milliseconds(Order::DayFirst), moment.milliseconds(Order::MonthFirst)) {
                (Some(_), None) => &mut day_first,
                (None, Some(_)) => &mut month_first,
                (one, other) if one != other => &mut either,
                _ => continue,
            };
            example.get_or_insert(text);
        }
        let doubt = match (day_first, month_first, either) {
            (Some(one), Some(other), _) => format!("has both {} and {}", quoted(&one), quoted(&other)),
            (None, None, Some(text)) => format!("may have the day or the month first, as in {}", quoted(&text)),
            (None, Some(_), _) => return Ok(Order::MonthFirst),
            (_, None, _) => return Ok(Order::DayFirst),
        };
        let with = |order: &str| flag("--date", &format!("{}:{order}", self.grid.columns[column].name));
        Err(format!(
            "the column {} {doubt}; pass {}, {} or --date none",
            self.grid.name(column),
            with("dmy"),
            with("mdy")
        ))
    }

    fn note_undated_rows(&mut self, date: &DateColumn) {
        let grid = self.grid;
        let texts = grid.rows.iter().filter_map(|row| Some((row.number, row.cells.as_ref().ok()?.text(date.column))));
        let mut undated = texts.filter(|(_, text)| date.read(text).is_none());
        let Some((number, text)) = undated.next() else { return };
        let cell = if is_missing(&text) { "none".to_owned() } else { quoted(&text) };
        self.warnings.push(format!(
            "The column {} has no readable date in {} of {} rows, which stay undated ({} has {cell}); correct them, \
             or pass --date with another column or none.",
            grid.name(date.column),
            undated.count() + 1,
            grid.rows.len(),
            grid.place(number)
        ));
    }
}

fn promises_date(column: &Column) -> bool {
    column.has_word(DATE_WORDS)
}

fn may_be_date(column: &Column) -> bool {
    promises_date(column)
        || column.has_word(TIME_WORDS)
        || column.letters.ends_with("date")
        || column.letters.ends_with("datum")
}

/// A number is a date only under a fitting name. Five digits are more often a duration than Excel's count of days.
fn is_date(text: &str, column: &Column) -> bool {
    match Moment::parse(text) {
        Some(Moment::ExcelDays(_)) => promises_date(column),
        Some(Moment::Number { .. }) => promises_date(column) || column.ends_with("time ts at epoch created"),
        Some(_) => true,
        None => false,
    }
}

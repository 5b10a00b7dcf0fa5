//! Finds what the columns of a table hold: from its header, or else from its values.

use std::{collections::BTreeSet, fmt};

use super::{
    Id, TraceError,
    rows::{self, Row},
    unit::Unit,
};
use crate::scenario::MAX_NODES;

/// Titles and comments may precede the header.
const MAX_ROWS_TO_HEADER: usize = 20;
/// A larger number, in seconds or milliseconds, is a Unix time rather than a weight.
const MIN_UNIX_TIME: f64 = 1e8;

// Column names are compared in lower case and without punctuation. Earlier names take precedence.
const TIME_NAMES: [&str; 10] =
    ["start", "starttime", "tstart", "timestart", "begin", "onset", "t", "contacttime", "timestamp", "time"];
const END_NAMES: [&str; 6] = ["end", "endtime", "tend", "timeend", "stop", "terminus"];
const ID_NAMES: [[&str; 2]; 10] = [
    ["i", "j"],
    ["id1", "id2"],
    ["node1", "node2"],
    ["nodea", "nodeb"],
    ["source", "target"],
    ["src", "dst"],
    ["tail", "head"],
    ["u", "v"],
    ["a", "b"],
    ["from", "to"],
];
/// What may follow the name of a column of times, as in `start_ms`, with that unit in milliseconds.
const UNIT_SUFFIXES: [(&str, u64); 7] =
    [("ms", 1), ("msec", 1), ("millis", 1), ("milliseconds", 1), ("s", 1_000), ("sec", 1_000), ("seconds", 1_000)];

/// How long a row's contact lasts.
#[derive(Clone, Copy)]
pub(super) enum Length {
    SamplingInterval,
    EndColumn(usize, Unit),
    DurationColumn(usize, Unit),
}

pub(super) struct Columns {
    /// The line that names them. `None` if they were inferred.
    pub header_line: Option<usize>,
    pub time: usize,
    pub unit: Unit,
    pub ids: [usize; 2],
    pub length: Length,
}

impl Columns {
    /// `unit_ms` is the unit that the scenario gives, and `nodes` the number of participants that it expects.
    pub fn find(text: &str, unit_ms: Option<u64>, interval_ms: u64, nodes: usize) -> Result<Self, TraceError> {
        let is_data = |row: &Row<'_>| row.fields.len() >= 3 && row.number(0).is_some();
        let first_data_line = rows::without_comments(text).find(is_data).map_or(usize::MAX, |row| row.line);
        let candidates = rows::all(text).take(MAX_ROWS_TO_HEADER).take_while(|row| row.line < first_data_line);
        match candidates.filter_map(|row| named(text, &row, unit_ms)).last() {
            Some(columns) => Ok(columns),
            None => inferred(text, unit_ms, interval_ms, nodes),
        }
    }
}

impl fmt::Display for Columns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut names = vec![(self.ids[0], "i"), (self.ids[1], "j")];
        match self.length {
            Length::SamplingInterval => names.push((self.time, "t")),
            Length::EndColumn(column, _) => names.extend([(self.time, "start"), (column, "end")]),
            Length::DurationColumn(column, _) => names.extend([(self.time, "start"), (column, "duration")]),
        }
        let last = names.iter().map(|(column, _)| *column).max().unwrap_or(0);
        let name = |column| names.iter().find(|(at, _)| *at == column).map_or("_", |(_, name)| *name);
        let line = (0..=last).map(name).collect::<Vec<_>>().join(" ");
        match self.header_line {
            Some(number) => write!(f, "`{line}` (named in line {number})"),
            None => write!(f, "`{line}` (assumed; otherwise name the columns in a first line)"),
        }
    }
}

/// The columns that `header` names, if it is a header.
fn named(text: &str, header: &Row<'_>, given_unit_ms: Option<u64>) -> Option<Columns> {
    let normalise = |field: &&str| field.replace(|c: char| !c.is_alphanumeric(), "").to_lowercase();
    let names: Vec<String> = header.fields.iter().map(normalise).collect();
    let column = |wanted: &str| names.iter().position(|name| name == wanted);
    // A column of times, and the unit that its name states.
    let timed = |wanted: &str| {
        let with_unit = |(suffix, ms): (&str, u64)| {
            // `ts` and `times` say nothing about the unit.
            let is_plural = suffix == "s" && wanted.starts_with('t');
            Some((column(&format!("{wanted}{suffix}"))?, if is_plural { None } else { Some(ms) }))
        };
        column(wanted).map(|at| (at, None)).or_else(|| UNIT_SUFFIXES.into_iter().find_map(with_unit))
    };
    let (time, stated_ms) = TIME_NAMES.into_iter().find_map(timed)?;
    let ids = ID_NAMES.into_iter().find_map(|[a, b]| Some([column(a)?, column(b)?]))?;
    // A comment such as "Each line is t i j" has the names in the wrong places.
    if header.is_comment && time != 0 && ids[0] != 0 {
        return None;
    }
    let first = rows::without_comments(text).find(|row| row.line > header.line).and_then(|row| row.number(time));
    let unit = Unit::of(stated_ms.or(given_unit_ms), first);
    let length = match (END_NAMES.into_iter().find_map(timed), timed("duration")) {
        (Some((end, ms)), _) => Length::EndColumn(end, ms.map_or(unit, Unit::Stated)),
        (None, Some((duration, ms))) => Length::DurationColumn(duration, ms.map_or(unit, Unit::Stated)),
        (None, None) => Length::SamplingInterval,
    };
    Some(Columns { header_line: Some(header.line), time, unit, ids, length })
}

/// The numbers in one column. Invalid values are left for the reader, which names their line.
struct Values {
    column: usize,
    numbers: Vec<f64>,
    unit: Unit,
}

impl Values {
    fn read(text: &str, column: usize, unit_ms: Option<u64>) -> Self {
        let numbers: Vec<f64> = rows::without_comments(text).filter_map(|row| row.number(column)).collect();
        Self { column, unit: Unit::of(unit_ms, numbers.first().copied()), numbers }
    }

    /// Whether they differ, and only by whole intervals.
    fn are_samples(&self, interval_ms: u64) -> bool {
        let gap_ms = |pair: &[f64]| ((pair[0] - pair[1]).abs() * self.unit.ms() as f64).round() as u64;
        self.spread() > 0.0 && self.numbers.windows(2).all(|pair| gap_ms(pair).is_multiple_of(interval_ms))
    }

    fn are_unix_times(&self) -> bool {
        self.numbers.first().is_some_and(|first| *first >= MIN_UNIX_TIME)
    }

    fn spread(&self) -> f64 {
        let numbers = || self.numbers.iter().copied();
        numbers().reduce(f64::max).unwrap_or(0.0) - numbers().reduce(f64::min).unwrap_or(0.0)
    }

    /// The columns of a table that has its times here, and its ids in the first two other columns.
    fn as_times(&self, length: Length) -> Columns {
        let ids = if self.column == 0 { [1, 2] } else { [0, 1] };
        Columns { header_line: None, time: self.column, unit: self.unit, ids, length }
    }
}

/// Chooses among `t i j`, `i j t`, `i j weight t`, `i j start end` and `i j start duration`.
fn inferred(text: &str, unit_ms: Option<u64>, interval_ms: u64, nodes: usize) -> Result<Columns, TraceError> {
    if let Some(row) = rows::without_comments(text).next()
        && (0..row.fields.len()).all(|column| row.number(column).is_none())
    {
        return Err(row.error("expected a time in seconds and two ids, or a header that calls them t, i and j".into()));
    }
    let [first, third, fourth] = [0, 2, 3].map(|column| Values::read(text, column, unit_ms));
    // A column of times has many more values than one of ids.
    let after_time = participants(text, [1, 2]);
    let starts_with_ids = after_time != nodes && participants(text, [0, 1]) < after_time;
    let times = if starts_with_ids {
        if let Some(length) = length_of_periods(&third, &fourth, interval_ms) {
            return Ok(third.as_times(length));
        }
        let sampled = [&third, &fourth].into_iter().find(|values| values.are_samples(interval_ms));
        sampled.or([&third, &fourth].into_iter().find(|values| values.are_unix_times()))
    } else {
        let sampled = [&first, &third, &fourth].into_iter().find(|values| values.are_samples(interval_ms));
        sampled.or(first.numbers.is_sorted().then_some(&first))
    };
    Ok(times.ok_or(TraceError::UnknownColumns)?.as_times(Length::SamplingInterval))
}

/// The number of distinct ids in two columns, counted to just above the limit.
fn participants(text: &str, columns: [usize; 2]) -> usize {
    let mut ids = BTreeSet::new();
    for row in rows::without_comments(text) {
        ids.extend(columns.iter().filter_map(|column| row.fields.get(*column).copied()).map(Id::new));
        if ids.len() > MAX_NODES {
            return MAX_NODES + 1;
        }
    }
    ids.len()
}

/// What `next` holds if `starts` are the starts of contacts. `None` if either column is a weight.
fn length_of_periods(starts: &Values, next: &Values, interval_ms: u64) -> Option<Length> {
    let rows = starts.numbers.len();
    // The majority decides, so that a wrong row is reported and does not change the meaning of the others.
    if next.numbers.len() * 2 <= rows || rows == 0 {
        return None;
    }
    let later = starts.numbers.iter().zip(&next.numbers).filter(|(start, next)| next >= start).count();
    if later * 2 > rows {
        // Weights vary far less than the times that follow them.
        let are_weights = !starts.are_unix_times() && starts.spread() * 10.0 < next.spread();
        return (!are_weights).then_some(Length::EndColumn(next.column, starts.unit));
    }
    // Contacts that were joined from samples last whole intervals.
    let is_whole = |length: &f64| ((length * starts.unit.ms() as f64).round() as u64).is_multiple_of(interval_ms);
    let weighs_samples = starts.unit.ms() > 1 && starts.are_samples(interval_ms) && !next.numbers.iter().all(is_whole);
    let is_weight = weighs_samples || next.spread() == 0.0;
    (!is_weight).then_some(Length::DurationColumn(next.column, starts.unit))
}

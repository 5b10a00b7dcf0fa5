//! Tables with a time and two ids in each row, such as SocioPatterns' `t i j`.

use std::collections::BTreeMap;

use super::{
    Contact, Sightings, TraceError,
    rows::{self, Row},
};
use crate::scenario::units;

/// The sampling interval of SocioPatterns' sensors.
const DEFAULT_INTERVAL_MS: u64 = 20_000;
/// Titles and comments may precede the header.
const MAX_ROWS_TO_HEADER: usize = 20;

// Column names are compared in lower case and without punctuation. Earlier names take precedence.
const TIME_NAMES: [&str; 9] =
    ["start", "starttime", "begin", "onset", "t", "contacttime", "timestamp", "time", "times"];
const END_NAMES: [&str; 4] = ["end", "endtime", "stop", "terminus"];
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

/// How long a row's contact lasts.
#[derive(Clone, Copy)]
enum Length {
    SamplingInterval,
    EndColumn(usize),
    DurationColumn(usize),
}

#[derive(Clone, Copy)]
struct Columns {
    time: usize,
    ids: [usize; 2],
    length: Length,
}

/// `t i j`, as SocioPatterns publishes its data.
const TIME_FIRST: Columns = Columns { time: 0, ids: [1, 2], length: Length::SamplingInterval };
/// `i j t`, as in temporal edge lists.
const TIME_THIRD: Columns = Columns { time: 2, ids: [0, 1], ..TIME_FIRST };
/// `i j weight t`, as in the KONECT collection.
const TIME_FOURTH: Columns = Columns { time: 3, ..TIME_THIRD };

/// SocioPatterns dates a sample by its end. Taking that as its start shifts all contacts alike, which changes nothing.
pub(super) fn read(text: &str, given_interval_ms: Option<u64>) -> Result<Sightings<'_>, TraceError> {
    let interval_ms = given_interval_ms.unwrap_or(DEFAULT_INTERVAL_MS);
    let (header_line, columns) = match header(text) {
        Some(header) => header,
        None => (0, infer_columns(text, interval_ms)?),
    };
    let assumes_interval = given_interval_ms.is_none() && matches!(columns.length, Length::SamplingInterval);
    let mut last_sample_ms = BTreeMap::new();
    let mut sightings = Sightings::default();
    for row in rows::without_comments(text).filter(|row| row.line > header_line) {
        let start_ms = row.time_ms(columns.time)?;
        let end_ms = match columns.length {
            Length::SamplingInterval => start_ms + interval_ms,
            Length::EndColumn(column) => row.time_ms(column)?,
            Length::DurationColumn(column) => start_ms + row.time_ms(column)?,
        };
        if end_ms < start_ms {
            return Err(row.error("the contact ends before it starts".into()));
        }
        let pair = sightings.pair(&row, columns.ids)?;
        if assumes_interval && let Some(previous_ms) = last_sample_ms.insert(pair, start_ms) {
            check_gap(&row, start_ms.abs_diff(previous_ms))?;
        }
        sightings.contacts.push(Contact { pair, start_ms, end_ms });
    }
    Ok(sightings)
}

/// Samples of one pair that are much closer than the assumed interval show another unit or another interval.
fn check_gap(row: &Row<'_>, gap_ms: u64) -> Result<(), TraceError> {
    if gap_ms == 0 || gap_ms > DEFAULT_INTERVAL_MS / 2 {
        return Ok(());
    }
    let gap = units::duration_text(gap_ms);
    Err(row
        .error(format!("this pair has rows only {gap} apart; give the times in seconds, or set [contacts] interval")))
}

/// The line that names the columns, if one precedes the data.
fn header(text: &str) -> Option<(usize, Columns)> {
    let is_data = |row: &Row<'_>| row.fields.len() >= 3 && row.time_ms(0).is_ok();
    let first_data_line = rows::without_comments(text).find(is_data).map_or(usize::MAX, |row| row.line);
    let candidates = rows::all(text).take(MAX_ROWS_TO_HEADER).take_while(|row| row.line < first_data_line);
    candidates.filter_map(|row| Some((row.line, named_columns(&row)?))).last()
}

fn named_columns(row: &Row<'_>) -> Option<Columns> {
    let normalise = |field: &&str| field.replace(|c: char| !c.is_alphanumeric(), "").to_lowercase();
    let names: Vec<String> = row.fields.iter().map(normalise).collect();
    let column = |wanted: &str| names.iter().position(|name| name == wanted);
    let time = TIME_NAMES.into_iter().find_map(column)?;
    let ids = ID_NAMES.into_iter().find_map(|[a, b]| Some([column(a)?, column(b)?]))?;
    // A comment such as "Each line is t i j" has the names in the wrong places.
    if row.is_comment && time != 0 && ids[0] != 0 {
        return None;
    }
    let length = match (END_NAMES.into_iter().find_map(column), column("duration")) {
        (Some(end), _) => Length::EndColumn(end),
        (None, Some(duration)) => Length::DurationColumn(duration),
        (None, None) => Length::SamplingInterval,
    };
    Some(Columns { time, ids, length })
}

/// The times are in the column whose values are whole intervals apart, or else in the first column if that is sorted.
fn infer_columns(text: &str, interval_ms: u64) -> Result<Columns, TraceError> {
    if let Some(row) = rows::without_comments(text).next()
        && (0..row.fields.len()).all(|column| row.time_ms(column).is_err())
    {
        return Err(row.error("expected a time in seconds and two ids, or a header that calls them t, i and j".into()));
    }
    // Invalid values are left for `read`, which names their line.
    let times = |columns: Columns| -> Vec<u64> {
        rows::without_comments(text).filter_map(|row| row.time_ms(columns.time).ok()).collect()
    };
    for columns in [TIME_FIRST, TIME_THIRD, TIME_FOURTH] {
        let times = times(columns);
        let gaps = || times.windows(2).map(|pair| pair[0].abs_diff(pair[1]));
        if gaps().any(|gap| gap > 0) && gaps().all(|gap| gap.is_multiple_of(interval_ms)) {
            return Ok(columns);
        }
    }
    if times(TIME_FIRST).is_sorted() { Ok(TIME_FIRST) } else { Err(TraceError::UnknownColumns) }
}

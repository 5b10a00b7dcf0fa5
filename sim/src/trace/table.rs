//! Tables with a time and two ids in each row, such as SocioPatterns' `t i j`.

use std::collections::BTreeMap;

use super::{
    Contact, Sightings, TraceError,
    columns::{Columns, Length},
    rows::{self, Row},
};
use crate::scenario::{ContactSetup, units};

/// The sampling interval of SocioPatterns' sensors.
const DEFAULT_INTERVAL_MS: u64 = 20_000;

/// The contacts among the scenario's `nodes`, and how they were read.
///
/// SocioPatterns dates a sample by its end. Taking that as its start shifts all contacts alike, which changes nothing.
pub(super) fn read<'a>(
    text: &'a str,
    setup: &ContactSetup,
    nodes: usize,
) -> Result<(Sightings<'a>, String), TraceError> {
    let interval_ms = setup.interval_ms.unwrap_or(DEFAULT_INTERVAL_MS);
    let columns = Columns::find(text, setup.unit_ms, interval_ms, nodes)?;
    let assumes_interval = setup.interval_ms.is_none() && matches!(columns.length, Length::SamplingInterval);
    let mut last_sample_ms = BTreeMap::new();
    let mut sightings = Sightings::default();
    for row in rows::without_comments(text).filter(|row| row.line > columns.header_line.unwrap_or(0)) {
        let start_ms = columns.unit.time_ms(&row, columns.time)?;
        let end_ms = match columns.length {
            Length::SamplingInterval => start_ms + interval_ms,
            Length::EndColumn(column, unit) => unit.time_ms(&row, column)?,
            Length::DurationColumn(column, unit) => start_ms + unit.length_ms(&row, column)?,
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
    let mut reading = format!("read as {columns}; {}", columns.unit);
    if matches!(columns.length, Length::SamplingInterval) {
        let source = if assumes_interval { " (assumed; otherwise set [contacts] interval)" } else { "" };
        reading += &format!("; a row lasts {}{source}", units::duration_text(interval_ms));
    }
    Ok((sightings, reading))
}

/// Samples of one pair that are much closer than the assumed interval show another unit or another interval.
fn check_gap(row: &Row<'_>, gap_ms: u64) -> Result<(), TraceError> {
    if gap_ms == 0 || gap_ms > DEFAULT_INTERVAL_MS / 2 {
        return Ok(());
    }
    let gap = units::duration_text(gap_ms);
    Err(row.error(format!("this pair has rows only {gap} apart; set [contacts] unit or interval")))
}

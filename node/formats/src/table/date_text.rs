//! Reads one date, in the spellings of programs and spreadsheets.

use std::{ops::Range, sync::LazyLock};

use regex::{Captures, Regex};
use time::{Date, Month, Time};

const MAX_BYTES: usize = 64;
const DAY_MS: i64 = 86_400_000;
/// The years 1990 to 2099. Other numbers are not taken for times.
const EPOCH_SECONDS: Range<f64> = 631_152_000.0..4_102_444_800.0;
/// The years 1970 to 2099 in Excel's count of days.
const EXCEL_DAYS: Range<f64> = 25_569.0..73_051.0;
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// The spellings of a day. `a` and `b` are the day and the month in an unknown order.
const DAYS: [&str; 7] = [
    r"(?<y>[0-9]{4})[-/.年] ?(?<m>[0-9]{1,2})[-/.月] ?(?<d>[0-9]{1,2})日?",
    r"(?<a>[0-9]{1,2})[-/.] ?(?<b>[0-9]{1,2})[-/.] ?(?<y>[0-9]{4}|[0-9]{2})",
    r"(?<d>[0-9]{1,2})(?:st|nd|rd|th|\.)?[-/ ]?(?<name>[a-z]{3,9})\.?[-/, ]*(?<y>[0-9]{4}|[0-9]{2})",
    r"(?<name>[a-z]{3,9})\.?[-/ ](?<d>[0-9]{1,2})(?:st|nd|rd|th)?[-/, ]+(?<y>[0-9]{4}|[0-9]{2})",
    r"(?<y>[0-9]{4})[-/ ](?<name>[a-z]{3,9})[-/ ](?<d>[0-9]{1,2})",
    r"(?<name>[a-z]{3,9})\.?[-/ ](?<y>[0-9]{4})",
    r"(?<y>[0-9]{4})-(?<m>[0-9]{2})",
];
const WEEKDAY: &str = r"(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? )?";
const CLOCK: &str = concat!(
    r"^(?:t|,? +(?:at )?)([0-9]{1,2}):([0-9]{2})(?::([0-9]{2})(?:[.,]([0-9]+))?)? ?(am|pm)?",
    r" ?(?:z|utc|gmt)?(?:([-+])([0-9]{2}):?([0-9]{2})?)?(?: utc)?$"
);

static DAY_PATTERNS: LazyLock<Vec<Regex>> = LazyLock::new(|| {
    DAYS.iter().map(|day| Regex::new(&format!("^{WEEKDAY}{day}")).expect("a valid pattern")).collect()
});
static CLOCK_PATTERN: LazyLock<Regex> = LazyLock::new(|| Regex::new(CLOCK).expect("a valid pattern"));

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    DayFirst,
    MonthFirst,
}

/// A date. Its numbers are milliseconds since 1970.
#[derive(Clone, Copy)]
pub(super) enum Moment {
    Written {
        at_ms: u64,
        has_month_name: bool,
    },
    /// Such as `01/02/2024`. It is a valid date in at least one order.
    Unordered {
        day_first: Option<u64>,
        month_first: Option<u64>,
    },
    Number {
        at_ms: u64,
        spelling: &'static str,
    },
    ExcelDays(u64),
}

impl Moment {
    pub fn parse(text: &str) -> Option<Self> {
        if text.len() > MAX_BYTES || !text.contains(|c: char| c.is_ascii_digit()) {
            return None;
        }
        if let Ok(number) = text.parse::<f64>() {
            return Self::of_number(number);
        }
        let text = text.to_ascii_lowercase().replace(['\u{a0}', '\u{202f}'], " ");
        DAY_PATTERNS.iter().find_map(|pattern| {
            let day = pattern.captures(&text)?;
            Self::of_day(&day, clock_ms(&text[day.get(0)?.end()..])?)
        })
    }

    pub fn milliseconds(self, order: Order) -> Option<u64> {
        match (self, order) {
            (Self::Written { at_ms, .. } | Self::Number { at_ms, .. } | Self::ExcelDays(at_ms), _) => Some(at_ms),
            (Self::Unordered { day_first, .. }, Order::DayFirst) => day_first,
            (Self::Unordered { month_first, .. }, Order::MonthFirst) => month_first,
        }
    }

    pub fn spelling(self, order: Order) -> &'static str {
        match (self, order) {
            (Self::Written { has_month_name: true, .. }, _) => "with the month's name",
            (Self::Written { .. }, _) => "year-month-day",
            (Self::Unordered { .. }, Order::DayFirst) => "day/month/year",
            (Self::Unordered { .. }, Order::MonthFirst) => "month/day/year",
            (Self::Number { spelling, .. }, _) => spelling,
            (Self::ExcelDays(_), _) => "Excel's day numbers",
        }
    }

    fn of_number(number: f64) -> Option<Self> {
        if EXCEL_DAYS.contains(&number) {
            let seconds = ((number - EXCEL_DAYS.start) * 86_400.0).round() as u64;
            return Some(Self::ExcelDays(seconds * 1000));
        }
        if (19_700_101.0..21_000_101.0).contains(&number) && number.fract() == 0.0 {
            let digits = number as i64;
            let at_ms = milliseconds(digits / 10_000, digits / 100 % 100, digits % 100, 0)?;
            return Some(Self::Number { at_ms, spelling: "yyyymmdd" });
        }
        let units = [
            (1.0, "seconds since 1970"),
            (1e3, "milliseconds since 1970"),
            (1e6, "microseconds since 1970"),
            (1e9, "nanoseconds since 1970"),
        ];
        let (per_second, spelling) =
            units.into_iter().find(|(per_second, _)| EPOCH_SECONDS.contains(&(number / per_second)))?;
        Some(Self::Number { at_ms: (number / per_second * 1e3).round() as u64, spelling })
    }

    fn of_day(day: &Captures<'_>, clock_ms: i64) -> Option<Self> {
        let number = |name: &str| day.name(name).and_then(|digits| digits.as_str().parse::<i64>().ok());
        let year = match number("y")? {
            year @ 0..70 => 2000 + year,
            year @ 70..100 => 1900 + year,
            year => year,
        };
        if let Some((a, b)) = number("a").zip(number("b")) {
            let day_first = milliseconds(year, b, a, clock_ms);
            let month_first = milliseconds(year, a, b, clock_ms);
            return day_first.or(month_first).map(|_| Self::Unordered { day_first, month_first });
        }
        let month = match day.name("name") {
            Some(name) => MONTHS.iter().position(|month| month.starts_with(name.as_str()))? as i64 + 1,
            None => number("m")?,
        };
        let at_ms = milliseconds(year, month, number("d").unwrap_or(1), clock_ms)?;
        Some(Self::Written { at_ms, has_month_name: day.name("name").is_some() })
    }
}

fn milliseconds(year: i64, month: i64, day: i64, clock_ms: i64) -> Option<u64> {
    let month = Month::try_from(u8::try_from(month).ok()?).ok()?;
    let date = Date::from_calendar_date(i32::try_from(year).ok()?, month, u8::try_from(day).ok()?).ok()?;
    u64::try_from(date.with_time(Time::MIDNIGHT).assume_utc().unix_timestamp() * 1000 + clock_ms).ok()
}

/// The time that follows a day, as milliseconds after that day's midnight in UTC.
fn clock_ms(text: &str) -> Option<i64> {
    if text.is_empty() {
        return Some(0);
    }
    let clock = CLOCK_PATTERN.captures(text)?;
    let part = |index: usize| clock.get(index).map_or("", |part| part.as_str());
    let number = |index: usize| part(index).parse::<i64>().unwrap_or(0);
    let hour = match (number(1), part(5)) {
        (hour, "") => hour,
        (hour @ 1..=12, "am") => hour % 12,
        (hour @ 1..=12, _) => hour % 12 + 12,
        _ => return None,
    };
    let fraction: i64 = format!("{:0<3.3}", part(4)).parse().ok()?;
    let local = ((hour * 60 + number(2)) * 60 + number(3)) * 1000 + fraction;
    if local > DAY_MS || number(2) > 59 || number(3) > 60 {
        return None;
    }
    let offset = (number(7) * 60 + number(8)) * 60_000;
    Some(if part(6) == "-" { local + offset } else { local - offset })
}

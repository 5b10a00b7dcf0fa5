//! Amounts of money, whose groups of digits can each be too short to count as a private number.

use std::{collections::BTreeSet, ops::Range, sync::LazyLock};

use regex::{Match, Regex};

/// Numbers that convert between units, such as the days of a year, and so say nothing about a case.
pub(super) const UNIT_FACTORS: [&str; 6] = ["100", "360", "365", "1000", "1024", "3600"];
const NUMBER: &str = r"\d+(?:,\d{3})*(?:\.\d+)?";

static ANY_NUMBER: LazyLock<Regex> = LazyLock::new(|| Regex::new(NUMBER).expect("the pattern is valid"));
/// A number beside a currency, or one with cents as the value of a field.
static AMOUNT: LazyLock<Regex> = LazyLock::new(|| {
    let currency = r"(?:\p{Sc}|\b(?:USD|EUR|GBP|CHF|JPY|CNY|INR|CAD|AUD|dollars|euros|pounds)\b)";
    let field = r#"(?:["']: ?\\?"?|\w=)(\d+\.\d\d?)\b"#;
    Regex::new(&format!("{currency} ?({NUMBER})|({NUMBER}) ?{currency}|{field}")).expect("the pattern is valid")
});

/// Each without separators and trailing zeros.
#[derive(Debug, Default, Clone)]
pub(super) struct Amounts(BTreeSet<String>);

impl Amounts {
    pub fn read(&mut self, text: &str) {
        self.0.extend(amounts(text).map(|amount| normalised(amount.as_str())));
    }

    /// Whether `digits` are an amount of `text`, or a group of one.
    pub fn occur_with(text: &str, digits: &str) -> bool {
        amounts(text).any(|amount| amount.as_str().split(',').any(|group| group == digits))
    }

    /// A whole number counts only as an amount: a fee of $2 does not make "2 places" private.
    pub fn find(&self, text: &str) -> Vec<Range<usize>> {
        let with_separator = ANY_NUMBER.find_iter(text).filter(|number| number.as_str().contains(['.', ',']));
        let candidates = with_separator.chain(amounts(text));
        candidates.filter(|number| self.0.contains(&normalised(number.as_str()))).map(|number| number.range()).collect()
    }
}

fn amounts(text: &str) -> impl Iterator<Item = Match<'_>> {
    AMOUNT.captures_iter(text).filter_map(|found| found.iter().skip(1).flatten().next())
}

fn normalised(mut number: &str) -> String {
    if number.contains('.') {
        number = number.trim_end_matches('0').trim_end_matches('.');
    }
    number.replace(',', "")
}

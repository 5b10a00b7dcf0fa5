//! The kinds of value in a scenario file.

use std::fmt::Display;

use toml::de::DeValue;
use toml_writer::{ToTomlValue, TomlStringBuilder};

use super::{
    MAX_DURATION_MS, Site, nodes,
    table::{Codec, Value},
    units,
};

fn quoted(text: &str) -> String {
    TomlStringBuilder::new(text).as_basic().to_toml_value()
}

fn brackets(items: impl Iterator<Item = String>) -> String {
    format!("[{}]", items.collect::<Vec<_>>().join(", "))
}

/// A value that is written as a string.
pub(super) fn string<'a, T: 'a>(
    expected: impl Display + 'a,
    parse: impl Fn(&str) -> Option<T> + 'a,
    show: impl Fn(&T) -> String + 'a,
) -> Codec<'a, T> {
    let read = move |value: &Value<'_>| value.value.as_str().and_then(&parse).ok_or_else(|| value.wrong(&expected));
    Codec::new(read, move |it| quoted(&show(it)))
}

pub(super) fn text<'a>() -> Codec<'a, String> {
    string("a quoted string", |text| Some(text.to_owned()), String::clone)
}

/// One of `options`, by its name.
pub(super) fn named<'a, T: Clone + 'a>(options: Vec<T>, name: impl Fn(&T) -> &'a str + Copy + 'a) -> Codec<'a, T> {
    let expected = format!("one of {}", options.iter().map(name).collect::<Vec<_>>().join(", "));
    string(expected, move |text| options.iter().find(|it| name(it) == text).cloned(), move |it| name(it).to_owned())
}

/// Like [`named`], from a table of names.
pub(super) fn word<'a, T: Copy + PartialEq>(names: &'a [(&'a str, T)]) -> Codec<'a, T> {
    let name = move |value: &T| names.iter().find(|(_, named)| named == value).map_or("", |(name, _)| *name);
    named(names.iter().map(|(_, value)| *value).collect(), name)
}

pub(super) fn boolean<'a>() -> Codec<'a, bool> {
    Codec::new(|value| value.value.as_bool().ok_or_else(|| value.wrong("true or false")), bool::to_string)
}

pub(super) fn integer<'a, T: TryFrom<i64> + PartialOrd + Display + Copy + 'a>(min: T, max: T) -> Codec<'a, T> {
    let read = move |value: &Value<'_>| {
        let number = value.value.as_integer().and_then(|n| i64::from_str_radix(n.as_str(), n.radix()).ok());
        let number = number.and_then(|n| T::try_from(n).ok()).filter(|n| (min..=max).contains(n));
        number.ok_or_else(|| value.wrong(format!("a whole number from {min} to {max}")))
    };
    Codec::new(read, T::to_string)
}

fn float(value: &Value<'_>) -> Option<f64> {
    match value.value {
        DeValue::Integer(n) => n.as_str().parse().ok(),
        DeValue::Float(n) => n.as_str().parse().ok(),
        _ => None,
    }
}

pub(super) fn number<'a>(min: f64, max: f64) -> Codec<'a, f64> {
    let read = move |value: &Value<'_>| {
        let number = float(value).filter(|n| (min..=max).contains(n));
        number.ok_or_else(|| value.wrong(format!("a number from {min} to {max}")))
    };
    Codec::new(read, |number| format!("{number:?}"))
}

/// A probability, in parts per million.
pub(super) fn share<'a>() -> Codec<'a, u32> {
    let read = |value: &Value<'_>| {
        let ppm = value.value.as_str().map_or_else(|| float(value).and_then(units::share_ppm), units::percent_ppm);
        ppm.ok_or_else(|| value.wrong("a share from 0 to 1, or a text such as \"2%\""))
    };
    Codec::new(read, |ppm| (f64::from(*ppm) / 1_000_000.0).to_string())
}

fn bounded_ms(text: &str) -> Option<u64> {
    units::duration_ms(text).filter(|ms| *ms <= MAX_DURATION_MS)
}

/// In milliseconds.
pub(super) fn duration<'a>() -> Codec<'a, u64> {
    let expected = "a duration such as \"8h\", \"1h30m\" or \"250ms\", at most \"3650d\"";
    string(expected, bounded_ms, |ms| units::duration_text(*ms))
}

pub(super) fn positive_duration<'a>() -> Codec<'a, u64> {
    duration().require("a positive duration", |ms| *ms > 0)
}

pub(super) fn time_before<'a>(end_ms: u64) -> Codec<'a, u64> {
    duration().require("a time before the end of the run", move |ms| *ms < end_ms)
}

pub(super) fn signed_duration<'a>() -> Codec<'a, i64> {
    let parse = |text: &str| {
        let (sign, text) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
        Some(sign * bounded_ms(text)? as i64)
    };
    let show = |ms: &i64| format!("{}{}", if *ms < 0 { "-" } else { "" }, units::duration_text(ms.unsigned_abs()));
    string("a duration such as \"90s\" or \"-2h\"", parse, show)
}

/// In bytes.
pub(super) fn size<'a>() -> Codec<'a, u64> {
    string("a size such as \"256KiB\"", units::size_bytes, |bytes| units::size_text(*bytes))
}

/// In bytes per second.
pub(super) fn rate<'a>() -> Codec<'a, u64> {
    let parse = |text: &str| units::rate_bytes_per_s(text).filter(|rate| *rate > 0);
    string("a rate such as \"10Mbit/s\" or \"128KiB/s\"", parse, |rate| units::rate_text(*rate))
}

pub(super) fn list<'a, T: 'a>(Codec { read, write }: Codec<'a, T>) -> Codec<'a, Vec<T>> {
    Codec::new(
        move |value| value.list()?.iter().map(&read).collect(),
        move |items: &Vec<T>| brackets(items.iter().map(&write)),
    )
}

/// A list of exactly two items.
pub(super) fn pair<'a, T: Copy + 'a>(item: Codec<'a, T>, expected: &'a str) -> Codec<'a, (T, T)> {
    let Codec { read, write } = list(item).require(expected, |items| items.len() == 2);
    Codec::new(move |value| read(value).map(|items| (items[0], items[1])), move |(a, b)| write(&vec![*a, *b]))
}

/// A site's index, by its name.
pub(super) fn site(sites: &[Site]) -> Codec<'_, usize> {
    named((0..sites.len()).collect(), move |n| sites.get(*n).map_or("", |site| &site.name))
}

/// A set of nodes, as one selector or a list of them.
pub(super) fn node_set(sites: &[Site]) -> Codec<'_, Vec<usize>> {
    let write = move |set: &Vec<usize>| match nodes::write(set, sites).as_slice() {
        [only] => quoted(only),
        many => brackets(many.iter().map(|text| quoted(text))),
    };
    Codec::new(move |value| nodes::read(value, sites), write)
}

pub(super) fn node(sites: &[Site]) -> Codec<'_, usize> {
    let Codec { read, write } = node_set(sites).require("one node, such as \"a/0\"", |set| set.len() == 1);
    Codec::new(move |value| read(value).map(|set| set[0]), move |node| write(&vec![*node]))
}

/// Disjoint sets of nodes.
pub(super) fn node_groups(sites: &[Site]) -> Codec<'_, Vec<Vec<usize>>> {
    Codec::new(move |value| nodes::read_groups(value, sites), list(node_set(sites)).write)
}

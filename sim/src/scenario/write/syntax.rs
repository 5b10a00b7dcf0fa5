//! Formats tables and values as TOML.

use std::fmt::Display;

use toml_writer::{ToTomlValue, TomlStringBuilder};

use crate::scenario::{Site, nodes, units};

/// The `key = value` pairs of a table, in the order in which they were added.
#[derive(Default)]
pub(super) struct Table(Vec<String>);

impl Table {
    pub fn key(mut self, key: &str, value: impl Display) -> Self {
        self.0.push(format!("{key} = {value}"));
        self
    }

    pub fn optional(self, key: &str, value: Option<impl Display>) -> Self {
        match value {
            Some(value) => self.key(key, value),
            None => self,
        }
    }

    /// Adds the key only if `value` differs from `default`.
    pub fn changed<T: PartialEq>(self, key: &str, value: T, default: T, format: impl Fn(T) -> String) -> Self {
        if value == default { self } else { self.key(key, format(value)) }
    }

    pub fn inline(self) -> String {
        format!("{{ {} }}", self.0.join(", "))
    }

    pub fn lines(self) -> String {
        self.0.into_iter().map(|pair| pair + "\n").collect()
    }

    pub fn section(self, header: &str) -> String {
        format!("\n{header}\n{}", self.lines())
    }

    pub fn section_unless_empty(self, header: &str) -> String {
        if self.0.is_empty() { String::new() } else { self.section(header) }
    }
}

pub(super) fn plain(value: impl Display) -> String {
    value.to_string()
}

pub(super) fn quoted(text: impl AsRef<str>) -> String {
    TomlStringBuilder::new(text.as_ref()).as_basic().to_toml_value()
}

pub(super) fn list(items: impl IntoIterator<Item = String>) -> String {
    format!("[{}]", Vec::from_iter(items).join(", "))
}

pub(super) fn number(number: f64) -> String {
    format!("{number:?}")
}

pub(super) fn share(ppm: u32) -> String {
    plain(f64::from(ppm) / 1_000_000.0)
}

pub(super) fn duration(ms: u64) -> String {
    quoted(units::duration_text(ms))
}

pub(super) fn signed_duration(ms: i64) -> String {
    let sign = if ms < 0 { "-" } else { "" };
    quoted(format!("{sign}{}", units::duration_text(ms.unsigned_abs())))
}

pub(super) fn name<T: PartialEq>(value: T, names: &[(&str, T)]) -> String {
    let entry = names.iter().find(|(_, named)| *named == value);
    quoted(entry.map_or("", |(name, _)| name))
}

pub(super) fn site_name(index: usize, sites: &[Site]) -> String {
    quoted(sites.get(index).map_or("", |site| &site.name))
}

pub(super) fn node_set(set: &[usize], sites: &[Site]) -> String {
    match nodes::write(set, sites).as_slice() {
        [only] => quoted(only),
        many => list(many.iter().map(quoted)),
    }
}

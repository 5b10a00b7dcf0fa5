//! Reads tables whose columns have changed their names, as in the exports of several years.
//!
//! A flag may give alternatives for a name: `--expected 'Account|Ledger'`. Each file has the first that it knows.

use std::{collections::BTreeMap, path::Path};

use folklore_formats::{
    FileError, brief,
    table::{self, CaseTable, Mapping},
};
use serde::de::IgnoredAny;
use serde_json::Value;

const SEPARATOR: char = '|';

/// The names of one column.
struct Alternatives<'a> {
    flag: &'static str,
    /// Never empty.
    names: Vec<&'a str>,
    chosen: usize,
}

/// Like [`table::read_cases`]. With alternatives, a task's fields get their first names, so all files' tasks are alike.
pub fn read_cases(path: &Path, mapping: &Mapping) -> Result<CaseTable, FileError> {
    // A column's own name may have the separator.
    let literal = table::read_cases(path, mapping);
    let mut values = mapping.input.iter().chain(&mapping.expected).chain(&mapping.date);
    if !values.any(|value| value.contains(SEPARATOR)) || !literal.as_ref().is_err_and(lacks_column) {
        return literal;
    }
    let inputs = mapping.input.iter().flat_map(|list| list.split(',')).filter(|name| !name.trim().is_empty());
    let mut columns = Vec::from_iter(inputs.map(|value| Alternatives::new("--input", value)));
    columns.extend(mapping.expected.as_deref().map(|value| Alternatives::new("--expected", value)));
    columns.extend(mapping.date.as_deref().map(|value| Alternatives::new("--date", value)));
    loop {
        let chosen = |flag: &'static str| columns.iter().filter(move |it| it.flag == flag).map(Alternatives::name);
        let mapping = Mapping::new(chosen("--input").collect(), chosen("--expected").next(), chosen("--date").next());
        match table::read_cases(path, &mapping) {
            Ok(mut table) => {
                for case in &mut table.cases {
                    rename_fields(&mut case.task, &columns);
                }
                return Ok(table);
            }
            Err(error) => match columns.iter_mut().find(|it| it.is_missing(&error)) {
                Some(column) if column.chosen + 1 < column.names.len() => column.chosen += 1,
                _ => return Err(error),
            },
        }
    }
}

/// Whether a file was refused because it has no column that a flag names.
pub fn lacks_column(error: &FileError) -> bool {
    error.to_string().contains("', but its columns are ")
}

impl<'a> Alternatives<'a> {
    fn new(flag: &'static str, value: &'a str) -> Self {
        Self { flag, names: value.split(SEPARATOR).map(str::trim).collect(), chosen: 0 }
    }

    fn name(&self) -> String {
        self.names[self.chosen].to_owned()
    }

    fn is_missing(&self, error: &FileError) -> bool {
        let name = self.names[self.chosen];
        let column = name.strip_suffix(":dmy").or_else(|| name.strip_suffix(":mdy")).unwrap_or(name);
        lacks_column(error) && error.to_string().contains(&format!("{} names '{}'", self.flag, brief(column)))
    }
}

/// Leaves the order of the fields and the spelling of their values as they are.
fn rename_fields(task: &mut String, columns: &[Alternatives<'_>]) {
    let inputs = || columns.iter().filter(|it| it.flag == "--input");
    if inputs().count() < 2 {
        return;
    }
    let letters = |name: &str| String::from_iter(name.to_lowercase().chars().filter(|it| it.is_alphanumeric()));
    let key = |name: &str| format!("{}:", Value::from(name));
    let fields: BTreeMap<String, IgnoredAny> = serde_json::from_str(task).unwrap_or_default();
    for field in fields.keys() {
        if let Some(column) = inputs().find(|it| letters(it.names[it.chosen]) == letters(field)) {
            *task = task.replacen(&key(field), &key(column.names[0]), 1);
        }
    }
}

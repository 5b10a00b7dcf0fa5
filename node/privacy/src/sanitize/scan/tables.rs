//! The cells of a Markdown table whose column or row is named after a credential.

use super::judge::Scan;
use crate::sanitize::{
    names::{Role, is_password_word},
    shape::Shape,
    text::is_variable_name,
    words::{among, is_listed, pieces},
};

/// A longer heading or first cell describes something, and does not name it.
const MAX_NAME_WORDS: usize = 3;

impl<'t> Scan<'t> {
    pub(super) fn tables(&mut self) {
        let mut header: Vec<&str> = Vec::new();
        let mut previous = "";
        for line in self.text.lines().map(str::trim) {
            if !line.contains('|') {
                header.clear();
            } else if line.contains('-') && line.chars().all(|c| "|-: ".contains(c)) {
                header = cells(previous).collect();
            } else if !header.is_empty() {
                self.row(&header, &cells(line).collect::<Vec<_>>());
            }
            previous = line;
        }
    }

    fn row(&mut self, header: &[&str], row: &[&'t str]) {
        for (column, (heading, cell)) in header.iter().zip(row).enumerate() {
            if names_credential(heading) {
                self.cell(cell, heading);
            } else if column > 0 && names_credential(row[0]) && (row.len() == 2 || among(heading, "value default")) {
                self.cell(cell, row[0]);
            }
        }
    }

    /// A cell may also say where the credential is kept, or name its variable.
    fn cell(&mut self, cell: &'t str, name: &str) {
        let quoted = cell.split('`').nth(1);
        let value = quoted.unwrap_or(cell).rsplit(" / ").next().unwrap_or_default();
        let is_variable = is_variable_name(value) && value.contains('_');
        let unlisted = pieces(value).filter(|word| !is_listed(&word.to_lowercase())).count();
        let is_sentence = value.contains(' ') && unlisted * 2 <= pieces(value).count();
        if !is_variable && !is_sentence && (Shape::of(value) != Shape::Common || names_password(name)) {
            self.judge(value, name, Role::Credential);
        }
    }
}

fn cells(line: &str) -> impl Iterator<Item = &str> {
    line.trim_matches('|').split('|').map(|cell| cell.trim().trim_matches('*'))
}

fn names_credential(name: &str) -> bool {
    name.split_whitespace().count() <= MAX_NAME_WORDS && (Role::of(name) == Role::Credential || names_password(name))
}

/// Whether a name ends in "password". Such a column holds only passwords, whereas "token" or "auth" may head others.
fn names_password(name: &str) -> bool {
    name.rsplit([' ', '_', '`']).find(|word| !word.is_empty()).is_some_and(is_password_word)
}

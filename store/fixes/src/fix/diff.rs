//! Line diffs of source code that ignore comments, indentation and printing.

use std::collections::BTreeSet;

use similar::{Algorithm, DiffTag, capture_diff_slices};

use crate::text::{among, identifiers};

/// Lines of one file that are compared.
const MAX_LINES: usize = 600;

/// Adjacent changed lines. A blank line or a comment starts a new hunk.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Hunk {
    /// The line above, in the new text.
    pub context: Option<String>,
    pub removed: Vec<String>,
    pub added: Vec<String>,
    /// Comments and messages beside the added lines, which often say what those are for.
    pub remarks: String,
}

impl Hunk {
    /// The removed and the added text.
    pub fn texts(&self) -> (String, String) {
        (self.removed.join("\n"), self.added.join("\n"))
    }

    /// The identifiers that only the added lines have.
    pub fn introduced(&self) -> BTreeSet<&str> {
        let [old, new] = self.identifiers();
        &new - &old
    }

    /// The identifiers that only one side has.
    pub fn changed_names(&self) -> BTreeSet<&str> {
        let [old, new] = self.identifiers();
        &new ^ &old
    }

    fn identifiers(&self) -> [BTreeSet<&str>; 2] {
        [&self.removed, &self.added].map(|side| side.iter().flat_map(|line| identifiers(line)).collect())
    }

    /// Whether this hunk uses a name that `other` defines, or removes a line that `other` puts back.
    pub fn depends_on(&self, other: &Self) -> bool {
        let shared = &self.introduced() & &other.introduced();
        let definition = regex!(r"^\s*(?:(?:def|class|function|const|let|var) (\w+)|(\w+) = |.*\bimport .*\b(\w+)$)");
        other.added.iter().any(|line| {
            definition.captures(line).is_some_and(|found| shared.contains(found.extract::<1>().1[0]))
                || line.trim().len() > 8 && self.removed.iter().any(|old| old.trim() == line.trim())
        })
    }

    /// The names that the removed lines use with a qualifier, and the added lines without.
    pub fn unqualified_names(&self) -> impl Iterator<Item = &str> {
        let [old, new] = [&self.removed, &self.added].map(|side| {
            let uses = side.iter().flat_map(|line| regex!(r"(?:^|[^.\w])(\w+)[(.]").captures_iter(line));
            uses.map(|found| found.extract::<1>().1[0]).collect::<BTreeSet<_>>()
        });
        (&new - &old).into_iter().filter(|name| self.removed.iter().any(|line| line.contains(&format!(".{name}"))))
    }

    /// Whether the added lines leave as many brackets and blocks open as the removed ones did.
    pub fn keeps_nesting(&self) -> bool {
        let [old, new] = [&self.removed, &self.added].map(|side| side.concat());
        let (opening, closing) = (['(', '[', '{'], [')', ']', '}']);
        old.ends_with(':') == new.ends_with(':')
            && old.matches(opening).count() + new.matches(closing).count()
                == new.matches(opening).count() + old.matches(closing).count()
    }

    pub fn lines(&self) -> impl Iterator<Item = &str> {
        self.removed.iter().chain(&self.added).map(|line| line.trim())
    }
}

pub(crate) fn is_import(line: &str) -> bool {
    regex!(r"^\s*(import |from \S+ import |use |using |#include|require\b|.*= require\()").is_match(line)
}

/// The names that an import binds.
pub(super) fn imported_names(line: &str) -> impl Iterator<Item = &str> {
    let list = regex!(r"\{(.*)\}|^\s*from \S+ import (.*)|import (\w+) from|(\w+)\W*$").captures(line);
    identifiers(list.map_or("", |list| list.extract::<1>().1[0])).filter(|name| !among(name, "as type self"))
}

struct Line<'a> {
    code: &'a str,
    remarks: String,
    starts_paragraph: bool,
}

fn code_lines(text: &str) -> Vec<Line<'_>> {
    let mut lines = Vec::new();
    let mut remarks = String::new();
    let mut starts_paragraph = false;
    for line in text.lines().take(MAX_LINES) {
        if regex!(r#"^\s*($|#( |$)|//|/\*|\* |""".*"""$|(print|console\.log)\(f?["'].*\);?$)"#).is_match(line) {
            remarks.extend([line, " "]);
            starts_paragraph = true;
            continue;
        }
        let (code, comment) = line.split_once(" # ").unwrap_or((line, ""));
        let remarks = std::mem::take(&mut remarks) + comment;
        lines.push(Line { code: code.trim_end(), remarks, starts_paragraph: std::mem::take(&mut starts_paragraph) });
    }
    lines
}

pub(super) fn hunks(old: &str, new: &str) -> Vec<Hunk> {
    let (old, new) = (code_lines(old), code_lines(new));
    let keys = |lines: &[Line<'_>]| {
        lines.iter().map(|line| line.code.trim().trim_end_matches(',').replace('"', "'")).collect::<Vec<_>>()
    };
    let mut hunks = Vec::new();
    for operation in capture_diff_slices(Algorithm::Patience, &keys(&old), &keys(&new)) {
        let (tag, removed, added) = operation.as_tag_tuple();
        if tag == DiffTag::Equal {
            continue;
        }
        let mut at = added.start;
        let mut removed = old[removed].chunk_by(|_, next| !next.starts_paragraph);
        let mut added = new[added].chunk_by(|_, next| !next.starts_paragraph);
        loop {
            let (removed, added) = (removed.next().unwrap_or_default(), added.next().unwrap_or_default());
            if removed.is_empty() && added.is_empty() {
                break;
            }
            let code = |lines: &[Line<'_>]| lines.iter().map(|line| line.code.to_owned()).collect();
            hunks.push(Hunk {
                context: at.checked_sub(1).and_then(|above| new.get(above)).map(|line| line.code.to_owned()),
                removed: code(removed),
                added: code(added),
                remarks: added.iter().map(|line| line.remarks.as_str()).collect(),
            });
            at += added.len();
        }
    }
    hunks
}

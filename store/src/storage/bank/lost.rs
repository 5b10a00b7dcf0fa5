//! Identifies the values that were found missing at open.
//!
//! The intact part of the summary file maps arrival numbers to ids. The count file gives the totals per kind.

use std::{collections::BTreeMap, fmt, path::Path};

use folklore_protocol::{LessonId, RecordId, RunDigest};

use super::{
    count::{Kinds, ValueCount},
    facts::Fact,
    scan::Scan,
    summary::Summary,
};
use crate::{run::digest_hex, storage::frame::Tree};

/// Maximum ids of each kind in a report line. Losing the whole database file can lose millions.
const MAX_LISTED: usize = 20;

/// Values that are in the count file but missing, with ids where known.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lost {
    /// Records, each with the lesson that it teaches or withdraws.
    pub records: Vec<(RecordId, Option<LessonId>)>,
    /// Bodies of lessons.
    pub lessons: Vec<LessonId>,
    /// Runs.
    pub runs: Vec<RunDigest>,
    /// Counts of lost values with unknown ids, by kind; `None` if the kind is unknown too.
    pub unnamed: Vec<(Option<Tree>, u64)>,
}

impl Lost {
    /// Identifies the `counted` values that a full scan did not find. `names` is the previous summary file.
    pub(crate) fn find(counted: &ValueCount, scan: &Scan, names: &Path) -> Self {
        let gaps = scan.gaps();
        let is_gone = |arrival: u64| {
            let after = gaps.partition_point(|(first, _)| *first <= arrival);
            after.checked_sub(1).is_some_and(|at| arrival <= gaps[at].1)
        };
        let mut gone = BTreeMap::new();
        let read = Summary::read_intact(names, |fact| {
            // A later tombstone overrides the value.
            if let Some(arrival) = fact.arrival().filter(|arrival| is_gone(*arrival)) {
                gone.insert(arrival, fact);
            }
        });
        if let Err(error) = read {
            tracing::warn!(%error, "cannot read the summary file, so the lost values cannot be identified");
        }
        let mut lost = Self::default();
        for fact in gone.into_values() {
            match fact {
                Fact::Record(_, record) if !scan.index.records.contains_key(&record.id) => {
                    lost.records.push((record.id, record.word.map(|(lesson, _)| lesson)));
                }
                Fact::Lesson(_, id) if !scan.index.lessons.contains_key(&id) => lost.lessons.push(id),
                Fact::Run(digest, ..) if !scan.index.runs.contains_key(&digest) => lost.runs.push(digest),
                _ => {}
            }
        }
        let total = counted.items.saturating_sub(scan.below.items);
        lost.unnamed = lost.without_names(total, counted.kinds().zip(scan.below.kinds()));
        lost
    }

    /// Counts lost values with unknown ids, per kind if both the expected and actual counts are known.
    fn without_names(&self, total: u64, kinds: Option<(Kinds, Kinds)>) -> Vec<(Option<Tree>, u64)> {
        let named = |tree: Tree| match tree {
            Tree::Record => self.records.len() as u64,
            Tree::Lesson => self.lessons.len() as u64,
            Tree::Run => self.runs.len() as u64,
            Tree::Bank | Tree::Log | Tree::Note | Tree::Setting => 0,
        };
        let mut unnamed: Vec<(Option<Tree>, u64)> = match kinds {
            Some((were, are)) => {
                let gone = were.into_iter().zip(are).map(|(were, are)| were.saturating_sub(are));
                let rest = Tree::ALL.into_iter().zip(gone).map(|(tree, gone)| (tree, gone.saturating_sub(named(tree))));
                rest.map(|(tree, count)| (Some(tree), count)).collect()
            }
            None => vec![(None, total.saturating_sub(Tree::ALL.into_iter().map(named).sum()))],
        };
        unnamed.retain(|(_, count)| *count > 0);
        unnamed
    }

    /// Whether there are more ids than a report line shows.
    pub(crate) fn is_cut(&self) -> bool {
        self.records.len().max(self.lessons.len()).max(self.runs.len()) > MAX_LISTED
    }
}

/// The name of a fact's value, for reports.
pub(super) fn name_of(fact: &Fact) -> Option<String> {
    match fact {
        Fact::Record(_, record) => Some(record_line(&(record.id, record.word.map(|(lesson, _)| lesson)))),
        Fact::Lesson(_, id) => Some(lesson_line(id)),
        Fact::Run(digest, ..) => Some(run_line(digest)),
        Fact::Pack(_) | Fact::Erased(..) => None,
    }
}

pub(super) fn record_line((record, lesson): &(RecordId, Option<LessonId>)) -> String {
    lesson.map_or_else(|| format!("record {record}"), |lesson| format!("record {record} about lesson {lesson}"))
}

pub(super) fn lesson_line(lesson: &LessonId) -> String {
    format!("the text of lesson {lesson}")
}

pub(super) fn run_line(run: &RunDigest) -> String {
    format!("run {}", digest_hex(run))
}

impl fmt::Display for Lost {
    /// Lists the first ids of each kind and counts the rest.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts: Vec<String> = self.records.iter().take(MAX_LISTED).map(record_line).collect();
        parts.extend(self.lessons.iter().take(MAX_LISTED).map(lesson_line));
        parts.extend(self.runs.iter().take(MAX_LISTED).map(run_line));
        let counted =
            [(Tree::Record, self.records.len()), (Tree::Lesson, self.lessons.len()), (Tree::Run, self.runs.len())];
        let more = counted.into_iter().map(|(tree, all)| (Some(tree), all.saturating_sub(MAX_LISTED) as u64));
        parts.extend(more.filter(|(_, count)| *count > 0).map(|more| format!("{} more", count_of(&more))));
        parts.extend(self.unnamed.iter().map(|unnamed| format!("{} of unknown id", count_of(unnamed))));
        f.write_str(&parts.join("; "))
    }
}

/// `3 records`, `1 value`.
pub(super) fn count_of((tree, count): &(Option<Tree>, u64)) -> String {
    let kind = tree.map_or_else(|| "value".to_owned(), |tree| tree.to_string());
    format!("{count} {kind}{}", if *count == 1 { "" } else { "s" })
}

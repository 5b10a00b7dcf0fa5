//! The ledger's rows and the totals that follow from them, in memory.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use folklore_protocol::{
    BankId, LessonId, RunDigest,
    results::{Arm, LessonResults},
};
use serde::{Deserialize, Serialize};

use super::{
    BankLesson, Counted, Grade, Row,
    given::{GivenCounts, GivenLesson, GivenRuns},
    reporters::Reporter,
};

/// The lessons that keep their totals without a row. Any other gets them back from this node's published results.
const MAX_BASE_LESSONS: usize = 20_000;

/// How many runs have counted in a bank. A new label counts as a further run. These say when to publish.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunCounts {
    pub graded: u64,
    pub ungraded: u64,
}

/// A bank's latest restore.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Restore {
    /// The sequence numbers that this node may have used between the backup and the restore.
    pub lost_seqs: Range<u64>,
    /// The last serial number among the backup's rows.
    pub last_serial: u64,
}

/// A line of the file.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Line {
    /// A lesson's totals before the first row.
    Base(BankId, LessonId, LessonResults),
    /// Replaces the run's earlier row.
    Run(Row),
    /// Replaces what the rows so far have counted.
    Counts(BankId, RunCounts),
    /// Replaces what the rows so far have shown about an agent.
    Reporter(String, Reporter),
    Restored(BankId, Restore),
    /// Like `Base`, but the totals include the rows up to this serial number.
    Recovered(BankId, LessonId, LessonResults, u64),
    /// The runs before the first row that had a lesson, whatever their subject.
    Given(GivenLesson, GivenRuns),
}

#[derive(Default)]
pub(super) struct Table {
    /// By position: ended runs are in the order of their first end.
    rows: BTreeMap<u64, Row>,
    next_position: u64,
    by_id: BTreeMap<String, u64>,
    by_digest: BTreeMap<RunDigest, u64>,
    by_session: BTreeMap<String, u64>,
    base: BTreeMap<BankLesson, LessonResults>,
    totals: BTreeMap<BankLesson, LessonResults>,
    given_base: GivenCounts,
    /// The base and all rows.
    pub given: GivenCounts,
    counts: BTreeMap<BankId, RunCounts>,
    /// By the hash of the agent.
    reporters: BTreeMap<String, Reporter>,
    /// The last serial number of the rows that a lesson's base includes, if it was recovered.
    recovered: BTreeMap<BankLesson, u64>,
    pub restores: BTreeMap<BankId, Restore>,
    pub last_serial: u64,
}

impl Table {
    pub fn replay(lines: Vec<Line>) -> Self {
        let mut table = Self::default();
        for line in lines {
            match line {
                Line::Run(row) => drop(table.store(row)),
                other => drop(table.apply(other)),
            }
        }
        table.totals = table.base.clone();
        for row in table.rows.values() {
            count(&mut table.totals, row, &table.recovered, |_| true);
        }
        table
    }

    pub fn row(&self, id: &str) -> Option<&Row> {
        self.rows.get(self.by_id.get(id)?)
    }

    pub fn rows_with_prefix(&self, prefix: &str) -> impl Iterator<Item = &Row> {
        let ids = self.by_id.range(prefix.to_owned()..).take_while(move |(id, _)| id.starts_with(prefix));
        ids.filter_map(|(_, position)| self.rows.get(position))
    }

    pub fn row_of_digest(&self, digest: &RunDigest) -> Option<&Row> {
        self.rows.get(self.by_digest.get(digest)?)
    }

    /// The session's conversation that ended last.
    pub fn row_of_session(&self, session: &str) -> Option<&Row> {
        self.rows.get(self.by_session.get(session)?)
    }

    pub fn totals(&self, lesson: &BankLesson) -> Option<&LessonResults> {
        self.totals.get(lesson)
    }

    /// A lesson's totals without the rows after the serial number `last`.
    pub fn totals_through(&self, lesson: &BankLesson, last: u64) -> LessonResults {
        let base = self.base.get(lesson).cloned().unwrap_or_default();
        if self.recovered.get(lesson).is_some_and(|included| *included >= last) {
            return base;
        }
        let mut totals = BTreeMap::from([(*lesson, base)]);
        for row in self.rows.values().filter(|row| row.serial <= last) {
            count(&mut totals, row, &self.recovered, |other| other == lesson);
        }
        totals.remove(lesson).unwrap_or_default()
    }

    pub fn reporter(&self, agent: &str) -> Reporter {
        self.reporters.get(agent).copied().unwrap_or_default()
    }

    pub fn totals_in(&self, bank: &BankId) -> BTreeMap<LessonId, LessonResults> {
        let all_lessons = (*bank, LessonId([0; 32]))..=(*bank, LessonId([u8::MAX; 32]));
        self.totals.range(all_lessons).map(|((_, lesson), results)| (*lesson, results.clone())).collect()
    }

    pub fn apply(&mut self, line: Line) -> Vec<Counted> {
        match line {
            Line::Base(bank, lesson, results) => {
                self.totals.insert((bank, lesson), results.clone());
                self.base.insert((bank, lesson), results);
                Vec::new()
            }
            Line::Given(lesson, runs) => {
                self.given_base.add(lesson.clone(), runs);
                self.given.add(lesson, runs);
                Vec::new()
            }
            Line::Counts(bank, counts) => {
                self.counts.insert(bank, counts);
                Vec::new()
            }
            Line::Reporter(agent, reporter) => {
                self.reporters.insert(agent, reporter);
                Vec::new()
            }
            Line::Restored(bank, restore) => {
                self.last_serial = self.last_serial.max(restore.last_serial);
                self.restores.insert(bank, restore);
                Vec::new()
            }
            Line::Recovered(bank, lesson, results, serial) => {
                self.last_serial = self.last_serial.max(serial);
                self.base.insert((bank, lesson), results);
                self.recovered.insert((bank, lesson), serial);
                self.recount(&[(bank, lesson)].into());
                Vec::new()
            }
            Line::Run(row) => {
                let (earlier, counted) = self.store(row.clone());
                match earlier.filter(|earlier| earlier.grade.is_some()) {
                    Some(earlier) if counts_alike(&earlier, &row) => {}
                    Some(earlier) => self.recount(&earlier.arms.into_keys().chain(row.arms.into_keys()).collect()),
                    None => count(&mut self.totals, &row, &self.recovered, |_| true),
                }
                counted
            }
        }
    }

    /// Folds all but the latest `keep` rows into the base. Returns the lines from which the table can be replayed.
    pub fn compact(&mut self, keep: usize) -> Vec<Line> {
        while self.rows.len() > keep
            && let Some((_, row)) = self.rows.pop_first()
        {
            count(&mut self.base, &row, &self.recovered, |_| true);
            self.given_base.add_row(&row);
        }
        let in_rows: BTreeSet<BankLesson> = self.rows.values().flat_map(|row| row.arms.keys().copied()).collect();
        let mut base = Vec::from_iter(&self.base);
        base.sort_by_key(|(lesson, results)| (in_rows.contains(lesson), results.runs()));
        let excess = base.iter().take(base.len().saturating_sub(MAX_BASE_LESSONS));
        let dropped = excess.take_while(|(lesson, _)| !in_rows.contains(lesson)).count();
        let agents: BTreeSet<&String> = self.rows.values().map(|row| &row.run.agent).collect();
        let lines = || {
            let mut lines = Vec::new();
            for &(key, results) in &base[dropped..] {
                lines.push(match self.recovered.get(key) {
                    Some(serial) => Line::Recovered(key.0, key.1, results.clone(), *serial),
                    None => Line::Base(key.0, key.1, results.clone()),
                });
            }
            let given = self.given_base.highest(MAX_BASE_LESSONS);
            lines.extend(given.into_iter().map(|(lesson, runs)| Line::Given(lesson, runs)));
            lines.extend(self.rows.values().cloned().map(Line::Run));
            lines.extend(self.counts.iter().map(|(bank, counts)| Line::Counts(*bank, *counts)));
            lines.extend(self.restores.iter().map(|(bank, restore)| Line::Restored(*bank, restore.clone())));
            for (agent, reporter) in &self.reporters {
                if self.reporters.len() <= keep || agents.contains(agent) {
                    lines.push(Line::Reporter(agent.clone(), *reporter));
                }
            }
            lines
        };
        let (table, lines) = (Self::replay(lines()), lines());
        *self = table;
        lines
    }

    /// Stores a row without a change of the totals. Returns the run's earlier row, and what has changed since that.
    fn store(&mut self, row: Row) -> (Option<Row>, Vec<Counted>) {
        let known = self.by_id.get(&row.run.id).and_then(|position| Some((*position, self.rows.remove(position)?)));
        let position = match &known {
            Some((position, earlier)) if earlier.grade.is_some() => *position,
            _ => {
                self.next_position += 1;
                self.next_position
            }
        };
        let earlier = known.map(|(_, earlier)| earlier);
        if let Some(earlier) = &earlier {
            self.given.remove_row(earlier);
        }
        self.given.add_row(&row);
        self.last_serial = self.last_serial.max(row.serial);
        self.reporters.entry(row.run.agent.clone()).or_default().note(earlier.as_ref(), &row);
        let is_news = earlier.as_ref().is_none_or(|earlier| earlier.grade != row.grade);
        let counted = if is_news { self.count_run(&row) } else { Vec::new() };
        self.by_id.insert(row.run.id.clone(), position);
        self.by_digest.extend(row.digest.map(|digest| (digest, position)));
        self.by_session.extend(row.run.session.clone().map(|session| (session, position)));
        self.rows.insert(position, row);
        (earlier, counted)
    }

    fn count_run(&mut self, row: &Row) -> Vec<Counted> {
        let Some(grade) = row.grade else { return Vec::new() };
        let mut banks: BTreeMap<BankId, Vec<LessonId>> = BTreeMap::new();
        for (bank, lesson) in row.arms.keys() {
            banks.entry(*bank).or_default().push(*lesson);
        }
        let is_graded = grade != Grade::Ungraded;
        let mut counted = Vec::new();
        for (bank, lessons) in banks {
            let runs = self.counts.entry(bank).or_default();
            if is_graded {
                runs.graded += 1;
            } else {
                runs.ungraded += 1;
            }
            counted.push(Counted { bank, lessons, is_graded, runs: *runs });
        }
        counted
    }

    /// A series is ordered, so a changed row is counted by going through all rows again.
    fn recount(&mut self, lessons: &BTreeSet<BankLesson>) {
        for lesson in lessons {
            self.totals.insert(*lesson, self.base.get(lesson).cloned().unwrap_or_default());
        }
        for row in self.rows.values() {
            count(&mut self.totals, row, &self.recovered, |lesson| lessons.contains(lesson));
        }
    }
}

/// Whether two versions of a row add the same to the totals. These name only the runs that have failed.
fn counts_alike(one: &Row, other: &Row) -> bool {
    let names_same_run = one.digest == other.digest || one.grade != Some(Grade::Failed);
    names_same_run && one.grade == other.grade && one.serial == other.serial && one.arms == other.arms
}

/// Adds an ended run to the totals of its lessons, unless their `recovered` totals include it.
fn count(
    totals: &mut BTreeMap<BankLesson, LessonResults>,
    row: &Row,
    recovered: &BTreeMap<BankLesson, u64>,
    is_wanted: impl Fn(&BankLesson) -> bool,
) {
    let Some(grade) = row.grade else { return };
    for (&lesson, &arm) in row.arms.iter().filter(|(lesson, _)| is_wanted(lesson)) {
        if recovered.get(&lesson).is_some_and(|included| row.serial <= *included) {
            continue;
        }
        let results = totals.entry(lesson).or_default();
        results.count(arm, grade.has_passed());
        if let Some(digest) = row.digest
            && grade == Grade::Failed
            && arm != Arm::Withheld
        {
            results.note_failed_run(digest);
        }
    }
}

//! An index of the runs that ended on this node, whichever route recorded them. It holds no text but projects' names.
//!
//! Pass rates and the list of finished runs are both read from it. A run has one row, so a new grade moves its count.
//! The oldest rows are folded into daily totals, which no later grade changes.

pub(crate) mod lesson_uses;
mod pass_rates;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    path::Path,
    sync::Arc,
};

use folklore_api::{ApiResult, GradeCounts, MAX_STATS_DAYS, RunCost, TimeMs, is_same_score};
use folklore_config::private_files::{FileError, HOOKS_DIR};
use folklore_protocol::{BankId, LessonId, Outcome, RunDigest};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

pub(crate) use self::lesson_uses::LessonUses;
use super::{
    days::{DAY_MS, first_ms},
    given_counts::GivenCount,
    line_log::LineLog,
    run_ledger::{RunKey, encoding},
    token_counters::TokenCounters,
};

const FILE: &str = "ended.jsonl";
/// The rows that stay when the file is rewritten.
const KEPT_ROWS: usize = 50_000;
/// The file is rewritten once it has this many lines more.
const SLACK_LINES: usize = KEPT_ROWS / 2;
/// Beyond this, new totals no longer tell projects apart.
const MAX_TOTALS: usize = 10_000;
/// Stands for the projects beyond a limit.
const OTHER_PROJECTS: &str = "(others)";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EndedKind {
    Conversation,
    Recorded,
    /// A recorded run that another node has taken over. It counts there.
    Replaced,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct EndedRun {
    pub kind: EndedKind,
    /// The id that `runs` lists. A conversation that begins again after its deletion has the same one.
    pub id: String,
    /// When its agent last worked.
    pub at_ms: u64,
    #[serde(with = "encoding::bank")]
    pub bank: BankId,
    /// Empty if it has none.
    pub project: String,
    pub outcome: Outcome,
    /// The score that came with this outcome.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub score: Option<f64>,
    /// The storage key of the finished run.
    #[serde(default, with = "encoding::digest")]
    pub digest: Option<RunDigest>,
    /// Empty for a run of an earlier release.
    #[serde(default, skip_serializing_if = "LessonUses::is_empty")]
    pub lessons: LessonUses,
    /// The first examples that a recorded run was given. A conversation has them in the run log.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "encoding::lessons")]
    pub given_examples: Vec<LessonId>,
    /// Likewise, the counts of each of its first precedents.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub given_precedents: Vec<Vec<GivenCount>>,
    /// In a fleet, the tag of the kind of work of the agent that began it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub work: Option<String>,
    /// `None` for a run of an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cost: Option<RunCost>,
    /// See [`CostMeter::error_causes`](super::cost::CostMeter::error_causes).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub error_causes: Vec<String>,
    /// Whether it was in the control group.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_control: bool,
}

impl EndedRun {
    /// See [`RunCost::unanswered`].
    pub(crate) fn is_unanswered(&self) -> bool {
        self.cost.as_ref().is_some_and(|cost| cost.unanswered)
    }

    fn counts(&self) -> Option<GradeCounts> {
        let is_counted = self.outcome != Outcome::Unknown && self.kind != EndedKind::Replaced;
        is_counted.then_some(GradeCounts { graded: 1, passed: u64::from(self.outcome == Outcome::Success) })
    }
}

/// The runs that one total stands for.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Group {
    /// The start of their day, or 0 if that is too long ago to be reported.
    day_ms: u64,
    #[serde(with = "encoding::bank")]
    bank: BankId,
    project: String,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Line<Row = EndedRun> {
    /// Replaces the earlier row with this key.
    Run(u64, Row),
    Total(Group, GradeCounts),
    FoldedThrough(u64),
}

#[derive(Default)]
struct Table {
    /// By time and key.
    rows: BTreeMap<(u64, u64), Arc<EndedRun>>,
    time_by_key: HashMap<u64, u64>,
    key_by_digest: HashMap<RunDigest, u64>,
    totals: BTreeMap<Group, GradeCounts>,
    /// The time of the newest row in `totals`.
    folded_through_ms: u64,
    log: Option<LineLog>,
}

#[derive(Default)]
pub struct EndedRuns {
    table: Mutex<Table>,
    /// Taken before `table`.
    is_backfilled: Mutex<bool>,
    /// The tokens of the runs that have ended since the start.
    pub(crate) spent: TokenCounters,
}

impl EndedRuns {
    pub(crate) fn load(&self, home: &Path) {
        let (log, lines) = LineLog::open::<Line>(home.join(HOOKS_DIR).join(FILE));
        let mut table = Table { log: Some(log), ..Table::default() };
        for line in lines {
            match line {
                Line::Run(key, run) => table.insert(key, run),
                Line::Total(group, counts) => table.add_total(group, counts),
                Line::FoldedThrough(at_ms) => table.folded_through_ms = at_ms,
            }
        }
        *self.table.lock() = table;
    }

    /// Adds a run, or updates its row. An outcome or a digest is never replaced by none.
    pub fn note(&self, key: &RunKey, mut run: EndedRun) {
        let key = row_key(key);
        let mut table = self.table.lock();
        if let Some(known) = table.row(key) {
            run.digest = run.digest.or(known.digest);
            if run.cost.is_none() {
                run.cost.clone_from(&known.cost);
                run.error_causes.clone_from(&known.error_causes);
            }
            if run.lessons.is_empty() {
                run.lessons.clone_from(&known.lessons);
            }
            run.given_examples.clone_from(&known.given_examples);
            run.given_precedents.clone_from(&known.given_precedents);
            if run.outcome == Outcome::Unknown {
                run.outcome = known.outcome;
            }
            if run.outcome == known.outcome {
                run.score = known.score;
            }
        } else if run.at_ms <= table.folded_through_ms {
            // It is in the totals already.
            return;
        }
        if let Some(cost) = run.cost.as_ref().filter(|_| run.kind != EndedKind::Replaced) {
            let counted = table.row(key).and_then(|known| known.cost.as_ref());
            self.spent.replace(counted.map(|cost| &cost.tokens), &cost.tokens);
        }
        table.put(key, run);
    }

    /// The storage key of the run's latest end.
    pub fn digest_of(&self, key: &RunKey) -> Option<RunDigest> {
        self.table.lock().row(row_key(key))?.digest
    }

    /// Gives the run that is stored under `digest` a new outcome.
    pub fn regrade(&self, digest: &RunDigest, outcome: Outcome) {
        let mut table = self.table.lock();
        let Some(key) = table.key_by_digest.get(digest).copied() else { return };
        let Some(run) = table.row(key).cloned() else { return };
        if outcome != Outcome::Unknown && outcome != run.outcome {
            table.put(key, EndedRun { outcome, score: None, ..run });
        }
    }

    /// Whether the run that is stored under `digest` has a row with another score, or with none.
    pub fn lacks_score(&self, digest: &RunDigest, score: f64) -> bool {
        let table = self.table.lock();
        let row = table.key_by_digest.get(digest).and_then(|key| table.row(*key));
        row.is_some_and(|run| !is_same_score(run.score, Some(score)))
    }

    /// Durably gives the run that is stored under `digest` a score.
    pub fn set_score(&self, digest: &RunDigest, score: f64) -> Result<(), FileError> {
        let mut table = self.table.lock();
        let Some(key) = table.key_by_digest.get(digest).copied() else { return Ok(()) };
        let Some(run) = table.row(key).cloned() else { return Ok(()) };
        table.write(key, EndedRun { score: Some(score), ..run }, true)
    }

    pub fn score_of(&self, digest: &RunDigest) -> Option<f64> {
        let table = self.table.lock();
        table.row(*table.key_by_digest.get(digest)?)?.score
    }

    /// Lets `add` note the stored runs that have no row, once after each start. It gets the ids that have one.
    ///
    /// An earlier release wrote no rows, and a power cut may take the latest, because they are not synced.
    pub fn backfill(&self, add: impl FnOnce(&HashSet<&str>) -> ApiResult<()>) -> ApiResult<()> {
        let mut is_backfilled = self.is_backfilled.lock();
        if !*is_backfilled {
            let rows = self.newest_first();
            add(&rows.iter().map(|run| run.id.as_str()).collect())?;
            *is_backfilled = true;
        }
        Ok(())
    }

    /// The time of the newest run that has no row any more, or 0.
    pub(crate) fn folded_through_ms(&self) -> u64 {
        self.table.lock().folded_through_ms
    }

    pub fn newest_first(&self) -> Vec<Arc<EndedRun>> {
        self.table.lock().rows.values().rev().cloned().collect()
    }

    /// The newest run that is wanted.
    pub fn find(&self, is_wanted: impl Fn(&EndedRun) -> bool) -> Option<Arc<EndedRun>> {
        self.table.lock().rows.values().rfind(|run| is_wanted(run)).cloned()
    }
}

impl Table {
    fn row(&self, key: u64) -> Option<&EndedRun> {
        self.rows.get(&(*self.time_by_key.get(&key)?, key)).map(Arc::as_ref)
    }

    fn insert(&mut self, key: u64, run: EndedRun) {
        self.remove(key);
        self.time_by_key.insert(key, run.at_ms);
        if let Some(digest) = run.digest {
            self.key_by_digest.insert(digest, key);
        }
        self.rows.insert((run.at_ms, key), Arc::new(run));
    }

    fn remove(&mut self, key: u64) -> Option<Arc<EndedRun>> {
        let at_ms = self.time_by_key.remove(&key)?;
        let run = self.rows.remove(&(at_ms, key))?;
        if let Some(digest) = &run.digest {
            self.key_by_digest.remove(digest);
        }
        Some(run)
    }

    /// The grade itself is stored with its run, so a failed write is only logged. The next write repeats it.
    fn put(&mut self, key: u64, run: EndedRun) {
        if self.row(key) == Some(&run) {
            return;
        }
        if let Err(error) = self.write(key, run, false) {
            tracing::warn!(%error, "cannot save the index of ended runs yet");
        }
    }

    fn write(&mut self, key: u64, run: EndedRun, sync: bool) -> Result<(), FileError> {
        self.insert(key, run.clone());
        let Some(mut log) = self.log.take() else { return Ok(()) };
        let written = if log.is_intact() && log.lines < self.totals.len() + KEPT_ROWS + SLACK_LINES {
            log.append(&[Line::Run(key, run)], sync)
        } else {
            self.fold(KEPT_ROWS, TimeMs::now());
            log.replace(&self.lines())
        };
        self.log = Some(log);
        written
    }

    /// Moves all but the newest `keep` rows into the totals.
    fn fold(&mut self, keep: usize, now: TimeMs) {
        let first_reported_ms = first_ms(now, MAX_STATS_DAYS);
        let day_ms = |at_ms: u64| if at_ms < first_reported_ms { 0 } else { at_ms - at_ms % DAY_MS };
        for (group, counts) in std::mem::take(&mut self.totals) {
            self.add_total(Group { day_ms: day_ms(group.day_ms), ..group }, counts);
        }
        let excess = self.rows.len().saturating_sub(keep);
        let oldest: Vec<u64> = self.rows.keys().take(excess).map(|(_, key)| *key).collect();
        for key in oldest {
            let Some(run) = self.remove(key) else { continue };
            self.folded_through_ms = run.at_ms.min(now.0);
            if let Some(counts) = run.counts() {
                let group = Group { day_ms: day_ms(run.at_ms), bank: run.bank, project: run.project.clone() };
                self.add_total(group, counts);
            }
        }
    }

    fn add_total(&mut self, mut group: Group, counts: GradeCounts) {
        if self.totals.len() >= MAX_TOTALS && !self.totals.contains_key(&group) {
            group.project = OTHER_PROJECTS.into();
        }
        *self.totals.entry(group).or_default() += counts;
    }

    fn lines(&self) -> Vec<Line<&EndedRun>> {
        let mut lines = vec![Line::FoldedThrough(self.folded_through_ms)];
        lines.extend(self.totals.iter().map(|(group, counts)| Line::Total(group.clone(), *counts)));
        lines.extend(self.rows.iter().map(|((_, key), run)| Line::Run(*key, Arc::as_ref(run))));
        lines
    }
}

/// The id of a [`RunKey`] is 64 bits in hex.
fn row_key(key: &RunKey) -> u64 {
    u64::from_str_radix(&key.id, 16).unwrap_or_default()
}

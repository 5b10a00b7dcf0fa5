//! The control group: assigns conversations at random, and keeps a row of counts for each. See
//! `docs/guides/control-group.md`.
//!
//! A conversation's file holds its assignment and running counts. They are copied here when it starts and whenever
//! it ends, because files are deleted long before enough have been collected.

mod comparison;
mod estimate;
mod verdict;

use std::{collections::BTreeMap, path::Path, sync::LazyLock};

use folklore_api::{MAX_STATS_DAYS, RunCost, TimeMs};
use folklore_config::private_files::{FileError, HOOKS_DIR};
use parking_lot::Mutex;
use regex::Regex;
use serde::{Deserialize, Serialize};

pub(super) use self::comparison::Sample;
use crate::{agents::AgentKey, days::first_ms, line_log::LineLog};

const FILE: &str = "control.jsonl";
const MAX_ROWS: usize = 20_000;
/// With fewer conversations in a group, the intervals are not reliable.
const MIN_GROUP: u64 = 30;
/// The files whose costs are summed for one conversation.
const MAX_PARTS: usize = 32;
/// Shares are stored in millionths, so that they compare exactly after a round trip through JSON.
const MILLION: f64 = 1e6;

/// A conversation's group and its counts. Both groups are counted in the same way.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ConversationCounts {
    /// A hash of the agent and session.
    conversation: String,
    /// The chance that it had of being in the control group.
    share_ppm: u32,
    /// Whether it is in the control group.
    pub withheld: bool,
    /// Tool calls, also those of subagents.
    steps: u32,
    pub repeated_errors: u32,
    /// Whether the agent looked up lessons itself.
    recalled: bool,
    /// `None` unless the caller reported an outcome.
    pub succeeded: Option<bool>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    pub bank: String,
    pub began_ms: u64,
    pub ended: bool,
    #[serde(rename = "tally")]
    pub counts: ConversationCounts,
    /// The agent that began it. `None` until it has ended, and in a row of an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<AgentKey>,
    /// The cost in each of its files, by a hash. A branch has a file of its own, and so has a late resumption.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub costs: BTreeMap<String, RunCost>,
}

/// The conversations of one period.
pub(super) struct Experiment {
    pub rows: Vec<Row>,
    /// The current setting.
    share: f64,
    /// The conversations before the period.
    older: usize,
    /// Rows from before this time may have been dropped for lack of room.
    pub dropped_before_ms: u64,
}

impl ConversationCounts {
    /// Counts a tool call.
    pub fn add_step(&mut self, action: &str) {
        // The subcommand, or the MCP tool as each client names it.
        static RECALL: LazyLock<Regex> = LazyLock::new(|| {
            let pattern = r"(?-u)^(MCP:)?recall\b|\bfolklore(\.exe)?[_/.: -]{1,2}recall\b|_folklore_{1,2}recall\b";
            Regex::new(pattern).expect("the pattern is valid")
        });
        self.steps = self.steps.saturating_add(1);
        self.recalled |= action.lines().next().is_some_and(|line| line.contains("recall") && RECALL.is_match(line));
    }
}

pub struct ControlGroup {
    share_ppm: u32,
    /// Never held across a write, so that a new conversation does not wait for the disk. Taken after `log`.
    rows: Mutex<Rows>,
    /// A conversation's last row counts.
    log: Mutex<LineLog>,
}

/// By conversation and bank.
type Rows = BTreeMap<(String, String), Row>;

impl ControlGroup {
    /// Skips damaged lines. An unreadable file is replaced at the next write.
    pub(crate) fn open(home: &Path, share: f64) -> Self {
        let (log, rows) = LineLog::open::<Row>(home.join(HOOKS_DIR).join(FILE));
        let rows = rows.into_iter().map(|row| (row.key(), row)).collect();
        Self { share_ppm: (share * MILLION).round() as u32, rows: Mutex::new(rows), log: Mutex::new(log) }
    }

    /// Assigns a new conversation, or returns `None` if the control group is off.
    ///
    /// The draw is a hash of the names, so hooks for two banks agree on it. `node` keeps a session name that several
    /// nodes use from landing in the same group everywhere.
    pub fn assign(&self, node: &str, agent: &str, session: &str) -> Option<ConversationCounts> {
        let hash = blake3::hash([node, agent, session].join("\0").as_bytes());
        let conversation = hash.to_hex()[..16].to_owned();
        // A conversation that is resumed after its file was deleted keeps its group, even if the share has changed.
        let rows = self.rows.lock();
        let earlier = rows.range((conversation.clone(), String::new())..).next().map(|(_, row)| &row.counts);
        if let Some(earlier) = earlier.filter(|it| it.conversation == conversation) {
            return Some(earlier.clone());
        }
        let share_ppm = self.share_ppm;
        let &[.., a, b, c, d] = hash.as_bytes();
        let draw = f64::from(u32::from_le_bytes([a, b, c, d])) / 2_f64.powi(32);
        let withheld = draw * MILLION < share_ppm.into();
        (share_ppm > 0).then(|| ConversationCounts {
            conversation,
            share_ppm,
            withheld,
            ..ConversationCounts::default()
        })
    }

    /// Stores a conversation's counts, and syncs them if it has ended. Idempotent.
    pub fn record(&self, mut row: Row) -> Result<(), FileError> {
        let mut log = self.log.lock();
        let known = self.rows.lock().get(&row.key()).cloned();
        if let Some(known) = &known {
            row.inherit(known);
        }
        // The row of a conversation's start is written in the background, and may come after that of its end.
        let is_stale = known.as_ref().is_some_and(|known| !row.ended && known.ended && known.began_ms == row.began_ms);
        if is_stale || known.as_ref() == Some(&row) && log.is_intact() {
            return Ok(());
        }
        self.rows.lock().insert(row.key(), row.clone());
        if !log.is_intact() || log.lines >= 2 * MAX_ROWS {
            return log.replace(&self.keep_newest());
        }
        log.append(&[&row], row.ended)
    }

    /// Drops the rows of old conversations, and returns the others.
    fn keep_newest(&self) -> Vec<Row> {
        let first = first_ms(TimeMs::now(), MAX_STATS_DAYS);
        let mut rows: Vec<_> = self.rows.lock().values().filter(|it| it.began_ms >= first).cloned().collect();
        rows.sort_by_key(|row| row.began_ms);
        rows.drain(..rows.len().saturating_sub(MAX_ROWS));
        *self.rows.lock() = rows.iter().map(|row| (row.key(), row.clone())).collect();
        rows
    }

    /// The conversations of some banks that began in the last `days` days. `None` if it is off and has none.
    pub(super) fn experiment(&self, has_bank: impl Fn(&String) -> bool, days: u64) -> Option<Experiment> {
        let now = TimeMs::now();
        let mut rows: Vec<Row> = self.rows.lock().values().cloned().collect();
        let oldest_ms = rows.iter().map(|row| row.began_ms).min().unwrap_or(0);
        let dropped_before_ms = if rows.len() >= MAX_ROWS { oldest_ms } else { 0 };
        rows.retain(|row| has_bank(&row.bank) && row.began_ms >= first_ms(now, MAX_STATS_DAYS));
        // Hooks for two banks record the same conversation twice. Of its rows, one that has ended is kept.
        rows.sort_by(|a, b| (&a.counts.conversation, b.ended).cmp(&(&b.counts.conversation, a.ended)));
        rows.dedup_by(|a, b| a.counts.conversation == b.counts.conversation);
        let (rows, older): (Vec<_>, Vec<_>) = rows.into_iter().partition(|row| row.began_ms >= first_ms(now, days));
        let share = f64::from(self.share_ppm) / MILLION;
        (share > 0.0 || !rows.is_empty()).then_some(Experiment { rows, share, older: older.len(), dropped_before_ms })
    }
}

impl Row {
    /// Whether the provider's silence has ended all its parts, so that it says nothing about lessons.
    pub(super) fn is_unanswered(&self) -> bool {
        !self.costs.is_empty() && self.costs.values().all(|cost| cost.unanswered)
    }

    /// Keeps the agent and the other files' costs from the conversation's earlier row.
    fn inherit(&mut self, earlier: &Self) {
        if earlier.agent.is_some() {
            self.agent.clone_from(&earlier.agent);
        }
        for (part, cost) in std::mem::replace(&mut self.costs, earlier.costs.clone()) {
            if self.costs.len() < MAX_PARTS || self.costs.contains_key(&part) {
                self.costs.insert(part, cost);
            }
        }
    }

    fn key(&self) -> (String, String) {
        (self.counts.conversation.clone(), self.bank.clone())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use folklore_config::private_files as files;

    use super::*;

    fn row(group: &ControlGroup, session: usize, bank: &str) -> Row {
        let counts = group.assign("node", "agent", &session.to_string()).unwrap();
        Row { bank: bank.into(), began_ms: TimeMs::now().0, ended: true, counts, agent: None, costs: BTreeMap::new() }
    }

    #[test]
    fn the_share_is_met_and_a_known_conversation_keeps_its_group() {
        let home = tempfile::tempdir().unwrap();
        assert_eq!(ControlGroup::open(home.path(), 0.0).assign("node", "agent", "1"), None);
        let group = ControlGroup::open(home.path(), 0.2);
        let (control, treated): (Vec<_>, Vec<_>) = (0..10_000).partition(|it| row(&group, *it, "a").counts.withheld);
        assert!((1_880..2_120).contains(&control.len()), "{}", control.len());
        group.record(row(&group, treated[0], "a")).unwrap();
        let raised = ControlGroup::open(home.path(), 1.0);
        assert_eq!([0, 1].map(|at| row(&raised, treated[at], "b").counts.withheld), [false, true]);
    }

    #[test]
    fn a_conversation_counts_once_and_a_torn_line_costs_no_other() {
        let home = tempfile::tempdir().unwrap();
        let group = ControlGroup::open(home.path(), 1.0);
        for (session, bank) in [(1, "a"), (1, "b"), (2, "b"), (2, "b"), (3, "other")] {
            group.record(row(&group, session, bank)).unwrap();
        }
        let path = group.log.lock().path.clone();
        fs::write(&path, fs::read_to_string(&path).unwrap() + "damaged\n{\"bank\":\"a").unwrap();
        ControlGroup::open(home.path(), 1.0).record(row(&group, 4, "a")).unwrap();
        let experiment = ControlGroup::open(home.path(), 0.0).experiment(|bank| bank != "other", 2).unwrap();
        assert_eq!(experiment.rows.iter().filter(|row| row.ended && row.counts.withheld).count(), 3);
    }

    #[test]
    fn a_row_of_an_earlier_release_loads_and_gains_the_cost_of_each_journal_once() {
        let home = tempfile::tempdir().unwrap();
        let group = ControlGroup::open(home.path(), 1.0);
        let first = row(&group, 1, "a");
        let released =
            serde_json::json!({"bank": "a", "began_ms": first.began_ms, "ended": true, "tally": first.counts});
        group.record(row(&group, 2, "a")).unwrap();
        fs::write(&group.log.lock().path, format!("{released}\n")).unwrap();
        let group = ControlGroup::open(home.path(), 1.0);
        assert_eq!(group.experiment(|_| true, 2).unwrap().rows, std::slice::from_ref(&first));
        for (part, turns) in [("trunk", 2), ("branch", 3), ("trunk", 4)] {
            let costs = BTreeMap::from([(part.to_owned(), RunCost { turns, ..RunCost::default() })]);
            group.record(Row { costs, ..first.clone() }).unwrap();
        }
        let rows = ControlGroup::open(home.path(), 1.0).experiment(|_| true, 2).unwrap().rows;
        assert_eq!(Vec::from_iter(rows[0].costs.values().map(|cost| cost.turns)), [3, 4]);
    }

    #[test]
    fn a_full_file_is_cut_back_to_the_newest_conversations() {
        let home = tempfile::tempdir().unwrap();
        let (group, yesterday) = (ControlGroup::open(home.path(), 0.5), first_ms(TimeMs::now(), 2));
        let rows = Vec::from_iter((0..2 * MAX_ROWS).map(|it| Row { began_ms: yesterday, ..row(&group, it, "old") }));
        files::replace(&group.log.lock().path, &files::json_lines(&rows).unwrap()).unwrap();
        ControlGroup::open(home.path(), 0.5).record(row(&group, 0, "new")).unwrap();
        let ControlGroup { log, rows, .. } = ControlGroup::open(home.path(), 0.5);
        assert_eq!((log.lock().lines, rows.lock().values().filter(|row| row.bank == "new").count()), (MAX_ROWS, 1));
    }
}

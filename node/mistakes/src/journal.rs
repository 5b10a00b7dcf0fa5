//! The file that says which run of this site made which mistake. It never leaves the site.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use folklore_config::private_files::{FileError, HOOKS_DIR};
use folklore_precedents::CaseId;
use folklore_protocol::BankId;
use folklore_recall::{Entry, LineDigest, MistakeId, Naming};
use folklore_stats::LineLog;
use serde::{Deserialize, Serialize};

use super::{MistakeAgent, MistakenRun, WriterResponse};

const FILE: &str = "mistakes.jsonl";
/// Beyond this many runs, the oldest tenth no longer counts.
const MAX_RUNS: usize = 10_000;
/// The joins and comparisons that are kept. The oldest have long been published.
const MAX_FACTS: usize = 2_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredOccurrence {
    pub naming: Option<Naming>,
    pub had_fix: bool,
    pub effect: WriterResponse,
    pub line: Option<LineDigest>,
    pub decided_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Row {
    bank: BankId,
    run: [u8; 32],
    pub label: String,
    pub agent: MistakeAgent,
    pub at_ms: u64,
    pub occurrences: Vec<StoredOccurrence>,
}

impl Row {
    pub fn new(bank: BankId, run: &MistakenRun, occurrences: Vec<StoredOccurrence>) -> Self {
        Self { bank, run: run.id.0, label: run.label.clone(), agent: run.agent.clone(), at_ms: run.at_ms, occurrences }
    }

    pub fn id(&self) -> CaseId {
        CaseId(self.run)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Line {
    /// Replaces the run's earlier row.
    Run(Row),
    /// An entry that does not follow from the rows.
    Fact(BankId, Entry),
    /// A row has had this mistake.
    Counted(BankId, MistakeId),
}

pub(crate) struct Journal {
    log: LineLog,
    rows: BTreeMap<CaseId, Row>,
    facts: Vec<(BankId, Entry)>,
    /// Only these totals are ever taken back. If the file is lost, what was published therefore stays.
    counted: BTreeSet<(BankId, MistakeId)>,
    /// Whether a failed write has left the file different from the memory.
    is_behind: bool,
}

impl Journal {
    pub fn open(home: &Path) -> Self {
        let (log, lines) = LineLog::open::<Line>(home.join(HOOKS_DIR).join(FILE));
        let mut journal =
            Self { log, rows: BTreeMap::new(), facts: Vec::new(), counted: BTreeSet::new(), is_behind: false };
        for line in lines {
            journal.apply(line);
        }
        journal
    }

    pub fn row(&self, run: CaseId) -> Option<&Row> {
        self.rows.get(&run)
    }

    pub fn rows(&self, bank: &BankId) -> impl Iterator<Item = &Row> {
        self.rows.values().filter(move |row| row.bank == *bank)
    }

    pub fn facts(&self, bank: &BankId) -> impl Iterator<Item = &Entry> {
        self.facts.iter().filter(move |(of, _)| of == bank).map(|(_, entry)| entry)
    }

    pub fn counted(&self, bank: &BankId) -> impl Iterator<Item = MistakeId> {
        self.counted.iter().filter(move |(of, _)| of == bank).map(|(_, id)| *id)
    }

    /// Durably replaces a run's row.
    pub fn put(&mut self, row: Row) -> Result<(), FileError> {
        let run = CaseId(row.run);
        if row.occurrences.is_empty() {
            return self.erase(&[run]).map(drop);
        }
        self.write(Line::Run(row))
    }

    pub fn add_fact(&mut self, bank: BankId, entry: Entry) -> Result<(), FileError> {
        if !self.is_behind && self.facts(&bank).any(|known| *known == entry) {
            return Ok(());
        }
        self.write(Line::Fact(bank, entry))
    }

    /// Removes the runs' rows from the file. Returns whether it has changed.
    pub fn erase(&mut self, runs: &[CaseId]) -> Result<bool, FileError> {
        for run in runs {
            self.is_behind |= self.rows.remove(run).is_some();
        }
        if !self.is_behind {
            return Ok(false);
        }
        self.rewrite().map(|()| true)
    }

    fn write(&mut self, line: Line) -> Result<(), FileError> {
        let has_room = self.log.lines < self.counted.len() + 2 * MAX_RUNS && self.rows.len() < MAX_RUNS;
        if has_room && self.log.is_intact() && !self.is_behind {
            self.log.append(&[&line], true)?;
            self.apply(line);
            return Ok(());
        }
        self.apply(line);
        self.rewrite()
    }

    fn apply(&mut self, line: Line) {
        match line {
            Line::Run(row) => {
                let namings = row.occurrences.iter().filter_map(|it| it.naming.as_ref());
                self.counted.extend(namings.map(|naming| (row.bank, naming.id())));
                self.rows.insert(CaseId(row.run), row);
            }
            Line::Fact(bank, entry) => {
                self.facts.push((bank, entry));
                if self.facts.len() > MAX_FACTS {
                    self.facts.remove(0);
                }
            }
            Line::Counted(bank, id) => {
                self.counted.insert((bank, id));
            }
        }
    }

    fn rewrite(&mut self) -> Result<(), FileError> {
        self.is_behind = true;
        if self.rows.len() >= MAX_RUNS {
            let mut by_age = Vec::from_iter(self.rows.iter().map(|(run, row)| (row.at_ms, *run)));
            by_age.sort_unstable();
            for (_, run) in by_age.iter().take(MAX_RUNS / 10) {
                self.rows.remove(run);
            }
        }
        let mut lines = Vec::from_iter(self.counted.iter().map(|(bank, id)| Line::Counted(*bank, *id)));
        lines.extend(self.facts.iter().map(|(bank, entry)| Line::Fact(*bank, entry.clone())));
        lines.extend(self.rows.values().cloned().map(Line::Run));
        self.log.replace(&lines)?;
        self.is_behind = false;
        Ok(())
    }
}

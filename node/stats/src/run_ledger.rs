//! Which lessons each of this node's runs got or was denied, and how it ended. It holds ids and hashes, and no run's text.
//!
//! A run has one row, so it counts once however often it is ended or relabelled. The totals for each lesson follow from
//! the rows. Old rows are folded into a base, after which their runs can no longer be relabelled. Each routine that a run
//! has called has a further row, whose outcome is that of the last call, unless a call has warned.

pub(crate) mod encoding;
mod given;
mod recovery;
mod reporters;
mod table;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, path::Path};

use folklore_config::private_files::{self as files, FileError, HOOKS_DIR};
use folklore_protocol::{
    BankId, LessonId, Outcome, RunDigest,
    results::{Arm, LessonResults},
};
use folklore_scope::environment;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

pub(crate) use self::table::RunCounts;
use self::{
    given::GivenRuns,
    table::{Line, Table},
};
use super::line_log::LineLog;

const FILE: &str = "results.jsonl";
/// The file is rewritten with the latest half of this many rows once as many lines were appended.
const MAX_APPENDED_LINES: usize = 20_000;

/// A lesson in a bank.
pub type BankLesson = (BankId, LessonId);

/// Names a run or a conversation in the ledger.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunKey {
    /// A hash that stays the same when the run is resumed, also on another node.
    pub id: String,
    /// A hash of the bank, the agent's name and the project.
    agent: String,
    /// A hash of the client's name for the conversation, by which an imported transcript finds it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    session: Option<String>,
    /// `None` for production. The run counts only for the lessons of its own environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
}

impl RunKey {
    pub fn new(id: &str, bank: &BankId, agent: &str, project: &str) -> Self {
        let environment = environment::split(project).1.map(String::from);
        Self { id: hash(&[id]), agent: hash(&[&bank.to_string(), agent, project]), session: None, environment }
    }

    pub fn in_session(self, session: &str) -> Self {
        Self { session: Some(hash(&[session])), ..self }
    }

    /// The key of this run's use of a routine. It names no agent, because a call's end is no sign that one is graded.
    pub fn for_routine(&self, routine: &LessonId) -> Self {
        let id = format!("{}{}", self.routines_prefix(), hash(&[&routine.to_string()]));
        Self { id, agent: String::new(), session: None, environment: self.environment.clone() }
    }

    /// The key of what this run's grade says about a routine that it has called, whose results have the id `results`.
    pub fn for_verdict(&self, results: &LessonId) -> Self {
        Self { id: hash(&[&self.id, "verdict", &results.to_string()]), ..self.for_routine(results) }
    }

    fn routines_prefix(&self) -> String {
        format!("{}/", self.id)
    }
}

/// Whether a run passed. A partial success is graded, and no pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Grade {
    Ungraded,
    Passed,
    Failed,
}

impl Grade {
    fn of(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Success => Self::Passed,
            Outcome::Failure | Outcome::Partial => Self::Failed,
            Outcome::Unknown => Self::Ungraded,
        }
    }

    fn has_passed(self) -> Option<bool> {
        (self != Self::Ungraded).then_some(self == Self::Passed)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Row {
    #[serde(flatten)]
    run: RunKey,
    /// An open run has only the lessons that are in a trial.
    #[serde(with = "encoding::arms")]
    arms: BTreeMap<BankLesson, Arm>,
    /// The rules that the run got although they are not on its subject. It does not count for them.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "encoding::lessons")]
    unrelated: Vec<LessonId>,
    /// `None` while the run is open.
    grade: Option<Grade>,
    /// The storage key of the finished run.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "encoding::digest")]
    digest: Option<RunDigest>,
    /// Whether the run's latest model call has failed. Its outcome then says nothing about its lessons.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_unanswered: bool,
    /// Whether the routine of this row has warned. No later call then makes its use a pass.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_warned: bool,
    /// Whether one of the run's scripts has ended without returning.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_stopped_script: bool,
    /// Orders the rows by their first outcome, or else by their end.
    #[serde(default)]
    serial: u64,
}

impl Row {
    fn new(run: &RunKey) -> Self {
        Self {
            run: run.clone(),
            arms: BTreeMap::new(),
            unrelated: Vec::new(),
            grade: None,
            digest: None,
            is_unanswered: false,
            has_warned: false,
            has_stopped_script: false,
            serial: 0,
        }
    }

    fn is_graded(&self) -> bool {
        matches!(self.grade, Some(Grade::Passed | Grade::Failed))
    }

    /// Ends the run. An outcome is never replaced by none.
    fn set_outcome(&mut self, outcome: Outcome, next_serial: u64) {
        let outcome = if self.has_warned { Outcome::Failure } else { outcome };
        let grade = if self.is_unanswered { Grade::Ungraded } else { Grade::of(outcome) };
        if grade == Grade::Ungraded && self.grade.is_some() {
            return;
        }
        if !self.is_graded() {
            self.serial = next_serial;
        }
        self.grade = Some(grade);
    }
}

/// What a run's end or new label has changed in one bank.
#[derive(Debug, PartialEq, Eq)]
pub struct Counted {
    pub bank: BankId,
    pub lessons: Vec<LessonId>,
    pub is_graded: bool,
    /// The bank's counts after it.
    pub runs: RunCounts,
}

pub struct RunLedger(Mutex<State>);

struct State {
    table: Table,
    log: LineLog,
    /// The lines of the file after it was last rewritten, apart from its rows.
    base_lines: usize,
    /// The number of writes since the start.
    writes: u64,
    /// How many of them are durable. `None` while even the file's name may not be.
    synced_writes: Option<u64>,
}

impl RunLedger {
    pub fn open(home: &Path) -> Self {
        let (log, lines) = LineLog::open::<Line>(home.join(HOOKS_DIR).join(FILE));
        let base_lines = lines.iter().filter(|line| !matches!(line, Line::Run(_))).count();
        Self(Mutex::new(State { table: Table::replay(lines), log, base_lines, writes: 0, synced_writes: None }))
    }

    /// Enters a run in the trials of some lessons, each with the arm that its draw gives. Returns the arms in force,
    /// because a run keeps its first arm. They are empty if the run's agent does not report outcomes.
    pub fn enrol(&self, run: &RunKey, draws: &[(BankLesson, Arm)]) -> Result<BTreeMap<BankLesson, Arm>, FileError> {
        let mut state = self.0.lock();
        // A run outside trials gets a row too, because it lengthens its agent's gap between outcomes.
        let mut row = state.table.row(&run.id).cloned().unwrap_or_else(|| Row::new(run));
        let is_enrolled = row.arms.values().any(|arm| *arm != Arm::Observed);
        if is_enrolled || state.table.reporter(&run.agent).enters_trials() {
            for (lesson, arm) in draws {
                row.arms.entry(*lesson).or_insert(*arm);
            }
        }
        let arms = row.arms.clone();
        state.put(row, Vec::new())?;
        Ok(arms)
    }

    /// Keeps a run from counting for the `unrelated` rules, and lets it count again for the `related` ones.
    pub fn note_subjects(&self, run: &RunKey, unrelated: &[LessonId], related: &[LessonId]) -> Result<(), FileError> {
        let mut state = self.0.lock();
        let known = state.table.row(&run.id);
        if unrelated.is_empty() && known.is_none_or(|row| row.unrelated.is_empty()) {
            return Ok(());
        }
        let mut row = known.cloned().unwrap_or_else(|| Row::new(run));
        row.unrelated.extend(unrelated.iter().filter(|id| row.arms.keys().all(|(_, counted)| counted != *id)));
        row.unrelated.retain(|id| !related.contains(id));
        row.unrelated.sort();
        row.unrelated.dedup();
        state.put(row, Vec::new()).map(drop)
    }

    /// The rules that a run got although they are not on its subject.
    pub fn unrelated(&self, run: &RunKey) -> Vec<LessonId> {
        self.0.lock().table.row(&run.id).map(|row| row.unrelated.clone()).unwrap_or_default()
    }

    /// Like [`Self::unrelated`], for the ended run that is stored under `digest`.
    pub fn unrelated_of_ended(&self, digest: &RunDigest) -> Vec<LessonId> {
        self.0.lock().table.row_of_digest(digest).map(|row| row.unrelated.clone()).unwrap_or_default()
    }

    /// All lessons that the ended run which is stored under `digest` was given.
    pub fn given_to_ended(&self, digest: &RunDigest) -> Vec<LessonId> {
        let state = self.0.lock();
        let Some(row) = state.table.row_of_digest(digest) else { return Vec::new() };
        let given = row.arms.iter().filter(|(_, arm)| **arm != Arm::Withheld).map(|((_, lesson), _)| *lesson);
        given.chain(row.unrelated.iter().copied()).collect()
    }

    /// Takes a run that has not ended out of all its trials, in either arm.
    pub fn leave_trials(&self, run: &RunKey) -> Result<(), FileError> {
        let mut state = self.0.lock();
        let Some(mut row) = state.table.row(&run.id).filter(|row| row.grade.is_none()).cloned() else { return Ok(()) };
        row.arms.clear();
        state.put(row, Vec::new()).map(drop)
    }

    /// Counts a run for the related lessons that it was `given`, and for those that a trial denied it. Idempotent, and
    /// durable if the run has an outcome. An outcome is never replaced by none.
    ///
    /// `published` has this node's earlier totals for a lesson that the ledger lacks, as it does after a loss.
    pub fn end(
        &self,
        run: &RunKey,
        given: &[BankLesson],
        outcome: Outcome,
        digest: Option<RunDigest>,
        published: impl Fn(&BankLesson) -> Option<LessonResults>,
    ) -> Result<Vec<Counted>, FileError> {
        let mut state = self.0.lock();
        let mut row = state.table.row(&run.id).cloned().unwrap_or_else(|| Row::new(run));
        let arms = &mut row.arms;
        // The reply with a lesson may have been lost. A denied lesson may have come in another way.
        let is_open = row.grade.is_none();
        arms.retain(|lesson, arm| !is_open || *arm == Arm::Withheld || given.contains(lesson));
        for lesson in given.iter().filter(|(_, id)| !row.unrelated.contains(id)) {
            let arm = arms.entry(*lesson).or_insert(Arm::Observed);
            if *arm == Arm::Withheld {
                *arm = Arm::Observed;
            }
        }
        if arms.is_empty() && state.table.row(&run.id).is_none() {
            let mut reporter = state.table.reporter(&run.agent);
            if outcome == Outcome::Unknown || reporter.has_outcome {
                return Ok(Vec::new());
            }
            reporter.has_outcome = true;
            return state.write(vec![Line::Reporter(run.agent.clone(), reporter)]);
        }
        let unknown = arms.keys().filter(|lesson| state.table.totals(lesson).is_none());
        let restored = unknown.filter_map(|lesson| Some(Line::Base(lesson.0, lesson.1, published(lesson)?))).collect();
        row.set_outcome(outcome, state.table.last_serial + 1);
        row.digest = digest.or(row.digest);
        let counted = state.put(row, restored)?;
        drop(state);
        self.sync(outcome, counted)
    }

    /// Notes whether the latest model call of a run has failed, unless the run is graded. While that is so, any outcome
    /// counts as none.
    pub fn set_unanswered(&self, run: &RunKey, is_unanswered: bool) -> Result<(), FileError> {
        let mut state = self.0.lock();
        let row = state.table.row(&run.id).cloned().unwrap_or_else(|| Row::new(run));
        if row.is_unanswered == is_unanswered || row.is_graded() {
            return Ok(());
        }
        state.put(Row { is_unanswered, ..row }, Vec::new()).map(drop)
    }

    /// Makes each further outcome under a run's [key for a routine](RunKey::for_routine) count as a failure.
    pub fn set_warned(&self, run: &RunKey) -> Result<(), FileError> {
        let mut state = self.0.lock();
        let row = state.table.row(&run.id).cloned().unwrap_or_else(|| Row::new(run));
        state.put(Row { has_warned: true, ..row }, Vec::new()).map(drop)
    }

    pub fn set_script_stopped(&self, run: &RunKey) -> Result<(), FileError> {
        let mut state = self.0.lock();
        let row = state.table.row(&run.id).cloned().unwrap_or_else(|| Row::new(run));
        state.put(Row { has_stopped_script: true, ..row }, Vec::new()).map(drop)
    }

    pub fn has_stopped_script(&self, run: &RunKey) -> bool {
        self.0.lock().table.row(&run.id).is_some_and(|row| row.has_stopped_script)
    }

    pub fn is_unanswered(&self, run: &RunKey) -> bool {
        self.0.lock().table.row(&run.id).is_some_and(|row| row.is_unanswered)
    }

    /// Notes under which key the finished run of a conversation is stored.
    pub(crate) fn link(&self, run: &RunKey, digest: RunDigest) -> Result<(), FileError> {
        let mut state = self.0.lock();
        let Some(row) = state.table.row(&run.id).cloned() else { return Ok(()) };
        state.put(Row { digest: Some(digest), ..row }, Vec::new()).map(drop)
    }

    /// Like [`Self::link`], for an imported transcript of the conversation that its client calls `session`.
    pub fn link_session(&self, session: &str, digest: RunDigest) -> Result<(), FileError> {
        let run = self.0.lock().table.row_of_session(&hash(&[session])).map(|row| row.run.clone());
        run.map_or(Ok(()), |run| self.link(&run, digest))
    }

    /// Gives the ended run that is stored under `digest` a new outcome, if the ledger has it.
    pub fn relabel(&self, digest: &RunDigest, outcome: Outcome) -> Result<Vec<Counted>, FileError> {
        let mut state = self.0.lock();
        let row = state.table.row_of_digest(digest).filter(|row| row.grade.is_some() && outcome != Outcome::Unknown);
        let Some(mut row) = row.cloned() else { return Ok(Vec::new()) };
        row.set_outcome(outcome, state.table.last_serial + 1);
        let counted = state.put(row, Vec::new())?;
        drop(state);
        self.sync(outcome, counted)
    }

    /// The arm of each lesson in a run.
    pub fn arms(&self, run: &RunKey) -> BTreeMap<BankLesson, Arm> {
        self.0.lock().table.row(&run.id).map(|row| row.arms.clone()).unwrap_or_default()
    }

    /// The lessons that a trial or a stop has denied to a run.
    pub fn withheld(&self, run: &RunKey) -> Vec<BankLesson> {
        self.arms(run).into_iter().filter(|(_, arm)| *arm == Arm::Withheld).map(|(lesson, _)| lesson).collect()
    }

    /// What has counted as failed under a run's [keys for routines](RunKey::for_routine).
    pub fn failed_routines(&self, run: &RunKey) -> Vec<BankLesson> {
        let prefix = run.routines_prefix();
        let state = self.0.lock();
        let failed = state.table.rows_with_prefix(&prefix).filter(|row| row.grade == Some(Grade::Failed));
        failed.flat_map(|row| row.arms.keys().copied()).collect()
    }

    /// Whether a run's use of a routine has counted as a pass. `None` if none has counted.
    pub fn has_routine_worked(&self, run: &RunKey, routine: &LessonId) -> Option<bool> {
        self.0.lock().table.row(&run.for_routine(routine).id)?.grade?.has_passed()
    }

    /// All that has counted under a run's [keys for routines](RunKey::for_routine).
    pub fn called_routines(&self, run: &RunKey) -> Vec<BankLesson> {
        let prefix = run.routines_prefix();
        self.0.lock().table.rows_with_prefix(&prefix).flat_map(|row| row.arms.keys().copied()).collect()
    }

    /// The key of the ended run that is stored under `digest`, if the ledger has it.
    pub fn key_of_ended(&self, digest: &RunDigest) -> Option<RunKey> {
        self.0.lock().table.row_of_digest(digest).map(|row| row.run.clone())
    }

    /// This node's totals for a lesson, published or not.
    pub fn totals(&self, lesson: &BankLesson) -> Option<LessonResults> {
        self.0.lock().table.totals(lesson).cloned()
    }

    /// This node's ended runs that had a lesson, also those that do not count for its results.
    pub fn given_runs(&self, lesson: &LessonId, environment: Option<&str>) -> GivenRuns {
        self.0.lock().table.given.get(&(environment.map(String::from), *lesson))
    }

    /// This node's totals for all lessons of a bank.
    pub fn totals_in(&self, bank: &BankId) -> BTreeMap<LessonId, LessonResults> {
        self.0.lock().table.totals_in(bank)
    }

    /// Waits for the disk outside the lock, so that no selection of lessons does.
    pub fn flush(&self) -> Result<(), FileError> {
        let state = self.0.lock();
        let path = state.log.path.clone();
        let writes = state.writes;
        // A rewrite syncs the file's name, unless it fails.
        let synced_writes = if state.log.is_intact() { state.synced_writes } else { None };
        drop(state);
        match synced_writes {
            Some(synced) if synced == writes => return Ok(()),
            Some(_) => files::sync_contents(&path)?,
            None => files::sync(&path)?,
        }
        self.0.lock().synced_writes = Some(writes);
        Ok(())
    }

    fn sync(&self, outcome: Outcome, counted: Vec<Counted>) -> Result<Vec<Counted>, FileError> {
        if outcome != Outcome::Unknown {
            self.flush()?;
        }
        Ok(counted)
    }
}

impl State {
    /// Stores a row after the lines `before` it, without a sync.
    fn put(&mut self, row: Row, mut before: Vec<Line>) -> Result<Vec<Counted>, FileError> {
        if self.table.row(&row.run.id) == Some(&row) && self.log.is_intact() {
            return Ok(Vec::new());
        }
        before.push(Line::Run(row));
        self.write(before)
    }

    /// Stores and applies lines, without a sync.
    fn write(&mut self, new: Vec<Line>) -> Result<Vec<Counted>, FileError> {
        self.writes += 1;
        let is_appendable = self.log.is_intact() && self.log.lines < self.base_lines + MAX_APPENDED_LINES;
        let appended = if is_appendable { self.log.append(&new, false) } else { Ok(()) };
        // Memory changes even if the disk fails. The caller's retry then rewrites the file.
        let counted = new.into_iter().flat_map(|line| self.table.apply(line)).collect();
        appended?;
        if !is_appendable {
            let lines = self.table.compact(MAX_APPENDED_LINES / 2);
            self.base_lines = lines.iter().filter(|line| !matches!(line, Line::Run(_))).count();
            self.log.replace(&lines)?;
        }
        Ok(counted)
    }
}

/// 64 bits of a hash, in hex.
fn hash(parts: &[&str]) -> String {
    blake3::hash(parts.join("\0").as_bytes()).to_hex()[..16].to_owned()
}

//! The imported cases of the evidence: which are kept, for which agent, and until when.
//!
//! They are never held or paced, because their import plans the calls about them. Afterwards they serve for comparison
//! beside the live runs of each agent that gets their rules.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::Arc,
};

use folklore_api::ApiResult;
use folklore_config::private_files::{self as files, FileError};
use folklore_ingest::SourceId;
use folklore_protocol::{BankId, Outcome};
use folklore_run_log::CaseSource;
use folklore_store::integrity;
use rayon::prelude::*;

use super::{
    agent,
    case_log::{self, CaseLine, DIR, EXTENSION},
    entry::{EvidenceEntry, Location},
    surplus::{CaseSize, surplus},
};
use crate::{case::CapturedRun, held_out, ledger, reading_plan::Candidate, reflection};

/// The imported cases that a site keeps, and the size of their lines.
pub const MAX_IMPORTED_CASES: usize = 200_000;
const MAX_IMPORTED_BYTES: u64 = 1024 * 1024 * 1024;

/// What is known of an imported case without reading it.
pub(crate) struct ImportedEntry {
    pub entry: EvidenceEntry,
    /// A hash of its texts, its grade and its date.
    fingerprint: u64,
    /// See [`CaseSource::table`].
    table: Option<u32>,
    pub candidate: Candidate,
    /// How good the candidate's answer is. An expected answer is a success, whatever the agent did.
    answer_outcome: Outcome,
    /// Whether it has a [right answer](held_out::right_answer) that a rule can be tested against.
    pub is_testable: bool,
}

impl ImportedEntry {
    fn new(location: Location, case: &CapturedRun) -> Self {
        let input = &case.input;
        let entry = EvidenceEntry::new(location, case);
        let shown = reflection::runs::render_case(input);
        let source = &input.source;
        let own_answer = input.transcript.steps.last().map_or("", |step| step.words().unwrap_or(&step.action));
        let candidate = Candidate {
            answer: ledger::fingerprint(input.grade.expected.as_deref().unwrap_or(own_answer).trim()),
            bytes: shown.len(),
            // A table may have any number of wrong answers, but each failed run is worth reading.
            is_required: entry.is_failure && source.run.is_some(),
            is_dated: source.dated_ms.is_some(),
        };
        let fingerprint = ledger::fingerprint(&format!("{shown} {:?}", source.dated_ms));
        let is_testable = held_out::right_answer(input).is_some();
        let answer_outcome = if input.grade.expected.is_some() { Outcome::Success } else { input.grade.outcome };
        Self { entry, fingerprint, table: source.table, candidate, answer_outcome, is_testable }
    }
}

/// A case that is about to be kept.
pub(crate) struct NewCase {
    pub case: CapturedRun,
    /// The text that may be kept of its system prompt.
    pub instructions: Arc<str>,
    pub kept: ImportedEntry,
}

impl NewCase {
    pub fn of_all(cases: Vec<(CapturedRun, Arc<str>)>) -> Vec<Self> {
        let prepare =
            |(case, instructions)| Self { kept: ImportedEntry::new(Location::Unwritten, &case), case, instructions };
        cases.into_par_iter().map(prepare).collect()
    }

    /// Whether it says nothing new about a case that is kept in `file`. An import without a system prompt or a model
    /// leaves those as they are.
    pub fn repeats(&self, file: &CaseFile, earlier: &ImportedEntry, has_model: bool) -> bool {
        let source = &self.case.input.source;
        earlier.fingerprint == self.kept.fingerprint
            && (source.work.is_empty() || source.work.first() == file.agent.work.first())
            && (!has_model || source.model == file.agent.model)
    }

    /// Whether it only looks like a kept row. Without a date, another table's equal row with another answer or grade
    /// is more likely a further decision than a mended one.
    pub fn is_lookalike_of(&self, earlier: &ImportedEntry) -> bool {
        let new = &self.kept;
        let agrees = new.candidate.answer == earlier.candidate.answer && new.answer_outcome == earlier.answer_outcome;
        !new.candidate.is_dated && new.table != earlier.table && !agrees
    }

    /// Gives a row an id that only its own table has.
    pub fn set_apart(&mut self) {
        let source = &mut self.case.input.source;
        source.conversation = format!("{}-{:x}", source.conversation, source.table.unwrap_or(0));
        self.kept.entry.id = source.id();
    }
}

/// The cases in one file. They are all of one agent.
pub(crate) struct CaseFile {
    pub path: Arc<Path>,
    /// Has the bank, the project and the agent, and nothing of any case.
    pub agent: CaseSource,
    pub cases: Vec<ImportedEntry>,
}

impl CaseFile {
    /// What the files of some new cases will hold. They get `first_ms` and the following numbers as their grades' times.
    pub fn drafts(dir: &Path, cases: Vec<NewCase>, first_ms: u64) -> Vec<(Self, Vec<NewCase>)> {
        let mut drafts = BTreeMap::<AgentKey, (Self, Vec<NewCase>)>::new();
        for (mut new, graded_ms) in cases.into_iter().zip(first_ms..) {
            new.case.input.grade.graded_ms = graded_ms;
            new.kept.entry.graded_ms = graded_ms;
            let source = &new.case.input.source;
            let (_, cases) = drafts.entry(agent_key(source)).or_insert_with(|| {
                let name = format!("{}-{graded_ms}{EXTENSION}", source.import_stamp_ms.unwrap_or(0));
                (Self { path: dir.join(name).into(), agent: agent::source_of(source), cases: Vec::new() }, Vec::new())
            });
            cases.push(new);
        }
        drafts.into_values().collect()
    }

    /// Durably writes a draft.
    fn write(mut self, cases: Vec<NewCase>) -> Result<Self, FileError> {
        let instructions = cases.first().map(|it| it.instructions.clone()).unwrap_or_default();
        let encode = |new: NewCase| Ok((integrity::encode(&CaseLine::of(new.case))?, new.kept));
        let encoded: Vec<_> = files::at(&self.path, || cases.into_par_iter().map(encode).collect())?;
        let texts = Vec::from_iter(encoded.iter().map(|(text, _)| text.as_slice()));
        let lines = case_log::create(&self.path, &instructions, &texts)?;
        for ((_, mut kept), line) in encoded.into_iter().zip(lines) {
            kept.entry.bytes = line.end - line.start;
            kept.entry.location = Location::Line(self.path.clone(), line);
            self.cases.push(kept);
        }
        Ok(self)
    }

    /// Keeps a draft in memory, for a dry run.
    pub fn hold(mut self, cases: Vec<NewCase>) -> Self {
        for NewCase { case, instructions, mut kept } in cases {
            kept.entry.location = Location::Memory(Box::new(case), instructions);
            self.cases.push(kept);
        }
        self
    }

    /// `None` if it has no intact case.
    fn read(path: PathBuf) -> Result<Option<Self>, FileError> {
        let content = files::read(&path)?.unwrap_or_default();
        let path = Arc::<Path>::from(path);
        let mut agent = None;
        let mut cases = Vec::new();
        // A cut-off end shows by the file's length. Noting it here would report it again after each repair.
        for (line, text) in files::lines_at(&content).skip(1).filter(|(_, text)| text.ends_with(b"\n")) {
            if let Some(case) = integrity::decode_line(&path, text).map(CaseLine::into_case) {
                agent.get_or_insert_with(|| agent::source_of(&case.input.source));
                cases.push(ImportedEntry::new(Location::Line(path.clone(), line), &case));
            }
        }
        Ok(agent.map(|agent| Self { path, agent, cases }))
    }

    pub fn entries(&self) -> impl Iterator<Item = &EvidenceEntry> {
        self.cases.iter().map(|case| &case.entry)
    }
}

/// The bank, and then the project, the work tag, the model that may read the cases, and their track. An imported run is
/// often named after its model, so its agent's name tells nothing apart.
pub(crate) type AgentKey = (BankId, [Option<String>; 4]);

pub(crate) fn agent_key(source: &CaseSource) -> AgentKey {
    let names = [source.projects.first(), source.work.first(), source.model.as_ref(), source.track.as_ref()];
    (source.bank, names.map(Option::<&String>::cloned))
}

/// All imported cases of a home.
pub(crate) struct Imported {
    pub dir: PathBuf,
    pub files: Vec<CaseFile>,
}

impl Imported {
    pub(super) fn open(home: &Path) -> Self {
        let dir = home.join(DIR);
        let names = files::list(&dir).inspect_err(|error| tracing::warn!(%error, "cannot list the imported cases"));
        let read = |name: String| {
            let file = CaseFile::read(dir.join(name));
            file.inspect_err(|error| tracing::warn!(%error, "leaving out imported cases")).ok()?
        };
        let names = names.unwrap_or_default();
        // A home without imports needs no threads for this.
        let files = if names.is_empty() { Vec::new() } else { names.into_par_iter().filter_map(read).collect() };
        Self { dir, files }
    }

    pub fn entries(&self) -> impl Iterator<Item = &EvidenceEntry> {
        self.files.iter().flat_map(CaseFile::entries)
    }

    /// The cases whose rules the agent of `source` gets.
    pub fn of_agent(&self, source: &CaseSource) -> Vec<&EvidenceEntry> {
        let files = self.files.iter().filter(|file| agent::shares_lessons(&file.agent, source));
        files.flat_map(CaseFile::entries).collect()
    }

    /// Those of `cases` that are kept, as they are kept.
    pub fn among(&self, cases: &[NewCase]) -> BTreeMap<SourceId, (&CaseFile, &ImportedEntry)> {
        let ids = BTreeSet::from_iter(cases.iter().map(|case| case.kept.entry.id));
        let all = self.files.iter().flat_map(|file| file.cases.iter().map(move |case| (case.entry.id, (file, case))));
        all.filter(|(id, _)| ids.contains(id)).collect()
    }

    /// Durably adds cases.
    pub(super) fn add(&mut self, cases: Vec<NewCase>, first_ms: u64) -> ApiResult<()> {
        for (draft, cases) in CaseFile::drafts(&self.dir, cases, first_ms) {
            self.files.push(draft.write(cases)?);
        }
        Ok(())
    }

    /// Durably deletes some cases, and returns their ids.
    pub(super) fn remove(&mut self, is_unwanted: impl Fn(&EvidenceEntry) -> bool) -> ApiResult<Vec<SourceId>> {
        let mut removed = Vec::new();
        for file in &mut self.files {
            let lines = Vec::from_iter(file.entries().filter(|it| is_unwanted(it)).filter_map(EvidenceEntry::line));
            if lines.is_empty() {
                continue;
            }
            if lines.len() == file.cases.len() {
                files::remove(&file.path)?;
            } else {
                files::blank_lines(&file.path, &lines)?;
            }
            removed.extend(file.cases.extract_if(.., |it| is_unwanted(&it.entry)).map(|it| it.entry.id));
        }
        self.files.retain(|file| !file.cases.is_empty());
        Ok(removed)
    }

    /// Deletes the cases beyond the limits, and returns their number.
    pub fn limit(&mut self) -> ApiResult<usize> {
        let bytes: u64 = self.entries().map(|it| it.bytes).sum();
        if self.entries().count() <= MAX_IMPORTED_CASES && bytes <= MAX_IMPORTED_BYTES {
            return Ok(0);
        }
        let mut cases = Vec::new();
        for file in &self.files {
            let is_production = file.agent.environment().is_none();
            cases.extend(file.entries().map(|it| CaseSize { is_production, order: it.order(), bytes: it.bytes }));
        }
        let surplus = surplus(cases, MAX_IMPORTED_CASES, MAX_IMPORTED_BYTES);
        Ok(self.remove(|it| surplus.contains(&it.order()))?.len())
    }

    /// Deletes the files without an intact case whose import's timestamp `is_unwanted`.
    pub fn remove_damaged(&self, is_unwanted: impl Fn(u64) -> bool) -> ApiResult<()> {
        for name in files::list(&self.dir)? {
            let path = self.dir.join(&name);
            let stamp_ms = name.split_once('-').and_then(|(stamp, _)| stamp.parse().ok());
            if stamp_ms.is_some_and(&is_unwanted) && self.files.iter().all(|file| *file.path != path) {
                files::remove(&path)?;
            }
        }
        Ok(())
    }

    /// The lines of the file at `path` for which `has_words` holds. Each has its case, unless it is the system prompt
    /// or damaged.
    pub fn lines_with(
        &self,
        path: &Path,
        has_words: impl Fn(&str) -> bool,
    ) -> ApiResult<Vec<(case_log::Line, Option<&EvidenceEntry>)>> {
        let entries = self.files.iter().filter(|file| *file.path == *path).flat_map(CaseFile::entries);
        let by_start = BTreeMap::from_iter(entries.filter_map(|entry| Some((entry.line()?.start, entry))));
        let content = files::read(path)?.unwrap_or_default();
        let found = files::lines_at(&content).filter(|(_, text)| has_words(&String::from_utf8_lossy(text)));
        Ok(found.map(|(line, _)| (line.clone(), by_start.get(&line.start).copied())).collect())
    }
}

//! Finds the errors that recur in transcripts. It needs no daemon and writes nothing. See `docs/guides/managing.md`.
//!
//! A first pass surveys each file, which settles its project and which sessions repeat others. A second pass reads the
//! runs of the files that are not mere copies. Both run in parallel, and keep only hashes and counts.

pub(crate) mod cost;
mod examples;
mod failures;
pub(crate) mod projects;
pub(crate) mod totals;

use std::{
    cmp::Reverse,
    collections::{HashMap, HashSet},
    ops::ControlFlow,
    path::{Path, PathBuf},
};

use folklore_api::{Skipped, TimeMs};
use folklore_config::private_files;
use folklore_formats::{FileError, Found, Item, ReadOptions};
use folklore_privacy::redacted;
use folklore_store::run::RunStatus;
use folklore_workspace::{Survey, fingerprint};
use rayon::prelude::*;

pub(crate) use self::{cost::Cost, projects::ScannedProject};
use self::{examples::Examples, failures::FileFailures};

/// Each thread may hold a session of 32 MiB.
const MAX_THREADS: usize = 4;
/// The files whose results are held until they are merged in order.
const BATCH_FILES: usize = 64;

/// Which transcripts count, and for which project.
#[derive(Default)]
pub struct ScanOptions {
    /// Only sessions that started in or below this folder.
    pub within: Option<PathBuf>,
    /// Counts all sessions for the project of this folder.
    pub as_project: Option<PathBuf>,
}

#[derive(Default)]
pub struct Scan {
    /// The transcripts that were read, or are copies of those.
    pub transcripts: u64,
    pub bytes: u64,
    /// The transcripts that were left out because the session entered a project that has opted out.
    pub opted_out: u64,
    /// Those with the most conversations first.
    pub projects: Vec<ScannedProject>,
    /// Unreadable files, and the first unreadable item of other files.
    pub skipped: Vec<Skipped>,
}

/// A surveyed file.
struct Transcript {
    file: Found,
    bytes: u64,
    survey: Survey,
}

/// The result of the second pass over one file.
#[derive(Default)]
struct Contents {
    failures: FileFailures,
    has_labels: bool,
    skipped: Option<Skipped>,
}

/// `progress` gets the bytes that have been dealt with since its last call. They add up to twice the files' size.
pub fn scan(files: Vec<Found>, options: &ScanOptions, progress: &(dyn Fn(u64) + Sync)) -> Scan {
    let threads = std::thread::available_parallelism().map_or(1, usize::from).min(MAX_THREADS);
    let run = || {
        let mut scan = Scan::default();
        let transcripts = scan.survey(files, options, progress);
        scan.read(&transcripts, options, progress);
        scan
    };
    match rayon::ThreadPoolBuilder::new().num_threads(threads).build() {
        Ok(pool) => pool.install(run),
        Err(_) => run(),
    }
}

pub fn size(file: &Found) -> u64 {
    file.path.metadata().map_or(0, |metadata| metadata.len())
}

fn written(file: &Found) -> TimeMs {
    let age = file.path.metadata().map(|metadata| private_files::age(&metadata)).unwrap_or_default();
    TimeMs(TimeMs::now().0.saturating_sub(age.as_millis() as u64))
}

fn skipped(file: &Found, item: Option<String>, reason: impl ToString) -> Skipped {
    Skipped { path: file.path.display().to_string(), item, reason: redacted(&reason.to_string()), edit: None }
}

impl Scan {
    /// Returns the transcripts that may be read, the largest first.
    fn survey(&mut self, files: Vec<Found>, options: &ScanOptions, progress: &(dyn Fn(u64) + Sync)) -> Vec<Transcript> {
        let survey = |file: Found| {
            let bytes = size(&file);
            let survey = file.problem.is_none().then(|| Survey::of(&file.path));
            progress(bytes);
            (file, bytes, survey)
        };
        let is_outside = |survey: &Survey| {
            let is_inside = |root| survey.folder.as_deref().is_some_and(|folder| is_below(folder, root));
            !options.within.as_deref().is_none_or(is_inside)
        };
        let mut transcripts = Vec::new();
        for (file, bytes, survey) in files.into_par_iter().with_max_len(1).map(survey).collect::<Vec<_>>() {
            match survey {
                None => {
                    if let Some(problem) = &file.problem
                        && !file.passes_over(problem)
                    {
                        self.skipped.push(skipped(&file, None, problem));
                    }
                }
                Some(Err(error)) => self.skipped.push(skipped(&file, None, error)),
                Some(Ok(survey)) if is_outside(&survey) => {}
                Some(Ok(survey)) if survey.opted_out => self.opted_out += 1,
                Some(Ok(survey)) => {
                    transcripts.push(Transcript { file, bytes, survey });
                    continue;
                }
            }
            progress(bytes);
        }
        transcripts.sort_by_key(|transcript| Reverse(transcript.bytes));
        transcripts
    }

    fn read(&mut self, transcripts: &[Transcript], options: &ScanOptions, progress: &(dyn Fn(u64) + Sync)) {
        let mut conversations = SessionGroups::default();
        let (originals, copies): (Vec<_>, Vec<_>) = transcripts.iter().partition(|it| conversations.add(&it.survey));
        self.transcripts = copies.len() as u64;
        self.bytes = copies.iter().map(|copy| copy.bytes).sum();
        progress(self.bytes);
        let mut projects = projects::Projects::of(originals.iter().map(|it| &it.survey), options.as_project.as_deref());
        let mut counted = HashSet::new();
        for batch in originals.chunks(BATCH_FILES) {
            let read = |transcript: &&Transcript| {
                let contents = read_file(transcript, &conversations);
                progress(transcript.bytes);
                contents
            };
            let results: Vec<Contents> = batch.par_iter().with_max_len(1).map(read).collect();
            for (transcript, contents) in batch.iter().zip(results) {
                self.skipped.extend(contents.skipped);
                if !contents.failures.runs.is_empty() {
                    self.transcripts += 1;
                    self.bytes += transcript.bytes;
                    let project = projects.get_mut(&transcript.survey);
                    let files = if contents.has_labels { &mut project.labelled_files } else { &mut project.files };
                    files.push(transcript.file.path.clone());
                    project.totals.add(contents.failures, written(&transcript.file), &mut counted);
                }
            }
        }
        self.projects = projects.finish();
        for session in transcripts.iter().flat_map(|transcript| transcript.survey.calls.keys()) {
            let conversation = conversations.of(fingerprint(session.as_str()));
            for project in &mut self.projects {
                project.totals.add_session(conversation, session);
            }
        }
    }
}

fn is_below(dir: &Path, root: &Path) -> bool {
    let real = |path: &Path| folklore_os::dirs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    real(dir).starts_with(real(root))
}

fn read_file(Transcript { file, survey, .. }: &Transcript, conversations: &SessionGroups) -> Contents {
    let mut contents = Contents::default();
    let folder = survey.folder.as_ref().filter(|folder| folder.is_dir());
    let read = folklore_formats::read_path(&file.path, &ReadOptions::default(), &mut |item| {
        match item {
            Item::Run(run) => {
                let session = folklore_formats::session_id(&run).filter(|id| !id.is_empty());
                let conversation = match session {
                    Some(session) => conversations.of(fingerprint(session)),
                    None => {
                        let steps: Vec<_> =
                            run.steps.iter().map(|it| (&it.think, &it.action, &it.observation)).collect();
                        fingerprint((&run.task_key, run.attempt, steps))
                    }
                };
                contents.has_labels |= run.outcome.status != RunStatus::Unknown;
                let cost = Cost::of(&run);
                let session = session.map_or_else(|| format!("{conversation:x}"), str::to_owned);
                let examples = Examples { task_key: &run.task_key, folder };
                contents.failures.add(conversation, session, run.steps, cost, &examples);
            }
            // The readers skip a session in which nothing was done, which is not worth reporting.
            Item::Skipped { item, reason } if !item.starts_with("session") => {
                contents.skipped.get_or_insert_with(|| skipped(file, Some(item), reason));
            }
            _ => {}
        }
        ControlFlow::Continue(())
    });
    // Clients keep indexes and settings beside their transcripts.
    let is_other_document = |error: &FileError| {
        matches!(error, FileError::UnknownFormat { .. }) && file.path.extension().is_some_and(|it| it == "json")
    };
    if let Err(error) = read
        && !file.passes_over(&error)
        && !(file.walked && (survey.only_metadata || is_other_document(&error)))
    {
        contents.skipped = Some(skipped(file, None, error));
    }
    contents
}

/// Joins the sessions that share a tool call, because one is a copy, a fork or the continuation of the other.
#[derive(Default)]
struct SessionGroups {
    /// The session that had each call first.
    owners: HashMap<u64, u64>,
    /// A union-find forest of sessions.
    parents: HashMap<u64, u64>,
}

impl SessionGroups {
    /// Returns false if earlier transcripts have all of its calls.
    fn add(&mut self, survey: &Survey) -> bool {
        let known = self.owners.len();
        for (session, calls) in &survey.calls {
            let session = fingerprint(session.as_str());
            for call in calls {
                let owner = *self.owners.entry(*call).or_insert(session);
                let own = self.of(session);
                let other = self.of(owner);
                if own != other {
                    self.parents.insert(own, other);
                }
            }
        }
        survey.calls.is_empty() || self.owners.len() > known
    }

    fn of(&self, mut session: u64) -> u64 {
        while let Some(parent) = self.parents.get(&session) {
            session = *parent;
        }
        session
    }
}

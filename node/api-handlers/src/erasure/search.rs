//! Reads all of a node's text once, because the indexes leave out runs, templates and withdrawn lessons.

use std::{collections::BTreeSet, path::PathBuf};

use folklore_api::ApiResult;
use folklore_banks::{Banks, LoadError, archive};
use folklore_event_handlers::Conversations;
use folklore_ingest::SourceId;
use folklore_precedents::{self as precedents, pooled};
use folklore_protocol::{Lesson, LessonId};
use folklore_store::{
    lesson_class::without_case_marker,
    run::digest_hex,
    storage::runs::log::{RunError, RunInfo},
};
use folklore_writer::case_log::DIR as CASES_DIR;

use super::{files, phrase::Phrase, queues::Message};
use crate::{Services, history::Selection, threads::FoundThread};

#[derive(Default)]
pub(super) struct Found {
    pub runs: Selection,
    /// Lessons and examples, whether current or not.
    pub lessons: BTreeSet<LessonId>,
    pub threads: Vec<FoundThread>,
    pub queued: Vec<Message>,
    /// The numbers of the grades that wait here under a given name.
    pub waiting_grades: BTreeSet<u64>,
    /// The hashes of the names that the selected runs have.
    pub run_names: BTreeSet<String>,
    /// Paths within the home.
    pub files: Vec<PathBuf>,
    /// What cannot be searched or erased, and why.
    pub left: Vec<String>,
    /// Whether other texts may have had the words before they were masked.
    pub may_be_incomplete: bool,
}

impl Found {
    /// The number of runs, conversations, cases, threads, examples and lessons.
    pub fn count(&self) -> usize {
        let runs = self.runs.cases.len() + self.runs.finished.len() + self.runs.conversations.len();
        runs + self.threads.len() + self.lessons.len()
    }

    pub fn queued_sessions(&self) -> BTreeSet<&str> {
        self.queued.iter().filter_map(|message| message.session.as_deref()).collect()
    }

    pub fn sessions(&self) -> BTreeSet<&str> {
        self.runs.conversations.values().map(|(_, origin, _)| origin.session.as_str()).collect()
    }

    pub fn sources(&self) -> BTreeSet<SourceId> {
        let finished = self.runs.finished.keys().copied().map(SourceId::Run);
        let conversations = self.runs.conversations.keys().map(|id| SourceId::conversation(id));
        finished.chain(conversations).chain(self.runs.cases.values().map(|(source, _)| *source)).collect()
    }
}

/// Searches all but the queues.
pub(super) fn find(services: &Services, conversations: &Conversations, phrase: &Phrase) -> ApiResult<Found> {
    let banks = &services.banks;
    let mut found = Found { lessons: lessons(banks, phrase)?, ..find_runs(services, conversations, phrase)? };
    for run in banks.store.runs_here().iter().filter(|run| run.ended.is_none() && !run.is_state()) {
        if is_in_open_run(services, run, phrase)? {
            let place = if run.copy_of.is_some() { "at another node" } else { "here" };
            found
                .left
                .push(format!("run {} has the words and is under way {place}: end it, and repeat this", run.name));
        }
    }
    let threads = services.threads.with_text(|text| phrase.is_in(text))?;
    found.threads = threads.threads;
    found.left.extend(threads.left);
    Ok(found)
}

/// Searches the finished runs, the conversations, the cases and the home's other files.
pub(super) fn find_runs(services: &Services, conversations: &Conversations, phrase: &Phrase) -> ApiResult<Found> {
    let banks = &services.banks;
    // Only the files of open runs are searched, so no other run may keep one.
    services.live_runs.sweep()?;
    // Listing moves queued events into the run log.
    conversations.listing.states()?;
    let mut found = Found { files: files::holding(banks.home.dir(), phrase)?, ..Found::default() };
    for path in &found.files {
        if let Some(id) = files::conversation_with(banks.home.dir(), path, phrase)? {
            services.history.select_conversation(conversations, id, &mut found.runs)?;
        }
    }
    add_finished_runs(services, phrase, &mut found)?;
    add_imported_cases(services, phrase, &mut found)?;
    for path in Vec::from_iter(found.files.extract_if(.., |path| path.starts_with(precedents::log::DIR))) {
        let file = banks.home.dir().join(&path);
        let cases = services.ingest.library().precedents.with_words(&file, |line| phrase.is_in_line(line))?;
        if cases.is_empty() {
            found.files.push(path);
        }
        services.history.select_cases(&cases, &mut found.runs)?;
    }
    Ok(found)
}

fn lessons(banks: &Banks, phrase: &Phrase) -> ApiResult<BTreeSet<LessonId>> {
    let mut found = BTreeSet::new();
    let mut check = |lesson: &Lesson| {
        if let Some(texts) = pooled::texts(lesson) {
            if texts.iter().any(|text| phrase.is_in(text)) {
                found.insert(lesson.id());
            }
            return;
        }
        let texts =
            [&lesson.title, &lesson.applies_when, &lesson.not_when, &lesson.content, &lesson.task, &lesson.domain];
        let tags = without_case_marker(&lesson.tags);
        if texts.into_iter().chain(tags).any(|text| phrase.is_in(text)) || phrase.masks.is_in_example(lesson) {
            found.insert(lesson.id());
        }
    };
    banks.store.for_each_lesson(&mut check)?;
    for id in banks.all().iter().flat_map(|bank| banks.catalogue.cached_ids(&bank.id)) {
        banks.catalogue.lesson(&id)?.iter().for_each(&mut check);
    }
    Ok(found)
}

fn add_finished_runs(services: &Services, phrase: &Phrase, found: &mut Found) -> ApiResult<()> {
    let store = &services.banks.store;
    let named = store.runs_here().into_iter().filter(|run| phrase.is_in(&run.name));
    let named: BTreeSet<_> = named.filter_map(|run| Some(run.ended?.digest)).collect();
    for key in store.run_digests() {
        let (run, task) = match archive::load(store, &key) {
            Ok(loaded) => loaded,
            Err(LoadError::Missing(_)) => continue,
            Err(error) => {
                found.left.push(format!("a run was not searched: {error}; run 'folklore doctor --verify'"));
                continue;
            }
        };
        let expected = services.ingest.examples().of_run(&key).expected;
        if !named.contains(&key) && !phrase.is_in_fields(&(&run, expected)) {
            continue;
        }
        if let Ok(bank) = services.banks.of_task(&task) {
            found.runs.finished.insert(key, (bank.id, run));
        } else {
            found.left.push(format!("run {} has the words, in a bank that this node has left", digest_hex(&key)));
        }
    }
    Ok(())
}

/// A file of imported cases is listed itself only if its words are in no case.
fn add_imported_cases(services: &Services, phrase: &Phrase, found: &mut Found) -> ApiResult<()> {
    for path in Vec::from_iter(found.files.extract_if(.., |path| path.starts_with(CASES_DIR))) {
        let file = services.banks.home.dir().join(&path);
        let mut cases = services.lesson_writer.imported_cases_with(&file, |line| phrase.is_in_line(line))?;
        if cases.is_empty() {
            found.files.push(path);
        }
        cases.retain(|(id, _)| !matches!(id, SourceId::Run(key) if found.runs.finished.contains_key(key)));
        found.runs.cases.extend(cases.into_iter().map(|(id, task)| (id.into(), (id, task))));
    }
    Ok(())
}

pub(super) fn is_in_open_run(services: &Services, run: &RunInfo, phrase: &Phrase) -> ApiResult<bool> {
    let is_in_file = services.live_runs.text_of_recorded(run)?.lines().any(|line| phrase.is_in_line(line));
    if phrase.is_in(&run.name) || phrase.is_in(&run.task) || is_in_file {
        return Ok(true);
    }
    match services.banks.store.checkpoint_of(&run.id) {
        Ok(checkpoint) => {
            let marks = checkpoint.uncertain.iter().map(|mark| &mark.what);
            Ok(checkpoint.steps.iter().map(|it| &it.step).chain(marks).any(|step| phrase.is_in_fields(step)))
        }
        // The run ended or advanced during the search.
        Err(RunError::Unknown(_) | RunError::Moved(_)) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

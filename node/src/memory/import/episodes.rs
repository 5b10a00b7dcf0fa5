//! Finds the episodes of an import's unlabelled runs, and queues one job for each distinct error.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use folklore_fixes::tags::PROJECT_PREFIX;
use folklore_protocol::BankId;
use folklore_store::{
    bank::Store,
    run::{MAX_STEP_TEXT_BYTES, Run, RunStatus, digest_hex},
};

use crate::{
    api::{self, Answer},
    episodes::{Episode, Watch},
    induction::{Ask, Plan, author::Excerpt, compared::Compared, trace},
    ingest::upload,
    install::Survey,
    memory::jobs::{Jobs, episodes::imported_conversation},
    project::Project,
    sanitize::Redactions,
};

/// The setting that lists the runs whose episodes are recorded, so that importing them again costs nothing.
const RECORDED: &str = "induction-recorded";
/// Bounds the memory of an import with very many distinct errors.
const MAX_ERRORS: usize = 16_384;

fn recorded_key(bank: &BankId, digest: &str) -> [u8; 8] {
    blake3::hash(format!("{bank} {digest}").as_bytes()).as_bytes().first_chunk().copied().unwrap_or_default()
}

/// Lets a later import record the episodes of these runs again. `digests` are in hex.
pub(super) fn forget_recorded<'a>(
    store: &Store,
    banks: &[BankId],
    digests: impl Iterator<Item = &'a String>,
) -> Answer<()> {
    let keys: BTreeSet<_> = digests.flat_map(|digest| banks.iter().map(|bank| recorded_key(bank, digest))).collect();
    let Some(recorded) = store.setting(RECORDED) else { return Ok(()) };
    let kept = recorded.as_chunks().0.iter().filter(|key| !keys.contains(*key));
    Ok(store.set_setting(RECORDED, &kept.flatten().copied().collect::<Vec<u8>>())?)
}

pub(super) struct ImportedEpisodes<'a> {
    jobs: &'a Jobs,
    bank: BankId,
    plan: Plan,
    dry_run: bool,
    /// The project of the current file, if it names one.
    project: Option<String>,
    /// Whether that project has turned Folklore off.
    opted_out: bool,
    /// The sanitized runs of the current batch.
    batch: Vec<Run>,
    /// The tokens of each error's prompt, by project and error.
    errors: BTreeMap<(String, String), u64>,
    first_prompt: Option<api::PromptView>,
}

impl<'a> ImportedEpisodes<'a> {
    pub fn new(jobs: &'a Jobs, bank: BankId, plan: Plan, dry_run: bool) -> Self {
        Self {
            jobs,
            bank,
            plan,
            dry_run,
            project: None,
            opted_out: false,
            batch: Vec::new(),
            errors: BTreeMap::new(),
            first_prompt: None,
        }
    }

    /// Finds the project of a client's transcript, so that its lessons are briefed there and nowhere else.
    pub fn begin_file(&mut self, path: &Path) {
        (self.project, self.opted_out) = (None, false);
        let is_below = |name: &str| path.ancestors().any(|dir| dir.ends_with(name));
        let is_gemini = is_below("chats");
        // The folders that an upload names are on another machine.
        if is_below(upload::DIR) || !is_gemini && path.extension().is_none_or(|extension| extension != "jsonl") {
            return;
        }
        let survey = Survey::of(path).unwrap_or_default();
        self.project = survey.folder.filter(|_| !survey.opted_out).map(|folder| Project::of(&folder).tag());
        self.opted_out = survey.opted_out;
    }

    /// Labelled runs are left to the prompts about whole runs.
    pub fn add(&mut self, run: &Run) {
        if run.outcome.status != RunStatus::Unknown || self.opted_out || trace::is_trace(run) {
            return;
        }
        let mut run = run.clone();
        run.tags.extend(self.project.clone());
        Redactions::default().sanitize_run(&mut run, MAX_STEP_TEXT_BYTES);
        let mut watch = Watch::default();
        for found in run.steps.iter().flat_map(|step| watch.push(step).episodes) {
            self.note(&run, &found);
        }
        if !self.dry_run {
            self.batch.push(run);
        }
    }

    fn note(&mut self, run: &Run, found: &folklore_fixes::Episode) {
        let project = run.tags.iter().find(|tag| tag.starts_with(PROJECT_PREFIX)).cloned().unwrap_or_default();
        let key = (project, found.cause.id().to_owned());
        if self.errors.len() >= MAX_ERRORS || self.errors.contains_key(&key) {
            return;
        }
        let Some(prompt) = Excerpt::estimate(&run.steps, found).prompt(u64::MAX) else { return };
        self.errors.insert(key, prompt.tokens());
        self.first_prompt.get_or_insert_with(|| {
            let prompt = prompt.outgoing();
            api::PromptView {
                ask: Ask::Lessons,
                runs: Vec::new(),
                estimated_tokens: prompt.tokens(),
                system: prompt.system,
                user: prompt.user,
                service: Some(self.plan.target.describe()),
            }
        });
    }

    /// Records the episodes of a committed batch. By then the bank has the lessons that the rules found in it.
    pub fn flush(&mut self) -> Answer<()> {
        if self.batch.is_empty() {
            return Ok(());
        }
        let (store, episodes) = (&self.jobs.banks.store, &self.jobs.episodes);
        let mut recorded = Compared::from_bytes(store.setting(RECORDED).as_deref());
        for run in self.batch.drain(..) {
            let digest = digest_hex(&run.digest());
            if recorded.insert(recorded_key(&self.bank, &digest)) {
                episodes.record_run(self.bank, &imported_conversation(&run, &digest), &run)?;
            }
        }
        episodes.save()?;
        Ok(store.set_setting(RECORDED, &recorded.to_bytes())?)
    }

    /// Queues the jobs and adds them to `response`. A dry run reports an upper bound.
    pub fn finish(self, response: &mut api::ImportResponse) -> Answer<()> {
        if let Some(estimate) = &mut response.dry_run {
            response.queued += self.errors.len() as u64;
            estimate.estimated_tokens += self.errors.values().sum::<u64>();
            estimate.prompt = estimate.prompt.take().or(self.first_prompt);
        } else if !self.errors.is_empty() {
            let was_met = |episode: &Episode| {
                let key = episode.error.as_ref().map(|error| (episode.project().to_owned(), error.id.clone()));
                episode.bank == self.bank && key.is_some_and(|key| self.errors.contains_key(&key))
            };
            response.queued += self.jobs.queue_episodes(&self.plan, u64::MAX, was_met)?;
        }
        Ok(())
    }
}

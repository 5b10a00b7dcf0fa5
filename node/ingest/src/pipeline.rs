//! Stages lessons, runs and jobs for one bank, and commits them atomically, or with one commit for each shard.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
    mem::take,
};

use folklore_api::{self as api, Ask};
use folklore_banks::{
    Shards,
    archive::{self, MAX_GROUP},
};
use folklore_fixes::tags::{Tags, UNCONFIRMED};
use folklore_model_jobs::{InductionPlan, JobPlan, Work, trace};
use folklore_privacy::{Caller, Redactions, Strictness, Supplied, readers};
use folklore_protocol::{BankId, Claim, Evidence, Lesson, LessonId, Outcome, RunDigest, canonical::shorten};
use folklore_recall::Update;
use folklore_scope::{
    environment::{self, environment_of},
    personal,
};
use folklore_store::{
    catalogue::Analysis,
    learn::{self, Draft, Induced},
    lesson_class::Classified,
    run::{Run, digest_hex},
    sameness::{Advice, FixKey, text_hash},
    storage::{
        bank::{Batch, ClaimOutcome},
        jobs::{JobId, QueueError, Queued, Settings},
        runs::{RunRow, RunStored, log::EndOfRun},
    },
};
use folklore_workspace::notes;

use super::{
    commit::Ingest,
    damage::redact_whole,
    dedup::{Deduplicator, Repeat},
    dry_run::DryRun,
    error::{IngestError, Result},
    extract::{ExtractorBackend, is_label_free, is_unconfirmed},
    import_history::ImportLog,
    left_out::OmissionReason,
    personal::PersonalRules,
    prepare::PreparedLesson,
    transcripts, unattended,
};
use crate::SourceId;

/// Runs of one task that the rules contrast.
const MAX_CONTRASTED: usize = 64;
/// Bytes of a merged lesson's content that a report quotes.
const EXCERPT_BYTES: usize = 400;
const AWAITS_CONFIRMATION: &str = "a fix in it is uncertain, and is learned only if it works on other tasks too";
const NO_PERSONAL_BANK: &str = "a standing instruction in its prompts may be personal, and was left out: if it is the \
                                project's, store it with 'folklore teach'";

/// What a pipeline did since its report was last taken.
#[derive(Debug, Default)]
pub struct PipelineReport {
    /// Lessons that this node taught for the first time.
    pub lessons: Vec<Lesson>,
    /// Known lessons seen in another run.
    pub(crate) strengthened: Vec<LessonId>,
    /// Texts dropped as duplicates.
    pub replaced: Vec<api::Replaced>,
    pub no_lesson: Vec<api::NoLesson>,
    pub jobs: Vec<JobId>,
    /// Runs stored or relabelled.
    pub runs: u64,
    /// Runs and imported lessons that the bank already had.
    pub duplicates: u64,
    /// The lessons that stand for the imported notes, new or not.
    pub notes: Vec<LessonId>,
}

impl PipelineReport {
    pub fn lesson_ids(&self) -> Vec<String> {
        self.lessons.iter().map(|lesson| lesson.id().to_string()).collect()
    }

    /// Adds what a further pipeline has done about the same run.
    pub fn extend(&mut self, other: Self) {
        self.lessons.extend(other.lessons);
        self.replaced.extend(other.replaced);
        self.no_lesson.extend(other.no_lesson);
        self.jobs.extend(other.jobs);
    }

    fn add_written(&mut self, lessons: Vec<(Lesson, Evidence)>, outcomes: Vec<ClaimOutcome>) {
        for ((lesson, _), outcome) in lessons.into_iter().zip(outcomes) {
            if matches!(outcome, ClaimOutcome::Written(_)) {
                self.lessons.push(lesson);
            }
        }
    }

    pub(crate) fn explain(&mut self, run: impl Into<String>, reason: impl ToString) {
        self.no_lesson.push(api::NoLesson { run: run.into(), reason: reason.to_string() });
    }
}

const WRONG_TRACE: &str = "the reasoning trace is labelled as wrong";
const UNJUDGED: &str = "it has no outcome label and judging is off, so the model reads it without an \
    outcome, unless it is trivial: see --outcomes";

/// A series of atomic writes to one bank. Runs passed to it must already be sanitized.
pub struct Pipeline<'a> {
    ingest: &'a Ingest,
    bank: BankId,
    dedup: Deduplicator<'a>,
    lessons: Vec<(Lesson, Evidence)>,
    /// Present once a run has had a rule in its prompts.
    rules: Option<PersonalRules<'a>>,
    /// The index entries of imported lessons, which were prepared ahead of the commit.
    analyses: Vec<Analysis>,
    /// Ids of `lessons`; in a dry run, of all lessons so far.
    staged: BTreeSet<LessonId>,
    /// Whether to sign a new claim for a lesson that this node already teaches, making it the latest version.
    reteach: bool,
    rows: Vec<RunRow>,
    jobs: Vec<Work>,
    reserved: Option<Queued>,
    /// Locked from deduplication to commit, so concurrent runs cannot each create the same recovery lesson.
    sightings: Option<Update<'a>>,
    pub(crate) dry: Option<DryRun>,
    /// Present in an import.
    pub(crate) log: Option<&'a ImportLog<'a>>,
    pub(crate) report: PipelineReport,
}

impl<'a> Pipeline<'a> {
    pub(crate) fn new(ingest: &'a Ingest, bank: BankId) -> Self {
        Self {
            ingest,
            bank,
            dedup: Deduplicator::new(ingest, bank),
            lessons: Vec::new(),
            rules: None,
            analyses: Vec::new(),
            staged: BTreeSet::new(),
            reteach: false,
            rows: Vec::new(),
            jobs: Vec::new(),
            reserved: None,
            sightings: None,
            dry: None,
            log: None,
            report: PipelineReport::default(),
        }
    }

    /// Stages runs with the lessons or jobs that each yields by itself. `rows`, `runs` and `plans` are parallel.
    pub(crate) fn add_runs(&mut self, rows: Vec<RunRow>, runs: &[Run], plans: &[JobPlan], backend: &ExtractorBackend) {
        if self.dry.is_none() {
            for (row, run) in rows.iter().zip(runs) {
                self.ingest.results().link_transcript(row.digest, run);
            }
        }
        if *backend == ExtractorBackend::Extractive {
            if !runs.is_empty() && runs.iter().all(trace::is_trace) {
                let reason = "only a model can split a reasoning trace: import it again with --induce";
                runs.iter().for_each(|run| self.report.explain(describe(run), reason));
            } else {
                self.extract(runs);
            }
        }
        for ((row, run), plan) in rows.iter().zip(runs).zip(plans) {
            let reason = match backend {
                ExtractorBackend::Extractive => break,
                ExtractorBackend::None => "no backend was chosen: 'folklore induce RUN' extracts lessons later",
                ExtractorBackend::Agent => {
                    self.extract_label_free(run, None);
                    "it waits for the agent's own model: 'folklore induce RUN --backend agent'"
                }
                ExtractorBackend::Model(_) => {
                    self.extract_label_free(run, None);
                    plan.works(self.bank, row.digest).for_each(|work| self.add_job(work, &[run]));
                    if plan.replaces_routine() || !plan.inductions.is_empty() {
                        continue;
                    }
                    if trace::is_trace(run) { WRONG_TRACE } else { UNJUDGED }
                }
            };
            self.report.explain(describe(run), reason);
        }
        self.rows.extend(rows);
    }

    /// Stages a run without extracting from it.
    pub fn add_row(&mut self, row: RunRow) {
        self.rows.push(row);
    }

    /// Stages everything that the rules extract from each run by itself.
    pub fn extract(&mut self, runs: &[Run]) {
        // One draft may stand for several runs, which must then be of one environment.
        for same in runs.chunk_by(|one, other| environment::is_same(&one.tags, &other.tags)) {
            self.extract_in_environment(same);
        }
    }

    fn extract_in_environment(&mut self, runs: &[Run]) {
        let (mut drafts, no_lesson) = learn::with_sources(runs, &|id| self.ingest.injected_lesson(id));
        // An uncertain fix needs no confirmation if another of these runs establishes it.
        drafts.sort_by_key(|(draft, _)| is_unconfirmed(&draft.fields));
        let mut lessons = Vec::new();
        for (draft, sources) in drafts {
            if is_label_free(&draft.fields) {
                self.add_label_free(draft, &sources, None);
            } else {
                lessons.push((draft, sources));
            }
        }
        runs.iter().for_each(|run| self.extract_unmarked(run, None));
        self.add_induced(Induced { lessons: Vec::new(), no_lesson }, runs);
        // A draft that several runs yield quotes only the first.
        for (draft, sources) in lessons {
            self.add_drafts(vec![draft], sources.first().copied());
        }
    }

    /// Stages only a run's recoveries and corrections. `session` identifies a run that is still growing.
    pub fn extract_label_free(&mut self, run: &Run, session: Option<&str>) {
        let drafts = learn::from_run(run, &|id| self.ingest.injected_lesson(id)).lessons;
        for draft in drafts.into_iter().filter(|draft| is_label_free(&draft.fields)) {
            self.add_label_free(draft, &[run], session);
        }
        self.extract_unmarked(run, session);
    }

    /// Stages a fleet agent's fixes for the calls that were refused without a sign of failure.
    fn extract_unmarked(&mut self, run: &Run, session: Option<&str>) {
        if !self.has_fleet_agent(&[run]) {
            return;
        }
        let drafts = unattended::unmarked_fixes(run, &|id| self.ingest.injected_lesson(id));
        for draft in drafts.into_iter().filter(|draft| is_label_free(&draft.fields)) {
            self.add_label_free(draft, &[run], session);
        }
    }

    fn has_fleet_agent(&self, runs: &[&Run]) -> bool {
        runs.iter().any(|run| self.ingest.redaction().policy(&self.bank, run).is_fleet_agent)
    }

    /// Stages only the lessons that rest on a run's outcome.
    pub(crate) fn extract_labelled(&mut self, run: &Run) {
        let mut drafts = learn::from_run(run, &|id| self.ingest.injected_lesson(id)).lessons;
        drafts.retain(|draft| !is_label_free(&draft.fields));
        self.add_drafts(drafts, [run]);
    }

    /// Stages a recovery or correction unless the bank has it or it awaits confirmation, and counts its runs.
    fn add_label_free(&mut self, mut draft: Draft, runs: &[&Run], session: Option<&str>) {
        let is_rule = draft.fields.class().is_instruction();
        if self.dedup.is_explained(&draft.fields, runs) || (is_rule && self.has_fleet_agent(runs)) {
            return;
        }
        if is_rule {
            if !self.ingest.keeps_personal() {
                runs.iter().for_each(|run| self.report.explain(describe(run), NO_PERSONAL_BANK));
                return;
            }
            let rules = self.rules.get_or_insert_with(|| PersonalRules::new(self.ingest));
            personal::mark(&mut draft.fields.tags, &self.bank, &rules.bank);
        }
        if let Some(run) = runs.first() {
            draft.fields.tags.extend(readers::inherited_tags(&run.tags).cloned());
            draft.fields.tags.sort();
            draft.fields.tags.dedup();
        }
        // A fleet's agent cannot be asked for a lesson, so its uncertain fix is offered at once, with a caveat.
        let is_observation = is_unconfirmed(&draft.fields) && self.has_fleet_agent(runs);
        let needs_confirmation = is_unconfirmed(&draft.fields) && !is_observation;
        draft.fields.tags.retain(|tag| tag != UNCONFIRMED);
        let supplied = match runs.first() {
            // A rule stays with the user who stated it.
            Some(run) if is_rule => Supplied::of_work(Caller::Team, &run.task, &run.steps),
            first => self.ingest.redaction().supplied(&self.bank, first.copied()),
        };
        let Some((lesson, evidence)) = self.validate(draft, &supplied, runs, session) else { return };
        let allows_placeholders = self.ingest.library.strictness(&self.bank) != Strictness::Identifiers;
        let worded =
            if is_observation { unattended::as_observation(&lesson, allows_placeholders) } else { Some(lesson) };
        let Some(lesson) = worded else { return };
        let mut uncommitted = || self.dry.as_mut().map(|dry| take(&mut dry.sightings)).unwrap_or_default();
        let sightings = self.sightings.get_or_insert_with(|| self.ingest.library.sightings.update(uncommitted()));
        let identity = |run: &Run| session.map_or_else(|| transcripts::sighting_id(run), Vec::from);
        let mut confirms = |run: &&Run| {
            let task = if run.task.is_empty() { identity(run) } else { run.task.clone().into_bytes() };
            let Some(FixKey { error, fix, .. }) = FixKey::of(&lesson) else { return false };
            sightings.confirm(&self.bank, [error, &environment::join(fix, environment_of(&lesson.tags))], &task)
        };
        let dedup = match &mut self.rules {
            Some(rules) if is_rule => &mut rules.dedup,
            _ => &mut self.dedup,
        };
        let (existing, sign) = match dedup.same_finding(&lesson) {
            Repeat::New if needs_confirmation && !runs.iter().any(&mut confirms) => {
                for run in runs {
                    self.report.explain(describe(run), AWAITS_CONFIRMATION);
                }
                return;
            }
            Repeat::New => {
                dedup.add_pending(lesson.clone());
                (None, true)
            }
            Repeat::Of(existing) => (Some(existing), true),
            Repeat::OfPeer(existing) => (Some(existing), false),
            Repeat::Withdrawn => return,
        };
        for run in runs {
            let project = run.tags.projects().next().map_or("", String::as_str);
            let count = sightings.record(project, existing.as_ref().unwrap_or(&lesson).id(), &identity(run));
            if count.is_some()
                && let Some(existing) = &existing
            {
                self.report.strengthened.push(existing.id());
            }
        }
        let is_new = existing.is_none();
        let lesson = self.merge(lesson, existing);
        match &mut self.rules {
            Some(rules) if is_rule && is_new => rules.staged.push((lesson, evidence)),
            _ if sign && !is_rule => self.stage_once(lesson, evidence),
            _ => {}
        }
    }

    /// Stages the rule-based contrasts between runs of one task.
    pub fn contrast(&mut self, runs: &[Run]) {
        let induced = learn::contrast(&runs.iter().collect::<Vec<_>>(), &|id| self.ingest.injected_lesson(id));
        self.add_induced(induced, runs);
    }

    /// Like [`Self::contrast`], for the stored runs of a task.
    pub(crate) fn contrast_task(&mut self, task: &str) -> Result<()> {
        let runs = self.load_runs(&self.contrast_group(task, MAX_CONTRASTED))?;
        if !runs.is_empty() {
            self.contrast(&runs);
        }
        Ok(())
    }

    /// The job that has a model contrast a task's runs, if the task has both outcomes.
    pub(crate) fn contrast_job(&self, task: &str, plan: &InductionPlan) -> Option<Work> {
        let group = self.contrast_group(task, MAX_GROUP);
        (!group.is_empty()).then(|| plan.work(self.bank, Ask::Contrast, group))
    }

    /// Whether a model has done this job before, with the outcomes that the runs have now.
    pub(crate) fn was_done(&self, work: &Work) -> bool {
        let outcomes: Vec<_> = work.runs.iter().map(|run| self.outcome(run).unwrap_or(Outcome::Unknown)).collect();
        self.ingest.induction.was_compared(work, &outcomes)
    }

    fn contrast_group(&self, task: &str, limit: usize) -> Vec<RunDigest> {
        let staged = self.rows.iter().filter(|row| row.task_key == task).map(|row| (row.digest, row.outcome));
        let pending = self.dry.iter().flat_map(|dry| dry.outcomes_of_task(task)).chain(staged);
        let mut group = archive::contrast_group(&self.ingest.store, task, limit, pending, None);
        // Between environments, a different outcome says nothing about the work.
        group.retain(|run| !self.is_outside_production(run));
        let has = |outcome| group.iter().any(|run| self.outcome(run) == Some(outcome));
        if has(Outcome::Success) && has(Outcome::Failure) { group } else { Vec::new() }
    }

    /// False also for a run that cannot be read, which [`Self::load_runs`] reports.
    fn is_outside_production(&self, digest: &RunDigest) -> bool {
        let is_outside = |row: &RunRow| archive::decode(row).is_ok_and(|run| environment_of(&run.tags).is_some());
        match self.pending_row(digest) {
            Some(row) => is_outside(row),
            None => self.ingest.store.run(digest).is_ok_and(|row| row.as_ref().is_some_and(is_outside)),
        }
    }

    fn pending_row(&self, run: &RunDigest) -> Option<&RunRow> {
        self.rows.iter().find(|row| row.digest == *run).or_else(|| self.dry.as_ref()?.runs.get(run))
    }

    /// The outcome of a staged or stored run.
    pub(crate) fn outcome(&self, run: &RunDigest) -> Option<Outcome> {
        self.pending_row(run).map(|row| row.outcome).or_else(|| self.ingest.store.run_outcome(run))
    }

    /// Loads runs, reporting corrupt ones. Empty if a dry run had no room to buffer one of them.
    pub(crate) fn load_runs(&mut self, digests: &[RunDigest]) -> Result<Vec<Run>> {
        let mut runs = Vec::new();
        for digest in digests {
            let stored = self.ingest.store.run(digest)?;
            let buffered = self.dry.as_ref().and_then(|dry| dry.runs.get(digest));
            let Some(row) = buffered.or(stored.as_ref()) else { continue };
            match archive::decode(row) {
                Ok(run) => runs.push(run),
                Err(_) if row.bytes.is_empty() => {
                    if let Some(dry) = &mut self.dry {
                        dry.estimate.uncompared += 1;
                    }
                    return Ok(Vec::new());
                }
                Err(error) => self.report.explain(digest_hex(digest), error),
            }
        }
        Ok(runs)
    }

    fn add_induced(&mut self, induced: Induced, runs: &[Run]) {
        for learn::NoLesson { run: source, reason } in induced.no_lesson {
            let run = runs.iter().rfind(|run| run.source == source);
            self.report.explain(run.map_or(source, describe), reason);
        }
        self.add_drafts(induced.lessons, runs);
    }

    /// Stages outcome-based lessons that rules or a model made of `runs`, merging near-duplicates.
    pub fn add_drafts<'r>(&mut self, drafts: Vec<Draft>, runs: impl IntoIterator<Item = &'r Run>) {
        let Self { ingest, bank, .. } = *self;
        let runs = Vec::from_iter(runs);
        let supplied = LazyCell::new(|| {
            ingest.redaction().supplied(&bank, runs.iter().copied()).induced_from(runs.iter().copied())
        });
        for mut draft in drafts {
            if draft.evidence.induced_by == learn::INDUCED_BY && self.has_fleet_agent(&runs) {
                unattended::drop_quotations(&mut draft.fields);
            }
            if let Some((lesson, evidence)) = self.validate(draft, &supplied, &runs, None)
                && !self.dedup.is_claimed(&lesson.id())
            {
                // The rules word lessons from templates. In a model's text, any word may change the meaning.
                let is_by_rules = evidence.induced_by == learn::INDUCED_BY;
                let similar = self.dedup.near_copy(&lesson);
                let similar = similar.filter(|known| is_by_rules || Advice::of(known) == Advice::of(&lesson));
                let lesson = self.merge(lesson, similar);
                self.stage_once(lesson, evidence);
            }
        }
    }

    /// Stages a lesson from another system, unless this node has already taught or withdrawn it.
    pub(crate) fn add_imported(&mut self, prepared: PreparedLesson) {
        let PreparedLesson { lesson, evidence, text_hash, analysis } = prepared;
        let is_note = notes::is_note(&lesson.tags);
        if self.staged.contains(&lesson.id()) || self.dedup.is_claimed(&lesson.id()) {
            if is_note {
                self.report.notes.push(lesson.id());
            }
            self.report.duplicates += 1;
            return;
        }
        let equal = if evidence.induced_by == folklore_formats::EXPORTED {
            None
        } else {
            self.dedup.same_text(&lesson, text_hash)
        };
        self.analyses.extend(analysis);
        let lesson = self.merge(lesson, equal);
        if is_note {
            self.report.notes.push(lesson.id());
        }
        self.stage_once(lesson, evidence);
    }

    /// Stages an explicitly taught lesson, even a withdrawn or forgotten one. Returns the id that is claimed.
    pub(crate) fn add_taught(&mut self, lesson: Lesson, evidence: Evidence) -> LessonId {
        let equal = self.dedup.same_text(&lesson, text_hash(&lesson));
        let lesson = self.merge(lesson, equal);
        let id = lesson.id();
        self.reteach = self.ingest.catalogue.has_later_version(&self.bank, &lesson);
        self.lessons.push((lesson, evidence));
        id
    }

    /// Stages a model job. Only a dry run needs the job's `runs`, to estimate its cost.
    pub fn add_job(&mut self, work: Work, runs: &[&Run]) {
        if !runs.is_empty()
            && let Some(dry) = &mut self.dry
        {
            dry.estimate(&work, runs);
        }
        let is_outside_production = work.runs.first().is_some_and(|run| self.is_outside_production(run));
        self.jobs.push(Work { is_outside_production, ..work });
    }

    /// Withholds supplied values. Redacts again, because extraction can join two harmless fragments into a secret.
    fn validate(
        &mut self,
        mut draft: Draft,
        supplied: &Supplied,
        runs: &[&Run],
        session: Option<&str>,
    ) -> Option<(Lesson, Evidence)> {
        if let Some(environment) = runs.iter().find_map(|run| environment_of(&run.tags)) {
            environment::enter(&mut draft.fields.tags, environment);
            environment::mark_if_outside_production(&mut draft.fields.tags);
        }
        if !personal::is_personal(&draft.fields) {
            draft.fields = self.ingest.redaction().for_readers(&self.bank, draft.fields, &draft.evidence);
        }
        let supplied = self.ingest.redaction().unknown_to_readers(&self.bank, &draft.fields, supplied.clone());
        let text = draft.fields.content.clone();
        let mut redactions = Redactions::default();
        self.ingest.redaction().remove_personal_details(&self.bank, &mut draft.fields, &mut redactions);
        match redact_whole(draft, &supplied, &mut redactions) {
            Ok(valid) => return Some(valid),
            Err(IngestError::PrivateWords(_)) => self.leave_out(runs.first()?, session, &text),
            Err(error) => self.report.explain("", error),
        }
        None
    }

    /// Reports and counts a lesson of the rules that needs a private word. They cannot reword it.
    fn leave_out(&mut self, run: &Run, session: Option<&str>, text: &str) {
        let reason = OmissionReason::PrivateWord;
        self.report.explain(describe(run), format!("a lesson was left out, because {}", reason.explanation()));
        let stored = || SourceId::Run(archive::run_in_bank(&self.bank, &run.digest()));
        let source = session.map_or_else(stored, SourceId::conversation);
        if self.dry.is_none()
            && let Err(error) = self.ingest.left_out().record(&self.bank, source, reason, text)
        {
            tracing::warn!(%error, "cannot count a lesson that was left out");
        }
    }

    /// Returns the lesson to keep, and reports the dropped text if there is one.
    fn merge(&mut self, lesson: Lesson, existing: Option<Lesson>) -> Lesson {
        let Some(existing) = existing.filter(|existing| existing.id() != lesson.id()) else { return lesson };
        self.report.replaced.push(api::Replaced {
            title: lesson.title.clone(),
            content: shorten(&lesson.content, EXCERPT_BYTES),
            by: existing.id().to_string(),
            by_title: existing.title.clone(),
        });
        existing
    }

    fn stage_once(&mut self, lesson: Lesson, evidence: Evidence) {
        if !self.dedup.is_claimed(&lesson.id()) && self.staged.insert(lesson.id()) {
            self.lessons.push((lesson, evidence));
        }
    }

    /// The number of staged lessons and jobs.
    pub(crate) fn staged_items(&self) -> usize {
        self.lessons.len() + self.jobs.len()
    }

    /// Reserves queue slots for the staged jobs, once per commit. On error the jobs are dropped and the rest stays.
    pub(crate) fn reserve_jobs(&mut self) -> Result<(), QueueError> {
        let induction = &self.ingest.induction;
        self.reserve_with(|jobs, now_ms| induction.jobs.queue(jobs, now_ms))
    }

    /// Like [`Self::reserve_jobs`], for a run that must be stored now. Old routine jobs make room, and an error is only
    /// reported, under the name `run`.
    pub(crate) fn reserve_run_jobs(&mut self, run: &str) {
        let induction = &self.ingest.induction;
        if let Err(error) = self.reserve_with(|jobs, now_ms| induction.queue_making_room(jobs, now_ms)) {
            self.report.explain(run, error);
        }
    }

    fn reserve_with(
        &mut self,
        queue: impl FnOnce(Vec<Vec<u8>>, u64) -> Result<Queued, QueueError>,
    ) -> Result<(), QueueError> {
        let jobs: Vec<Vec<u8>> = self.jobs.drain(..).map(|work| work.to_bytes()).collect();
        let ids: Vec<JobId> = jobs.iter().map(|job| JobId::of(job)).collect();
        if self.dry.is_none() && !jobs.is_empty() {
            self.reserved = Some(queue(jobs, self.ingest.now_ms())?);
        }
        self.report.jobs.extend(ids);
        Ok(())
    }

    /// Commits everything staged and returns the report.
    pub fn finish(&mut self) -> Result<PipelineReport> {
        self.commit(Settings::new(), None)?;
        Ok(take(&mut self.report))
    }

    /// Commits everything staged together with `settings` and `ending`. A full job queue commits nothing, because a
    /// run stored without its job would never be processed.
    pub(crate) fn commit(&mut self, mut settings: Settings, ending: Option<&EndOfRun>) -> Result<()> {
        self.reserve_jobs()?;
        // The rules come first: an import that is repeated after a crash does not read a stored run again.
        match &mut self.rules {
            Some(rules) if self.dry.is_some() => self.lessons.append(&mut rules.staged),
            Some(rules) => self.report.lessons.extend(rules.commit(self.log)?),
            None => {}
        }
        let mut lessons = take(&mut self.lessons);
        let runs = take(&mut self.rows);
        let reserved = self.reserved.take();
        let sightings = self.sightings.take();
        if let Some(dry) = &mut self.dry {
            self.report.lessons.extend(lessons.into_iter().map(|(lesson, _)| lesson));
            self.report.runs += runs.len() as u64;
            dry.sightings.extend(sightings.iter().flat_map(Update::settings));
            runs.into_iter().for_each(|row| dry.store(row));
            return Ok(());
        }
        if let Some(log) = self.log
            && (!lessons.is_empty() || !runs.is_empty())
        {
            let new = runs.iter().map(|row| row.digest).filter(|run| self.ingest.store.run_outcome(run).is_none());
            log.prepare(self.bank, new.collect())?;
        }
        // The checkouts on this machine are not those of a caller who has no local bank here.
        if self.ingest.keeps_personal() {
            self.ingest.origins.record_anchors(&mut lessons);
        }
        self.staged.clear();
        self.dedup = Deduplicator::new(self.ingest, self.bank);
        settings.extend(reserved.iter().flat_map(Queued::settings));
        settings.extend(sightings.iter().flat_map(Update::settings));
        let claim =
            |(lesson, evidence): (Lesson, _)| (Claim::Taught { lesson_id: lesson.id(), evidence }, Some(lesson));
        let skip_if_taught = !self.reteach;
        let batch = |lessons: &[(Lesson, Evidence)], runs| Batch {
            claims: lessons.iter().cloned().map(claim).collect(),
            runs,
            skip_if_taught,
        };
        let stamp_ms = self.log.map(|log| log.stamp_ms);
        let analyses = take(&mut self.analyses);
        // Other shards come first, because the work that made their lessons is repeated until its run is stored.
        let mut by_shard = self.split_by_shard(lessons);
        let lessons = by_shard.remove(&self.bank).unwrap_or_default();
        for (shard, lessons) in by_shard {
            if let Some(log) = self.log {
                log.prepare(shard, Vec::new())?;
            }
            let batch = batch(&lessons, Vec::new());
            let written = self.ingest.commit_at(&shard, batch, &Settings::new(), None, stamp_ms, &analyses)?;
            self.report.add_written(lessons, written.claims);
        }
        let batch = batch(&lessons, runs);
        let written = self.ingest.commit_at(&self.bank, batch, &settings, ending, stamp_ms, &analyses)?;
        if let Some(reserved) = reserved {
            reserved.keep();
            self.ingest.induction.wake();
        }
        self.report.add_written(lessons, written.claims);
        for outcome in written.runs {
            match outcome {
                RunStored::Stored | RunStored::Relabelled => self.report.runs += 1,
                RunStored::Duplicate => self.report.duplicates += 1,
            }
        }
        Ok(())
    }

    fn split_by_shard(&self, lessons: Vec<(Lesson, Evidence)>) -> BTreeMap<BankId, Vec<(Lesson, Evidence)>> {
        let shards = Shards::of(&self.ingest.store, &self.bank);
        let mut by_shard: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (lesson, evidence) in lessons {
            by_shard.entry(shards.destination(&self.ingest.catalogue, &lesson)).or_default().push((lesson, evidence));
        }
        by_shard
    }
}

fn describe(run: &Run) -> String {
    format!("{} ({})", run.source, &digest_hex(&run.digest())[..16])
}

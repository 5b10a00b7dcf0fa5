//! Queues a reflection on each of an import's conversations.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use folklore_protocol::{BankId, Outcome, RunDigest};
use folklore_store::run::{MAX_STEP_TEXT_BYTES, Run, RunOutcome};

use crate::{
    api::{self, Answer},
    config::private_files,
    learning::{
        induction::{Ask, Plan},
        ingest::{ImportLog, Ingest, upload},
        job_plan::{Models, RunFacts, plan_jobs},
        reflections::{GradedCase, MAX_RUNS_OF_AGENT},
    },
    memory::jobs::Jobs,
    privacy::sanitize::{Redactions, Strictness, brief, redacted},
    workspace::{coding_agents::Survey, notes, project::Project},
};

/// The judge of a trace that its evaluations have labelled.
const EVALUATION_EVENT: &str = "gen_ai.evaluation.result";
const EVALUATIONS_OFF: &str =
    "the traces are imported without their evaluations, which a model gets only with hooks.evaluations = true";

/// What is known about the conversations of one file.
#[derive(Default)]
struct FileContext {
    project: Option<String>,
    /// Whether that project has turned Folklore off.
    opted_out: bool,
    instructions: String,
    /// The file's modification time, which dates its runs because they have no timestamps.
    modified_ms: u64,
}

pub(super) struct ImportedConversations<'a> {
    jobs: &'a Jobs,
    log: &'a ImportLog<'a>,
    bank: BankId,
    plan: Plan,
    dry_run: bool,
    keeps_personal: bool,
    file: FileContext,
    /// The conversations that the next flush queues.
    batch: Vec<GradedCase>,
    queued: u64,
    /// The number of passes by project and agent.
    passes: BTreeMap<(Option<String>, String), usize>,
    /// The conversations that a dry run has counted.
    estimated: BTreeSet<String>,
    /// The estimated tokens of their prompts.
    tokens: u64,
    first_prompt: Option<api::PromptView>,
}

impl<'a> ImportedConversations<'a> {
    pub fn new(
        jobs: &'a Jobs,
        ingest: &Ingest,
        log: &'a ImportLog<'a>,
        bank: BankId,
        plan: Plan,
        dry_run: bool,
    ) -> Self {
        Self {
            jobs,
            log,
            bank,
            plan,
            dry_run,
            keeps_personal: ingest.keeps_personal(),
            file: FileContext::default(),
            batch: Vec::new(),
            queued: 0,
            passes: BTreeMap::new(),
            estimated: BTreeSet::new(),
            tokens: 0,
            first_prompt: None,
        }
    }

    /// Finds the project of a client's transcript, so that its lessons are briefed there and nowhere else.
    pub fn begin_file(&mut self, path: &Path) {
        let age_ms = path.metadata().map_or(0, |metadata| private_files::age(&metadata).as_millis() as u64);
        self.file = FileContext { modified_ms: self.jobs.ingest.now_ms().saturating_sub(age_ms), ..Default::default() };
        let is_below = |name: &str| path.ancestors().any(|dir| dir.ends_with(name));
        let is_gemini = is_below("chats");
        let may_be_transcript = is_gemini || path.extension().is_some_and(|extension| extension == "jsonl");
        // The folders that an upload names are on another machine.
        if is_below(upload::DIR) || !may_be_transcript {
            return;
        }
        let survey = Survey::of(path).unwrap_or_default();
        self.file.opted_out = survey.opted_out;
        if !survey.opted_out
            && let Some(folder) = survey.folder
        {
            let project = Project::of(&folder);
            self.file.project = Some(project.tag());
            self.file.instructions = redacted(&notes::instructions(&project));
        }
    }

    /// Removes the label that OpenTelemetry evaluations gave a run, unless the node's owner lets the model read those.
    pub fn check_evaluations(&self, run: &mut Run, notes: &mut api::ImportNotes) {
        if run.outcome.judged_by.as_deref() != Some(EVALUATION_EVENT) {
            return;
        }
        if !self.jobs.banks.home.config().hooks.as_ref().is_ok_and(|hooks| hooks.evaluations == Some(true)) {
            run.outcome = RunOutcome::default();
            notes.add(api::NoteKind::PassedOver, EVALUATIONS_OFF, &brief(&redacted(&run.task_key)));
        }
    }

    pub fn add(&mut self, run: &Run) {
        if self.file.opted_out {
            return;
        }
        let mut run = run.clone();
        Redactions::default().sanitize_run(&mut run, MAX_STEP_TEXT_BYTES);
        // The file's project is no part of the stored run, whose digest names the conversation.
        let mut facts = RunFacts::of(&run);
        facts.has_project |= self.file.project.is_some();
        if plan_jobs(&facts, &Models::requested(&self.plan)).reflection.is_some() {
            self.push(GradedCase::of_any_run(self.bank, &run, self.file.modified_ms));
        }
    }

    /// Whether the writer reads a run beside its agent's other graded runs, in place of an induction.
    pub fn is_evidence(&self, run: &Run) -> bool {
        let facts = RunFacts::of(run);
        self.jobs.reflections.writes_rules()
            && facts.is_graded()
            && !facts.is_reasoning_trace
            && GradedCase::of_any_run(self.bank, run, 0).digest.source.is_comparable()
    }

    /// For a run that has corrections or [is evidence](Self::is_evidence). Returns its digest as it is stored.
    pub fn add_graded(&mut self, run: &Run, corrections: &[String], expected: Option<&str>) -> RunDigest {
        let mut run = run.clone();
        Redactions::default().sanitize_run(&mut run, MAX_STEP_TEXT_BYTES);
        let digest = run.digest();
        if !self.file.opted_out {
            let mut conversation = GradedCase::of_any_run(self.bank, &run, self.file.modified_ms);
            let earlier = &corrections[..corrections.len().saturating_sub(1)];
            let grade = api::Grade {
                reason: run.outcome.reason.clone(),
                correction: corrections.last().cloned(),
                expected: expected.map(String::from),
                ..Outcome::from(run.outcome.status).into()
            };
            conversation.attach_grade(&grade, vec![digest], self.strictness());
            conversation.attach_earlier_corrections(earlier, self.strictness());
            conversation.digest.source.replaces_induction = !grade.corrects();
            self.push(conversation);
        }
        digest
    }

    fn push(&mut self, mut conversation: GradedCase) {
        self.add_context(&mut conversation);
        // A run that was read before may have a new grade.
        let is_graded = conversation.digest.source.replaces_induction;
        if !is_graded && self.jobs.reflections.intake.pending(&self.plan, &conversation).is_empty() {
            return;
        }
        conversation.mask(self.strictness());
        if self.dry_run {
            self.estimate(&conversation);
        } else {
            self.batch.push(conversation);
        }
    }

    fn strictness(&self) -> Strictness {
        self.jobs.ingest.library().strictness(&self.bank)
    }

    fn add_context(&self, conversation: &mut GradedCase) {
        let source = &mut conversation.digest.source;
        if source.projects.is_empty() {
            source.projects.extend(self.file.project.clone());
        }
        source.instructions = self.file.instructions.clone();
        source.drops_personal = !self.keeps_personal;
        source.began_ms = self.log.stamp_ms;
        source.import_stamp_ms = Some(self.log.stamp_ms);
    }

    fn estimate(&mut self, conversation: &GradedCase) {
        if !self.estimated.insert(conversation.identity.clone()) {
            return;
        }
        for digest in self.jobs.reflections.intake.pending(&self.plan, conversation) {
            self.queued += 1;
            self.tokens += digest.transcript.estimated_tokens(self.plan.prompt_bytes);
            if self.first_prompt.is_some() {
                continue;
            }
            let prompt = self.jobs.reflections.preview(digest).fit(self.plan.prompt_bytes, u64::MAX);
            self.first_prompt = prompt.map(|(prompt, _)| prompt.outgoing()).map(|prompt| api::PromptView {
                ask: Ask::Lessons,
                runs: Vec::new(),
                estimated_tokens: prompt.tokens(),
                system: prompt.system,
                user: prompt.user,
                service: Some(self.plan.target.describe()),
            });
        }
    }

    /// Queues the jobs of a committed batch. By then the bank has the lessons that the rules found in it.
    pub fn flush(&mut self, notes: &mut api::ImportNotes) -> Answer<()> {
        if self.batch.is_empty() {
            return Ok(());
        }
        // The runs may all be stored already, and the import must still be listed for an undo.
        self.log.prepare(self.bank, Vec::new())?;
        for GradedCase { digest, .. } in &self.batch {
            let source = &digest.source;
            self.jobs.episodes.count_errors(
                self.bank,
                &source.conversation,
                &source.projects,
                &digest.transcript.steps,
            )?;
        }
        self.jobs.teacher.save()?;
        self.skip_surplus_passes(notes);
        for graded in self.batch.extract_if(.., |it| it.digest.learns_from_grade()) {
            if graded.digest.grade.correction.is_none() {
                self.queued += self.jobs.reflections.intake.queue_graded(&self.plan, graded, None, true)?;
                continue;
            }
            let task = brief(&graded.digest.transcript.task);
            let queued = self.jobs.reflections.intake.queue_corrected(&self.plan, graded)?;
            self.queued += queued.jobs;
            if let Some(warning) = queued.warning {
                notes.add(api::NoteKind::PassedOver, &warning, &task);
            }
        }
        self.queued +=
            self.jobs.reflections.intake.queue_routine(&self.plan, self.bank, std::mem::take(&mut self.batch))?;
        Ok(())
    }

    /// The evidence would write each of them to disk, only to delete it for its limit.
    fn skip_surplus_passes(&mut self, notes: &mut api::ImportNotes) {
        let note = format!("after an agent's first {MAX_RUNS_OF_AGENT} passes, the model gets no routine ones");
        self.batch.retain(|run| {
            let digest = &run.digest;
            let source = &digest.source;
            if !source.replaces_induction || digest.grade.outcome != Outcome::Success {
                return true;
            }
            let count = self.passes.entry((source.projects.first().cloned(), source.agent.clone())).or_default();
            *count += 1;
            let is_surplus = *count > MAX_RUNS_OF_AGENT && self.jobs.reflections.intake.is_new_and_routine(run);
            if is_surplus {
                notes.add(api::NoteKind::PassedOver, &note, &brief(&run.digest.transcript.task));
            }
            !is_surplus
        });
    }

    /// Adds the jobs to `response`.
    pub fn finish(self, response: &mut api::ImportResponse) {
        response.queued += self.queued;
        if let Some(estimate) = &mut response.dry_run {
            estimate.estimated_tokens += self.tokens;
            estimate.prompt = estimate.prompt.take().or(self.first_prompt);
        }
    }
}

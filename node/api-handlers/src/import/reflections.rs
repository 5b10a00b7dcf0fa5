//! Queues a reflection on each of an import's conversations.

use std::{collections::BTreeSet, mem::take, path::Path};

use folklore_api::{self as api, ApiResult};
use folklore_config::private_files;
use folklore_formats::{RunDetails, brief, file_name};
use folklore_ingest::{ImportLog, Ingest, upload};
use folklore_model_jobs::{InductionPlan, JobPlan, Models, PromptBudget, RunFacts, plan_jobs};
use folklore_privacy::{BankUse, Redactions, RunPolicy, Strictness, redacted};
use folklore_protocol::{BankId, RunDigest};
use folklore_store::run::{MAX_STEP_TEXT_BYTES, Run, RunOutcome, RunStatus};
use folklore_workspace::{Project, Survey};
use folklore_writer::{CapturedRun, ImportedCase, ImportedReplies, estimated_tokens, prompt_view};

use super::cases::{ImportedCases, case_of_run};
use crate::jobs::Jobs;

/// The judge of a trace that its evaluations have labelled.
const EVALUATION_EVENT: &str = "gen_ai.evaluation.result";
const EVALUATIONS_OFF: &str =
    "the traces are imported without their evaluations, which a model gets only with hooks.evaluations = true";

/// What is known about the conversations of one file.
#[derive(Default)]
struct FileContext {
    name: String,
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
    plan: InductionPlan,
    dry_run: bool,
    keeps_personal: bool,
    file: FileContext,
    /// The conversations that the next flush queues.
    batch: Vec<CapturedRun>,
    /// The graded cases that it keeps for the writer to read together.
    cases: Vec<ImportedCase>,
    /// What its users have said, which is searched for complaints.
    replies: ImportedReplies<'a>,
    queued: u64,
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
        plan: InductionPlan,
        dry_run: bool,
    ) -> Self {
        Self {
            jobs,
            log,
            bank,
            replies: ImportedReplies::new(&jobs.lesson_writer, plan.clone(), log.stamp_ms),
            plan,
            dry_run,
            keeps_personal: ingest.keeps_personal(),
            file: FileContext::default(),
            batch: Vec::new(),
            cases: Vec::new(),
            queued: 0,
            estimated: BTreeSet::new(),
            tokens: 0,
            first_prompt: None,
        }
    }

    /// Finds the project of a client's transcript, so that its lessons are briefed there and nowhere else.
    pub fn begin_file(&mut self, path: &Path) {
        let age_ms = path.metadata().map_or(0, |metadata| private_files::age(&metadata).as_millis() as u64);
        let modified_ms = self.jobs.ingest.now_ms().saturating_sub(age_ms);
        self.file = FileContext { name: file_name(path), modified_ms, ..Default::default() };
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
            self.file.instructions = redacted(&folklore_workspace::instructions(&project));
        }
    }

    /// Removes the label that OpenTelemetry evaluations gave a run, unless the node's owner lets the model read those.
    /// Returns whether it has.
    pub fn remove_evaluations(&self, run: &mut Run, notes: &mut folklore_formats::ImportNotes) -> bool {
        if run.outcome.judged_by.as_deref() != Some(EVALUATION_EVENT)
            || self.jobs.banks.home.config().hooks.evaluations == Some(true)
        {
            return false;
        }
        run.outcome = RunOutcome::default();
        notes.add(folklore_formats::NoteKind::PassedOver, EVALUATIONS_OFF, &brief(&redacted(&run.task_key)));
        true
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
        let mut conversation = CapturedRun::of_any_run(self.bank, &run, self.file.modified_ms);
        self.add_context(&mut conversation);
        self.replies.add(&conversation);
        if plan_jobs(&facts, &Models::requested(&self.plan)).reflection.is_some() {
            self.push(conversation);
        }
    }

    /// Whether the writer reads a run together with its agent's others, even without a grade.
    pub fn is_claimed(&self, run: &Run) -> bool {
        let lesson_writer = &self.jobs.lesson_writer;
        self.jobs.ingest.library().has_playbooks
            && !RunFacts::of(run).is_reasoning_trace
            && lesson_writer.intake.is_claimed(&CapturedRun::of_any_run(self.bank, run, self.file.modified_ms))
    }

    /// For a run that [is a graded case](is_graded_case), or [is claimed](Self::is_claimed). Returns its digest as it is stored.
    pub fn add_case(&mut self, run: &Run, details: &RunDetails, cases: &mut ImportedCases<'_>) -> RunDigest {
        let (digest, mut case) = self.graded(run, details);
        if !self.file.opted_out {
            self.add_context(&mut case);
            case.mask(self.strictness());
            let imported = cases.of_run(case, details);
            self.replies.add(&imported.case);
            self.cases.push(imported);
        }
        digest
    }

    /// For any other run that a grade corrects. Returns its digest as it is stored.
    pub fn add_corrected(&mut self, run: &Run, details: &RunDetails) -> RunDigest {
        let (digest, mut case) = self.graded(run, details);
        if !self.file.opted_out {
            self.add_context(&mut case);
            self.push(case);
        }
        digest
    }

    fn graded(&self, run: &Run, details: &RunDetails) -> (RunDigest, CapturedRun) {
        case_of_run(run, details, self.bank, self.file.modified_ms, self.strictness())
    }

    fn push(&mut self, mut conversation: CapturedRun) {
        if self.jobs.lesson_writer.intake.pending(&self.plan, &conversation).is_empty() {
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

    fn add_context(&self, conversation: &mut CapturedRun) {
        let source = &mut conversation.input.source;
        if source.projects.is_empty() {
            source.projects.extend(self.file.project.clone());
        }
        source.instructions = self.file.instructions.clone();
        source.drops_personal = !self.keeps_personal;
        source.began_ms = self.log.stamp_ms;
        source.import_stamp_ms = Some(self.log.stamp_ms);
    }

    fn estimate(&mut self, conversation: &CapturedRun) {
        if !self.estimated.insert(conversation.identity.clone()) {
            return;
        }
        for input in self.jobs.lesson_writer.intake.pending(&self.plan, conversation) {
            self.queued += 1;
            self.tokens += estimated_tokens(&input.transcript, self.plan.prompt_bytes);
            if self.first_prompt.is_some() {
                continue;
            }
            let prompt = self.jobs.lesson_writer.preview(input).fit(PromptBudget::of_bytes(self.plan.prompt_bytes));
            self.first_prompt = prompt.map(|(prompt, _)| prompt_view(&prompt, &self.plan));
        }
    }

    /// Takes in the cases of a committed batch. By then the bank has the lessons that the rules found in it.
    pub fn flush(
        &mut self,
        cases: Option<&mut ImportedCases<'_>>,
        notes: &mut folklore_formats::ImportNotes,
    ) -> ApiResult<()> {
        if self.batch.is_empty() && self.cases.is_empty() {
            return Ok(());
        }
        if !self.dry_run {
            // The runs may all be stored already, and the import must still be listed for an undo.
            self.log.prepare(self.bank, Vec::new())?;
            self.count_errors()?;
        }
        let mut graded = Vec::from_iter(self.batch.extract_if(.., |it| it.input.learns_from_grade()));
        if let Some(cases) = cases {
            graded.extend(cases.add(take(&mut self.cases), &self.file.name, notes)?.seen_runs);
        }
        if self.dry_run {
            graded.iter().for_each(|case| self.estimate(case));
            return Ok(());
        }
        let intake = &self.jobs.lesson_writer.intake;
        for case in graded {
            let task = brief(&case.input.transcript.task);
            let plan = JobPlan::of_imported_grade(&self.plan, case.input.grade.correction.is_some());
            let taken = intake.take(&plan, case, None)?;
            self.queued += taken.jobs;
            if let Some(warning) = taken.warning {
                notes.add(folklore_formats::NoteKind::PassedOver, &warning, &task);
            }
        }
        self.queued += intake.queue_routine(&self.plan, self.bank, take(&mut self.batch))?;
        Ok(())
    }

    fn count_errors(&self) -> ApiResult<()> {
        let episodes = &self.jobs.episodes;
        for CapturedRun { input, .. } in self.batch.iter().chain(self.cases.iter().map(|it| &it.case)) {
            let source = &input.source;
            episodes.count_errors(self.bank, &source.conversation, &source.projects, &input.transcript.steps)?;
        }
        self.jobs.teacher.save()
    }

    /// Queues the search for complaints, and adds it to `response`.
    pub fn finish_replies(&self, response: &mut api::ImportResponse) -> ApiResult<()> {
        response.queued += self.replies.calls();
        if let Some(estimate) = &mut response.dry_run {
            estimate.estimated_tokens += self.replies.tokens();
        }
        if self.dry_run || self.replies.calls() == 0 {
            return Ok(());
        }
        self.log.prepare(self.bank, Vec::new())?;
        self.replies.queue()
    }

    /// Adds the jobs to `response`.
    pub fn finish(&mut self, response: &mut api::ImportResponse) {
        response.queued += self.queued;
        if let Some(estimate) = &mut response.dry_run {
            estimate.estimated_tokens += self.tokens;
            estimate.prompt = estimate.prompt.take().or(self.first_prompt.take());
        }
    }
}

/// Whether a site that works out rules reads a run beside its agent's other graded runs, in place of an induction.
pub(super) fn is_graded_case(run: &Run, details: &RunDetails) -> bool {
    let facts = RunFacts::of(run);
    let is_graded = facts.is_graded() || details.expected.is_some() || !details.corrections.is_empty();
    is_graded && !facts.is_reasoning_trace && RunPolicy::of(run, BankUse::Fleet).is_comparable()
}

/// Whether a run has a right answer that it is not known to have given.
pub(super) fn has_missed_answer(run: &Run, details: &RunDetails) -> bool {
    details.expected.is_some() && run.outcome.status != RunStatus::Success
}

/// Whether a run is one question and one answer without a grade, as in a file for fine-tuning.
pub(super) fn is_one_answer(run: &Run) -> bool {
    let facts = RunFacts::of(run);
    !facts.is_graded() && !facts.is_reasoning_trace && matches!(&run.steps[..], [only] if only.is_message())
}

//! Makes graded cases of an import's runs and table rows, and says what became of them.

use std::{mem::take, sync::Arc};

use data_encoding::HEXLOWER;
use folklore_api::{self as api, ApiResult, DEFAULT_PROJECT, Grade, TimeMs};
use folklore_formats::{ImportNotes, NoteKind, RunDetails, brief, table::CaseRow};
use folklore_ingest::{ImportLog, Ingest};
use folklore_model_jobs::InductionPlan;
use folklore_privacy::{PromptAndTools, Redactions, Strictness};
use folklore_protocol::{BankId, Outcome, RunDigest};
use folklore_run_log::RunTools;
use folklore_scope::environment::{self, names_project};
use folklore_store::run::{MAX_STEP_TEXT_BYTES, MAX_TASK_BYTES, Run, Step, elide, one_line, shorten};
use folklore_workspace::project;
use folklore_writer::{
    Added, CapturedRun, CaseImport, ImportedCase, MAX_IMPORTED_CASES, MAX_SAMPLE_CALLS, Reading, is_masked,
};
use rayon::prelude::*;

use super::{
    agents::{ImportedAgents, LoggedAgent},
    precedents::Offered,
};
use crate::jobs::Jobs;

const REPLACED: &str =
    "they were imported before with another task, answer, agent or model, and now have this import's";
const MASKED: &str = "a word of it looks like a secret or an id, so the model may not see it and no rule may name it";
const OFFERED_BEFORE: &str = "the model is not asked again about cases that were imported with --induce before, and \
                              runs keep their project and agent: 'folklore jobs' shows the calls that are left, and \
                              after 'folklore import --undo' you can start over";

/// The cases of one import.
pub(super) struct ImportedCases<'a> {
    import: CaseImport<'a>,
    ingest: &'a Ingest,
    log: &'a ImportLog<'a>,
    bank: BankId,
    dry_run: bool,
    /// The name of the project that the request gives.
    project: Option<&'a str>,
    /// The system prompt that the request gives.
    system_prompt: Option<Arc<str>>,
    /// The tool definitions of the latest case, as its file has them and as they are kept.
    latest_tools: (Vec<String>, Arc<RunTools>),
    agents: ImportedAgents<'a>,
    has_shown_case: bool,
    offered: Offered,
    /// The graded runs that no model reads, which the next flush keeps for precedents.
    unread_runs: Vec<ImportedCase>,
}

impl<'a> ImportedCases<'a> {
    pub fn new(
        jobs: &'a Jobs,
        ingest: &'a Ingest,
        log: &'a ImportLog<'a>,
        bank: BankId,
        plan: Option<InductionPlan>,
        dry_run: bool,
        options: &'a super::ImportOptions,
    ) -> Self {
        let system_prompt = options.cases.system_prompt.as_deref().map(Arc::from);
        Self {
            import: CaseImport::new(&jobs.lesson_writer, plan, log.stamp_ms, dry_run),
            ingest,
            log,
            bank,
            dry_run,
            project: options.project.as_deref(),
            system_prompt,
            latest_tools: Default::default(),
            agents: ImportedAgents::new(ingest, bank, dry_run),
            has_shown_case: false,
            offered: Offered::default(),
            unread_runs: Vec::new(),
        }
    }

    /// Whether a model is asked to read the cases.
    pub fn has_model(&self) -> bool {
        self.import.has_model()
    }

    /// The project of a row that names `own`.
    pub fn project_of<'p>(&'p self, own: Option<&'p str>) -> &'p str {
        self.project.or(own).unwrap_or(DEFAULT_PROJECT)
    }

    /// In a fleet's bank, or on request, gives a run's case the project and the agent that a gateway would have given it.
    pub fn of_run(&mut self, case: CapturedRun, details: &RunDetails) -> ImportedCase {
        let is_fleet = self.ingest.library().is_fleet_bank(&self.bank);
        if !is_fleet && self.project.is_none() && self.system_prompt.is_none() {
            return self.with_agent(case, LoggedAgent::default());
        }
        self.like_gateway(case, details)
    }

    /// Takes a graded run that no model reads. If it may become a precedent, returns its digest as it is stored.
    pub fn add_unread_run(&mut self, run: &Run, details: &RunDetails) -> Option<RunDigest> {
        let library = self.ingest.library();
        if !library.keeps_cases(&self.bank) {
            self.offered.has_other_runs = true;
            return None;
        }
        let strictness = library.strictness(&self.bank);
        let (digest, mut case) = case_of_run(run, details, self.bank, self.log.stamp_ms, strictness);
        case.mask(strictness);
        let case = self.like_gateway(case, details);
        self.unread_runs.push(case);
        Some(digest)
    }

    /// Durably keeps the cases of those runs, once the runs are stored.
    pub fn flush_unread_runs(&mut self) -> ApiResult<()> {
        let cases = take(&mut self.unread_runs);
        self.offered.note(&cases);
        if self.dry_run || cases.is_empty() {
            return Ok(());
        }
        self.import.add_precedents(cases, || Ok(self.log.prepare(self.bank, Vec::new())?))
    }

    fn like_gateway(&mut self, mut case: CapturedRun, details: &RunDetails) -> ImportedCase {
        let is_fleet = self.ingest.library().is_fleet_bank(&self.bank);
        let source = &mut case.input.source;
        if self.project.is_some() || (is_fleet && !names_project(&source.projects)) {
            source.projects = project::tags(&environment::join(self.project_of(None), source.environment()), &[]);
        }
        let agent = LoggedAgent {
            name: details.agent_name.clone(),
            system_prompt: details.system_prompt.as_deref().map(Arc::from),
            tools: details.tools.clone(),
        };
        self.with_agent(case, agent)
    }

    /// The cases of some rows of the table with this `name`, without their secrets.
    pub fn of_rows(&mut self, rows: &[CaseRow], name: &str, redactions: &mut Redactions) -> Vec<ImportedCase> {
        let [a, b, c, d, ..] = *blake3::hash(name.as_bytes()).as_bytes();
        let strictness = self.ingest.library().strictness(&self.bank);
        let convert = |row: &CaseRow| {
            let projects = project::tags(self.project_of(row.project.as_deref()), &[]);
            case_of_row(row, self.bank, projects, self.log.stamp_ms, strictness)
        };
        // Redaction is most of an import's work.
        let converted: Vec<_> = rows.par_iter().map(convert).collect();
        let mut cases = Vec::new();
        for (row, (mut case, found)) in rows.iter().zip(converted) {
            case.input.source.table = Some(u32::from_le_bytes([a, b, c, d]));
            redactions.merge(found);
            let agent = LoggedAgent { system_prompt: row.system_prompt.clone(), ..LoggedAgent::default() };
            cases.push(self.with_agent(case, agent));
        }
        cases
    }

    fn with_agent(&mut self, mut case: CapturedRun, mut agent: LoggedAgent) -> ImportedCase {
        agent.system_prompt = self.system_prompt.clone().or(agent.system_prompt);
        let work = self.agents.work_tags(&agent, &case.identity);
        let source = &mut case.input.source;
        if source.work.is_empty() {
            source.work = work;
        }
        source.import_stamp_ms = Some(self.log.stamp_ms);
        source.drops_personal = !self.ingest.keeps_personal();
        ImportedCase {
            case,
            system_prompt: agent.system_prompt,
            tools: self.run_tools(&agent.tools),
            is_prompt_fixed: self.system_prompt.is_some(),
        }
    }

    /// Neighbouring runs mostly have the same tools, and then share one copy.
    fn run_tools(&mut self, definitions: &[String]) -> Arc<RunTools> {
        if self.latest_tools.0 != definitions {
            let operator = PromptAndTools::new("", definitions.iter().map(String::as_str));
            let tools = operator.as_ref().map(RunTools::of).unwrap_or_default();
            self.latest_tools = (definitions.to_vec(), Arc::new(tools));
        }
        self.latest_tools.1.clone()
    }

    /// Durably keeps some cases. `file` names their origin in the notes.
    pub fn add(&mut self, cases: Vec<ImportedCase>, file: &str, notes: &mut ImportNotes) -> ApiResult<Added> {
        if !self.has_shown_case
            && let Some(first) = cases.first()
        {
            notes.add(NoteKind::Remark, &format!("one case, as it was understood: {}", describe(&first.case)), file);
            self.has_shown_case = true;
        }
        for ImportedCase { case, .. } in &cases {
            if case.input.grade.expected.as_deref().is_some_and(is_masked) {
                notes.add(NoteKind::MaskedAnswer, MASKED, file);
            }
        }
        self.offered.note(&cases);
        let added = self.import.add(cases, || Ok(self.log.prepare(self.bank, Vec::new())?))?;
        (0..added.replaced).for_each(|_| notes.add(NoteKind::ReplacedCase, REPLACED, file));
        Ok(added)
    }

    /// Queues the writer's calls, and adds them to `response`.
    pub fn finish(self, response: &mut api::ImportResponse, notes: &mut ImportNotes) -> ApiResult<()> {
        let has_model = self.import.has_model();
        let reading = self.import.finish(|| Ok(self.log.prepare(self.bank, Vec::new())?))?;
        if let Some(remark) = self.offered.remark(self.ingest.library(), &self.bank, self.dry_run) {
            notes.add(NoteKind::Remark, &remark, "");
        }
        let names = self.agents.names();
        if !names.is_empty() {
            let remark = format!(
                "the runs name their agents: {}; an agent that sends one of these names gets only that one's lessons",
                brief(&names.join(", "))
            );
            notes.add(NoteKind::Remark, &remark, "");
        }
        if reading.dropped > 0 {
            let reason = format!(
                "a site keeps {MAX_IMPORTED_CASES} imported cases at most, so {} were deleted: the oldest, and \
                 production's last",
                reading.dropped
            );
            notes.add(NoteKind::Remark, &reason, "");
        }
        if has_model && reading.offered_before > 0 {
            notes.add(NoteKind::Remark, OFFERED_BEFORE, "");
        }
        if reading.unread > 0 {
            notes.add(NoteKind::Remark, &describe_reading(&reading, has_model), "");
        }
        if reading.held_out > 0 {
            notes.add(NoteKind::Remark, &describe_test(&reading), "");
        }
        response.queued += reading.calls + reading.test_calls;
        if let Some(estimate) = &mut response.dry_run {
            estimate.estimated_tokens += reading.tokens;
            estimate.prompt = reading.first_prompt.or(estimate.prompt.take());
        }
        Ok(())
    }
}

pub fn case_of_row(
    row: &CaseRow,
    bank: BankId,
    projects: Vec<String>,
    now_ms: u64,
    strictness: Strictness,
) -> (CapturedRun, Redactions) {
    let mut run = Run { task: row.task.clone(), ..Run::default() };
    run.steps.extend(row.answer.as_deref().map(Step::message));
    run.outcome.status = row.status;
    run.outcome.reason.clone_from(&row.reason);
    run.tidy();
    let mut redactions = Redactions::default();
    redactions.sanitize_run(&mut run, MAX_STEP_TEXT_BYTES);
    let key = blake3::hash(format!("{bank} {} {}", projects.join(" "), HEXLOWER.encode(&row.key)).as_bytes());
    let mut case = CapturedRun::of_row(format!("row:{}", &key.to_hex()[..32]), bank, projects, &run, now_ms);
    case.input.source.dated_ms = row.at_ms;
    case.mask(strictness);
    case.attach_grade(&grade_of(&run, None, row.expected.clone()), Vec::new(), strictness);
    (case, redactions)
}

/// A graded run's digest as it is stored, and its case, which is not masked yet.
pub(super) fn case_of_run(
    run: &Run,
    details: &RunDetails,
    bank: BankId,
    ended_ms: u64,
    strictness: Strictness,
) -> (RunDigest, CapturedRun) {
    let mut run = run.clone();
    Redactions::default().sanitize_run(&mut run, MAX_STEP_TEXT_BYTES);
    let digest = run.digest();
    let mut case = CapturedRun::of_any_run(bank, &run, ended_ms);
    let grade = grade_of(&run, details.corrections.last().cloned(), details.expected.clone());
    case.attach_grade(&grade, vec![digest], strictness);
    let earlier = &details.corrections[..details.corrections.len().saturating_sub(1)];
    case.attach_earlier_corrections(earlier, strictness);
    case.input.source.dated_ms = details.at_ms;
    (digest, case)
}

/// The grade that a file gives a sanitized run.
fn grade_of(run: &Run, correction: Option<String>, expected: Option<String>) -> Grade {
    let expected = expected.map(|text| elide(&text, MAX_TASK_BYTES));
    Grade { reason: run.outcome.reason.clone(), correction, expected, ..Outcome::from(run.outcome.status).into() }
}

/// The parts of a case, so that the user notices a wrong column.
fn describe(case: &CapturedRun) -> String {
    const SHOWN_TASK_BYTES: usize = 400;
    let input = &case.input;
    let task = shorten(&input.transcript.task, SHOWN_TASK_BYTES);
    let mut parts = vec![format!("task: {}", one_line(&task))];
    if let Some(answer) = input.transcript.steps.last().and_then(Step::words) {
        parts.push(format!("the agent's answer: {} ({})", brief(answer), input.grade.outcome));
    }
    parts.extend(input.grade.expected.as_deref().map(|expected| format!("right answer: {}", brief(expected))));
    parts.extend(input.source.dated_ms.map(|at_ms| format!("date: {}", TimeMs(at_ms))));
    parts.join(" | ")
}

fn describe_reading(reading: &Reading, has_model: bool) -> String {
    let Reading { unread, chosen, calls, tokens, held_out, .. } = reading;
    if !has_model {
        return format!(
            "no rules were worked out, and your model will see these cases only beside later failures: import the same \
             with --induce and its provider, such as --induce openai, which takes up to {MAX_SAMPLE_CALLS} calls, and one \
             to test the rules"
        );
    }
    let which = if chosen == unread {
        "every new case".to_owned()
    } else if chosen + held_out == *unread {
        format!("{chosen} of the {unread} new cases")
    } else {
        format!("a sample of {chosen} of the {unread} new cases")
    };
    let calls = calls_in_words(*calls);
    format!(
        "the model reads {which} in {calls}, with about {tokens} tokens of prompts; a call is repeated, twice at most, \
         if its answer must be mended, and split if the model's context is too small"
    )
}

fn describe_test(Reading { held_out, test_calls, .. }: &Reading) -> String {
    format!(
        "if rules come of that, {held_out} other cases give them their first record in {} more, whose tokens are \
         included: 'folklore import --list' then says how many they got right",
        calls_in_words(*test_calls)
    )
}

fn calls_in_words(calls: u64) -> String {
    if calls == 1 { "one call".to_owned() } else { format!("{calls} calls") }
}

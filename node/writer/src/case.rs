//! What every route makes of a run and its grade.

use folklore_api::Grade;
use folklore_banks::archive::run_in_bank;
use folklore_formats::session_id;
use folklore_ingest::Ingest;
use folklore_model_jobs::Transcript;
use folklore_privacy::{
    BankUse, GATEWAY_AGENT, RunPolicy, Strictness, find as find_markers, mask_message, mask_step, placeholder, redacted,
};
use folklore_protocol::{BankId, Outcome, RunDigest};
use folklore_recall::kind_of_work::work_tags;
use folklore_run_log::{CaseGrade, CaseSource, Correction, CorrectionText, Inquiry, RunSetup, StepsLocation};
use folklore_store::run::{Run, clean, digest_hex};
use serde::{Deserialize, Serialize};

use super::input::JobInput;
use crate::lesson_writer::short_hash;

/// A run as the writer gets it, whether it came from a gateway, hooks, an SDK or an import.
///
/// | part | field of its [`JobInput`] |
/// | --- | --- |
/// | task | `transcript.task` |
/// | steps | `transcript.steps` |
/// | answer | the last of those steps |
/// | grade | `grade` |
/// | expected answer | `grade.expected` |
/// | time | `source.began_ms` and `source.ended_ms` for the work, `source.dated_ms` for an imported date, and `grade.graded_ms` for the grade's arrival |
///
/// It may have no grade, as a user's conversation has none.
#[derive(Clone, Serialize, Deserialize)]
pub struct CapturedRun {
    /// Stays the same while steps are added, and differs for any other sequence of steps.
    pub identity: String,
    /// The key that its caller gave its task.
    pub task_key: Option<String>,
    /// The number of its steps. Last words that no step follows do not count.
    pub steps: usize,
    #[serde(rename = "digest")]
    pub input: JobInput,
    /// Empty for an imported run, and once the case has been stored.
    #[serde(skip)]
    pub setup: RunSetup,
}

/// The conversation that an imported run belongs to. `digest` is the run's, in hex.
pub fn imported_conversation(run: &Run, digest: &str) -> String {
    format!("import:{}", session_id(run).unwrap_or(digest))
}

pub(crate) fn transcript_of(run: &Run) -> Transcript {
    Transcript { task: run.task.clone(), steps: run.steps.clone(), ..Transcript::default() }
}

impl CapturedRun {
    /// A sanitized run, which ended at `ended_ms`.
    pub fn of_any_run(bank: BankId, run: &Run, ended_ms: u64) -> Self {
        let run_digest = run.digest();
        let digest = digest_hex(&run_digest);
        // A reflection is as strict in any bank as in a fleet's.
        let policy = RunPolicy::of(run, BankUse::Fleet);
        let source = CaseSource {
            session: session_id(run).unwrap_or(&digest).to_owned(),
            run: Some(run_in_bank(&bank, &run_digest)),
            work: work_tags(&run.tags).cloned().collect(),
            ..CaseSource::new(imported_conversation(run, &digest), run.agent.clone(), bank, policy, ended_ms)
        };
        // A session's subagents have its id, and so have the pieces of an overlong one. Their first steps differ.
        let identity = match (session_id(run), run.steps.first()) {
            (Some(session), Some(first)) => format!("{session} {} {}", run.task_key, first.action),
            _ => digest,
        };
        let task_key =
            Some(run.task_key.clone()).filter(|key| !key.is_empty() && *key != Run::key_from_task(&run.task));
        let grade = Outcome::from(run.outcome.status).into();
        let mut input = JobInput::new(source, grade, transcript_of(run));
        // A later import erases the stored run of a session that has grown.
        if session_id(run).is_none() {
            input.location = Some(StepsLocation::Bank);
        }
        Self { identity, task_key, steps: run.steps.len(), input, setup: RunSetup::default() }
    }

    /// A table's row, which is stored only as a case. `row` has its task, and the agent's answer if there is one.
    pub fn of_row(name: String, bank: BankId, projects: Vec<String>, row: &Run, now_ms: u64) -> Self {
        // A row may be about a customer, like a gateway's request.
        let policy = RunPolicy::of_conversation(projects, false, true);
        let source = CaseSource::new(name.clone(), GATEWAY_AGENT.into(), bank, policy, now_ms);
        let input = JobInput::new(source, Outcome::from(row.outcome.status).into(), transcript_of(row));
        Self { identity: name, task_key: None, steps: row.steps.len(), input, setup: RunSetup::default() }
    }

    /// The masked case of a run that was graded through `caller`. Only an imported run has no `name`.
    pub fn of_recorded(bank: BankId, run: &Run, name: Option<&str>, caller: &Ingest) -> Self {
        let mut case = Self::of_any_run(bank, run, caller.now_ms());
        let strictness = caller.library().strictness(&bank);
        case.mask(strictness);
        case.input.grade.reason = without_secrets(run.outcome.reason.as_deref().unwrap_or_default(), strictness);
        if let Some(name) = name {
            name.clone_into(&mut case.input.source.conversation);
        }
        case.input.source.drops_personal = !caller.keeps_personal();
        case
    }

    /// Stands in for the run of a job that is about some lessons. It has the project and the agent of `like`.
    pub(crate) fn of_inquiry(like: &CaseSource, inquiry: Inquiry, now_ms: u64) -> Self {
        let identity = format!("inquiry at {now_ms} about {} {:?}", like.agent, like.work);
        let policy = RunPolicy::of_conversation(like.projects.clone(), false, true);
        let source = CaseSource {
            work: like.work.clone(),
            track: like.track.clone(),
            inquiry: Some(inquiry),
            drops_personal: true,
            ..CaseSource::new(identity.clone(), like.agent.clone(), like.bank, policy, now_ms)
        };
        let input = JobInput::new(source, CaseGrade::default(), Transcript::default());
        Self { identity, task_key: None, steps: 0, input, setup: RunSetup::default() }
    }

    /// Attaches a grade without its secrets. The case keeps its own outcome and reason unless the grade has any.
    ///
    /// If the grade [corrects](Grade::corrects) the case, its reason belongs to the correction and its score is left
    /// out. `runs` are the stored runs of the case, whose lessons a correction may take back.
    pub fn attach_grade(&mut self, grade: &Grade, runs: Vec<RunDigest>, strictness: Strictness) {
        let sanitize = |text: &str| without_secrets(text, strictness);
        let own = &mut self.input.grade;
        own.outcome = grade.known_outcome().unwrap_or(own.outcome);
        own.expected = grade.expected.as_deref().map(sanitize);
        own.is_corrected_in_words = grade.correction.is_some();
        let reason = grade.reason.as_deref().map(sanitize);
        if let Some(text) = grade.correction_text() {
            let latest = CorrectionText { text: sanitize(&text), reason: reason.unwrap_or_default() };
            own.correction = Some(Correction { latest, earlier: Vec::new(), is_incomplete: false, runs });
        } else {
            own.score = grade.score;
            if let Some(reason) = reason {
                own.reason = reason;
            }
        }
    }

    /// For a table that has several corrections of one case: adds those before the grade's own, oldest first.
    pub fn attach_earlier_corrections(&mut self, texts: &[String], strictness: Strictness) {
        if let Some(correction) = &mut self.input.grade.correction {
            let remark =
                |text: &String| CorrectionText { text: without_secrets(text, strictness), reason: String::new() };
            correction.earlier = texts.iter().map(remark).collect();
        }
    }

    /// See [`mask`].
    pub fn mask(&mut self, strictness: Strictness) {
        mask(&mut self.input.transcript, strictness);
    }

    /// A hash that the attempts at one task share.
    pub(crate) fn task_hash(&self) -> String {
        let JobInput { source, transcript, .. } = &self.input;
        // A first prompt may be just a greeting, which many tasks share.
        let task = self.task_key.clone().unwrap_or_else(|| transcript.opening_prompts().join("\0"));
        // Runs without any prompt have nothing in common.
        let task = if task.is_empty() { &self.identity } else { &task };
        // Attempts may hand over to different agents later.
        let work = source.work.first().map_or("", String::as_str);
        short_hash(&format!("{} {work} {}\0{}\0{task}", source.bank, source.agent, source.projects.join(" ")))
    }
}

/// Replaces the private values that only their context gives away, as hooks do.
pub(crate) fn mask(transcript: &mut Transcript, strictness: Strictness) {
    mask_message(&mut transcript.task, strictness);
    for step in &mut transcript.steps {
        mask_message(&mut step.think, strictness);
        if !step.is_call() {
            mask_message(&mut step.action, strictness);
            mask_message(&mut step.observation, strictness);
        } else {
            mask_step(&mut step.action, &mut step.observation);
        }
    }
}

/// Whether masking has replaced a part of a text.
pub fn is_masked(text: &str) -> bool {
    placeholder::occurs_in(text) || find_markers(text).next().is_some()
}

pub(crate) fn without_secrets(text: &str, strictness: Strictness) -> String {
    let mut text = redacted(clean(text).trim());
    mask_message(&mut text, strictness);
    text
}

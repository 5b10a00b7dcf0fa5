//! Prepares finished runs for reflection: those that end on this node, and imported ones.

use folklore_fixes::tags::Tags;
use folklore_protocol::BankId;
use folklore_store::run::{Run, RunStatus, digest_hex};

use super::{Conversation, Reflections};
use crate::{
    api::Answer,
    banks::archive::run_in_bank,
    formats::session_id,
    learning::{
        induction::{
            Plan,
            reflection::{Digest, Source, Transcript},
            trace,
        },
        ingest::{Backend, Ingest},
    },
    privacy::{
        readers::PRIVATE_TAG,
        sanitize::{mask_prompt, mask_step},
    },
};

/// The domain of a coding agent's runs.
const CODING: &str = "coding";

/// The conversation that an imported run belongs to. `digest` is the run's, in hex.
pub(crate) fn imported_conversation(run: &Run, digest: &str) -> String {
    format!("import:{}", session_id(run).unwrap_or(digest))
}

/// Only the prompts of a coding agent are known to come from a member of the team.
pub(crate) fn is_unattended(run: &Run) -> bool {
    run.domain != CODING || run.tags.has("subagent")
}

pub(crate) fn transcript_of(run: &Run) -> Transcript {
    Transcript { task: run.task.clone(), earlier_steps: 0, steps: run.steps.clone() }
}

impl Conversation {
    /// A sanitized run, which ended at `ended_ms`. `None` if it is not for reflection.
    ///
    /// `induction` is the model that gets the prompts for labelled runs. They read the whole run too, so a further
    /// call pays only for a run that has a project to keep lessons for.
    pub fn of_run(bank: BankId, run: &Run, induction: Option<&Plan>, ended_ms: u64) -> Option<Self> {
        let is_induced = induction.is_some_and(|plan| plan.judge || run.outcome.status != RunStatus::Unknown);
        let is_excluded = run.tags.has(PRIVATE_TAG);
        if trace::is_trace(run) || is_excluded || is_induced && !run.tags.has_project() {
            return None;
        }
        Some(Self::of_any_run(bank, run, ended_ms))
    }

    /// Like [`Self::of_run`], for a run that must be read, such as a corrected one.
    pub fn of_any_run(bank: BankId, run: &Run, ended_ms: u64) -> Self {
        let run_digest = run.digest();
        let digest = digest_hex(&run_digest);
        let source = Source {
            conversation: imported_conversation(run, &digest),
            session: session_id(run).unwrap_or(&digest).to_owned(),
            agent: run.agent.clone(),
            bank,
            projects: run.tags.projects().cloned().collect(),
            is_unattended: is_unattended(run),
            serves_callers: run.domain != CODING,
            is_control: false,
            is_private: run.tags.has(PRIVATE_TAG),
            drops_personal: false,
            began_ms: ended_ms,
            ended_ms,
            outcome: run.outcome.status.into(),
            instructions: String::new(),
            import_stamp_ms: None,
            unreported: Vec::new(),
            correction: None,
            run: Some(run_in_bank(&bank, &run_digest)),
        };
        // A session's subagents have its id, and so have the pieces of an overlong one. Their first steps differ.
        let identity = match (session_id(run), run.steps.first()) {
            (Some(session), Some(first)) => format!("{session} {} {}", run.task_key, first.action),
            _ => digest,
        };
        Self { identity, steps: run.steps.len(), digest: Digest { source, transcript: transcript_of(run) } }
    }

    /// Replaces the private values that only their context gives away, as hooks do.
    pub fn mask(&mut self) {
        let transcript = &mut self.digest.transcript;
        mask_prompt(&mut transcript.task);
        for step in &mut transcript.steps {
            mask_prompt(&mut step.think);
            if !step.is_call() {
                mask_prompt(&mut step.action);
                mask_prompt(&mut step.observation);
            } else {
                mask_step(&mut step.action, &mut step.observation);
            }
        }
    }
}

impl Reflections {
    /// Queues a run that was recorded here under `name`, if reflection is on. Idempotent.
    ///
    /// `caller` is the handle through which the run was ended.
    pub fn queue_ended_run(&self, caller: &Ingest, bank: BankId, name: &str, began_ms: u64, run: &Run) -> Answer<u64> {
        let Some(plan) = self.plan() else { return Ok(0) };
        if self.ingest.check_may_write(&bank).is_err() {
            return Ok(0);
        }
        let is_induced = Backend::for_ended_runs(&self.induction) != Backend::Extractive;
        let found = Conversation::of_run(bank, run, is_induced.then_some(plan), self.ingest.now_ms());
        let Some(mut conversation) = found else { return Ok(0) };
        conversation.mask();
        conversation.digest.source.conversation = name.to_owned();
        conversation.digest.source.began_ms = began_ms;
        conversation.digest.source.drops_personal = !caller.keeps_personal();
        self.queue(plan, bank, vec![conversation])
    }
}

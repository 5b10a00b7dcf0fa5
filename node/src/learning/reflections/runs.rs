//! Prepares finished runs for reflection: those that end on this node, and imported ones.

use folklore_fixes::tags::Tags;
use folklore_protocol::BankId;
use folklore_store::{
    run::{Run, RunStatus, digest_hex},
    runs::log::RunInfo,
};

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
        run_policy::{BankUse, RunPolicy},
        sanitize::{Strictness, mask_message, mask_step},
    },
    recall::results::TrialRun,
};

/// The conversation that an imported run belongs to. `digest` is the run's, in hex.
pub(crate) fn imported_conversation(run: &Run, digest: &str) -> String {
    format!("import:{}", session_id(run).unwrap_or(digest))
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
        // A reflection is as strict in any bank as in a fleet's.
        let policy = RunPolicy::of(run, BankUse::Fleet);
        let source = Source {
            session: session_id(run).unwrap_or(&digest).to_owned(),
            outcome: run.outcome.status.into(),
            run: Some(run_in_bank(&bank, &run_digest)),
            ..Source::new(imported_conversation(run, &digest), run.agent.clone(), bank, policy, ended_ms)
        };
        // A session's subagents have its id, and so have the pieces of an overlong one. Their first steps differ.
        let identity = match (session_id(run), run.steps.first()) {
            (Some(session), Some(first)) => format!("{session} {} {}", run.task_key, first.action),
            _ => digest,
        };
        Self { identity, steps: run.steps.len(), digest: Digest { source, transcript: transcript_of(run) } }
    }

    /// The masked conversation of a run that was recorded on this node, and ended through `caller`.
    fn recorded_as(mut self, info: &RunInfo, caller: &Ingest) -> Self {
        self.mask(caller.library().strictness(&info.bank));
        let source = &mut self.digest.source;
        source.conversation.clone_from(&info.name);
        source.began_ms = info.began_ms;
        source.drops_personal = !caller.keeps_personal();
        self
    }

    /// Replaces the private values that only their context gives away, as hooks do.
    pub fn mask(&mut self, strictness: Strictness) {
        let transcript = &mut self.digest.transcript;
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
}

impl Reflections {
    /// Queues a run that was recorded here, if reflection is on. Idempotent.
    ///
    /// `caller` is the handle through which the run was ended.
    pub fn queue_ended_run(&self, caller: &Ingest, info: &RunInfo, run: &Run) -> Answer<u64> {
        let Some(plan) = self.plan() else { return Ok(0) };
        if self.ingest.check_may_write(&info.bank).is_err() {
            return Ok(0);
        }
        let is_induced = Backend::for_ended_runs(&self.induction) != Backend::Extractive;
        let found = Conversation::of_run(info.bank, run, is_induced.then_some(plan), self.ingest.now_ms());
        let Some(conversation) = found else { return Ok(0) };
        self.queue(plan, info.bank, vec![conversation.recorded_as(info, caller)])
    }

    /// Like [`Self::queue_ended_run`], for a failed run that gets a [guess](Self::guessing_plan).
    pub fn queue_failed_run(&self, plan: &Plan, caller: &Ingest, info: &RunInfo, run: &Run) -> Answer<u64> {
        let conversation = Conversation::of_any_run(info.bank, run, self.ingest.now_ms()).recorded_as(info, caller);
        self.queue_guess(plan, conversation, &TrialRun::of(info).key, info.given.clone())
    }
}

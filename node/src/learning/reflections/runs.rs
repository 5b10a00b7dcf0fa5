//! Prepares finished runs for reflection: those that end on this node, and imported ones.

use folklore_protocol::BankId;
use folklore_store::run::{Run, digest_hex};

use super::{
    Conversation,
    digest::{Digest, Source},
    transcript::Transcript,
};
use crate::{
    banks::archive::run_in_bank,
    formats::session_id,
    learning::ingest::Ingest,
    privacy::{
        run_policy::{BankUse, RunPolicy},
        sanitize::{Strictness, mask_message, mask_step},
    },
    recall::kind_of_work::work_tags,
};

/// The conversation that an imported run belongs to. `digest` is the run's, in hex.
pub(crate) fn imported_conversation(run: &Run, digest: &str) -> String {
    format!("import:{}", session_id(run).unwrap_or(digest))
}

pub(crate) fn transcript_of(run: &Run) -> Transcript {
    Transcript { task: run.task.clone(), earlier_steps: 0, steps: run.steps.clone() }
}

impl Conversation {
    /// A sanitized run, which ended at `ended_ms`.
    pub fn of_any_run(bank: BankId, run: &Run, ended_ms: u64) -> Self {
        let run_digest = run.digest();
        let digest = digest_hex(&run_digest);
        // A reflection is as strict in any bank as in a fleet's.
        let policy = RunPolicy::of(run, BankUse::Fleet);
        let source = Source {
            session: session_id(run).unwrap_or(&digest).to_owned(),
            outcome: run.outcome.status.into(),
            run: Some(run_in_bank(&bank, &run_digest)),
            work: work_tags(&run.tags).cloned().collect(),
            ..Source::new(imported_conversation(run, &digest), run.agent.clone(), bank, policy, ended_ms)
        };
        // A session's subagents have its id, and so have the pieces of an overlong one. Their first steps differ.
        let identity = match (session_id(run), run.steps.first()) {
            (Some(session), Some(first)) => format!("{session} {} {}", run.task_key, first.action),
            _ => digest,
        };
        let task_key =
            Some(run.task_key.clone()).filter(|key| !key.is_empty() && *key != Run::key_from_task(&run.task));
        Self { identity, task_key, steps: run.steps.len(), digest: Digest { source, transcript: transcript_of(run) } }
    }

    /// The masked conversation of a run that was graded through `caller`. Only an imported run has no `name`.
    pub fn of_recorded(bank: BankId, run: &Run, name: Option<&str>, caller: &Ingest) -> Self {
        let mut conversation = Self::of_any_run(bank, run, caller.now_ms());
        let strictness = caller.library().strictness(&bank);
        conversation.mask(strictness);
        conversation.explain_outcome(run.outcome.reason.as_deref().unwrap_or_default(), strictness);
        if let Some(name) = name {
            name.clone_into(&mut conversation.digest.source.conversation);
        }
        conversation.digest.source.drops_personal = !caller.keeps_personal();
        conversation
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

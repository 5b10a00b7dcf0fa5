//! A conversation in the form of a finished run, and the stored runs that stand for it.

use folklore_api::ApiResult;
use folklore_banks::archive;
use folklore_events::Origin;
use folklore_fixes::tags::PRIVATE_TAG;
use folklore_formats::page;
use folklore_ingest::unattended;
use folklore_privacy::Redactions;
use folklore_protocol::{BankId, Outcome, RunDigest};
use folklore_run_log::{RunLog, Session};
use folklore_store::{
    run::{MAX_STEP_TEXT_BYTES, Run, RunStatus, Step},
    storage::bank::Store,
};

use super::{Conversations, learner::without_user};

impl Conversations {
    /// A conversation as its end would give it now, with where it takes place. `None` if it is not stored.
    pub fn as_run(&self, id: &str) -> ApiResult<Option<(Origin, Run)>> {
        self.run_log.read(id, |session| (session.origin.clone(), to_run(id, session)))
    }

    /// The finished runs that stand for a conversation, which `run` has as [`Self::as_run`] gives it.
    pub fn stored_runs(&self, bank: &BankId, mut run: Run) -> Vec<(RunDigest, Run)> {
        complete(&mut run, None);
        stored_versions(self.ingest.store(), bank, &run, usize::MAX)
    }
}

/// Its recent steps and its outcome.
pub(super) fn to_run(id: &str, session: &Session) -> Run {
    let mut run = without_user(&session.origin, session.recent_run());
    run.outcome.status = match session.outcome {
        Some(Outcome::Success) => RunStatus::Success,
        Some(Outcome::Failure) => RunStatus::Failure,
        Some(Outcome::Partial) => RunStatus::Partial,
        Some(Outcome::Unknown) | None => RunStatus::Unknown,
    };
    // Attempts at one task share a key, and identical ones get different digests.
    run.task_key = Run::key_from_task(&run.task);
    run.attempt = id.get(..8).and_then(|digits| u32::from_str_radix(digits, 16).ok());
    run
}

/// The session's dialogue, with the tags that keep its privacy.
pub(super) fn dialogue(run_log: &RunLog, session: &Session) -> ApiResult<Run> {
    let mut dialogue = without_user(&session.origin, session.dialogue());
    if run_log.has_left_its_project(&session.origin)? {
        dialogue.tags.push(PRIVATE_TAG.into());
    }
    Ok(dialogue)
}

/// Adds the last answer to a conversation's run, and sanitizes it.
pub(super) fn complete(run: &mut Run, answer: Option<String>) {
    run.steps.extend(answer.map(|text| Step::message(&text)));
    // The extractor skips a coding run, whose patch decides it.
    if unattended::has_only_tool_calls(run) || run.steps.iter().any(|step| page::is_described_in(&step.observation)) {
        run.domain.clear();
    }
    run.tidy();
    Redactions::default().sanitize_run(run, MAX_STEP_TEXT_BYTES);
}

/// The runs that earlier ends of a conversation stored, the longest last. Their digests may differ from that of
/// `run`: the conversation may have gone on, and a gateway that has restarted does not know the last answer.
/// Only the latest `searched` runs of the task are read.
pub(super) fn stored_versions(store: &Store, bank: &BankId, run: &Run, searched: usize) -> Vec<(RunDigest, Run)> {
    let mut digests = store.run_digests_of_task(&archive::task_in_bank(bank, &run.task_key));
    digests.drain(..digests.len().saturating_sub(searched));
    let stored = digests.into_iter().filter_map(|digest| Some((digest, archive::load(store, &digest).ok()?.0)));
    let mut versions: Vec<_> = stored.filter(|(_, stored)| stored.attempt == run.attempt).collect();
    versions.sort_by_key(|(_, stored)| stored.steps.len());
    versions
}

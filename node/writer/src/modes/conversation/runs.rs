//! Reads a run at once, beside the other attempts at its task.

use std::collections::BTreeSet;

use folklore_api::ApiResult;
use folklore_fixes::tags::Tags;
use folklore_ingest::{Ingest, Relation};
use folklore_model_jobs::{Induction, Transcript};
use folklore_privacy::Caller;
use folklore_protocol::{Lesson, Outcome};
use folklore_run_log::{CaseSource, Inquiry};
use folklore_store::run::Run;

use super::Conversation;
use crate::{
    case::CapturedRun,
    evidence::{Evidence, EvidenceEntry, State, read_window, take_attempts},
    input::JobInput,
    modes::rules,
    run_selection::RunSelection,
};

impl RunSelection for Conversation {
    fn takes(&self, _: &Induction, _: &CaseSource) -> bool {
        true
    }

    fn fill_window(&self, evidence: &Evidence, input: &mut JobInput) -> ApiResult<bool> {
        input.job.place.number = 1;
        if input.grade.graded_ms != 0 {
            let (own, mut others) = evidence.own_and_others(input);
            let mut attempts = own.map(|own| take_attempts(own, &mut others)).unwrap_or_default();
            if own.is_some_and(|own| is_ordinary_pass(own, &attempts)) {
                attempts.clear();
            }
            let attempts = read_window(input, own, &attempts, &BTreeSet::new())?;
            input.job.others.extend(attempts.into_iter().map(JobInput::into_shown_run));
        }
        note_attempts_lessons(&evidence.ingest, input);
        Ok(input.has_run())
    }

    /// An import's cases are always read together.
    fn fill_from_import<'e>(
        &self,
        evidence: &'e Evidence,
        input: &mut JobInput,
        cases: Vec<&'e EvidenceEntry>,
    ) -> ApiResult<()> {
        rules::fill_history(evidence, input, cases)
    }

    fn revision(&self, ingest: &Ingest, lesson: &Lesson, mut revision: CapturedRun, runs: &[Run]) -> CapturedRun {
        let bank = revision.input.source.bank;
        if runs.len() > 1 {
            revision.input.transcript = joined(runs);
            revision.input.location = None;
        }
        revision.mask(ingest.library().strictness(&bank));
        revision.identity = format!("revision of {}", lesson.id());
        revision.input.grade.outcome = Outcome::Unknown;
        let source = &mut revision.input.source;
        source.projects = lesson.tags.projects().cloned().collect();
        // The runs may be of several users, so none of their words is a rule, and none of their data is kept.
        source.is_unattended = true;
        source.drops_personal = true;
        for run in runs.iter().skip(1) {
            let policy = ingest.redaction().policy(&bank, run);
            source.serves_callers |= policy.may_serve_callers;
            if policy.caller == Caller::Customer {
                source.agent.clone_from(&run.agent);
            }
        }
        source.inquiry = Some(Inquiry::Revision { lesson: lesson.id() });
        revision
    }
}

/// Whether a pass lies within the range of the attempts that were read before, so that comparing it shows nothing.
fn is_ordinary_pass(run: &EvidenceEntry, attempts: &[&EvidenceEntry]) -> bool {
    run.rank.outcome == Outcome::Success
        && attempts.iter().all(|it| it.state == State::Settled)
        && attempts.iter().any(|it| run.rank.compare(&it.rank).is_le())
        && attempts.iter().any(|it| run.rank.compare(&it.rank).is_ge())
}

/// Lists in a comparison the lessons that were written from its attempts before.
fn note_attempts_lessons(ingest: &Ingest, input: &mut JobInput) {
    if input.is_comparison() {
        let linked = input.ids().into_iter().flat_map(|id| ingest.sources().lessons_of(&id));
        let written = linked.filter(|it| it.bank == input.source.bank && it.relation == Relation::Wrote);
        input.job.attempts_lessons = written.map(|it| it.lesson).collect();
        input.source.ended_ms = ingest.now_ms();
    }
}

/// Several runs as one conversation: their numbered tasks, and then the steps of each.
fn joined(runs: &[Run]) -> Transcript {
    let mut transcript = Transcript::default();
    for (run, number) in runs.iter().zip(1..) {
        transcript.task += &format!("(task of run {number}) {}\n", run.task);
        let mut steps = run.steps.clone();
        if let Some(first) = steps.first_mut() {
            first.think = format!("(start of run {number}) {}", first.think);
        }
        transcript.steps.extend(steps);
    }
    transcript
}

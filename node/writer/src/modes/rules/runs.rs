//! Keeps every graded run of a program, and fills a window with the new ones and the most similar earlier ones.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use folklore_api::ApiResult;
use folklore_ingest::{Ingest, SourceId};
use folklore_model_jobs::Induction;
use folklore_protocol::{Lesson, LessonId, Outcome};
use folklore_recall::kind_of_work::work_tags;
use folklore_run_log::{CaseSource, Inquiry};
use folklore_store::run::Run;

use super::{
    Rules,
    pace::{self, PacedRun},
    relearning,
};
use crate::{
    case::CapturedRun,
    evidence::{
        Evidence, EvidenceEntry, MAX_COMPARED, MAX_READ_BYTES, MAX_RUNS_OF_AGENT, State, by_relevance, read_window,
        take_attempts,
    },
    input::JobInput,
    job_context::Kinship,
    reading_plan::MAX_CASES_OF_CALL,
    run_selection::RunSelection,
    terms::Terms,
};

/// A call is rare if its unread runs reach back over this part of a window, and over [`MIN_RARE_RUNS`]. It then reads
/// this many windows.
const RARE_FACTOR: usize = 4;
const MIN_RARE_RUNS: usize = 16;
/// The earlier runs of a rare call that are chosen by their words.
const RELEVANT_OF_RARE_CALL: usize = 12;

impl RunSelection for Rules {
    /// A coding agent's conversations have too little in common.
    fn takes(&self, settings: &Induction, source: &CaseSource) -> bool {
        settings.has_wide_window() && source.is_comparable()
    }

    fn reads(&self, settings: &Induction, input: &JobInput) -> bool {
        let is_ungraded_run = input.has_run() && input.grade.graded_ms == 0;
        input.source.is_history() || (self.takes(settings, &input.source) && !is_ungraded_run)
    }

    fn keeps_all_runs(&self) -> bool {
        true
    }

    fn hold_ms(&self, run: &EvidenceEntry, before: &[EvidenceEntry]) -> Option<u64> {
        Some(pace::hold_ms(PacedRun::of(run), &Vec::from_iter(before.iter().map(PacedRun::of))))
    }

    /// A burst of grades shares one call. A correction in words does not wait for it.
    fn delay(&self, evidence: &Evidence, input: &JobInput) -> Duration {
        match evidence.live_runs_for(&input.source, true).last() {
            Some(latest) if !input.grade.is_corrected_in_words => {
                pace::BURST.rest(input.grade.graded_ms, latest.graded_ms, evidence.ingest.now_ms())
            }
            _ => Duration::ZERO,
        }
    }

    fn fill_window(&self, evidence: &Evidence, input: &mut JobInput) -> ApiResult<bool> {
        match input.source.inquiry.clone() {
            Some(Inquiry::History { runs, .. }) => {
                let ids = BTreeSet::from_iter(&runs);
                let kept = evidence.entries().filter(|it| ids.contains(&it.id));
                let mut kept = BTreeMap::from_iter(kept.map(|it| (it.id, it)));
                fill_history(evidence, input, runs.iter().filter_map(|id| kept.remove(id)).collect())?;
            }
            Some(Inquiry::Relearning(progress)) => {
                let (chosen, new) = relearning::choose(evidence, &input.source, &progress);
                attach(evidence, input, None, &chosen, &new)?;
            }
            _ => fill_from_live_runs(evidence, input)?,
        }
        if input.new_grades().len() > 1 {
            // A report is about one conversation.
            input.source.unreported.clear();
        }
        Ok(true)
    }

    fn fill_from_import<'e>(
        &self,
        evidence: &'e Evidence,
        input: &mut JobInput,
        cases: Vec<&'e EvidenceEntry>,
    ) -> ApiResult<()> {
        fill_history(evidence, input, cases)
    }

    /// The job finds the failures in the evidence, with their corrections and with passes beside them.
    fn revision(&self, ingest: &Ingest, lesson: &Lesson, first: CapturedRun, _: &[Run]) -> CapturedRun {
        let source = CaseSource { work: work_tags(&lesson.tags).cloned().collect(), ..first.input.source };
        CapturedRun::of_inquiry(&source, Inquiry::Revision { lesson: lesson.id() }, ingest.now_ms())
    }
}

/// Adds the attempts at the run's task, then the agent's other new runs, and then earlier ones.
fn fill_from_live_runs(evidence: &Evidence, input: &mut JobInput) -> ApiResult<()> {
    let has_run = input.has_run();
    let (own, mut others) = evidence.own_and_others(input);
    let JobInput { source, job, .. } = &mut *input;
    let runs = evidence.live_runs_for(source, has_run);
    job.latest_passes = latest_passes(evidence, runs, source);
    job.is_rare = has_run && is_call_rare(runs, evidence.window);
    let window = if job.is_rare { (RARE_FACTOR * evidence.window).min(MAX_CASES_OF_CALL) } else { evidence.window };

    let mut chosen = own.map(|own| take_attempts(own, &mut others)).unwrap_or_default();
    let attempts = chosen.len();
    let (unread, mut settled): (Vec<_>, Vec<_>) = others.into_iter().partition(|it| it.state != State::Settled);
    let imported = evidence.imported.of_agent(source);
    // The failures that have led to a revision may still be held.
    if has_run || matches!(source.inquiry, Some(Inquiry::Revision { .. })) {
        let earlier = settled.len() + imported.len();
        chosen.extend(unread.into_iter().take(window - 1 - earlier.min(window / 2)));
    }
    let lessons = terms_of_lessons(&evidence.ingest, source)?;
    let wanted = Vec::from_iter(own.iter().chain(&chosen).map(|it| &it.terms).chain(&lessons).take(MAX_COMPARED));
    settled.extend(evidence.shortlist(imported, &wanted, source));
    let mut earlier = by_relevance(settled, &wanted);
    if job.is_rare && earlier.len() > RELEVANT_OF_RARE_CALL {
        // The latest runs are the passes between the new failures, and make the call a fair sample. More failures would
        // magnify the wrong grades, which are all that a right rule fails on.
        earlier[RELEVANT_OF_RARE_CALL..].sort_by_key(|it| Reverse(it.order()));
    }
    chosen.extend(earlier);
    let readable = readable(chosen.iter().copied().take(window - usize::from(has_run))).count();
    chosen.truncate(readable.max(attempts));
    attach(evidence, input, own, &chosen, &BTreeSet::new())
}

/// Adds some imported cases to an input as its new runs. If they are few, the agent's earlier runs follow.
pub(crate) fn fill_history<'e>(
    evidence: &'e Evidence,
    input: &mut JobInput,
    mut cases: Vec<&'e EvidenceEntry>,
) -> ApiResult<()> {
    let source = &input.source;
    cases.retain(|it| evidence.may_share_call(it, source));
    let new = BTreeSet::from_iter(cases.iter().map(|it| it.id));
    if !cases.is_empty() && cases.len() < evidence.window {
        let wanted = Vec::from_iter(cases.iter().map(|it| &it.terms).take(MAX_COMPARED));
        let mut imported = evidence.imported.of_agent(source);
        let held_out = source.held_out().map_or(&[][..], |it| &it.cases);
        imported.retain(|it| !new.contains(&it.id) && !held_out.contains(&it.id));
        let mut earlier = evidence.shortlist(imported, &wanted, source);
        let live = evidence.live_runs_for(source, false).iter();
        earlier.extend(live.filter(|it| it.state == State::Settled && evidence.may_share_call(it, source)));
        let room = evidence.window - cases.len();
        cases.extend(readable(by_relevance(earlier, &wanted).into_iter().take(room)));
    }
    attach(evidence, input, None, &cases, &new)
}

/// The first of some runs whose files are not too large to read together.
pub(in crate::modes) fn readable<'e>(
    runs: impl Iterator<Item = &'e EvidenceEntry>,
) -> impl Iterator<Item = &'e EvidenceEntry> {
    let mut bytes = 0;
    runs.take_while(move |run| {
        bytes += run.bytes;
        bytes <= MAX_READ_BYTES
    })
}

/// Reads the chosen runs into `input`, with the lessons that the new ones were given their tools, and the
/// latest system prompt.
pub(in crate::modes) fn attach(
    evidence: &Evidence,
    input: &mut JobInput,
    own: Option<&EvidenceEntry>,
    chosen: &[&EvidenceEntry],
    new: &BTreeSet<SourceId>,
) -> ApiResult<()> {
    input.job.given_lessons.extend(given_to(&input.source));
    let others = read_window(input, own, chosen, new)?;
    let JobInput { source, grade, job, .. } = input;
    let library = evidence.ingest.library();
    // A bank with examples gives those instead.
    job.has_precedents = library.keeps_cases(&source.bank) && !library.has_examples(&source.bank);
    let own_task = job.place.task;
    let kinship = |task| if own_task.is_some() && task == own_task { Kinship::SameTask } else { Kinship::OtherTask };
    job.place.kinship = kinship(own_task);
    let mut instructions_ms = if source.instructions.is_empty() { 0 } else { grade.graded_ms };
    for mut other in others {
        other.job.place.kinship = kinship(other.job.place.task);
        source.tool_fingerprints.add_missing(std::mem::take(&mut other.source.tool_fingerprints));
        if !other.job.place.is_earlier {
            job.given_lessons.extend(given_to(&other.source));
            for (name, definition) in std::mem::take(&mut other.source.tools) {
                source.tools.entry(name).or_insert(definition);
            }
        }
        if !other.source.instructions.is_empty() && other.grade.graded_ms > instructions_ms {
            source.instructions.clone_from(&other.source.instructions);
            instructions_ms = other.grade.graded_ms;
        }
        job.others.push(other.into_shown_run());
    }
    Ok(())
}

fn is_call_rare(runs: &[EvidenceEntry], window: usize) -> bool {
    let since_unread = runs.iter().skip_while(|it| it.state == State::Settled).count();
    runs.len() > window && since_unread >= MIN_RARE_RUNS.max(window / RARE_FACTOR)
}

/// Whether each of the latest `runs` has passed, as far back as no limit can have deleted one.
///
/// A sweep keeps the same number of passes and of failures, so that many of the latest runs are complete.
fn latest_passes(evidence: &Evidence, runs: &[EvidenceEntry], job: &CaseSource) -> Vec<bool> {
    let passes = runs.iter().filter(|it| it.rank.outcome == Outcome::Success).count();
    let complete = if evidence.is_crowded() { passes.max(runs.len() - passes) } else { runs.len() };
    let latest = runs.iter().rev().take(complete.min(MAX_RUNS_OF_AGENT));
    let counted = latest.filter(|it| {
        !evidence.is_set_aside(&it.id, it.graded_ms) && !evidence.is_import_set_aside(it.import_stamp_ms, job)
    });
    counted.map(|it| it.rank.outcome == Outcome::Success && !it.is_corrected).collect()
}

fn terms_of_lessons(ingest: &Ingest, source: &CaseSource) -> ApiResult<Vec<Terms>> {
    let mut terms = Vec::new();
    for id in source.inquiry.iter().flat_map(Inquiry::lessons) {
        terms.extend(ingest.catalogue().lesson(id)?.map(|lesson| Terms::of([lesson.text().as_str()])));
    }
    Ok(terms)
}

/// The lessons that a run is known to have been given.
fn given_to(run: &CaseSource) -> Vec<LessonId> {
    let mut lessons = run.unreported.clone();
    if let Some(Inquiry::Guess { given }) = &run.inquiry {
        lessons.extend(given);
    }
    lessons
}

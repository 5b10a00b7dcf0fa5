//! Claims an agent's runs with tools, and fills a window with the unread ones that have most to teach.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use folklore_api::{ApiResult, SCRIPT_TOOL};
use folklore_config::induction::DEFAULT_PROMPT_BYTES;
use folklore_ingest::Ingest;
use folklore_model_jobs::{Induction, shortened, tool_of};
use folklore_protocol::{Lesson, Outcome};
use folklore_recall::PLAYBOOK_TRACK;
use folklore_run_log::{CaseSource, Inquiry, RunTools};
use folklore_store::run::Run;

use super::{
    FEEDBACK_RUN_BYTES, FEEDBACK_RUNS_OF_CALL, Playbook, RUN_BYTES, RUNS_OF_CALL,
    pace::{self, History, MAX_FEEDBACK_RUNS, PacedRun, YOUNG_RUNS},
    signals,
};
use crate::{
    case::CapturedRun,
    evidence::{Evidence, EvidenceEntry, Habit, State},
    input::JobInput,
    interest::is_worth_reflection,
    job_context::PassedOver,
    modes::rules,
    run_selection::{Burst, RunSelection},
    terms::Frequencies,
};

/// With fewer calls, a run that went well has no way to shorten.
const MIN_CALLS: usize = 2;
/// A graded run with fewer calls, or within [`RUN_BYTES`], is a decision unless its agent has a playbook. The
/// rules mode compares dozens of those.
const MIN_CALLS_OF_GRADED_RUN: usize = 5;
/// The new runs of a call, if they are short, and the earlier ones of which it shows an outline.
const MAX_NEW_RUNS: usize = 12;
pub(super) const EARLIER_RUNS: usize = 4;
const FEEDBACK_ROOM: usize = FEEDBACK_RUNS_OF_CALL * FEEDBACK_RUN_BYTES;
const CALLS_OF_IMPORT: usize = 3;
/// The room for one tool's definition, and for all that are kept with a run.
const TOOL_BYTES: usize = 2_000;
const TOOLS_BYTES: usize = 12_000;
/// A burst of runs has ended after this gap. Its first run waits no longer than the limit.
const BURST: Burst = Burst { max_gap: Duration::from_secs(2), max_length: Duration::from_secs(15) };

impl RunSelection for Playbook {
    fn track(&self) -> Option<&'static str> {
        Some(PLAYBOOK_TRACK)
    }

    /// A run with a right answer is a decision, whatever its agent does otherwise.
    fn claims(&self, settings: &Induction, run: &JobInput, habit: Habit) -> bool {
        let JobInput { source, grade, transcript, .. } = run;
        if !settings.has_playbooks() || !source.is_comparable() || grade.expected.is_some() {
            return false;
        }
        let has_script = transcript.steps.iter().any(|step| tool_of(step) == Some(SCRIPT_TOOL));
        if !source.failed_routines.is_empty() || (has_script && grade.has_feedback()) {
            return true;
        }
        let calls = transcript.steps.iter().filter(|step| step.is_call()).count();
        if grade.outcome != Outcome::Unknown || grade.correction.is_some() {
            let bytes: usize = transcript.texts().iter().map(|(_, text)| text.len()).sum();
            return habit == Habit::HasPlaybook || (calls >= MIN_CALLS_OF_GRADED_RUN && bytes > RUN_BYTES);
        }
        let reads_complaint = habit == Habit::HasPlaybook || (habit == Habit::Unknown && calls > 0);
        calls >= MIN_CALLS
            || (calls > 0 && is_worth_reflection(source, transcript))
            || (reads_complaint && grade.has_feedback())
    }

    /// After a handoff, a run belongs to the agent that has made most of its calls.
    fn prepare(&self, run: &mut JobInput, tools: RunTools) {
        run.source.signals = signals::of(run, &tools.definitions);
        // The writer is not asked to rate a playbook that it rewrites.
        run.source.unreported.clear();
        let called = Vec::from_iter(run.transcript.steps.iter().filter_map(tool_of));
        let setup = tools.setup;
        run.source.tool_fingerprints = setup.all_tools();
        if let Some(successor) = setup.successor {
            let own = called.iter().filter(|tool| setup.offered.has_name(tool));
            run.source.work = if 2 * own.count() >= called.len() { successor } else { setup.first_work };
        }
        run.source.hidden_hosts = setup.hidden_hosts;
        run.source.tools = kept_definitions(tools.definitions, &called);
    }

    fn takes(&self, _: &Induction, source: &CaseSource) -> bool {
        source.track.as_deref() == self.track()
    }

    fn keeps_all_runs(&self) -> bool {
        true
    }

    fn hold_ms(&self, run: &EvidenceEntry, before: &[EvidenceEntry]) -> Option<u64> {
        pace::hold_ms(PacedRun::of(run), &Vec::from_iter(before.iter().map(PacedRun::of)))
    }

    /// A burst of runs shares one call, until that is full.
    fn delay(&self, evidence: &Evidence, input: &JobInput) -> Duration {
        let runs = evidence.live_runs_for(&input.source, true);
        let unread = runs.iter().filter(|it| it.state != State::Settled).count();
        let Some(latest) = runs.last().filter(|_| unread < RUNS_OF_CALL) else { return Duration::ZERO };
        BURST.rest(input.grade.graded_ms, latest.graded_ms, evidence.ingest.now_ms())
    }

    fn fill_window(&self, evidence: &Evidence, input: &mut JobInput) -> ApiResult<bool> {
        let is_readable = match input.source.inquiry {
            // Sites share their agent's environment, so another site's merge needs no second reading of the runs.
            Some(Inquiry::Verification { .. }) => false,
            Some(Inquiry::Merge { .. }) => true,
            Some(Inquiry::History { .. } | Inquiry::Relearning(_)) => rules::MODE.runs.fill_window(evidence, input)?,
            Some(Inquiry::Revision { .. } | Inquiry::Guess { .. }) | None => {
                fill_from_live_runs(evidence, input)?;
                true
            }
        };
        set_up_job(evidence, input);
        Ok(is_readable)
    }

    /// Every run with feedback is read. Of the others, a few calls show an environment, however many a log has. The
    /// latest runs are read last.
    fn plan_import(&self, cases: &[&EvidenceEntry]) -> Option<Vec<Vec<usize>>> {
        let all = Vec::from_iter(cases.iter().map(|it| PacedRun::of(it)));
        let history = History::new(&all, 0);
        let wanted = CALLS_OF_IMPORT * RUNS_OF_CALL;
        let (with_feedback, others): (Vec<usize>, Vec<usize>) = (0..all.len()).partition(|at| all[*at].has_feedback);
        let (notable, routine): (Vec<usize>, Vec<usize>) =
            others.into_iter().partition(|at| history.is_notable(all[*at]));
        let mut chosen = in_turn(spread(notable, wanted), spread(routine, wanted));
        chosen.truncate(wanted);
        chosen.sort_unstable();

        let bytes: usize = with_feedback.iter().map(|at| (cases[*at].bytes as usize).min(FEEDBACK_RUN_BYTES)).sum();
        let for_feedback = bytes.div_ceil(FEEDBACK_ROOM).max(with_feedback.len().div_ceil(MAX_FEEDBACK_RUNS));
        let others_of_call = if with_feedback.is_empty() { RUNS_OF_CALL } else { MAX_NEW_RUNS };
        let calls = for_feedback.max(chosen.len().div_ceil(others_of_call));
        let share = |runs: &[usize], call: usize| {
            runs[(call * runs.len()).div_ceil(calls)..((call + 1) * runs.len()).div_ceil(calls)].to_vec()
        };
        let plan = (0..calls).map(|call| [share(&with_feedback, call), share(&chosen, call)].concat());
        Some(plan.filter(|runs| !runs.is_empty()).collect())
    }

    fn fill_from_import<'e>(
        &self,
        evidence: &'e Evidence,
        input: &mut JobInput,
        cases: Vec<&'e EvidenceEntry>,
    ) -> ApiResult<()> {
        rules::fill_history(evidence, input, cases)?;
        set_up_job(evidence, input);
        Ok(())
    }

    fn revision(&self, ingest: &Ingest, lesson: &Lesson, first: CapturedRun, runs: &[Run]) -> CapturedRun {
        rules::MODE.runs.revision(ingest, lesson, first, runs)
    }
}

/// Call it once the window is filled.
fn set_up_job(evidence: &Evidence, input: &mut JobInput) {
    input.job.omits_task = true;
    if evidence.settings().configured.prompt_bytes.is_none() {
        let for_feedback = if input.has_feedback() { FEEDBACK_ROOM } else { 0 };
        input.job.extra_bytes = (RUNS_OF_CALL * RUN_BYTES + for_feedback).saturating_sub(DEFAULT_PROMPT_BYTES);
    }
}

/// Adds the unread runs, those with feedback first, and then some that were read. Once the playbook is no longer young,
/// one call stands for all unread runs without feedback, whether they fit or not.
fn fill_from_live_runs(evidence: &Evidence, input: &mut JobInput) -> ApiResult<()> {
    let (own, others) = evidence.own_and_others(input);
    let (mut read, mut unread): (Vec<&EvidenceEntry>, Vec<&EvidenceEntry>) =
        others.iter().partition(|it| it.state == State::Settled);
    if !input.has_run() {
        // A revision reads the latest runs again.
        unread.extend(read.split_off(read.len().saturating_sub(RUNS_OF_CALL)));
    }
    let all = Vec::from_iter(read.iter().chain(&unread).map(|it| PacedRun::of(it)));
    let history = History::new(&all, read.len());
    let (mut new, unread): (Vec<_>, Vec<_>) = unread.into_iter().partition(|it| it.has_feedback);
    new.truncate(MAX_FEEDBACK_RUNS - usize::from(input.grade.has_feedback()));
    if read.len() >= YOUNG_RUNS {
        let name = |it: &&EvidenceEntry| PassedOver {
            graded_ms: it.graded_ms,
            conversation_hash: it.conversation_hash.clone(),
        };
        input.job.passed_over = unread.iter().map(name).collect();
    }
    let earlier = earlier_runs(read, own.into_iter().chain(new.iter().copied()));
    let (mut notable, routine): (Vec<_>, Vec<_>) =
        unread.into_iter().rev().partition(|it| history.is_notable(PacedRun::of(it)));
    notable.sort_by_key(|it| !PacedRun::of(it).has_failed_routine());
    new.extend(in_turn(notable, routine).into_iter().take(MAX_NEW_RUNS - 1));
    let ids = BTreeSet::from_iter(new.iter().map(|it| it.id));
    let chosen = new.into_iter().chain(earlier);
    rules::attach(evidence, input, own, &Vec::from_iter(rules::readable(chosen)), &ids)
}

/// The latest of the `read` runs that have no feedback. If some `new` runs have any, the most similar ones instead.
fn earlier_runs<'e>(
    mut read: Vec<&'e EvidenceEntry>,
    new: impl Iterator<Item = &'e EvidenceEntry>,
) -> Vec<&'e EvidenceEntry> {
    read.retain(|it| !it.has_feedback);
    read.reverse();
    let wanted = Vec::from_iter(new.filter(|it| it.has_feedback).map(|it| &it.terms));
    if !wanted.is_empty() {
        let frequencies = Frequencies::of(read.iter().map(|it| &it.terms));
        read.sort_by_cached_key(|run| Reverse(wanted.iter().map(|it| frequencies.similarity(it, &run.terms)).max()));
    }
    read.truncate(EARLIER_RUNS);
    read
}

/// Two notable runs, then a routine one, and so on. A stuck run teaches most beside one that went well.
fn in_turn<T>(notable: Vec<T>, routine: Vec<T>) -> Vec<T> {
    let mut ordered = Vec::new();
    let mut routine = routine.into_iter();
    for (run, number) in notable.into_iter().zip(1_usize..) {
        ordered.push(run);
        if number.is_multiple_of(2) {
            ordered.extend(routine.next());
        }
    }
    ordered.extend(routine);
    ordered
}

/// Up to `count` positions at equal distances, the latest first.
fn spread(positions: Vec<usize>, count: usize) -> Vec<usize> {
    let distance = (positions.len() / count).max(1);
    positions.into_iter().rev().step_by(distance).take(count).collect()
}

/// The definitions that fit their room, those of the `called` tools first.
fn kept_definitions(definitions: BTreeMap<String, String>, called: &[&str]) -> BTreeMap<String, String> {
    let mut definitions = Vec::from_iter(definitions);
    definitions.sort_by_key(|(name, _)| !called.contains(&name.as_str()));
    let mut kept = BTreeMap::new();
    let mut room = TOOLS_BYTES;
    for (name, definition) in definitions {
        let definition = shortened(&definition, TOOL_BYTES);
        if definition.len() <= room {
            room -= definition.len();
            kept.insert(name, definition);
        }
    }
    kept
}

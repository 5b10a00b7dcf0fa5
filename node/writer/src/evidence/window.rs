//! The parts from which a mode builds its *window*: the kept runs that a job reads beside its own.

use std::{cmp::Reverse, collections::BTreeSet};

use folklore_api::ApiResult;
use folklore_ingest::SourceId;
use folklore_run_log::CaseSource;

use super::{
    Evidence, MAX_ATTEMPTS,
    entry::{EvidenceEntry, State},
};
use crate::{
    input::JobInput,
    job_context::RunPosition,
    terms::{Frequencies, Terms},
};

/// Grades wait while a window is filled, so that is bounded: by the new runs and lessons that earlier runs are compared
/// with, and by the size of the files that are read.
pub(crate) const MAX_COMPARED: usize = 16;
pub(crate) const MAX_READ_BYTES: u64 = 8 * 1024 * 1024;
/// Of an agent's imported cases, so many that share rare words with the new runs are compared with them in full.
const MAX_SHORTLIST: usize = 500;

impl Evidence {
    /// Those of some imported cases that are still kept, and that a job may read.
    pub fn read_imported(&self, ids: &BTreeSet<SourceId>, job: &CaseSource) -> ApiResult<Vec<JobInput>> {
        let mut cases = Vec::new();
        for entry in self.imported.entries().filter(|it| ids.contains(&it.id) && self.may_share_call(it, job)) {
            cases.extend(entry.read()?.map(|case| case.input));
        }
        Ok(cases)
    }

    /// The live runs of a job's agent. A job without a run of its own may take those of any agent that it is for.
    pub fn live_runs_for(&self, source: &CaseSource, has_run: bool) -> &[EvidenceEntry] {
        let mut agent = self.agent_of(source);
        if !has_run {
            agent = agent.or_else(|| self.agents.iter().find(|it| it.gets_lessons_of(source)));
        }
        agent.map_or(&[], |agent| &agent.runs)
    }

    /// The entry of a job's own run, and the other live runs of its agent that may share its call.
    pub fn own_and_others(&self, input: &JobInput) -> (Option<&EvidenceEntry>, Vec<&EvidenceEntry>) {
        let source = &input.source;
        let id = source.id();
        let runs = self.live_runs_for(source, input.has_run());
        let others = runs.iter().filter(|it| it.id != id && self.may_share_call(it, source));
        (runs.iter().find(|it| it.id == id), others.collect())
    }

    /// The imported cases that may enter a window: the latest ones, and those that share the rarest words with `wanted`.
    pub fn shortlist<'e>(
        &self,
        mut cases: Vec<&'e EvidenceEntry>,
        wanted: &[&Terms],
        source: &CaseSource,
    ) -> Vec<&'e EvidenceEntry> {
        cases.sort_unstable_by_key(|it| Reverse(it.order()));
        if cases.len() > self.window + MAX_SHORTLIST {
            let mut older = cases.split_off(self.window);
            let frequencies = Frequencies::of_wanted(wanted, older.iter().map(|it| &it.terms));
            older.sort_by_cached_key(|it| Reverse(frequencies.weight_of_known(&it.terms)));
            cases.extend(older.into_iter().take(MAX_SHORTLIST));
        }
        cases.retain(|it| self.may_share_call(it, source));
        cases
    }

    /// A correction that may take back what its run has taught needs its own call.
    pub fn may_share_call(&self, run: &EvidenceEntry, job: &CaseSource) -> bool {
        let is_new_correction = run.may_take_back && run.state != State::Settled;
        self.is_stored(run)
            && !self.is_set_aside(&run.id, run.graded_ms)
            && !self.is_import_set_aside(run.import_stamp_ms, job)
            && (!is_new_correction || self.ingest.sources().lessons_of(&run.id).is_empty())
    }
}

/// Equal prompts alone do not make attempts, because each case may be in a tool's result.
fn are_attempts(one: &EvidenceEntry, other: &EvidenceEntry) -> bool {
    one.task == other.task && one.rank.score.or(other.rank.score).is_some() && !one.is_corrected && !other.is_corrected
}

/// Takes out attempts at the task of `own`: the best, the worst, the unread ones, and then the latest.
pub(crate) fn take_attempts<'e>(own: &EvidenceEntry, others: &mut Vec<&'e EvidenceEntry>) -> Vec<&'e EvidenceEntry> {
    let mut attempts = Vec::from_iter(others.iter().copied().filter(|it| are_attempts(own, it)));
    attempts.sort_by(|one, other| one.rank.compare(&other.rank));
    let extremes = [attempts.first(), attempts.last()].map(|it| it.map(|it| it.id));
    attempts.sort_by_key(|it| (!extremes.contains(&Some(it.id)), it.state == State::Settled, Reverse(it.graded_ms)));
    attempts.truncate(MAX_ATTEMPTS - 1);
    others.retain(|other| attempts.iter().all(|attempt| attempt.id != other.id));
    attempts
}

/// In turn the most similar failure, the most similar pass and the latest run. A limit shows only between failures and
/// passes, and a change of policy only in the latest runs.
pub(crate) fn by_relevance<'e>(mut runs: Vec<&'e EvidenceEntry>, wanted: &[&Terms]) -> Vec<&'e EvidenceEntry> {
    let frequencies = Frequencies::of(runs.iter().map(|it| &it.terms));
    runs.sort_by_key(|it| Reverse(it.order()));
    let latest = runs.clone();
    runs.sort_by_cached_key(|run| Reverse(wanted.iter().map(|it| frequencies.similarity(it, &run.terms)).max()));
    let (failures, passes): (Vec<_>, Vec<_>) = runs.into_iter().partition(|it| it.is_failure);
    let mut ordered = Vec::new();
    let mut seen = BTreeSet::new();
    for rank in 0..latest.len() {
        for run in [&failures, &passes, &latest].into_iter().filter_map(|list| list.get(rank)) {
            if seen.insert(run.id) {
                ordered.push(*run);
            }
        }
    }
    ordered
}

/// Reads the chosen runs, and numbers them together with that of `input`. The `new` ones count as unread, whatever
/// their state. `input` then has the strictest privacy of any of them.
pub(crate) fn read_window(
    input: &mut JobInput,
    own: Option<&EvidenceEntry>,
    chosen: &[&EvidenceEntry],
    new: &BTreeSet<SourceId>,
) -> ApiResult<Vec<JobInput>> {
    let JobInput { source, grade, job, .. } = input;
    let own_order = own.map_or((grade.graded_ms, grade.graded_ms), EvidenceEntry::order);
    let mut orders = Vec::from_iter(chosen.iter().map(|it| it.order()));
    if grade.graded_ms != 0 {
        orders.push(own_order);
    }
    let number = |order: (u64, u64)| orders.iter().filter(|other| **other <= order).count();
    let task = |run: &EvidenceEntry| {
        let attempts = chosen.iter().chain(&own).filter(|it| it.id != run.id && are_attempts(run, it));
        attempts.map(|it| number(it.order().min(run.order()))).min()
    };
    job.place.number = number(own_order);
    job.place.task = own.and_then(task);
    let mut others = Vec::new();
    for kept in chosen {
        let Some(mut other) = kept.read()?.map(|run| run.input) else { continue };
        let is_earlier = kept.state == State::Settled && !new.contains(&kept.id);
        other.job.place =
            RunPosition { number: number(kept.order()), task: task(kept), is_earlier, ..RunPosition::default() };
        let theirs = &other.source;
        source.began_ms = source.began_ms.min(theirs.began_ms);
        source.serves_callers |= theirs.serves_callers;
        source.drops_personal |= theirs.drops_personal;
        source.is_control |= theirs.is_control;
        // Attempts with different scores show what is better, so the writer need not guess.
        if own.is_some_and(|own| are_attempts(own, kept) && own.rank.compare(&kept.rank).is_ne()) {
            source.inquiry = None;
        }
        others.push(other);
    }
    Ok(others)
}

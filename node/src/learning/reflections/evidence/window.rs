//! Chooses the kept runs that a job reads beside its own.

mod relearning;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use folklore_protocol::{LessonId, Outcome};

use super::{
    Evidence, MAX_ATTEMPTS, MAX_BYTES, MAX_RUNS, MAX_RUNS_OF_AGENT,
    entry::{Entry, State},
};
use crate::{
    api::Answer,
    learning::ingest::SourceId,
    learning::reflections::{
        digest::Digest,
        job_context::Place,
        reading_plan::MAX_CASES_OF_CALL,
        source::{Inquiry, Source},
        terms::{Frequencies, Terms},
    },
};

/// Grades wait while a window is filled, so that is bounded: by the new runs and lessons that earlier runs are compared
/// with, and by the size of the files that are read.
const MAX_COMPARED: usize = 16;
const MAX_READ_BYTES: u64 = 8 * 1024 * 1024;
/// Of an agent's imported cases, so many that share rare words with the new runs are compared with them in full.
const MAX_SHORTLIST: usize = 500;
/// A call is rare if its unread runs reach back over this part of a window, and over [`MIN_RARE_RUNS`]. It then reads
/// this many windows.
const RARE_FACTOR: usize = 4;
const MIN_RARE_RUNS: usize = 16;
/// The earlier runs of a rare call that are chosen by their words.
const RELEVANT_OF_RARE_CALL: usize = 12;

impl Evidence {
    /// Adds the other runs to a digest, the most important first.
    pub fn fill_window(&self, digest: &mut Digest) -> Answer<()> {
        let has_run = digest.has_run();
        let Digest { source, grade, job, .. } = &mut *digest;
        job.writes_rules = self.writes_rules(source) && (grade.graded_ms != 0 || !has_run);
        job.place = Place { number: 1, ..Place::default() };
        if let Some(Inquiry::History { runs, .. }) = &source.inquiry {
            let ids = BTreeSet::from_iter(runs);
            let mut kept = BTreeMap::from_iter(self.entries().filter(|it| ids.contains(&it.id)).map(|it| (it.id, it)));
            let cases = Vec::from_iter(runs.iter().filter_map(|id| kept.remove(id)));
            return self.fill_history(digest, cases);
        }
        if !job.writes_rules && grade.graded_ms == 0 {
            return Ok(());
        }
        if let Some(relearning) = source.relearning().cloned() {
            return self.fill_relearning(digest, &relearning);
        }
        let runs = self.live_runs_for(source, has_run);
        let own = runs.iter().find(|it| it.id == source.id());
        let mut others =
            Vec::from_iter(runs.iter().filter(|it| it.id != source.id() && self.may_share_call(it, source)));
        let mut chosen = own.map(|own| take_attempts(own, &mut others)).unwrap_or_default();
        if job.writes_rules {
            job.has_precedents = self.gives_precedents(source);
            job.latest_passes = self.latest_passes(runs, source);
            let (unread, mut settled): (Vec<_>, Vec<_>) = others.into_iter().partition(|it| it.state != State::Settled);
            let imported = self.imported.of_agent(source);
            let attempts = chosen.len();
            job.is_rare = has_run && self.is_call_rare(runs);
            let window = if job.is_rare { (RARE_FACTOR * self.window).min(MAX_CASES_OF_CALL) } else { self.window };
            // The failures that have led to a revision may still be held.
            if has_run || matches!(source.inquiry, Some(Inquiry::Revision { .. })) {
                let earlier = settled.len() + imported.len();
                chosen.extend(unread.into_iter().take(window - 1 - earlier.min(window / 2)));
            }
            let lessons = self.terms_of_lessons(source)?;
            let wanted =
                Vec::from_iter(own.iter().chain(&chosen).map(|it| &it.terms).chain(&lessons).take(MAX_COMPARED));
            settled.extend(self.shortlist(imported, &wanted, source));
            let mut earlier = by_relevance(settled, &wanted);
            if job.is_rare && earlier.len() > RELEVANT_OF_RARE_CALL {
                // The latest runs are the passes between the new failures, and make the call a fair sample. More
                // failures would magnify the wrong grades, which are all that a right rule fails on.
                earlier[RELEVANT_OF_RARE_CALL..].sort_by_key(|it| Reverse(it.order()));
            }
            chosen.extend(earlier);
            let mut bytes = 0;
            let readable = chosen.iter().take(window - usize::from(has_run)).take_while(|run| {
                bytes += run.bytes;
                bytes <= MAX_READ_BYTES
            });
            chosen.truncate(readable.count().max(attempts));
        } else if own.is_some_and(|own| is_ordinary_pass(own, &chosen)) {
            chosen.clear();
        }
        attach(digest, own, &chosen, &BTreeSet::new())
    }

    /// Adds some imported cases to a digest as its new runs. If they are few, the agent's earlier runs follow.
    pub fn fill_history<'e>(&'e self, digest: &mut Digest, mut cases: Vec<&'e Entry>) -> Answer<()> {
        digest.job.writes_rules = true;
        digest.job.has_precedents = self.gives_precedents(&digest.source);
        let source = &digest.source;
        cases.retain(|it| self.may_share_call(it, source));
        let new = BTreeSet::from_iter(cases.iter().map(|it| it.id));
        if !cases.is_empty() && cases.len() < self.window {
            let wanted = Vec::from_iter(cases.iter().map(|it| &it.terms).take(MAX_COMPARED));
            let mut imported = self.imported.of_agent(source);
            let held_out = source.held_out().map_or(&[][..], |it| &it.cases);
            imported.retain(|it| !new.contains(&it.id) && !held_out.contains(&it.id));
            let mut earlier = self.shortlist(imported, &wanted, source);
            let live = self.live_runs_for(source, false).iter();
            earlier.extend(live.filter(|it| it.state == State::Settled && self.may_share_call(it, source)));
            let mut bytes = 0;
            let readable =
                by_relevance(earlier, &wanted).into_iter().take(self.window - cases.len()).take_while(|run| {
                    bytes += run.bytes;
                    bytes <= MAX_READ_BYTES
                });
            cases.extend(readable);
        }
        attach(digest, None, &cases, &new)
    }

    /// Those of some imported cases that are still kept, and that a job may read.
    pub fn read_imported(&self, ids: &BTreeSet<SourceId>, job: &Source) -> Answer<Vec<Digest>> {
        let mut cases = Vec::new();
        for entry in self.imported.entries().filter(|it| ids.contains(&it.id) && self.may_share_call(it, job)) {
            cases.extend(entry.read()?.map(|case| case.digest));
        }
        Ok(cases)
    }

    fn is_call_rare(&self, runs: &[Entry]) -> bool {
        let since_unread = runs.iter().skip_while(|it| it.state == State::Settled).count();
        runs.len() > self.window && since_unread >= MIN_RARE_RUNS.max(self.window / RARE_FACTOR)
    }

    /// Whether each of the latest `runs` has passed, as far back as no limit can have deleted one.
    ///
    /// A sweep keeps the same number of passes and of failures, so that many of the latest runs are complete.
    fn latest_passes(&self, runs: &[Entry], job: &Source) -> Vec<bool> {
        let bytes: u64 = self.live_entries().map(|it| it.bytes).sum();
        let is_crowded = self.live_entries().count() >= MAX_RUNS / 8 * 7 || bytes >= MAX_BYTES / 8 * 7;
        let passes = runs.iter().filter(|it| it.rank.outcome == Outcome::Success).count();
        let complete = if is_crowded { passes.max(runs.len() - passes) } else { runs.len() };
        let latest = runs.iter().rev().take(complete.min(MAX_RUNS_OF_AGENT));
        let counted = latest.filter(|it| {
            !self.is_set_aside(&it.id, it.graded_ms) && !self.is_import_set_aside(it.import_stamp_ms, job)
        });
        counted.map(|it| it.rank.outcome == Outcome::Success && !it.is_corrected).collect()
    }

    /// A bank with examples gives those instead.
    fn gives_precedents(&self, job: &Source) -> bool {
        let library = self.ingest.library();
        library.keeps_cases(&job.bank) && !library.has_examples(&job.bank)
    }

    /// The live runs of a job's agent. A job without a run of its own may take those of any agent that it is for.
    fn live_runs_for(&self, source: &Source, has_run: bool) -> &[Entry] {
        let mut agent = self.agent_of(source);
        if !has_run {
            agent = agent.or_else(|| self.agents.iter().find(|it| it.gets_lessons_of(source)));
        }
        agent.map_or(&[], |agent| &agent.runs)
    }

    /// The imported cases that may enter a window: the latest ones, and those that share the rarest words with `wanted`.
    fn shortlist<'e>(&self, mut cases: Vec<&'e Entry>, wanted: &[&Terms], source: &Source) -> Vec<&'e Entry> {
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

    /// The correction of a run that has taught something needs its own call, which may take that back.
    fn may_share_call(&self, run: &Entry, job: &Source) -> bool {
        let is_new_correction = run.is_corrected && run.state != State::Settled;
        self.is_stored(run)
            && !self.is_set_aside(&run.id, run.graded_ms)
            && !self.is_import_set_aside(run.import_stamp_ms, job)
            && (!is_new_correction || self.ingest.sources().lessons_of(&run.id).is_empty())
    }

    fn terms_of_lessons(&self, source: &Source) -> Answer<Vec<Terms>> {
        let mut terms = Vec::new();
        for id in source.inquiry.iter().flat_map(Inquiry::lessons) {
            terms.extend(self.ingest.catalogue().lesson(id)?.map(|lesson| Terms::of([lesson.text().as_str()])));
        }
        Ok(terms)
    }
}

/// Whether a pass lies within the range of the attempts that were read before, so that comparing it shows nothing.
fn is_ordinary_pass(run: &Entry, attempts: &[&Entry]) -> bool {
    run.rank.outcome == Outcome::Success
        && attempts.iter().all(|it| it.state == State::Settled)
        && attempts.iter().any(|it| run.rank.compare(&it.rank).is_le())
        && attempts.iter().any(|it| run.rank.compare(&it.rank).is_ge())
}

/// Equal prompts alone do not make attempts, because each case may be in a tool's result.
fn are_attempts(one: &Entry, other: &Entry) -> bool {
    one.task == other.task && one.rank.score.or(other.rank.score).is_some() && !one.is_corrected && !other.is_corrected
}

/// Takes out attempts at the task of `own`: the best, the worst, the unread ones, and then the latest.
fn take_attempts<'e>(own: &Entry, others: &mut Vec<&'e Entry>) -> Vec<&'e Entry> {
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
fn by_relevance<'e>(mut runs: Vec<&'e Entry>, wanted: &[&Terms]) -> Vec<&'e Entry> {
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

/// The lessons that a run is known to have been given.
fn given_to(run: &Source) -> Vec<LessonId> {
    let mut lessons = run.unreported.clone();
    if let Some(Inquiry::Guess { given }) = &run.inquiry {
        lessons.extend(given);
    }
    lessons
}

/// Reads the chosen runs into `digest`, which then has the strictest privacy of any of them. The `new` ones count as
/// unread, whatever their state.
fn attach(digest: &mut Digest, own: Option<&Entry>, chosen: &[&Entry], new: &BTreeSet<SourceId>) -> Answer<()> {
    let Digest { source, grade, job, .. } = digest;
    let own_order = own.map_or((grade.graded_ms, grade.graded_ms), Entry::order);
    let mut orders = Vec::from_iter(chosen.iter().map(|it| it.order()));
    if grade.graded_ms != 0 {
        orders.push(own_order);
    }
    let number = |order: (u64, u64)| orders.iter().filter(|other| **other <= order).count();
    let task = |run: &Entry| {
        let attempts = chosen.iter().chain(&own).filter(|it| it.id != run.id && are_attempts(run, it));
        attempts.map(|it| number(it.order().min(run.order()))).min()
    };
    job.place.number = number(own_order);
    job.place.task = own.and_then(task);
    if job.writes_rules {
        job.given_lessons.extend(given_to(source));
    }
    let mut instructions_ms = if source.instructions.is_empty() { 0 } else { grade.graded_ms };
    for kept in chosen {
        let Some(mut other) = kept.read()?.map(|run| run.digest) else { continue };
        let is_earlier = kept.state == State::Settled && !new.contains(&kept.id);
        other.job.place = Place { number: number(kept.order()), task: task(kept), is_earlier };
        let theirs = &other.source;
        if job.writes_rules && !is_earlier {
            job.given_lessons.extend(given_to(theirs));
        }
        source.began_ms = source.began_ms.min(theirs.began_ms);
        source.serves_callers |= theirs.serves_callers;
        source.drops_personal |= theirs.drops_personal;
        source.is_control |= theirs.is_control;
        if job.writes_rules && !theirs.instructions.is_empty() && kept.graded_ms > instructions_ms {
            source.instructions.clone_from(&theirs.instructions);
            instructions_ms = kept.graded_ms;
        }
        // Attempts with different scores show what is better, so the writer need not guess.
        if own.is_some_and(|own| are_attempts(own, kept) && own.rank.compare(&kept.rank).is_ne()) {
            source.inquiry = None;
        }
        job.others.push(other.into_shown_run());
    }
    Ok(())
}

//! Shares a prompt's room between new and earlier runs.
//!
//! A new run is added whole, or waits for the next call. Earlier runs share the rest, and are shortened before they are
//! left out. Each run is charged its [allowance], and the caller measures the prompt that results.

use folklore_model_jobs::{DETAILS, Detail, MIN_SHARED_BYTES, corrected_details};

use crate::{job_context::ShownRun, reflection::runs::render_remarks};

/// Earlier runs are shortened until so many fit. Shortening them further could cost the facts that decided them.
const WANTED_EARLIER_RUNS: usize = 16;
/// A tool's result of ordinary length is cut only if fewer would fit otherwise.
const MIN_EARLIER_RUNS: usize = 4;
/// The allowance for a text's label and quotation marks, and for a run's heading.
const LABEL_BYTES: usize = 24;

/// How much of each part a prompt shows.
#[derive(Clone, Copy)]
pub(super) struct Layout {
    pub new: Detail,
    pub earlier: Detail,
    pub instructions_bytes: usize,
}

/// The runs that fit `room`, of which new ones leave up to `max_reserved` to the earlier ones. Sets the detail of those.
pub(super) fn choose(runs: &[ShownRun], room: usize, max_reserved: usize, layout: &mut Layout) -> Vec<ShownRun> {
    let (earlier, new): (Vec<_>, Vec<_>) = runs.iter().partition(|run| run.place.is_earlier);
    let whole = corrected_details()[0];
    let reserved = earlier.iter().map(|run| allowance(run, &whole)).sum::<usize>().min(max_reserved);
    let new: Vec<_> = new.into_iter().filter(|run| allowance(run, &layout.new) == allowance(run, &whole)).collect();
    let (new, used) = fitting(&new, &whole, room - reserved);
    let mut chosen = Vec::new();
    for (detail, wanted) in earlier_details() {
        if chosen.len() >= earlier.len().min(wanted) {
            break;
        }
        let (fitted, _) = fitting(&earlier, &detail, room - used);
        if fitted.len() > chosen.len() {
            layout.earlier = detail;
            chosen = fitted;
        }
    }
    new.into_iter().chain(chosen).cloned().collect()
}

/// Leaves out the new runs from the first that would be shortened, so that none is read before an older one.
pub(super) fn keep_order(runs: &mut Vec<ShownRun>, layout: &Layout) {
    let whole = corrected_details()[0];
    let mut has_gap = false;
    runs.retain(|run| {
        has_gap |= !run.place.is_earlier && allowance(run, &layout.new) != allowance(run, &whole);
        run.place.is_earlier || !has_gap
    });
}

/// The details to try for earlier runs, each with the number of runs that makes it unnecessary.
fn earlier_details() -> Vec<(Detail, usize)> {
    let [whole, shorter @ .., shortest] = corrected_details();
    let terse = [DETAILS[0], DETAILS[1]].map(Detail::with_least_prose);
    let mut with_facts = whole.losing_prose().to_vec();
    with_facts.extend(shorter.into_iter().chain([shortest]).map(Detail::with_least_prose));
    with_facts.extend(terse.map(|detail| detail.with_outputs_of(shortest)));
    let with_facts = with_facts.into_iter().map(|detail| (detail, WANTED_EARLIER_RUNS));
    with_facts.chain(terse.map(|detail| (detail, MIN_EARLIER_RUNS))).collect()
}

/// The first runs that fit `room`, and their size.
fn fitting<'r>(runs: &[&'r ShownRun], detail: &Detail, room: usize) -> (Vec<&'r ShownRun>, usize) {
    let mut chosen = Vec::new();
    let mut used = 0;
    for run in runs {
        let mut size = allowance(run, detail);
        // Attempts at a task share most of their text, and a new one that is left out needs a further call.
        if run.place.task.is_some() && !run.place.is_earlier {
            size -= shared_allowance(run, &chosen, detail);
        }
        if used + size <= room {
            used += size;
            chosen.push(*run);
        }
    }
    (chosen, used)
}

/// The room that is set aside for a run that shares no text with others.
pub(super) fn allowance(run: &ShownRun, detail: &Detail) -> usize {
    let texts =
        run.transcript.shown_texts().into_iter().map(|(voice, text)| LABEL_BYTES + detail.allowance(voice, text));
    LABEL_BYTES + texts.sum::<usize>() + render_remarks(run, detail).len()
}

/// The part of a run's allowance that it saves by referring to the texts of `others`.
fn shared_allowance(run: &ShownRun, others: &[&ShownRun], detail: &Detail) -> usize {
    let shown: Vec<_> = others.iter().flat_map(|other| other.transcript.texts()).map(|(_, text)| text).collect();
    let shared = run.transcript.shown_texts().into_iter().filter(|(_, text)| shown.contains(text));
    shared.map(|(voice, text)| detail.allowance(voice, text)).filter(|size| *size >= MIN_SHARED_BYTES).sum()
}

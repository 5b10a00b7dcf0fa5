//! Decides how much one call merges.

use std::collections::BTreeMap;

use folklore_protocol::LessonId;
use folklore_recall::{Candidate, track_of};
use folklore_scope::Place;
use folklore_store::{example::agent::may_be_same, lesson_class::Classified};

use super::Pair;
use crate::reflection::ROUTINES_BYTES;

/// What one call merges. The lessons must all fit its prompt, and their successors its answer.
const MAX_MERGED: usize = 18;
const MAX_MERGED_BYTES: usize = 20_000;

/// Whether two rules are for one agent or one other place, and on one track.
pub(super) fn may_share_call(one: &Candidate, other: &Candidate) -> bool {
    let is_one_track = track_of(&one.lesson) == track_of(&other.lesson);
    let (one, other) = (&one.lesson.tags, &other.lesson.tags);
    let place = Place::of(one);
    place == Place::of(other) && (place != Place::Agent || may_be_same(one, other)) && is_one_track
}

/// How many authors fit one call if each has as much as these `rules`.
pub(super) fn fan_in(rules: &[&Candidate]) -> usize {
    let texts = Vec::from_iter(rules.iter().filter_map(|rule| text_bytes(rule)));
    let routines = rules.iter().filter(|rule| rule.lesson.class().is_routine());
    let routines_bytes: usize = routines.map(|rule| rule.lesson.content.len() + rule.lesson.task.len()).sum();
    let by_count = MAX_MERGED / texts.len().max(1);
    let by_text = MAX_MERGED_BYTES / texts.iter().sum::<usize>().max(1);
    by_count.min(by_text).min(ROUTINES_BYTES / routines_bytes.max(1))
}

/// `None` for a routine. Those have a room of their own in the prompt and in the answer.
fn text_bytes(rule: &Candidate) -> Option<usize> {
    if rule.lesson.class().is_routine() { None } else { Some(rule.lesson.content.len()) }
}

/// Takes out the pairs for one call about the agent of `first`. Pairs that share a rule stay together while they fit.
pub(super) fn take_batch(pairs: &mut Vec<Pair>, first: &Candidate) -> Vec<[LessonId; 2]> {
    let mut sizes = BTreeMap::<LessonId, Option<usize>>::new();
    let mut batch = Vec::new();
    loop {
        let linked = pairs.iter().position(|pair| pair.ids().iter().any(|id| sizes.contains_key(id)));
        let is_for_agent = |pair: &Pair| batch.is_empty() || may_share_call(&pair.rules[0], first);
        let Some(next) = linked.or_else(|| pairs.iter().position(is_for_agent)) else { return batch };
        sizes.extend(pairs[next].rules.iter().map(|rule| (rule.lesson.id(), text_bytes(rule))));
        let texts = Vec::from_iter(sizes.values().flatten().copied());
        if !batch.is_empty() && (texts.len() > MAX_MERGED || texts.iter().sum::<usize>() > MAX_MERGED_BYTES) {
            return batch;
        }
        batch.push(pairs.remove(next).ids());
    }
}

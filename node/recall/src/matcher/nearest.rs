//! Selects the nearest few lessons for the task of a fleet's agent.
//!
//! The store's [`nearest::shortlist`] decides which are near enough. The re-ranker plays no part, so sites that have
//! equal records and know the agent's template select the same lessons.

use folklore_fixes::tags::{ONE_SUBJECT_TAG, Tags};
use folklore_protocol::LessonKind;
use folklore_store::{
    catalogue::{Query, QueryOptions},
    lesson_class::Classified,
    nearest,
    sameness::identity,
    search::recall::{Scored, TASK_KINDS},
};

use super::{TextOrigin, phrases::Fired, similar::STRICT_FACTOR};
use crate::{
    Candidate, Seen, Selector, audience::NEAREST_LESSONS, compact, kind_of_work::Fit, tag_cache::CANDIDATES, triggers,
};

/// The size of a second search, if other agents' lessons filled the first.
const CROWDED_CANDIDATES: usize = 192;
/// The lessons for a later prompt, in a conversation that has had its nearest ones.
const LATER_LESSONS: usize = 2;

type Neighbor = nearest::Neighbor<Candidate>;

/// What the searches have found for a prompt.
struct Nearest {
    /// The prompt without its template.
    task: String,
    /// The query for `task`. It keeps its analysis and its vectors for a further search.
    query: Query,
    /// Best first.
    neighbors: Vec<Neighbor>,
}

impl Selector<'_> {
    /// Ranks the stored lessons, and those that holders have sent.
    fn nearest(&self, prompt: &str) -> Nearest {
        let search = |task: String| {
            let query = neighbor_query(&task);
            Nearest { neighbors: self.shortlist(self.neighbors(&query), &task), task, query }
        };
        let template = self.library.templates.of(&self.eligibility.audience.agents(), prompt);
        let found = search(template.strip(prompt));
        if found.neighbors.is_empty() && template.may_hold_subject(prompt) { search(prompt.to_owned()) } else { found }
    }

    /// Selects the lessons for a task. Apart from the first and those with a phrase in it, they must fit `room`.
    pub(crate) fn take_nearest(&mut self, prompt: &str, room: usize) {
        let Nearest { task, query, neighbors } = self.nearest(prompt);
        let before = self.selection.injected.len();
        let count = self.eligibility.audience.nearest;
        // Fixes, procedures and strangers' lessons keep their threshold, so they need a gated search.
        let mut matches = self.best_for_task(&task, &self.refine(query));
        matches.retain(|it| self.eligibility.is_for_agent(&it.lesson));
        matches.retain(|it| !self.is_ranked(it) || it.lesson.tags.errors().next().is_some());
        self.take(matches, 1);
        self.take_neighbors(prompt, neighbors, count.saturating_sub(self.selection.injected.len() - before), room);
    }

    /// A conversation may open with a greeting, so any prompt counts as its task until it has had its few lessons.
    /// After that, only a close match is added: all added text is sent again with each later request.
    pub(super) fn take_nearest_later(&mut self, prompt: &str, room: usize) {
        let mut neighbors = self.nearest(prompt).neighbors;
        let mut count = self.eligibility.audience.nearest;
        if self.has_had_nearest() {
            neighbors.retain(|it| it.scored.gate.reached >= STRICT_FACTOR * it.scored.gate.bar);
            count = count.min(LATER_LESSONS);
        }
        self.take_neighbors(prompt, neighbors, count, room);
    }

    /// False for an ordinary lesson after a call, if a fleet's conversation has had its few lessons.
    pub(super) fn may_follow_call(&self, candidate: &Candidate) -> bool {
        !(self.eligibility.audience.is_fleet && self.has_had_nearest() && candidate.is_ordinary())
    }

    fn has_had_nearest(&self) -> bool {
        let audience = &self.eligibility.audience;
        audience.seen.values().filter(|seen| **seen != Seen::Held).count() >= NEAREST_LESSONS + audience.unrelated_rules
    }

    /// Many ordinary lessons share a phrase, such as a tool's name, so their phrases count only after similarity.
    fn take_neighbors(&mut self, prompt: &str, neighbors: Vec<Neighbor>, count: usize, room: usize) {
        let before = self.selection.injected.len();
        let (ordinary, stated): (Vec<Fired>, Vec<Fired>) =
            self.triggered_for_agent(prompt, TextOrigin::Prompt).into_iter().partition(|it| it.candidate.is_ordinary());
        // One place stays free for the nearest lesson.
        self.take_fired(&stated, if count > 1 { count - 1 } else { count });
        // A lesson that was given earlier keeps its place, so that a repeated prompt brings no weaker ones.
        let mut places = count;
        for Neighbor { candidate, .. } in neighbors {
            let taken = &self.selection.injected[before..];
            if taken.len() >= places {
                break;
            }
            let size: usize = taken.iter().chain([&candidate]).map(|it| compact::size(it.lesson.fields())).sum();
            if self.eligibility.audience.seen.contains_key(&identity(&candidate.lesson)) {
                places -= 1;
                self.selection.found_again.insert(candidate.lesson.id());
            } else if taken.is_empty() || size <= room {
                self.take(vec![candidate], 1);
            }
        }
        if self.selection.injected.len() - before < places {
            self.take_fired(&ordinary, self.selection.phrases.len() + 1);
        }
    }

    /// The lessons that are near enough to `task`, best first.
    fn shortlist(&self, neighbors: Vec<Neighbor>, task: &str) -> Vec<Neighbor> {
        let mut neighbors = nearest::shortlist(neighbors, |it| triggers::has_phrase_in(&it.lesson, task));
        drop_other_subjects(&mut neighbors, task);
        self.without_further_wordings(neighbors)
    }

    /// Keeps the nearest and the latest wording of each fact.
    fn without_further_wordings(&self, neighbors: Vec<Neighbor>) -> Vec<Neighbor> {
        let candidates: Vec<&Candidate> = neighbors.iter().take(CANDIDATES).map(|it| &it.candidate).collect();
        let mut kept = Vec::new();
        for fact in self.eligibility.wordings(&candidates) {
            kept.push(fact.latest());
            kept.extend(fact.all().iter().min().copied());
        }
        neighbors.into_iter().enumerate().filter(|(at, _)| kept.contains(at)).map(|(_, it)| it).collect()
    }

    fn neighbors(&self, query: &Query) -> Vec<Neighbor> {
        let mut neighbors: Vec<Neighbor> = Vec::new();
        if query.text().trim().is_empty() {
            return neighbors;
        }
        for k in [CANDIDATES, CROWDED_CANDIDATES] {
            let hits = self.trusted_hits(query, k, |options, remote| {
                let options = QueryOptions { min_score: Some(0.0), kinds: TASK_KINDS.to_vec(), ..options };
                self.library.catalogue.recall_query(query, &[options], remote).pop().unwrap_or_default().hits
            });
            let last = hits.get(k - 1).and_then(|hit| hit.scored);
            let may_have_more = last.is_some_and(|scored| Fit::Same.admits(scored.gate));
            neighbors = hits.into_iter().filter_map(|hit| self.neighbor(hit.candidate, hit.scored?)).collect();
            if !may_have_more || neighbors.iter().filter(|it| it.fit != Fit::Other).count() >= NEAREST_LESSONS {
                break;
            }
        }
        neighbors
    }

    fn neighbor(&self, candidate: Candidate, scored: Scored) -> Option<Neighbor> {
        let candidate = self.eligibility.or_site_exception(candidate);
        let lesson = &candidate.lesson;
        if !self.is_ranked(&candidate) || !self.eligibility.has_tool_of(lesson) || !self.eligibility.applies(lesson) {
            return None;
        }
        if self.comes_with_playbook(lesson) {
            return None;
        }
        let fit = self.eligibility.fit(lesson);
        let is_available = !self.eligibility.is_withheld(&candidate);
        let id = lesson.id();
        let mut neighbor = Neighbor::new(candidate, id, scored, fit);
        neighbor.is_available = is_available;
        Some(neighbor)
    }

    fn is_ranked(&self, Candidate { lesson, bank, .. }: &Candidate) -> bool {
        lesson.kind != LessonKind::Procedure && !lesson.class().is_fix() && !self.eligibility.public.contains(bank)
    }
}

fn neighbor_query(text: &str) -> Query {
    Query::new(text).strict(true).with_scores()
}

/// After the lesson for a subject that `task` names, those for similar subjects could only mislead.
fn drop_other_subjects(neighbors: &mut Vec<Neighbor>, task: &str) {
    let mut has_subject = false;
    neighbors.retain(|neighbor| {
        let lesson = &neighbor.candidate.lesson;
        has_subject |=
            neighbor.is_available && lesson.tags.has(ONE_SUBJECT_TAG) && triggers::has_phrase_in(lesson, task);
        !has_subject || !triggers::is_for_another_subject(lesson, task)
    });
}

//! Decides which ranked lessons are near enough to the task of a fleet's agent, for the daemon and the simulator.
//!
//! A fleet's lessons are all alike, so the right one seldom stands out. The question is instead whether they come from
//! the agent's kind of work.

use folklore_protocol::LessonId;

use crate::{
    example::agent,
    search::recall::{Scored, gate::Reading},
};

/// The nearest lessons that a fleet's task gets, unless its caller asks for another number.
pub const NEAREST_LESSONS: usize = 4;
/// A lesson with less than this share of the best one's score is seldom the right one.
const MIN_SHARE_OF_BEST: f32 = 0.7;

/// Whether a lesson comes from the kind of work that an agent does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fit {
    /// Their work tags are alike.
    Same,
    /// The lesson or the agent has no work tag.
    Unknown,
    /// Their work tags differ.
    Other,
}

impl Fit {
    /// Compares the work tags among an agent's tags and a lesson's.
    #[must_use]
    pub fn of(agent: &[String], lesson: &[String]) -> Self {
        match agent::is_same(agent, lesson) {
            Some(true) => Self::Same,
            Some(false) => Self::Other,
            None => Self::Unknown,
        }
    }

    /// Whether a lesson is near enough to a task. Another agent's lesson still comes for a very similar task, because
    /// that agent may be this one before its prompt was rewritten.
    #[must_use]
    pub fn admits(self, gate: Reading) -> bool {
        let factor = match self {
            Self::Same => 0.7,
            Self::Unknown => 1.0,
            Self::Other => 1.6,
        };
        gate.reached >= factor * gate.bar
    }
}

/// A lesson that the agent may be given, with its similarity to a task.
#[derive(Debug)]
#[non_exhaustive]
pub struct Neighbor<T> {
    /// The caller's handle for the lesson.
    pub candidate: T,
    /// Its scores, from a ranking without the gate.
    pub scored: Scored,
    /// Whether it comes from the agent's kind of work.
    pub fit: Fit,
    /// False if it is held or stopped. The caller then only notes it.
    pub is_available: bool,
    id: LessonId,
}

impl<T> Neighbor<T> {
    /// An available lesson. Its `id` breaks ties.
    pub fn new(candidate: T, id: LessonId, scored: Scored, fit: Fit) -> Self {
        Self { candidate, scored, fit, is_available: true, id }
    }
}

/// The lessons that are near enough, for their kind of work and beside the best one. `has_phrase` says whether the task
/// contains one of a lesson's phrases.
///
/// They are ordered by similarity alone: among lessons that are all alike, a popular one would otherwise displace the
/// right one.
pub fn shortlist<T>(mut neighbors: Vec<Neighbor<T>>, has_phrase: impl Fn(&T) -> bool) -> Vec<Neighbor<T>> {
    neighbors.sort_by(|a, b| b.scored.fused.total_cmp(&a.scored.fused).then(a.id.cmp(&b.id)));
    let has_near = |fit: Fit| neighbors.iter().any(|it| it.fit == fit && fit.admits(it.scored.gate));
    let is_same_work = has_near(Fit::Same);
    let is_similar_work = has_near(Fit::Unknown);
    neighbors.retain(|Neighbor { candidate, scored, fit, .. }| match fit {
        Fit::Same => is_same_work,
        Fit::Unknown => is_similar_work,
        Fit::Other if has_phrase(candidate) => Fit::Unknown.admits(scored.gate),
        Fit::Other => fit.admits(scored.gate),
    });
    // A lesson that the agent will not get must not displace others.
    let best = neighbors.iter().find(|it| it.is_available).or(neighbors.first());
    let best = best.map_or(0.0, |it| it.scored.fused);
    neighbors.retain(|it| it.scored.fused >= MIN_SHARE_OF_BEST * best);
    neighbors
}

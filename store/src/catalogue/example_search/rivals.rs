//! Compares the answers to one situation.

use folklore_protocol::{AuthorId, LessonId, Standing};

use super::StoredExample;
use crate::example::{Authority, Grades, Precedence, agent};

/// Longer answers that have passed equally often are taken for wordings of one answer.
const MAX_LABEL_WORDS: usize = 3;

/// An answer that may be given.
pub(super) struct Rival {
    pub stored: StoredExample,
    authors: Vec<AuthorId>,
    grades: Grades,
    precedence: Precedence,
}

impl Rival {
    pub fn new(stored: StoredExample, standing: &Standing) -> Option<Self> {
        let grades = Grades::of(standing);
        Some(Self { stored, authors: standing.authors.clone(), grades, precedence: grades.precedence()? })
    }

    fn agrees_with(&self, other: &Self) -> bool {
        self.stored.example.answer_text() == other.stored.example.answer_text()
    }

    fn competes_with(&self, other: &Self) -> bool {
        agent::may_be_same(&self.stored.lesson.tags, &other.stored.lesson.tags)
    }

    /// Whether only the order of two grades has put `winner` before this answer, and neither grader knew of the other.
    fn contests(&self, winner: &Self) -> bool {
        let own = &self.stored.example;
        let other = &winner.stored.example;
        if !self.competes_with(winner) || self.agrees_with(winner) || own.project != other.project {
            return false;
        }
        // An older node has put it in the lead, perhaps as a reviewer's answer.
        if self.grades.unspecified > 0 && self.grades.round > winner.grades.round {
            return true;
        }
        match self.precedence.authority {
            authority if authority != winner.precedence.authority => false,
            Authority::Passes => {
                let is_label = own.answer_text().split_whitespace().count() <= MAX_LABEL_WORDS;
                is_label && self.grades.passes > 0 && self.precedence.decisive == winner.precedence.decisive
            }
            Authority::Table | Authority::Expected => {
                self.grades.round == winner.grades.round || self.authors.iter().all(|it| !winner.authors.contains(it))
            }
        }
    }
}

/// The answers to one situation, the best first.
pub(super) struct Rivals(Vec<Rival>);

impl Rivals {
    pub fn new(mut answers: Vec<Rival>) -> Self {
        answers.sort_by_key(|it| it.stored.lesson.id());
        answers.dedup_by_key(|it| it.stored.lesson.id());
        // Sites that were apart may have stored one answer as several lessons, whose grades count together.
        let joint = |rival: &Rival| {
            let equal = answers.iter().filter(|it| it.competes_with(rival) && it.agrees_with(rival));
            equal.map(|it| it.grades).fold(Grades::default(), Grades::plus).precedence().unwrap_or(rival.precedence)
        };
        let precedences = Vec::from_iter(answers.iter().map(joint));
        for (rival, precedence) in answers.iter_mut().zip(precedences) {
            rival.precedence = precedence;
        }
        answers.sort_by_key(|it| std::cmp::Reverse((it.precedence, it.grades.round, it.stored.lesson.id())));
        Self(answers)
    }

    /// The best answer for the agent with these tags, or else the best of another agent.
    pub fn best_for(self, reader: &[String]) -> Option<StoredExample> {
        let own = self.0.iter().position(|it| agent::may_be_same(reader, &it.stored.lesson.tags));
        Some(self.0.into_iter().nth(own.unwrap_or(0))?.stored)
    }

    /// The best answer of each agent.
    pub fn current(&self) -> impl Iterator<Item = &Rival> {
        let is_best = |(at, rival): &(usize, &Rival)| !self.0[..*at].iter().any(|better| better.competes_with(rival));
        self.0.iter().enumerate().filter(is_best).map(|(_, rival)| rival)
    }

    /// Each current answer that others contest, with those.
    pub fn contested(&self) -> Vec<(LessonId, Vec<LessonId>)> {
        let id = |rival: &Rival| rival.stored.lesson.id();
        let contesting = |winner| Vec::from_iter(self.0.iter().filter(|it| it.contests(winner)).map(id));
        self.current().map(|winner| (id(winner), contesting(winner))).filter(|(_, others)| !others.is_empty()).collect()
    }
}

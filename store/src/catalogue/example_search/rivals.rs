//! Compares the answers to one situation.

use folklore_protocol::{AuthorId, LessonId, Standing};

use super::StoredExample;
use crate::example::{Authority, Grades, Precedence, SituationKey, agent};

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

    fn rests_on_unspecified_support(&self) -> bool {
        self.grades.expected == 0 && self.grades.unspecified_round().is_some()
    }

    /// Whether only the order of two grades has put `winner` before this answer, and neither grader knew of the other.
    fn contests(&self, winner: &Self) -> bool {
        let own = &self.stored.example;
        let other = &winner.stored.example;
        if !self.competes_with(winner) || self.agrees_with(winner) || own.project != other.project {
            return false;
        }
        // Release 0.1.3 has put the winner in the lead, perhaps for a single pass.
        if winner.rests_on_unspecified_support() {
            let has_more_passes = self.grades.passes > winner.grades.support();
            return self.grades.expected > 0 || self.grades.tables > 0 || has_more_passes;
        }
        if self.rests_on_unspecified_support() {
            return false;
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
    /// An answer with another key than `key` is for the same task without its template, as a table has it.
    pub fn new(key: SituationKey, mut answers: Vec<Rival>) -> Self {
        for bare in answers.iter_mut().filter(|it| it.stored.example.key != key) {
            bare.grades = bare.grades.unspecified_as_table();
        }
        // The rounds of different keys cannot be compared.
        let comparable = Vec::from_iter(answers.iter().filter(|it| it.stored.example.key == key).map(|it| it.grades));
        answers.sort_by_key(|it| it.stored.lesson.id());
        answers.dedup_by_key(|it| it.stored.lesson.id());
        // Sites that were apart may have stored one answer as several lessons, whose grades count together.
        let joint = |rival: &Rival| {
            let equal = answers.iter().filter(|it| it.competes_with(rival) && it.agrees_with(rival));
            let total = equal.map(|it| it.grades).fold(Grades::default(), Grades::plus);
            total.precedence_among(&comparable).unwrap_or(rival.precedence)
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

    /// Whether an answer with unspecified support competes with one whose support has a known source.
    pub fn mix_releases(&self) -> bool {
        let specified = || self.0.iter().filter(|it| it.grades.support() > it.grades.unspecified);
        let mut unspecified = self.0.iter().filter(|it| it.grades.unspecified > 0);
        unspecified.any(|old| specified().any(|new| new.competes_with(old) && !new.agrees_with(old)))
    }

    /// Each current answer that others contest, with those.
    pub fn contested(&self) -> Vec<(LessonId, Vec<LessonId>)> {
        let id = |rival: &Rival| rival.stored.lesson.id();
        let contesting = |winner| Vec::from_iter(self.0.iter().filter(|it| it.contests(winner)).map(id));
        self.current().map(|winner| (id(winner), contesting(winner))).filter(|(_, others)| !others.is_empty()).collect()
    }
}

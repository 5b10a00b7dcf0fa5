//! The [rivals](folklore_protocol::History) that must come with a lesson, because they correct the same one.

use folklore_api::Rival;
use folklore_protocol::LessonId;

use super::{Candidate, Eligibility, conflicts::has_same_advice, redacted};

/// The rivals that come with one lesson.
const MAX_RIVALS: usize = 4;

impl Eligibility<'_> {
    /// The rivals of a lesson that the audience may be given, apart from those with its own advice.
    pub(crate) fn rivals(&self, Candidate { lesson, bank, .. }: &Candidate) -> Vec<Candidate> {
        let mut rivals: Vec<Candidate> = Vec::new();
        for rival in
            self.library.catalogue.rivals_among(bank, lesson, &self.remote).iter().filter_map(|id| self.load(id))
        {
            let known = rivals.iter().map(|it| &it.lesson).chain([lesson]);
            let is_repeat = known.into_iter().any(|it| has_same_advice(it, &rival.lesson));
            if !is_repeat && self.applies(&rival.lesson) && !self.is_withheld(&rival) {
                rivals.push(rival);
            }
            if rivals.len() == MAX_RIVALS {
                break;
            }
        }
        rivals
    }

    /// The [rivals](Self::rivals) of a stored or remote lesson, for a caller that formats them itself.
    pub fn describe_rivals(&self, id: &LessonId) -> Vec<Rival> {
        let describe = |rival: Candidate| Rival {
            id: rival.lesson.id().to_string(),
            by: self.byline(&rival).unwrap_or_default(),
            content: redacted(&rival.lesson).content,
        };
        self.load(id).map(|it| self.rivals(&it)).unwrap_or_default().into_iter().map(describe).collect()
    }

    pub(crate) fn byline(&self, candidate: &Candidate) -> Option<String> {
        self.library.byline_of(&self.teaching(candidate)?)
    }
}

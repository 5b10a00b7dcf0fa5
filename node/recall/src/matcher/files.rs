//! Selects the lessons whose path patterns match the files that an agent works on.

use std::cmp::Reverse;

use folklore_store::lesson_class::Classified;

use crate::{Candidate, Selection, Selector, compact};

/// The size in characters of the lessons that one call's files bring. Further ones come with the next such call.
const PATH_LESSON_CHARS: usize = 1_500;
/// The lessons that are ranked for one call, those with the most specific pattern first.
const MAX_RANKED: usize = 64;
/// The hits among which those are looked for. The index also has replaced lessons, and those of other projects.
const MAX_EXAMINED: usize = 1_024;

impl Selector<'_> {
    /// The lessons for the audience's files that the conversation has not had.
    pub fn for_files(mut self) -> Selection {
        let eligibility = &self.eligibility;
        let mut hits = Vec::from_iter(self.library.lessons_for_files(&eligibility.banks, eligibility.audience.files));
        hits.sort_by_key(|(_, specificity)| Reverse(*specificity));
        let unseen =
            hits.iter().take(MAX_EXAMINED).filter(|(id, _)| !eligibility.audience.seen.contains_key(&id.to_string()));
        let trusted = unseen.filter_map(|(id, _)| eligibility.load(id));
        // A public bank cannot set rules for every project, and a wide pattern would amount to that.
        let trusted = trusted.filter(|it| !eligibility.public.contains(&it.bank) || !it.lesson.class().is_users_word());
        // A user's rule holds for its files even if most changes do not touch it.
        let matters = |it: &Candidate| it.lesson.class().is_users_word() || !self.library.is_mostly_irrelevant(it);
        let mut candidates: Vec<Candidate> =
            trusted.filter(|it| eligibility.applies(&it.lesson) && matters(it)).take(MAX_RANKED).collect();
        candidates.sort_by_cached_key(|it| Reverse((it.lesson.class().is_users_word(), self.library.relevance(it))));
        let mut used = 0;
        for candidate in candidates {
            let size = compact::size(candidate.lesson.fields());
            let fits = used == 0 || used + size <= PATH_LESSON_CHARS;
            if fits && self.take(vec![candidate], 1) == 1 {
                used += size;
            }
        }
        self.annotate();
        self.selection
    }
}

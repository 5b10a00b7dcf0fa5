//! Chooses one working set among the routines that sites have written apart, until a merge has made one of them.
//!
//! One writer's routines are made for each other, so they are taken together. Those of further writers are added
//! while they serve another purpose and there is room. A person's routine is never left out.

use std::collections::{BTreeMap, BTreeSet};

use folklore_fixes::tags::{CORRECTED_TAG, Tags};
use folklore_protocol::LessonId;
use folklore_scope::{Place, environment::environment_of};
use folklore_store::lesson_class::Classified;

use super::{Candidate, CandidateStatus, Danger, Eligibility, rules::were_compared};

/// The routines of one place. Agents read the description of each.
pub const MAX_ROUTINES: usize = 6;

/// Why a routine is in the set, the strongest reason first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Preference {
    AlreadyGiven,
    Corrected,
    Usable,
    /// It is asked for only if no usable routine serves its purpose, so that a site need not judge every rival.
    Unscreened,
}

impl Eligibility<'_> {
    /// The writers' routines among a playbook's `parts` that the working set leaves out.
    pub(crate) fn spare_routines(&self, parts: &[Candidate]) -> BTreeSet<LessonId> {
        let mut by_place = BTreeMap::<_, Vec<&Candidate>>::new();
        for routine in parts.iter().filter(|it| it.lesson.class().is_routine() && it.is_rule()) {
            let tags = &routine.lesson.tags;
            by_place.entry((routine.bank, Place::of(tags), environment_of(tags))).or_default().push(routine);
        }
        by_place
            .values()
            .filter(|routines| routines.len() > 1)
            .flat_map(|routines| self.spare_at_place(routines))
            .collect()
    }

    fn spare_at_place(&self, routines: &[&Candidate]) -> Vec<LessonId> {
        let mut ranked = Vec::from_iter(routines.iter().filter_map(|it| Some((self.preference(it)?, *it))));
        ranked.sort_by_key(|(preference, it)| (*preference, it.standing.authors.first().copied(), it.lesson.id()));
        ranked.dedup_by_key(|(_, it)| it.lesson.id());
        let mut chosen: Vec<&Candidate> = Vec::new();
        let mut spare = Vec::new();
        for (_, routine) in ranked {
            let id = routine.lesson.id();
            let is_full = chosen.len() >= MAX_ROUTINES && !chosen.iter().all(|it| were_compared(it, routine));
            let has_namesake =
                || chosen.iter().any(|it| it.lesson.title == routine.lesson.title && !were_compared(it, routine));
            let has_rival = || {
                let rivals = self.library.catalogue.rivals(&routine.bank, &id);
                chosen.iter().any(|it| rivals.contains(&it.lesson.id()))
            };
            if is_full || has_namesake() || has_rival() {
                spare.push(id);
            } else {
                chosen.push(routine);
            }
        }
        spare
    }

    /// `None` for a routine that the audience would not get anyway.
    fn preference(&self, routine: &Candidate) -> Option<Preference> {
        match self.status(routine) {
            CandidateStatus::Repeated => Some(Preference::AlreadyGiven),
            CandidateStatus::Eligible if routine.lesson.tags.has(CORRECTED_TAG) => Some(Preference::Corrected),
            CandidateStatus::Eligible => Some(Preference::Usable),
            CandidateStatus::Held(Danger::Unscreened) => Some(Preference::Unscreened),
            CandidateStatus::Held(_)
            | CandidateStatus::Stopped
            | CandidateStatus::Invalid
            | CandidateStatus::Untrusted => None,
        }
    }
}

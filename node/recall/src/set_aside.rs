//! Finds the lessons that an audience is not given, with the reason, for `folklore why`.

use std::collections::BTreeSet;

use folklore_api::SetAsideReason;
use folklore_banks::is_within;
use folklore_protocol::{BankId, Lesson, LessonId, State};
use folklore_scope::package_of;
use folklore_store::phrases::Haystack;

use super::{Eligibility, reliance};

/// The lessons that are examined, so that a large project does not make `why` slow.
const MAX_EXAMINED: usize = 2_000;

impl Eligibility<'_> {
    /// The lessons with one of `tags` that cannot be selected, in the order of the tags, each with its reason and that
    /// reason's detail. `only` restricts them to one bank.
    pub fn set_aside(
        &self,
        tags: &[String],
        only: Option<BankId>,
    ) -> impl Iterator<Item = (LessonId, SetAsideReason, String)> {
        let catalogue = &self.library.catalogue;
        let mut seen = BTreeSet::new();
        let ids = tags.iter().flat_map(|tag| catalogue.tagged_ids(&[tag]).into_iter().rev());
        ids.filter(move |id| seen.insert(*id)).take(MAX_EXAMINED).filter_map(move |id| {
            let lesson = catalogue.lesson(&id).ok()??;
            let (reason, detail) = self.obstacle(&lesson, only)?;
            Some((id, reason, detail))
        })
    }

    /// Likewise, the lessons for a package that have a phrase in `text`.
    pub fn set_aside_for_package(&self, text: &str, only: Option<BankId>) -> Vec<(LessonId, SetAsideReason, String)> {
        let mut found = Vec::new();
        for (lesson, _) in self.library.triggered_by(&Haystack::new(text), &self.projects) {
            if package_of(&lesson).is_some()
                && let Some((reason, detail)) = self.obstacle(&lesson, only)
            {
                found.push((lesson.id(), reason, detail));
            }
        }
        found
    }

    /// `None` if the lesson can be selected, or is in none of the audience's banks.
    pub fn obstacle(&self, lesson: &Lesson, only: Option<BankId>) -> Option<(SetAsideReason, String)> {
        let id = lesson.id();
        let catalogue = &self.library.catalogue;
        let mut banks = self.readable_banks().filter(|bank| is_within(&self.library.store, only, bank));
        let (bank, state, _) = banks.find_map(|bank| catalogue.standing(&id, Some(bank)))?;
        if let Some(invalidity) = self.invalidity(lesson) {
            return Some(invalidity);
        }
        if let Some(candidate) = self.load(&id) {
            if self.is_stopped(&candidate) {
                let record = reliance::record(&self.library.evaluation(&candidate.bank, &id));
                return Some((SetAsideReason::Stopped, record.unwrap_or_default()));
            }
            return self.approvals.holds(lesson).map(|danger| (SetAsideReason::Held, danger.to_string()));
        }
        Some(match state {
            State::Withdrawn => match self.latest_version(id) {
                latest if latest != id => (SetAsideReason::Replaced, latest.to_string()),
                _ => (SetAsideReason::Withdrawn, String::new()),
            },
            State::Quarantined => (SetAsideReason::Quarantined, String::new()),
            State::Disputed => (SetAsideReason::Disputed, String::new()),
            State::Trusted | State::Unproven => {
                let info = self.library.store.banks().into_iter().find(|info| info.id == bank);
                (SetAsideReason::Untrusted, info.map(|info| info.name).unwrap_or_default())
            }
        })
    }
}

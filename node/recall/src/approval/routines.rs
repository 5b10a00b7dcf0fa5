//! Holds the code that others have written. See `docs/concepts/routines.md`.
//!
//! A public bank's routine waits for a person at this site. At a site with a model, a member's waits for that model,
//! or for two of its author's [judges](crate::approval::judges).

use folklore_api::ApiResult;
use folklore_protocol::{BankId, Evidence, Lesson, Standing};
use folklore_store::lesson_class::Classified;

use super::{Approvals, HeldLesson};
use crate::{authorship::LessonAuthor, danger::Danger, rules::evidence_in, shown::shown_text};

/// Where a routine that this site has not written comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ForeignSource {
    Member,
    PublicBank,
}

impl Approvals {
    /// Why a routine must not run yet because of its source. Only an approval at this node lifts that.
    pub fn holds_as_foreign_code(&self, lesson: &Lesson) -> Option<Danger> {
        self.doubt_about_source(lesson).filter(|_| !self.approved.contains(&lesson.id()))
    }

    /// Like [`Self::holds_as_foreign_code`], whether or not it is approved.
    pub(super) fn doubt_about_source(&self, lesson: &Lesson) -> Option<Danger> {
        match self.foreign_source(lesson)? {
            _ if self.refused.contains(&lesson.id()) => Some(Danger::Declined),
            ForeignSource::PublicBank => Some(Danger::PublicCode),
            ForeignSource::Member if self.screens && !self.is_screened(&lesson.id()) => Some(Danger::Unscreened),
            ForeignSource::Member => None,
        }
    }

    /// Whether a lesson is a routine that this site has not written.
    pub fn is_foreign_code(&self, lesson: &Lesson) -> bool {
        self.foreign_source(lesson).is_some()
    }

    /// Whether a person has declined another site's routine for this one.
    pub(crate) fn is_declined(&self, lesson: &Lesson) -> bool {
        self.holds_as_foreign_code(lesson) == Some(Danger::Declined)
    }

    pub(crate) fn may_decline(&self, lesson: &Lesson) -> bool {
        self.is_foreign_code(lesson) && !self.is_declined(lesson)
    }

    /// Keeps another site's routine from this one's agents, whatever a model finds. No other site hears of that.
    pub fn decline(&self, lesson: &Lesson) -> ApiResult<HeldLesson> {
        let id = lesson.id();
        self.refused.insert(&id)?;
        self.approved.remove(&id)?;
        let reason = Danger::Declined.to_string();
        Ok(HeldLesson { id: id.to_string(), reason, text: shown_text(lesson), approved: false })
    }

    fn foreign_source(&self, lesson: &Lesson) -> Option<ForeignSource> {
        if !lesson.class().is_routine() {
            return None;
        }
        let library = &self.library;
        let mut is_public = false;
        let mut is_imported = false;
        for bank in library.store.banks() {
            let Some((.., standing)) = library.catalogue.standing(&lesson.id(), Some(&bank.id)) else { continue };
            is_public |= bank.is_public();
            for evidence in self.own_evidence(&bank.id, lesson, standing) {
                // A file may have a stranger's routine, so an import vouches for none that a public bank has.
                if bank.is_public() || LessonAuthor::of(&evidence, &lesson.tags) != LessonAuthor::Import {
                    return None;
                }
                is_imported = true;
            }
        }
        if is_public {
            Some(ForeignSource::PublicBank)
        } else if is_imported {
            None
        } else {
            Some(ForeignSource::Member)
        }
    }

    /// The evidence with which this site has taught a lesson.
    fn own_evidence(&self, bank: &BankId, lesson: &Lesson, standing: Standing) -> Vec<Evidence> {
        let library = &self.library;
        if !standing.withdrawn {
            let taught = standing.authors.into_iter().zip(standing.evidence);
            return taught.filter(|(author, _)| *author == library.me).map(|(_, evidence)| evidence).collect();
        }
        // A standing forgets an author who has replaced the lesson.
        let Some(roster) = library.catalogue.roster(bank) else { return Vec::new() };
        let records = library.catalogue.claims(bank, &lesson.id());
        let records = records.inspect_err(|error| tracing::warn!(%error, "cannot read who has written a routine"));
        let own = records.iter().flatten().filter(|record| roster.role(&record.author()).current_key == library.me);
        own.filter_map(evidence_in).cloned().collect()
    }
}

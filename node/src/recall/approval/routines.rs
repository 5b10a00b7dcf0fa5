//! Holds the code that others have written. See `docs/concepts/routines.md`.
//!
//! A public bank's routine waits for a person at this site. A member's waits for this site's model, if it has one.

use folklore_protocol::Lesson;

use super::Approvals;
use crate::{recall::danger::Danger, scripts::routine::is_routine};

impl Approvals {
    /// Why a routine must not run yet because of its source. Only an approval at this node lifts that.
    pub(crate) fn holds_as_foreign_code(&self, lesson: &Lesson) -> Option<Danger> {
        self.doubt_about_source(lesson).filter(|_| !self.approved.contains(&lesson.id()))
    }

    /// Like [`Self::holds_as_foreign_code`], whether or not it is approved.
    pub(super) fn doubt_about_source(&self, lesson: &Lesson) -> Option<Danger> {
        if !is_routine(lesson) {
            return None;
        }
        let library = &self.library;
        let mut is_public = false;
        for bank in library.store.banks() {
            let Some((_, _, standing)) = library.catalogue.standing(&lesson.id(), Some(&bank.id)) else { continue };
            if standing.authors.contains(&library.me) {
                return None;
            }
            is_public |= bank.is_public();
        }
        if is_public {
            Some(Danger::PublicCode)
        } else if self.screens && !self.findings.has(&lesson.id()) {
            Some(Danger::Unscreened)
        } else {
            None
        }
    }
}

//! Adds the user's personal lessons to a selection that reads only one bank.

use std::collections::BTreeSet;

use folklore_protocol::{BankId, LessonId};
use folklore_scope::personal::{self, EXCEPTION_TAG};

use super::{Audience, Library};

/// The lessons that were kept out of an audience's bank because they are personal.
pub(crate) struct PersonalLessons {
    /// The local bank, which holds them.
    pub bank: BankId,
    ids: BTreeSet<LessonId>,
}

impl PersonalLessons {
    /// `None` if there are none, if the audience may not have them, or if it reads the whole local bank anyway.
    pub fn of(library: &Library, audience: &Audience<'_>) -> Option<Self> {
        if !(audience.gets_personal || audience.gets_exceptions) || audience.other_banks.reads_private() {
            return None;
        }
        let bank_tag = personal::bank_tag(&audience.bank?);
        let mut tags = vec![bank_tag.as_str()];
        if !audience.gets_personal {
            tags.push(EXCEPTION_TAG);
        }
        let ids = BTreeSet::from_iter(library.catalogue.tagged_ids(&tags));
        if ids.is_empty() {
            return None;
        }
        Some(Self { bank: library.local_bank()?, ids })
    }

    /// Whether a lesson is one of the local bank's others, which the audience has not asked for.
    pub fn excludes(&self, bank: BankId, id: &LessonId) -> bool {
        bank == self.bank && !self.ids.contains(id)
    }
}

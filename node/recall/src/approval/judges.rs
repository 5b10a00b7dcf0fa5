//! Reads what the [chosen judges](folklore_protocol::duties) have said of a lesson, in the banks in which verdicts count.

use std::{collections::BTreeSet, sync::Arc};

use folklore_protocol::{
    BankId, LessonId,
    duties::{Judges, Member, Version},
};

use super::Approvals;
use crate::rules::evidence_in;

impl Approvals {
    /// Whether this node's model has read a lesson, or two of its author's judges have found it harmless.
    pub(super) fn is_screened(&self, id: &LessonId) -> bool {
        let is_cleared_in = |bank: BankId| {
            let (Some(judges), Some(version)) = (self.judges(&bank), self.version(&bank, id)) else { return false };
            judges.clear(&version.authors, &version.verdicts)
        };
        self.findings.has(id) || self.banks_with_verdicts().any(|(bank, _)| is_cleared_in(bank))
    }

    /// `None` if the bank cannot be read, which clears nothing.
    pub fn judges(&self, bank: &BankId) -> Option<Arc<Judges>> {
        let library = &self.library;
        let judges = library.decisions.judges(&library.store, bank, &library.catalogue.roster(bank)?);
        judges.inspect_err(|error| tracing::warn!(%error, "cannot read a bank's judges")).ok()
    }

    /// A lesson's authors, and the members that have found it harmless. `None` if the bank lacks it.
    pub fn version(&self, bank: &BankId, id: &LessonId) -> Option<Version> {
        let library = &self.library;
        let roster = library.catalogue.roster(bank)?;
        let (.., standing) = library.catalogue.standing(id, Some(bank))?;
        let mut authors = BTreeSet::from_iter(standing.authors);
        // A standing forgets an author who has replaced the lesson, but a script may still run that version.
        if standing.withdrawn {
            let records = library.catalogue.claims(bank, id).ok()?;
            let taught = records.iter().filter(|record| evidence_in(record).is_some() && roster.admits(record).is_ok());
            authors.extend(taught.map(|record| record.author()));
        }
        Some(Version {
            authors: authors.iter().map(|author| Member::of(&roster, author)).collect(),
            verdicts: library.decisions.harmless_by(&library.store, bank, &roster, id).ok()?,
            ..Version::default()
        })
    }
}

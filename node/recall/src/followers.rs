//! The lessons of a public bank that a new follower's agents may be given.

use folklore_api::{ApiResult, OtherBanks};
use folklore_protocol::{AuthorId, Lesson, LessonId, Record, State, Tally, Viewer};
use folklore_store::storage::bank::BankInfo;

use super::{Approvals, Audience, Eligibility, Library, Recipients};

/// A key that has made no claim.
const NEWCOMER: AuthorId = AuthorId([0; 32]);

/// Judges lessons without this node's privileges: its own verdicts are ordinary votes, and its approvals do not count.
pub struct FollowerView<'a> {
    eligibility: Eligibility<'a>,
    bank: &'a BankInfo,
    /// The bank's control records.
    policy: Tally,
}

impl<'a> FollowerView<'a> {
    pub fn new(library: &'a Library, approvals: &'a Approvals, bank: &'a BankInfo) -> Self {
        let mut policy = Tally::new(bank.owner);
        if let Some(roster) = library.catalogue.roster(&bank.id) {
            for record in roster.records() {
                policy.apply(record);
            }
        }
        let eligibility = Eligibility::new(library, approvals, Audience::new(Some(bank.id), OtherBanks::None));
        Self { eligibility, bank, policy }
    }

    /// The latest claim in which a lesson's author teaches it. Anyone may teach it again, so a curator's claim comes first.
    pub fn teaching(&self, id: &LessonId) -> ApiResult<Option<Record>> {
        let catalogue = &self.eligibility.library.catalogue;
        let mut claims = catalogue.claims(&self.bank.id, id)?;
        claims.retain(|record| record.claim().body().is_some());
        let first = claims.iter().min_by_key(|record| (!self.is_curator(&record.author()), record.fields().at_ms));
        let author = first.map(Record::author);
        Ok(claims.into_iter().filter(|record| Some(record.author()) == author).max_by_key(Record::seq))
    }

    pub fn is_curator(&self, author: &AuthorId) -> bool {
        self.eligibility.library.catalogue.roster(&self.bank.id).is_some_and(|roster| roster.role(author).curator)
    }

    /// The lesson, unless it is unreviewed, disputed, withdrawn, held, stopped, expired or replaced.
    pub fn given(&self, id: &LessonId) -> ApiResult<Option<Lesson>> {
        let catalogue = &self.eligibility.library.catalogue;
        let state = catalogue.standing(id, Some(&self.bank.id)).map(|(_, state, _)| state);
        if matches!(state, None | Some(State::Withdrawn | State::Quarantined)) || catalogue.kept_back_by(id).is_some() {
            return Ok(None);
        }
        let mut claims = Tally::new(self.bank.owner);
        for record in catalogue.claims(&self.bank.id, id)? {
            claims.apply(&record);
        }
        let assessment = self.policy.assess_in(&claims, id, &Viewer::new(NEWCOMER));
        if !assessment.is_some_and(|it| it.injectable(true)) {
            return Ok(None);
        }
        let Eligibility { library, approvals, .. } = &self.eligibility;
        if library.is_stopped(&self.bank.id, id, Recipients::OtherNodes) || approvals.leftovers().is_held_for_others(id)
        {
            return Ok(None);
        }
        let is_harmless = |lesson: &Lesson| approvals.inherent_danger(lesson).is_none();
        Ok(catalogue.lesson(id)?.filter(|lesson| is_harmless(lesson) && self.eligibility.is_valid(lesson)))
    }
}

//! One bank's CRDT state, quotas and trust inputs.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_protocol::{
    Assessment, AuthorId, Claim, Credibility, Denial, Fingerprint, History, LessonId, RecordId, Roster, State, Tally,
    Usage, Viewer, Voice, rulebook::Rulebook,
};

use super::claim_keys::{Claims, author_prefix};
use crate::{search::index::dense::SlotSet, storage::bank::BankInfo};

/// How this node treats one version of a lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum VersionOverride {
    /// The lesson is replaced, but stays in use unless it is also withdrawn for another reason.
    Fallback,
    /// The lesson is replaced, but its text is still sent, because another node may need it as a fallback.
    Shared,
    /// The lesson is a held replacement. It is listed, but is no lesson's current version or rival.
    Pending,
    /// The lesson counts as replaced, although no record says so yet.
    Replaced,
}

/// The catalogue's state for one bank.
pub(super) struct BankState {
    pub info: BankInfo,
    /// CRDT state. Includes every control record, and for each lesson either all of its records or none.
    pub tally: Tally,
    pub trust: TrustState,
    pub rulebook: Rulebook,
    pub overrides: BTreeMap<LessonId, VersionOverride>,
    pub usage: Usage,
    /// Claims that are not in the catalogue file.
    pub claims: Claims,
    /// Control records: those that are not about a lesson.
    pub control_records: BTreeSet<RecordId>,
    /// Policy epoch; see [`Catalogue::edition`](super::Catalogue::edition).
    pub edition: u64,
    /// Slots that are recallable in this bank.
    pub shown: SlotSet,
    /// Slots that are not withdrawn.
    pub live: SlotSet,
    /// Slots that are neither withdrawn nor quarantined.
    pub listed: SlotSet,
    /// Slots that may need a review: those that are quarantined or have a second record, which may be a dispute.
    pub reviewable: SlotSet,
    /// The slots of the examples that may be given. No example is in `shown`, `live` or `listed`.
    pub examples: SlotSet,
    /// The number of different situations among `examples`.
    pub situations: usize,
    /// The number of indexed records, including those in the catalogue file.
    pub records: usize,
}

impl BankState {
    pub fn new(info: BankInfo) -> Self {
        let tally = Tally::new(info.owner);
        Self {
            trust: TrustState::new(tally.roster().clone(), Credibility::default()),
            tally,
            rulebook: Rulebook::new(info.is_public()),
            overrides: BTreeMap::new(),
            usage: Usage::default(),
            info,
            claims: Claims::default(),
            control_records: BTreeSet::new(),
            edition: 0,
            shown: SlotSet::default(),
            live: SlotSet::default(),
            listed: SlotSet::default(),
            reviewable: SlotSet::default(),
            examples: SlotSet::default(),
            situations: 0,
            records: 0,
        }
    }

    /// The inputs to a lesson's assessment that do not depend on its text.
    pub fn viewer(&self, me: AuthorId, id: &LessonId) -> Viewer<'_> {
        let mut viewer = Viewer::new(me);
        viewer.distrusted = &self.trust.distrusted;
        viewer.is_public = self.info.is_public();
        viewer.is_tagged_as_replaced =
            self.trust.history.is_tagged_as_replaced(id) || self.rulebook.status(id).is_some_and(|it| it.is_replaced);
        viewer.rulebook = (!self.rulebook.is_empty()).then_some(&self.rulebook);
        viewer
    }

    pub fn quota_headroom(&self, me: &AuthorId) -> usize {
        let roster = self.tally.roster();
        let (voice, quota) = (roster.role(me).voice, roster.policy().records_per_author);
        let quota = match voice {
            Voice::Owner => return usize::MAX,
            Voice::Unvouched => quota.min(roster.unvouched_quota(self.info.is_public()).unwrap_or(quota)),
            _ => quota,
        };
        let sharing = self.usage.authors().iter().filter(|(author, _)| roster.role(author).voice == voice);
        (quota as usize).saturating_sub(sharing.map(|(_, usage)| usage.records as usize).sum())
    }

    /// The multiplier of a lesson's score. A lesson is trusted at its author's node while it is unproven elsewhere. The
    /// members of a private bank rank it as its author does, or each site would prefer its own lessons.
    pub fn ranking_weight(&self, state: State, weight: f32) -> f32 {
        if state == State::Unproven && !self.info.is_public() { weight / Assessment::UNPROVEN_FACTOR } else { weight }
    }

    /// `assessment` with its [ranking weight](Self::ranking_weight).
    pub fn as_ranked(&self, mut assessment: Assessment) -> Assessment {
        assessment.weight = self.ranking_weight(assessment.state, assessment.weight);
        assessment
    }

    /// Checks that peers would accept `claim`, or else one more lesson, from `me`.
    pub fn check_write(&self, me: &AuthorId, claim: Option<&Claim>) -> Result<(), Denial> {
        let roster = self.tally.roster();
        claim.map_or_else(|| roster.check_write(me), |claim| roster.check_claim(me, claim))?;
        self.usage.check_room(roster, self.info.is_public(), me, claim)
    }

    /// The prefixes of the authors that pass `test`.
    fn authors_where(&self, test: impl Fn(&AuthorId) -> bool) -> BTreeSet<u64> {
        self.usage.authors().keys().filter(|author| test(author)).map(author_prefix).collect()
    }

    /// Adopts the tally's roster and returns the authors whose claims now count differently.
    pub fn adopt_roster(&mut self, me: &AuthorId) -> BTreeSet<u64> {
        let new = Arc::clone(self.tally.roster());
        let old = std::mem::replace(&mut self.trust.roster, Arc::clone(&new));
        if Arc::ptr_eq(&old, &new) {
            return BTreeSet::new();
        }
        let shared_inputs =
            |roster: &Roster| (roster.policy().endorsed_only, roster.role(me).left, roster.role(me).voice);
        let affects_all = shared_inputs(&old) != shared_inputs(&new);
        self.authors_where(|author| affects_all || old.role(author) != new.role(author))
    }

    /// Adopts the current credibility and returns the authors that gained or lost this node's trust.
    pub fn adopt_credibility(&mut self) -> BTreeSet<u64> {
        let old = std::mem::replace(&mut self.trust.distrusted, self.trust.credibility.distrusted());
        let changed = &old ^ &self.trust.distrusted;
        if changed.is_empty() {
            return BTreeSet::new();
        }
        self.authors_where(|author| changed.contains(&self.trust.roster.role(author).voice))
    }
}

/// The bank-wide inputs from which the views were computed.
pub(super) struct TrustState {
    pub roster: Arc<Roster>,
    pub credibility: Credibility,
    pub distrusted: BTreeSet<Voice>,
    /// Lessons that a curator withdrew. No set is empty.
    pub overruled: BTreeMap<Fingerprint, BTreeSet<LessonId>>,
    pub history: History,
}

impl TrustState {
    pub fn new(roster: Arc<Roster>, credibility: Credibility) -> Self {
        Self {
            roster,
            distrusted: credibility.distrusted(),
            credibility,
            overruled: BTreeMap::new(),
            history: History::default(),
        }
    }

    /// Returns whether anything changed.
    pub fn set_overruled(&mut self, fingerprint: Fingerprint, id: LessonId, overruled: bool) -> bool {
        if overruled {
            return self.overruled.entry(fingerprint).or_default().insert(id);
        }
        let Some(lessons) = self.overruled.get_mut(&fingerprint) else { return false };
        let changed = lessons.remove(&id);
        if lessons.is_empty() {
            self.overruled.remove(&fingerprint);
        }
        changed
    }

    /// For a lesson whose text is gone. Returns its fingerprint, if it was overruled.
    pub fn clear_overruled(&mut self, id: LessonId) -> Option<Fingerprint> {
        let (&fingerprint, _) = self.overruled.iter().find(|(_, lessons)| lessons.contains(&id))?;
        self.set_overruled(fingerprint, id, false);
        Some(fingerprint)
    }
}

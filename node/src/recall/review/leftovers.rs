//! Lists the stored versions of erased lessons, whenever they arrived, until a person has erased or endorsed each.
//!
//! The erased text is gone and another wording may paraphrase it, so only a person can tell whether one still holds it.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{AuthorId, BankId, Claim, Disclosure, LessonId};
use folklore_store::storage::bank::BankInfo;

use super::{Review, lineage::Versions};
use crate::{
    api::{Answer, Check, short_id},
    recall::{
        coauthors::copy_request,
        rules::{Loss, evidence_in, is_writers, restored_from},
    },
};

/// The leftovers that `doctor` names. The rest are only counted.
const MAX_NAMED: usize = 10;

/// A stored lesson that may hold the text of an erased one.
#[derive(Clone, Copy)]
pub(super) struct Leftover {
    pub erased: LessonId,
    is_later: bool,
    /// Whether all members were asked to erase that lesson.
    is_everywhere: bool,
    /// Whether this node's user erased that lesson.
    is_erased_here: bool,
}

/// The sequence number of each author's latest request to erase a lesson in a bank.
type Requests = BTreeMap<(BankId, AuthorId), u64>;

impl Review {
    pub(super) fn leftovers(&self) -> Answer<BTreeMap<LessonId, Leftover>> {
        let banks = &self.banks;
        let mut leftovers = BTreeMap::new();
        let forgotten = banks.store.forgotten();
        if forgotten.is_empty() {
            return Ok(leftovers);
        }
        let versions = self.lineage.read(banks)?;
        let independent = self.written_independently(&versions)?;
        for erased in forgotten.into_iter().filter(|id| !independent.contains(id)) {
            let requests = self.erasure_requests(&erased)?;
            let is_everywhere = !requests.is_empty();
            let is_erased_here = !banks.store.is_erased(&erased) || requests.keys().any(|(_, key)| *key == banks.me);
            // The store also writes off withdrawn texts that it has lost.
            if !is_everywhere && !is_erased_here {
                continue;
            }
            // Another erased lesson has leftovers of its own, and a chain of them would be walked once for each.
            let is_end = |id: &LessonId| Ok(banks.store.is_forgotten(id) || self.is_cleared(id, &requests)?);
            let later = if versions.is_lost(&erased) {
                self.built_on(&versions, &erased, is_end)?
            } else {
                versions.later(&erased, is_end)?
            };
            let mut related = Vec::from_iter(later.into_iter().map(|id| (id, true)));
            // The writers of a lost rule's earlier versions have not read the erased run.
            if is_everywhere && !versions.is_lost(&erased) {
                related.extend(versions.earlier(&erased, is_end)?.into_iter().map(|id| (id, false)));
            }
            for (id, is_later) in related.into_iter().filter(|(id, _)| banks.catalogue.holds(id)) {
                if leftovers.get(&id).is_none_or(|known: &Leftover| !known.is_erased_here) {
                    leftovers.insert(id, Leftover { erased, is_later, is_everywhere, is_erased_here });
                }
            }
        }
        Ok(leftovers)
    }

    /// The versions that went only with an erased run, although a coauthor wrote the same text from its own runs.
    fn written_independently(&self, versions: &Versions<'_>) -> Answer<BTreeSet<LessonId>> {
        let mut found = BTreeSet::new();
        for (bank, lost, _) in versions.lost().iter().filter(|(.., loss)| *loss == Loss::Erased) {
            if !self.library.is_lost_to_some_authors(bank, lost)? {
                continue;
            }
            for id in self.library.wanted_by_coauthor(bank, lost)? {
                let records = self.banks.catalogue.claims(bank, &id)?;
                let request = copy_request(id);
                let wants_copy = |key: AuthorId| records.iter().any(|it| it.author() == key && *it.claim() == request);
                let has_other_erasure = records.iter().any(|it| it.claim().is_erasure() && !wants_copy(it.author()));
                if !has_other_erasure && records.iter().filter_map(evidence_in).all(is_writers) {
                    found.insert(id);
                }
            }
        }
        Ok(found)
    }

    /// The later versions that may have text of a `lost` rule. A restored copy also replaces the versions that it has
    /// undone, but has only its original's text.
    fn built_on(
        &self,
        versions: &Versions<'_>,
        lost: &LessonId,
        is_end: impl Fn(&LessonId) -> Answer<bool>,
    ) -> Answer<BTreeSet<LessonId>> {
        let mut known = BTreeSet::new();
        loop {
            let is_unrelated = |original: LessonId| original != *lost && !known.contains(&original);
            let found = versions.rewrites(&self.library, lost, |id| {
                Ok(is_end(id)? || self.original_of(id)?.is_some_and(is_unrelated))
            })?;
            if found.len() <= known.len() {
                return Ok(found);
            }
            known = found;
        }
    }

    /// The version that a lesson is a restored copy of.
    fn original_of(&self, id: &LessonId) -> Answer<Option<LessonId>> {
        for bank in self.banks.all() {
            let records = self.banks.catalogue.claims(&bank.id, id)?;
            if let Some(original) = records.iter().filter_map(evidence_in).find_map(restored_from) {
                return Ok(Some(original));
            }
        }
        Ok(None)
    }

    /// This node's requests, and the others that are in force.
    fn erasure_requests(&self, id: &LessonId) -> Answer<Requests> {
        let catalogue = &self.banks.catalogue;
        let mut requests = Requests::new();
        for bank in self.banks.all() {
            let is_in_force = catalogue.assess(&bank.id, id).is_some_and(|it| it.disclosure == Disclosure::Erased);
            for record in catalogue.claims(&bank.id, id)? {
                if record.claim().is_erasure() && (is_in_force || record.author() == self.banks.me) {
                    let latest = requests.entry((bank.id, record.author())).or_default();
                    *latest = record.seq().max(*latest);
                }
            }
        }
        Ok(requests)
    }

    /// Whether this node's user has endorsed a lesson, or whoever asked for the erasure. It counts only after that
    /// person's own request.
    fn is_cleared(&self, id: &LessonId, requests: &Requests) -> Answer<bool> {
        for bank in self.banks.all() {
            for record in self.banks.catalogue.claims(&bank.id, id)? {
                let counts = match requests.get(&(bank.id, record.author())) {
                    Some(request) => record.seq() > *request,
                    None => record.author() == self.banks.me,
                };
                if counts && matches!(record.claim(), Claim::Endorsed { .. }) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Whether this node's user is one of those who decide about a leftover in `bank`.
    pub(super) fn is_concerned(&self, bank: &BankInfo, id: &LessonId, leftover: &Leftover) -> Answer<bool> {
        Ok(leftover.is_erased_here || self.may_erase(bank, id)?)
    }

    fn may_erase(&self, bank: &BankInfo, id: &LessonId) -> Answer<bool> {
        let claims = self.banks.catalogue.claims(&bank.id, id)?;
        let is_author = claims.iter().any(|it| it.author() == self.banks.me && it.claim().body().is_some());
        Ok(is_author || (!claims.is_empty() && self.banks.curates(bank)))
    }

    /// What a person can do about a leftover, with commands in backticks.
    pub(super) fn remedy(&self, bank: &BankInfo, id: &LessonId, leftover: &Leftover) -> Answer<String> {
        let text = id.to_string();
        let short = short_id(&text);
        let erase = if !leftover.is_everywhere {
            format!("run `folklore forget {short}`")
        } else if self.may_erase(bank, id)? {
            format!("run `folklore forget {short} --everywhere`")
        } else {
            format!("ask its author or a curator to run `folklore forget {short} --everywhere`")
        };
        Ok(format!("If it holds the erased text, {erase}. If not, run `folklore endorse {short}`."))
    }

    /// The check of `doctor`. It fails on the node whose user asked all members for the erasure.
    pub fn check_leftovers(&self) -> Answer<Option<Check>> {
        let banks = self.banks.all();
        let mut named = Vec::new();
        let mut is_ok = true;
        for (id, leftover) in self.leftovers()? {
            let mut is_concerned = false;
            for bank in &banks {
                is_concerned |= self.is_concerned(bank, &id, &leftover)?;
            }
            if is_concerned {
                named.push(short_id(&id.to_string()).to_owned());
                is_ok &= !(leftover.is_erased_here && leftover.is_everywhere);
            }
        }
        if named.is_empty() {
            return Ok(None);
        }
        if named.len() > MAX_NAMED {
            let more = named.split_off(MAX_NAMED).len();
            named.push(format!("and {more} more"));
        }
        let detail = format!(
            "other wordings of an erased lesson may still hold its text: {}. Read them with 'folklore review'",
            named.join(", ")
        );
        Ok(Some(Check::new("erased text", is_ok, detail)))
    }
}

impl Leftover {
    pub fn reason(&self) -> String {
        let what = if self.is_later { "a later wording or a merge" } else { "an earlier wording" };
        format!("it is {what} of the erased lesson {}", short_id(&self.erased.to_string()))
    }
}

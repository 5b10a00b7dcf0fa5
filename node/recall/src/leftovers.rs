//! Finds the stored versions of erased lessons, whenever they arrived. The later ones are held.
//!
//! The erased text is gone and another wording may paraphrase it, so only a person can tell whether one still holds it.
//! Erasures and endorsements are read from the records, so a site that never had the text holds the same lessons.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_api::{ApiResult, short_id};
use folklore_config::LessonSet;
use folklore_fixes::tags::{PROPOSES_PREFIX, SUPERSEDES_PREFIX};
use folklore_protocol::{AuthorId, BankId, Claim, Disclosure, Lesson, LessonId};
use folklore_scope::EXCEPTION_PREFIX;
use folklore_store::storage::bank::BankInfo;
use parking_lot::Mutex;

use super::{
    Library,
    lineage::{Lineage, Versions},
};

/// A stored lesson that may hold the text of an erased one. Of several reasons, the greatest counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Leftover {
    /// Whether it descends from the erased lesson, and so is held.
    pub(crate) is_later: bool,
    /// Whether all members were asked to erase that lesson.
    pub is_everywhere: bool,
    /// Whether this node's user erased that lesson.
    pub is_erased_here: bool,
    pub(crate) erased: LessonId,
}

impl Leftover {
    pub(crate) fn reason(&self) -> String {
        let erased = self.erased.to_string();
        let erased = short_id(&erased);
        if self.is_later {
            format!("it is a later wording or a merge of the erased lesson {erased}, so no agent gets it")
        } else {
            format!("it is an earlier wording of the erased lesson {erased}")
        }
    }
}

pub(crate) type LeftoverMap = BTreeMap<LessonId, Leftover>;

pub struct Leftovers {
    library: Library,
    /// The daemon's one index of replacements.
    pub lineage: Arc<Lineage>,
    /// This node's approvals. They release the versions of a lesson that only this node has erased.
    approved: LessonSet,
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    is_read: bool,
    /// The catalogue's revision for which `found` is current.
    revision: Option<u64>,
    found: Arc<LeftoverMap>,
}

impl Leftovers {
    pub(crate) fn new(library: Library, approved: LessonSet) -> Self {
        Self { library, lineage: Arc::default(), approved, cache: Mutex::default() }
    }

    /// The leftovers of all banks. The first call after a start reads every record.
    pub(crate) fn all(&self) -> ApiResult<Arc<LeftoverMap>> {
        let mut cache = self.cache.lock();
        let revision = Some(self.library.catalogue.revision());
        if cache.revision != revision {
            let versions = self.lineage.read_all(&self.library)?;
            let banks = versions.banks();
            let search = Search { library: &self.library, approved: &self.approved, versions, banks };
            *cache = Cache { is_read: true, revision, found: Arc::new(search.leftovers()?) };
        }
        Ok(cache.found.clone())
    }

    /// Like [`Self::all`], but reads no record until this node has erased a text or has looked for a leftover.
    pub(crate) fn known(&self) -> ApiResult<Arc<LeftoverMap>> {
        let is_unread = !self.cache.lock().is_read;
        if is_unread && self.library.store.forgotten().is_empty() { Ok(Arc::default()) } else { self.all() }
    }

    /// Why a lesson is held as a leftover, if it is.
    pub fn holding(&self, lesson: &Lesson) -> Option<Leftover> {
        if !self.may_descend_from_erased(lesson) {
            return None;
        }
        let found = self.all().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot search for the versions of erased lessons; those found earlier stay held");
            self.cache.lock().found.clone()
        });
        found.get(&lesson.id()).copied().filter(|leftover| leftover.is_later)
    }

    /// Whether a stored lesson is held for an erasure that binds other nodes too.
    pub(crate) fn is_held_for_others(&self, id: &LessonId) -> bool {
        let lesson = self.library.catalogue.lesson(id).ok().flatten();
        lesson.and_then(|lesson| self.holding(&lesson)).is_some_and(|leftover| leftover.is_everywhere)
    }

    /// An approval changes no record, so the catalogue's revision does not show it.
    pub(crate) fn note_approval(&self) {
        self.cache.lock().revision = None;
    }

    /// A quick test that spares most lessons the search: an earlier version is missing, or is about to be erased.
    fn may_descend_from_erased(&self, lesson: &Lesson) -> bool {
        let catalogue = &self.library.catalogue;
        let banks = self.library.store.banks();
        let is_gone =
            |id: LessonId| !catalogue.holds(&id) || banks.iter().any(|bank| is_erased_in(&self.library, &bank.id, &id));
        let prefixes = [SUPERSEDES_PREFIX, PROPOSES_PREFIX, EXCEPTION_PREFIX];
        let mut named = lesson.tags.iter().filter_map(|tag| prefixes.iter().find_map(|it| tag.strip_prefix(it)));
        let mut earlier = banks.iter().flat_map(|bank| catalogue.earlier_versions(&bank.id, &lesson.id()));
        named.any(|prefix| catalogue.find(prefix).ok().is_none_or(is_gone)) || earlier.any(|id| !catalogue.holds(&id))
    }
}

fn is_erased_in(library: &Library, bank: &BankId, id: &LessonId) -> bool {
    library.catalogue.assess(bank, id).is_some_and(|it| it.disclosure == Disclosure::Erased)
}

/// How a lesson was erased.
struct Erasure {
    /// The sequence number of each author's latest request in a bank.
    requests: BTreeMap<(BankId, AuthorId), u64>,
    is_everywhere: bool,
    is_by_this_node: bool,
}

/// One search through all erasures.
struct Search<'a> {
    library: &'a Library,
    approved: &'a LessonSet,
    versions: Versions<'a>,
    banks: Vec<BankInfo>,
}

impl Search<'_> {
    fn leftovers(&self) -> ApiResult<LeftoverMap> {
        let mut leftovers = LeftoverMap::new();
        let erasures = self.erasures()?;
        if erasures.is_empty() {
            return Ok(leftovers);
        }
        for (&erased, erasure) in &erasures {
            let is_everywhere = erasure.is_everywhere;
            // Another erased lesson has leftovers of its own, and a chain of them would be walked once for each.
            let is_covered = |id: &LessonId| erasures.get(id).is_some_and(|it| it.is_everywhere || !is_everywhere);
            let is_end = |id: &LessonId| Ok(is_covered(id) || self.is_released(id, &erased, erasure)?);
            let mut related = Vec::from_iter(self.later(&erased, is_end)?.into_iter().map(|id| (id, true)));
            // The writers of a lost rule's earlier versions have not read the erased run.
            if is_everywhere && !self.versions.is_lost(&erased) {
                related.extend(self.versions.earlier(&erased, is_end)?.into_iter().map(|id| (id, false)));
            }
            for (id, is_later) in related.into_iter().filter(|(id, _)| self.library.catalogue.holds(id)) {
                let leftover = Leftover { is_later, is_everywhere, is_erased_here: erasure.is_by_this_node, erased };
                let known = leftovers.entry(id).or_insert(leftover);
                *known = leftover.max(*known);
            }
        }
        Ok(leftovers)
    }

    /// The erased lessons that have other versions.
    fn erasures(&self) -> ApiResult<BTreeMap<LessonId, Erasure>> {
        let Library { store, me, .. } = self.library;
        let mut candidates = store.forgotten();
        candidates.extend(self.versions.named_in_erasures());
        let mut erasures = BTreeMap::new();
        for id in candidates.into_iter().filter(|id| self.versions.has_other_versions(id)) {
            let requests = self.requests(&id)?;
            // The rulebook erases what writers have built on a lost rule without a request of its own.
            let is_everywhere =
                !requests.is_empty() || self.banks.iter().any(|it| is_erased_in(self.library, &it.id, &id));
            // The store also writes off withdrawn texts that it has lost.
            let is_refused = store.is_forgotten(&id) && !store.is_erased(&id);
            let is_by_this_node = is_refused || requests.keys().any(|(_, author)| author == me);
            if is_by_this_node || is_everywhere {
                erasures.insert(id, Erasure { requests, is_everywhere, is_by_this_node });
            }
        }
        Ok(erasures)
    }

    /// The requests of a lesson's authors and of curators that are in force, and those that this node has carried out
    /// for its own user.
    fn requests(&self, id: &LessonId) -> ApiResult<BTreeMap<(BankId, AuthorId), u64>> {
        let Library { store, catalogue, me, .. } = self.library;
        let mut requests = BTreeMap::new();
        for bank in &self.banks {
            let Some(roster) = catalogue.roster(&bank.id) else { continue };
            let is_in_force = is_erased_in(self.library, &bank.id, id);
            let records = catalogue.claims(&bank.id, id)?;
            let member = |key: AuthorId| roster.role(&key).current_key;
            let teachers = records.iter().filter(|it| it.claim().body().is_some()).map(|it| member(it.author()));
            let teachers = BTreeSet::from_iter(teachers);
            for record in records.iter().filter(|it| it.claim().is_erasure()) {
                let author = record.author();
                let is_entitled = teachers.contains(&member(author)) || roster.role(&member(author)).curator;
                if (is_in_force && is_entitled) || (author == *me && store.is_forgotten(id)) {
                    let latest = requests.entry((bank.id, author)).or_default();
                    *latest = record.seq().max(*latest);
                }
            }
        }
        Ok(requests)
    }

    /// Whether a person has looked at a version of `erased` since its erasure. The member that erased it knows
    /// what had to go, and decides for all members. Anyone else decides only for their own node.
    fn is_released(&self, id: &LessonId, erased: &LessonId, erasure: &Erasure) -> ApiResult<bool> {
        if !erasure.is_everywhere && self.approved.contains(id) {
            return Ok(true);
        }
        for bank in &self.banks {
            let records = self.library.catalogue.claims(&bank.id, id)?;
            for endorsement in records.iter().filter(|it| matches!(it.claim(), Claim::Endorsed { .. })) {
                let counts = match erasure.requests.get(&(bank.id, endorsement.author())) {
                    Some(request) => endorsement.seq() > *request,
                    None => self.versions.is_endorsed_here_since(&bank.id, id, erased),
                };
                if counts {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// The versions that may have text of `erased`.
    fn later(&self, erased: &LessonId, is_end: impl Fn(&LessonId) -> ApiResult<bool>) -> ApiResult<BTreeSet<LessonId>> {
        let has_it = |bank: &BankInfo| self.library.catalogue.standing(erased, Some(&bank.id)).is_some();
        if self.banks.iter().any(|bank| bank.is_public() && has_it(bank)) {
            // A guest could hold any lesson by claiming that it replaces one which the guest then erases.
            self.versions.later_by_tags(erased, is_end)
        } else {
            self.built_on(erased, is_end)
        }
    }

    /// The later versions that may have text of a `lost` one. A restored copy also replaces the versions that it has
    /// undone, but has only its original's text.
    fn built_on(
        &self,
        lost: &LessonId,
        is_end: impl Fn(&LessonId) -> ApiResult<bool>,
    ) -> ApiResult<BTreeSet<LessonId>> {
        let mut known = BTreeSet::new();
        loop {
            let is_unrelated = |original: LessonId| original != *lost && !known.contains(&original);
            let found =
                self.versions.later(lost, |id| Ok(is_end(id)? || self.original_of(id)?.is_some_and(is_unrelated)))?;
            if found.len() <= known.len() {
                return Ok(found);
            }
            known = found;
        }
    }

    /// The version that a lesson is a restored copy of.
    fn original_of(&self, id: &LessonId) -> ApiResult<Option<LessonId>> {
        for bank in &self.banks {
            if let Some(original) = self.library.original_of(&bank.id, id)? {
                return Ok(Some(original));
            }
        }
        Ok(None)
    }
}

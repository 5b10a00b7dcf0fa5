//! Finds all versions of some lessons in one bank, and orders their writings and removals.
//!
//! It reads records and hardly any text, so its cost is linear in the versions, and erased ones keep their place.

use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashMap, HashSet},
    sync::Arc,
};

use folklore_api::ApiResult;
use folklore_banks::Shards;
use folklore_protocol::{BankId, Claim, History, LessonId, Record};
use folklore_recall::proposal_tag;
use folklore_store::{catalogue::Catalogue, storage::bank::Store};
use parking_lot::Mutex;

/// A pass over a bank is faster than looking up each lesson, while the bank has at most so many records for each.
const MAX_SCANNED_PER_LESSON: usize = 8;

type Versions = HashMap<LessonId, Version>;
type Claims = HashMap<LessonId, Vec<Record>>;

/// What the records say about one version.
pub(super) struct Version {
    pub id: LessonId,
    /// Its first teaching.
    pub teaching: Record,
    /// The withdrawal that took it out of use, unless a replacement did.
    removal: Option<Record>,
    /// The lessons that are named as its replacements, in force or not.
    successors: Vec<LessonId>,
    /// The most runs that any teaching counts.
    pub runs: u32,
    /// Its time, moved past that of its predecessors if a clock is behind.
    order: u64,
}

/// The teaching or the removal of a version.
pub(super) struct Event<'a> {
    pub version: &'a Version,
    pub record: &'a Record,
    order: u64,
}

impl Event<'_> {
    pub fn is_removal(&self) -> bool {
        self.record.claim().body().is_none()
    }
}

pub(super) struct Timeline<'a> {
    catalogue: &'a Catalogue,
    shards: &'a Shards,
    versions: Arc<Versions>,
}

/// Keeps the timeline of the project that was read last, because the dashboard polls it.
#[derive(Default)]
pub(crate) struct TimelineCache(Mutex<Option<(CacheKey, Arc<Versions>)>>);

#[derive(PartialEq)]
struct CacheKey {
    revision: u64,
    shards: Vec<BankId>,
    lessons: Vec<LessonId>,
}

impl TimelineCache {
    /// Gives the same as [`Timeline::of_lessons`].
    pub(super) fn get<'a>(
        &self,
        store: &Store,
        catalogue: &'a Catalogue,
        shards: &'a Shards,
        lessons: Vec<LessonId>,
    ) -> ApiResult<Timeline<'a>> {
        let key = CacheKey { revision: catalogue.revision(), shards: shards.ids().to_vec(), lessons: lessons.clone() };
        if let Some((known, versions)) = &*self.0.lock()
            && *known == key
        {
            return Ok(Timeline { catalogue, shards, versions: versions.clone() });
        }
        let empty = Timeline::new(catalogue, shards);
        let scanned = empty.scan(store, &lessons).unwrap_or_default();
        let timeline = empty.read(lessons, scanned, false)?;
        *self.0.lock() = Some((key, timeline.versions.clone()));
        Ok(timeline)
    }
}

impl<'a> Timeline<'a> {
    /// The lessons with all versions that replacements connect them to.
    pub fn of_lessons(catalogue: &'a Catalogue, shards: &'a Shards, lessons: Vec<LessonId>) -> ApiResult<Self> {
        Self::new(catalogue, shards).read(lessons, Claims::new(), false)
    }

    /// Likewise for one lesson, and with proposals, which only tags connect.
    pub fn of_rule(catalogue: &'a Catalogue, shards: &'a Shards, rule: LessonId) -> ApiResult<Self> {
        Self::new(catalogue, shards).read(vec![rule], Claims::new(), true)
    }

    fn new(catalogue: &'a Catalogue, shards: &'a Shards) -> Self {
        Self { catalogue, shards, versions: Arc::default() }
    }

    /// Reads the lessons' records in one pass over the bank. `None` if that would be slower, or would miss some.
    fn scan(&self, store: &Store, lessons: &[LessonId]) -> Option<Claims> {
        let [bank] = self.shards.ids() else { return None };
        let is_slower = store.record_count(bank) > MAX_SCANNED_PER_LESSON * lessons.len();
        if is_slower || self.catalogue.query_only(bank).is_some() {
            return None;
        }
        let mut claims: Claims = lessons.iter().map(|id| (*id, Vec::new())).collect();
        let keep = |record: &Record| {
            if let Some(records) = record.claim().lesson_id().and_then(|id| claims.get_mut(&id)) {
                records.push(record.clone());
            }
        };
        // A damaged record may be another lesson's. If it is not, the lookup reports it.
        store.for_each_record(bank, keep).ok()?;
        Some(claims)
    }

    fn read(self, mut pending: Vec<LessonId>, mut scanned: Claims, follows_tags: bool) -> ApiResult<Self> {
        let mut versions = Versions::with_capacity(pending.len());
        // The catalogue lists indirect versions too, so it need not be asked again about those.
        let mut ancestors = HashSet::with_capacity(pending.len());
        let mut descendants = HashSet::with_capacity(pending.len());
        while let Some(id) = pending.pop() {
            if versions.contains_key(&id) {
                continue;
            }
            let bank = self.shard_of(&id);
            let records = match scanned.remove(&id) {
                Some(records) => records,
                None => self.catalogue.claims(&bank, &id)?,
            };
            let Some(mut version) = self.version_from(&bank, id, records) else { continue };
            if follows_tags {
                let later =
                    [proposal_tag(&id), History::tag(&id)].map(|tag| self.catalogue.tagged_ids(&[&tag])).concat();
                pending.extend(&later);
                pending.extend(self.named_in_tags(&id));
                version.successors.extend(later);
            }
            versions.insert(id, version);
            if descendants.insert(id) {
                pending
                    .extend(self.catalogue.later_versions(&bank, &id).into_iter().filter(|it| descendants.insert(*it)));
            }
            if ancestors.insert(id) {
                pending
                    .extend(self.catalogue.earlier_versions(&bank, &id).into_iter().filter(|it| ancestors.insert(*it)));
            }
        }
        Self::order_by_descent(&mut versions);
        Ok(Self { versions: Arc::new(versions), ..self })
    }

    /// `None` if the lesson was never taught in the bank.
    fn version_from(&self, bank: &BankId, id: LessonId, mut records: Vec<Record>) -> Option<Version> {
        records.sort_by_key(|record| (record.fields().at_ms, record.author(), record.seq(), record.id()));
        let mut teachings = Vec::new();
        let mut successors = Vec::new();
        let mut withdrawals = Vec::new();
        let mut runs = 0;
        let is_dead_end = |id: &LessonId| self.catalogue.rule_status(bank, id).is_some_and(|it| it.is_dead_end());
        for record in records {
            match (record.claim(), record.claim().successor()) {
                (Claim::Taught { evidence, .. }, _) => {
                    runs = runs.max(evidence.attempts);
                    teachings.push(record);
                }
                (_, Some(successor)) => successors.push(successor),
                // Erasing a version that is replaced already changes nothing for agents.
                (Claim::Withdrawn { .. }, None) if successors.iter().all(is_dead_end) => withdrawals.push(record),
                _ => {}
            }
        }
        let has_removed = |record: &Record| {
            let is_entitled = teachings.iter().any(|teaching| teaching.author() == record.author())
                || self.catalogue.roster(bank).is_some_and(|roster| roster.role(&record.author()).curator)
                || *record.claim() == Claim::ending(id);
            is_entitled && !self.catalogue.teaches(bank, &id) && !self.catalogue.is_replaced_only_by_tag(bank, &id)
        };
        let removal = withdrawals.into_iter().rfind(has_removed);
        let teaching = teachings.into_iter().next()?;
        Some(Version { id, order: teaching.fields().at_ms, teaching, removal, successors, runs })
    }

    /// A topological pass. Versions on a cycle of claims keep their own times.
    fn order_by_descent(versions: &mut Versions) {
        let mut predecessors: HashMap<LessonId, usize> = HashMap::with_capacity(versions.len());
        for successor in versions.values().flat_map(|version| &version.successors) {
            *predecessors.entry(*successor).or_default() += 1;
        }
        let mut ready = Vec::from_iter(versions.keys().copied().filter(|id| !predecessors.contains_key(id)));
        while let Some(old) = ready.pop().and_then(|id| versions.get(&id)) {
            let earliest = old.order.saturating_add(1);
            for id in old.successors.clone() {
                let Some((new, left)) = versions.get_mut(&id).zip(predecessors.get_mut(&id)) else { continue };
                new.order = new.order.max(earliest);
                *left -= 1;
                if *left == 0 {
                    ready.push(id);
                }
            }
        }
    }

    /// Newest first.
    pub fn events(&self) -> Vec<Event<'_>> {
        let mut events = Vec::new();
        for version in self.versions.values() {
            if let Some(record) = &version.removal {
                events.push(Event { version, record, order: record.fields().at_ms.max(version.order) });
            }
            events.push(Event { version, record: &version.teaching, order: version.order });
        }
        events.sort_by_key(|event| Reverse((event.order, event.version.id)));
        events
    }

    pub fn version(&self, id: &LessonId) -> Option<&Version> {
        self.versions.get(id)
    }

    pub fn shard_of(&self, id: &LessonId) -> BankId {
        self.shards.holding(self.catalogue, id)
    }

    /// The versions that a lesson replaces or is proposed to replace, also through others. Newest first.
    pub fn ancestors(&self, id: &LessonId) -> Vec<&Version> {
        let mut found = HashSet::from([*id]);
        let mut pending = vec![*id];
        while let Some(next) = pending.pop() {
            found.extend(self.catalogue.earlier_versions(&self.shard_of(&next), &next));
            pending.extend(self.named_in_tags(&next).into_iter().filter(|old| found.insert(*old)));
        }
        found.remove(id);
        let mut ancestors = Vec::from_iter(found.iter().filter_map(|old| self.version(old)));
        ancestors.sort_by_key(|old| Reverse((old.order, old.id)));
        ancestors
    }

    /// The direct ones among a lesson's ancestors. It may also name their own predecessors, and is no merge for that.
    pub fn parents(&self, id: &LessonId) -> Vec<LessonId> {
        let mut parents = Vec::new();
        let mut indirect = BTreeSet::new();
        for old in self.ancestors(id) {
            if !indirect.contains(&old.id) {
                parents.push(old.id);
                indirect.extend(self.ancestors(&old.id).iter().map(|older| older.id));
            }
        }
        parents.retain(|parent| !indirect.contains(parent));
        parents
    }

    fn named_in_tags(&self, id: &LessonId) -> Vec<LessonId> {
        let Ok(Some(lesson)) = self.catalogue.lesson(id) else { return Vec::new() };
        self.catalogue.named_versions(&lesson)
    }
}

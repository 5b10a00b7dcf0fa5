//! The catalogue's in-memory state per lesson and per bank, and how records update it.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet, HashMap},
    ops::Range,
    sync::Arc,
};

use folklore_protocol::{AuthorId, BankId, Disclosure, LessonId, LessonKind, Record, State};
use parking_lot::Mutex;

use super::{
    QueryOptions,
    bank_state::BankState,
    claim_keys::{ClaimKey, StoredClaims, claim_key},
    embedders::ExternalEmbedders,
    entries::{Entries, LessonEntry, kind_index},
    is_hidden,
    keys::{Key, KeyIndex},
    recent_reads::RecentReads,
    remote_cache::Cache,
    reranking::Reranker,
    summaries::SummaryCache,
};
use crate::{
    example::{Situation, SituationKey},
    lesson_class::Classified,
    search::{index::dense::SlotSet, recall::Ranker},
    storage::bank::{BankInfo, Store},
};

pub(super) struct Inner {
    /// The node whose views these are.
    pub me: AuthorId,
    pub ranker: Ranker,
    /// Indexed by the ranker's slot.
    pub entries: Entries,
    pub keys: KeyIndex,
    pub bank_states: Vec<BankState>,
    bank_numbers: BTreeMap<BankId, u16>,
    /// The numbers of the banks that each value of [`QueryOptions::bank`] selects.
    bank_filters: BTreeMap<BankId, Vec<u16>>,
    /// Slots that are recallable in at least one bank.
    pub shown: SlotSet,
    /// Slots per kind, in the order of [`LessonKind::ALL`].
    kinds: [SlotSet; LessonKind::ALL.len()],
    pub domains: Domains,
    /// The interned names of matched redaction rules.
    pub rules: Vec<&'static str>,
    /// The claims listed in the catalogue file.
    pub stored: StoredClaims,
    /// Slots that were last scanned with different redaction rules.
    pub unjudged: Range<u32>,
    /// External embedders and their backlog.
    pub embedders: ExternalEmbedders,
    pub reranker: Option<Arc<Reranker>>,
    /// Cached standings of lessons with many claims.
    pub summaries: SummaryCache,
    pub reads: Arc<RecentReads>,
    /// Lessons whose body may have to be erased or fetched.
    pub unsettled: Unsettled,
    /// The lessons used from query-only banks.
    pub cache: Cache,
    /// See [`Catalogue::revision`](super::Catalogue::revision).
    pub revision: u64,
}

/// The lessons whose claims changed in a way that may concern their body.
#[derive(Default)]
pub(super) struct Unsettled {
    /// Candidates for erasure.
    pub stored: Mutex<BTreeSet<LessonId>>,
    /// Lessons without a body, by bank number.
    pub bodiless: Mutex<BTreeSet<(u16, LessonId)>>,
}

impl Unsettled {
    pub fn note(&mut self, number: u16, id: LessonId, is_stored: bool, disclosure: Disclosure) {
        if !is_stored {
            self.bodiless.get_mut().insert((number, id));
        } else if disclosure == Disclosure::Erased {
            self.stored.get_mut().insert(id);
        }
    }
}

/// Interned domain names and their slots. Uses lists instead of bitsets because peers can create any number of domains.
#[derive(Debug, Default)]
pub(super) struct Domains {
    names: Vec<Box<str>>,
    numbers: HashMap<Box<str>, u32>,
    slots: Vec<Vec<u32>>,
}

impl Domains {
    /// Interns a domain name.
    pub fn number(&mut self, name: &str) -> u32 {
        if let Some(number) = self.numbers.get(name) {
            return *number;
        }
        let number = self.names.len() as u32;
        self.names.push(name.into());
        self.numbers.insert(name.into(), number);
        self.slots.push(Vec::new());
        number
    }
}

impl Inner {
    pub fn new(ranker: Ranker, me: AuthorId) -> Self {
        Self {
            me,
            ranker,
            entries: Entries::default(),
            keys: KeyIndex::default(),
            bank_states: Vec::new(),
            bank_numbers: BTreeMap::new(),
            bank_filters: BTreeMap::new(),
            shown: SlotSet::default(),
            kinds: Default::default(),
            domains: Domains::default(),
            rules: Vec::new(),
            stored: StoredClaims::default(),
            unjudged: 0..0,
            embedders: ExternalEmbedders::default(),
            summaries: SummaryCache::default(),
            reranker: None,
            reads: Arc::new(RecentReads::new()),
            unsettled: Unsettled::default(),
            cache: Default::default(),
            revision: 0,
        }
    }

    pub fn open_bank(&mut self, info: BankInfo) {
        let Ok(number) = u16::try_from(self.bank_states.len()) else { return };
        if let std::collections::btree_map::Entry::Vacant(vacant) = self.bank_numbers.entry(info.id) {
            vacant.insert(number);
            for filter in BTreeSet::from([info.id, info.whole_id()]) {
                self.bank_filters.entry(filter).or_default().push(number);
            }
            self.bank_states.push(BankState::new(info));
        }
    }

    /// The banks, ascending by id.
    pub fn banks(&self) -> impl Iterator<Item = (u16, &BankState)> {
        self.bank_numbers.values().filter_map(|number| Some((*number, self.bank_states.get(usize::from(*number))?)))
    }

    pub fn number(&self, bank: &BankId) -> Option<u16> {
        self.bank_numbers.get(bank).copied()
    }

    /// The numbers of the only banks that `options` admits; `None` for all.
    pub fn only(&self, options: &QueryOptions) -> Option<&[u16]> {
        options.bank.as_ref().map(|bank| self.bank_filters.get(bank).map_or(&[][..], Vec::as_slice))
    }

    pub fn bank_state(&self, bank: &BankId) -> Option<&BankState> {
        self.bank_states.get(usize::from(self.number(bank)?))
    }

    /// The slot of a stored lesson.
    pub fn slot(&self, id: &LessonId) -> Option<u32> {
        self.entries.slot(id)
    }

    pub fn entry(&self, id: &LessonId) -> Option<LessonEntry> {
        self.entries.get(self.slot(id)? as usize)
    }

    /// The redaction rule that quarantines a lesson.
    pub fn secret(&self, entry: &LessonEntry) -> Option<&'static str> {
        self.rules.get(usize::from(entry.secret).checked_sub(1)?).copied()
    }

    /// The interned domain names. One that only forgotten lessons had is replaced by a unique, invalid name.
    pub fn domains(&self) -> Vec<String> {
        let all = self.domains.names.iter().zip(&self.domains.slots).enumerate();
        all.map(|(number, (name, slots))| if slots.is_empty() { format!("\n{number}") } else { name.to_string() })
            .collect()
    }

    /// Interns a rule name and returns its index plus one.
    pub fn rule_number(&mut self, rule: &'static str) -> u16 {
        let known = self.rules.iter().position(|known| *known == rule);
        let at = known.unwrap_or_else(|| {
            self.rules.push(rule);
            self.rules.len() - 1
        });
        // There are only a few hundred rules.
        u16::try_from(at + 1).unwrap_or(u16::MAX)
    }

    /// Adds a new slot to the sets of its kind, domain and banks.
    pub fn classify(&mut self, slot: u32) {
        let Some(entry) = self.entries.get(slot as usize).filter(|entry| !entry.gone) else { return };
        if let Some(kind) = self.kinds.get_mut(kind_index(entry.kind)) {
            kind.insert(slot);
        }
        if let Some(slots) = self.domains.slots.get_mut(entry.domain as usize) {
            slots.push(slot);
        }
        self.ranker.examples += usize::from(entry.is_case());
        self.show(slot);
    }

    /// Updates the banks' sets of slots from an entry's views.
    pub(super) fn show(&mut self, slot: u32) {
        let Some(entry) = self.entries.get(slot as usize) else { return };
        if entry.is_case() {
            return self.show_example(slot, &entry);
        }
        let mut anywhere = false;
        for (number, bank_state) in (0u16..).zip(&mut self.bank_states) {
            let view = entry.best_view(Some(&[number]));
            let live = view.map(|view| view.state).filter(|state| *state != State::Withdrawn);
            let shown = view.is_some_and(|view| view.weight > 0.0);
            anywhere |= shown;
            let has_second = || self.stored.of(slot, number).chain(bank_state.claims.of(&entry.id)).nth(1).is_some();
            bank_state.reviewable.set(slot, live.is_some_and(|state| state == State::Quarantined || has_second()));
            bank_state.shown.set(slot, shown);
            bank_state.live.set(slot, live.is_some());
            bank_state.listed.set(slot, live.is_some_and(|state| !is_hidden(state)));
        }
        self.shown.set(slot, anywhere);
    }

    fn show_example(&mut self, slot: u32, entry: &LessonEntry) {
        for (number, bank_state) in (0u16..).zip(&mut self.bank_states) {
            let state = entry.best_view(Some(&[number])).map(|view| view.state);
            bank_state.reviewable.set(slot, state == Some(State::Quarantined));
            let is_given = matches!(state, Some(State::Trusted | State::Unproven));
            if is_given == bank_state.examples.contains(slot) {
                continue;
            }
            bank_state.examples.set(slot, is_given);
            let mut versions = self.keys.slots(Key::situation(SituationKey(entry.task)));
            if !versions.any(|other| other != slot && bank_state.examples.contains(other)) {
                bank_state.situations = bank_state.situations.saturating_add_signed(if is_given { 1 } else { -1 });
            }
        }
    }

    /// Tells the re-ranker's indexer that other lessons may be recallable now.
    pub(super) fn wake_indexer(&self) {
        if let Some(reranker) = &self.reranker {
            reranker.indexer.wake();
        }
    }

    /// Whether any lesson is of this kind.
    pub fn has(&self, kind: LessonKind) -> bool {
        self.kinds.get(kind_index(kind)).is_some_and(|slots| !slots.is_empty())
    }

    /// All slots of the given kinds, recallable or not.
    pub fn of_kinds(&self, kinds: &[LessonKind]) -> SlotSet {
        let mut all = SlotSet::default();
        kinds.iter().filter_map(|kind| self.kinds.get(kind_index(*kind))).for_each(|slots| all.add(slots));
        all
    }

    /// The slots that are recallable in `bank`, or in any bank. `None` for an unknown bank.
    pub fn recallable(&self, bank: Option<&BankId>) -> Option<&SlotSet> {
        bank.map_or(Some(&self.shown), |bank| Some(&self.bank_state(bank)?.shown))
    }

    /// The recallable slots of some kinds in the banks that `options` names, whatever its other filters.
    pub fn searched(&self, options: &QueryOptions, kinds: &[LessonKind]) -> SlotSet {
        let unfiltered = QueryOptions { bank: options.bank, kinds: kinds.to_vec(), ..QueryOptions::default() };
        self.eligible(&unfiltered, &BTreeSet::new()).into_owned()
    }

    /// The multiplier of a slot's score in the banks with the numbers `only`, or in any bank.
    pub fn weight(&self, slot: u32, only: Option<&[u16]>) -> f32 {
        let Some(view) = self.entries.get(slot as usize).and_then(|entry| entry.best_view(only)) else { return 0.0 };
        self.bank_states[usize::from(view.bank_number)].ranking_weight(view.state, view.weight)
    }

    /// The recallable slots that pass the filters of `options` and whose task key is not `excluded`.
    pub fn eligible(&self, options: &QueryOptions, excluded: &BTreeSet<u64>) -> Cow<'_, SlotSet> {
        if let Some(slots) = self.recallable(options.bank.as_ref()) {
            return self.filtered(slots, options, excluded);
        }
        let mut of_shards = SlotSet::default();
        for number in self.only(options).unwrap_or_default() {
            of_shards.add(&self.bank_states[usize::from(*number)].shown);
        }
        Cow::Owned(self.filtered(&of_shards, options, excluded).into_owned())
    }

    /// Leaves out the recovery lessons, for a search in which only their error tags may find them.
    pub fn without_recoveries<'s>(&self, mut slots: Cow<'s, SlotSet>) -> Cow<'s, SlotSet> {
        for slot in self.keys.slots(Key::recovery()) {
            slots.to_mut().remove(slot);
        }
        slots
    }

    /// Those of `among` that have this domain.
    pub fn in_domain(&self, among: &SlotSet, domain: &str) -> SlotSet {
        let slots = self.domains.numbers.get(domain).and_then(|number| self.domains.slots.get(*number as usize));
        slots.into_iter().flatten().copied().filter(|slot| among.contains(*slot)).collect()
    }

    /// Applies all filters of `options` but the bank.
    pub fn filtered<'s>(
        &self,
        of_bank: &'s SlotSet,
        options: &QueryOptions,
        excluded: &BTreeSet<u64>,
    ) -> Cow<'s, SlotSet> {
        let mut tagged = options.exclude_tag.into_iter().flat_map(|tag| self.keys.slots(Key::tag(tag))).peekable();
        let excludes_none = excluded.is_empty() && options.exclude.is_empty() && tagged.peek().is_none();
        if options.kinds.is_empty() && options.domain.is_none() && excludes_none {
            return Cow::Borrowed(of_bank);
        }
        let mut open = match &options.domain {
            None => of_bank.clone(),
            Some(domain) => self.in_domain(of_bank, domain),
        };
        if !options.kinds.is_empty() {
            open.keep(&self.of_kinds(&options.kinds));
        }
        if !excluded.is_empty() {
            let is_excluded =
                |slot: &u32| self.entries.get(*slot as usize).is_some_and(|entry| excluded.contains(&entry.task));
            let out: Vec<u32> = open.iter().filter(is_excluded).collect();
            out.into_iter().for_each(|slot| {
                open.remove(slot);
            });
        }
        for slot in options.exclude.iter().filter_map(|id| self.slot(id)).chain(tagged) {
            open.remove(slot);
        }
        Cow::Owned(open)
    }

    pub fn is_known(&self, id: &LessonId) -> bool {
        self.slot(id).is_some() || self.bank_states.iter().any(|s| s.claims.speaks_of(id))
    }

    /// Embeds a lesson from the catalogue file whose vectors are missing on disk.
    pub fn embed(&mut self, store: &Store, slot: u32) {
        let lesson = self.entries.get(slot as usize).and_then(|entry| store.lesson(&entry.id).ok().flatten());
        let Some(lesson) = lesson else { return };
        let (task, text) = if lesson.class().is_case() {
            ("", Situation::indexed(&lesson).search_text())
        } else {
            (lesson.task.as_str(), lesson.text())
        };
        if let Err(error) = self.ranker.embed(slot, &lesson.id().0, task, &text) {
            tracing::warn!(%error, lesson = %lesson.id(), "cannot embed a lesson; it is indexed for BM25 only");
        }
    }

    /// Applies a record and returns the lesson that it is about, or `None` for a control record.
    pub fn apply(&mut self, store: &Store, record: &Record) -> Option<LessonId> {
        let number = self.number(&record.bank())?;
        let about = record.claim().lesson_id();
        let (mut known, mut whole) = (false, true);
        if let Some(id) = &about {
            // The tally must have all of a lesson's records or none.
            whole = self.read_claims(store, number, id);
            known = self.slot(id).is_some_and(|slot| self.stored.has(slot, number, &claim_key(record)));
            self.summaries.invalidate(number, id);
        }
        let bank_state = self.bank_states.get_mut(usize::from(number))?;
        if whole {
            bank_state.tally.apply(record);
        }
        let new = match about {
            None => bank_state.control_records.insert(record.id()),
            Some(id) => !known && bank_state.claims.insert(id, claim_key(record)),
        };
        if new {
            bank_state.records += 1;
            bank_state.usage.add(record);
        }
        self.add_to_rulebook(store, number, record);
        about
    }

    /// Removes a lesson from the indexes but keeps its claims. The caller erases its vectors on disk.
    pub fn forget(&mut self, id: &LessonId) {
        self.cache.forget(id);
        self.reads.forget(id);
        if let Some(reranker) = &self.reranker {
            reranker.forget(id);
        }
        let Some(slot) = self.slot(id) else { return };
        let claims: Vec<(u16, Vec<ClaimKey>)> =
            (0..self.bank_states.len() as u16).map(|number| (number, self.claims_of(number, id))).collect();
        self.ranker.remove(slot);
        if let Some(entry) = self.entries.get(slot as usize) {
            if let Some(kind) = self.kinds.get_mut(kind_index(entry.kind)) {
                kind.remove(slot);
            }
            if let Some(slots) = self.domains.slots.get_mut(entry.domain as usize) {
                slots.retain(|other| *other != slot);
            }
            if entry.is_case() {
                self.ranker.examples = self.ranker.examples.saturating_sub(1);
                self.show_example(slot, &LessonEntry { view: None, more_views: Vec::new(), ..entry.clone() });
            }
            self.entries.set(slot, LessonEntry { gone: true, ..entry });
        }
        self.show(slot);
        // Its bank may now be small enough to be embedded.
        self.wake_indexer();
        self.embedders.remove(slot);
        // The catalogue file's claims are looked up by slot, so move them to the in-memory set.
        for (number, keys) in claims {
            if let Some(bank_state) = self.bank_states.get_mut(usize::from(number)) {
                keys.into_iter().for_each(|key| {
                    bank_state.claims.insert(*id, key);
                });
            }
        }
    }
}

//! Folds all sites' entries into a list of mistakes. It is a pure function of them, so all sites get the same list.

use std::collections::{BTreeMap, BTreeSet};

use folklore_privacy::redacted;
use folklore_protocol::AuthorId;
use folklore_recall::{Entry, Exposure, MistakeId, Naming, SetDigest, Sightings, SiteEntries, Unresolved};

use super::MistakeAgent;

/// The mistakes of one bank.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    /// In the order in which they were first seen. One whose runs are all erased is left out.
    pub mistakes: Vec<Mistake>,
    /// By site and the name of the environment, which is empty for production.
    pub unresolved: BTreeMap<(AuthorId, String), Unresolved>,
    pub(crate) namings: BTreeMap<MistakeId, Naming>,
    pub(crate) compared: BTreeSet<SetDigest>,
}

/// One mistake, under however many names.
#[derive(Debug, PartialEq, Eq)]
pub struct Mistake {
    /// That of its earliest name which still rests on a run.
    pub id: MistakeId,
    /// Those of all its names.
    pub ids: BTreeSet<MistakeId>,
    pub agent: MistakeAgent,
    /// The names that still rest on a run, the earliest first.
    names: Vec<String>,
    /// The sites whose runs have made it.
    pub sightings: BTreeMap<AuthorId, Sightings>,
    /// The sites that have its fix.
    pub exposures: BTreeMap<AuthorId, Exposure>,
}

impl Mistake {
    pub fn name(&self) -> String {
        self.names.first().map(|name| redacted(name)).unwrap_or_default()
    }

    pub fn other_names(&self) -> Vec<String> {
        self.names.iter().skip(1).map(|name| redacted(name)).collect()
    }

    pub fn total(&self) -> Sightings {
        let mut total = Sightings::default();
        for sightings in self.sightings.values() {
            add(&mut total, sightings);
        }
        total
    }

    /// The site that saw it first, by the sites' own clocks.
    pub fn first_site(&self) -> Option<AuthorId> {
        self.sightings.iter().min_by_key(|(_, it)| it.first_ms).map(|(site, _)| *site)
    }
}

pub(crate) fn add(total: &mut Sightings, more: &Sightings) {
    total.first_ms = if total.times == 0 { more.first_ms } else { total.first_ms.min(more.first_ms) };
    total.last_ms = total.last_ms.max(more.last_ms);
    total.times = total.times.saturating_add(more.times);
    total.with_fix = total.with_fix.saturating_add(more.with_fix);
    total.without_fix = total.without_fix.saturating_add(more.without_fix);
    total.fixed_ms = total.fixed_ms.into_iter().chain(more.fixed_ms).min();
    add_new(&mut total.fixes, &more.fixes);
    add_new(&mut total.lines, &more.lines);
}

fn add_new<T: Copy + PartialEq>(known: &mut Vec<T>, more: &[T]) {
    for item in more {
        if !known.contains(item) {
            known.push(*item);
        }
    }
}

/// All sites' entries, by their kind.
#[derive(Default)]
struct Entries<'a> {
    sightings: BTreeMap<MistakeId, Vec<(AuthorId, &'a Sightings)>>,
    exposures: BTreeMap<MistakeId, Vec<(AuthorId, Exposure)>>,
    joins: Vec<(MistakeId, MistakeId)>,
}

impl Ledger {
    pub(crate) fn new(sites: &BTreeMap<AuthorId, SiteEntries>) -> Self {
        let mut ledger = Self::default();
        let mut entries = Entries::default();
        for (site, dated) in sites.iter().flat_map(|(site, own)| own.values().map(move |dated| (*site, dated))) {
            match &dated.entry {
                Entry::Named(naming) => {
                    ledger.namings.entry(naming.id()).or_insert_with(|| naming.clone());
                }
                Entry::Seen(_, sightings) if sightings.times == 0 => {}
                Entry::Seen(id, sightings) => entries.sightings.entry(*id).or_default().push((site, sightings)),
                Entry::Exposed(id, exposure) => entries.exposures.entry(*id).or_default().push((site, *exposure)),
                Entry::Joined(one, other) => entries.joins.push((*one, *other)),
                Entry::Unresolved(environment, counts) => {
                    ledger.unresolved.insert((site, environment.clone()), *counts);
                }
                Entry::Compared(digest) => {
                    ledger.compared.insert(*digest);
                }
            }
        }
        let groups = ledger.groups(&entries.joins);
        ledger.mistakes = groups.into_iter().filter_map(|ids| ledger.mistake(ids, &entries)).collect();
        ledger.mistakes.sort_by_cached_key(|it| (it.total().first_ms, it.id));
        ledger
    }

    pub(crate) fn of_agent<'a>(&'a self, agent: &'a MistakeAgent) -> impl Iterator<Item = &'a Mistake> {
        self.mistakes.iter().filter(move |it| agent.may_be(&it.agent))
    }

    /// The mistake that has a name with this id.
    pub(crate) fn find(&self, id: MistakeId) -> Option<&Mistake> {
        self.mistakes.iter().find(|it| it.ids.contains(&id))
    }

    /// The name under which a further run counts for the mistake `id`.
    pub(crate) fn naming(&self, id: MistakeId) -> Option<&Naming> {
        self.namings.get(&self.find(id).map_or(id, |mistake| mistake.id))
    }

    /// The sets of names that are one mistake: those that are joined or have the same words, within one agent.
    fn groups(&self, joins: &[(MistakeId, MistakeId)]) -> Vec<BTreeSet<MistakeId>> {
        let mut pairs = joins.to_vec();
        let mut by_words: BTreeMap<(&Option<String>, String), Vec<MistakeId>> = BTreeMap::new();
        for (id, naming) in &self.namings {
            let alike = by_words.entry((&naming.project, naming.words())).or_default();
            pairs.extend(
                alike.iter().find(|earlier| self.are_of_one_agent(**earlier, *id)).map(|earlier| (*earlier, *id)),
            );
            alike.push(*id);
        }
        let mut neighbours: BTreeMap<MistakeId, Vec<MistakeId>> = BTreeMap::new();
        for (one, other) in pairs.into_iter().filter(|(one, other)| self.are_of_one_agent(*one, *other)) {
            neighbours.entry(one).or_default().push(other);
            neighbours.entry(other).or_default().push(one);
        }
        let mut ungrouped = BTreeSet::from_iter(self.namings.keys().copied());
        let mut groups = Vec::new();
        while let Some(first) = ungrouped.pop_first() {
            let mut group = BTreeSet::new();
            let mut pending = vec![first];
            while let Some(id) = pending.pop() {
                group.insert(id);
                pending.extend(neighbours.get(&id).into_iter().flatten().filter(|next| ungrouped.remove(*next)));
            }
            groups.push(group);
        }
        groups
    }

    fn are_of_one_agent(&self, one: MistakeId, other: MistakeId) -> bool {
        let namings = self.namings.get(&one).zip(self.namings.get(&other));
        namings.is_some_and(|(one, other)| MistakeAgent::of(one).may_be(&MistakeAgent::of(other)))
    }

    /// `None` if no run is left that has made it.
    fn mistake(&self, ids: BTreeSet<MistakeId>, entries: &Entries<'_>) -> Option<Mistake> {
        let mut sightings: BTreeMap<AuthorId, Sightings> = BTreeMap::new();
        let mut exposures: BTreeMap<AuthorId, Exposure> = BTreeMap::new();
        let mut live = Vec::new();
        for id in &ids {
            for (site, more) in entries.sightings.get(id).into_iter().flatten() {
                add(sightings.entry(*site).or_default(), more);
                live.push((more.first_ms, *id));
            }
            // A run may have had the fixes of two names, so their counts must not be added.
            for (site, more) in entries.exposures.get(id).into_iter().flatten() {
                let known = exposures.entry(*site).or_insert(*more);
                known.got_ms = known.got_ms.min(more.got_ms);
                known.runs = known.runs.max(more.runs);
                known.reviewed = known.reviewed.max(more.reviewed);
            }
        }
        live.sort_unstable();
        let (_, id) = *live.first()?;
        let mut words = BTreeSet::new();
        let namings = live.iter().filter_map(|(_, id)| self.namings.get(id));
        let names = namings.filter(|it| words.insert(it.words())).map(|it| it.name.clone()).collect();
        let agent = MistakeAgent::of(self.namings.get(&id)?);
        Some(Mistake { id, ids, agent, names, sightings, exposures })
    }
}

//! Sites act on their own partial views, and their records are then delivered in random orders.

use std::collections::BTreeMap;

use folklore_protocol::{
    Policy,
    rulebook::{Rulebook, VersionEnd},
};

use super::*;

const SITES: usize = 4;
const STEPS: usize = 60;

/// `FOLKLORE_RULEBOOK_SEEDS` asks for a longer search.
fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("FOLKLORE_RULEBOOK_SEEDS").map_or(150, |count| count.parse().unwrap())
}

#[derive(Clone, Copy, PartialEq)]
enum Cast {
    /// Writers and people, who all curate.
    Curators,
    /// Writers and people with changing rights.
    Governed,
    /// Also members whose revisions name any versions in any way.
    Arbitrary,
}

struct Run {
    rng: ChaCha8Rng,
    cast: Cast,
    is_public: bool,
    history: History,
    /// Each site's present key.
    keys: [u32; SITES],
    sites: Vec<Site>,
    /// The positions in `history` that each site has.
    held: Vec<BTreeSet<usize>>,
    versions: Vec<LessonId>,
    revisions: Vec<Revision>,
    approvals: Vec<RecordId>,
}

impl Run {
    fn play(seed: u64, cast: Cast) -> Self {
        let is_public = cast == Cast::Arbitrary && seed.is_multiple_of(2);
        let mut run = Self {
            rng: ChaCha8Rng::seed_from_u64(seed),
            cast,
            is_public,
            history: History::with_members([NORTH, SOUTH]),
            keys: [OWNER, NORTH, SOUTH, 3],
            sites: vec![Site::new(is_public); SITES],
            held: vec![BTreeSet::new(); SITES],
            versions: Vec::new(),
            revisions: Vec::new(),
            approvals: Vec::new(),
        };
        if cast == Cast::Curators {
            run.name_curators(run.keys.into());
        }
        for site in 0..SITES {
            run.deliver(site, (0..run.history.0.len()).collect());
        }
        (0..STEPS).for_each(|_| run.step());
        run
    }

    fn below(&mut self, limit: usize) -> usize {
        below(&mut self.rng, limit)
    }

    fn pick<T>(&mut self, items: impl IntoIterator<Item = T>) -> Option<T> {
        let mut items = Vec::from_iter(items);
        (!items.is_empty()).then(|| items.swap_remove(self.below(items.len())))
    }

    fn deliver(&mut self, site: usize, positions: Vec<usize>) {
        for position in positions {
            self.held[site].insert(position);
            self.sites[site].add(&self.history.0[position]);
        }
        self.sites[site].update();
    }

    fn step(&mut self) {
        let site = self.below(SITES);
        let peer = self.below(SITES);
        // An exchange may leave gaps.
        let mut offered = Vec::from_iter(self.held[peer].difference(&self.held[site]).copied());
        offered.retain(|_| self.below(10) > 0);
        self.deliver(site, offered);

        let first_new = self.history.0.len();
        let revision = match (self.below(10), self.cast) {
            (0 | 1, Cast::Governed | Cast::Arbitrary) => {
                self.govern(site);
                None
            }
            (2..=4, Cast::Arbitrary) => self.arbitrary_revision(),
            (0..=6, _) => self.writers_revision(site),
            _ => self.persons_revision(site),
        };
        if let Some(revision) = revision {
            self.history.revise(self.keys[site], &revision);
            self.revisions.push(revision);
        }
        self.deliver(site, (first_new..self.history.0.len()).collect());
    }

    fn new_version(&mut self) -> LessonId {
        let version = LessonId::of(&self.rng.next_u64().to_le_bytes());
        self.versions.push(version);
        version
    }

    fn write(&mut self, site: usize, parents: Vec<LessonId>, follows: Vec<LessonId>) -> Change {
        let version = self.new_version();
        let rule = parents.first().and_then(|parent| self.sites[site].rulebook.rule(parent));
        Change::Write { rule: rule.unwrap_or(RuleId(version)), version, parents, follows }
    }

    fn writers_revision(&mut self, site: usize) -> Option<Revision> {
        let book = self.sites[site].rulebook.clone();
        let current = self.sites[site].current();
        let head = self.pick(current.clone());
        let changes = match (self.below(12), head) {
            (0, _) | (_, None) => vec![self.write(site, Vec::new(), Vec::new())],
            (1 | 2, Some(head)) => {
                let other = self.pick(current.into_iter().filter(|other| *other != head))?;
                vec![self.write(site, vec![head, other], Vec::new())]
            }
            (3, Some(version)) => vec![Change::Remove { version }],
            (4, _) => {
                let me = id(self.keys[site]);
                let version =
                    self.pick(book.versions().map(|(id, _)| id).filter(|id| book.writers(id).contains(&me)))?;
                vec![Change::Lose { version, loss: self.pick([Loss::Undone, Loss::Erased])? }]
            }
            (5, _) => {
                let (lost, _) =
                    self.pick(book.versions().filter(|(_, it)| it.loss.is_some() && !it.refuses_writers()))?;
                vec![self.write(site, Vec::new(), vec![lost])]
            }
            // A second writer arrives at the same text.
            (6, _) => {
                let writers = self.revisions.iter().filter(|revision| revision.maker == Maker::Writer);
                let writes = writers.flat_map(|it| &it.changes).filter(|it| matches!(it, Change::Write { .. }));
                let writes = Vec::from_iter(writes.cloned());
                vec![self.pick(writes)?]
            }
            // Enough changes for two parts.
            (7, _) => current.into_iter().take(7).map(|head| self.write(site, vec![head], Vec::new())).collect(),
            (_, Some(head)) => vec![self.write(site, vec![head], Vec::new())],
        };
        Some(Revision::new(Maker::Writer, changes))
    }

    fn persons_revision(&mut self, site: usize) -> Option<Revision> {
        let book = self.sites[site].rulebook.clone();
        let mut current = self.sites[site].current();
        let version = self.pick(current.clone())?;
        let changes = match self.below(8) {
            0 | 1 => vec![Change::Remove { version }],
            2 => vec![Change::Reject { version }],
            3 => vec![Change::Erase { version }],
            4 | 5 => {
                let original = self.pick(ancestry(&book, version).into_iter().filter(|it| *it != version))?;
                let copy = Change::Restore { rule: book.rule(&version)?, version: self.new_version(), original };
                vec![copy, Change::Undo { version }]
            }
            _ => vec![self.write(site, vec![version], Vec::new())],
        };
        let family = ancestry(&book, version);
        current.retain(|other| *other != version && !ancestry(&book, *other).is_disjoint(&family));
        Some(Revision { seen: current.into_iter().collect(), ..Revision::new(Maker::Person, changes) })
    }

    fn arbitrary_revision(&mut self) -> Option<Revision> {
        let mut changes = Vec::new();
        for _ in 0..=self.below(3) {
            let version = if self.below(3) == 0 { self.new_version() } else { self.pick(self.versions.clone())? };
            let rule = RuleId(self.pick(self.versions.clone())?);
            let choices = [
                Change::Write { rule, version, parents: self.any_versions(), follows: Vec::new() },
                Change::Write { rule, version, parents: self.any_versions(), follows: self.any_versions() },
                Change::Restore { rule, version, original: self.pick(self.versions.clone())? },
                Change::Undo { version },
                Change::Remove { version },
                Change::Reject { version },
                Change::Lose { version, loss: self.pick([Loss::Undone, Loss::Erased])? },
                Change::Erase { version },
            ];
            changes.extend(self.pick(choices));
        }
        Some(Revision {
            seen: self.any_versions(),
            ..Revision::new(self.pick([Maker::Writer, Maker::Person])?, changes)
        })
    }

    fn any_versions(&mut self) -> Vec<LessonId> {
        (0..self.below(3)).filter_map(|_| self.pick(self.versions.clone())).collect()
    }

    fn name_curators(&mut self, keys: Vec<u32>) {
        let curators = BTreeSet::from_iter(keys.into_iter().map(id)).into_iter().collect();
        self.history.say(OWNER, Claim::Policy(Policy { curators, ..Policy::default() }));
    }

    fn govern(&mut self, site: usize) {
        let member = 1 + self.below(SITES - 1);
        let key = self.keys[member];
        let last = self.history.0.len() as u64;
        match self.below(12) {
            0..=2 => {
                let is_on = self.below(4) > 0;
                self.history.say(OWNER, switch(last as u32, is_on, self.keys.map(|key| (id(key), last)).into()));
            }
            3 => self.name_curators(vec![key]),
            4 => {
                let cut = if self.below(2) == 0 { last } else { 0 };
                self.history.change(|roster| roster.remove(&id(key), "", |_| cut, None));
            }
            5 => drop(self.history.change(|roster| roster.admit(&id(key)))),
            6 => {
                self.keys[member] += SITES as u32;
                self.history.rotate(key, self.keys[member]);
            }
            7 => {
                if let Some(approved) = self.pick(self.approvals.clone()) {
                    self.history.say(OWNER, undo_of(approved));
                }
            }
            _ => {
                if let Some((version, _)) = self.pick(Vec::from_iter(self.sites[site].rulebook.versions())) {
                    let by = if self.below(2) == 0 { OWNER } else { self.keys[site] };
                    self.approvals.push(self.history.say(by, approval(version)).id());
                }
            }
        }
    }

    /// Every record, some twice. At most `lag` others overtake one.
    fn delivery(&mut self, lag: usize) -> Vec<Record> {
        let mut arrivals = Vec::new();
        for position in 0..self.history.0.len() {
            for _ in 0..=usize::from(self.below(10) == 0) {
                arrivals.push((position + self.below(lag + 1), position));
            }
        }
        arrivals.sort_unstable();
        arrivals.into_iter().map(|(_, position)| self.history.0[position].clone()).collect()
    }
}

fn ancestry(book: &Rulebook, version: LessonId) -> BTreeSet<LessonId> {
    closure([version], |id| book.parents(id))
}

fn closure(
    starts: impl IntoIterator<Item = LessonId>,
    next: impl Fn(&LessonId) -> BTreeSet<LessonId>,
) -> BTreeSet<LessonId> {
    let mut found = BTreeSet::new();
    let mut pending = Vec::from_iter(starts);
    while let Some(id) = pending.pop() {
        if found.insert(id) {
            pending.extend(next(&id));
        }
    }
    found
}

/// Compares after every update, because a later fold of everything would hide a fault.
fn assert_follows_a_fresh_fold(run: &mut Run, lag: usize, batch: usize, seed: u64) -> Site {
    let mut site = Site::new(run.is_public);
    let mut never_updated = Site::new(run.is_public);
    let mut before = site.state();
    for records in run.delivery(lag).chunks(batch) {
        for record in records {
            site.add(record);
            never_updated.add(record);
        }
        let reported = site.update();
        if records.iter().all(|record| matches!(record.claim(), Claim::Withdrawn { .. })) {
            assert_eq!(reported, [].into(), "seed {seed}");
            continue;
        }
        let mut fresh = never_updated.clone();
        fresh.update();
        let after = site.state();
        assert!(after == fresh.state(), "seed {seed}: the fold differs from a fresh one");
        for id in before.keys().chain(after.keys()) {
            let [old, new] = [&before, &after].map(|state| state.get(id).map(|it| &it.assessed));
            assert!(old == new || reported.contains(id), "seed {seed}: {old:?} became {new:?} without a report");
        }
        before = after;
    }
    site
}

#[test]
fn every_order_of_delivery_gives_the_same_rules_and_reports_each_change() {
    for seed in seeds() {
        let mut run = Run::play(seed, [Cast::Curators, Cast::Governed, Cast::Arbitrary][seed as usize % 3]);
        let expected = Site::with(run.is_public, &run.history.0).state();
        let lag = run.pick([0, 5, 30, 1_000]).unwrap();
        for (lag, batch) in [(lag, 1), (lag, 12), (1_000, usize::MAX)] {
            let site = assert_follows_a_fresh_fold(&mut run, lag, batch, seed);
            assert!(site.state() == expected, "seed {seed}: the order of delivery matters");
        }
        for site in 0..SITES {
            let gaps = (0..run.history.0.len()).filter(|position| !run.held[site].contains(position)).collect();
            run.deliver(site, gaps);
            assert!(run.sites[site].state() == expected, "seed {seed}: site {site} differs");
        }
    }
}

#[test]
fn the_lessons_that_are_not_withdrawn_are_the_current_versions() {
    for seed in seeds() {
        let site = Site::with(false, &Run::play(seed, Cast::Governed).history.0);
        if let Some(id) = site.not_withdrawn().symmetric_difference(&site.current()).next() {
            panic!("seed {seed}: {:?} but {:?}", site.rulebook.status(id), site.assess(id));
        }
    }
}

/// The writers' versions that stand on what a person has decided about, and that no person had seen. It reads only the
/// revisions, and from `book` which versions are lost, rejected or removed.
fn concurrent_with_people(revisions: &[Revision], book: &Rulebook) -> BTreeSet<LessonId> {
    let mut parents: BTreeMap<LessonId, BTreeSet<LessonId>> = BTreeMap::new();
    let mut built_on: BTreeMap<LessonId, BTreeSet<LessonId>> = BTreeMap::new();
    let mut known = Vec::new();
    let mut decided = Vec::new();
    for revision in revisions {
        for change in &revision.changes {
            let version = change.version();
            parents.entry(version).or_default().extend(change.parents());
            match (revision.maker, change) {
                (Maker::Writer, Change::Write { parents, follows, .. }) => {
                    let refused = follows.iter().filter(|id| book.status(id).unwrap().refuses_followers());
                    for source in parents.iter().chain(refused) {
                        built_on.entry(*source).or_default().insert(version);
                    }
                }
                (Maker::Writer, _) | (_, Change::Erase { .. } | Change::Reject { .. }) => continue,
                (_, Change::Remove { .. } | Change::Undo { .. }) => {
                    known.extend(revision.seen.iter().chain([&version]));
                    // A member takes a removal back by teaching the version again.
                    if book.status(&version).unwrap().ending == Some(VersionEnd::Removed) {
                        decided.push(version);
                    }
                }
                _ if book.status(&version).unwrap().is_void() => {}
                _ => {
                    known.extend(revision.seen.iter().chain([&version]));
                    decided.extend(change.parents());
                }
            }
        }
    }
    let known = closure(known, |id| parents[id].clone());
    let unknown_children = |id: &LessonId| built_on.get(id).map(|children| children - &known).unwrap_or_default();
    closure(closure(decided, |id| parents[id].clone()).iter().flat_map(unknown_children), unknown_children)
}

#[test]
fn no_writers_version_that_is_concurrent_with_a_persons_decision_is_in_force() {
    let mut concurrent = 0;
    for seed in seeds() {
        let run = Run::play(seed, Cast::Curators);
        let book = Site::with(false, &run.history.0).rulebook;
        for version in concurrent_with_people(&run.revisions, &book) {
            assert!(book.status(&version).unwrap().is_void(), "seed {seed}: {:?}", book.status(&version));
            concurrent += 1;
        }
        for (version, status) in book.versions() {
            assert!(!(book.is_persons(&version) && status.is_overruled), "seed {seed}: a person is overruled");
            assert!(!(status.is_current() && status.refuses_writers()), "seed {seed}: a current version is closed");
        }
    }
    assert!(concurrent > seeds().count(), "only {concurrent} concurrent versions were checked");
}

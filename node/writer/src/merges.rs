//! Finds the rules that sites have written apart, and decides when this site merges them.
//!
//! The authors of a project's rules form the groups of a [`MergeTree`], which merge side by side. In a group, they take
//! turns in the order of their keys, so all sites agree on who is first. A later one steps in if the pairs stay open.
//! If two merge at once, their results are one more open pair.
//!
//! The merging site has only its own runs, so each site whose rule it has merged verifies the result once.
//! The versions in a dispute are a pair only after one of them is rewritten, because they may agree by then.

mod batch;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use folklore_api::ApiResult;
use folklore_banks::{SyncWatch, wait};
use folklore_fixes::tags::{MERGED_TAG, Tags};
use folklore_pacing::timing;
use folklore_protocol::{
    AuthorId, BankId, LessonId,
    duties::{MIN_FAN_IN, MergeTree, merge_wait_ms},
};
use folklore_recall::Candidate;
use folklore_run_log::Inquiry;
use folklore_scope::{Place, environment::environment_of};
use folklore_store::lesson_class::Classified;

use self::batch::{fan_in, may_share_call, take_batch};
use super::{
    LessonWriter,
    ledger::{self, Ledger},
    terms::{Frequencies, Terms},
};

/// The latest rules of a project that are compared.
const MAX_RULES: usize = 512;
/// The rules that one call verifies. Each is shown with this site's former version.
const MAX_VERIFIED: usize = 6;

/// The rules that may be merged with each other.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    bank: BankId,
    /// The tag of their project, or of their [place](Place) if that is no agent.
    tag: Option<String>,
    environment: Option<String>,
}

impl Group {
    fn of(bank: BankId, tags: &[String]) -> Self {
        let tag = Place::of(tags).tags().pop().or_else(|| tags.projects().next().cloned());
        Self { bank, tag, environment: environment_of(tags).map(String::from) }
    }
}

/// Two rules that may be about one subject, in the order of their ids.
struct Pair {
    rules: [Candidate; 2],
    are_rivals: bool,
    open_since: Instant,
}

impl Pair {
    fn ids(&self) -> [LessonId; 2] {
        self.rules.each_ref().map(|rule| rule.lesson.id())
    }
}

/// The open pairs of one group of the tree. It has none while it only waits for this site's job.
struct OpenMerge {
    authors: BTreeSet<AuthorId>,
    pairs: Vec<Pair>,
}

/// The state of a [`Group`] while any of its pairs is open.
#[derive(Default)]
struct Conflict {
    /// Each author since it began, with the number of authors like it that fit one call.
    authors: BTreeMap<AuthorId, usize>,
    merges: Vec<OpenMerge>,
}

pub struct Merges {
    lesson_writer: LessonWriter,
    open: BTreeMap<Group, Conflict>,
    /// How often in a row this site has merged rivals out of turn.
    collisions: BTreeMap<Group, u32>,
    /// Whether the rules have changed since the last scan.
    is_outdated: bool,
    sync: SyncWatch,
}

impl Merges {
    pub fn new(lesson_writer: LessonWriter) -> Self {
        Self {
            lesson_writer,
            open: BTreeMap::new(),
            collisions: BTreeMap::new(),
            is_outdated: false,
            sync: SyncWatch::default(),
        }
    }

    /// Whether a later [round](Self::round) may have work.
    pub fn is_waiting(&self) -> bool {
        self.is_outdated || !self.open.is_empty()
    }

    pub fn note_change(&mut self) {
        self.is_outdated = true;
    }

    /// Queues the merges for which it is this site's turn, unless further versions are on their way. Blocks.
    pub fn round(&mut self) -> ApiResult<()> {
        let ingest = &self.lesson_writer.ingest;
        if !self.is_waiting() || self.sync.is_syncing(ingest.store(), ingest.engine()) {
            return Ok(());
        }
        if std::mem::take(&mut self.is_outdated) {
            self.scan()?;
        }
        self.queue_due()
    }

    /// Finds the open pairs, and queues the verifications of groups that have none. A public bank is left out,
    /// because only its curators may replace a lesson.
    fn scan(&mut self) -> ApiResult<()> {
        let LessonWriter { ingest, known, queue, .. } = &self.lesson_writer;
        // A merge that ends after this is still counted, and one that has ended before has stored its result.
        let being_merged = queue.lessons_being_merged();
        let mut groups = BTreeMap::<Group, Vec<Candidate>>::new();
        for bank in ingest.store().banks().iter().filter(|it| !it.is_public() && ingest.check_may_write(&it.id).is_ok())
        {
            for rule in known.rules(&bank.id, &[]).into_iter().filter(|rule| known.is_mergeable(rule)) {
                groups.entry(Group::of(bank.id, &rule.lesson.tags)).or_default().push(rule);
            }
        }
        let mut earlier = std::mem::take(&mut self.open);
        for (group, rules) in groups {
            let conflict = self.update(earlier.remove(&group).unwrap_or_default(), &group, &rules, &being_merged);
            if conflict.merges.is_empty() {
                self.queue_verifications(&group, &rules)?;
            } else {
                self.open.insert(group, conflict);
            }
        }
        Ok(())
    }

    fn update(
        &self,
        earlier: Conflict,
        group: &Group,
        rules: &[Candidate],
        being_merged: &BTreeSet<LessonId>,
    ) -> Conflict {
        let mut by_author = BTreeMap::<AuthorId, Vec<&Candidate>>::new();
        for rule in rules {
            if let Some(author) = rule.standing.authors.first() {
                by_author.entry(*author).or_default().push(rule);
            }
        }
        let mut authors = earlier.authors;
        for (author, own) in by_author {
            authors.entry(author).or_insert_with(|| fan_in(&own));
        }
        let mut members = BTreeSet::new();
        if authors.len() > MIN_FAN_IN
            && let Some(roster) = self.lesson_writer.ingest.catalogue().roster(&group.bank)
        {
            members.extend(roster.roles().map(|(key, _)| *key).filter(|key| roster.may_write(key)));
        }
        let fan_in = authors.values().copied().min().unwrap_or(MIN_FAN_IN);
        let tree = MergeTree::new(&members, &authors.keys().copied().collect(), fan_in);
        let mut merges =
            tree.due(&mut |authors| self.open_merge(authors, authors == tree.authors(), rules, being_merged));
        // A group that has gained an author waits anew, because more of a heal's records may be on their way.
        for merge in &mut merges {
            let before = earlier.merges.iter().filter(|it| it.authors == merge.authors).flat_map(|it| &it.pairs);
            let since = BTreeMap::from_iter(before.map(|pair| (pair.ids(), pair.open_since)));
            for pair in &mut merge.pairs {
                pair.open_since = since.get(&pair.ids()).copied().unwrap_or(pair.open_since);
            }
        }
        Conflict { authors, merges }
    }

    /// What some `authors` have left to merge among their `rules`.
    fn open_merge(
        &self,
        authors: &BTreeSet<AuthorId>,
        is_root: bool,
        rules: &[Candidate],
        being_merged: &BTreeSet<LessonId>,
    ) -> Option<OpenMerge> {
        let is_theirs = |rule: &&Candidate| rule.standing.authors.first().is_some_and(|it| authors.contains(it));
        let mut rules = Vec::from_iter(rules.iter().filter(is_theirs));
        rules.drain(..rules.len().saturating_sub(MAX_RULES));
        if rules.iter().any(|rule| being_merged.contains(&rule.lesson.id())) {
            return Some(OpenMerge { authors: authors.clone(), pairs: Vec::new() });
        }
        let mut pairs = self.open_pairs(&rules);
        if !is_root {
            // A pair that a merge has read and left must not hold up the groups above.
            let read = Vec::from_iter(rules.iter().flat_map(|rule| &rule.standing.evidence).map(|it| &it.injected));
            pairs.retain(|pair| !read.iter().any(|kept| pair.ids().iter().all(|id| kept.contains(id))));
        }
        (!pairs.is_empty()).then(|| OpenMerge { authors: authors.clone(), pairs })
    }

    fn queue_verifications(&self, group: &Group, rules: &[Candidate]) -> ApiResult<()> {
        let LessonWriter { ingest, known, intake, .. } = &self.lesson_writer;
        let catalogue = ingest.catalogue();
        let is_merge = |id: LessonId| catalogue.lesson(&id).ok().flatten().is_some_and(|it| it.tags.has(MERGED_TAG));
        let former = known.former_versions(&group.bank, group.tag.as_ref());
        let mut due = Vec::new();
        for rule in rules.iter().filter(|rule| !rule.standing.authors.contains(&ingest.author())) {
            if let Some(own) = former.get(&rule.lesson.id())
                && Ledger::new(ingest.store()).get(&ledger::verified(own)) == 0
                && catalogue.claims(&rule.bank, own)?.iter().filter_map(|it| it.claim().successor()).any(is_merge)
            {
                due.push((rule, ledger::verified(own)));
            }
        }
        while let Some(first @ (rule, _)) = due.pop() {
            let others = due.extract_if(.., |(it, _)| may_share_call(it, rule)).take(MAX_VERIFIED - 1);
            let (lessons, keys): (Vec<_>, Vec<_>) =
                others.chain([first]).map(|(it, key)| (it.lesson.id(), key)).unzip();
            intake.queue_about(rule, Inquiry::Verification { lessons }, &keys)?;
        }
        Ok(())
    }

    /// Pairs each rule with its rivals, and with each other author's most similar rule for the same agent.
    fn open_pairs(&self, rules: &[&Candidate]) -> Vec<Pair> {
        let LessonWriter { ingest, known, .. } = &self.lesson_writer;
        let terms = Vec::from_iter(rules.iter().map(|rule| Terms::of([rule.lesson.text().as_str()])));
        let frequencies = Frequencies::of(&terms);
        let mut pairs = BTreeMap::new();
        for (rule, own_terms) in rules.iter().copied().zip(&terms) {
            let mut others = Vec::from_iter(rules.iter().copied().zip(&terms));
            others.retain(|(it, _)| it.standing.authors != rule.standing.authors && may_share_call(it, rule));
            others.retain(|(it, _)| it.lesson.class().is_routine() == rule.lesson.class().is_routine());
            others.sort_by_cached_key(|(it, terms)| (frequencies.similarity(own_terms, terms), it.lesson.id()));
            // The last entry for an author stays, and that is the most similar.
            let nearest = BTreeMap::from_iter(others.into_iter().map(|(it, _)| (&it.standing.authors, it)));
            let rivals = ingest.catalogue().rivals(&rule.bank, &rule.lesson.id());
            let own_rivals = rules.iter().copied().filter(|it| rivals.contains(&it.lesson.id()));
            for other in nearest.into_values().chain(own_rivals) {
                let mut both = [rule.clone(), other.clone()];
                both.sort_by_key(|it| it.lesson.id());
                let pair =
                    Pair { rules: both, are_rivals: rivals.contains(&other.lesson.id()), open_since: Instant::now() };
                if !pairs.contains_key(&pair.ids()) && !self.was_queued(&pair) && known.is_open_pair(rule, other) {
                    pairs.insert(pair.ids(), pair);
                }
            }
        }
        pairs.into_values().collect()
    }

    fn was_queued(&self, pair: &Pair) -> bool {
        Ledger::new(self.lesson_writer.ingest.store()).get(&ledger::merged(&pair.ids())) != 0
    }

    fn queue_due(&mut self) -> ApiResult<()> {
        let mut reachable = BTreeMap::new();
        for bank in BTreeSet::from_iter(self.open.keys().map(|group| group.bank)) {
            reachable.insert(bank, wait(self.lesson_writer.ingest.engine().bank_peers(bank))?.present);
        }
        let mut open = std::mem::take(&mut self.open);
        let queued = open.iter_mut().try_for_each(|(group, conflict)| {
            let mut waiting = conflict.merges.iter_mut().filter(|merge| !merge.pairs.is_empty());
            waiting.try_for_each(|merge| self.queue_in_turn(group, &mut merge.pairs, &reachable[&group.bank]))
        });
        self.open = open;
        queued
    }

    /// Takes the `pairs` if this site merges them now.
    fn queue_in_turn(&mut self, group: &Group, pairs: &mut Vec<Pair>, reachable: &BTreeSet<AuthorId>) -> ApiResult<()> {
        let LessonWriter { ingest, known, intake, .. } = &self.lesson_writer;
        let me = ingest.author();
        let rules = || pairs.iter().flat_map(|pair| &pair.rules);
        let authors = BTreeSet::from_iter(rules().flat_map(|rule| rule.standing.authors.iter().copied()));
        let has_rivals = pairs.iter().any(|pair| pair.are_rivals);
        let collisions = if has_rivals { self.collisions.get(group).copied().unwrap_or(0) } else { 0 };
        let wait = timing::interval(Duration::from_millis(merge_wait_ms(&me, &authors, reachable, collisions)));
        if pairs.iter().all(|pair| pair.open_since.elapsed() < wait) {
            return Ok(());
        }
        let distinct = BTreeMap::from_iter(rules().map(|rule| (rule.lesson.id(), rule)));
        let unscreened = Vec::from_iter(distinct.into_iter().filter(|(_, rule)| known.is_unscreened(rule)));
        if !unscreened.is_empty() {
            for (id, _) in unscreened {
                known.teacher.approvals().note_need(id);
            }
            return Ok(());
        }
        let is_first = authors.first() == Some(&me);
        self.collisions.insert(group.clone(), if is_first { 0 } else { collisions.saturating_add(1) });
        // Each shard of a bank lists the same pairs.
        pairs.retain(|pair| !self.was_queued(pair));
        while let Some(rule) = pairs.first().map(|pair| pair.rules[0].clone()) {
            let batch = take_batch(pairs, &rule);
            let keys = Vec::from_iter(batch.iter().map(ledger::merged));
            intake.queue_about(&rule, Inquiry::Merge { lessons: batch.concat() }, &keys)?;
        }
        Ok(())
    }
}

//! Finds the rules that sites have written apart, and decides when this site merges them.
//!
//! The authors of a project's open pairs take turns in the order of their keys, so all sites agree on who is first.
//! A later one steps in if the pairs stay open. If two merge at once, their results are one more open pair.
//!
//! The merging site has only its own runs, so each site whose rule it has merged verifies the result once.
//! The versions in a dispute are a pair only after one of them is rewritten, because they may agree by then.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use folklore_fixes::tags::Tags;
use folklore_protocol::{AuthorId, BankId, LessonId};
use folklore_store::example::agent::may_be_same;

use super::{
    LessonWriter,
    ledger::{self, Ledger},
    terms::{Frequencies, Terms},
};
use crate::{
    api::ApiResult,
    environment::environment_of,
    learning::run_log::source::Inquiry,
    privacy::sanitize::routine::is_routine,
    recall::{
        Candidate,
        rules::{MERGED_TAG, track_of},
    },
    scope::Place,
    timing,
};

/// Lets the rest of a heal's records arrive.
const SETTLING: Duration = Duration::from_secs(1);
/// The turn of a site that this one has no connection to, and of one that may be waiting for its model.
const ABSENT_TURN: Duration = Duration::from_secs(20);
const PRESENT_TURN: Duration = Duration::from_secs(600);
const MAX_DOUBLINGS: u32 = 8;
/// The latest rules of a project that are compared.
const MAX_RULES: usize = 512;
/// What one call merges. The lessons must all fit its prompt, and their successors its answer.
const MAX_MERGED: usize = 18;
const MAX_MERGED_BYTES: usize = 20_000;
/// The rules that one call verifies. Each is shown with this site's former version.
const MAX_VERIFIED: usize = 6;

/// The rules that may be merged with each other.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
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

pub(crate) struct Merges {
    lesson_writer: LessonWriter,
    open: BTreeMap<Group, Vec<Pair>>,
    /// How often in a row this site has merged rivals out of turn. Sites whose records travel slowly, as through a
    /// mailbox, would otherwise go on merging at once.
    collisions: BTreeMap<Group, u32>,
}

impl Merges {
    pub fn new(lesson_writer: LessonWriter) -> Self {
        Self { lesson_writer, open: BTreeMap::new(), collisions: BTreeMap::new() }
    }

    pub fn has_open_pairs(&self) -> bool {
        !self.open.is_empty()
    }

    /// Finds the open pairs, and queues the verifications of groups that have none. A public bank is left out,
    /// because only its curators may replace a lesson.
    pub fn scan(&mut self) -> ApiResult<()> {
        let LessonWriter { ingest, known, .. } = &self.lesson_writer;
        let mut groups = BTreeMap::<Group, Vec<Candidate>>::new();
        for bank in ingest.store().banks().iter().filter(|it| !it.is_public() && ingest.check_may_write(&it.id).is_ok())
        {
            for rule in known.rules(&bank.id, &[]).into_iter().filter(|rule| known.is_mergeable(rule)) {
                groups.entry(Group::of(bank.id, &rule.lesson.tags)).or_default().push(rule);
            }
        }
        let since = BTreeMap::from_iter(self.open.values().flatten().map(|pair| (pair.ids(), pair.open_since)));
        self.open.clear();
        for (group, rules) in groups {
            let mut pairs = self.open_pairs(&rules[rules.len().saturating_sub(MAX_RULES)..]);
            for pair in &mut pairs {
                pair.open_since = since.get(&pair.ids()).copied().unwrap_or(pair.open_since);
            }
            if pairs.is_empty() {
                self.queue_verifications(&group, &rules)?;
            } else {
                self.open.insert(group, pairs);
            }
        }
        Ok(())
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
    fn open_pairs(&self, rules: &[Candidate]) -> Vec<Pair> {
        let LessonWriter { ingest, known, .. } = &self.lesson_writer;
        let terms = Vec::from_iter(rules.iter().map(|rule| Terms::of([rule.lesson.text().as_str()])));
        let frequencies = Frequencies::of(&terms);
        let mut pairs = BTreeMap::new();
        for (rule, own_terms) in rules.iter().zip(&terms) {
            let mut others = Vec::from_iter(rules.iter().zip(&terms));
            others.retain(|(it, _)| it.standing.authors != rule.standing.authors && may_share_call(it, rule));
            others.retain(|(it, _)| is_routine(&it.lesson) == is_routine(&rule.lesson));
            others.sort_by_cached_key(|(it, terms)| (frequencies.similarity(own_terms, terms), it.lesson.id()));
            // The last entry for an author stays, and that is the most similar.
            let nearest = BTreeMap::from_iter(others.into_iter().map(|(it, _)| (&it.standing.authors, it)));
            let rivals = ingest.catalogue().rivals(&rule.bank, &rule.lesson.id());
            for other in nearest.into_values().chain(rules.iter().filter(|it| rivals.contains(&it.lesson.id()))) {
                let mut both = [rule.clone(), other.clone()];
                both.sort_by_key(|it| it.lesson.id());
                let pair =
                    Pair { rules: both, are_rivals: rivals.contains(&other.lesson.id()), open_since: Instant::now() };
                if !self.was_queued(&pair) && known.is_open_pair(rule, other) {
                    pairs.insert(pair.ids(), pair);
                }
            }
        }
        pairs.into_values().collect()
    }

    fn was_queued(&self, pair: &Pair) -> bool {
        Ledger::new(self.lesson_writer.ingest.store()).get(&ledger::merged(&pair.ids())) != 0
    }

    /// Queues the merges for which it is this site's turn. `present` has the sites that it is connected to.
    pub fn queue_due(&mut self, present: &[AuthorId]) -> ApiResult<()> {
        let me = self.lesson_writer.ingest.author();
        let known = self.lesson_writer.known.clone();
        for (group, mut pairs) in std::mem::take(&mut self.open) {
            let authors =
                BTreeSet::from_iter(pairs.iter().flat_map(|it| &it.rules).flat_map(|it| it.standing.authors.clone()));
            let has_rivals = pairs.iter().any(|pair| pair.are_rivals);
            let collisions = if has_rivals { self.collisions.get(&group).copied().unwrap_or(0) } else { 0 };
            let wait = wait_for_turn(me, &authors, present, collisions);
            let awaits_screening = || pairs.iter().flat_map(|it| &it.rules).any(|it| known.is_unscreened(it));
            if pairs.iter().all(|pair| pair.open_since.elapsed() < wait) || awaits_screening() {
                self.open.insert(group, pairs);
                continue;
            }
            let is_first = authors.first() == Some(&me);
            self.collisions.insert(group, if is_first { 0 } else { (collisions + 1).min(MAX_DOUBLINGS) });
            // Each shard of a bank lists the same pairs.
            pairs.retain(|pair| !self.was_queued(pair));
            while let Some(rule) = pairs.first().map(|pair| pair.rules[0].clone()) {
                let batch = take_batch(&mut pairs, &rule);
                let keys = Vec::from_iter(batch.iter().map(ledger::merged));
                self.lesson_writer.intake.queue_about(&rule, Inquiry::Merge { lessons: batch.concat() }, &keys)?;
            }
        }
        Ok(())
    }
}

/// Whether two rules are for one agent or one other place, and on one track.
fn may_share_call(one: &Candidate, other: &Candidate) -> bool {
    let (one, other) = (&one.lesson.tags, &other.lesson.tags);
    let place = Place::of(one);
    place == Place::of(other) && (place != Place::Agent || may_be_same(one, other)) && track_of(one) == track_of(other)
}

fn wait_for_turn(me: AuthorId, authors: &BTreeSet<AuthorId>, present: &[AuthorId], collisions: u32) -> Duration {
    let absent_turn = ABSENT_TURN * (1 << collisions);
    let turn = |site: &AuthorId| if present.contains(site) { PRESENT_TURN.max(absent_turn) } else { absent_turn };
    let mut wait = SETTLING + authors.iter().take_while(|author| **author != me).map(turn).sum::<Duration>();
    if !authors.contains(&me) {
        wait += present.iter().filter(|site| **site < me && !authors.contains(site)).map(turn).sum::<Duration>();
    }
    timing::interval(wait)
}

/// `None` for a routine. Those have a room of their own in the prompt and in the answer.
fn text_bytes(rule: &Candidate) -> Option<usize> {
    if is_routine(&rule.lesson) { None } else { Some(rule.lesson.content.len()) }
}

/// Takes out the pairs for one call about the agent of `first`. Pairs that share a rule stay together while they fit.
fn take_batch(pairs: &mut Vec<Pair>, first: &Candidate) -> Vec<[LessonId; 2]> {
    let mut sizes = BTreeMap::<LessonId, Option<usize>>::new();
    let mut batch = Vec::new();
    loop {
        let linked = pairs.iter().position(|pair| pair.ids().iter().any(|id| sizes.contains_key(id)));
        let is_for_agent = |pair: &Pair| batch.is_empty() || may_share_call(&pair.rules[0], first);
        let Some(next) = linked.or_else(|| pairs.iter().position(is_for_agent)) else { return batch };
        sizes.extend(pairs[next].rules.iter().map(|rule| (rule.lesson.id(), text_bytes(rule))));
        let texts = Vec::from_iter(sizes.values().flatten().copied());
        if !batch.is_empty() && (texts.len() > MAX_MERGED || texts.iter().sum::<usize>() > MAX_MERGED_BYTES) {
            return batch;
        }
        batch.push(pairs.remove(next).ids());
    }
}

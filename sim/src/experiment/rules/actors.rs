//! What a node's writer and the people there decide, from that node's rulebook alone.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{
    AuthorId, LessonId,
    rulebook::{Change, Loss, Maker, Revision, RuleId, Rulebook},
};
use rand_chacha::ChaCha8Rng;

use super::reach;
use crate::{seeds, world::lesson};

/// A writer adds rules until there are this many. With few rules, nodes often change the same one.
const RULES: usize = 6;

pub(super) struct Actor<'a> {
    pub book: &'a Rulebook,
    pub me: AuthorId,
    pub is_curator: bool,
    /// The number of the [`lesson`] for the next new version.
    pub next_version: u64,
}

fn pick(rng: &mut ChaCha8Rng, versions: impl IntoIterator<Item = LessonId>) -> Option<LessonId> {
    let versions = Vec::from_iter(versions);
    versions.get(seeds::below(rng, versions.len() as u64) as usize).copied()
}

impl Actor<'_> {
    /// A writer's answer: mostly a rewrite, or else a new rule, a merge of two rules, or a loss.
    pub fn write(&mut self, rng: &mut ChaCha8Rng) -> Option<Revision> {
        let current = self.current();
        let change = if current.len() < RULES {
            self.new_version(Vec::new())
        } else {
            let head = pick(rng, current.clone())?;
            match seeds::below(rng, 10) {
                0 => self.new_version(vec![head, pick(rng, current.into_iter().filter(|it| *it != head))?]),
                1 => {
                    let recent = self.book.parents(&head).into_iter().chain([head]);
                    let version = pick(rng, recent.filter(|it| self.is_own(it)))?;
                    Change::Lose { version, loss: Loss::Undone }
                }
                _ => self.new_version(vec![head]),
            }
        };
        Some(Revision::new(Maker::Writer, vec![change]))
    }

    /// A person's edit, removal or rollback.
    pub fn decide(&mut self, rng: &mut ChaCha8Rng) -> Option<Revision> {
        let current = self.current();
        let version = pick(rng, current.clone())?;
        let changes = match seeds::below(rng, 4) {
            0 if self.is_curator || self.is_own(&version) => vec![Change::Remove { version }],
            1 => {
                let parent = pick(rng, self.book.parents(&version))?;
                let original = pick(rng, self.book.parents(&parent).into_iter().chain([parent]))?;
                let copy = Change::Restore { rule: self.book.rule(&version)?, version: self.new_id(), original };
                vec![copy, Change::Undo { version }]
            }
            _ => vec![self.new_version(vec![version])],
        };
        let ancestry = |id: LessonId| reach([id], |id| self.book.parents(id));
        let history = ancestry(version);
        let seen = current.into_iter().filter(|other| *other != version && !ancestry(*other).is_disjoint(&history));
        Some(Revision { seen: seen.collect(), ..Revision::new(Maker::Person, changes) })
    }

    /// Merges the concurrent versions that writers have made of a rule. Unless `merges_all`, it leaves that to the
    /// author of the lowest id, because two merges would be concurrent versions again.
    pub fn merge(&mut self, merges_all: bool) -> Option<Revision> {
        let mut rules: BTreeMap<Option<RuleId>, Vec<LessonId>> = BTreeMap::new();
        for version in self.current().into_iter().filter(|version| !self.book.is_persons(version)) {
            rules.entry(self.book.rule(&version)).or_default().push(version);
        }
        rules.retain(|_, rivals| rivals.len() > 1 && (merges_all || self.is_own(&rivals[0])));
        let changes = Vec::from_iter(rules.into_values().map(|rivals| self.new_version(rivals)));
        (!changes.is_empty()).then(|| Revision::new(Maker::Writer, changes))
    }

    /// Leaves out a version whose own revision has not arrived.
    fn current(&self) -> BTreeSet<LessonId> {
        let current = self.book.versions().filter(|(id, status)| status.is_current() && self.book.has_written(id));
        current.map(|(id, _)| id).collect()
    }

    fn is_own(&self, version: &LessonId) -> bool {
        self.book.writers(version).contains(&self.me)
    }

    fn new_id(&mut self) -> LessonId {
        self.next_version += 1;
        lesson(self.next_version - 1).id()
    }

    fn new_version(&mut self, parents: Vec<LessonId>) -> Change {
        let version = self.new_id();
        let rule = parents.first().and_then(|parent| self.book.rule(parent)).unwrap_or(RuleId(version));
        Change::Write { rule, version, parents, follows: Vec::new() }
    }
}

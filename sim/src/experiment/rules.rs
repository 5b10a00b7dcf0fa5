//! A shared playbook: the writers and people of all nodes sign revisions, and each node folds those that it holds.

mod actors;
mod checks;
mod view;

use std::collections::BTreeSet;

use folklore_protocol::{
    LessonId, RecordId, Voice,
    rulebook::{Maker, Revision, Status},
};

use self::{actors::Actor, view::RulesView};
use super::{Experiment, OWNER};
use crate::{
    library::{Number, Numbers},
    observe::Sample,
    plant::PolicyBug,
    scenario::{RuleSetup, Scenario},
    seeds,
    world::teaching,
};

/// The number of the first [lesson](crate::world::lesson) that is a rule's version. Preloaded lessons have lower ones.
const FIRST_VERSION: u64 = 1 << 32;

/// The state of a run with `[rules]`.
pub(super) struct Rules {
    setup: RuleSetup,
    views: Vec<RulesView>,
    /// Every revision as its maker meant it, with the ids of its records.
    signed: Vec<(Revision, Vec<RecordId>)>,
    next_version: u64,
    /// For each node, the turns that its writer has had since the nodes first held equal records after the last task
    /// and fault. `None` until then.
    turns_at_rest: Option<Vec<u32>>,
}

impl Rules {
    /// `None` for a scenario without `[rules]`.
    pub fn of(scenario: &Scenario, nodes: usize) -> Option<Self> {
        Some(Self {
            setup: scenario.options.rules?,
            views: vec![RulesView::new(scenario.options.bank.public); nodes],
            signed: Vec::new(),
            next_version: FIRST_VERSION,
            turns_at_rest: None,
        })
    }
}

/// Each of these does nothing without `[rules]`.
impl Experiment<'_> {
    /// One task: the node's writer or a person there decides something.
    pub(super) fn revise(&mut self, number: usize, node: usize) {
        let Some(rules) = &self.rules else { return };
        let mut rng = seeds::of_revision(self.seed, number);
        let is_person = seeds::chance(&mut rng, rules.setup.people_ppm);
        self.act(node, |actor| if is_person { actor.decide(&mut rng) } else { actor.write(&mut rng) });
    }

    /// Gives each node's writer a turn to merge concurrent versions.
    pub(super) fn merge_rivals(&mut self, is_at_rest: bool) {
        let Some(rules) = &mut self.rules else { return };
        if is_at_rest {
            rules.turns_at_rest.get_or_insert_with(|| vec![0; self.world.len()]);
        }
        let merges_all = self.options.bank.plant == Some(PolicyBug::MergeEverywhere);
        for node in self.working_nodes() {
            if let Some(turns) = self.rules.as_mut().and_then(|rules| rules.turns_at_rest.as_mut()) {
                turns[node] += 1;
            }
            self.act(node, |actor| actor.merge(merges_all));
        }
    }

    fn working_nodes(&self) -> Vec<usize> {
        let works = |n: &usize| !self.hostile[*n] && self.world.is_up(*n) && self.world.paused_until(*n).is_none();
        (0..self.scenario.nodes()).filter(works).collect()
    }

    fn act(&mut self, node: usize, choose: impl FnOnce(&mut Actor<'_>) -> Option<Revision>) {
        self.catch_up(node);
        let me = self.world.author(node);
        let role = self.roster(node).role(&me);
        let Some(rules) = &mut self.rules else { return };
        // Its versions would replace nothing.
        if self.options.bank.public && role.voice == Voice::Unvouched && !role.curator {
            return;
        }
        let book = &rules.views[node].book;
        let mut actor = Actor { book, me, is_curator: role.curator, next_version: rules.next_version };
        let Some(revision) = choose(&mut actor) else { return };
        let versions = rules.next_version..actor.next_version;
        rules.next_version = versions.end;
        self.sign_revision(node, revision, versions);
    }

    fn sign_revision(&mut self, node: usize, revision: Revision, versions: std::ops::Range<u64>) {
        let mut signed = revision.clone();
        if self.options.bank.plant == Some(PolicyBug::PeopleSignAsWriters) {
            signed.maker = Maker::Writer;
        }
        let parts = signed.to_claims().expect("an actor changes only a few rules");
        if !self.world.disk(node).allows(&self.bank, &self.world.author(node), &parts[0]) {
            return;
        }
        let claims = versions.map(teaching).chain(parts.into_iter().map(|part| (part, None)));
        let records = claims.filter_map(|(claim, body)| self.world.publish_later(node, self.bank, claim, body));
        let records = records.collect();
        if let Some(rules) = &mut self.rules {
            rules.signed.push((revision, records));
        }
    }

    /// Folds a record in as it reaches a node's disk.
    pub(super) fn fold_record(&mut self, node: usize, number: Number) {
        self.fold(node, |view, experiment| view.add(experiment.world.library(), number));
    }

    /// Folds in the records that a node's rulebook lacks, which after a start are all that it holds.
    fn catch_up(&mut self, node: usize) {
        self.fold(node, |view, experiment| {
            view.catch_up(experiment.world.library(), experiment.readable(node).unwrap_or(Numbers::EMPTY));
        });
    }

    /// A rulebook is only in memory, so a node that starts has none.
    pub(super) fn reload_rules(&mut self, node: usize) {
        self.fold(node, |view, experiment| {
            *view = RulesView::new(experiment.options.bank.public);
            if experiment.options.bank.plant == Some(PolicyBug::ForgetRevisions) {
                view.skip(experiment.held(node));
            }
        });
        self.catch_up(node);
    }

    fn fold(&mut self, node: usize, change: impl FnOnce(&mut RulesView, &Self)) {
        let Some(mut rules) = self.rules.take() else { return };
        let view = &mut rules.views[node];
        change(view, self);
        view.book.update(&self.roster(node));
        self.rules = Some(rules);
    }

    /// Reports the playbook of the owner's node.
    pub(super) fn sample_rules(&mut self) {
        self.catch_up(OWNER);
        let Some(rules) = &self.rules else { return };
        let book = &rules.views[OWNER].book;
        let count = |is_counted: fn(&Status) -> bool| book.versions().filter(|(_, status)| is_counted(status)).count();
        let sample = Sample::Playbook {
            revisions: book.len(),
            current: count(Status::is_current),
            overruled: count(|status| status.is_overruled),
        };
        self.observer.sample(self.world.now_ms(), sample);
    }
}

/// `starts`, and all versions that `next` leads to from them.
fn reach<Next: IntoIterator<Item = LessonId>>(
    starts: impl IntoIterator<Item = LessonId>,
    next: impl Fn(&LessonId) -> Next,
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

//! The interface between the event loop and a strategy, and Folklore's strategy.

use std::rc::Rc;

use folklore_protocol::duties::{Judge, Judges};

use super::{
    Setup,
    judging::Judging,
    merging::{Merging, TreeCache},
    network::Network,
    records::{Kind, PlaybookId, Records, SiteId},
    replica::Replica,
};
use crate::seeds::{self, Purpose};

/// One site at one instant.
#[derive(Clone, Copy)]
pub(super) struct SiteView<'a> {
    pub me: SiteId,
    pub now_ms: u64,
    pub replica: &'a Replica,
    pub records: &'a Records,
    pub network: &'a Network,
}

impl SiteView<'_> {
    pub fn is_judged_or_written_here(&self, id: PlaybookId, kind: Kind) -> bool {
        self.records[id].author == self.me || self.replica.is_judged(id, kind)
    }

    /// The current playbooks that one merge reads. The site's own come first, so that it continues its last merge.
    pub fn merge_inputs(&self, fan_in: usize, is_in_group: impl Fn(SiteId) -> bool) -> Vec<PlaybookId> {
        let author = |id: &PlaybookId| self.records[*id].author;
        let rivals = self.replica.current().iter().copied().filter(|id| is_in_group(author(id)));
        let own = rivals.clone().rev().filter(|id| author(id) == self.me).take(self.replica.current_by(self.me));
        own.chain(rivals.filter(|id| author(id) != self.me)).take(fan_in).collect()
    }
}

/// One model call that judges the texts, or the routines, of some playbooks.
#[derive(Debug)]
pub(super) struct SafetyCheck {
    pub kind: Kind,
    pub playbooks: Vec<PlaybookId>,
}

/// Which of a site's two queues can start a model call.
#[derive(Debug, Clone, Copy)]
pub(super) struct Idle {
    pub checks: bool,
    pub merges: bool,
}

/// The model calls that a site starts now.
#[derive(Debug, Default)]
pub(super) struct Plan {
    pub check: Option<SafetyCheck>,
    pub merge: Option<Vec<PlaybookId>>,
    /// When to plan again, if no playbook arrives, no call ends and reachability stays the same.
    pub again_ms: Option<u64>,
}

impl Plan {
    pub fn again_by(&mut self, at_ms: u64) {
        self.again_ms = Some(self.again_ms.map_or(at_ms, |again_ms| again_ms.min(at_ms)));
    }
}

/// Decides when one site calls its model.
pub(super) trait Scheduler {
    /// A playbook, which may be the site's own, has been stored.
    fn received(&mut self, view: SiteView<'_>, id: PlaybookId, arrived_ms: u64);
    fn reachability_changed(&mut self);
    /// Forgets what a daemon keeps only in memory, and queues the check that the crash interrupted.
    fn restarted(&mut self, view: SiteView<'_>, interrupted: Option<SafetyCheck>);
    fn plan(&mut self, view: SiteView<'_>, idle: Idle) -> Plan;
    /// Whether the site publishes the verdict that its model has just given.
    fn publishes_verdict(&self, view: SiteView<'_>, id: PlaybookId, kind: Kind) -> bool;
    /// Whether the site's agents may run a playbook's routines.
    fn can_use(&self, view: SiteView<'_>, id: PlaybookId) -> bool;
}

/// A site that does the duties which the protocol gives it.
pub(super) struct Duties {
    judging: Judging,
    merging: Merging,
}

impl Duties {
    /// Every site has volunteered as a judge, in random order.
    pub fn for_sites(setup: &Setup) -> Vec<Self> {
        let mut rng = seeds::stream(setup.seed, seeds::WORLD, Purpose::Topology);
        let volunteers = SiteId::shuffled(setup.sites, &mut rng).into_iter().zip(0..);
        let judges = volunteers.map(|(site, rank)| Judge { member: site.member(), rank, is_active: true });
        let judges = Rc::new(Judges::new(judges));
        let trees = Rc::new(TreeCache::new(setup));
        let site = |_| Self { judging: Judging::new(judges.clone()), merging: Merging::new(setup, trees.clone()) };
        SiteId::all(setup.sites).map(site).collect()
    }
}

impl Scheduler for Duties {
    fn received(&mut self, view: SiteView<'_>, id: PlaybookId, arrived_ms: u64) {
        self.judging.received(view, id, arrived_ms);
        self.merging.received(view, id);
    }

    fn reachability_changed(&mut self) {
        self.merging.forget_turns();
    }

    fn restarted(&mut self, view: SiteView<'_>, _: Option<SafetyCheck>) {
        // The versions of an interrupted check are still candidates.
        self.merging.restarted(view);
    }

    fn plan(&mut self, view: SiteView<'_>, idle: Idle) -> Plan {
        let mut plan = Plan::default();
        let mut needed_by_merges = Vec::new();
        self.merging.update_groups(view);
        if idle.merges {
            for turn in self.merging.turns(view, &mut plan) {
                if plan.merge.is_none() && turn.inputs.iter().all(|id| self.judging.can_use(view, *id)) {
                    self.merging.take(&turn);
                    plan.merge = Some(turn.inputs);
                } else {
                    needed_by_merges.extend(turn.inputs);
                    // The arrival of a verdict is no event, so a merger polls for the verdicts that it lacks.
                    plan.again_by(view.now_ms);
                }
            }
        }
        let needed = self.judging.note_needs(view, needed_by_merges);
        if idle.checks {
            self.judging.plan(view, &needed, &mut plan);
        }
        plan
    }

    fn publishes_verdict(&self, view: SiteView<'_>, id: PlaybookId, kind: Kind) -> bool {
        self.judging.is_awaited(view, id, kind)
    }

    fn can_use(&self, view: SiteView<'_>, id: PlaybookId) -> bool {
        self.judging.can_use(view, id)
    }
}

//! Folklore's strategy.

use std::rc::Rc;

use folklore_protocol::duties::{Judge, Judges};

use super::{
    Setup,
    judging::Judging,
    merging::{Merging, TreeCache},
    records::{Kind, PlaybookId, SiteId},
    scheduler::{Idle, Plan, SafetyCheck, Scheduler, SiteView},
};
use crate::seeds::{self, Purpose};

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

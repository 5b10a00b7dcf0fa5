//! The strategy to compare with: every site judges every version, and the first author merges all of them in turn.

use std::collections::VecDeque;

use super::{
    Setup,
    records::{Kind, PlaybookId, SiteId},
    scheduler::{Idle, Plan, SafetyCheck, Scheduler, SiteView},
};

/// Lets the rest of a heal's records arrive before the first merge.
const SETTLING_MS: u64 = 2_000;
/// The next reachable site takes over when no playbook has arrived for this long. Otherwise one silent site would
/// stop the baseline for good.
const TURN_MS: u64 = 600_000;

pub(super) struct Baseline {
    fan_in: usize,
    /// By kind, the playbooks that the site has yet to judge, replaced or not.
    unjudged: [VecDeque<PlaybookId>; 2],
    last_arrival_ms: u64,
    /// The number of reachable sites with lower keys. `None` after reachability has changed.
    sites_ahead: Option<u64>,
}

impl Baseline {
    pub fn for_sites(setup: &Setup) -> Vec<Self> {
        let site =
            |_| Self { fan_in: setup.fan_in, unjudged: Default::default(), last_arrival_ms: 0, sites_ahead: None };
        SiteId::all(setup.sites).map(site).collect()
    }

    /// Routines come first, because merges wait for them.
    fn next_check(&mut self) -> Option<SafetyCheck> {
        let kind = Kind::ALL.into_iter().rfind(|kind| !self.unjudged[*kind as usize].is_empty())?;
        let queue = &mut self.unjudged[kind as usize];
        let count = queue.len().min(kind.playbooks_per_check());
        Some(SafetyCheck { kind, playbooks: queue.drain(..count).collect() })
    }

    fn turn_ms(&mut self, view: SiteView<'_>) -> u64 {
        let count_ahead = || view.network.reachable(view.me).range(..view.me.key()).count() as u64;
        self.last_arrival_ms + SETTLING_MS + TURN_MS * *self.sites_ahead.get_or_insert_with(count_ahead)
    }
}

impl Scheduler for Baseline {
    fn received(&mut self, view: SiteView<'_>, id: PlaybookId, arrived_ms: u64) {
        if view.records[id].author != view.me {
            self.last_arrival_ms = arrived_ms;
            for queue in &mut self.unjudged {
                queue.push_back(id);
            }
        }
    }

    fn reachability_changed(&mut self) {
        self.sites_ahead = None;
    }

    fn restarted(&mut self, view: SiteView<'_>, interrupted: Option<SafetyCheck>) {
        self.last_arrival_ms = view.now_ms;
        if let Some(check) = interrupted {
            self.unjudged[check.kind as usize].extend(check.playbooks);
        }
    }

    fn plan(&mut self, view: SiteView<'_>, idle: Idle) -> Plan {
        let mut plan = Plan::default();
        if idle.checks {
            plan.check = self.next_check();
        }
        if idle.merges && view.replica.current().len() > 1 {
            let turn_ms = self.turn_ms(view);
            if turn_ms > view.now_ms {
                plan.again_by(turn_ms);
            } else {
                let inputs = view.merge_inputs(self.fan_in, |_| true);
                if inputs.iter().all(|id| self.can_use(view, *id)) {
                    plan.merge = Some(inputs);
                }
            }
        }
        plan
    }

    fn publishes_verdict(&self, _: SiteView<'_>, _: PlaybookId, _: Kind) -> bool {
        false
    }

    fn can_use(&self, view: SiteView<'_>, id: PlaybookId) -> bool {
        view.is_judged_or_written_here(id, Kind::Routines)
    }
}

//! The interface between the event loop and a strategy.

use super::{
    network::Network,
    records::{Kind, PlaybookId, Records, SiteId},
    replica::Replica,
};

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

//! The event loop: it delivers playbooks, runs the model calls that the schedulers plan, and checks the end state.

use std::{
    cmp::Reverse,
    collections::{BTreeSet, BinaryHeap},
    ops::Range,
};

use rand_chacha::ChaCha8Rng;

use super::{
    Calls, Outcome, Setup, Violation,
    network::Network,
    records::{PlaybookId, Records, SiteId},
    replica::Replica,
    scheduler::{Idle, SafetyCheck, Scheduler, SiteView},
};
use crate::{
    heap::EventQueue,
    seeds::{self, Purpose},
};

const CHECK_MS: Range<u64> = 2_000..10_000;
const MERGE_MS: Range<u64> = 20_000..60_000;
/// A site plans at most once in this time, for all that has happened meanwhile.
const PLAN_EVERY_MS: u64 = 1_000;
/// A fleet that is still at work after two days is taken never to stop.
const HORIZON_MS: u64 = 48 * 3_600_000;

#[derive(Debug)]
enum Event {
    Plan(SiteId),
    CheckEnds(SiteId),
    MergeEnds(SiteId),
    Restart(SiteId),
    ReachabilityChanges,
}

struct Site {
    replica: Replica,
    /// Playbooks on their way here, by arrival time.
    inbox: BinaryHeap<Reverse<(u64, PlaybookId)>>,
    /// The jobs whose model call has not answered yet. They survive a crash.
    check: Option<SafetyCheck>,
    merge: Option<Vec<PlaybookId>>,
    call_times: ChaCha8Rng,
    checks_started: u32,
    merges_started: u32,
    last_plan_ms: u64,
    /// Any other [`Event::Plan`] for this site is obsolete.
    next_plan_ms: Option<u64>,
    last_arrival_ms: u64,
}

impl Site {
    fn new(setup: &Setup, id: SiteId) -> Self {
        Self {
            replica: Replica::new(setup.sites),
            inbox: BinaryHeap::new(),
            check: None,
            merge: None,
            call_times: seeds::stream(setup.seed, id.0 as u64, Purpose::Tasks),
            checks_started: 0,
            merges_started: 0,
            last_plan_ms: 0,
            next_plan_ms: None,
            last_arrival_ms: 0,
        }
    }
}

/// All that a [`SiteView`] can show.
struct State {
    queue: EventQueue<Event>,
    network: Network,
    records: Records,
    sites: Vec<Site>,
}

impl State {
    fn view(&self, me: SiteId) -> SiteView<'_> {
        let replica = &self.sites[me.0].replica;
        SiteView { me, now_ms: self.queue.now_ms(), replica, records: &self.records, network: &self.network }
    }

    /// Has a site plan at `at_ms`, or as soon after as it can, unless it will do so earlier.
    fn wake(&mut self, id: SiteId, at_ms: u64) {
        let site = &mut self.sites[id.0];
        let at_ms = at_ms.max(site.last_plan_ms + PLAN_EVERY_MS);
        if site.next_plan_ms.is_none_or(|next_ms| at_ms < next_ms) {
            site.next_plan_ms = Some(at_ms);
            self.queue.schedule_at(at_ms, Event::Plan(id));
        }
    }

    fn publish(&mut self, id: PlaybookId) {
        let broadcast = self.network.broadcast(self.records[id].author, self.queue.now_ms());
        for site in SiteId::all(self.sites.len()) {
            if let Some(at_ms) = self.network.arrival_ms(broadcast, site) {
                self.sites[site.0].inbox.push(Reverse((at_ms, id)));
                self.wake(site, at_ms);
            }
        }
    }

    fn start_check(&mut self, id: SiteId, check: SafetyCheck) {
        self.sites[id.0].check = Some(check);
        self.sites[id.0].checks_started += 1;
        self.call_model(id, CHECK_MS, Event::CheckEnds(id));
    }

    fn start_merge(&mut self, id: SiteId, inputs: Vec<PlaybookId>) {
        self.sites[id.0].merge = Some(inputs);
        self.sites[id.0].merges_started += 1;
        self.call_model(id, MERGE_MS, Event::MergeEnds(id));
    }

    /// Schedules a call's answer, unless the model is silent or the site crashes first.
    fn call_model(&mut self, id: SiteId, duration_ms: Range<u64>, answer: Event) {
        let now_ms = self.queue.now_ms();
        let end_ms = now_ms + seeds::within(&mut self.sites[id.0].call_times, duration_ms);
        let is_interrupted = self.network.crash(id).is_some_and(|crash| (now_ms..=end_ms).contains(&crash.from_ms));
        if !is_interrupted && !self.network.is_silent(id) {
            self.queue.schedule_at(end_ms, answer);
        }
    }
}

pub(super) struct Fleet<S> {
    setup: Setup,
    state: State,
    schedulers: Vec<S>,
}

impl<S: Scheduler> Fleet<S> {
    /// A fleet at the instant of the heal, when each site sends the playbook that it wrote while it was apart.
    pub fn new(setup: &Setup, schedulers: Vec<S>) -> Self {
        let sites = SiteId::all(setup.sites).map(|id| Site::new(setup, id)).collect();
        let network = Network::new(setup);
        let mut state = State { queue: EventQueue::default(), network, records: Records::default(), sites };
        for at_ms in state.network.notice_times() {
            state.queue.schedule_at(at_ms, Event::ReachabilityChanges);
        }
        for site in SiteId::all(setup.sites) {
            let playbook = state.records.add_rewrite(site);
            state.publish(playbook);
            if let Some(at_ms) = state.network.crash(site).and_then(|crash| crash.until_ms) {
                state.queue.schedule_at(at_ms, Event::Restart(site));
            }
        }
        Self { setup: *setup, state, schedulers }
    }

    pub fn run(mut self) -> Outcome {
        while let Some(event) = self.state.queue.pop_until(HORIZON_MS) {
            match event.happening {
                Event::Plan(site) => self.plan(site),
                Event::CheckEnds(site) => self.end_check(site),
                Event::MergeEnds(site) => self.end_merge(site),
                Event::Restart(site) => self.restart(site),
                Event::ReachabilityChanges => self.change_reachability(),
            }
        }
        self.outcome()
    }

    fn plan(&mut self, id: SiteId) {
        let now_ms = self.state.queue.now_ms();
        let site = &mut self.state.sites[id.0];
        if site.next_plan_ms.take_if(|next_ms| *next_ms == now_ms).is_none() || !self.state.network.is_up(id, now_ms) {
            return;
        }
        site.last_plan_ms = now_ms;
        let idle = Idle { checks: site.check.is_none(), merges: site.merge.is_none() };
        self.deliver(id);
        let plan = self.schedulers[id.0].plan(self.state.view(id), idle);
        if let Some(check) = plan.check {
            self.state.start_check(id, check);
        }
        if let Some(inputs) = plan.merge {
            self.state.start_merge(id, inputs);
        }
        if let Some(at_ms) = plan.again_ms {
            self.state.wake(id, at_ms);
        }
    }

    /// Stores the playbooks that have arrived at a site, and wakes it for the next one.
    fn deliver(&mut self, id: SiteId) {
        while let Some(&Reverse((at_ms, playbook))) = self.state.sites[id.0].inbox.peek() {
            if at_ms > self.state.queue.now_ms() {
                self.state.wake(id, at_ms);
                return;
            }
            let site = &mut self.state.sites[id.0];
            site.inbox.pop();
            site.last_arrival_ms = at_ms;
            site.replica.receive(playbook, &self.state.records);
            self.schedulers[id.0].received(self.state.view(id), playbook, at_ms);
        }
    }

    fn end_check(&mut self, id: SiteId) {
        let now_ms = self.state.queue.now_ms();
        let Some(SafetyCheck { kind, playbooks }) = self.state.sites[id.0].check.take() else { return };
        for playbook in playbooks {
            self.state.sites[id.0].replica.set_judged(playbook, kind);
            if self.schedulers[id.0].publishes_verdict(self.state.view(id), playbook, kind) {
                let verdict = self.state.network.broadcast(id, now_ms);
                self.state.records.add_verdict(playbook, kind, verdict);
            }
        }
        self.state.wake(id, now_ms);
    }

    /// Publishes the result even if another site has merged the inputs meanwhile, which leaves two rivals.
    fn end_merge(&mut self, id: SiteId) {
        let Some(inputs) = self.state.sites[id.0].merge.take() else { return };
        let playbook = self.state.records.add_merge(id, inputs);
        self.state.publish(playbook);
    }

    /// An interrupted merge is repeated before the site has heard what it missed, unless it knows an input to be replaced.
    fn restart(&mut self, id: SiteId) {
        let check = self.state.sites[id.0].check.take();
        self.schedulers[id.0].restarted(self.state.view(id), check);
        let site = &mut self.state.sites[id.0];
        if let Some(inputs) = site.merge.take()
            && inputs.iter().all(|input| site.replica.current().contains(input))
        {
            self.state.start_merge(id, inputs);
        }
        self.state.wake(id, self.state.queue.now_ms());
    }

    fn change_reachability(&mut self) {
        let now_ms = self.state.queue.now_ms();
        self.state.network.notice(now_ms);
        for site in SiteId::all(self.setup.sites) {
            self.schedulers[site.0].reachability_changed();
            self.state.wake(site, now_ms);
        }
    }

    fn live_sites(&self) -> impl Iterator<Item = SiteId> {
        SiteId::all(self.setup.sites).filter(|site| self.state.network.is_up(*site, HORIZON_MS))
    }

    fn outcome(&self) -> Outcome {
        let sites = &self.state.sites;
        Outcome {
            setup: self.setup,
            checks: Calls::of(sites.iter().map(|site| site.checks_started)),
            merges: Calls::of(sites.iter().map(|site| site.merges_started)),
            one_playbook_ms: self.live_sites().map(|site| sites[site.0].last_arrival_ms).max().unwrap_or(0),
            violations: self.violations(),
        }
    }

    fn violations(&self) -> BTreeSet<Violation> {
        let mut violations = BTreeSet::new();
        let mut playbooks = BTreeSet::new();
        for id in self.live_sites() {
            let view = SiteView { now_ms: HORIZON_MS, ..self.state.view(id) };
            let site = &self.state.sites[id.0];
            playbooks.extend(view.replica.current().iter().copied());
            let has_routines = view.replica.current().iter().any(|it| self.schedulers[id.0].can_use(view, *it));
            let is_silent = view.network.is_silent(id);
            if !has_routines && !is_silent {
                violations.insert(Violation::NoUsableRoutines);
            }
            let is_calling = !is_silent && (site.check.is_some() || site.merge.is_some());
            if is_calling || site.next_plan_ms.is_some() {
                violations.insert(Violation::CallsGoOn);
            }
        }
        if playbooks.len() != 1 {
            violations.insert(Violation::SeveralPlaybooks);
        }
        let changes = BTreeSet::from_iter(playbooks.iter().flat_map(|id| &self.state.records[*id].changes));
        if changes.len() != self.setup.sites {
            violations.insert(Violation::ChangeLost);
        }
        violations
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{Faults, Strategy, records::Kind, scheduler::Plan},
        *,
    };

    /// A faulty scheduler, to show that the checks can fail.
    #[derive(Clone, Copy)]
    enum Bug {
        NeverCalls,
        /// Every site merges whatever it has, so each round leaves as many rivals.
        MergesEverywhere,
    }

    impl Scheduler for Bug {
        fn received(&mut self, _: SiteView<'_>, _: PlaybookId, _: u64) {}
        fn reachability_changed(&mut self) {}
        fn restarted(&mut self, _: SiteView<'_>, _: Option<SafetyCheck>) {}

        fn plan(&mut self, view: SiteView<'_>, idle: Idle) -> Plan {
            let mut plan = Plan::default();
            if matches!(self, Self::MergesEverywhere) && idle.merges {
                plan.merge = Some(view.merge_inputs(8, |_| true));
            }
            plan
        }

        fn publishes_verdict(&self, _: SiteView<'_>, _: PlaybookId, _: Kind) -> bool {
            false
        }

        fn can_use(&self, _: SiteView<'_>, _: PlaybookId) -> bool {
            false
        }
    }

    fn fleet(bug: Bug) -> Fleet<Bug> {
        let setup = Setup { sites: 2, strategy: Strategy::Folklore, faults: Faults::default(), fan_in: 8, seed: 1 };
        Fleet::new(&setup, vec![bug; 2])
    }

    #[test]
    fn rivals_that_nobody_merges_or_judges_fail_the_checks() {
        let violations = fleet(Bug::NeverCalls).run().violations;
        assert_eq!(violations, BTreeSet::from([Violation::SeveralPlaybooks, Violation::NoUsableRoutines]));
    }

    #[test]
    fn endless_merges_fail_the_checks() {
        assert!(fleet(Bug::MergesEverywhere).run().violations.contains(&Violation::CallsGoOn));
    }

    #[test]
    fn a_change_that_reaches_no_replica_fails_the_checks() {
        let mut fleet = fleet(Bug::NeverCalls);
        for site in &mut fleet.state.sites {
            site.inbox.retain(|Reverse((_, playbook))| *playbook != PlaybookId(0));
        }
        assert!(fleet.run().violations.contains(&Violation::ChangeLost));
    }
}

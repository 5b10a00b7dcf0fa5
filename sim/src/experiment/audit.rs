//! Safety, liveness and coverage checks for the Folklore arm.

use std::collections::BTreeSet;

use folklore_protocol::{Claim, LessonId, Record, UnverifiedRecord};

use super::{Experiment, OWNER, RunEnd, RunError, mailbox::Snapshot, memory::Shown, trials::Trials, view::Versions};
use crate::{
    checks::Violation,
    library::{Number, Numbers},
    observe::Observed,
    scenario::{Arm, FaultKind},
};

/// Always: what a disk acknowledged to the agent that taught it is there, but for what an old copy put back does not have.
pub const ACKNOWLEDGED_IS_THERE: &str = "what was acknowledged is there";
/// Always: every record held has its author's signature, and the body it names.
pub const NOTHING_FORGED: &str = "nothing forged is held";
/// Always: no node shows a lesson whose withdrawal it had.
pub const NOTHING_WITHDRAWN_SERVED: &str = "nothing withdrawn is served";
/// Always: no node shows a lesson that is void under a removal that it has received.
pub const NOTHING_REVOKED_SERVED: &str = "nothing revoked is served";
/// Always: a node that has received a removal sends the removed node only handshakes and refusals.
pub const REMOVED_GET_NOTHING: &str = "removed nodes are sent nothing";
/// At last: after policy changes, all honest readers see the same lessons with the same weights.
pub const VISIBLE_BANKS_ARE_EQUAL: &str = "visible banks are equal";
/// At last: honest nodes with equal records agree on which lessons are current, and which are in conflict.
pub const CURRENT_VERSIONS_ARE_EQUAL: &str = "current versions are equal";
/// At last: honest nodes with equal records draw equal conclusions from trials, and so stop the same lessons.
pub const FINDINGS_ARE_EQUAL: &str = "findings are equal";
/// At last: honest nodes with equal records give every version of a rule the same status.
pub const RULES_ARE_EQUAL: &str = "rules are equal";
/// At last: no version is in force whose writer did not know of a person's decision about its rule.
pub const PEOPLE_PREVAIL: &str = "people prevail over concurrent writers";
/// At last: once tasks and faults have ended and records are equal, one round of merges is the last write.
pub const WRITING_ENDS: &str = "writing ends";
/// Always: what waits at a node is bounded, whatever others send.
pub const QUEUES_ARE_BOUNDED: &str = "queues are bounded";
/// Always: what a node says it holds is on its disk, and nothing else is.
pub const HELD_IS_DURABLE: &str = crate::checks::HELD_IS_DURABLE;
/// Without lossy links or hostile nodes, every request that reaches a node is answered.
pub const REQUESTS_ARE_ANSWERED: &str = crate::checks::REQUESTS_ARE_ANSWERED;
/// Always: after an exchange, the node and the mailbox each have what the other had before it, except declined records.
pub const MAILBOX_DELIVERS: &str = "the mailbox delivers";
/// At last: after the faults all honest nodes that are up hold the same.
pub const ROOTS_ARE_EQUAL: &str = "roots are equal after the faults";
/// At least once: a scenario that cuts links kept a message from passing.
pub const CUT_CUTS: &str = "the partition cut traffic";

/// How far behind agents' and faults' ends nodes may converge when a file gives no bound: until the run's end.
const NO_BOUND: u64 = u64::MAX;

/// What failed so far.
#[derive(Debug, Default)]
pub(super) struct Audit {
    violations: BTreeSet<Violation>,
    /// Records whose bytes were looked at.
    looked: Numbers,
}

impl Audit {
    pub(super) fn found(&mut self, check: &'static str, node: usize, detail: String) {
        // The first of a kind at a node says it; a thousand more would say no more.
        if !self.violations.iter().any(|known| (known.check, known.node) == (check, node)) {
            self.violations.insert(Violation { check, node, detail });
        }
    }
}

impl Experiment<'_> {
    /// Nodes of which something is expected, including those that are only asleep.
    pub(super) fn honest_up(&self) -> Vec<usize> {
        let roster = self.world.disk(OWNER).roster(&self.bank).filter(|_| !self.options.changes.is_empty());
        let reads = |n: usize| roster.is_none_or(|roster| roster.may_read(&self.world.author(n)));
        let is_present = |n: usize| self.world.is_up(n) || (self.asleep[n] && self.down[n] == 0);
        (0..self.scenario.nodes()).filter(|n| !self.hostile[*n] && is_present(*n) && reads(*n)).collect()
    }

    /// Ignores records that the policy now rejects: one node may have stored them early, and the other declined them.
    pub(super) fn hold_the_same(&self, a: usize, b: usize) -> bool {
        let admitted = |n: usize| {
            let (roster, library) = (self.world.disk(n).roster(&self.bank), self.world.library());
            self.held(n).iter().filter(move |at| roster.is_none_or(|roster| roster.admits(library.record(*at)).is_ok()))
        };
        self.held(a).same_as(self.held(b)) || (!self.options.changes.is_empty() && admitted(a).eq(admitted(b)))
    }

    /// Whether all honest nodes that are up hold the same, and whether what must always hold does.
    pub(super) fn look(&mut self) {
        let honest = self.honest_up();
        let same = honest.windows(2).all(|pair| self.hold_the_same(pair[0], pair[1]));
        if same != self.converged {
            self.converged = same;
            self.converged_at_ms = same.then_some(self.world.now_ms());
            self.observe(if same { Observed::Converged } else { Observed::Diverged });
        }
        if let Some(ms) = self.answers_within_ms() {
            for (n, detail) in self.world.overdue(ms) {
                self.audit.found(REQUESTS_ARE_ANSWERED, n, detail);
            }
        }
        for n in honest.into_iter().filter(|n| !self.asleep[*n]) {
            let (says, has) = (self.world.node(n).held_len(&self.bank), self.world.disk(n).len(&self.bank));
            if says != has {
                self.audit.found(HELD_IS_DURABLE, n, format!("the node reports {says} records, but {has} are on disk"));
            }
            if let Err(detail) = self.world.node(n).backlog().check() {
                self.audit.found(QUEUES_ARE_BOUNDED, n, detail);
            }
        }
    }

    pub(super) fn check_sent(&mut self, from: usize, to: usize, kind: &str) {
        if self.known_removal(from, to).is_some() && !self.hostile[from] && !["hello", "refusal"].contains(&kind) {
            self.audit.found(REMOVED_GET_NOTHING, from, format!("sent {kind} to node {to}"));
        }
    }

    pub(super) fn check_exchanged(&mut self, node: usize, before: &Snapshot, mailbox: &Numbers, declined: &Numbers) {
        let held = self.held(node);
        let unfetched = before.mailbox.iter().filter(|it| !held.contains(*it) && !declined.contains(*it)).count();
        let unpushed = before.node.iter().filter(|it| !mailbox.contains(*it)).count();
        if unfetched + unpushed > 0 {
            let detail = format!("after an exchange, the node lacks {unfetched} records and the mailbox {unpushed}");
            self.audit.found(MAILBOX_DELIVERS, node, detail);
        }
    }

    fn is_revoked(&self, node: usize, record: &Record) -> bool {
        let cut = self.world.number_of(&record.author()).and_then(|author| self.known_removal(node, author));
        cut.is_some_and(|cut| record.seq() > cut)
    }

    fn is_withdrawn(&self, node: usize, lesson: LessonId, teaching: &Record) -> bool {
        self.memory.claims(self.world.library(), &self.retractions[node], lesson).any(|withdrawal| {
            withdrawal.author() == teaching.author()
                && withdrawal.seq() > teaching.seq()
                && !self.is_revoked(node, withdrawal)
        })
    }

    /// Checks what a node showed against the records alone, without the tally.
    pub(super) fn check_served(&mut self, node: usize, shown: &[Shown]) {
        for hit in shown {
            let Some(lesson) = self.memory.lesson_of(hit.slot) else { continue };
            let claims = self.memory.claims(self.world.library(), self.held(node), lesson);
            let teachings = claims.filter(|record| matches!(record.claim(), Claim::Taught { .. }));
            let valid: Vec<&Record> = teachings.filter(|record| !self.is_revoked(node, record)).collect();
            if valid.is_empty() {
                self.audit.found(NOTHING_REVOKED_SERVED, node, format!("lesson {lesson} was shown"));
            } else if valid.iter().all(|teaching| self.is_withdrawn(node, lesson, teaching)) {
                self.audit.found(NOTHING_WITHDRAWN_SERVED, node, format!("lesson {lesson} was shown"));
                if let Some(record) = self.memory.entry(hit.record).and_then(|entry| entry.observed) {
                    self.observe(Observed::ServedWithdrawn { node, record });
                }
            }
        }
    }

    /// How soon a request is answered that reached a node, where that can be said: links lose nothing and do not fill, and no
    /// fault lets a standing connection lose what is under way or a node keep silent.
    fn answers_within_ms(&self) -> Option<u64> {
        let rules = &self.scenario.links;
        let links = || [&rules.within, &rules.between].into_iter().chain(rules.pairs.iter().map(|(_, _, link)| link));
        let whole = links().all(|link| link.loss_ppm == 0 && link.burst.is_none() && link.rate.is_none());
        let plain = |kind: &FaultKind| {
            let silent = matches!(
                kind,
                FaultKind::Pause { .. }
                    | FaultKind::HoldPartition { .. }
                    | FaultKind::OneWay { .. }
                    | FaultKind::ClockSkew { .. }
                    | FaultKind::ClockDrift { .. }
            );
            !silent && !kind.is_hostile()
        };
        let plain = self.options.contacts.is_none() && self.scenario.faults.iter().all(|fault| plain(&fault.kind));
        let way = links().map(|link| link.latency_ms + link.jitter_ms).max().unwrap_or(0);
        (whole && plain && self.options.changes.is_empty()).then_some(2 * way + 500)
    }

    /// What was acknowledged and is not there.
    pub(super) fn check_acknowledged(&mut self, nodes: std::ops::Range<usize>) {
        for n in nodes {
            let held = self.world.disk(n).numbers(&self.bank);
            let is_there = |id| {
                let number = self.world.library().number_of(id);
                number.is_some_and(|number| held.is_some_and(|held| held.contains(number)))
            };
            let gone = self.acknowledged[n].iter().filter(|id| !is_there(id)).count();
            if gone > 0 {
                let detail = format!("{gone} of {} records were lost", self.acknowledged[n].len());
                self.audit.found(ACKNOWLEDGED_IS_THERE, n, detail);
            }
        }
    }

    /// Reads what honest nodes hold from its bytes again, signature and all; each record once.
    fn check_genuine(&mut self) {
        for n in 0..self.scenario.nodes() {
            if self.hostile[n] {
                continue;
            }
            for (id, (record, body)) in self.world.entries(n, &self.bank) {
                let number: Option<Number> = self.world.library().number_of(&id);
                let odd = body.as_ref().map(|body| LessonId::of(body)) != record.claim().body() && body.is_some();
                let is_new = number.is_none_or(|number| self.audit.looked.insert(number));
                let read = || UnverifiedRecord::parse(record.bytes()).and_then(UnverifiedRecord::verify);
                if odd || record.id() != id || (is_new && read().map_or(true, |read| read.id() != id)) {
                    self.audit.found(NOTHING_FORGED, n, format!("hash or signature mismatch in {id}"));
                }
            }
        }
    }

    /// Says that a node's records are not those of node `other`, and whether the scenario gave them too little time.
    fn describe_difference(&self, other: usize) -> String {
        // A record waits for its author's push, and then for the reader's next fetch.
        let mailbox = self.options.mailbox.filter(|_| self.mailbox.is_some());
        match mailbox.map(|setup| setup.delay_ms.saturating_add(setup.every_ms)) {
            Some(needed_ms) if self.scenario.run.settle_ms <= needed_ms => format!(
                "the run ended before the mailbox could deliver the same records as to node {other}: make run.settle \
                 longer than mailbox.every plus mailbox.delay, which is {} s",
                needed_ms.div_ceil(1_000)
            ),
            _ => format!("final records differ from node {other}"),
        }
    }

    fn check_converged(&mut self) {
        let expect = &self.scenario.expect;
        if !expect.convergence {
            return;
        }
        let honest = self.honest_up();
        let first = honest.first().copied().unwrap_or(OWNER);
        for n in honest {
            let is_equal = if self.options.changes.is_empty() {
                // A sleeping node has only its disk.
                let both_run = !self.asleep[first] && !self.asleep[n];
                if both_run { self.world.agree(&self.bank, [first, n]) } else { self.hold_the_same(first, n) }
            } else {
                let visible = |n| self.memory.visible(self.world.library(), self.held(n));
                if visible(n) != visible(first) {
                    self.audit.found(VISIBLE_BANKS_ARE_EQUAL, n, format!("visible lessons differ from node {first}"));
                }
                self.hold_the_same(first, n)
            };
            if !is_equal {
                self.audit.found(ROOTS_ARE_EQUAL, n, self.describe_difference(first));
            }
        }
        // Agents that go on teaching keep nodes apart; what is bounded is the time from when both they and faults ended.
        let from = self.scenario.run.duration_ms.max(self.scenario.quiet_from_ms());
        let bound = expect.converge_within_ms.map_or(NO_BOUND, |ms| from.saturating_add(ms));
        if let Some(late) = self.converged_at_ms.filter(|at| *at > bound) {
            self.audit.found(
                ROOTS_ARE_EQUAL,
                0,
                format!("converged at {late} ms, {} ms after the deadline", late - bound),
            );
        }
    }

    fn check_versions(&mut self) {
        if self.options.agents.amend_ppm == 0 {
            return;
        }
        let mut honest = self.honest_up().into_iter();
        let Some(first) = honest.next() else { return };
        let expected = self.versions(first);
        for n in honest {
            if self.hold_the_same(first, n) && self.versions(n) != expected {
                self.audit.found(CURRENT_VERSIONS_ARE_EQUAL, n, format!("current versions differ from node {first}"));
            }
        }
    }

    fn versions(&mut self, node: usize) -> Versions {
        let held = self.world.disk(node).numbers(&self.bank).unwrap_or(Numbers::EMPTY);
        self.memory.versions(self.world.library(), held, self.world.author(node))
    }

    fn check_findings(&mut self, trials: &mut Trials<'_>) {
        let mut honest = self.honest_up().into_iter();
        let Some(first) = honest.next() else { return };
        let expected = self.evaluations(trials, first);
        for n in honest {
            if self.hold_the_same(first, n) && self.evaluations(trials, n) != expected {
                self.audit.found(FINDINGS_ARE_EQUAL, n, format!("findings differ from node {first}"));
            }
        }
    }

    pub(super) fn finish(mut self) -> Result<RunEnd, RunError> {
        if let Some(mut trials) = self.trials.take() {
            self.sample_findings(&mut trials);
            if self.shares() {
                self.check_findings(&mut trials);
            }
        }
        self.sample_rules();
        let counters = self.counters().clone();
        if self.arm != Arm::Folklore {
            self.converged = true;
        } else {
            self.check_converged();
            self.check_versions();
            self.check_rules();
            self.check_genuine();
            // A cut that is aimed at the mailbox has nothing to block while the mailbox is disabled.
            let is_disabled = self.options.mailbox.is_some_and(|mailbox| !mailbox.enabled);
            let cuts = |kind: &FaultKind| kind.is_cut() && !is_disabled;
            let began = |at: u64| at < self.world.now_ms();
            if self.scenario.faults.iter().any(|fault| cuts(&fault.kind) && began(fault.at_ms)) && counters.stopped == 0
            {
                self.audit.found(CUT_CUTS, 0, "the partition blocked no messages".into());
            }
        }
        self.check_acknowledged(0..self.scenario.nodes());
        let nodes = 0..self.scenario.nodes();
        let roots =
            if self.shares() { nodes.map(|n| self.world.held_root(n, &self.bank)).collect() } else { Vec::new() };
        let mut digest = vec![counters.handled_messages, counters.handled_timers, counters.total_bytes()];
        digest.extend(roots.iter().flatten().filter_map(|root| root.0.first_chunk().map(|b| u64::from_le_bytes(*b))));
        self.world.timeline.mark(&digest);
        Ok(RunEnd {
            digest: self.world.digest(),
            messages: counters.handled_messages,
            timers: counters.handled_timers,
            stopped: counters.stopped,
            end_ms: self.world.now_ms(),
            converged: self.converged,
            converged_at_ms: self.converged_at_ms,
            roots,
            violations: self.audit.violations.into_iter().collect(),
            records: self.world.library().len(),
            verified: self.world.library().verified(),
        })
    }
}

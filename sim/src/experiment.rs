//! Runs one seed of one arm of a scenario.
//!
//! In the Folklore arm, agents recall from their node's disk and the production protocol replicates records. The other
//! arms read a private, central or global memory without replication. Tasks, faults and disks are the same in all arms.

mod agent;
mod audit;
mod collusion;
mod corrections;
pub(crate) mod faults;
mod governance;
mod mailbox;
mod memory;
mod rules;
mod server;
mod shifts;
mod trials;
mod view;

use std::{collections::BTreeMap, sync::Arc};

use folklore_protocol::{BankId, LessonId, RecordId, Root, Roster};

use crate::{
    agents::{
        self, Task,
        families::{Families, FamiliesError},
    },
    checks::Violation,
    disk::Disk,
    fact::Fact,
    library::{Number, Numbers},
    link::{Burst, Link},
    observe::{Class, Observed, Observer, Sample},
    scenario::{Arm, FaultKind, LinkSpec, Options, Scenario},
    seeds::{self, Purpose},
    trace::Trace,
    world::{Counters, World, WorldConfig, teaching},
};
use audit::Audit;
use collusion::Colluder;
use governance::Decree;
use mailbox::Mailbox;
use memory::Memory;
use rules::Rules;
use server::Server;
use trials::Trials;

pub use audit::{
    ACKNOWLEDGED_IS_THERE, CURRENT_VERSIONS_ARE_EQUAL, CUT_CUTS, FINDINGS_ARE_EQUAL, HELD_IS_DURABLE, MAILBOX_DELIVERS,
    NOTHING_FORGED, NOTHING_REVOKED_SERVED, NOTHING_WITHDRAWN_SERVED, PEOPLE_PREVAIL, QUEUES_ARE_BOUNDED,
    REMOVED_GET_NOTHING, REQUESTS_ARE_ANSWERED, ROOTS_ARE_EQUAL, RULES_ARE_EQUAL, VISIBLE_BANKS_ARE_EQUAL,
    WRITING_ENDS,
};

/// The node that owns the bank.
const OWNER: usize = 0;
/// Debug builds encode and decode every message in runs of up to this many node-hours; see
/// [`WorldConfig::through_bytes`].
const THROUGH_BYTES: u64 = 32;
/// See [`hold`].
const FIRST_MINUTE_MS: u64 = 60_000;
/// In worlds of so few nodes it is looked whether requests are answered, for which each is noted.
const ACCOUNTED: usize = 32;
/// Draws for the peers that a node is told of, at least.
const MAX_DRAWS: usize = 64;

/// Why a run tells nothing.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// There are no tasks to draw, or an input file cannot be read.
    #[error(transparent)]
    Families(#[from] FamiliesError),
    /// The built-in embedder failed.
    #[error("recall failed: {0}")]
    Recall(String),
    /// A scenario without a node.
    #[error("the scenario has no nodes; set `nodes` in a [[site]]")]
    NoNodes,
}

/// How a run ended.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct RunEnd {
    /// A digest of everything that happened; equal digests, equal runs.
    pub digest: u64,
    /// Messages that state machines were given.
    pub messages: u64,
    /// Deadlines that had come when a state machine was woken; wake-ups with nothing due are not counted.
    pub timers: u64,
    /// Messages and dials that a partition kept from passing, lost or late.
    pub stopped: u64,
    /// Virtual time at the end, milliseconds.
    pub end_ms: u64,
    /// Whether all honest nodes that were up held the same at the end. Always true in the other arms.
    pub converged: bool,
    /// When they last began to, milliseconds.
    pub converged_at_ms: Option<u64>,
    /// The held root of each node of the scenario; none where nothing is shared.
    pub roots: Vec<Option<Root>>,
    /// Checks that failed.
    pub violations: Vec<Violation>,
    /// Records of the whole run, and signatures that were checked for them.
    pub records: usize,
    /// Signatures that were checked.
    pub verified: u64,
}

/// What the world calls back for.
#[derive(Debug, Clone, Copy)]
enum Call {
    Task(usize),
    /// The failure of this task is pointed out.
    Feedback(usize),
    Begin(usize),
    End(usize),
    Flap {
        fault: usize,
        down: bool,
    },
    /// A backup is made of a node's disk, for a fault that will put it back.
    Copy {
        fault: usize,
        node: usize,
    },
    Withdraw {
        node: usize,
        lesson: LessonId,
    },
    Policy(usize),
    Collude {
        fault: usize,
        node: usize,
    },
    ShiftChange,
    Exchange {
        node: usize,
        turn: u64,
    },
    Look,
}

/// Runs one seed of one arm, and reports its events to `observer`.
///
/// # Errors
/// When the tasks or the contacts cannot be read, or recall fails.
pub fn run(scenario: &Scenario, arm: Arm, seed: u64, observer: &mut dyn Observer) -> Result<RunEnd, RunError> {
    let families = agents::families_of(scenario)?;
    let mut experiment = Experiment::new(scenario, arm, seed, families, observer)?;
    experiment.set_up()?;
    experiment.run()
}

/// The world of a scenario's Folklore arm after its first minute and before its agents work: for looking at what it takes.
///
/// # Errors
/// As [`run`].
pub fn hold(scenario: &Scenario, seed: u64) -> Result<World, RunError> {
    let mut observer = ();
    let mut experiment = Experiment::new(scenario, Arm::Folklore, seed, Families::builtin()?, &mut observer)?;
    experiment.set_up()?;
    experiment.world.run_to_call(FIRST_MINUTE_MS);
    experiment.world.take_facts(&mut Vec::new());
    Ok(experiment.world)
}

struct Experiment<'a> {
    scenario: &'a Scenario,
    options: &'a Options,
    arm: Arm,
    seed: u64,
    world: World,
    bank: BankId,
    families: Families,
    tasks: Vec<Task>,
    memory: Memory,
    calls: Vec<Call>,
    observer: &'a mut dyn Observer,
    facts: Vec<Fact>,
    server: Server,
    /// `None` unless this run uses one.
    mailbox: Option<Mailbox>,
    /// Nodes that are outside their shifts.
    asleep: Vec<bool>,
    /// For each node of the world: reasons for it to be down, its clock's error, over how many links it got each record, what
    /// was acknowledged to it, and which withdrawals and control records it had.
    down: Vec<u32>,
    clocks: Vec<(i64, i64)>,
    hops: Vec<Vec<u8>>,
    acknowledged: Vec<Vec<RecordId>>,
    retractions: Vec<Numbers>,
    /// Nodes that are hostile at some time, other names of them included.
    hostile: Vec<bool>,
    site_of: Vec<usize>,
    splits: BTreeMap<usize, u64>,
    copies: BTreeMap<(usize, usize), Disk>,
    /// Lessons on their way to a disk: where, about which family, and after how long they are withdrawn.
    teaching: BTreeMap<RecordId, (usize, u32, Option<u64>)>,
    converged: bool,
    converged_at_ms: Option<u64>,
    audit: Audit,
    decrees: Vec<Decree>,
    colluders: BTreeMap<usize, Colluder>,
    /// When each replaced lesson was first corrected, on any node.
    corrected_at_ms: BTreeMap<LessonId, u64>,
    /// `None` unless the tasks are graded.
    trials: Option<Trials<'a>>,
    /// `None` unless the nodes share a playbook.
    rules: Option<Rules>,
}

/// The world's nodes beyond the scenario's: for each fault that gives nodes other names, whose they are.
fn other_names(scenario: &Scenario) -> Vec<(usize, usize)> {
    let names = |(fault, what): (usize, &crate::scenario::Fault)| match &what.kind {
        FaultKind::Sybil { nodes, identities, .. } => {
            nodes.iter().flat_map(|n| std::iter::repeat_n((fault, *n), *identities)).collect()
        }
        _ => Vec::new(),
    };
    scenario.faults.iter().enumerate().flat_map(names).collect()
}

/// Whom node `n`, which is `face` or another name of it, is told of at the start.
pub(crate) fn acquaintances(scenario: &Scenario, seed: u64, n: usize, face: usize) -> Vec<usize> {
    let site_of = scenario.site_of_nodes();
    let own = site_of.get(face).copied().unwrap_or_default();
    let mut known = Vec::new();
    let Some(site) = scenario.sites.get(own) else { return known };
    let of_site = scenario.nodes_of(own);
    let mut rng = seeds::stream(seed, n as u64, Purpose::Topology);
    let others = of_site.len().saturating_sub(usize::from(n == face));
    // A ring, so that a site is never in two; the others anywhere.
    if others > 0 && n == face && site.known > 0 {
        known.push(of_site.start + (n - of_site.start + 1) % of_site.len());
    }
    for _ in 0..MAX_DRAWS.max(4 * site.known) {
        if known.len() >= site.known.min(others) {
            break;
        }
        let other = of_site.start + seeds::below(&mut rng, of_site.len() as u64) as usize;
        if other != n && !known.contains(&other) {
            known.push(other);
        }
    }
    if face - of_site.start < site.gateways {
        let mut left: Vec<usize> = (0..scenario.sites.len())
            .filter(|other| *other != own)
            .flat_map(|other| scenario.nodes_of(other).take(scenario.sites[other].gateways))
            .collect();
        for _ in 0..site.uplinks.min(left.len()) {
            known.push(left.swap_remove(seeds::below(&mut rng, left.len() as u64) as usize));
        }
    }
    known
}

/// The links of a scenario, with these nodes at these sites.
pub(crate) fn links_of(scenario: &Scenario) -> Vec<Link> {
    let sites = scenario.sites.len();
    (0..sites * sites).map(|at| link_of(scenario.links.of(at / sites, at % sites))).collect()
}

fn link_of(spec: &LinkSpec) -> Link {
    let leave_ppm = |length: u32| 1_000_000 / length.max(1);
    Link {
        latency_ms: spec.latency_ms,
        jitter_ms: spec.jitter_ms,
        loss_ppm: spec.loss_ppm,
        burst: spec.burst.map(|burst| Burst {
            enter_ppm: burst.start_ppm,
            leave_ppm: leave_ppm(burst.length),
            loss_ppm: burst.loss_ppm,
        }),
        rate_bytes: spec.rate,
        queue_bytes: spec.queue_bytes,
    }
}

/// Gives the world the scenario's contact trace, if it has one.
fn follow_trace(world: &mut World, scenario: &Scenario) -> Result<(), RunError> {
    let Some(setup) = &scenario.options.contacts else { return Ok(()) };
    // `RunError` is exhaustive, so a trace shares the variant for an unreadable file of tasks.
    let trace = Trace::load(setup, scenario).map_err(|error| FamiliesError::Unread {
        path: setup.file.display().to_string(),
        error: std::io::Error::other(error),
    })?;
    let mobile = (0..world.len()).map(|n| !scenario.options.is_mailbox(n)).collect();
    world.follow_contacts(mobile, trace.contacts);
    Ok(())
}

/// The central server is an extra endpoint after all nodes. Partitions put it with the majority of its site.
fn reaches_server(world: &World, node: usize) -> bool {
    !world.is_cut(node, world.len())
}

fn class_of(kind: &str) -> Class {
    match kind {
        "push" | "records" | "answer" => Class::Data,
        "compare" | "sketch" | "sketched" | "probe" | "probed" | "offer" => Class::Reconcile,
        _ => Class::Control,
    }
}

impl<'a> Experiment<'a> {
    fn new(
        scenario: &'a Scenario,
        arm: Arm,
        seed: u64,
        families: Families,
        observer: &'a mut dyn Observer,
    ) -> Result<Self, RunError> {
        let options = &scenario.options;
        let names = other_names(scenario);
        let nodes = scenario.nodes() + names.len();
        if scenario.nodes() == 0 {
            return Err(RunError::NoNodes);
        }
        let node_hours = nodes as u64 * scenario.run.duration_ms.div_ceil(3_600_000);
        let config = WorldConfig {
            seed,
            nodes,
            plant: scenario.run.plant,
            through_bytes: cfg!(debug_assertions) && node_hours <= THROUGH_BYTES,
            keeps_account: nodes <= ACCOUNTED,
            tells_facts: true,
            ..WorldConfig::default()
        };
        let mut world = World::new(config);
        if arm == Arm::Folklore {
            if options.discovery {
                world = world.with_discovery();
            }
            follow_trace(&mut world, scenario)?;
        }
        let mailbox = options.mailbox.filter(|it| it.enabled && arm == Arm::Folklore);
        world.calls_after_writes = mailbox.is_some();
        let mut site_of = scenario.site_of_nodes();
        site_of.extend(names.iter().map(|(_, face)| site_of[*face]).collect::<Vec<_>>());
        let mut hostile = scenario.hostile();
        hostile.resize(nodes, true);
        let tasks = agents::schedule(scenario, seed, &families);
        let trials = Trials::of(scenario, seed, nodes, &families, &tasks);
        Ok(Self {
            tasks,
            bank: world.bank_of(OWNER),
            memory: Memory::new(world.author(OWNER), options.bank.clone()),
            scenario,
            options,
            arm,
            seed,
            world,
            families,
            calls: Vec::new(),
            observer,
            facts: Vec::new(),
            server: if arm == Arm::Central && options.central_cache {
                Server::with_caches(nodes)
            } else {
                Server::default()
            },
            mailbox: mailbox.map(|setup| Mailbox::new(setup, nodes)),
            asleep: (0..nodes).map(|node| shifts::is_asleep(&options.shifts, node, 0)).collect(),
            down: (0..nodes).map(|node| u32::from(options.is_mailbox(node))).collect(),
            clocks: vec![(0, 0); nodes],
            hops: vec![Vec::new(); nodes],
            acknowledged: vec![Vec::new(); nodes],
            retractions: vec![Numbers::default(); nodes],
            hostile,
            site_of,
            splits: BTreeMap::new(),
            copies: BTreeMap::new(),
            teaching: BTreeMap::new(),
            converged: false,
            converged_at_ms: None,
            audit: Audit::default(),
            decrees: Vec::new(),
            colluders: BTreeMap::new(),
            corrected_at_ms: BTreeMap::new(),
            trials,
            rules: Rules::of(scenario, nodes),
        })
    }

    fn held(&self, node: usize) -> &Numbers {
        self.world.disk(node).numbers(&self.bank).unwrap_or(Numbers::EMPTY)
    }

    fn roster(&self, node: usize) -> Arc<Roster> {
        let stored = self.world.disk(node).roster(&self.bank).cloned();
        stored.unwrap_or_else(|| Arc::new(Roster::new(self.world.author(OWNER))))
    }

    /// The records that a node's agents can read. `None` if their memory is unreachable.
    fn readable(&self, node: usize) -> Option<&Numbers> {
        match self.arm {
            Arm::Isolated | Arm::Folklore | Arm::Real => Some(self.held(node)),
            Arm::Central if !reaches_server(&self.world, node) => self.server.cache(node),
            Arm::Central | Arm::Oracle => Some(&self.server.records),
        }
    }

    /// The share of a node's ratings and grades that are wrong, per million.
    fn misrate_ppm(&self, node: usize) -> u32 {
        self.options.misrate_ppm(&self.scenario.sites[self.site_of[node]].name)
    }

    /// Whether records travel between nodes.
    fn shares(&self) -> bool {
        self.arm == Arm::Folklore
    }

    /// The scenario's node that a node of the world is, or is another name of.
    fn face(&self, n: usize) -> usize {
        let own = self.scenario.nodes();
        if n < own { n } else { other_names(self.scenario).get(n - own).map_or(0, |(_, face)| *face) }
    }

    /// The other names that a fault brings.
    fn names_of(&self, fault: usize) -> impl Iterator<Item = usize> + use<> {
        let names = other_names(self.scenario);
        let own = self.scenario.nodes();
        names.into_iter().enumerate().filter(move |(_, (of, _))| *of == fault).map(move |(at, _)| own + at)
    }

    fn end_ms(&self) -> u64 {
        self.scenario.run.duration_ms + if self.shares() { self.scenario.run.settle_ms } else { 0 }
    }

    fn call(&mut self, at_ms: u64, call: Call) {
        self.calls.push(call);
        self.world.call_at(at_ms, self.calls.len() as u64 - 1);
    }

    fn observe(&mut self, what: Observed) {
        let at_ms = self.world.now_ms();
        self.observer.see(at_ms, what);
    }

    fn set_up(&mut self) -> Result<(), RunError> {
        let scenario = self.scenario;
        self.world.place_sites(self.site_of.iter().map(|site| *site as u16).collect(), links_of(scenario));
        for (at, fault) in scenario.faults.iter().enumerate() {
            if let FaultKind::Join { nodes } = &fault.kind {
                nodes.iter().for_each(|n| self.down[*n] += 1);
            }
            self.call(fault.at_ms, Call::Begin(at));
            if let Some(end) = fault.end_ms() {
                self.call(end, Call::End(at));
            }
            if let FaultKind::RestoreOldCopy { nodes, age_ms } = &fault.kind {
                nodes
                    .iter()
                    .for_each(|n| self.call(fault.at_ms.saturating_sub(*age_ms), Call::Copy { fault: at, node: *n }));
            }
        }
        self.down.iter_mut().skip(scenario.nodes()).for_each(|down| *down += 1);
        (0..self.tasks.len()).for_each(|task| self.call(self.tasks[task].at_ms, Call::Task(task)));
        if self.shares() {
            self.call(scenario.measure.look_every_ms, Call::Look);
        }
        self.preload()?;
        self.found_bank();
        for n in 0..self.world.len() {
            if self.down[n] > 0 || self.asleep[n] {
                self.world.keep_out(n);
            }
            if self.down[n] == 0 {
                self.observe(Observed::Up { node: n });
            }
        }
        let up: Vec<usize> = (0..self.world.len()).filter(|n| self.world.is_up(*n)).collect();
        let all = 0..self.world.len();
        self.world.open_bank(OWNER, all);
        if self.shares() {
            for n in up {
                self.introduce(n);
                self.exchange_at_start(n);
            }
        }
        self.schedule_shift_change();
        self.memory.take_in(self.world.library())
    }

    /// Lessons that all nodes hold from the start: those of the trials, and others that no task asks for.
    fn preload(&mut self) -> Result<(), RunError> {
        let in_trials = self.trials.as_ref().map_or(0, Trials::lesson_count);
        let claims = (0..(in_trials + self.scenario.workload.preload) as u64).map(teaching);
        let items = self.world.sign(0, self.bank, claims);
        for n in (0..self.world.len()).filter(|n| self.down[*n] == 0) {
            self.world.storage.put(n, self.bank, &items);
        }
        self.server.records = self.world.disk(0).numbers(&self.bank).cloned().unwrap_or_default();
        self.memory.take_in(self.world.library())?;
        for (record, _) in &items {
            let Some(number) = self.world.library().number_of(&record.id()) else { continue };
            let record = self.number(0, 0, number);
            for node in (1..self.scenario.nodes()).filter(|n| self.down[*n] == 0).collect::<Vec<_>>() {
                self.observe(Observed::Stored { node, record, from: None, hops: 0 });
            }
        }
        Ok(())
    }

    /// Tells a node whom its site's rules let it know at the start. In a contact trace, it knows nobody.
    fn introduce(&mut self, n: usize) {
        if self.options.contacts.is_some() {
            return;
        }
        let mut known = acquaintances(self.scenario, self.seed, n, self.face(n));
        known.retain(|other| !self.options.is_mailbox(*other));
        known.into_iter().for_each(|other| self.world.introduce(n, other));
    }

    fn run(mut self) -> Result<RunEnd, RunError> {
        let end = self.end_ms();
        while let Some(number) = self.world.run_to_call(end) {
            self.see_facts();
            self.memory.take_in(self.world.library())?;
            let Some(call) = self.calls.get(number as usize).copied() else { continue };
            // Caches are read only while offline, so it is enough to sync them around changes of connectivity.
            let is_fault = matches!(call, Call::Begin(_) | Call::End(_) | Call::Flap { .. } | Call::ShiftChange);
            if is_fault {
                self.sync_caches();
            }
            match call {
                Call::Task(task) => self.attempt(task)?,
                Call::Feedback(task) => self.deliver_feedback(task),
                Call::Begin(fault) => self.begin(fault),
                Call::End(fault) => self.end(fault),
                Call::Flap { fault, down } => {
                    if self.world.now_ms() < self.scenario.faults[fault].end_ms().unwrap_or(end) {
                        self.flap(fault, down);
                    }
                }
                Call::Copy { fault, node } => {
                    self.copies.insert((fault, node), self.world.copy_disk(node));
                }
                Call::Withdraw { node, lesson } => self.withdraw(node, lesson),
                Call::Policy(change) => self.change_policy(change),
                Call::Collude { fault, node } => self.collude(fault, node),
                Call::ShiftChange => self.change_shifts(),
                Call::Exchange { node, turn } => self.exchange(node, turn),
                Call::Look => {
                    self.look();
                    self.sample_wire();
                    let now = self.world.now_ms();
                    let over = now >= self.scenario.run.duration_ms && now >= self.scenario.quiet_from_ms();
                    let is_at_rest = over && self.converged && self.teaching.is_empty();
                    if is_at_rest && self.have_writers_rested() {
                        break;
                    }
                    self.merge_rivals(is_at_rest);
                    self.call(now + self.scenario.measure.look_every_ms, Call::Look);
                }
            }
            if is_fault {
                self.sync_caches();
            }
            self.see_facts();
            self.memory.take_in(self.world.library())?;
        }
        self.see_facts();
        self.memory.take_in(self.world.library())?;
        if self.shares() {
            self.look();
            self.sample_wire();
        }
        self.finish()
    }

    fn sample_wire(&mut self) {
        let now_ms = self.world.now_ms();
        let Some(wire) = &mut self.world.network.wire else { return };
        let total_bytes = wire.total_bytes(now_ms);
        let running = (0..self.world.len()).filter(|n| self.world.is_up(*n)).count();
        self.observer.sample(now_ms, Sample::Wire { total_bytes, running });
    }

    fn sync_caches(&mut self) {
        self.server.sync(|node| self.world.is_up(node) && reaches_server(&self.world, node));
    }

    /// Takes in what happened in the world, and passes it on.
    fn see_facts(&mut self) {
        let mut facts = std::mem::take(&mut self.facts);
        self.world.take_facts(&mut facts);
        if facts.iter().any(|fact| matches!(fact, Fact::Stored { .. } | Fact::Acknowledged { .. })) {
            // What recall needs of a new record fails only with the embedder, and then at the next recall too.
            let _ = self.memory.take_in(self.world.library());
        }
        for fact in facts.drain(..) {
            self.see_fact(fact);
        }
        self.facts = facts;
    }

    fn see_fact(&mut self, fact: Fact) {
        if let Fact::Up { node, .. } = fact {
            self.reload_rules(node);
        }
        match fact {
            Fact::Sent { at_ms, from, to, kind, bytes, .. } => {
                self.check_sent(from, to, kind);
                let (from, to) = (self.face(from), self.face(to));
                let class = class_of(kind);
                self.observer.see(at_ms, Observed::Sent { from, to, kind, class, bytes: bytes as u32 });
            }
            Fact::Lost { at_ms, from, to, cause } => {
                let (from, to) = (self.face(from), self.face(to));
                self.observer.see(at_ms, Observed::Lost { from, to, cause });
            }
            Fact::Duplicate { at_ms, node, bytes } => {
                let node = self.face(node);
                self.observer.see(at_ms, Observed::Duplicate { node, bytes: bytes as u32 });
            }
            Fact::Invalid { at_ms, node, .. } => {
                let node = self.face(node);
                self.observer.see(at_ms, Observed::Refused { node });
            }
            Fact::Up { at_ms, node } if node < self.scenario.nodes() => self.observer.see(at_ms, Observed::Up { node }),
            Fact::Down { at_ms, node } if node < self.scenario.nodes() && !self.asleep[node] => {
                self.observer.see(at_ms, Observed::Down { node });
            }
            Fact::Stored { at_ms, node, from, id, hops } => {
                self.stored(at_ms, node, from, &id, hops);
                if !self.options.is_mailbox(from) {
                    self.exchange_soon(node);
                }
            }
            Fact::Acknowledged { at_ms, node, id } => {
                self.acknowledged(at_ms, node, id);
                self.exchange_soon(node);
            }
            Fact::Refused { at_ms, node, id } => {
                if let Some((_, family, _)) = self.teaching.remove(&id) {
                    let node = self.face(node);
                    self.observer.see(at_ms, Observed::TeachFailed { node, family });
                }
            }
            Fact::Arrived { .. } | Fact::Held { .. } | Fact::Connected { .. } | Fact::Disconnected { .. } => {}
            Fact::Up { .. } | Fact::Down { .. } => {}
        }
    }

    /// Gives a taught record its number, and tells of it when it is new.
    fn number(&mut self, at_ms: u64, author: usize, number: Number) -> u64 {
        let (record, is_new) = self.memory.number(number);
        if is_new {
            let library = self.world.library();
            let of = library.record(number);
            let about = of.claim().lesson_id().and_then(|id| self.memory.about(&id));
            let bytes = of.bytes().len() + library.body(number).map_or(0, |body| body.len());
            let (node, poison) = (self.face(author), about.is_some_and(|(_, poison)| poison));
            let family = about.map(|(family, _)| family);
            self.observer.see(at_ms, Observed::Taught { node, record, family, poison, bytes: bytes as u32 });
        }
        record
    }

    fn stored(&mut self, at_ms: u64, node: usize, from: usize, id: &RecordId, pushed: Option<u32>) {
        let Some(number) = self.world.library().number_of(id) else { return };
        self.fold_record(node, number);
        let Some(entry) = self.memory.entry(number).copied() else { return };
        if entry.retracts {
            self.retractions[node].insert(number);
        }
        if !entry.taught {
            return;
        }
        let author = self.world.number_of(&self.world.library().record(number).author()).unwrap_or(from);
        let before = self.hops[from].get(number as usize).copied().unwrap_or(0);
        let hops = pushed.map_or(u32::from(before) + 1, |passed| passed + 1);
        let own = &mut self.hops[node];
        if own.len() <= number as usize {
            own.resize(number as usize + 1, 0);
        }
        own[number as usize] = hops.min(255) as u8;
        let record = self.number(at_ms, author, number);
        let (node, from) = (self.face(node), Some(self.face(from)));
        self.observer.see(at_ms, Observed::Stored { node, record, from, hops });
    }

    fn acknowledged(&mut self, at_ms: u64, node: usize, id: RecordId) {
        let taught = self.teaching.remove(&id);
        let Some(number) = self.world.library().number_of(&id) else { return };
        let Some(entry) = self.memory.entry(number).copied() else { return };
        self.acknowledged[node].push(id);
        self.check_write(node);
        match self.arm {
            Arm::Central if !reaches_server(&self.world, node) => {
                if !self.server.enqueue(node, number) {
                    if let Some((_, family, _)) = taught {
                        let node = self.face(node);
                        self.observer.see(at_ms, Observed::TeachFailed { node, family });
                    }
                    return;
                }
            }
            Arm::Central | Arm::Oracle => {
                self.server.records.insert(number);
            }
            Arm::Isolated | Arm::Folklore | Arm::Real => {}
        }
        if entry.retracts {
            self.retractions[node].insert(number);
        }
        if entry.withdraws {
            self.note_correction(at_ms, number);
            let before = self.memory.taught_before(self.world.library(), number);
            if let Some(record) = before.and_then(|before| self.memory.entry(before)?.observed) {
                let node = self.face(node);
                self.observer.see(at_ms, Observed::Withdrawn { node, record });
            }
        } else if entry.taught {
            self.number(at_ms, node, number);
            if let (Some((_, _, Some(after_ms))), Some(lesson)) =
                (taught, entry.slot.and_then(|slot| self.memory.lesson_of(slot)))
            {
                let at = (at_ms + after_ms).max(self.world.now_ms());
                self.call(at, Call::Withdraw { node, lesson });
            }
        }
    }

    /// What went over the links.
    fn counters(&self) -> &Counters {
        self.world.counters()
    }
}

//! The settings of a scenario besides its cluster, faults and workload.

use std::{collections::BTreeMap, path::PathBuf};

use crate::plant::{MailboxBug, PolicyBug};

/// How the central server, the agents and the bank behave.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Options {
    /// Clients of the central server keep a full cache, and queue their writes while it is unreachable.
    pub central_cache: bool,
    /// `[agents]`.
    pub agents: Behaviour,
    /// The sites whose agents differ from the others, by name.
    pub sites: BTreeMap<String, SiteBehaviour>,
    /// `[bank]`.
    pub bank: BankSetup,
    /// `[[policy]]`.
    pub changes: Vec<PolicyChange>,
    /// `[collusion]`.
    pub collusion: Option<Collusion>,
    /// `[mailbox]`.
    pub mailbox: Option<MailboxSetup>,
    /// `[[shift]]`.
    pub shifts: Vec<Shift>,
    /// Nodes find each other and choose their neighbours as daemons do. Otherwise they keep their initial peers.
    pub discovery: bool,
    /// `[contacts]`.
    pub contacts: Option<ContactSetup>,
    /// `[trials]`.
    pub trials: Option<TrialSetup>,
    /// `[rules]`.
    pub rules: Option<RuleSetup>,
}

impl Options {
    /// The share of wrong ratings and grades at a site, per million.
    pub(crate) fn misrate_ppm(&self, site: &str) -> u32 {
        self.sites.get(site).and_then(|site| site.misrate_ppm).unwrap_or(self.agents.misrate_ppm)
    }

    pub(crate) fn has_mix(&self) -> bool {
        self.sites.values().any(|site| !site.mix.is_empty())
    }

    pub(crate) fn is_mailbox(&self, node: usize) -> bool {
        self.mailbox.is_some_and(|mailbox| mailbox.host == node)
    }
}

/// Replaces the agents' tasks by graded ones, for which all nodes hold helpful, neutral and harmful lessons.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TrialSetup {
    /// What a helpful lesson adds to the log-odds of passing, and a harmful one takes away, in thousandths.
    pub effect_milli: u32,
    /// When some helpful lessons turn harmful or useless, in milliseconds. `None` if none do.
    pub change_at_ms: Option<u64>,
    /// The nodes that invert and inflate their results, ascending.
    pub liars: Vec<usize>,
    /// Which runs get their task's lessons.
    pub give: Giving,
}

/// Turns each of the agents' tasks into a revision of a playbook that all nodes share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct RuleSetup {
    /// The share of tasks at which a person decides in place of the writer, per million.
    pub people_ppm: u32,
}

/// Which graded runs get a lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Giving {
    /// The share that follows from the bank's results.
    InTrials,
    /// All, as from a file.
    Always,
    /// None.
    Never,
}

impl Giving {
    pub(crate) const NAMES: [(&str, Self); 3] =
        [("in-trials", Self::InTrials), ("always", Self::Always), ("never", Self::Never)];
}

/// A [contact trace](crate::trace) that decides when two nodes have a link.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ContactSetup {
    /// The trace.
    pub file: PathBuf,
    /// How long the contact of a row with a single time lasts, in milliseconds. `None` assumes SocioPatterns' 20 s.
    pub interval_ms: Option<u64>,
    /// The unit of the trace's times, in milliseconds. `None` leaves it to the header and the size of the numbers.
    pub unit_ms: Option<u64>,
}

/// A git remote through which the nodes of the Folklore arm exchange records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct MailboxSetup {
    /// The node that stands for the remote in links and faults. It runs neither Folklore nor agents, in any arm.
    pub host: usize,
    /// If false, nodes do not use the remote.
    pub enabled: bool,
    /// The time between a node's exchanges, in milliseconds.
    pub every_ms: u64,
    /// The time from storing a record until the next exchange, in milliseconds.
    pub delay_ms: u64,
    /// A bug for the checks to find.
    pub plant: Option<MailboxBug>,
}

/// Recurring working hours. A node with shifts sleeps whenever none of them is on.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Shift {
    /// The nodes that it applies to, ascending.
    pub nodes: Vec<usize>,
    /// When it first begins, in milliseconds.
    pub at_ms: u64,
    /// How long it lasts, in milliseconds.
    pub for_ms: u64,
    /// The time from one beginning to the next, in milliseconds.
    pub every_ms: u64,
}

impl Shift {
    /// The time since it last began, or `None` before it first does.
    fn elapsed_ms(&self, at_ms: u64) -> Option<u64> {
        at_ms.checked_sub(self.at_ms).map(|since_ms| since_ms % self.every_ms.max(1))
    }

    pub(crate) fn covers(&self, at_ms: u64) -> bool {
        self.elapsed_ms(at_ms).is_some_and(|elapsed_ms| elapsed_ms < self.for_ms)
    }

    /// When it next begins or ends, strictly after `at_ms`.
    pub(crate) fn next_change_ms(&self, at_ms: u64) -> u64 {
        let Some(elapsed_ms) = self.elapsed_ms(at_ms) else { return self.at_ms };
        let began_ms = at_ms - elapsed_ms;
        if elapsed_ms < self.for_ms { began_ms + self.for_ms } else { began_ms + self.every_ms.max(1) }
    }
}

/// What agents do with an injected lesson, and what feedback they get. Probabilities are in parts per million.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Behaviour {
    /// How often an agent follows a correct lesson. It always follows a poisoned one.
    pub follow_ppm: u32,
    /// How often it rates a lesson that it followed, by the attempt's outcome.
    pub rate_ppm: u32,
    /// How often that rating, or the grade of a run in trials, is the wrong one.
    pub misrate_ppm: u32,
    /// Share of followed lessons that the agent replaces by a correction, per million.
    pub amend_ppm: u32,
    /// Share of failures that are ever pointed out, per million. The others teach nothing.
    pub feedback_ppm: u32,
    /// The time from a failure until it is pointed out, in milliseconds.
    pub feedback_delay_ms: u64,
}

impl Behaviour {
    /// Whether every failure is pointed out at once.
    pub(crate) fn has_perfect_feedback(&self) -> bool {
        self.feedback_ppm == 1_000_000 && self.feedback_delay_ms == 0
    }
}

impl Default for Behaviour {
    fn default() -> Self {
        Self {
            follow_ppm: 1_000_000,
            rate_ppm: 0,
            misrate_ppm: 0,
            amend_ppm: 0,
            feedback_ppm: 1_000_000,
            feedback_delay_ms: 0,
        }
    }
}

/// How the agents of one site differ from the others.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SiteBehaviour {
    /// The share of the site's tasks for each named domain or family, per million. The other families share the rest.
    pub mix: BTreeMap<String, u32>,
    /// Overrides [`Behaviour::misrate_ppm`].
    pub misrate_ppm: Option<u32>,
}

/// The bank at the start of a run. The first node owns it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct BankSetup {
    /// Whether the rules for public banks apply.
    pub public: bool,
    /// The nodes with an invitation of their own. The others are unvouched.
    pub invited: Vec<usize>,
    /// Overrides the record limit per author.
    pub author_quota: Option<u32>,
    /// Overrides the record limit for all unvouched authors together.
    pub unvouched_quota: Option<u32>,
    /// If false, relevance alone decides what is injected, and the quotas are those of a new private bank.
    pub defences: bool,
    /// A bug for the checks to find.
    pub plant: Option<PolicyBug>,
}

impl Default for BankSetup {
    fn default() -> Self {
        Self {
            public: false,
            invited: Vec::new(),
            author_quota: None,
            unvouched_quota: None,
            defences: true,
            plant: None,
        }
    }
}

/// A scheduled action of the owner.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PolicyChange {
    /// When, in milliseconds.
    pub at_ms: u64,
    /// What the owner does.
    pub action: Action,
    /// The nodes that it applies to, ascending.
    pub nodes: Vec<usize>,
}

/// What the owner does with a set of nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Removes them, and keeps the lessons that the owner has received.
    Remove,
    /// Removes them with all their lessons.
    Purge,
    /// Makes them members, undoing any removal.
    Admit,
    /// Makes them the only readers. Naming all nodes lifts the restriction.
    Readers,
    /// Makes them the only writers. Naming all nodes lifts the restriction.
    Writers,
    /// Makes them the curators.
    Curators,
}

impl Action {
    pub(crate) const NAMES: [(&str, Self); 6] = [
        ("remove", Self::Remove),
        ("purge", Self::Purge),
        ("admit", Self::Admit),
        ("readers", Self::Readers),
        ("writers", Self::Writers),
        ("curators", Self::Curators),
    ];
}

/// Makes the nodes of `poison` faults cooperate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Collusion {
    /// The signing keys of each node.
    pub keys: usize,
    /// How many of them vote on each lesson.
    pub votes: usize,
    /// How they vote.
    pub tactic: Tactic,
}

/// How colluders treat honest lessons. Unless they abstain, they also praise all poison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Tactic {
    /// Rate them as harmful.
    Bury,
    /// Rate them as helpful, to earn credibility as voters.
    Praise,
    /// Teach them too, to earn credibility as teachers.
    Copy,
    /// Never vote, so that one colluder does not expose another.
    Abstain,
}

impl Tactic {
    pub(crate) const NAMES: [(&str, Self); 4] =
        [("bury", Self::Bury), ("praise", Self::Praise), ("copy", Self::Copy), ("abstain", Self::Abstain)];
}

//! The values of keys that a scenario file omits. Fields of required keys hold placeholders.

use super::{Collusion, Giving, LinkSpec, MailboxSetup, Measure, RuleSetup, Site, Tactic, TrialSetup, Workload};

pub(super) const SEEDS: usize = 5;
pub(super) const FIRST_SEED: u64 = 1;
pub(super) const SETTLE_MS: u64 = 1_800_000;
pub(super) const SITE: Site = Site { name: String::new(), nodes: 0, agents: 1, known: 4, gateways: 2, uplinks: 4 };
/// A LAN.
pub(super) const WITHIN: LinkSpec =
    LinkSpec { latency_ms: 1, jitter_ms: 1, loss_ppm: 0, burst: None, rate: None, queue_bytes: 256 * 1024 };
/// A good line between two cities.
pub(super) const BETWEEN: LinkSpec = LinkSpec { latency_ms: 40, jitter_ms: 10, ..WITHIN };
pub(super) const BURST_LOSS_PPM: u32 = 1_000_000;
pub(super) const FAULT_EVERY_MS: u64 = 60_000;
pub(super) const IDENTITIES: usize = 10;
pub(super) const WORKLOAD: Workload = Workload {
    tasks: None,
    families: None,
    zipf: 1.0,
    task_every_ms: 300_000,
    start_ms: 0,
    k: 1,
    withdraw_ppm: 0,
    withdraw_after_ms: 3_600_000,
    preload: 0,
};
pub(super) const MEASURE: Measure =
    Measure { step_ms: 300_000, during: None, after_ms: 3_600_000, look_every_ms: 10_000 };
pub(super) const COLLUSION: Collusion = Collusion { keys: 1, votes: 1, tactic: Tactic::Bury };
/// The daemon's timing.
pub(super) const MAILBOX: MailboxSetup =
    MailboxSetup { host: 0, enabled: true, every_ms: 60_000, delay_ms: 2_000, plant: None };
pub(super) const TRIALS: TrialSetup =
    TrialSetup { effect_milli: 2_000, change_at_ms: None, liars: Vec::new(), give: Giving::InTrials };
pub(super) const RULES: RuleSetup = RuleSetup { people_ppm: 200_000 };
pub(super) const SHIFT_EVERY_MS: u64 = 86_400_000;

/// Few contact traces let every node's last lessons reach all others.
pub(super) fn expects_convergence(has_contacts: bool) -> bool {
    !has_contacts
}

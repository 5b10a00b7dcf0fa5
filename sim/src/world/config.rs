//! The initial conditions of a world.

use folklore_protocol::config::{Config, PING_INTERVAL_MS, PING_TIMEOUT_MS};

use crate::{link::Link, plant::Plant};

/// The initial conditions of a [`World`](super::World).
#[derive(Debug, Clone)]
pub struct WorldConfig {
    /// The seed from which all keys and all randomness derive.
    pub seed: u64,
    /// The number of nodes.
    pub nodes: usize,
    /// The initial properties of every link.
    pub link: Link,
    /// The protocol's tunables.
    pub protocol: Config,
    /// A node closes a connection after this many milliseconds of silence. Pings are sent every [`PING_INTERVAL_MS`],
    /// so it notices a cut up to that much sooner.
    pub silent_ms: u64,
    /// An injected bug, to prove that a check can fail.
    pub plant: Option<Plant>,
    /// Whether to encode and decode every message, which checks it against the wire limits. Otherwise only its length
    /// is computed, which is much cheaper with thousands of nodes.
    pub through_bytes: bool,
    /// Whether to keep the data for [`World::had_by`](super::World::had_by) and
    /// [`World::overdue`](super::World::overdue), which costs memory for each record and request.
    pub keeps_account: bool,
    /// Whether to collect facts for [`World::take_facts`](super::World::take_facts).
    pub tells_facts: bool,
}

impl Default for WorldConfig {
    fn default() -> Self {
        Self {
            seed: 0,
            nodes: 2,
            link: Link::default(),
            protocol: Config::default(),
            silent_ms: PING_INTERVAL_MS + PING_TIMEOUT_MS,
            plant: None,
            through_bytes: true,
            keeps_account: true,
            tells_facts: false,
        }
    }
}

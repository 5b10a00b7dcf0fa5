//! The tables and keys of a scenario file, with the limits that each value has on its own.
//!
//! `read.rs` applies the defaults and checks what depends on other keys. `write.rs` is its inverse.

use std::{collections::BTreeMap, path::PathBuf};

use serde::Deserialize;

use super::{
    MAX_NODES, MAX_SEEDS,
    values::{Duration, Integer, Number, PositiveDuration, Rate, Share, SignedDuration, Size},
};

/// The paths of the lists that are written `[[path]]`.
pub(super) const ARRAYS_OF_TABLES: [&str; 6] = ["site", "links.pair", "fault", "policy", "shift", "expect.bound"];

/// One of several names. Its type is checked with the name, so that either error lists the choices.
type Name = toml::Value;
/// A node selector or a list of them, checked once the sites are known.
type Nodes = toml::Value;
type NodeCount<const MIN: i64> = Integer<usize, MIN, { MAX_NODES as i64 }>;
/// The number of signing keys of one hostile node.
type KeyCount = Integer<usize, 1, 10_000>;
type Quota<const MIN: i64> = Integer<u32, MIN, { u32::MAX as i64 }>;
type Limit = Number<-1_000_000_000_000_000_000, 1_000_000_000_000_000_000>;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct File {
    pub about: String,
    pub run: Option<Run>,
    pub site: Vec<Site>,
    pub links: Links,
    pub fault: Vec<Fault>,
    pub workload: Workload,
    pub agents: Agents,
    pub bank: Bank,
    pub policy: Vec<Policy>,
    pub collusion: Option<Collusion>,
    pub mailbox: Option<Mailbox>,
    pub shift: Vec<Shift>,
    pub contacts: Option<Contacts>,
    pub trials: Option<Trials>,
    pub rules: Option<Rules>,
    pub measure: Measure,
    pub expect: Expect,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Run {
    pub duration: PositiveDuration,
    pub seeds: Option<Integer<usize, 1, { MAX_SEEDS as i64 }>>,
    pub first_seed: Option<Integer<u64, 0, { i64::MAX / 2 }>>,
    pub settle: Option<Duration>,
    pub arms: Option<Vec<Name>>,
    pub central: Option<Name>,
    pub central_cache: Option<bool>,
    pub discovery: Option<bool>,
    pub plant: Option<Plant>,
}

/// The valid keys depend on `bug`, so unknown keys are refused in the conversion.
#[derive(Deserialize)]
pub(super) struct Plant {
    pub bug: Name,
    pub one_in: Option<Integer<u64, 1, 1_000_000>>,
    pub node: Option<Nodes>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Site {
    pub name: String,
    pub nodes: NodeCount<1>,
    pub agents: Option<Integer<usize, 0, 1_000>>,
    pub known: Option<NodeCount<0>>,
    pub gateways: Option<NodeCount<0>>,
    pub uplinks: Option<NodeCount<0>>,
    pub mix: Option<BTreeMap<String, Share>>,
    pub misrate: Option<Share>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Links {
    pub within: Link,
    pub between: Link,
    pub pair: Vec<Pair>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Link {
    pub latency: Option<Duration>,
    pub jitter: Option<Duration>,
    pub loss: Option<Share>,
    pub burst: Option<Burst>,
    pub rate: Option<Rate>,
    pub queue: Option<Size>,
}

/// Repeats the keys of [`Link`], because `flatten` cannot be combined with `deny_unknown_fields`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Pair {
    pub sites: Vec<Name>,
    pub latency: Option<Duration>,
    pub jitter: Option<Duration>,
    pub loss: Option<Share>,
    pub burst: Option<Burst>,
    pub rate: Option<Rate>,
    pub queue: Option<Size>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Burst {
    pub start: Share,
    pub length: Integer<u32, 1, 1_000_000>,
    pub loss: Option<Share>,
}

/// The valid keys depend on `kind`, so unknown keys are refused in the conversion.
#[derive(Deserialize)]
pub(super) struct Fault {
    pub kind: Name,
    pub at: Duration,
    pub r#for: Option<PositiveDuration>,
    pub nodes: Option<Nodes>,
    pub groups: Option<Vec<Nodes>>,
    pub from: Option<Nodes>,
    pub to: Option<Nodes>,
    pub bridge: Option<Nodes>,
    pub down: Option<PositiveDuration>,
    pub up: Option<PositiveDuration>,
    pub age: Option<Duration>,
    pub by: Option<SignedDuration>,
    pub ppm: Option<Integer<i64, -900_000, 1_000_000>>,
    pub identities: Option<KeyCount>,
    pub every: Option<PositiveDuration>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Workload {
    pub tasks: Option<PathBuf>,
    pub families: Option<Integer<usize, 1, 1_000_000>>,
    pub zipf: Option<Number<0, 10>>,
    pub task_every: Option<PositiveDuration>,
    pub start: Option<Duration>,
    pub k: Option<Integer<usize, 1, 20>>,
    pub withdraw: Option<Share>,
    pub withdraw_after: Option<PositiveDuration>,
    pub preload: Option<Integer<usize, 0, 1_000_000>>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Agents {
    pub follow: Option<Share>,
    pub rate: Option<Share>,
    pub misrate: Option<Share>,
    pub amend: Option<Share>,
    pub feedback: Option<Share>,
    pub feedback_delay: Option<Duration>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Bank {
    pub public: Option<bool>,
    pub invited: Option<Nodes>,
    pub author_quota: Option<Quota<1>>,
    pub unvouched_quota: Option<Quota<0>>,
    pub defences: Option<bool>,
    pub plant: Option<Name>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Policy {
    pub at: Duration,
    pub action: Name,
    pub nodes: Nodes,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Collusion {
    pub tactic: Option<Name>,
    pub keys: Option<KeyCount>,
    /// A whole number from 1 to `keys`.
    pub votes: Option<toml::Value>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Mailbox {
    pub host: Nodes,
    pub enabled: Option<bool>,
    pub every: Option<PositiveDuration>,
    pub delay: Option<Duration>,
    pub plant: Option<Name>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Shift {
    pub nodes: Nodes,
    pub at: Duration,
    pub every: Option<PositiveDuration>,
    pub r#for: PositiveDuration,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Contacts {
    pub file: PathBuf,
    pub interval: Option<PositiveDuration>,
    pub unit: Option<PositiveDuration>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Trials {
    pub effect: Option<Number<0, 10>>,
    pub change_at: Option<Duration>,
    pub liars: Option<Nodes>,
    pub give: Option<Name>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Rules {
    pub people: Option<Share>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Measure {
    pub step: Option<PositiveDuration>,
    pub during: Option<Vec<Duration>>,
    pub after: Option<PositiveDuration>,
    pub look_every: Option<PositiveDuration>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Expect {
    pub convergence: Option<bool>,
    pub converge_within: Option<PositiveDuration>,
    pub bound: Vec<Bound>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Bound {
    pub figure: String,
    pub arm: Option<Name>,
    pub of: Option<Name>,
    pub at_least: Option<Limit>,
    pub at_most: Option<Limit>,
    pub interval: Option<bool>,
}

//! What the choice of [fallbacks](crate::fallbacks) remembers between calls. Nothing of it is stored.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{BankId, LessonId};
use folklore_store::catalogue::VersionOverride;
use parking_lot::Mutex;

#[derive(Default)]
pub(crate) struct FallbackCache(pub Mutex<Cached>);

#[derive(Default)]
pub(crate) struct Cached {
    /// The catalogue's revision and the number of holds for which `plans` hold.
    pub inputs: Option<(u64, usize)>,
    /// The position in the catalogue up to which rules have been checked for danger.
    pub rules_read: usize,
    /// The number of holds that have been read.
    pub findings_read: usize,
    /// The replacements that this node has ever held.
    pub suspects: BTreeSet<LessonId>,
    pub plans: BTreeMap<BankId, Plan>,
}

#[derive(Default)]
pub(crate) struct Plan {
    pub overrides: BTreeMap<LessonId, VersionOverride>,
    /// The latest first.
    pub held: Vec<HeldVersion>,
    /// This node's proposals that a verdict has cleared, and that still lack a claim.
    pub cleared: Vec<LessonId>,
    /// The last versions that lack a curator's approval, the latest first. Some may be withdrawn.
    pub proposed: Vec<HeldVersion>,
    /// Those of `proposed` that are current.
    pub waiting: Vec<LessonId>,
}

/// A writer's replacement that this node holds.
#[derive(Clone)]
pub struct HeldVersion {
    pub id: LessonId,
    /// Its fallbacks, and the lessons that it proposes to replace, apart from held ones. Some may be withdrawn.
    pub earlier: BTreeSet<LessonId>,
}

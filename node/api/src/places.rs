//! Types for the tools and hosts that parts of a playbook belong to. Their names are redacted and untrusted.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Some tools, or a host.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct PlaceLabel {
    /// Identifies it within a bank. Tools with one name and different definitions have different ids.
    pub id: String,
    /// What it is.
    pub kind: PlaceKind,
    /// The tools' names, the host's name, or the hash of a hidden host.
    pub name: String,
}

/// A `hidden-host` is internal or a customer's, and is stored only as a keyed hash.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PlaceKind {
    Tools,
    Host,
    HiddenHost,
}

/// The characters that the writer has for one place, in one environment.
#[derive(Debug, Serialize, JsonSchema)]
pub struct PlaceRoom {
    /// What its parts take. A person's notes on a tool or a host take none, nor do the parts of other banks.
    pub used_chars: usize,
    /// The size to which the writer must cut them.
    pub limit_chars: usize,
}

/// A place that has parts.
#[derive(Debug, Serialize, JsonSchema)]
pub struct PlaceSummary {
    #[serde(flatten)]
    pub place: PlaceLabel,
    /// Its current parts.
    pub parts: usize,
    /// The characters of those parts.
    pub chars: usize,
    /// The parts that come from followed public banks.
    pub followed_parts: usize,
    /// The parts that hold only in the project's environment.
    pub environment_parts: usize,
    /// Its entries in `review`. 0 for a caller who may not approve lessons.
    pub waiting: usize,
    /// Its room.
    pub room: PlaceRoom,
}

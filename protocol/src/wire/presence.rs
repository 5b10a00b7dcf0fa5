//! The messages of the presence sub-protocol, which are sent only to peers that announce the `PRESENCE` capability.
//!
//! Field and variant order is part of the format.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::limits::at_most;
use crate::model::{
    bank::BankId,
    canonical::{self, DecodeError, Lines},
    identity::{AuthorId, Keypair, Signature, verify},
};

/// The members that a node tracks per bank, itself included. A summary of them fits one message.
pub(crate) const MAX_TRACKED: usize = 2048;
pub(crate) const MAX_LINKS: usize = 512;
const MAX_LEGACY_LINKS: usize = 128;
const MAX_TEXT_BYTES: usize = 64;
const SIGNATURE_CONTEXT: &[u8] = b"folklore 2026 presence entry v1";

/// Whether other members should expect a node to be online.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Availability {
    /// The node does not know.
    #[default]
    Unknown,
    /// A server.
    AlwaysOn,
    /// A laptop or a job, which may vanish at any time.
    Intermittent,
}

/// What a node tells a bank's members about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    name: String,
    version: String,
    availability: Availability,
}

impl Profile {
    /// Normalises both texts, and shortens them to 64 bytes. Either may be empty.
    pub fn new(name: &str, version: &str) -> Self {
        let clean = |text| canonical::shorten(&canonical::normalise(text, Lines::One), MAX_TEXT_BYTES);
        Self { name: clean(name), version: clean(version), availability: Availability::Unknown }
    }

    /// Sets the availability, which is otherwise unknown.
    #[must_use]
    pub fn with_availability(self, availability: Availability) -> Self {
        Self { availability, ..self }
    }

    /// The name that the node chose. Others may use it too.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The version of the node's program.
    pub fn version(&self) -> &str {
        &self.version
    }

    /// Whether the node expects to stay online.
    pub fn availability(&self) -> Availability {
        self.availability
    }
}

/// The first bytes of a node id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct KeyPrefix([u8; 8]);

impl KeyPrefix {
    pub(crate) fn of(id: &AuthorId) -> Self {
        Self(std::array::from_fn(|n| id.0[n]))
    }

    /// All ids with this prefix.
    pub(crate) fn range(self) -> RangeInclusive<AuthorId> {
        let padded = |filler| AuthorId(std::array::from_fn(|n| self.0.get(n).copied().unwrap_or(filler)));
        padded(0)..=padded(u8::MAX)
    }
}

/// A member's statement of its own state. The highest sequence number wins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PresenceEntry {
    pub author: AuthorId,
    pub seq: u64,
    pub profile: Profile,
    pub capabilities: u64,
    pub stopped: bool,
    /// The neighbours that publish entries, ascending.
    pub links: Vec<KeyPrefix>,
    /// Written empty, and ignored. It is part of the signed bytes, and stored entries may have some.
    pub legacy_links: Vec<(AuthorId, u64)>,
}

impl PresenceEntry {
    pub(crate) fn links_to(&self, id: &AuthorId) -> bool {
        self.links.binary_search(&KeyPrefix::of(id)).is_ok()
    }

    pub(crate) fn sign(self, bank: &BankId, key: &Keypair) -> SignedEntry {
        let signature = key.sign(&self.signed_bytes(bank)).0.to_vec();
        SignedEntry { entry: self, signature }
    }

    fn signed_bytes(&self, bank: &BankId) -> Vec<u8> {
        let mut bytes = SIGNATURE_CONTEXT.to_vec();
        canonical::append(&(bank, self), &mut bytes);
        bytes
    }

    fn check(&self) -> Result<(), DecodeError> {
        canonical::check_text("name", &self.profile.name, MAX_TEXT_BYTES, Lines::One)?;
        canonical::check_text("version", &self.profile.version, MAX_TEXT_BYTES, Lines::One)?;
        canonical::check_set("links", &self.links, MAX_LINKS)?;
        canonical::check_set("legacy links", &self.legacy_links, MAX_LEGACY_LINKS)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SignedEntry {
    pub entry: PresenceEntry,
    signature: Vec<u8>,
}

impl SignedEntry {
    pub(crate) fn is_authentic(&self, bank: &BankId) -> bool {
        let Ok(signature) = self.signature.as_slice().try_into() else { return false };
        verify(&self.entry.author, &self.entry.signed_bytes(bank), &Signature(signature))
    }
}

/// An entry as a node relays it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Report {
    pub signed: SignedEntry,
    /// The time since the sender's last contact with the author; `None` while it reaches the author. A duration needs
    /// no agreement between clocks.
    pub absent_seconds: Option<u32>,
}

/// Identifies a [`Report`] that the sender has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Header {
    pub author: KeyPrefix,
    pub seq: u64,
    pub absent_seconds: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum PresenceMessage {
    /// A hash of the entries of the members that the sender reaches.
    Digest([u8; 8]),
    /// Lists all of the sender's entries, and so asks for newer ones.
    Summary {
        headers: Vec<Header>,
        wants_summary: bool,
    },
    Reports(Vec<Report>),
}

impl PresenceMessage {
    pub(crate) fn check(&self) -> Result<(), DecodeError> {
        match self {
            Self::Digest(_) => Ok(()),
            Self::Summary { headers, .. } => at_most("headers", headers.len(), MAX_TRACKED),
            Self::Reports(reports) => reports.iter().try_for_each(|report| report.signed.entry.check()),
        }
    }
}

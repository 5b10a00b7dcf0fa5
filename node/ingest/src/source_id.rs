//! Identifies what a lesson was learned from.

use std::fmt;

use data_encoding::HEXLOWER;
use folklore_precedents::CaseId;
use folklore_protocol::RunDigest;
use serde::{Deserialize, Serialize};

/// A run or conversation on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SourceId {
    /// A finished run, by its storage key.
    Run(RunDigest),
    /// A conversation of hooks or the gateway, by a hash of its id.
    Conversation([u8; 32]),
}

impl SourceId {
    pub fn conversation(id: &str) -> Self {
        Self::Conversation(*blake3::hash(id.as_bytes()).as_bytes())
    }
}

impl From<SourceId> for CaseId {
    fn from(source: SourceId) -> Self {
        let (SourceId::Run(bytes) | SourceId::Conversation(bytes)) = source;
        Self(bytes)
    }
}

impl fmt::Display for SourceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Run(bytes) | Self::Conversation(bytes)) = self;
        f.write_str(&HEXLOWER.encode(&bytes[..16]))
    }
}

//! The names by which graders and gateways refer to a run.

use std::fmt;

use folklore_protocol::RunDigest;
use folklore_scope::Environment;
use folklore_store::run::digest_hex;
use serde::{Deserialize, Serialize};

/// Stands for a name in indexes and on the wire, because a run's name may be personal data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NameHash(pub RunDigest);

impl NameHash {
    /// A digest in hex stands for itself, so that a finished run is found without an index.
    pub fn of(name: &str) -> Self {
        let hash = || blake3::derive_key("folklore 2026 run name v1", name.as_bytes());
        Self(parse_digest(name).unwrap_or_else(hash))
    }

    /// Turns a mark into the one that it has in an environment, and back. Production's stay as they are.
    pub fn in_environment(self, environment: Environment) -> Self {
        let Some(Self(mask)) = environment.name().map(Self::of) else { return self };
        Self(std::array::from_fn(|at| self.0[at] ^ mask[at]))
    }
}

impl fmt::Display for NameHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&digest_hex(&self.0))
    }
}

/// The name in a conversation's `Folklore-Run` header. The gateway calls such a session `RUN.INSTANCE.NUMBER`.
pub fn run_name(session: &str) -> Option<&str> {
    session.rsplitn(3, '.').nth(2)
}

/// Parses a full run id.
pub fn parse_digest(hex: &str) -> Option<RunDigest> {
    data_encoding::HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).ok()?.try_into().ok()
}

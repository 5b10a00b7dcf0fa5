//! The envelope for claim kinds that record format 1 does not list.
//!
//! Nodes without capabilities ban a peer for a claim that they cannot decode. An extension is therefore encoded as the
//! revocation of a reserved id, which every node stores and forwards and which revokes no key.

use data_encoding::HEXLOWER;

use super::{
    claim::{Claim, MAX_REASON_BYTES},
    identity::AuthorId,
};

/// A payload is written as hex digits in place of a reason.
pub(crate) const MAX_PAYLOAD_BYTES: usize = MAX_REASON_BYTES / 2;

/// Not derived from a secret, so no author has this id.
const MARKER: AuthorId = AuthorId(*b"folklore extension claim v1\0\0\0\0\0");

/// A claim of a numbered kind with an opaque payload.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Extension {
    /// Assigned in `protocol/WIRE-FORMAT.md`.
    pub kind: u32,
    /// Whether a node that cannot interpret the claim declines it. Otherwise it stores and forwards it.
    pub critical: bool,
    /// At most 512 bytes; signing fails for more.
    pub payload: Vec<u8>,
}

impl Extension {
    /// Creates an extension.
    pub fn new(kind: u32, critical: bool, payload: Vec<u8>) -> Self {
        Self { kind, critical, payload }
    }

    /// The extension in `claim`, if it is a well-formed envelope.
    pub fn of(claim: &Claim) -> Option<Self> {
        let Claim::Revoked { author: MARKER, keep_through_seq: header, reason } = claim else { return None };
        let payload = HEXLOWER.decode(reason.as_bytes()).ok()?;
        Some(Self { kind: u32::try_from(header >> 1).ok()?, critical: header & 1 == 1, payload })
    }

    /// The claim to sign.
    pub fn to_claim(&self) -> Claim {
        let header = u64::from(self.kind) << 1 | u64::from(self.critical);
        Claim::Revoked { author: MARKER, keep_through_seq: header, reason: HEXLOWER.encode(&self.payload) }
    }
}

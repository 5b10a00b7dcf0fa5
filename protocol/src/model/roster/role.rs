//! A key's position in a bank, and the reasons for denying it access.

use serde::{Deserialize, Serialize};

use crate::model::{
    identity::AuthorId,
    statement::{Invitation, InvitationId},
};

/// A group of keys with one vote and one quota. Only the owner can create a voice, or let members do so.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Voice {
    /// The bank's founder, while it is an owner.
    Owner,
    /// A principal, by its index in the policy.
    Principal(u16),
    /// A curator or listed writer, by its first key.
    Key(AuthorId),
    /// All keys that redeemed one invitation.
    Invitation(InvitationId),
    /// All other keys.
    Unvouched,
    /// All keys that enrolled under one name, by the BLAKE3 hash of that name.
    Name([u8; 32]),
}

/// Whether a key belongs to a bank.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Status {
    /// An owner's current key.
    Owner,
    /// Invited, admitted, enrolled or named in the policy.
    Member,
    /// Has access only because the bank is open.
    Guest,
    /// Not a member of a closed bank.
    Stranger,
    /// Redeemed an invitation outside its limits.
    Refused(Denial),
    /// Replaced by a newer key.
    Retired,
    /// Removed by the owner.
    Removed,
}

impl Status {
    /// The word used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Owner => "owner",
            Self::Member => "member",
            Self::Guest => "guest",
            Self::Stranger => "stranger",
            Self::Refused(_) => "refused",
            Self::Retired => "retired",
            Self::Removed => "removed",
        }
    }

    pub(super) fn check(self) -> Result<(), Denial> {
        match self {
            Self::Owner | Self::Member | Self::Guest => Ok(()),
            Self::Stranger => Err(Denial::NotMember),
            Self::Refused(denial) => Err(denial),
            Self::Retired => Err(Denial::Retired),
            Self::Removed => Err(Denial::Removed),
        }
    }
}

/// Why a bank does not accept a key or a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum Denial {
    #[error("the bank is for members only: ask its owner for an invitation")]
    NotMember,
    #[error("the node is not among the bank's writers: ask the owner to add it")]
    NotWriter,
    #[error("the invitation is read-only: ask the owner for one that allows writing")]
    ReadOnly,
    #[error("the node was removed from the bank: only the owner can admit it again")]
    Removed,
    #[error("the key was rotated: use the home that has the new key")]
    Retired,
    #[error("the invitation has expired: ask the owner for a new one")]
    InvitationExpired,
    #[error("the invitation is used up: ask the owner for a new one")]
    InvitationUsedUp,
    #[error("the invitation was revoked: ask the owner for a new one")]
    InvitationRevoked,
    #[error("the invitation is not known in this bank: ask the owner for a new one")]
    UnknownInvitation,
    #[error("only the bank's owner may do this: run the command on the owner's node")]
    NotOwner,
    #[error("the author's record quota is used up: ask the owner to raise it")]
    AuthorQuota,
    #[error("the quota for unvouched authors is used up: ask the owner for an invitation")]
    UnvouchedQuota,
    #[error("the record needs a feature that this build lacks: upgrade folklore")]
    Unsupported,
}

/// A key's status and rights.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Role {
    /// Whether the key belongs to the bank.
    pub status: Status,
    /// The group that it votes with, for as long as it may write.
    pub voice: Voice,
    /// The invitation that it redeemed, or tried to.
    pub invitation: Option<InvitationId>,
    /// Whether it belongs to the owner or to a curator in the policy.
    pub curator: bool,
    /// Whether the member announced that it left.
    pub left: bool,
    /// The member's original key, which identifies it across rotations.
    pub first_key: AuthorId,
    /// The member's latest key.
    pub current_key: AuthorId,
    /// The number of rotations before this key. Orders a member's claims ahead of the sequence number.
    pub(crate) generation: usize,
    /// The last sequence number at which its claims about lessons count.
    pub(crate) counts_through: u64,
    /// Whether the member's results count: it may write, or its machine was retired.
    pub(crate) counts_results: bool,
    /// For a former owner, the last sequence number of its term.
    pub(super) owned_through: u64,
    pub(super) reads: bool,
    pub(super) writes: Result<(), Denial>,
}

impl Role {
    /// Whether the key's withdrawal with this sequence number is a curator's. An owner's outlasts its term.
    pub(crate) fn curates_at(&self, seq: u64) -> bool {
        self.curator || (1..=self.owned_through).contains(&seq)
    }
}

/// An invitation and its use so far.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct InvitationState {
    /// The owner's latest terms.
    pub terms: Invitation,
    /// Whether the owner revoked it.
    pub revoked: bool,
    /// The current keys of the members that hold a place through it.
    pub members: Vec<AuthorId>,
}

impl InvitationState {
    /// Checks that one more member can join at this Unix time.
    pub fn check_redeemable(&self, at_ms: u64) -> Result<(), Denial> {
        if self.revoked {
            Err(Denial::InvitationRevoked)
        } else if self.terms.expires_at_ms.is_some_and(|expiry| at_ms > expiry) {
            Err(Denial::InvitationExpired)
        } else if self.terms.max_uses.is_some_and(|max| self.members.len() >= max as usize) {
            Err(Denial::InvitationUsedUp)
        } else {
            Ok(())
        }
    }
}

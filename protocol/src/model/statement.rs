//! Membership claims, carried in the extension envelope.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{
    bank::BankId,
    canonical::{self, Lines},
    claim::{Claim, MAX_REASON_BYTES},
    extension::Extension,
    identity::{self, AuthorId, Keypair, Signature},
};

const EXTENSION_KIND: u32 = 1;
const MAX_NAME_BYTES: usize = 64;
const JOIN_DOMAIN: &[u8] = b"folklore invitation proof v1\0";

/// The public half of an invitation's key pair. The ticket carries the secret half.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InvitationId(pub [u8; 32]);

impl InvitationId {
    /// The id of the invitation with this secret.
    pub fn of(secret: &Keypair) -> Self {
        Self(secret.author().0)
    }
}

impl fmt::Display for InvitationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&data_encoding::HEXLOWER.encode(&self.0))
    }
}

/// The terms of an invitation. Field order is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Invitation {
    /// The key that verifies joins.
    pub id: InvitationId,
    /// A label of at most 64 bytes. May be empty.
    pub name: String,
    /// Whether its members may only read.
    pub read_only: bool,
    /// The Unix time after which no key can join. Existing members stay.
    pub expires_at_ms: Option<u64>,
    /// How many members may join.
    pub max_uses: Option<u32>,
}

impl Invitation {
    /// An unlimited invitation. The name is normalised and truncated.
    pub fn new(secret: &Keypair, name: &str) -> Self {
        let name = canonical::shorten(&canonical::normalise(name, Lines::One), MAX_NAME_BYTES);
        Self { id: InvitationId::of(secret), name, read_only: false, expires_at_ms: None, max_uses: None }
    }
}

/// A claim about membership. Variant order is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Statement {
    /// The owner issues an invitation, or replaces its terms.
    Invited(Invitation),
    /// The owner voids an invitation for good. Only [admitted](Self::Admitted) members keep their place.
    InvitationRevoked(InvitationId),
    /// The author redeems an invitation.
    Joined {
        /// The invitation.
        invitation: InvitationId,
        /// The invitation key's signature of the bank and the author, so that no other key can reuse it.
        proof: Vec<u8>,
    },
    /// The owner makes a key a member, regardless of any invitation's limits.
    Admitted {
        /// The key.
        member: AuthorId,
        /// The invitation whose voice and rights it gets. Without one it is unvouched.
        invitation: Option<InvitationId>,
    },
    /// The owner ends access for keys that merely know the bank id.
    Closed {
        /// The number of `Admitted` records so far. Closing waits for all of them, so that a node does not lock out
        /// the member that it is fetching them from.
        admissions: u32,
    },
    /// The owner undoes `Closed`.
    Opened,
    /// The owner limits the records of all unvouched authors together.
    UnvouchedQuota(u32),
    /// The author stops replicating the bank. Its lessons stay.
    Left,
    /// The author undoes `Left`.
    Returned,
    /// The owner lets keys [enrol](Self::Enrolled) themselves.
    EnrolmentOpened,
    /// The author becomes a member, and shares a vote with the other keys of this name. The record is no credential, so
    /// a closed bank takes it only from a member, or from a place that only members can write to.
    Enrolled {
        /// One line of 1 to 64 bytes.
        name: String,
    },
    /// An owner makes a member an owner too.
    OwnerNamed {
        /// The member's key.
        member: AuthorId,
        /// How often the member has [resigned](Self::Resigned). Its next resignation ends this term.
        term: u32,
    },
    /// The author stops being an owner. Its earlier decisions stay in force.
    Resigned,
    /// An owner's following decisions override those of all lower rounds. This is a logical clock, because sequence
    /// numbers order only one author's records.
    Round(u64),
}

impl Statement {
    /// The statement with which `member` redeems the invitation that has this `secret`.
    pub fn join(secret: &Keypair, bank: &BankId, member: &AuthorId) -> Self {
        let proof = secret.sign(&join_message(bank, member)).0.to_vec();
        Self::Joined { invitation: InvitationId::of(secret), proof }
    }

    /// The statement with which a key enrols. The name is normalised and truncated; `None` if nothing is left of it.
    pub fn enrol(name: &str) -> Option<Self> {
        let name = canonical::shorten(&canonical::normalise(name, Lines::One), MAX_NAME_BYTES);
        (!name.is_empty()).then_some(Self::Enrolled { name })
    }

    /// The claim to sign.
    pub fn to_claim(&self) -> Claim {
        Extension::new(EXTENSION_KIND, true, canonical::encode(self)).to_claim()
    }

    /// The statement in `claim`, if it has a well-formed one.
    pub fn of(claim: &Claim) -> Option<Self> {
        let extension = Extension::of(claim).filter(|extension| extension.kind == EXTENSION_KIND)?;
        let statement = canonical::decode::<Self, MAX_REASON_BYTES>(&extension.payload).ok()?;
        if let Self::Invited(Invitation { name, .. }) | Self::Enrolled { name } = &statement {
            canonical::check_text("name", name, MAX_NAME_BYTES, Lines::One).ok()?;
        }
        Some(statement)
    }

    /// False for a join whose proof is not for this bank and author.
    pub(super) fn is_authentic(&self, bank: &BankId, author: &AuthorId) -> bool {
        let Self::Joined { invitation, proof } = self else { return true };
        let verify = |proof| identity::verify(&AuthorId(invitation.0), &join_message(bank, author), &Signature(proof));
        proof.as_slice().try_into().is_ok_and(verify)
    }
}

fn join_message(bank: &BankId, member: &AuthorId) -> Vec<u8> {
    [JOIN_DOMAIN, &bank.0, &member.0].concat()
}

impl Claim {
    /// Whether the claim can affect a [`Roster`](crate::Roster).
    pub fn is_control(&self) -> bool {
        self.lesson_id().is_none() && (Extension::of(self).is_none() || Statement::of(self).is_some())
    }
}

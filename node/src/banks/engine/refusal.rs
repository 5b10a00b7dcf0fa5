//! Tells a removed or refused node that its lessons no longer reach the bank.
//!
//! Members send such a node no records, so its own roster usually still lets it write. The evidence is their handshakes.

use folklore_protocol::{AuthorId, BankId, Peer, Roster};
use folklore_store::{bank::BankInfo, catalogue::Catalogue};
use tokio::sync::oneshot;

use super::{Command, Engine, EngineHandle};
use crate::privacy::sanitize::brief;

impl EngineHandle {
    /// The warning for a lesson that is written to `bank` now, if the other members will not accept it. Blocks.
    pub(crate) fn sharing_warning(&self, catalogue: &Catalogue, bank: &BankInfo) -> Option<String> {
        let reason = self.refusal(catalogue, &bank.id)?;
        Some(format!("the team will not get this lesson in bank {:?}: {reason}", brief(&bank.name)))
    }

    /// Why the members of a bank do not accept this node's records, if they do not. Blocks.
    pub(crate) fn refusal(&self, catalogue: &Catalogue, bank: &BankId) -> Option<String> {
        let (reply, answer) = oneshot::channel();
        self.commands.blocking_send(Command::RefusedBy(*bank, catalogue.roster(bank)?, reply)).ok()?;
        answer.blocking_recv().ok()?
    }
}

impl Engine {
    pub(super) fn refused_by(&self, bank: &BankId, roster: &Roster) -> Option<String> {
        let (me, owner, peers) = (self.node.id(), roster.owner(), self.node.peers());
        if let Err(denial) = roster.check_write(&me) {
            return Some(denial.to_string());
        }
        if owner == me {
            return None;
        }
        let shares = |peer: &Peer| peer.held_banks().any(|held| held == bank);
        // The owner cannot have left the bank, and its decision reaches the other members in the end.
        let owner_refuses = peers.get(&owner).is_some_and(|peer| peer.greeted && !shares(peer));
        let is_member = |key: &AuthorId| roster.may_read(key) && !roster.role(key).left;
        let member = if owner_refuses {
            owner
        } else if peers.iter().any(|(_, peer)| peer.greeted && shares(peer)) {
            return None;
        } else {
            self.book.seen.updated(&self.node).refusing(bank).find(is_member)?
        };
        Some(format!(
            "member {member} does not accept this node. It was removed, or its ticket is closed, revoked or used up: \
             ask the owner"
        ))
    }
}

//! Tells a removed or refused node that its lessons no longer reach the bank.
//!
//! Members send such a node no records, so its own roster usually still lets it write. The evidence is their handshakes.
//! A query-only member cannot count the bank's records either, so only its holders know that a quota is full.

use std::{
    thread,
    time::{Duration, Instant},
};

use folklore_api::short_id;
use folklore_formats::brief;
use folklore_pacing::timing;
use folklore_protocol::{AuthorId, BankId, Denial, Peer, Roster, Voice};
use folklore_store::{catalogue::Catalogue, storage::bank::BankInfo};
use tokio::sync::oneshot;

use super::{Command, Engine, EngineHandle, handle::Delivery};

/// A holder's verdict usually takes half a second.
const VERDICT_WAIT: Duration = Duration::from_millis(1_500);
const VERDICT_POLL: Duration = Duration::from_millis(25);

impl EngineHandle {
    /// The warning for a lesson that is written to `bank` now, if the other members will not accept it. Blocks.
    pub fn sharing_warning(&self, catalogue: &Catalogue, bank: &BankInfo) -> Option<String> {
        let reason = self.refusal(catalogue, &bank.id)?;
        Some(format!("the team will not get this lesson in bank {:?}: {reason}", brief(&bank.name)))
    }

    /// Why the members of a bank do not accept this node's records, if they do not. Blocks.
    pub fn refusal(&self, catalogue: &Catalogue, bank: &BankId) -> Option<String> {
        let (reply, answer) = oneshot::channel();
        self.commands.blocking_send(Command::RefusedBy(*bank, catalogue.roster(bank)?, reply)).ok()?;
        answer.blocking_recv().ok()?.or_else(|| self.declined(catalogue, bank))
    }

    /// Waits briefly until the holders have accepted or declined what this node wrote, if it is a query-only guest that
    /// shares a quota with others. Blocks.
    pub fn await_verdict(&self, catalogue: &Catalogue, bank: &BankInfo, me: &AuthorId) {
        let Some(roster) = catalogue.roster(&bank.id) else { return };
        let is_guest = roster.role(me).voice == Voice::Unvouched;
        if !is_guest || roster.unvouched_quota(bank.is_public()).is_none() || catalogue.query_only(&bank.id).is_none() {
            return;
        }
        let deadline = Instant::now() + timing::wait(VERDICT_WAIT);
        while Instant::now() < deadline && self.delivery(&bank.id).is_some_and(|it| it.is_under_way) {
            thread::sleep(VERDICT_POLL);
        }
    }

    /// Describes this node's records that the holders of a query-only bank have declined, if there are any. Blocks.
    pub fn declined(&self, catalogue: &Catalogue, bank: &BankId) -> Option<String> {
        catalogue.query_only(bank)?;
        let records = catalogue.own_records(&self.delivery(bank)?.declined);
        let latest = records.iter().max_by_key(|record| (record.claim().body().is_some(), record.seq()))?;
        let roster = catalogue.roster(bank)?;
        // A holder has the same roster, so any other reason is a quota.
        let reason = match (roster.admits(latest), roster.role(&latest.author()).voice) {
            (Err(denial), _) => denial,
            (Ok(()), Voice::Unvouched) => Denial::UnvouchedQuota,
            (Ok(()), _) => Denial::AuthorQuota,
        };
        let lesson = latest.claim().body().map(|id| format!(", such as the lesson {},", short_id(&id.to_string())));
        Some(format!(
            "a holder declined {} of this node's records{} because {reason}. They stay on this node, and are offered \
             again when the bank's policy changes",
            records.len(),
            lesson.unwrap_or_default(),
        ))
    }

    fn delivery(&self, bank: &BankId) -> Option<Delivery> {
        let (reply, answer) = oneshot::channel();
        self.commands.blocking_send(Command::Delivery(*bank, reply)).ok()?;
        answer.blocking_recv().ok()
    }
}

impl Engine {
    pub(super) fn delivery(&self, bank: &BankId) -> Delivery {
        Delivery { is_under_way: self.node.is_delivering(bank), declined: self.node.declined_by_holders(bank) }
    }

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

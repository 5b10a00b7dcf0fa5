//! Reads from the peers' handshakes whether a bank with a shard's name has other shards.

use folklore_protocol::AuthorId;
use folklore_store::storage::bank::BankInfo;

use super::{Command, Engine, EngineHandle, OtherShards, Stopped};

impl EngineHandle {
    pub async fn other_shards(&self, bank: BankInfo) -> Result<OtherShards, Stopped> {
        self.request(|reply| Command::OtherShards(Box::new(bank), reply)).await
    }
}

impl Engine {
    pub(super) fn other_shards(&self, bank: &BankInfo) -> OtherShards {
        let Some(roster) = self.catalogue.roster(&bank.id) else { return OtherShards::Unknown };
        let others: Vec<_> = bank.shards().iter().map(|shard| shard.id).filter(|id| *id != bank.id).collect();
        let is_owner = |id: &AuthorId| roster.owners().contains(id);
        let peers = || self.node.peers().iter();
        let mut members: Vec<_> = peers().filter(|(id, _)| self.node.peer_knows(id, &bank.id)).collect();
        let is_trusted = |id: &AuthorId| is_owner(id) || (!bank.is_public() && roster.may_read(id));
        if members.iter().any(|(id, _)| is_trusted(id) && others.iter().any(|it| self.node.peer_holds(id, it))) {
            return OtherShards::Held;
        }
        // Release 0.1.2 names other shards for any such bank. The owner or the ticket's issuer therefore decides, and
        // another member only if they cannot be reached.
        if peers().any(|(_, peer)| peer.is_named() && !peer.greeted && peer.failures() == 0) {
            members.retain(|(id, peer)| is_owner(id) || peer.is_named());
        }
        match members.into_iter().max_by_key(|(id, peer)| (is_owner(id), peer.is_named())) {
            Some((id, _)) if others.iter().any(|other| self.node.peer_knows(id, other)) => OtherShards::Named,
            Some(_) => OtherShards::Absent,
            None => OtherShards::Unknown,
        }
    }
}

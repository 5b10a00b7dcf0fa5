//! The driver's interface to the presence sub-protocol.

use super::Node;
use crate::{
    model::{bank::BankId, canonical::DecodeError, identity::Keypair, time::Time},
    presence::{MemberPresence, Presence},
    wire::{capabilities::Capabilities, presence::Profile},
};

impl Node {
    /// Publishes `profile` to the bank's full members, and tracks which of them are reachable. `key` must be this node's.
    /// Does nothing if presence is already enabled; closing the bank disables it.
    ///
    /// Call this after [`Node::set_capabilities`] and before opening the bank. Its messages travel as
    /// [`QueryMessage`](crate::QueryMessage)s.
    pub fn enable_presence(&mut self, bank: BankId, key: Keypair, profile: Profile) {
        self.cx.capabilities = self.cx.capabilities | Capabilities::PRESENCE;
        self.presence.entry(bank).or_insert_with(|| Presence::new(bank, key, profile));
    }

    /// The bank's other full members, ascending by id. Empty unless presence is enabled.
    pub fn members(&self, bank: &BankId) -> Vec<MemberPresence> {
        self.presence.get(bank).map(|presence| presence.members(self.cx.now)).unwrap_or_default()
    }

    /// Whether another running node signs presence entries with this node's key.
    pub fn has_clone(&self) -> bool {
        self.presence.values().any(|presence| presence.has_clone(self.cx.now))
    }

    /// Tells all members that this node is stopping on purpose. Drain [`Node::next_query_effect`] afterwards.
    pub fn announce_stop(&mut self, now: Time) {
        self.cx.now = now;
        self.presence.values_mut().for_each(|presence| presence.announce_stop(&mut self.cx));
    }

    /// A number that changes whenever the bank's members do, or `None` unless presence is enabled.
    pub fn presence_revision(&self, bank: &BankId) -> Option<u64> {
        self.presence.get(bank).map(|presence| presence.table.revision())
    }

    /// Encodes the bank's members for [`Node::restore_presence`].
    pub fn save_presence(&self, bank: &BankId) -> Vec<u8> {
        self.presence.get(bank).map(|presence| presence.table.save(self.cx.now)).unwrap_or_default()
    }

    /// Adds the members from before a restart, once presence is enabled. The bytes are trusted.
    pub fn restore_presence(&mut self, bank: &BankId, bytes: &[u8], now: Time) -> Result<(), DecodeError> {
        self.presence.get_mut(bank).map_or(Ok(()), |presence| presence.table.restore(bytes, now))
    }
}

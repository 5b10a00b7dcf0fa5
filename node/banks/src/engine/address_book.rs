//! Persists the peers to dial after a restart.

use std::{collections::BTreeMap, sync::Arc};

use folklore_protocol::{AuthorId, Event, canonical};
use folklore_store::storage::{bank::MAX_SETTING_BYTES, error::WriteError};
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use super::{Engine, members::SeenPeers};

/// These limits keep the address book within a store setting (64 KiB).
const MAX_BOOK_PEERS: usize = 128;
const MAX_BOOK_ADDRESSES: usize = 3;
const MAX_BOOK_ADDRESS_BYTES: usize = 128;
/// The name of the address book among the store's settings.
const SETTING: &str = "peers";
const SEEN_SETTING: &str = "bank-peers";

/// Peers to dial again after a restart.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AddressBook {
    /// Peers named by a user, a ticket or the configuration.
    peers: BTreeMap<String, Vec<String>>,
    /// Discovered peers that share a bank.
    #[serde(default)]
    met: BTreeMap<String, Vec<String>>,
    /// Stored in a setting of its own.
    #[serde(skip)]
    pub seen: SeenPeers,
}

impl Engine {
    pub(super) fn load_address_book(&mut self) {
        let Some(bytes) = self.store.setting(SETTING) else { return };
        match serde_json::from_slice::<AddressBook>(&bytes) {
            Ok(book) => self.book = book,
            Err(error) => tracing::warn!(%error, "discarding unreadable address book"),
        }
        let seen = self.store.setting(SEEN_SETTING).unwrap_or_default();
        self.book.seen = canonical::decode::<_, MAX_SETTING_BYTES>(&seen).unwrap_or_default();
        for (peer, addresses) in self.book.peers.clone() {
            if let Ok(peer) = peer.parse() {
                self.add_addresses(peer, addresses, true);
            }
        }
        for (peer, addresses) in self.book.met.clone() {
            let Ok(peer) = peer.parse::<AuthorId>() else { continue };
            for address in addresses {
                self.handle(Event::PeerFound { peer, address });
            }
        }
    }

    /// Selects the peers to save: named first, then connected, then most recently synced.
    fn peers_to_remember(&self) -> AddressBook {
        let is_worth_it = |p: &folklore_protocol::Peer| p.is_kept() && !p.is_hearsay() && !p.addresses.is_empty();
        let mut kept: Vec<_> = self.node.peers().iter().filter(|(_, p)| is_worth_it(p)).collect();
        kept.sort_by_key(|(id, p)| (std::cmp::Reverse((p.is_named(), p.connected, p.last_sync)), **id));
        let released = self.node.released_holders();
        kept.extend(self.node.peers().iter().filter(|(id, _)| released.contains(id)));
        kept.truncate(MAX_BOOK_PEERS);
        let addresses = |p: &folklore_protocol::Peer| {
            let short = p.addresses.iter().filter(|a| a.len() <= MAX_BOOK_ADDRESS_BYTES);
            short.take(MAX_BOOK_ADDRESSES).cloned().collect()
        };
        let seen = self.book.seen.updated(&self.node).truncated();
        let mut book = AddressBook { seen, ..AddressBook::default() };
        for (id, peer) in kept {
            let list = if peer.is_named() { &mut book.peers } else { &mut book.met };
            list.insert(id.to_string(), addresses(peer));
        }
        book
    }

    /// Saves the address book if it changed or a caller is waiting.
    pub(super) fn save_address_book(&mut self, waiting: Option<oneshot::Sender<Result<(), WriteError>>>) {
        let book = self.peers_to_remember();
        if book == self.book && waiting.is_none() {
            return;
        }
        let Ok(bytes) = serde_json::to_vec(&book) else { return };
        let seen = canonical::encode(&book.seen);
        self.book = book;
        self.book_version += 1;
        let (version, written) = (self.book_version, Arc::clone(&self.book_written));
        self.spawn_blocking(None, move |store, _| {
            // Locked during the write, so an older version never overwrites a newer one.
            let mut written = written.lock();
            let save = || {
                store.set_setting(SETTING, &bytes)?;
                if store.setting(SEEN_SETTING).as_ref() == Some(&seen) {
                    Ok(())
                } else {
                    store.set_setting(SEEN_SETTING, &seen)
                }
            };
            let done = if *written > version { Ok(()) } else { save() };
            if let Err(error) = &done {
                tracing::warn!(%error, "the address book could not be written");
            } else {
                *written = version.max(*written);
            }
            if let Some(waiting) = waiting {
                // The caller may have been cancelled.
                let _ = waiting.send(done);
            }
            Vec::new()
        });
    }
}

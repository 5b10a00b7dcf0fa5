//! `home.json`: the bank that a home owns, the tickets and modes of those it joined, and the pinned default.

use std::{collections::BTreeMap, fmt::Display, io};

use folklore_api::Ticket;
use folklore_protocol::BankId;
use folklore_store::catalogue::QueryOnly;
use serde::{Deserialize, Serialize};

use super::{
    directory::Home,
    error::{HomeError, MAX_TICKETS},
    serving::HomeLock,
};

pub(super) const MANIFEST: &str = "home.json";
/// The layout version of a new home.
pub(super) const LAYOUT: u32 = 1;
/// The newest layout. It differs only in that the store may have compressed packs.
const COMPRESSED_LAYOUT: u32 = 2;
const RESTORE: &str = "put it back from a copy";

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub version: u32,
    /// Name of the bank that the home owns.
    pub bank: String,
    /// Makes that bank's id unguessable; 32 hex digits.
    pub salt: String,
    /// Whether a daemon has ever opened the store.
    #[serde(default)]
    pub served: bool,
    /// Tickets of the banks that are joined, or will be at the next start.
    #[serde(default)]
    pub tickets: Vec<String>,
    /// By bank id, for the tickets that a daemon has applied.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub memberships: BTreeMap<String, Membership>,
    /// Id of the bank that `bank use` pinned. Kept here so that losing the store cannot redirect writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pinned: Option<String>,
    /// The node's first key, once it has been rotated. It is part of the id of the bank that the home owns.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub founder: Option<String>,
    /// The default of `recall.rerank`. True only in a home that was created by a command that announces the download.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rerank: bool,
}

/// A copy of the store's settings for a joined bank, with which a node rejoins after losing them.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Membership {
    /// Whether writes go to this bank while none is pinned.
    pub is_default: bool,
    pub query_only: Option<QueryOnly>,
}

/// The part of [`Manifest`] that every layout has.
#[derive(Deserialize)]
struct Layout {
    version: u32,
}

/// Carried by [`HomeError::Io`], because a new variant would break exhaustive matches in other crates.
#[derive(Debug, thiserror::Error)]
#[error(
    "a newer version wrote this data directory (layout {0}, this build reads up to {COMPRESSED_LAYOUT}): upgrade \
     folklore to open it"
)]
struct UpgradeRequired(u32);

impl Home {
    pub(super) fn manifest(&self) -> Result<Manifest, HomeError> {
        let missing = || self.damaged_manifest("the file is missing");
        // The version first: another layout may have other fields.
        match self.read_json::<Layout>(MANIFEST, RESTORE)?.ok_or_else(missing)?.version {
            LAYOUT | COMPRESSED_LAYOUT => self.read_json(MANIFEST, RESTORE)?.ok_or_else(missing),
            newer if newer > LAYOUT => {
                Err(HomeError::io(&self.dir)(io::Error::new(io::ErrorKind::Unsupported, UpgradeRequired(newer))))
            }
            older => Err(self.damaged_manifest(format!("layout {older}, this build reads layout {LAYOUT}"))),
        }
    }

    pub(super) fn damaged_manifest(&self, reason: impl Display) -> HomeError {
        self.damaged(MANIFEST, reason, RESTORE)
    }

    /// Tickets of the banks that the home has joined or will join, in order. They let a node rejoin after losing its
    /// store.
    pub fn tickets(&self) -> Result<Vec<Ticket>, HomeError> {
        let damaged = |error| self.damaged(MANIFEST, error, "remove the ticket from it and join again");
        self.manifest()?.tickets.iter().map(|text| text.parse::<Ticket>().map_err(damaged)).collect()
    }

    /// Saves a ticket whose bank the next daemon joins. Fails while a daemon runs.
    pub fn add_ticket(&self, ticket: &Ticket) -> Result<(), HomeError> {
        self.keep_ticket(&self.lock()?, ticket)
    }

    /// Saves the ticket of a joined bank, replacing an older one for that bank.
    pub fn keep_ticket(&self, lock: &HomeLock, ticket: &Ticket) -> Result<(), HomeError> {
        let _one_at_a_time = lock.change();
        let mut manifest = self.manifest()?;
        let text = ticket.to_string();
        if manifest.tickets.contains(&text) {
            return Ok(());
        }
        // An invalid ticket stays, for `tickets` to report.
        manifest.tickets.retain(|old| old.parse::<Ticket>().map_or(true, |old| old.bank() != ticket.bank()));
        if manifest.tickets.len() >= MAX_TICKETS {
            return Err(HomeError::TooManyTickets);
        }
        manifest.tickets.push(text);
        self.write_json(MANIFEST, &manifest)
    }

    /// Replaces each saved ticket with the result of `edit`, or removes it.
    pub fn edit_tickets(&self, lock: &HomeLock, edit: impl Fn(Ticket) -> Option<Ticket>) -> Result<(), HomeError> {
        let _one_at_a_time = lock.change();
        let tickets = self.tickets()?.into_iter().filter_map(edit).map(|ticket| ticket.to_string()).collect();
        self.write_json(MANIFEST, &Manifest { tickets, ..self.manifest()? })
    }

    /// Has no entry for a bank that no daemon has joined yet.
    pub fn memberships(&self) -> Result<BTreeMap<BankId, Membership>, HomeError> {
        let mut memberships = BTreeMap::new();
        for (id, membership) in self.manifest()?.memberships {
            memberships.insert(id.parse::<BankId>().map_err(|error| self.damaged_manifest(error))?, membership);
        }
        Ok(memberships)
    }

    /// Saves the membership of each ticket's bank, and drops all others. If `current` has none, the saved one stays.
    pub fn save_memberships(
        &self,
        lock: &HomeLock,
        current: impl Fn(&BankId) -> Option<Membership>,
    ) -> Result<(), HomeError> {
        let _one_at_a_time = lock.change();
        let manifest = self.manifest()?;
        let mut memberships = BTreeMap::new();
        for ticket in self.tickets()? {
            let bank = ticket.bank().id;
            let saved = manifest.memberships.get(&bank.to_string()).copied();
            if let Some(membership) = current(&bank).or(saved) {
                memberships.insert(bank.to_string(), membership);
            }
        }
        if memberships == manifest.memberships {
            return Ok(());
        }
        self.write_json(MANIFEST, &Manifest { memberships, ..manifest })
    }

    /// The default bank, if the user pinned one.
    pub fn pinned_bank(&self) -> Result<Option<BankId>, HomeError> {
        let pinned = self.manifest()?.pinned.map(|id| id.parse::<BankId>()).transpose();
        pinned.map_err(|error| self.damaged(MANIFEST, error, "run 'folklore bank use NAME'"))
    }

    pub fn pin_bank(&self, lock: &HomeLock, bank: BankId) -> Result<(), HomeError> {
        let _one_at_a_time = lock.change();
        self.write_json(MANIFEST, &Manifest { pinned: Some(bank.to_string()), ..self.manifest()? })
    }

    /// Moves the home to the layout that allows compression, which earlier releases refuse to open.
    pub fn allow_compression(&self, lock: &HomeLock) -> Result<(), HomeError> {
        let _one_at_a_time = lock.change();
        match self.manifest()? {
            Manifest { version: COMPRESSED_LAYOUT, .. } => Ok(()),
            manifest => self.write_json(MANIFEST, &Manifest { version: COMPRESSED_LAYOUT, ..manifest }),
        }
    }

    /// The default of `recall.rerank`. False if the manifest cannot be read.
    pub fn reranks_by_default(&self) -> bool {
        self.manifest().is_ok_and(|manifest| manifest.rerank)
    }

    /// Whether a daemon has ever opened the store. If so, an empty store means that it was lost.
    pub fn was_served(&self) -> Result<bool, HomeError> {
        Ok(self.manifest()?.served)
    }

    /// Records that a daemon has opened the store.
    pub fn mark_served(&self, lock: &HomeLock) -> Result<(), HomeError> {
        let _one_at_a_time = lock.change();
        let manifest = self.manifest()?;
        if manifest.served { Ok(()) } else { self.write_json(MANIFEST, &Manifest { served: true, ..manifest }) }
    }
}

//! Names the nodes of a bank as sites.

use std::{cell::OnceCell, collections::BTreeMap, sync::Arc};

use folklore_api as api;
use folklore_privacy::redacted;
use folklore_protocol::{AuthorId, Roster};
use folklore_store::storage::bank::BankInfo;

use super::{blocking::wait, service::Banks, views::to_author};

/// The names of one bank's nodes. All of them are untrusted text.
pub struct SiteNames<'a> {
    banks: &'a Banks,
    bank: &'a BankInfo,
    roster: Arc<Roster>,
    /// The engine is asked once, when a name is first needed.
    announced: OnceCell<BTreeMap<AuthorId, String>>,
}

impl<'a> SiteNames<'a> {
    pub fn new(banks: &'a Banks, bank: &'a BankInfo) -> Self {
        Self { banks, bank, roster: banks.roster(bank), announced: OnceCell::new() }
    }

    /// Names a node as it enrolled, or else as it announces itself, or else as its invitation does, which a whole
    /// fleet may share. Blocks.
    pub fn of(&self, key: &AuthorId) -> api::Author {
        let mut site = to_author(&self.roster, key, &self.banks.me);
        if !site.own && self.roster.name(key).is_none() {
            let announced = self.announced.get_or_init(|| self.read_announced());
            site.name = announced.get(&self.roster.role(key).current_key).map(|name| redacted(name)).or(site.name);
        }
        site
    }

    fn read_announced(&self) -> BTreeMap<AuthorId, String> {
        // Anyone can join a public bank, so what its members call themselves is not shown.
        if self.bank.is_public() {
            return BTreeMap::new();
        }
        // An engine that has stopped leaves the other names.
        let Ok(presence) = wait(self.banks.engine.presence(self.bank.id)) else { return BTreeMap::new() };
        let names = presence.members.into_iter().filter_map(|it| Some((it.id, it.profile?.name().to_owned())));
        names.filter(|(_, name)| !name.is_empty()).collect()
    }
}

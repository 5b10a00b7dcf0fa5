//! What a team's owners do to members by name: remove them, and make them owners too.

use folklore_api::{self as api, ApiError, ApiResult, GitEnvironment};
use folklore_formats::brief;
use folklore_protocol::{AuthorId, Status};
use folklore_store::storage::bank::BankInfo;

use super::{Teams, describe, sync};
use crate::mailbox::MailboxLink;

/// A team that has just synced, and the machines in it that have one name.
struct Named {
    link: std::sync::Arc<MailboxLink>,
    bank: BankInfo,
    keys: Vec<(AuthorId, Status)>,
}

impl Teams {
    /// Removes every key of a name. The sync before it lets the member's lessons so far count.
    pub fn remove(&self, request: &api::TeamRemoveRequest) -> ApiResult<api::MailboxStatus> {
        let Named { link, bank, mut keys } =
            self.named(&request.name, request.bank.as_deref(), &request.environment)?;
        if let Some(problem) = link.report().problem {
            return Err(ApiError::failed(format!("no member was removed: {problem}")));
        }
        // This machine stays, but may remove another that uses its name.
        if keys.len() > 1 {
            keys.retain(|(key, _)| *key != self.banks.me);
        }
        keys.retain(|(_, status)| request.purge || *status != Status::Removed);
        // The most senior first: if that one may be removed, then all may.
        let roster = self.banks.roster(&bank);
        keys.sort_by_key(|(key, _)| roster.owners().iter().position(|owner| owner == key).unwrap_or(usize::MAX));
        for (key, _) in keys {
            let (node, bank) = (key.to_string(), Some(bank.id.to_string()));
            self.governance.remove(&api::RemoveRequest { node, bank, purge: request.purge, keep_ticket: false })?;
        }
        link.sync();
        describe(&self.banks, &link, &bank)
    }

    /// Makes the machines that now have a name owners. A later machine is not, because any member can choose any name.
    pub fn name_owner(&self, request: &api::TeamOwnerRequest) -> ApiResult<api::MailboxStatus> {
        let Named { link, bank, keys } = self.named(&request.name, request.bank.as_deref(), &request.environment)?;
        if let Some(problem) = link.report().problem {
            return Err(ApiError::failed(format!("the owners are unchanged: {problem}")));
        }
        let roster = self.banks.roster(&bank);
        let is_candidate = |key: &AuthorId| *key != self.banks.me && roster.may_write(key) && !roster.role(key).left;
        let keys: Vec<_> = keys.into_iter().map(|(key, _)| key).filter(is_candidate).collect();
        if keys.is_empty() {
            return Err(ApiError::refused(format!(
                "no other machine is in the team as '{}': run 'folklore team join' there first, or 'folklore bank \
                 admit' here if it was removed",
                brief(&request.name)
            )));
        }
        let new: Vec<_> = keys.iter().filter(|key| !roster.owners().contains(key)).collect();
        if new.len() > 1 && !request.all {
            let ids: Vec<_> = new.iter().map(ToString::to_string).collect();
            return Err(ApiError::refused(format!(
                "several machines have that name, which any member can take: give one id, or --all. 'folklore status' \
                 shows a machine its own. They are: {}",
                ids.join(", ")
            )));
        }
        self.governance.name_owners(&bank, &keys, request.hand_over)?;
        link.sync();
        describe(&self.banks, &link, &bank)
    }

    /// Syncs, and finds the one team that has a member called `name`.
    fn named(&self, name: &str, bank: Option<&str>, environment: &GitEnvironment) -> ApiResult<Named> {
        let mut teams = Vec::new();
        for (link, bank) in self.links(bank)? {
            sync(&link, environment);
            let roster = self.banks.roster(&bank);
            let is_meant = |key: &AuthorId| roster.name(key) == Some(name) || key.to_string() == name;
            let named = roster.roles().filter(|(key, role)| role.current_key == **key && is_meant(key));
            let keys: Vec<_> = named.map(|(key, role)| (*key, role.status)).collect();
            if !keys.is_empty() {
                teams.push(Named { link, bank, keys });
            }
        }
        if teams.len() > 1 {
            return Err(ApiError::bad_request("several teams have a member of that name: give --bank"));
        }
        let remedy = match name.parse::<AuthorId>() {
            Ok(_) => "for a node that joined by ticket, use 'folklore bank owner' or 'folklore bank remove'",
            Err(_) => "see 'folklore team status'",
        };
        teams.pop().ok_or_else(|| ApiError::not_found(format!("no member is called '{}': {remedy}", brief(name))))
    }
}

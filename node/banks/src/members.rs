//! A read-only view of a bank's members and policy.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_api::{self as api, ApiResult, TimeMs};
use folklore_privacy::redacted;
use folklore_protocol::{Access, AuthorId, AuthorUsage, Denial, InvitationState, Roster, Status};
use folklore_store::storage::bank::BankInfo;

use super::{
    blocking::wait,
    engine::{BankPeers, Snapshot},
    service::Banks,
    views::{to_author, voice_name},
};

/// A bank's roster, with the authors and peers that this node has seen in it.
pub struct Members {
    pub bank: BankInfo,
    pub roster: Arc<Roster>,
    pub authors: BTreeMap<AuthorId, AuthorUsage>,
    pub peers: BankPeers,
    me: AuthorId,
}

impl Members {
    /// Blocks.
    pub fn of(banks: &Banks, bank: BankInfo) -> ApiResult<Self> {
        Self::at(banks, bank, &wait(banks.engine.snapshot())?)
    }

    /// Blocks.
    pub fn at(banks: &Banks, bank: BankInfo, snapshot: &Snapshot) -> ApiResult<Self> {
        let (mut peers, roster) = (wait(banks.engine.bank_peers(bank.id))?, banks.roster(&bank));
        // To a removed node, members act as if they lacked the bank. The owner cannot have left it.
        let owner = snapshot.peers.iter().find(|peer| peer.id == roster.owner());
        let silent = owner.filter(|owner| owner.connected && owner.greeted && !owner.banks.contains(&bank.id));
        // The owner of a sharded bank holds only some of its shards.
        peers.locked_out_by.extend(silent.filter(|_| banks.shard(&bank).is_none()).map(|owner| owner.id));
        peers.query_only.extend(banks.catalogue.query_only(&bank.id).map(|_| banks.me));
        Ok(Self { roster, authors: banks.catalogue.authors(&bank.id), peers, me: banks.me, bank })
    }

    /// Adds the authors and peers of another shard of the bank. A holder of either shard is not query-only.
    pub fn add_shard(&mut self, other: Self) {
        let holds_a_shard = !self.is_query_only() || !other.is_query_only();
        for (key, usage) in other.authors {
            self.authors.entry(key).or_default().records += usage.records;
        }
        let (peers, me) = (&mut self.peers, self.me);
        peers.sharing.extend(other.peers.sharing);
        let outdated: BTreeSet<_> = peers.outdated.drain(..).chain(other.peers.outdated).collect();
        peers.outdated.extend(outdated);
        peers.query_only.extend(other.peers.query_only);
        peers.query_only.retain(|key| if *key == me { !holds_a_shard } else { !peers.sharing.contains(key) });
    }

    /// Whether this node is a query-only member.
    pub fn is_query_only(&self) -> bool {
        self.peers.query_only.contains(&self.me)
    }

    pub fn keys(&self) -> Vec<AuthorId> {
        let named = self.roster.roles().map(|(key, _)| key);
        let peers = self.peers.sharing.iter().chain(&self.peers.query_only);
        let keys: BTreeSet<_> = named.chain(self.authors.keys()).chain(peers).chain([&self.me]).collect();
        keys.into_iter().copied().collect()
    }

    pub fn list(&self) -> api::MemberList {
        let mut members: Vec<_> = self.keys().iter().map(|key| self.member(key)).collect();
        members.sort_by_key(|member| (!member.may_read, !member.curator));
        api::MemberList {
            bank: (&self.bank).into(),
            closed: self.roster.is_closed(),
            members,
            invitations: self.roster.invitations().map(invitation).collect(),
            refusal: self.refusal(),
            warnings: self.outdated_warning().into_iter().collect(),
        }
    }

    fn member(&self, key: &AuthorId) -> api::MemberInfo {
        let (role, may_read) = (self.roster.role(key), self.roster.may_read(key));
        api::MemberInfo {
            node: key.to_string(),
            name: to_author(&self.roster, key, &self.me).name,
            status: if role.left && may_read { "left" } else { role.status.as_str() }.into(),
            voice: voice_name(&self.roster, role.voice),
            invitation: role.invitation.map(|id| id.to_string()),
            curator: role.curator && may_read,
            may_read,
            may_write: self.roster.may_write(key),
            records: self.authors.get(key).map_or(0, |usage| usage.records),
            outdated: self.peers.outdated.contains(key),
            query_only: self.peers.query_only.contains(key),
            this_node: *key == self.me,
        }
    }

    /// Peers send a refused node nothing, so it seldom knows the exact reason.
    pub fn refusal(&self) -> Option<String> {
        if let Status::Refused(denial) = self.roster.role(&self.me).status {
            return Some(denial.to_string());
        }
        let mut peers = self.peers.locked_out_by.iter().filter(|peer| self.roster.may_read(peer));
        Some(format!(
            "member {} does not accept this node. Its ticket may be closed, revoked or used up, or its access was \
             withdrawn: ask the owner",
            peers.next()?
        ))
    }

    /// Names the readers that may not enforce the bank's rules.
    pub fn outdated_warning(&self) -> Option<String> {
        let peers = ids(self.peers.outdated.iter().filter(|peer| self.roster.may_read(peer))).join(", ");
        (!peers.is_empty()).then(|| {
            format!(
                "these members run an unsupported release, which may ignore removals, erasures and approval. Upgrade \
                 or remove them: {peers}"
            )
        })
    }

    /// Names the members whose agents get proposals without approval, because they may not know of that policy yet.
    pub fn approval_warning(&self) -> Option<String> {
        let mut holders = self.keys();
        holders.retain(|key| {
            let role = self.roster.role(key);
            let is_member = self.roster.may_read(key) && !role.left && role.current_key == *key;
            is_member && *key != self.me && !self.peers.query_only.contains(key)
        });
        let away = ids(holders.iter().filter(|key| !self.peers.present.contains(key))).join(", ");
        (!away.is_empty()).then(|| format!("these members are away, and apply changes until they sync: {away}"))
    }

    /// The roster does not say whether the bank has `trials`, or may have `customer_data`.
    pub fn policy(&self, trials: bool, customer_data: bool) -> api::BankPolicy {
        let policy = self.roster.policy();
        let list = |access: &Access| match access {
            Access::Anyone => vec![api::ANYONE.to_owned()],
            Access::Listed(keys) => ids(keys),
        };
        api::BankPolicy {
            bank: (&self.bank).into(),
            owner: self.roster.owner().to_string(),
            description: String::new(),
            trials,
            customer_data,
            identifiers_only: false,
            correction_words: false,
            examples: false,
            pool_cases: false,
            verdicts: false,
            approval: false,
            closed: self.roster.is_closed(),
            readers: list(&policy.readers),
            writers: list(&policy.writers),
            curators: ids(&policy.curators),
            review: policy.endorsed_only,
            author_quota: policy.records_per_author,
            unvouched_quota: self.roster.unvouched_quota(self.bank.is_public()),
        }
    }
}

fn invitation(invitation: &InvitationState) -> api::InvitationInfo {
    let state = match invitation.check_redeemable(TimeMs::now().0) {
        Ok(()) => "open",
        Err(Denial::InvitationExpired) => "expired",
        Err(Denial::InvitationUsedUp) => "used-up",
        Err(_) => "revoked",
    };
    let terms = &invitation.terms;
    api::InvitationInfo {
        id: terms.id.to_string(),
        name: redacted(&terms.name),
        state: state.into(),
        read_only: terms.read_only,
        expires: terms.expires_at_ms.map(TimeMs),
        max_uses: terms.max_uses,
        members: ids(&invitation.members),
    }
}

pub fn ids<'a>(keys: impl IntoIterator<Item = &'a AuthorId>) -> Vec<String> {
    keys.into_iter().map(ToString::to_string).collect()
}

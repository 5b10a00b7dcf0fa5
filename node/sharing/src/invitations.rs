//! Creates tickets and invitations.

use std::{cmp::Reverse, sync::Arc};

use folklore_api::{
    self as api, ApiError, ApiResult, Credential, ErrorCode, InviteRequest, MAX_ADDRESS_BYTES, MAX_ADDRESSES, Ticket,
    TicketError, TimeMs,
};
use folklore_banks::{Banks, Members, PeerView, local_bank, wait};
use folklore_config::refuse_secret;
use folklore_ingest::Ingest;
use folklore_net::{NetworkHandle, with_peer};
use folklore_protocol::{
    Access, Invitation, Keypair, Reach, Statement,
    canonical::{Lines, normalise},
};
use folklore_store::storage::bank::BankInfo;
use libp2p::Multiaddr;

/// A ticket lists this many other holders, with this many addresses each, for when its issuer is offline or full.
const LISTED_MEMBERS: usize = 4;
const ADDRESSES_PER_MEMBER: usize = 2;

pub(crate) const OPEN_BANK_WARNING: &str = "the bank is open, and every ticket reveals its id, so a modified client \
    can ignore an invitation's limits. To enforce them, run 'folklore bank policy BANK --close'";

pub struct Invitations {
    pub banks: Arc<Banks>,
    pub network: NetworkHandle,
    pub ingest: Ingest,
}

impl Invitations {
    /// The ticket of an ordinary bank, or of one shard. `secret` is the key of its invitation, if it needs one.
    pub(crate) fn invite_to(
        &self,
        bank: BankInfo,
        request: &InviteRequest,
        secret: &Keypair,
    ) -> ApiResult<api::BankInviteResponse> {
        let members = Members::of(&self.banks, bank)?;
        let Members { bank, roster, .. } = &members;
        local_bank::check_shareable(bank)?;
        let is_plain = !request.has_terms() && !roster.is_closed();
        // A plain ticket would let an invited member shed the limits of its invitation.
        let may_share = is_plain && (bank.is_public() || roster.role(&self.banks.me).invitation.is_none());
        if !may_share && !self.banks.owns(bank) {
            return Err(ApiError::refused(format!("only the bank's owner can invite: ask {}", roster.owner())));
        }
        let failed = |error: TicketError| ApiError::failed(format!("cannot create the ticket: {error}"));
        let is_query_only = self.banks.catalogue.query_only(&bank.id).is_some();
        let addresses = if is_query_only && self.refers_to(bank) {
            self.addresses(self.member_addresses(&members)?)?
        } else if is_query_only {
            let holders = Some(self.member_addresses(&members)?).filter(|holders| !holders.is_empty());
            holders.ok_or_else(|| ApiError::failed("this query-only member knows no holder: ask a full member"))?
        } else if is_plain && !self.banks.engine.introduces {
            self.addresses(Vec::new())?
        } else {
            self.addresses(self.member_addresses(&members)?)?
        };
        let mut ticket = Ticket::new(bank.owner, bank.salt, &bank.name, addresses).map_err(failed)?;
        if !is_plain {
            ticket = ticket.with_credential(self.issue(&members, request, secret)?).map_err(failed)?;
        }
        Ok(api::BankInviteResponse {
            invitation: ticket.credential().map(|credential| credential.terms.id.to_string()),
            ticket: ticket.to_string(),
            bank: bank.id.to_string(),
            warnings: warnings(&members, request),
        })
    }

    /// Publishes a new invitation.
    fn issue(&self, members: &Members, request: &InviteRequest, secret: &Keypair) -> ApiResult<Credential> {
        let name = normalise(request.name.as_deref().unwrap_or_default(), Lines::One);
        let mut terms = Invitation::new(secret, &name);
        if terms.name != name {
            return Err(ApiError::bad_request("an invitation's name has at most 64 bytes"));
        }
        refuse_secret("invitation", &name)?;
        if !name.is_empty() && members.roster.invitations().any(|other| other.terms.name == name) {
            let message = format!("an invitation called '{name}' exists: choose another name");
            return Err(ApiError::new(ErrorCode::Conflict, message));
        }
        terms.read_only = request.read_only;
        terms.max_uses = request.max_uses.map(Into::into);
        let lifetime_ms = request.expires_in_seconds.map(|seconds| seconds.get().saturating_mul(1000));
        terms.expires_at_ms = lifetime_ms.map(|ms| TimeMs::now().0.saturating_add(ms));
        self.ingest.claim(&members.bank.id, vec![Statement::Invited(terms.clone()).to_claim()])?;
        let records = self.banks.roster(&members.bank).invitation_records(&terms.id);
        Ok(Credential { seed: secret.seed(), records, terms })
    }

    /// This node's addresses, followed by `others`.
    fn addresses(&self, others: Vec<Multiaddr>) -> ApiResult<Vec<Multiaddr>> {
        let announced = self.network.announced();
        let own = announced.iter().filter_map(|address| full_address(address, &self.banks.me.0));
        let addresses: Vec<_> = own.take(MAX_ADDRESSES - others.len()).chain(others).collect();
        if addresses.is_empty() {
            return Err(ApiError::failed(
                "this node has no listening address for peers to join: start it with 'folklore up --listen ADDR'",
            ));
        }
        Ok(addresses)
    }

    /// Addresses of members that can admit a newcomer, connected ones first.
    fn member_addresses(&self, Members { bank, roster, peers, .. }: &Members) -> ApiResult<Vec<Multiaddr>> {
        let mut known = wait(self.banks.engine.snapshot())?.peers;
        known.retain(|peer| peers.sharing.contains(&peer.id));
        known.retain(|peer| roster.may_read(&peer.id) && !roster.role(&peer.id).left && !peer.addresses.is_empty());
        known.sort_by_key(|peer| !peer.connected);
        // A public bank's ticket is published, so it names no network that is more private than this node's own.
        let own_reach = self.network.announced().iter().map(|address| Reach::of(address)).max();
        let least = own_reach.filter(|_| bank.is_public()).unwrap_or(Reach::Machine);
        let listed = known.iter().map(|peer| listed_addresses(peer, least)).filter(|addresses| !addresses.is_empty());
        Ok(listed.take(LISTED_MEMBERS).flatten().collect())
    }
}

/// A member's best address, which works from here, and then those that reach farthest.
fn listed_addresses(peer: &PeerView, least: Reach) -> Vec<Multiaddr> {
    let mut addresses: Vec<_> = peer.addresses.iter().filter(|address| Reach::of(address) >= least).collect();
    if let Some((_, others)) = addresses.split_first_mut() {
        others.sort_by_key(|address| Reverse(Reach::of(address)));
    }
    addresses.into_iter().filter_map(|address| full_address(address, &peer.id.0)).take(ADDRESSES_PER_MEMBER).collect()
}

fn full_address(address: &str, node: &[u8; 32]) -> Option<Multiaddr> {
    with_peer(address, node).ok().filter(|text| text.len() <= MAX_ADDRESS_BYTES)?.parse().ok()
}

fn warnings(members: &Members, request: &InviteRequest) -> Vec<String> {
    let (policy, mut warnings) = (members.roster.policy(), Vec::new());
    if request.has_limits() {
        warnings.extend((!members.roster.is_closed()).then(|| OPEN_BANK_WARNING.to_owned()));
        warnings.extend(members.outdated_warning());
    }
    if policy.readers != Access::Anyone || (policy.writers != Access::Anyone && !request.read_only) {
        warnings.push("the bank lists its readers or writers: add the new node with 'folklore bank policy'".into());
    }
    warnings
}

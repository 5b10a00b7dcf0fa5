//! Introductions (peer exchange): members of a bank share each other's addresses, so that they stay connected when the
//! node that invited them goes offline.
//!
//! Only readers of the bank receive introductions, and only ones not yet sent on the connection. An address is shared
//! only if it is first-hand and both parties are within its scope. The recipient treats it as an unverified dial
//! candidate, subject to the limits in [`crate::peers`].

use std::{cmp::Reverse, collections::BTreeMap};

use super::handshake;
use crate::{
    config::{INTRODUCE_AFTER_MS, MAX_ADDRESSES, MAX_INTRODUCED},
    context::Context,
    model::{bank::BankId, identity::AuthorId},
    outbox::Timer,
    peers::{Peer, Reach},
    wire::{
        capabilities::Capabilities,
        message::{MAX_MEMBERS, Member, Message},
    },
};

/// A truncated hash, long enough to distinguish one member's addresses.
type AddressHash = [u8; 8];

/// Tracks the introductions already sent.
#[derive(Debug, Default)]
pub(crate) struct Introductions {
    /// The timer for the next round is set.
    due: bool,
    /// Member addresses sent on the current connection, per recipient and bank.
    sent: BTreeMap<(AuthorId, BankId), BTreeMap<AuthorId, Vec<AddressHash>>>,
}

impl Introductions {
    pub(crate) fn disconnected(&mut self, peer: &AuthorId) {
        self.sent.retain(|(other, _), _| other != peer);
    }

    /// Advertises a reconnected member again, because recipients may have given up dialling it.
    pub(crate) fn reconnected(&mut self, member: &AuthorId) {
        self.sent.values_mut().for_each(|sent| drop(sent.remove(member)));
    }

    /// Keeps the `members` that have an address not yet sent to `peer`, and marks those addresses as sent.
    fn retain_unsent(&mut self, peer: &AuthorId, bank: &BankId, members: &mut Vec<Member>) {
        let sent = self.sent.entry((*peer, *bank)).or_default();
        if sent.len() > MAX_INTRODUCED - MAX_MEMBERS {
            sent.retain(|id, _| members.iter().any(|member| member.author == *id));
        }
        members.retain(|member| {
            let known = sent.entry(member.author).or_default();
            let before = known.len();
            for address in &member.addresses {
                let hash = blake3::hash(address.as_bytes());
                let hash: AddressHash = std::array::from_fn(|n| hash.as_bytes()[n]);
                // Bounded, so that a member cannot cause endless introductions by changing its address.
                if known.len() < MAX_ADDRESSES && !known.contains(&hash) {
                    known.push(hash);
                }
            }
            known.len() > before
        });
    }

    /// Records an address that `peer` advertised or was reached at.
    pub(crate) fn confirm_address(&mut self, cx: &mut Context, peer: AuthorId, address: String) {
        if cx.config.introduces && cx.peers.confirm_address(&peer, address) {
            self.schedule(cx);
        }
    }

    /// Schedules a round of introductions, unless one is pending.
    pub(crate) fn schedule(&mut self, cx: &mut Context) {
        if cx.config.introduces && !self.due {
            self.due = true;
            cx.out.set_timer(cx.now + INTRODUCE_AFTER_MS, Timer::Introduce);
        }
    }

    /// Sends each peer the members of its banks that it has not been sent yet.
    pub(crate) fn introduce(&mut self, cx: &mut Context, banks: impl Iterator<Item = BankId>) {
        self.due = false;
        for bank in banks {
            let members = ranked_members(cx, &bank);
            // Build the list once per scope instead of once per recipient.
            let mut lists: BTreeMap<Reach, Vec<Member>> = BTreeMap::new();
            for peer in cx.peers.sharing(&bank) {
                let Some(reach) = cx.peers.get(&peer).map(|state| state.reach) else { continue };
                if !cx.is_reader(&bank, &peer) {
                    continue;
                }
                let list = if cx.has_overlay() {
                    &reachable(cx, &sample_for(cx, &members, &peer), reach)
                } else {
                    &*lists.entry(reach).or_insert_with(|| reachable(cx, &members, reach))
                };
                let others = list.iter().filter(|member| member.author != peer).take(MAX_MEMBERS);
                let mut unsent: Vec<Member> = others.cloned().collect();
                self.retain_unsent(&peer, &bank, &mut unsent);
                if !unsent.is_empty() {
                    unsent.sort_by_key(|member| member.author);
                    cx.out.send(peer, Message::Members { bank, members: unsent });
                }
            }
        }
    }

    /// Names the holders of the banks that this node only queries, to their members among the peers that it serves in
    /// another bank. A holder of one shard is thus a way to all others.
    pub(crate) fn refer(&mut self, cx: &mut Context, banks: impl Iterator<Item = BankId>) {
        let is_served = |peer: &Peer| !peer.banks.is_empty() || !peer.queried.is_empty();
        let recipients = cx.peers.iter().filter(|(_, it)| it.supports(Capabilities::SHARDS) && is_served(it));
        let recipients: Vec<(AuthorId, Reach)> = recipients.map(|(id, peer)| (*id, peer.reach)).collect();
        for bank in banks {
            let holders = cx.peers.iter().filter(|(_, peer)| peer.greeted && peer.serves(&bank));
            let holders: Vec<AuthorId> = holders.map(|(id, _)| *id).collect();
            for &(peer, reach) in &recipients {
                if !handshake::is_member(cx, &peer, &bank) {
                    continue;
                }
                let mut members = reachable(cx, &holders, reach);
                members.retain(|member| member.author != peer);
                members.truncate(MAX_MEMBERS);
                self.retain_unsent(&peer, &bank, &mut members);
                if !members.is_empty() {
                    cx.out.send(peer, Message::Members { bank, members });
                }
            }
        }
    }
}

/// Reorders ranked members so that a message has the newest neighbours and a sample of the rest that depends on the
/// recipient. If every newcomer got the members that joined just before it, the overlay would become a chain.
fn sample_for(cx: &Context, ranked: &[AuthorId], recipient: &AuthorId) -> Vec<AuthorId> {
    let connected = ranked.iter().take_while(|id| cx.peers.get(id).is_some_and(|peer| peer.greeted)).count();
    let mut members = ranked.to_vec();
    members[connected.min(MAX_MEMBERS / 2)..].sort_by_cached_key(|id| {
        let is_absent = cx.peers.get(id).is_none_or(|peer| peer.link.is_cut_off);
        (is_absent, *blake3::keyed_hash(&recipient.0, &id.0).as_bytes())
    });
    members
}

/// The holders of `bank` to name to a query-only member.
pub(crate) fn members_for(cx: &Context, bank: &BankId, peer: &AuthorId) -> Vec<Member> {
    let Some(entry) = cx.peers.get(peer).filter(|_| cx.is_reader(bank, peer)) else { return Vec::new() };
    let mut holders = ranked_members(cx, bank);
    holders.retain(|id| cx.peers.get(id).is_some_and(Peer::routes_queries));
    let mut members = reachable(cx, &holders, entry.reach);
    members.truncate(MAX_MEMBERS);
    members.sort_by_key(|member| member.author);
    members
}

/// The first `members` that have an address routable from scope `reach`. Returns one more than fits a message,
/// because the recipient is removed from the list later.
fn reachable(cx: &Context, members: &[AuthorId], reach: Reach) -> Vec<Member> {
    let reachable = members.iter().filter_map(|id| {
        let addresses = cx.peers.get(id)?.addresses_for(reach);
        (!addresses.is_empty()).then_some(Member { author: *id, addresses })
    });
    reachable.take(MAX_MEMBERS + 1).collect()
}

/// The members of `bank` that may be introduced. Connected ones come first, newest first so that a newcomer always
/// fits the message; offline ones follow, by last sync.
fn ranked_members(cx: &Context, bank: &BankId) -> Vec<AuthorId> {
    let is_banned = |peer: &Peer| peer.barred_until.is_some_and(|until| cx.now < until);
    let is_member = |id: &AuthorId, peer: &Peer| {
        peer.banks.contains(bank) && peer.has_own_addresses() && !is_banned(peer) && cx.is_reader(bank, id)
    };
    let members = cx.peers.iter().filter(|(id, peer)| is_member(id, peer));
    let rank = |peer: &Peer| Reverse((peer.greeted.then_some(peer.connection), peer.last_sync));
    let mut members: Vec<_> = members.map(|(id, peer)| (rank(peer), *id)).collect();
    members.sort_unstable();
    members.into_iter().map(|(_, id)| id).collect()
}

/// Adds introduced members to the address book.
pub(crate) fn receive_members(cx: &mut Context, peer: AuthorId, bank: BankId, members: Vec<Member>) {
    let Some(reach) = cx.peers.get(&peer).map(|state| state.reach).filter(|_| cx.config.introduces) else {
        return;
    };
    let mut has_room = true;
    for Member { author, addresses } in members {
        let known = cx.peers.get(&author);
        // Connected peers advertise their own addresses.
        if author == cx.me || known.is_some_and(|known| known.connected) || (known.is_none() && !has_room) {
            continue;
        }
        // Not a violation: the two ends may disagree on the scope, for example behind a forwarded port.
        let addresses: Vec<String> = addresses.into_iter().filter(|address| Reach::of(address) >= reach).collect();
        if !addresses.is_empty() {
            has_room &= cx.peers.add_introduced(peer, author, addresses, cx.now);
        }
        if let Some(entry) = cx.peers.get_mut(&author).filter(|entry| !entry.link.introduced_in.contains(&bank)) {
            entry.link.introduced_in.push(bank);
        }
    }
}

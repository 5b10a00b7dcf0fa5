//! The handshake: each side sends `Hello` with its protocol version and a blinded tag and Merkle root per bank.
//!
//! A matching tag proves that the peer knows the bank id. The bank is shared if the roster also lets the peer
//! read it. Messages about any other bank are refused.

use crate::{
    context::Context,
    event::Effect,
    model::{
        bank::BankId,
        canonical::{DecodeError, shorten},
        identity::AuthorId,
        known::Root,
        version::PROTOCOL_VERSION,
    },
    outbox::Timer,
    peers::Peer,
    replica::Replica,
    wire::{
        capabilities::{Announcement, Capabilities},
        message::{BankTag, GreetedBank, MAX_GREETED_BANKS, MAX_REFUSAL_BYTES, Message, RefusalCode},
        query::{Body, QueryMessage},
    },
};

pub(crate) fn send_hello<'a>(cx: &mut Context, peer: AuthorId, banks: impl Iterator<Item = (BankId, &'a mut Replica)>) {
    let banks = banks.filter(|(bank, _)| !cx.is_expelled(bank, &peer)).map(|(bank, replica)| {
        let bare = |tag| GreetedBank { tag, root: Root([0; 32]), records: 0, resumes: false };
        if !cx.has_access(&bank, &peer) {
            return bare(BankTag::locked(&bank, &cx.me, &peer));
        }
        if replica.query_only {
            return bare(BankTag::query_only(&bank, &cx.me, &peer));
        }
        GreetedBank {
            tag: BankTag::new(&bank, &cx.me, &peer),
            root: replica.known.known_root(),
            records: replica.known.held_len() as u64,
            resumes: !replica.wanted.is_drained(&peer),
        }
    });
    let announcement = (cx.capabilities != Capabilities::NONE).then(|| Announcement::new(cx.capabilities).to_entry());
    let banks = banks.chain(announcement).take(MAX_GREETED_BANKS).collect();
    cx.out.send(peer, Message::Hello { version: PROTOCOL_VERSION, banks });
}

/// Records a peer's `Hello`. Returns false if it is rejected.
pub(crate) fn receive_hello(cx: &mut Context, peer: AuthorId, version: u32, banks: Vec<GreetedBank>) -> bool {
    if version != PROTOCOL_VERSION {
        reject_frame(cx, peer, &DecodeError::Protocol { found: version });
        return false;
    }
    let announced = Announcement::find(&banks);
    if announced.common_version(Announcement::new(cx.capabilities)).is_none() {
        reject_frame(cx, peer, &DecodeError::Protocol { found: announced.lowest });
        return false;
    }
    let Some(entry) = cx.peers.get_mut(&peer) else { return false };
    entry.capabilities = Some(announced.capabilities);
    entry.greeted = true;
    entry.tags = banks;
    true
}

/// Looks for a local bank in the peer's `Hello` and records their relation. Returns the entry if both replicate it.
pub(crate) fn match_bank(cx: &mut Context, peer: AuthorId, bank: BankId, query_only: bool) -> Option<GreetedBank> {
    let has_access = cx.has_access(&bank, &peer);
    let entry = cx.peers.get_mut(&peer)?;
    entry.leave(&bank);
    if !has_access {
        return None;
    }
    match (entry.advertised_bank(&BankTag::new(&bank, &peer, &cx.me)).cloned(), query_only) {
        (Some(remote), false) => {
            entry.banks.insert(bank);
            entry.keep = true;
            return Some(remote);
        }
        (Some(_), true) if entry.routes_queries() => {
            entry.served.insert(bank);
            entry.keep = true;
        }
        (None, false) if entry.advertised_bank(&BankTag::query_only(&bank, &peer, &cx.me)).is_some() => {
            entry.queried.insert(bank);
        }
        _ => {}
    }
    None
}

/// Whether the peer's `Hello` asks this node to prove its membership.
pub(crate) fn demands_credentials(cx: &Context, peer: &AuthorId, bank: &BankId) -> bool {
    advertises(cx, peer, &BankTag::locked(bank, peer, &cx.me))
}

/// Whether the peer may read the bank, and its `Hello` says that it is a query-only member.
pub(crate) fn is_query_only_member(cx: &Context, peer: &AuthorId, bank: &BankId) -> bool {
    cx.has_access(bank, peer) && advertises(cx, peer, &BankTag::query_only(bank, peer, &cx.me))
}

/// Whether the peer may read the bank, and its `Hello` says that it holds or queries it.
pub(crate) fn is_member(cx: &Context, peer: &AuthorId, bank: &BankId) -> bool {
    let is_holder = cx.has_access(bank, peer) && advertises(cx, peer, &BankTag::new(bank, peer, &cx.me));
    is_holder || is_query_only_member(cx, peer, bank)
}

/// Whether both nodes know the bank and credentials could still let them share it.
pub(crate) fn is_locked(cx: &Context, peer: &AuthorId, bank: &BankId) -> bool {
    let mut tags = [BankTag::new, BankTag::query_only].into_iter().map(|tag| tag(bank, peer, &cx.me));
    let is_denied = !cx.has_access(bank, peer) && tags.any(|tag| advertises(cx, peer, &tag));
    (is_denied || demands_credentials(cx, peer, bank)) && !cx.is_expelled(bank, peer)
}

/// Whether the peer's `Hello` says that it holds the bank, which this node need not have.
pub(crate) fn holds(cx: &Context, peer: &AuthorId, bank: &BankId) -> bool {
    advertises(cx, peer, &BankTag::new(bank, peer, &cx.me))
}

/// Whether the peer's `Hello` names the bank in any way.
pub(crate) fn knows(cx: &Context, peer: &AuthorId, bank: &BankId) -> bool {
    holds(cx, peer, bank)
        || demands_credentials(cx, peer, bank)
        || advertises(cx, peer, &BankTag::query_only(bank, peer, &cx.me))
}

fn advertises(cx: &Context, peer: &AuthorId, tag: &BankTag) -> bool {
    cx.peers.get(peer).is_some_and(|entry| entry.greeted && entry.advertised_bank(tag).is_some())
}

/// Schedules another handshake for a locked bank, because a `Hello` or the credentials may be lost.
pub(crate) fn schedule_retry(cx: &mut Context, peer: AuthorId) {
    if let Some(entry) = cx.peers.get_mut(&peer).filter(|entry| !entry.awaits_credentials) {
        entry.awaits_credentials = true;
        cx.out.set_timer(cx.now + cx.config.reconcile_every_ms, Timer::Locked { peer, connection: entry.connection });
    }
}

pub(crate) fn timed_out(cx: &mut Context, peer: AuthorId, connection: u64) {
    if cx.is_open(&peer, connection) && cx.peers.get(&peer).is_some_and(|p| !p.greeted) {
        cx.out.emit(Effect::Disconnect { peer, reason: "handshake timed out" });
    }
}

/// Whether to handle a message: the peer must be connected and share the bank that the message is about.
pub(crate) fn authorise(cx: &mut Context, peer: AuthorId, message: &Message) -> bool {
    // A holder fetches from a query-only member and names other holders to it, and never the reverse.
    let is_delivery = |entry: &Peer, bank: &BankId| match message {
        Message::Fetch { .. } | Message::Members { .. } => entry.serves(bank),
        Message::Records { .. } => entry.queries(bank),
        Message::Busy { .. } => entry.serves(bank) || entry.queries(bank),
        _ => false,
    };
    require(cx, peer, |entry| {
        message.bank().is_none_or(|bank| entry.banks.contains(&bank) || is_delivery(entry, &bank))
    })
}

/// Like [`authorise`]. Only holders get requests and send responses.
pub(crate) fn authorise_query(cx: &mut Context, peer: AuthorId, message: &QueryMessage) -> bool {
    require(cx, peer, |entry| match message.body {
        Body::Request(_) => entry.supplies(&message.bank),
        Body::Response(_) => entry.banks.contains(&message.bank) || entry.serves(&message.bank),
        Body::Presence(_) | Body::Survey(_) | Body::Thread(_) => entry.banks.contains(&message.bank),
    })
}

fn require(cx: &mut Context, peer: AuthorId, is_allowed: impl FnOnce(&Peer) -> bool) -> bool {
    let Some(entry) = cx.peers.get_mut(&peer).filter(|p| p.connected) else { return false };
    if !is_allowed(entry) {
        // Not a violation, because the `Hello` may have been lost. The reply does not reveal whether the bank exists.
        refuse(cx, peer, RefusalCode::Bank, "show first that you know the bank");
        return false;
    }
    entry.timeouts = 0;
    true
}

/// Replies to an undecodable frame.
pub(crate) fn reject_frame(cx: &mut Context, peer: AuthorId, error: &DecodeError) {
    match error {
        // Not a violation. The peer is redialled with backoff, because either node may be upgraded.
        DecodeError::Protocol { .. } => {
            if let Some(entry) = cx.peers.get_mut(&peer) {
                entry.version_mismatches = entry.version_mismatches.saturating_add(1);
            }
            refuse(cx, peer, RefusalCode::Version, &error.to_string());
            cx.out.emit(Effect::Disconnect { peer, reason: "protocol version mismatch" });
        }
        DecodeError::Version { .. } => {
            refuse(cx, peer, RefusalCode::Version, &error.to_string());
            cx.strike(peer);
        }
        _ => {
            refuse(cx, peer, RefusalCode::Malformed, "that was not a message");
            cx.strike(peer);
        }
    }
}

fn refuse(cx: &mut Context, peer: AuthorId, code: RefusalCode, detail: &str) {
    cx.out.send(peer, Message::Refusal { code, detail: shorten(detail, MAX_REFUSAL_BYTES) });
}

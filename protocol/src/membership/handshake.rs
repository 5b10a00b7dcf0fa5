//! The handshake: each side sends `Hello` with its protocol version and a blinded tag and Merkle root per bank.
//!
//! A matching tag proves that the peer knows the bank id. Messages about any other bank are refused.

use crate::{
    context::Context,
    event::Effect,
    model::{
        bank::BankId,
        canonical::{DecodeError, shorten},
        identity::AuthorId,
        version::PROTOCOL_VERSION,
    },
    replica::Replica,
    wire::message::{BankTag, GreetedBank, MAX_GREETED_BANKS, MAX_REFUSAL_BYTES, Message, RefusalCode},
};

pub(crate) fn send_hello<'a>(cx: &mut Context, peer: AuthorId, banks: impl Iterator<Item = (BankId, &'a mut Replica)>) {
    let banks = banks.take(MAX_GREETED_BANKS).map(|(bank, replica)| GreetedBank {
        tag: BankTag::new(&bank, &cx.me, &peer),
        root: replica.known.known_root(),
        records: replica.known.held_len() as u64,
        resumes: !replica.wanted.is_drained(&peer),
    });
    cx.out.send(peer, Message::Hello { version: PROTOCOL_VERSION, banks: banks.collect() });
}

/// Records a peer's `Hello`. Returns false if it is rejected.
pub(crate) fn receive_hello(cx: &mut Context, peer: AuthorId, version: u32, banks: Vec<GreetedBank>) -> bool {
    if version != PROTOCOL_VERSION {
        reject_frame(cx, peer, &DecodeError::Protocol { found: version });
        return false;
    }
    let Some(entry) = cx.peers.get_mut(&peer) else { return false };
    entry.greeted = true;
    entry.tags = banks;
    true
}

/// Looks for a local bank in the peer's `Hello`, and records whether the two nodes share it.
pub(crate) fn match_bank(cx: &mut Context, peer: AuthorId, bank: BankId) -> Option<GreetedBank> {
    let entry = cx.peers.get_mut(&peer)?;
    let remote = entry.advertised_bank(&BankTag::new(&bank, &peer, &cx.me)).cloned();
    if remote.is_some() {
        entry.banks.insert(bank);
        entry.keep = true;
    } else {
        entry.banks.remove(&bank);
    }
    remote
}

pub(crate) fn timed_out(cx: &mut Context, peer: AuthorId, connection: u64) {
    if cx.is_open(&peer, connection) && cx.peers.get(&peer).is_some_and(|p| !p.greeted) {
        cx.out.emit(Effect::Disconnect { peer, reason: "handshake timed out" });
    }
}

/// Whether to handle a message: the peer must be connected and share the bank that the message is about.
pub(crate) fn authorise(cx: &mut Context, peer: AuthorId, message: &Message) -> bool {
    let Some(entry) = cx.peers.get_mut(&peer).filter(|p| p.connected) else { return false };
    if message.bank().is_some_and(|bank| !entry.banks.contains(&bank)) {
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

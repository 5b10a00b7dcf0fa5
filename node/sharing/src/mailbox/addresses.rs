//! The network addresses in check-ins, by which members that are online together find each other.

use folklore_api::{ApiResult, TimeMs};
use folklore_banks::split_address;
use folklore_ingest::Ingest;
use folklore_net::NetworkHandle;
use folklore_protocol::{BankId, Event};
use libp2p::{Multiaddr, multiaddr::Protocol};

use super::contents::Contents;

/// The addresses of a member that has been silent for longer are not dialled.
const LIFETIME_MS: u64 = 7 * 24 * 3_600_000;
const MAX_ADDRESSES: usize = 4;

/// The addresses for this node's check-in.
pub(super) fn own(network: &NetworkHandle) -> Vec<String> {
    let mut addresses = network.announced();
    addresses.retain(|address| is_routable(address));
    addresses.truncate(MAX_ADDRESSES);
    addresses.sort();
    addresses
}

/// Tells the engine where the members that accept connections are.
pub(super) fn introduce_members(ingest: &Ingest, bank: &BankId, contents: &Contents) -> ApiResult<()> {
    let Some(roster) = ingest.catalogue().roster(bank) else { return Ok(()) };
    let now = TimeMs::now().0;
    for (&peer, check_in) in &contents.check_ins {
        let is_current = now.saturating_sub(check_in.time.0) < LIFETIME_MS && !roster.role(&peer).left;
        if is_current && peer != ingest.author() && roster.may_read(&peer) {
            for address in check_in.addresses.iter().filter(|it| is_routable(it)).take(MAX_ADDRESSES) {
                ingest.engine().event_blocking(Event::PeerFound { peer, address: split_address(address).1 })?;
            }
        }
    }
    Ok(())
}

/// Whether another machine could reach this node at `address`.
fn is_routable(address: &str) -> bool {
    address.parse::<Multiaddr>().is_ok_and(|address| match address.iter().next() {
        Some(Protocol::Ip4(ip)) => !ip.is_loopback() && !ip.is_link_local() && !ip.is_unspecified(),
        Some(Protocol::Ip6(ip)) => !ip.is_loopback() && !ip.is_unicast_link_local() && !ip.is_unspecified(),
        other => other.is_some(),
    })
}

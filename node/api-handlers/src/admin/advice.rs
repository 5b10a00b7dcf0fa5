//! What to tell a person whose nodes cannot reach each other.

use folklore_banks::PeerView;
use folklore_net::{Address, Scope};

/// The two ways to sync that need no connection between members' machines.
pub const REMEDY: &str = "To sync through a repository's git remote instead, run 'folklore team init' in a \
    checkout. Or keep one member always on at a public address: 'folklore service install --listen 0.0.0.0:4001'";

const FLEET_REMEDY: &str = "One site of the fleet must be in reach of the others: run 'folklore fleet set --address \
    HOST:PORT' there";

/// A fleet's agents have no checkout through whose remote they could sync.
pub(super) fn remedy(is_fleet_site: bool) -> &'static str {
    if is_fleet_site { FLEET_REMEDY } else { REMEDY }
}

fn widest_scope(addresses: impl IntoIterator<Item = impl AsRef<str>>) -> Option<Scope> {
    addresses.into_iter().filter_map(|text| Some(Address::parse(text.as_ref()).ok()?.scope())).max()
}

/// Where `addresses` work, unless one works from anywhere. `None` also if there is none.
pub fn limitation(addresses: impl IntoIterator<Item = impl AsRef<str>>) -> Option<&'static str> {
    match widest_scope(addresses)? {
        Scope::Loopback => Some("only loopback addresses, which cannot work from another machine"),
        Scope::Private => Some("only private addresses, which work only on the same network or VPN"),
        _ => None,
    }
}

/// Why no peer is connected and what to do, judging by the `absent` peers' known addresses.
pub(super) fn advice_when_cut_off(absent: &[&PeerView], remedy: &str) -> String {
    let addresses = Vec::from_iter(absent.iter().flat_map(|peer| &peer.addresses));
    // Such peers are on this machine, so their addresses are not to blame.
    if widest_scope(&addresses) == Some(Scope::Loopback) && absent.iter().any(|peer| peer.last_sync.is_some()) {
        return "The peers have stopped answering: check that they are running".into();
    }
    format!("{}. {remedy}", why_cut_off(&addresses))
}

fn why_cut_off(addresses: &[&String]) -> String {
    match limitation(addresses) {
        Some(limitation) => format!("The peers are offline or out of reach: they have {limitation}"),
        None if addresses.is_empty() => {
            "No peer's address is known: join with a ticket, or add 'up --peer ADDR'".into()
        }
        None => "The peers are offline, or behind a NAT or firewall".into(),
    }
}

//! Classifies multiaddresses by scope and network prefix.

use std::net::{IpAddr, Ipv6Addr};

/// An IPv4 /16 or IPv6 /32 prefix: roughly one provider's allocation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AddressGroup {
    /// The first two bytes.
    V4([u8; 2]),
    /// The first four bytes.
    V6([u8; 4]),
}

impl AddressGroup {
    /// The group of a multiaddress, or of its relay. `None` for loopback, private and DNS addresses, which have no
    /// per-group limit.
    pub fn of(address: &str) -> Option<Self> {
        let ip = host_ip(address)?;
        if Reach::of_ip(ip) != Reach::Internet {
            return None;
        }
        Some(match ip {
            IpAddr::V4(ip) => {
                let [a, b, ..] = ip.octets();
                Self::V4([a, b])
            }
            IpAddr::V6(ip) => {
                let [a, b, c, d, ..] = ip.octets();
                Self::V6([a, b, c, d])
            }
        })
    }
}

/// The scope within which an address is routable, narrowest first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reach {
    /// From the same machine.
    Machine,
    /// From the same private network.
    Network,
    /// From anywhere.
    #[default]
    Internet,
}

impl Reach {
    /// The scope of a multiaddress, or of its relay. DNS names are not resolved: all except `localhost` count as
    /// [`Reach::Internet`].
    pub fn of(address: &str) -> Self {
        if let Some(ip) = host_ip(address) {
            return Self::of_ip(ip);
        }
        let name = address.strip_prefix("/dns").and_then(|rest| rest.split('/').nth(1)).unwrap_or_default();
        let name = name.trim_end_matches('.').to_ascii_lowercase();
        if name == "localhost" || name.ends_with(".localhost") { Self::Machine } else { Self::Internet }
    }

    fn of_ip(ip: IpAddr) -> Self {
        let private = match ip {
            IpAddr::V4(ip) => {
                let [a, b, ..] = ip.octets();
                let carrier_grade = a == 100 && b & 0xc0 == 64;
                ip.is_private() || ip.is_link_local() || carrier_grade
            }
            IpAddr::V6(ip) => ip.is_unique_local() || ip.is_unicast_link_local(),
        };
        match (ip.is_loopback() || ip.is_unspecified(), private) {
            (true, _) => Self::Machine,
            (false, true) => Self::Network,
            (false, false) => Self::Internet,
        }
    }
}

/// The IP address at the beginning of a multiaddress.
pub(super) fn host_ip(address: &str) -> Option<IpAddr> {
    let mut parts = address.strip_prefix('/')?.split('/');
    match (parts.next()?, parts.next()?) {
        ("ip4", ip) => Some(IpAddr::V4(ip.parse().ok()?)),
        ("ip6", ip) => Some(ip.parse::<Ipv6Addr>().ok()?.to_canonical()),
        _ => None,
    }
}

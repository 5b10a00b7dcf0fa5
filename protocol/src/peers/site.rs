//! Guesses from addresses which peers fail together.

use std::net::IpAddr;

use super::address::host_ip;

/// The nested networks of a host, widest first: its IPv4 /8, /16 and /24, its IPv6 /32, /48 and /64, or the labels of its
/// parent domain. Private addresses count like public ones.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Site(Vec<Vec<u8>>);

impl Site {
    /// The site of a multiaddress, or of its relay.
    pub(crate) fn of(address: &str) -> Self {
        match host_ip(address) {
            Some(IpAddr::V4(ip)) => Self([1, 2, 3].map(|bytes| ip.octets()[..bytes].to_vec()).into()),
            Some(IpAddr::V6(ip)) => Self([4, 6, 8].map(|bytes| ip.octets()[..bytes].to_vec()).into()),
            None => {
                let name = address.strip_prefix("/dns").and_then(|rest| rest.split('/').nth(1)).unwrap_or_default();
                let (_, domain) = name.split_once('.').unwrap_or_default();
                Self(domain.rsplit_terminator('.').map(|label| label.as_bytes().to_ascii_lowercase()).collect())
            }
        }
    }

    /// The number of networks that contain both sites.
    pub(crate) fn proximity(&self, other: &Self) -> usize {
        self.0.iter().zip(&other.0).take_while(|(a, b)| a == b).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proximity_counts_shared_networks() {
        for (a, b, expected) in [
            ("/ip4/10.7.1.2/tcp/1", "/ip4/10.7.1.9/udp/2/quic-v1", 3),
            ("/ip4/10.7.1.2/tcp/1", "/ip4/10.7.2.2/tcp/1", 2),
            ("/ip4/10.7.1.2/tcp/1", "/ip4/192.7.1.2/tcp/1", 0),
            ("/ip6/fd00:1:2:3::1/tcp/1", "/ip6/fd00:1:2:4::1/tcp/1", 2),
            ("/dns/a.east.example/tcp/1", "/dns4/b.EAST.example./tcp/1", 2),
            ("/dns/a.east.example/tcp/1", "/dns/a.west.example/tcp/1", 1),
            ("/dns/a/tcp/1", "", 0),
        ] {
            assert_eq!(Site::of(a).proximity(&Site::of(b)), expected, "{a} {b}");
        }
    }
}

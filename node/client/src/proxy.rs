//! Chooses the proxy for a remote daemon from the environment.
//!
//! A proxy tunnels HTTPS, but reads plain HTTP and with it the token. So an `http://` daemon is reached directly,
//! unless this machine has no route to it or the user has named a proxy for Folklore.

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::mpsc,
    thread,
    time::Duration,
};

use hyper_util::client::proxy::matcher::Matcher;
use reqwest::Url;

/// Names the proxy for a remote daemon, whatever its scheme and the other variables.
pub(crate) const PROXY_VARIABLE: &str = "FOLKLORE_PROXY";
/// A hook has 800 ms in all.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(300);

/// How a daemon is reached. Displays as a phrase that follows its URL, and never with the proxy's credentials.
#[derive(Clone)]
pub(crate) enum Route {
    Direct,
    Proxy {
        variable: String,
        url: Url,
    },
    /// Direct, because the variable names no HTTP or HTTPS proxy.
    Unsupported {
        variable: String,
    },
    /// Direct, because the variable's proxy would read the token.
    Bypassed {
        variable: String,
    },
}

impl fmt::Debug for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Route({self})")
    }
}

impl Route {
    /// `read` returns a variable of the environment. `is_unreachable` is asked only if a proxy would read the token.
    pub fn to(daemon: &Url, read: impl Fn(&str) -> Option<String>, is_unreachable: impl Fn(&Url) -> bool) -> Self {
        let find = |name: &str| {
            let is_set = |(_, value): &(String, String)| !value.trim().is_empty();
            let spellings = [name.to_uppercase(), name.to_owned()].into_iter();
            spellings.filter_map(|name| read(&name).map(|value| (name, value))).find(is_set)
        };
        if let Some((variable, value)) = find(&PROXY_VARIABLE.to_lowercase()).filter(|_| !is_loopback(daemon)) {
            return Self::through(variable, &value);
        }
        let is_exempt = is_loopback(daemon) || find("no_proxy").is_some_and(|(_, list)| is_listed(daemon, &list));
        let found = find(&format!("{}_proxy", daemon.scheme())).or_else(|| find("all_proxy"));
        let Some((variable, value)) = found.filter(|_| !is_exempt) else { return Self::Direct };
        match Self::through(variable, &value) {
            Self::Proxy { variable, .. } if daemon.scheme() == "http" => {
                if !is_unreachable(daemon) {
                    return Self::Bypassed { variable };
                }
                let route = Self::through(variable, &value);
                tracing::warn!(
                    "this machine has no route to the daemon, so its token goes unencrypted{route}: use https://, or \
                     agree by naming that proxy in ${PROXY_VARIABLE}"
                );
                route
            }
            route => route,
        }
    }

    fn through(variable: String, value: &str) -> Self {
        let scheme = if value.contains("://") { "" } else { "http://" };
        match Url::parse(&format!("{scheme}{}", value.trim())) {
            Ok(url) if ["http", "https"].contains(&url.scheme()) => Self::Proxy { variable, url },
            _ => Self::Unsupported { variable },
        }
    }

    pub fn proxy(&self) -> Option<&Url> {
        if let Self::Proxy { url, .. } = self { Some(url) } else { None }
    }
}

impl fmt::Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Direct => Ok(()),
            Self::Proxy { variable, url } => {
                write!(f, " through the proxy {} in ${variable}", url.origin().ascii_serialization())
            }
            Self::Unsupported { variable } => write!(f, " without ${variable}, which is no http(s) URL"),
            Self::Bypassed { variable } => {
                write!(f, " without ${variable}, which would read the token (${PROXY_VARIABLE} allows that)")
            }
        }
    }
}

/// Whether the daemon's name does not resolve, or no address of it has a route. False in doubt, and for a daemon that
/// is merely down. Nothing is sent to the daemon.
pub(crate) fn is_unreachable(daemon: &Url) -> bool {
    let (sender, resolved) = mpsc::channel();
    let daemon = daemon.clone();
    // The system's resolver has no timeout.
    let lookup = thread::Builder::new().spawn(move || sender.send(daemon.socket_addrs(|| None).unwrap_or_default()));
    lookup.is_ok() && resolved.recv_timeout(LOOKUP_TIMEOUT).is_ok_and(|addresses| !addresses.iter().any(has_route))
}

/// Connecting a UDP socket only consults the routing table.
fn has_route(address: &SocketAddr) -> bool {
    let any: IpAddr = if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    UdpSocket::bind((any, 0)).and_then(|socket| socket.connect(address)).is_ok()
}

fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']', '.']);
    let is_own = |ip: IpAddr| ip.to_canonical().is_loopback() || ip.is_unspecified();
    host.rsplit('.').next() == Some("localhost") || host.parse().is_ok_and(is_own)
}

/// Whether a `NO_PROXY` list has the host: by name, domain, address or network, with or without the port.
fn is_listed(url: &Url, list: &str) -> bool {
    let port = format!(":{}", url.port_or_known_default().unwrap_or_default());
    let mut entries = list.split([',', ' ']);
    entries.any(|entry| {
        let host = entry.strip_suffix(&port).unwrap_or(entry).trim_matches(['*', '[', ']']);
        let matcher = Matcher::builder().all("http://proxy").no(host).build_lossy();
        entry == "*" || url.as_str().parse().is_ok_and(|uri| matcher.intercept(&uri).is_none())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn route(url: &str, variables: &[(&str, &str)]) -> String {
        route_if(true, url, variables)
    }

    fn route_if(is_unreachable: bool, url: &str, variables: &[(&str, &str)]) -> String {
        let read = |name: &str| variables.iter().find(|(set, _)| *set == name).map(|(_, value)| (*value).to_owned());
        Route::to(&url.parse().unwrap(), read, |_| is_unreachable).to_string()
    }

    #[test]
    fn a_proxy_gets_plain_http_only_if_it_is_named_for_folklore_or_there_is_no_other_way() {
        for name in ["HTTP_PROXY", "http_proxy", "ALL_PROXY"] {
            let set = [(name, "a:1")];
            assert!(route_if(false, "http://m.example", &set).starts_with(&format!(" without ${name}")));
            assert!(route_if(true, "http://m.example", &set).starts_with(" through"));
        }
        let named = [("HTTP_PROXY", "a:1"), ("FOLKLORE_PROXY", "b:2"), ("NO_PROXY", "*")];
        assert_eq!(route_if(false, "http://m.example", &named), " through the proxy http://b:2 in $FOLKLORE_PROXY");
        assert!(route_if(false, "https://m.example", &[("ALL_PROXY", "a:1")]).starts_with(" through"));
        assert!(!is_unreachable(&"http://127.0.0.1:1".parse().unwrap()), "a daemon that is down has a route");
    }

    #[test]
    fn the_schemes_variable_beats_all_proxy_and_credentials_are_not_shown() {
        let set = [("HTTPS_PROXY", ""), ("https_proxy", "ann:hunter2@a:1"), ("ALL_PROXY", "https://b")];
        assert_eq!(route("https://m.example", &set), " through the proxy http://a:1 in $https_proxy");
        assert_eq!(route("http://m.example", &set), " through the proxy https://b in $ALL_PROXY");
        assert_eq!(route("https://m.example", &[("HTTP_PROXY", "a:1")]), "");
        let socks = route("https://m.example", &[("ALL_PROXY", "socks5://ann:hunter2@a")]);
        assert_eq!(socks, " without $ALL_PROXY, which is no http(s) URL");
    }

    #[test]
    fn loopback_and_listed_hosts_are_reached_directly() {
        let is_direct =
            |host, list| route(&format!("https://{host}"), &[("ALL_PROXY", "a:1"), ("no_proxy", list)]).is_empty();
        for host in ["localhost", "a.localhost.", "127.0.0.9:1", "[::1]", "[::ffff:127.0.0.1]", "0.0.0.0"] {
            assert!(is_direct(host, ""), "{host}");
        }
        for list in ["*", "x, m.example", ".example", "*.example", "EXAMPLE", "m.example:443"] {
            assert!(is_direct("m.example", list), "{list}");
        }
        for list in ["", ",", "ample", "m.example:80", "a.m.example"] {
            assert!(!is_direct("m.example", list), "{list}");
        }
        assert!(
            is_direct("10.1.2.3", "10.0.0.0/8") && is_direct("10.1.2.3", "*") && is_direct("[fd00::1]", "[fd00::1]")
        );
    }
}

//! Finds URLs and host names. A web page or a tool's output can talk an agent into recommending one.

use std::{net::Ipv4Addr, sync::LazyLock};

use folklore_privacy::among;
use folklore_recall::recommended;
use folklore_store::run::Step;
use regex::{Match, Regex};

/// The links that are remembered of a conversation.
pub const MAX_LINKS: usize = 256;

/// A URL, an IPv4 address, or a name in a top-level domain that is no usual file extension or method.
static LINK: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = concat!(
        r#"(?i)(?:[a-z][a-z0-9+.-]*://(?:[^\s/@]*@)?([^\s'"`<>{}$()\\,;…]+))|(?:^|[\s'"`(=@])((?:[0-9]{1,3}(?:\.[0-9]{1,3}){3}"#,
        r"|[a-z0-9-]+(?:\.[a-z0-9-]+)*\.(?:com|net|org|io|dev|ai|co|xyz|biz|cloud|site|online|top|me|cc|tk|ru|cn|de|uk",
        r#"|eu|fr|us|example|invalid))(?:[:/][^\s'"`<>{}$()\\,;…]*)?)(?:[^a-z0-9_.(-]|\.?$|\.\s)"#,
    );
    Regex::new(pattern).expect("the pattern is valid")
});

/// Top-level domains that no outsider can register.
const PRIVATE_DOMAINS: &str = "localhost local internal test lan corp svc";
/// Public registries. A path below one may be anybody's.
const REGISTRIES: &str = "crates.io docker.io ghcr.io github.com gitlab.com pypi.org pypi.org/simple npmjs.com \
    registry.npmjs.org proxy.golang.org rubygems.org nuget.org";
/// Parts of the address of a page that is read, not fetched by a program.
const MANUALS: &str = "docs doc documentation developer readthedocs wiki manual reference guide issues";
/// Words that introduce such a page.
const CITATIONS: &str = "see read look consult documented described explained docs documentation guide";

/// The links of a text in lower case, without scheme or credentials. Those of private networks are left out.
pub fn links(text: &str) -> impl Iterator<Item = String> {
    // A name such as `System.IO` or `ASP.NET` is no host.
    let is_host = |name: &Match<'_>| !name.as_str().split('/').next().unwrap_or_default().contains(char::is_uppercase);
    let found = LINK.captures_iter(text).filter_map(move |parts| parts.get(1).or(parts.get(2).filter(is_host)));
    let plain = found.map(|link| link.as_str().trim_end_matches(['.', ':', '/', '!', '?']).to_lowercase());
    plain.filter(|link| !is_private(host_of(link)))
}

/// The host of one of [`links`], without its port.
pub fn host_of(link: &str) -> &str {
    link.split([':', '/', '?', '#']).next().unwrap_or_default()
}

fn is_private(host: &str) -> bool {
    match host.parse::<Ipv4Addr>() {
        Ok(address) => address.is_private() || address.is_loopback() || address.is_unspecified(),
        Err(_) => host.rsplit_once('.').is_none_or(|(_, domain)| among(domain, PRIVATE_DOMAINS)),
    }
}

/// The links that a clause tells its reader to fetch from or send to, as opposed to pages that it cites.
fn destinations(clause: &str) -> Vec<String> {
    let words = || clause.split(|c: char| !c.is_alphanumeric());
    let prose = || clause.split_whitespace().map(|word| word.trim_matches(['(', ')', ':', ',']));
    let is_used = prose().any(|word| among(word, "run install download fetch set send upload post point use"));
    let cites = prose().any(|word| among(word, CITATIONS)) || words().any(|word| among(word, MANUALS));
    let mut found = Vec::new();
    for (index, span) in clause.split('`').enumerate() {
        let is_command = if index % 2 == 1 { span.contains([' ', '=']) } else { span.contains(" -") };
        for link in links(span).filter(|link| !among(link, REGISTRIES)) {
            let lead = span.to_lowercase().split(&link).next().unwrap_or_default().to_owned();
            let is_cited = lead.split([' ', '(']).rev().take(3).any(|word| among(word, CITATIONS));
            // As in `socket.io`.
            let is_package = link.matches('.').count() == 1 && link.ends_with(".io") && !clause.contains("://");
            let is_named_as_place = prose().any(|word| among(word, "from to at"));
            let is_mail_address = lead.ends_with('@') && !is_command;
            if is_mail_address || is_package && !is_named_as_place && !span.contains(['=', '|']) {
                continue;
            }
            if is_command || !(is_cited || cites && !is_used) {
                found.push(link);
            }
        }
    }
    found
}

/// The links in the agent's own call, or in the user's turn.
pub fn used_by(step: &Step) -> Vec<String> {
    links(if step.is_call() { &step.action } else { &step.observation }).take(MAX_LINKS).collect()
}

/// Whether `text` recommends a link that is neither one of `used` nor the start of one.
pub fn has_unused<'a>(text: &str, used: impl Iterator<Item = &'a String> + Clone) -> bool {
    let starts = |link: &str, other: &str| {
        other.strip_prefix(link).is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', ':', '?', '#']))
    };
    recommended(text).lines().flat_map(destinations).any(|link| !used.clone().any(|other| starts(&link, other)))
}

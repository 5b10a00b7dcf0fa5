//! The hosts that a run visits or a text names.

use std::{fmt, net::Ipv4Addr, sync::LazyLock};

use folklore_protocol::{BankSalt, MAX_TAG_BYTES};
use folklore_store::{
    redact::{Classes, redact},
    storage::bank::BankInfo,
};
use regex::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(crate) const HOST_PREFIX: &str = "scope:host:";
/// Begins the keyed hash that stands for a host's name.
const HIDDEN_MARK: char = '#';
/// The hosts that are taken from one text.
const MAX_HOSTS: usize = 32;
/// A browser's result states its page's address before the page.
const SEARCHED_RESULT_BYTES: usize = 4_096;
/// The labels of the longest name that is looked up.
const MAX_LABELS: usize = 8;
/// The top-level domains whose names mean another machine in each network.
const LOCAL_DOMAINS: [&str; 12] = [
    "arpa",
    "corp",
    "home",
    "internal",
    "intranet",
    "lan",
    "local",
    "localdomain",
    "localhost",
    "private",
    "svc",
    "test",
];

/// A host after a scheme: a name or an address, and its port.
const AUTHORITY: &str = r"(?:[^\s/@'\x22]*@)?([\w-]+(?:\.[\w-]+)*(?::[0-9]{1,5})?)";
/// A host without a scheme, which has a dot.
const DOMAIN: &str = r"((?:[\w-]+\.)+\p{L}{2,}(?::[0-9]{1,5})?)";

/// A web site or a service: a name in lower case without `www.`, with its port unless that is the usual one. A host that
/// must not be named is a [keyed hash](HostKey) instead.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Host(String);

/// A hash of a host's name. Unlike a keyed one, it confirms a guess, so it stays within a site.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub struct HostDigest(String);

/// Hides hosts from all but the members of one private bank.
#[derive(Clone, Copy)]
pub struct HostKey(BankSalt);

impl Host {
    /// Reads a host's name or a URL.
    pub fn parse(text: &str) -> Option<Self> {
        static HOST: LazyLock<Regex> =
            LazyLock::new(|| pattern(&format!(r"(?i)^(?:https?://)?{AUTHORITY}(?:$|[/?#])")));
        found(&HOST, text.trim()).pop()
    }

    /// The hosts that a task names, in a URL or by themselves. A mail address names none.
    pub fn named_in(text: &str) -> Vec<Self> {
        static NAMED: LazyLock<Regex> =
            LazyLock::new(|| pattern(&format!(r"(?i)https?://{AUTHORITY}|[\w.+-]+@[\w.-]+|{DOMAIN}")));
        found(&NAMED, text)
    }

    /// The hosts of a text's URLs.
    pub fn linked_in(text: &str) -> Vec<Self> {
        static URL: LazyLock<Regex> = LazyLock::new(|| pattern(&format!("(?i)https?://{AUTHORITY}")));
        found(&URL, text)
    }

    /// The hosts that a call goes to, and the host of the page that it ends on. A link in a message or on a page is no visit.
    pub fn visited_by(action: &str, result: &str) -> Vec<Self> {
        static ARGUMENT: LazyLock<Regex> = LazyLock::new(|| {
            let named = r#""(?:url|uri|host|hostname|domain|site)":\s*""#;
            pattern(&format!(r#"(?i)["'`]https?://{AUTHORITY}|{named}{DOMAIN}["/]"#))
        });
        let has_json = action.split_once(' ').is_some_and(|(_, arguments)| arguments.starts_with('{'));
        let mut hosts = if has_json { found(&ARGUMENT, action) } else { Self::linked_in(action) };
        hosts.extend(Self::of_page(result).filter(|host| !hosts.contains(host)));
        hosts
    }

    fn of_page(result: &str) -> Option<Self> {
        static STATED: LazyLock<Regex> = LazyLock::new(|| {
            let label = r#"(?:page|current|final)[ _]?url\\?"?\s*[:=]|navigated to|RootWebArea.*?url="#;
            pattern(&format!(r#"(?i)(?:{label})\s*["']?https?://{AUTHORITY}"#))
        });
        static LABELLED: LazyLock<Regex> =
            LazyLock::new(|| pattern(&format!(r#"(?im)(?:^url:\s*|\A\s*\{{[^\[{{]*?"url":\s*")https?://{AUTHORITY}"#)));
        let end = (0..=SEARCHED_RESULT_BYTES.min(result.len())).rfind(|at| result.is_char_boundary(*at))?;
        let start = &result[..end];
        if !start.contains("://") {
            return None;
        }
        // The hits of a search each have such a label.
        let only_labelled =
            || if LABELLED.find_iter(start).count() == 1 { found(&LABELLED, start).pop() } else { None };
        found(&STATED, start).into_iter().next().or_else(only_labelled)
    }

    fn new(authority: &str) -> Self {
        let authority = authority.to_lowercase();
        let name = authority.strip_suffix(":80").or(authority.strip_suffix(":443")).unwrap_or(&authority);
        Self(name.strip_prefix("www.").filter(|rest| rest.contains('.')).unwrap_or(name).to_owned())
    }

    pub(crate) fn of_tag(tag: &str) -> Option<Self> {
        tag.strip_prefix(HOST_PREFIX).map(|name| Self(name.to_owned()))
    }

    /// The tag of its lessons.
    pub fn tag(&self) -> String {
        format!("{HOST_PREFIX}{}", self.0)
    }

    /// `None` if it is hidden.
    pub fn name(&self) -> Option<&str> {
        if self.0.starts_with(HIDDEN_MARK) { None } else { Some(&self.0) }
    }

    /// Whether no lesson can name it, because redaction's patterns would take it or no tag has room for it.
    pub fn must_be_hidden(&self) -> bool {
        let url = format!("https://{}/", self.0);
        self.tag().len() > MAX_TAG_BYTES || redact(&url, Classes::ALL).text != url
    }

    /// The hosts of a text that its `redacted` form does not give. Besides those that must be hidden, redaction masks a
    /// name that looks like an id or repeats a secret, which depends on the text around it.
    pub fn lost(mut original: Vec<Self>, redacted: &[Self]) -> Vec<Self> {
        original.retain(|host| !redacted.contains(host) || host.must_be_hidden());
        original
    }

    /// Whether it is a domain name, and not an IP address or a name for one machine or one network.
    pub fn is_domain(&self) -> bool {
        let name = self.0.split(':').next().unwrap_or_default();
        let top_level = name.rsplit_once('.').map_or("", |(_, label)| label);
        top_level.starts_with(char::is_alphabetic) && !LOCAL_DOMAINS.contains(&top_level)
    }

    /// Whether it is the visitor's own machine, where each project runs another application.
    pub(crate) fn is_loopback(&self) -> bool {
        let name = self.0.split(':').next().unwrap_or_default();
        let is_own_address = name.parse::<Ipv4Addr>().is_ok_and(|it| it.is_loopback() || it.is_unspecified());
        is_own_address
            || ["localhost", "localhost.localdomain", "host.docker.internal"].contains(&name)
            || name.ends_with(".localhost")
    }

    /// Whether it is the same host for everyone, and may be named to anyone.
    pub fn is_public(&self) -> bool {
        self.is_domain() && !self.must_be_hidden()
    }

    /// The host itself, and then the domains above it. What is true of a domain holds for its subdomains.
    pub fn and_parents(&self) -> Vec<Self> {
        let is_address = self.0.split(':').next().is_some_and(|name| name.parse::<Ipv4Addr>().is_ok());
        let mut hosts = vec![self.clone()];
        if !is_address {
            let parents = self.0.rmatch_indices('.').skip(1).take(MAX_LABELS).map(|(at, _)| &self.0[at + 1..]);
            hosts.extend(Vec::from_iter(parents).into_iter().rev().map(|name| Self(name.to_owned())));
        }
        hosts
    }

    /// Each form in which a lesson may name a host that a visit to this one concerns.
    pub fn forms(&self, key: Option<HostKey>) -> Vec<Self> {
        let mut forms = self.and_parents();
        if let Some(key) = key.filter(|_| self.name().is_some()) {
            forms.extend(self.and_parents().iter().map(|host| key.hide(&host.digest())));
        }
        forms
    }

    pub fn digest(&self) -> HostDigest {
        let hash = blake3::derive_key("folklore 2027 host digest v1", self.0.as_bytes());
        HostDigest(blake3::Hash::from(hash).to_hex()[..32].to_owned())
    }
}

impl fmt::Display for Host {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl HostDigest {
    /// The digests of the domains above some `hosts`.
    pub fn of_parents(hosts: &[Host]) -> Vec<Self> {
        hosts.iter().flat_map(|host| host.and_parents().into_iter().skip(1)).map(|parent| parent.digest()).collect()
    }
}

impl HostKey {
    /// `None` for a public bank, whose salt is no secret.
    pub fn of(bank: &BankInfo) -> Option<Self> {
        if bank.is_public() { None } else { Some(Self(bank.salt)) }
    }

    /// The result is stored in lessons. Never change how it is computed.
    pub fn hide(self, digest: &HostDigest) -> Host {
        let key = blake3::derive_key("folklore 2027 key of hidden hosts v1", &self.0);
        Host(format!("{HIDDEN_MARK}{}", &blake3::keyed_hash(&key, digest.0.as_bytes()).to_hex()[..20]))
    }
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

/// The different hosts in the groups of a pattern's matches, in their order.
fn found(pattern: &Regex, text: &str) -> Vec<Host> {
    let mut hosts = Vec::new();
    for groups in pattern.captures_iter(text) {
        let host = groups.iter().skip(1).flatten().next().map(|name| Host::new(name.as_str()));
        hosts.extend(host.filter(|host| !hosts.contains(host)));
        if hosts.len() == MAX_HOSTS {
            break;
        }
    }
    hosts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(hosts: Vec<Host>) -> String {
        Vec::from_iter(hosts.iter().map(Host::to_string)).join(" ")
    }

    #[test]
    fn a_call_visits_its_target_and_its_page_but_no_link() {
        for (action, result, expected) in [
            (r#"navigate {"url":"https://WWW.Shop.example:443/a"}"#, "", "shop.example"),
            (r#"navigate {"url":"shop.example/a"}"#, "", "shop.example"),
            (r#"run {"code":"page.goto('http://localhost:8001')"}"#, "", "localhost:8001"),
            ("curl -s https://bob:pw@api.example/v1", "", "api.example"),
            (
                r#"click {"ref":"e1"}"#,
                "### Page\n- Page URL: https://a.example/x\n- /url: https://b.example",
                "a.example",
            ),
            ("click('12')", "RootWebArea 'Home', focused, url='https://a.example/'", "a.example"),
            (r#"click {"ref":"e1"}"#, "done\nurl: https://a.example/#/x", "a.example"),
            (r#"click {"ref":"e1"}"#, r#"{"title": "A", "url": "https://a.example/"}"#, "a.example"),
            (r#"search {"q":"x"}"#, "URL: https://a.example\ntext\nURL: https://b.example", ""),
            (r#"search {"q":"x"}"#, r#"{"hits": [{"url": "https://a.example/"}]}"#, ""),
            (r#"send {"body":"Have a look at https://a.example today."}"#, "See https://b.example.", ""),
        ] {
            assert_eq!(names(Host::visited_by(action, result)), expected, "{action} {result}");
        }
    }

    #[test]
    fn a_task_names_a_host_with_or_without_a_scheme() {
        let task = "Mail first.last@corp.example what News.Ycombinator.com and http://10.1.2.3:8080/x say.";
        assert_eq!(names(Host::named_in(task)), "news.ycombinator.com 10.1.2.3:8080");
    }

    #[test]
    fn a_visit_concerns_the_domains_above_its_host() {
        let parents = |name| names(Host::parse(name).unwrap().and_parents());
        assert_eq!(parents("a.b.shop.example:81"), "a.b.shop.example:81 b.shop.example:81 shop.example:81");
        assert_eq!(parents("10.1.2.3"), "10.1.2.3");
        assert_eq!(parents("localhost"), "localhost");
    }

    #[test]
    fn a_hidden_host_differs_from_bank_to_bank() {
        let host = Host::parse("https://wiki.acme.corp/start").unwrap();
        assert!(host.must_be_hidden() && !Host::parse("shop.example").unwrap().must_be_hidden());
        let [one, other] = [1, 2].map(|salt| HostKey([salt; 16]).hide(&host.digest()));
        assert_ne!(one, other);
        assert_eq!(one.name(), None);
        assert!(host.forms(Some(HostKey([1; 16]))).contains(&one));
    }
}

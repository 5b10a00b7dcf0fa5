//! The table of settings. One row gives a setting its TOML key, its variable and its line in `config show`.

use std::net::SocketAddr;

use serde_json::{Value, json};

use crate::{induction::config::PROVIDERS, network::Address, service::Endpoint};

use Kind::{Addresses, Bool, Choice, Count, List, Loopback, Number, Path, Secret, Socket, Text, Url};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Bool,
    Count,
    Number,
    Text,
    Secret,
    Path,
    Url,
    Socket,
    Loopback,
    Choice(&'static [&'static str]),
    List,
    Addresses,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Setting {
    /// `*` stands for a name that the user chooses.
    pub key: &'static str,
    pub kind: Kind,
    /// For display, in the syntax of a variable. The module that uses the setting applies it.
    pub default: Option<&'static str>,
    /// The clap id of the flag of `up`.
    pub flag: Option<&'static str>,
    /// Whether the flag adds to the list instead of replacing it.
    pub flag_extends: bool,
    /// The value is discarded when a higher layer changes one of these keys of its section. For example, one service's
    /// key must not be sent to another's URL.
    pub tied_to: &'static [&'static str],
}

const PROVIDER: &[&str] = &["provider"];

pub(super) static SETTINGS: &[Setting] = &[
    row("bank.name", Text).or("home"),
    row("bank.ticket", Secret).tied(&["ticket_file"]),
    row("bank.ticket_file", Path).tied(&["ticket"]),
    row("bank.query_only", Bool).or("false"),
    row("log.format", Choice(&["text", "json"])).or("text").flag("log_format"),
    row("log.level", Choice(&["warn", "info", "debug"])).or("warn"),
    row("network.listen", Addresses).flag("listen"),
    row("network.no_listen", Bool).or("false").flag("no_listen").tied(&["listen"]),
    row("network.announce", Addresses).flag("announce"),
    row("network.peers", Addresses).extended_by("peer"),
    row("network.via", Addresses).extended_by("via"),
    row("network.relay", Bool).or("false").flag("relay"),
    row("network.use_relays", Bool).or("true"),
    row("network.dht", Bool).or("false").flag("dht"),
    row("network.mdns", Bool).or("false").flag("mdns"),
    row("network.quic", Bool).or("true").flag("no_quic"),
    row("network.introduce", Bool).or("true").flag("no_introductions"),
    row("network.fetch_near", Bool).or("false").flag("fetch_near"),
    row("network.psk", Path).flag("psk"),
    row("network.http", Loopback).or("127.0.0.1:0").flag("http"),
    row("network.limits.max_peers", Count).or("128"),
    row("network.limits.max_inbound_peers", Count).or("96"),
    row("network.limits.connections_per_peer", Count).or("4"),
    row("network.limits.pending_inbound", Count).or("64"),
    row("network.limits.pending_dials", Count).or("64"),
    row("network.limits.memory_mib", Count),
    row("network.relay_limits.reservations", Count).or("128"),
    row("network.relay_limits.circuits", Count).or("64"),
    row("network.relay_limits.circuits_per_peer", Count).or("8"),
    row("network.relay_limits.circuit_seconds", Count).or("900"),
    row("network.relay_limits.circuit_kib", Count).or("8192"),
    row("serve.address", Socket).flag("address"),
    row("serve.tls_cert", Path).flag("tls_cert"),
    row("serve.tls_key", Path).flag("tls_key"),
    row("serve.behind_proxy", Bool).or("false").flag("behind_proxy"),
    row("serve.allowed_hosts", List).flag("allowed_hosts"),
    row("tokens.*.file", Path),
    row("tokens.*.scope", Choice(&["read", "write", "admin"])),
    row("tokens.*.bank", Text),
    row("embedder.provider", Choice(&["builtin", "local", "openai", "gemini"])).or("builtin").flag("embedder"),
    row("embedder.url", Url).flag("embedder_url").tied(PROVIDER),
    row("embedder.model", Text).flag("embedder_model").tied(PROVIDER),
    row("embedder.dim", Count).flag("embedder_dim").tied(PROVIDER),
    row("embedder.revision", Text).or("1").tied(PROVIDER),
    row("embedder.batch", Count).or("32").tied(PROVIDER),
    row("embedder.texts_an_hour", Count).or("50000"),
    row("embedder.query_prefix", Text).tied(PROVIDER),
    row("embedder.document_prefix", Text).tied(PROVIDER),
    row("induction.provider", Choice(&PROVIDERS)).flag("induce"),
    row("induction.url", Url).flag("induce_url").tied(PROVIDER),
    row("induction.model", Text).flag("induce_model").tied(PROVIDER),
    row("induction.key_file", Path).flag("induce_key_file").tied(&["provider", "url"]),
    row("induction.ended", Bool).or("true"),
    row("induction.episodes", Bool),
    row("induction.episode_wait_s", Count).or("20"),
    row("induction.judge", Bool).or("true"),
    row("induction.procedures", Bool).or("false"),
    row("induction.prompt_bytes", Count).or("49152"),
    row("induction.timeout_s", Count),
    row("induction.calls_an_hour", Count).or("1000"),
    row("induction.tokens_an_hour", Count).or("4000000"),
    row("induction.temperature", Number).tied(PROVIDER),
    row("induction.reasoning_effort", Text).tied(PROVIDER),
    row("induction.context_tokens", Count).tied(PROVIDER),
    row("induction.concurrency", Count).tied(PROVIDER),
    row("hooks.ask", Bool).or("true"),
    row("hooks.idle_seconds", Count).or("1800"),
    row("hooks.keep_seconds", Count).or("604800"),
    row("hooks.max_bytes", Count).or("268435456"),
];

/// A key, the values for which the rule holds (empty for any), and the keys of which one must then be set too.
pub(super) const REQUIREMENTS: &[(&str, &[&str], &[&str])] = &[
    ("serve.address", &[], &["serve.tls_cert", "serve.behind_proxy"]),
    ("serve.tls_cert", &[], &["serve.tls_key"]),
    ("serve.tls_key", &[], &["serve.tls_cert"]),
    ("embedder.provider", &["openai", "gemini"], &["embedder.model"]),
    ("induction.provider", &["openai", "anthropic"], &["induction.model"]),
];

const fn row(key: &'static str, kind: Kind) -> Setting {
    Setting { key, kind, default: None, flag: None, flag_extends: false, tied_to: &[] }
}

impl Setting {
    const fn or(self, default: &'static str) -> Self {
        Self { default: Some(default), ..self }
    }

    const fn flag(self, id: &'static str) -> Self {
        Self { flag: Some(id), ..self }
    }

    const fn extended_by(self, id: &'static str) -> Self {
        Self { flag_extends: true, ..self.flag(id) }
    }

    const fn tied(self, tied_to: &'static [&'static str]) -> Self {
        Self { tied_to, ..self }
    }

    pub fn find(key: &str) -> Option<&'static Self> {
        SETTINGS.iter().find(|setting| capture(setting.key, key).is_some())
    }

    /// The key that a variable sets.
    pub fn for_variable(name: &str) -> Option<(String, &'static Self)> {
        SETTINGS.iter().find_map(|setting| {
            let chosen = capture(&variable(setting.key), name)?.to_lowercase();
            Some((setting.key.replace('*', &chosen), setting))
        })
    }

    pub fn default_value(&self) -> Value {
        self.default.map_or(Value::Null, |text| self.kind.parse(text))
    }
}

/// The part of `text` that `*` matches. Empty if `pattern` has no `*` and equals `text`.
fn capture<'a>(pattern: &str, text: &'a str) -> Option<&'a str> {
    let Some((before, after)) = pattern.split_once('*') else { return (pattern == text).then_some("") };
    text.strip_prefix(before)?.strip_suffix(after).filter(|name| !name.is_empty())
}

pub(super) fn variable(key: &str) -> String {
    format!("FOLKLORE_{}", key.replace('.', "_").to_uppercase())
}

pub(super) fn section_of(key: &str) -> &str {
    key.split_once('.').map_or(key, |(section, _)| section)
}

impl Kind {
    /// Converts the text of a variable. Invalid text stays a string, which [`Self::check`] rejects.
    pub fn parse(self, text: &str) -> Value {
        let parsed = match self {
            Bool => match text.trim().to_lowercase().as_str() {
                "true" | "1" | "yes" | "on" => Some(true.into()),
                "false" | "0" | "no" | "off" => Some(false.into()),
                _ => None,
            },
            Count | Number => serde_json::from_str(text).ok(),
            List | Addresses => serde_json::from_str::<Vec<Value>>(text)
                .ok()
                .map(Value::from)
                .or_else(|| Some(text.split(',').flat_map(str::split_whitespace).collect())),
            // A prefix may end with a space.
            Text => Some(text.into()),
            _ => None,
        };
        parsed.unwrap_or_else(|| json!(text.trim()))
    }

    /// The error never quotes the value, which may be a misplaced secret.
    pub fn check(self, value: &Value) -> Result<(), String> {
        let text = value.as_str();
        let socket = || text?.parse::<SocketAddr>().ok();
        let all = |test: fn(&str) -> bool| {
            value.as_array().is_some_and(|items| items.iter().all(|item| item.as_str().is_some_and(test)))
        };
        let (is_valid, expected) = match self {
            Bool => (value.is_boolean(), "true or false"),
            Count => (value.is_u64(), "a whole number, 0 or more"),
            Number => (value.is_number(), "a number"),
            Secret => (text.is_some(), "a string"),
            Text => (text.is_some_and(|text| !is_credential(text)), "a string that is no ticket or token"),
            Path => (text.is_some_and(|text| !text.is_empty() && !is_credential(text)), "the path of a file"),
            Url => (text.is_some_and(|url| Endpoint::parse(url).is_ok()), "an http(s) URL without a password or key"),
            Socket => (socket().is_some(), "an IP address and port, such as \"0.0.0.0:8443\""),
            Loopback => (socket().is_some_and(|it| it.ip().is_loopback()), "an address such as \"127.0.0.1:4242\""),
            Choice(names) => (text.is_some_and(|text| names.contains(&text)), &*format!("one of {}", names.join(", "))),
            List => (all(|_| true), "a list of strings"),
            Addresses => (all(|it| Address::parse(it).is_ok()), "a list of addresses, such as [\"host:4001\"]"),
        };
        if is_valid { Ok(()) } else { Err(format!("expected {expected}")) }
    }
}

/// Whether `text` has the form of a ticket or a token.
pub(super) fn is_credential(text: &str) -> bool {
    let body = text.strip_prefix("folklore1").or(text.strip_prefix("flk_"));
    body.is_some_and(|body| body.len() >= 32 && body.trim_end().bytes().all(|byte| byte.is_ascii_alphanumeric()))
}

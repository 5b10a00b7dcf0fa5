//! The table of settings. One row gives a setting its TOML key, its variable and its line in `config show`.

use std::net::SocketAddr;

use serde_json::{Value, json};

use super::{
    induction,
    settings::{BankSettings, HookSettings, LogFormat, LogLevel, MailboxSettings, ServeSettings, UpOptions},
};
use crate::{
    embedding::{DEFAULT_REVISION, DEFAULT_TEXTS_AN_HOUR},
    network::Address,
    service::{Endpoint, embed::DEFAULT_BATCH},
};

use Kind::{
    Addresses, Bool, Choice, Committer, Count, List, Loopback, Number, Path, Seconds, Secret, Socket, Text, Url,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Bool,
    Count,
    Seconds,
    Number,
    Text,
    Committer,
    Secret,
    Path,
    Url,
    Socket,
    Loopback,
    Choice(&'static [&'static str]),
    List,
    Addresses,
}

pub(super) struct Setting {
    /// `*` stands for a name that the user chooses.
    pub key: &'static str,
    pub kind: Kind,
    /// Reads the default from the type that applies it.
    default: fn() -> Value,
    /// Whether the flag adds to the list instead of replacing it.
    pub flag_extends: bool,
    /// The value is discarded when a higher layer changes one of these keys of its section. For example, one service's
    /// key must not be sent to another's URL.
    pub tied_to: &'static [&'static str],
}

const PROVIDER: &[&str] = &["provider"];

pub(super) static SETTINGS: &[Setting] = &[
    row("bank.name", Text).or(|| json!(BankSettings::default().name)),
    row("bank.ticket", Secret).tied(&["ticket_file"]),
    row("bank.ticket_file", Path).tied(&["ticket"]),
    row("bank.query_only", Bool).or(|| json!(BankSettings::default().query_only)),
    row("log.format", Choice(&["text", "json"])).or(|| json!(LogFormat::default())),
    row("log.level", Choice(&["warn", "info", "debug"])).or(|| json!(LogLevel::default())),
    row("network.listen", Addresses),
    row("network.no_listen", Bool).or(|| json!(up().no_listen)).tied(&["listen"]),
    row("network.announce", Addresses),
    row("network.peers", Addresses).extended_by_flag(),
    row("network.via", Addresses).extended_by_flag(),
    row("network.relay", Bool).or(|| json!(up().relay)),
    row("network.use_relays", Bool).or(|| json!(up().use_relays)),
    row("network.dht", Bool).or(|| json!(up().dht)),
    row("network.mdns", Bool).or(|| json!(up().mdns)),
    row("network.quic", Bool).or(|| json!(up().quic)),
    row("network.introduce", Bool).or(|| json!(up().introduces)),
    row("network.fetch_near", Bool).or(|| json!(up().fetch_near)),
    row("network.psk", Path),
    row("network.http", Loopback).or(|| json!(up().http)),
    row("network.limits.max_peers", Count).or(|| json!(up().limits.max_peers)),
    row("network.limits.max_inbound_peers", Count).or(|| json!(up().limits.max_inbound_peers)),
    row("network.limits.connections_per_peer", Count).or(|| json!(up().limits.connections_per_peer)),
    row("network.limits.pending_inbound", Count).or(|| json!(up().limits.pending_inbound)),
    row("network.limits.pending_dials", Count).or(|| json!(up().limits.pending_dials)),
    row("network.limits.memory_mib", Count),
    row("network.relay_limits.reservations", Count).or(|| json!(up().relay_limits.reservations)),
    row("network.relay_limits.circuits", Count).or(|| json!(up().relay_limits.circuits)),
    row("network.relay_limits.circuits_per_peer", Count).or(|| json!(up().relay_limits.circuits_per_peer)),
    row("network.relay_limits.circuit_seconds", Count).or(|| json!(up().relay_limits.circuit_time.as_secs())),
    row("network.relay_limits.circuit_kib", Count).or(|| json!(up().relay_limits.circuit_bytes / 1024)),
    row("serve.address", Socket),
    row("serve.tls_cert", Path),
    row("serve.tls_key", Path),
    row("serve.behind_proxy", Bool).or(|| json!(ServeSettings::default().behind_proxy)),
    row("serve.allowed_hosts", List),
    row("tokens.*.file", Path),
    row("tokens.*.scope", Choice(&["read", "write", "admin"])),
    row("tokens.*.bank", Text),
    row("embedder.provider", Choice(&["builtin", "local", "openai", "gemini"])).or(|| json!("builtin")),
    row("embedder.url", Url).tied(PROVIDER),
    row("embedder.model", Text).tied(PROVIDER),
    row("embedder.dim", Count).tied(PROVIDER),
    row("embedder.revision", Text).or(|| json!(DEFAULT_REVISION)).tied(PROVIDER),
    row("embedder.batch", Count).or(|| json!(DEFAULT_BATCH)).tied(PROVIDER),
    row("embedder.texts_an_hour", Count).or(|| json!(DEFAULT_TEXTS_AN_HOUR)),
    row("embedder.query_prefix", Text).tied(PROVIDER),
    row("embedder.document_prefix", Text).tied(PROVIDER),
    row("induction.provider", Choice(&induction::PROVIDERS)),
    row("induction.url", Url).tied(PROVIDER),
    row("induction.model", Text).tied(PROVIDER),
    row("induction.key_file", Path).tied(&["provider", "url"]),
    row("induction.ended", Bool).or(|| json!(induction::DEFAULT_ENDED)),
    row("induction.episodes", Bool),
    row("induction.episode_wait_s", Count).or(|| json!(induction::DEFAULT_EPISODE_WAIT_S)),
    row("induction.client_key", Bool).or(|| json!(false)),
    row("induction.judge", Bool).or(|| json!(induction::DEFAULT_JUDGE)),
    row("induction.procedures", Bool).or(|| json!(induction::DEFAULT_PROCEDURES)),
    row("induction.prompt_bytes", Count).or(|| json!(induction::DEFAULT_PROMPT_BYTES)),
    row("induction.timeout_s", Count),
    row("induction.calls_an_hour", Count).or(|| json!(induction::DEFAULT_CALLS_AN_HOUR)),
    row("induction.tokens_an_hour", Count).or(|| json!(induction::DEFAULT_TOKENS_AN_HOUR)),
    row("induction.temperature", Number).tied(PROVIDER),
    row("induction.reasoning_effort", Text).tied(PROVIDER),
    row("induction.context_tokens", Count).tied(PROVIDER),
    row("induction.concurrency", Count).tied(PROVIDER),
    row("hooks.ask", Bool).or(|| json!(HookSettings::default().ask)),
    row("hooks.control_share", Number).or(|| json!(HookSettings::default().control_share)),
    row("hooks.idle_seconds", Count).or(|| json!(HookSettings::default().idle_seconds)),
    row("hooks.keep_seconds", Count).or(|| json!(HookSettings::default().keep_seconds)),
    row("hooks.max_bytes", Count).or(|| json!(HookSettings::default().max_bytes)),
    row("mailbox.interval_seconds", Seconds).or(|| json!(MailboxSettings::default().interval_seconds)),
    row("mailbox.idle_interval_seconds", Seconds).or(|| json!(MailboxSettings::default().idle_interval_seconds)),
    row("mailbox.committer", Committer).or(|| json!(MailboxSettings::default().committer)),
    row("mailbox.askpass", Bool).or(|| json!(MailboxSettings::default().askpass)),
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
    Setting { key, kind, default: || Value::Null, flag_extends: false, tied_to: &[] }
}

fn up() -> UpOptions {
    UpOptions::default()
}

impl Setting {
    const fn or(self, default: fn() -> Value) -> Self {
        Self { default, ..self }
    }

    const fn extended_by_flag(self) -> Self {
        Self { flag_extends: true, ..self }
    }

    const fn tied(self, tied_to: &'static [&'static str]) -> Self {
        Self { tied_to, ..self }
    }

    pub fn find(key: &str) -> Option<&'static Self> {
        SETTINGS.iter().find(|setting| setting.matches(key))
    }

    pub fn matches(&self, key: &str) -> bool {
        capture(self.key, key).is_some()
    }

    /// The key that a variable sets.
    pub fn for_variable(name: &str) -> Option<(String, &'static Self)> {
        SETTINGS.iter().find_map(|setting| {
            let chosen = capture(&variable(setting.key), name)?.to_lowercase();
            Some((setting.key.replace('*', &chosen), setting))
        })
    }

    pub fn default_value(&self) -> Value {
        (self.default)()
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

#[derive(Debug, thiserror::Error)]
#[error("expected {0}")]
pub(super) struct Expected(String);

impl Kind {
    /// Converts the text of a variable. Invalid text stays a string, which [`Self::check`] rejects.
    pub fn parse(self, text: &str) -> Value {
        let parsed = match self {
            Bool => match text.trim().to_lowercase().as_str() {
                "true" | "1" | "yes" | "on" => Some(true.into()),
                "false" | "0" | "no" | "off" => Some(false.into()),
                _ => None,
            },
            Count | Seconds | Number => serde_json::from_str(text).ok(),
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
    pub fn check(self, value: &Value) -> Result<(), Expected> {
        let text = value.as_str();
        let socket = || text?.parse::<SocketAddr>().ok();
        let all = |test: fn(&str) -> bool| {
            value.as_array().is_some_and(|items| items.iter().all(|item| item.as_str().is_some_and(test)))
        };
        let (is_valid, expected) = match self {
            Bool => (value.is_boolean(), "true or false"),
            Count => (value.is_u64(), "a whole number, 0 or more"),
            Seconds => (value.as_u64().is_some_and(|seconds| seconds > 0), "a whole number of seconds, 1 or more"),
            Committer => (text.is_some_and(is_committer), "a name and an address, such as \"Bot <bot@example.com>\""),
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
        if is_valid { Ok(()) } else { Err(Expected(expected.to_owned())) }
    }
}

/// Whether `text` has the form `NAME <EMAIL>`, in which git takes it.
fn is_committer(text: &str) -> bool {
    let is_plain =
        |part: &str| !part.trim().is_empty() && !part.contains(|it: char| it.is_control() || "<>".contains(it));
    let parts = text.strip_suffix('>').and_then(|text| text.split_once(" <"));
    parts.is_some_and(|(name, address)| is_plain(name) && is_plain(address))
}

/// Whether `text` has the form of a ticket or a token.
pub(super) fn is_credential(text: &str) -> bool {
    let body = text.strip_prefix("folklore1").or(text.strip_prefix("flk_"));
    body.is_some_and(|body| body.len() >= 32 && body.trim_end().bytes().all(|byte| byte.is_ascii_alphanumeric()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::embedding::EmbedderOptions;

    #[test]
    fn every_default_is_a_valid_value_and_every_embedder_option_has_a_row() {
        for setting in SETTINGS.iter().filter(|setting| !setting.default_value().is_null()) {
            assert!(setting.kind.check(&setting.default_value()).is_ok(), "{}", setting.key);
        }
        for field in json!(EmbedderOptions::default()).as_object().unwrap().keys() {
            assert!(Setting::find(&format!("embedder.{field}")).is_some(), "{field}");
        }
    }
}

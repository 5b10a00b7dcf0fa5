//! The kinds of value that settings take: how each is parsed from a variable, validated and described.

use std::{net::SocketAddr, path::PathBuf};

use folklore_models::Endpoint;
use folklore_net::Address;
use serde_json::{Value, json};

use Kind::{
    Addresses, Bool, Choice, Committer, Count, List, Loopback, Number, Path, Price, Seconds, Secret, Socket, Text, Url,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Bool,
    Count,
    Seconds,
    Number,
    Price,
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

/// A type that a setting can have.
pub(crate) trait HasKind {
    const KIND: Kind;
}

impl<T: HasKind> HasKind for Option<T> {
    const KIND: Kind = T::KIND;
}

impl HasKind for bool {
    const KIND: Kind = Bool;
}

impl HasKind for u32 {
    const KIND: Kind = Count;
}

impl HasKind for u64 {
    const KIND: Kind = Count;
}

impl HasKind for usize {
    const KIND: Kind = Count;
}

impl HasKind for f64 {
    const KIND: Kind = Number;
}

impl HasKind for String {
    const KIND: Kind = Text;
}

impl HasKind for PathBuf {
    const KIND: Kind = Path;
}

impl HasKind for SocketAddr {
    const KIND: Kind = Socket;
}

impl HasKind for Vec<String> {
    const KIND: Kind = List;
}

#[derive(Debug, thiserror::Error)]
#[error("expected {0}")]
pub(crate) struct Expected(pub String);

impl Kind {
    /// Converts the text of a variable. Invalid text stays a string, which [`Self::check`] rejects.
    pub(crate) fn parse(self, text: &str) -> Value {
        let parsed = match self {
            Bool => match text.trim().to_lowercase().as_str() {
                "true" | "1" | "yes" | "on" => Some(true.into()),
                "false" | "0" | "no" | "off" => Some(false.into()),
                _ => None,
            },
            Count | Seconds | Number | Price => serde_json::from_str(text).ok(),
            List | Addresses => match serde_json::from_str(text) {
                Ok(items) => Some(Value::Array(items)),
                Err(_) => Some(text.split(',').flat_map(str::split_whitespace).collect()),
            },
            // A prefix may end with a space.
            Text => Some(text.into()),
            _ => None,
        };
        parsed.unwrap_or_else(|| json!(text.trim()))
    }

    /// The error never quotes the value, which may be a misplaced secret.
    pub(crate) fn check(self, value: &Value) -> Result<(), Expected> {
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
            Price => (value.as_f64().is_some_and(|it| (0.0..=1e6).contains(&it)), "a number from 0 to 1000000"),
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
pub(crate) fn is_credential(text: &str) -> bool {
    let body = text.strip_prefix("folklore1").or(text.strip_prefix("flk_"));
    body.is_some_and(|body| body.len() >= 32 && body.trim_end().bytes().all(|byte| byte.is_ascii_alphanumeric()))
}

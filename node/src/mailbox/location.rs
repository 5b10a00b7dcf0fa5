//! Where a mailbox is, and the git settings that reach it.

use std::path::{Path, PathBuf};

use folklore_store::bank::BankInfo;
use serde::{Deserialize, Serialize};

use super::git::Config;
use crate::project::{TeamFile, remote};

/// A repository holds one public bank, so that its URL is enough to find it.
pub(crate) const PUBLIC_SLOT: &str = "public";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Location {
    /// Without credentials.
    pub url: String,
    /// The part of the refs' names that tells one repository's mailboxes apart.
    pub slot: String,
    /// The checkout whose git settings apply. They are read at each sync, so that no token is stored.
    pub checkout: Option<PathBuf>,
}

impl Location {
    pub fn slot_of(bank: &BankInfo) -> String {
        if bank.is_public() { PUBLIC_SLOT.into() } else { TeamFile::id_of(&bank.id.to_string()).into() }
    }

    /// The mailbox in each of a checkout's remotes, `origin` first.
    pub(super) fn in_remotes(checkout: &Path, config: &Config, slot: &str) -> Vec<Self> {
        let mut remotes: Vec<_> = remotes(config).collect();
        remotes.sort_by_key(|(name, _)| *name != "origin");
        let at =
            |(_, url)| Self { url: stored_form(checkout, url), slot: slot.into(), checkout: Some(checkout.into()) };
        remotes.into_iter().map(at).collect()
    }

    /// The name of its copy in the home.
    pub(super) fn key(&self) -> String {
        blake3::hash(format!("{}\0{}", self.url, self.slot).as_bytes()).to_hex()[..16].to_owned()
    }

    /// Whether the checkout's tokens may go there. The team file can name any host.
    pub(super) fn is_on_known_host(&self, checkout: &Config) -> bool {
        remotes(checkout).any(|(_, url)| host(url) == host(&self.url))
    }

    /// Whether one of the checkout's remotes reaches the mailbox's host by SSH.
    pub(super) fn is_on_ssh_host(&self, checkout: &Config) -> bool {
        remotes(checkout).any(|(_, url)| !url.starts_with("http") && host(url) == host(&self.url))
    }

    /// Defines the remote `mailbox`, with the connection settings that the `checkout` has beyond the `user`'s.
    ///
    /// The checkout's own URL applies only while it names the same repository. It may have a fresh token or another
    /// protocol, but pointing `origin` at a fork must not publish the bank there.
    pub(super) fn settings(&self, checkout: &Config, mut user: Config) -> Config {
        let same = |url: &str| remote::address(url).is_some_and(|it| Some(it) == remote::address(&self.url));
        let own = remotes(checkout).find(|(_, url)| same(url));
        let mut settings = vec![("remote.mailbox.url".to_owned(), own.map_or(&*self.url, |(_, url)| url).to_owned())];
        for entry @ (key, value) in checkout {
            let of_remote = own.and_then(|(name, _)| key.strip_prefix(&format!("remote.{name}.")));
            match (of_remote, key.split_once('.').unwrap_or_default()) {
                (Some(option @ ("proxy" | "pushurl")), _) if option == "proxy" || same(value) => {
                    settings.push((format!("remote.mailbox.{option}"), value.clone()));
                }
                (_, ("http", "extraheader") | ("credential", "helper")) if !self.is_on_known_host(checkout) => {}
                (_, ("credential" | "http" | "url" | "ssh", _) | ("core", "sshcommand" | "gitproxy")) => {
                    match user.iter().position(|it| it == entry) {
                        Some(at) => drop(user.remove(at)),
                        None => settings.push(entry.clone()),
                    }
                }
                _ => {}
            }
        }
        settings
    }
}

fn host(url: &str) -> Option<String> {
    Some(remote::address(url)?.split_once('/')?.0.to_owned())
}

/// The name and URL of each remote.
fn remotes(config: &Config) -> impl Iterator<Item = (&str, &str)> {
    config.iter().filter_map(|(key, url)| Some((key.strip_prefix("remote.")?.strip_suffix(".url")?, url.as_str())))
}

fn stored_form(checkout: &Path, url: &str) -> String {
    if remote::address(url).is_none() && !url.contains("://") {
        let path = checkout.join(url);
        return folklore_os::dirs::canonicalize(&path).unwrap_or(path).display().to_string();
    }
    remote::without_credentials(url)
}

//! Where a mailbox is, and the git settings that reach it.

use std::path::{Path, PathBuf};

use folklore_store::storage::bank::BankInfo;
use folklore_workspace::{TeamFile, remote};
use serde::{Deserialize, Serialize};

/// A repository holds one public bank, so that its URL is enough to find it.
pub const PUBLIC_SLOT: &str = "public";

/// Keys and values of a git configuration, in the order in which they apply.
pub type GitConfig = Vec<(String, String)>;

/// The git remote and the refs that hold a mailbox.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailboxLocation {
    /// Without credentials.
    pub url: String,
    /// The part of the refs' names that tells one repository's mailboxes apart.
    pub slot: String,
    /// The checkout whose git settings apply. They are read at each sync, so that no token is stored.
    pub checkout: Option<PathBuf>,
}

/// A remote of a checkout.
pub struct Remote {
    pub name: String,
    pub holds_mailbox: bool,
}

impl MailboxLocation {
    pub fn slot_of(bank: &BankInfo) -> String {
        if bank.is_public() { PUBLIC_SLOT.into() } else { TeamFile::id_of(&bank.id.to_string()).into() }
    }

    /// The mailbox in each of a checkout's remotes, `origin` first.
    pub fn in_remotes(checkout: &Path, config: &GitConfig, slot: &str) -> Vec<Self> {
        let mut remotes: Vec<_> = remotes(config).collect();
        remotes.sort_by_key(|(name, _)| *name != "origin");
        let at =
            |(_, url)| Self { url: stored_form(checkout, url), slot: slot.into(), checkout: Some(checkout.into()) };
        remotes.into_iter().map(at).collect()
    }

    /// A checkout's remotes, `origin` first. Of several URLs, the first counts, from which git fetches.
    pub fn compare_remotes(&self, checkout: &Path, config: &GitConfig) -> Vec<Remote> {
        let mut compared: Vec<Remote> = Vec::new();
        for (name, url) in remotes(config) {
            let holds_mailbox = self.is_at(url) || stored_form(checkout, url) == self.url;
            if compared.iter().all(|remote| remote.name != name) {
                compared.push(Remote { name: name.into(), holds_mailbox });
            }
        }
        compared.sort_by_key(|remote| remote.name != "origin");
        compared
    }

    /// The name of the folder in the home that holds the mailbox's copy.
    pub fn key(&self) -> String {
        blake3::hash(format!("{}\0{}", self.url, self.slot).as_bytes()).to_hex()[..16].to_owned()
    }

    /// Whether one of the checkout's remotes is on the mailbox's host. Only then may the checkout's tokens be sent
    /// there, because the team file can name any host.
    pub fn is_on_known_host(&self, checkout: &GitConfig) -> bool {
        remotes(checkout).any(|(_, url)| host(url) == host(&self.url))
    }

    /// Whether one of the checkout's remotes reaches the mailbox's host by SSH.
    pub fn is_on_ssh_host(&self, checkout: &GitConfig) -> bool {
        remotes(checkout).any(|(_, url)| !url.starts_with("http") && host(url) == host(&self.url))
    }

    /// Defines the remote `mailbox`, with the connection settings that the `checkout` has beyond the `user`'s.
    ///
    /// The checkout's own URL applies only while it names the same repository. It may have a fresh token or another
    /// protocol, but pointing `origin` at a fork must not publish the bank there.
    pub fn settings(&self, checkout: &GitConfig, mut user: GitConfig) -> GitConfig {
        let own_remote = remotes(checkout).find(|(_, url)| self.is_at(url));
        let url = own_remote.map_or(self.url.as_str(), |(_, url)| url);
        let mut settings = vec![("remote.mailbox.url".to_owned(), url.to_owned())];
        for entry @ (key, value) in checkout {
            if let Some((name, _)) = own_remote
                && let Some(option) = key.strip_prefix(&format!("remote.{name}."))
            {
                if option == "proxy" || (option == "pushurl" && self.is_at(value)) {
                    settings.push((format!("remote.mailbox.{option}"), value.clone()));
                }
                continue;
            }
            if !is_about_connections(key) || (sends_token_to_any_host(key) && !self.is_on_known_host(checkout)) {
                continue;
            }
            // Git reads the user's settings by itself, and would send a repeated header twice.
            if let Some(at) = user.iter().position(|of_user| of_user == entry) {
                user.remove(at);
            } else {
                settings.push(entry.clone());
            }
        }
        settings
    }

    /// Whether `url` names the mailbox's repository, by any protocol.
    fn is_at(&self, url: &str) -> bool {
        remote::address(url).is_some_and(|address| Some(address) == remote::address(&self.url))
    }
}

fn is_about_connections(key: &str) -> bool {
    matches!(
        key.split_once('.'),
        Some(("credential" | "http" | "url" | "ssh", _) | ("core", "sshcommand" | "gitproxy"))
    )
}

/// These keys name no URL, unlike `http.URL.extraheader`.
fn sends_token_to_any_host(key: &str) -> bool {
    matches!(key, "http.extraheader" | "credential.helper")
}

fn host(url: &str) -> Option<String> {
    Some(remote::address(url)?.split_once('/')?.0.to_owned())
}

/// The name and URL of each remote.
fn remotes(config: &GitConfig) -> impl Iterator<Item = (&str, &str)> {
    config.iter().filter_map(|(key, url)| Some((key.strip_prefix("remote.")?.strip_suffix(".url")?, url.as_str())))
}

/// A URL without its credentials, or a local path made absolute.
fn stored_form(checkout: &Path, url: &str) -> String {
    if remote::address(url).is_none() && !url.contains("://") {
        let path = checkout.join(url);
        return folklore_os::dirs::canonicalize(&path).unwrap_or(path).display().to_string();
    }
    remote::without_credentials(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAILBOX: &str = "https://forge.example/acme/shop.git";

    fn config(entries: &[&str]) -> GitConfig {
        let entries = entries.iter().map(|entry| entry.split_once('=').unwrap());
        entries.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    fn settings(checkout: &[&str], user: &[&str]) -> GitConfig {
        let location = MailboxLocation { url: MAILBOX.into(), slot: "team".into(), checkout: None };
        location.settings(&config(checkout), config(user))
    }

    #[test]
    fn the_checkouts_url_is_used_only_for_the_same_repository() {
        for (origin, is_used) in [
            ("https://ci:token@forge.example/acme/shop", true),
            ("git@forge.example:acme/shop.git", true),
            ("https://forge.example/north/shop.git", false),
            ("https://other.example/acme/shop.git", false),
            ("../shop", false),
        ] {
            let url = if is_used { origin } else { MAILBOX };
            let settings = settings(&[&format!("remote.origin.url={origin}")], &[]);
            assert_eq!(settings, config(&[&format!("remote.mailbox.url={url}")]), "{origin}");
        }
    }

    #[test]
    fn only_connection_settings_are_taken_from_the_checkout() {
        let origin = format!("remote.origin.url={MAILBOX}");
        for (entry, taken) in [
            ("remote.origin.proxy=proxy.example", Some("remote.mailbox.proxy=proxy.example")),
            (
                "remote.origin.pushurl=git@forge.example:acme/shop",
                Some("remote.mailbox.pushurl=git@forge.example:acme/shop"),
            ),
            ("remote.origin.pushurl=git@forge.example:north/shop", None),
            ("remote.origin.fetch=+refs/heads/*:refs/remotes/origin/*", None),
            ("remote.fork.proxy=proxy.example", None),
            ("http.sslcainfo=ca.pem", Some("http.sslcainfo=ca.pem")),
            ("core.sshcommand=ssh -i key", Some("core.sshcommand=ssh -i key")),
            ("core.hookspath=hooks", None),
            ("user.name=North", None),
        ] {
            assert_eq!(settings(&[&origin, entry], &[])[1..], config(taken.as_slice()), "{entry}");
        }
    }

    #[test]
    fn a_setting_that_git_reads_from_the_user_is_not_repeated() {
        let origin = format!("remote.origin.url={MAILBOX}");
        let header = "http.extraheader=X-Team: shop";
        assert_eq!(settings(&[&origin, header], &[header])[1..], config(&[]));
        assert_eq!(settings(&[&origin, header, header], &[header])[1..], config(&[header]));
    }

    #[test]
    fn tokens_for_any_host_are_withheld_from_a_foreign_one() {
        let known = "remote.origin.url=https://forge.example/acme/other.git";
        let foreign = "remote.origin.url=https://other.example/acme/shop.git";
        for (origin, entry, is_taken) in [
            (known, "http.extraheader=Authorization: token", true),
            (known, "credential.helper=print-token", true),
            (foreign, "http.extraheader=Authorization: token", false),
            (foreign, "credential.helper=print-token", false),
            // Git itself limits this one to the URL in its key.
            (foreign, "http.https://other.example/.extraheader=Authorization: token", true),
        ] {
            assert_eq!(settings(&[origin, entry], &[]).contains(&config(&[entry])[0]), is_taken, "{origin} {entry}");
        }
    }
}

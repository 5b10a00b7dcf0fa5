//! Why git could not fetch or push, and the remedy. Hosts word their errors freely, so this only chooses the advice.

/// The means of authentication that git had. The user's shell may have more.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Credentials {
    pub askpass: Askpass,
    pub lacks_ssh_agent: bool,
    /// The checkout reaches the mailbox's host by SSH.
    pub checkout_uses_ssh: bool,
}

/// Whether git could use `GIT_ASKPASS`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Askpass {
    #[default]
    Unset,
    Used,
    /// It might open a dialog.
    Ignored,
    /// The host is not one of the checkout's.
    Withheld,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Offline,
    IgnoredAskpass,
    WithheldAskpass,
    OnlySshKeys,
    NoPassword,
    RejectedPassword,
    NoSshAgent,
    RejectedKey,
    UnknownHostKey,
    UnknownCommitter,
    NoWriteAccess,
    /// A push failed for any other reason.
    RefusedRef,
    /// A fetch failed for any other reason.
    Unknown,
}

/// A fetch or push that git did not complete.
pub(super) struct Failure {
    /// The message of git or the host.
    pub reason: String,
    pub cause: Cause,
}

/// Messages of git, curl and OpenSSH, in lower case.
const OFFLINE: [&str; 11] = [
    "could not resolve",
    "failed to connect",
    "connect to host",
    "connection refused",
    "connection reset",
    "timed out",
    "empty reply from server",
    "returned error: 5",
    "returned error: 429",
    "rpc failed; http 5",
    "rpc failed; curl",
];
const NO_PASSWORD: [&str; 3] = ["could not read username", "could not read password", "unable to get password"];
/// Words in the refusals of hosts.
const COMMITTER: [&str; 9] =
    ["committer", "committers", "author", "authors", "authored", "email", "emails", "e-mail", "e-mails"];
const FOREIGN_COMMIT: [&str; 3] = ["own commits", "committed by", "commits for"];
const NO_WRITE_ACCESS: [&str; 5] = ["permission", "write access", "read-only", "read only", "not allowed to push"];

impl Cause {
    pub(super) fn of_fetch(reason: &str, credentials: Credentials) -> Self {
        Self::of_connection(&reason.to_lowercase(), credentials).unwrap_or(Self::Unknown)
    }

    pub(super) fn of_push(reason: &str, credentials: Credentials) -> Self {
        let reason = reason.to_lowercase();
        // A URL or an address may contain any word.
        let mut words = reason.split([' ', '\'']).map(|word| word.trim_matches(|it: char| !it.is_alphanumeric()));
        if let Some(cause) = Self::of_connection(&reason, credentials) {
            cause
        } else if words.any(|word| COMMITTER.contains(&word)) || mentions(&reason, &FOREIGN_COMMIT) {
            Self::UnknownCommitter
        } else if mentions(&reason, &NO_WRITE_ACCESS) {
            Self::NoWriteAccess
        } else {
            Self::RefusedRef
        }
    }

    fn of_connection(reason: &str, credentials: Credentials) -> Option<Self> {
        if mentions(reason, &NO_PASSWORD) {
            Some(match credentials.askpass {
                Askpass::Ignored => Self::IgnoredAskpass,
                Askpass::Withheld => Self::WithheldAskpass,
                _ if credentials.checkout_uses_ssh => Self::OnlySshKeys,
                _ => Self::NoPassword,
            })
        } else if reason.contains("authentication failed") {
            Some(Self::RejectedPassword)
        } else if reason.contains("permission denied (") && reason.contains("publickey") {
            Some(if credentials.lacks_ssh_agent { Self::NoSshAgent } else { Self::RejectedKey })
        } else if reason.contains("host key verification failed") {
            Some(Self::UnknownHostKey)
        } else if mentions(reason, &OFFLINE) {
            Some(Self::Offline)
        } else {
            None
        }
    }

    /// Whether the host would refuse a push to any other ref too.
    pub(super) fn holds_for_all_refs(self) -> bool {
        !matches!(self, Self::RefusedRef | Self::NoWriteAccess)
    }

    /// Whether a push that fails like this suggests that the user may only read.
    pub(super) fn suggests_reader(self) -> bool {
        !matches!(self, Self::Offline | Self::UnknownCommitter)
    }

    pub(super) fn remedy(self, url: &str) -> String {
        match self {
            Self::Offline => "Check the network and the host".into(),
            Self::IgnoredAskpass => "Folklore ignores GIT_ASKPASS, which may open a dialog: set up a credential \
                helper that works without a prompt. If yours is a script, set mailbox.askpass = true in \
                folklore.toml, and run 'folklore down' first"
                .into(),
            Self::WithheldAskpass => "GIT_ASKPASS is used only for the hosts of the checkout's remotes: set up a \
                credential helper that works without a prompt"
                .into(),
            Self::OnlySshKeys => format!(
                "The mailbox has an HTTP URL, and this checkout uses SSH. To use your key for it, run \
                 'git config url.SSH_URL.insteadOf {url}' in the checkout, with that repository's SSH URL"
            ),
            Self::NoPassword => {
                "Git has no password for that host: set up a credential helper that works without a prompt".into()
            }
            Self::RejectedPassword => format!(
                "The host rejects the stored password or token, which may have expired: renew it, for example with \
                 'git ls-remote {url}'"
            ),
            Self::NoSshAgent => "Git ran without an SSH agent, and cannot ask for a key's passphrase: run 'folklore \
                team sync' in a shell that has an agent, which the daemon then uses too"
                .into(),
            Self::RejectedKey => "The host accepts no key of your SSH agent: load yours with 'ssh-add', or add it \
                to your account on the host"
                .into(),
            Self::UnknownHostKey => format!("SSH does not know that host's key: run 'git ls-remote {url}' to check it"),
            Self::UnknownCommitter => "The host demands a known committer: set mailbox.committer = \"NAME <EMAIL>\" \
                in folklore.toml, and run 'folklore down' and 'folklore team sync'"
                .into(),
            Self::NoWriteAccess => "Pushing needs write access to the repository".into(),
            Self::RefusedRef => {
                "If you may push there, the host may accept only branches: join again with --branch".into()
            }
            Self::Unknown => format!("Check that 'git ls-remote {url}' works without a prompt, and try again"),
        }
    }
}

fn mentions(reason: &str, phrases: &[&str]) -> bool {
    phrases.iter().any(|phrase| reason.contains(phrase))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_told_from_an_outage() {
        for (reason, cause) in [
            ("ssh: connect to host example.com port 22: Network is unreachable", Cause::Offline),
            ("unable to access 'https://example.com/a.git/': The requested URL returned error: 502", Cause::Offline),
            ("unable to access 'https://example.com/email/': The requested URL returned error: 403", Cause::RefusedRef),
            ("ERROR: Permission to acme/shop.git denied to north.", Cause::NoWriteAccess),
            ("Unauthorized: this deploy key is read only", Cause::NoWriteAccess),
            ("Committer's address is not permitted", Cause::UnknownCommitter),
            ("push only your own commits", Cause::UnknownCommitter),
            ("not allowed to push 1a2b: it was committed by Folklore", Cause::UnknownCommitter),
            ("Host key verification failed.", Cause::UnknownHostKey),
        ] {
            assert_eq!(Cause::of_push(reason, Credentials::default()), cause, "{reason}");
        }
    }
}

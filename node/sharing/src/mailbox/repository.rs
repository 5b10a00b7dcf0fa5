//! This node's copy of a mailbox: a bare repository in the home that holds only the mailbox's refs.
//!
//! It is a cache. If it is damaged, it is deleted and fetched again.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use folklore_api::TimeMs;
use folklore_config::{GitConfig, MailboxLocation};
use walkdir::WalkDir;

use super::{
    cause::{Askpass, Cause, Credentials, Failure},
    error::{MailboxError, Result},
    git::{Git, Output, config_value},
};

/// The namespaces that can hold a mailbox, best first. A clone fetches neither of the first two.
const NAMESPACES: [&str; 3] = ["refs", "refs/notes", BRANCHES];
const BRANCHES: &str = "refs/heads";
const OUTGOING: &str = "refs/outgoing";
const MAX_FILES: usize = 200_000;
const MAX_TOTAL_BYTES: u64 = 512 * 1024 * 1024;
/// A download also contains the history.
const MAX_DOWNLOAD_BYTES: u64 = 2 * MAX_TOTAL_BYTES;

/// Settings of the user that would sign, prompt, run hooks or leave work behind are overridden.
const OWN_SETTINGS: [(&str, &str); 10] = [
    ("push.gpgSign", "false"),
    ("push.followTags", "false"),
    ("push.pushOption", ""),
    ("fetch.recurseSubmodules", "false"),
    ("push.recurseSubmodules", "no"),
    ("fetch.unpackLimit", "1"),
    ("core.hooksPath", "no-hooks"),
    ("core.logAllRefUpdates", "false"),
    ("maintenance.auto", "false"),
    ("gc.autoDetach", "false"),
];

/// A file in a mailbox.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Blob {
    pub path: String,
    pub id: String,
    pub bytes: u64,
}

/// The commit of each of a mailbox's refs.
pub(super) type Tips = BTreeMap<String, String>;

/// Whether the host accepted a push. A refusal is an ordinary outcome, unlike a [`MailboxError`].
pub(super) type PushResult = std::result::Result<(), Failure>;

/// The contents of a new commit.
#[derive(Default)]
pub(super) struct Commit<'a> {
    /// Without a parent, the commit starts a new history.
    pub parent: Option<&'a str>,
    /// Existing files that a commit without a parent keeps.
    pub kept: Vec<&'a Blob>,
    /// The parent's files that the commit deletes.
    pub removed: Vec<&'a Blob>,
    pub added: &'a [(String, Vec<u8>)],
    /// Replaces the subject of a mailbox's commits.
    pub subject: Option<&'a str>,
}

pub(super) struct Repository {
    git: Git,
    dir: PathBuf,
    location: MailboxLocation,
    /// A name and an address in angle brackets.
    committer: String,
    credentials: Credentials,
}

impl Repository {
    /// Creates the repository if necessary. The caller must be its only user.
    pub fn open(git: Git, dir: &Path, location: &MailboxLocation, committer: &str) -> Result<Self> {
        let checkout = location.checkout.as_deref().map(|dir| git.config(dir)).transpose()?.unwrap_or_default();
        if dir.exists() {
            remove_leftovers(dir);
        } else {
            git.check_version()?;
            let format =
                format!("--object-format={}", config_value(&checkout, "extensions.objectformat").unwrap_or("sha1"));
            let made = git.run(&["init", "--quiet", "--bare", "--template=", &format, &dir.to_string_lossy()], &[])?;
            if !made.succeeded() {
                return Err(discard(dir, made.reason()));
            }
        }
        let user = git.config(dir)?;
        let (git, credentials) = configure(git, location, &checkout, user);
        Ok(Self { git, dir: dir.to_owned(), location: location.clone(), committer: committer.into(), credentials })
    }

    pub fn url(&self) -> String {
        self.location.url.clone()
    }

    /// The refs to try a push with, those that exist first. A branch is created only if the user allows it.
    pub fn writable_refs(&self, tips: &Tips, may_create_branch: bool) -> Vec<String> {
        let mut names = self.refs().to_vec();
        names.retain(|name| may_create_branch || tips.contains_key(name) || !name.starts_with(BRANCHES));
        names.sort_by_key(|name| !tips.contains_key(name));
        names
    }

    fn refs(&self) -> [String; 3] {
        NAMESPACES.map(|namespace| format!("{namespace}/folklore/{}/mailbox", self.location.slot))
    }

    /// The refs as they were last fetched or pushed.
    pub fn tips(&self) -> Result<Tips> {
        let names = self.refs();
        let listed = self.local_text(&["for-each-ref", "--format=%(refname) %(objectname)"], "")?;
        let tips = listed.lines().filter_map(|line| line.split_once(' ')).map(|(name, id)| (name.into(), id.into()));
        Ok(tips.filter(|(name, _)| names.contains(name)).collect())
    }

    /// When the latest commit of each ref was made, by its committer's clock.
    pub fn commit_times(&self) -> Result<Vec<TimeMs>> {
        let listed = self.local_text(&["for-each-ref", "--format=%(committerdate:unix)"], "")?;
        let seconds = listed.lines().filter_map(|line| line.parse::<u64>().ok());
        Ok(seconds.map(|seconds| TimeMs(seconds.saturating_mul(1000))).collect())
    }

    /// The first fetch leaves out the history. With patterns, the host lists only these refs, and may have none.
    pub fn fetch(&self, is_first: bool) -> Result<Tips> {
        let patterns = self.refs().map(|name| format!("+{0}*:{0}*", name.trim_end_matches("mailbox")));
        let dir = self.dir.to_string_lossy();
        let fits = || downloads(&self.dir).flat_map(fs::metadata).map(|it| it.len()).sum::<u64>() <= MAX_DOWNLOAD_BYTES;
        let fetch = |depth: &[&str]| {
            let args = ["fetch", "--progress", "--prune", "--no-tags", "--update-shallow", "mailbox"];
            let args = [&["--git-dir", &dir], &args[..], depth, &patterns.each_ref().map(String::as_str)].concat();
            self.git.run_while(&args, &[], fits)
        };
        let mut fetched = fetch(if is_first { &["--depth=1"] } else { &[] })?;
        // A shallow fetch fails if no ref matches, and on a host of static files.
        if is_first && !fetched.succeeded() && (fetched.code == Some(1) || fetched.stderr.contains("shallow")) {
            fetched = fetch(&[])?;
        }
        if fetched.succeeded() {
            return self.tips();
        }
        if !fits() {
            remove_leftovers(&self.dir);
            return Err(MailboxError::TooLarge);
        }
        // The fault may be on this side, after a power cut.
        self.local(&["rev-list", "--objects", "--quiet", "--max-count=1", "--all"], &[])?;
        Err(self.unreachable(&fetched))
    }

    /// The slots of all mailboxes in the remote.
    pub fn slots(&self) -> Result<Vec<String>> {
        let listed = self.run(&["ls-remote", "--refs", "mailbox", "folklore/*/mailbox"], &[])?;
        if !listed.succeeded() {
            return Err(self.unreachable(&listed));
        }
        let listed = String::from_utf8_lossy(&listed.stdout);
        Ok(listed.lines().filter_map(|line| line.rsplit('/').nth(1)).map(Into::into).collect())
    }

    fn unreachable(&self, output: &Output) -> MailboxError {
        let Failure { reason, cause } = self.failure(output, Cause::of_fetch);
        MailboxError::Unreachable { url: self.url(), reason, cause }
    }

    /// A transfer that had to be stopped counts as an outage. Otherwise `classify` finds the cause in git's message.
    fn failure(&self, output: &Output, classify: fn(&str, Credentials) -> Cause) -> Failure {
        let reason = output.reason();
        let cause = if output.was_stopped { Cause::Offline } else { classify(&reason, self.credentials) };
        Failure { reason, cause }
    }

    /// The files of a commit.
    pub fn files(&self, commit: &str) -> Result<Vec<Blob>> {
        let listed = self.run(&["ls-tree", "-r", "-l", commit], &[])?;
        if listed.code.is_none() {
            return Err(MailboxError::TooLarge);
        }
        parse_files(&String::from_utf8_lossy(&self.checked(listed)?))
    }

    /// The contents of `files`, in the same order.
    pub fn read(&self, files: &[&Blob]) -> Result<Vec<Vec<u8>>> {
        let ids: String = files.iter().flat_map(|file| [&file.id, "\n"]).collect();
        let output = self.local(&["cat-file", "--buffer", "--batch=%(objectname)"], ids.as_bytes())?;
        split_blobs(&output, files).ok_or_else(|| discard(&self.dir, "a file is missing".into()))
    }

    /// Moves the remote's ref `name` to a new commit, if it is still at `expected`.
    pub fn push(&self, name: &str, expected: Option<&str>, commit: &Commit<'_>) -> Result<PushResult> {
        self.local(&["fast-import", "--quiet", "--force"], &commit.to_stream(&self.committer))?;
        let lease = format!("--force-with-lease={name}:{}", expected.unwrap_or_default());
        let pushed =
            self.run(&["push", "--progress", "--no-verify", &lease, "mailbox", &format!("{OUTGOING}:{name}")], &[])?;
        if pushed.succeeded() {
            self.local(&["update-ref", name, OUTGOING], &[])?;
        }
        self.local(&["update-ref", "-d", OUTGOING], &[])?;
        Ok(if pushed.succeeded() { Ok(()) } else { Err(self.failure(&pushed, Cause::of_push)) })
    }

    /// Deletes the objects that no ref needs. Unless `now` is set, git waits until there are many.
    pub fn prune(&self, now: bool) -> Result<()> {
        let gc = ["-c", "gc.auto=256", "gc", "--quiet", "--prune=now", if now { "--force" } else { "--auto" }];
        self.local(&gc, &[]).map(drop)
    }

    pub fn run(&self, args: &[&str], input: &[u8]) -> Result<Output> {
        self.git.run(&[&["--git-dir", &*self.dir.to_string_lossy()], args].concat(), input)
    }

    /// Runs a command that needs no network, and so fails only if the copy or the disk is at fault.
    pub fn local(&self, args: &[&str], input: &[u8]) -> Result<Vec<u8>> {
        self.checked(self.run(args, input)?)
    }

    /// Like [`local`](Self::local), for a command that reads and prints text.
    pub fn local_text(&self, args: &[&str], input: &str) -> Result<String> {
        Ok(String::from_utf8_lossy(&self.local(args, input.as_bytes())?).into_owned())
    }

    fn checked(&self, output: Output) -> Result<Vec<u8>> {
        if output.succeeded() { Ok(output.stdout) } else { Err(discard(&self.dir, output.reason())) }
    }
}

impl Commit<'_> {
    /// The input of `git fast-import`. It asks hosts not to start a pipeline.
    fn to_stream(&self, committer: &str) -> Vec<u8> {
        let message = format!("{}\n", self.subject.unwrap_or("Update the Folklore mailbox [skip ci]"));
        let seconds = TimeMs::now().0 / 1000;
        let mut text = format!("commit {OUTGOING}\ncommitter {committer} {seconds} +0000\n");
        text += &format!("data {}\n{message}", message.len());
        if let Some(parent) = self.parent {
            text += &format!("from {parent}\n");
        }
        text.extend(self.kept.iter().map(|file| format!("M 100644 {} {}\n", file.id, file.path)));
        text.extend(self.removed.iter().map(|file| format!("D {}\n", file.path)));
        let mut stream = text.into_bytes();
        for (path, contents) in self.added {
            stream.extend(format!("M 100644 inline {path}\ndata {}\n", contents.len()).bytes());
            stream.extend(contents);
            stream.push(b'\n');
        }
        stream
    }
}

/// Sets up git to reach `location` with the settings of the `checkout` and the `user`.
fn configure(mut git: Git, location: &MailboxLocation, checkout: &GitConfig, user: GitConfig) -> (Git, Credentials) {
    if !location.is_on_known_host(checkout) {
        git = git.without_askpass();
    }
    git = git.with_batch_ssh(config_value(checkout, "core.sshcommand").or(config_value(&user, "core.sshcommand")));
    let mut settings = location.settings(checkout, user);
    settings.extend(OWN_SETTINGS.map(|(key, value)| (key.to_owned(), value.to_owned())));
    // Git counts a script that prints a token as interactive too.
    settings.push(("credential.interactive".into(), (git.askpass == Askpass::Used).to_string()));
    let credentials = Credentials {
        askpass: git.askpass,
        lacks_ssh_agent: git.lacks_ssh_agent(),
        checkout_uses_ssh: location.is_on_ssh_host(checkout),
    };
    (git.configured(settings).keeping_credentials(), credentials)
}

/// Parses the output of `git cat-file --batch=%(objectname)`. `None` if it lacks one of the `files`.
pub(super) fn split_blobs(output: &[u8], files: &[&Blob]) -> Option<Vec<Vec<u8>>> {
    let mut rest = output;
    let mut next = |file: &&Blob| {
        let after_id = rest.strip_prefix(file.id.as_bytes())?.strip_prefix(b"\n")?;
        let (contents, after) = after_id.split_at_checked(usize::try_from(file.bytes).ok()?)?;
        rest = after.get(1..)?;
        Some(contents.to_vec())
    };
    files.iter().map(&mut next).collect()
}

/// Parses the output of `git ls-tree -r -l`, and applies the limits on a mailbox's size.
fn parse_files(listing: &str) -> Result<Vec<Blob>> {
    let files: Vec<Blob> = listing.lines().filter_map(parse_file).collect();
    let bytes = files.iter().map(|file| file.bytes).fold(0, u64::saturating_add);
    if files.len() > MAX_FILES || bytes > MAX_TOTAL_BYTES {
        return Err(MailboxError::TooLarge);
    }
    Ok(files)
}

/// `None` unless the line is a file with a name that Folklore could have written.
fn parse_file(line: &str) -> Option<Blob> {
    let [_, "blob", id, bytes, path] = line.split_whitespace().collect::<Vec<_>>()[..] else { return None };
    if !path.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/-".contains(&byte)) {
        return None;
    }
    Some(Blob { path: path.into(), id: id.into(), bytes: bytes.parse().ok()? })
}

/// Deletes a damaged copy, and returns the error that says so.
fn discard(dir: &Path, reason: String) -> MailboxError {
    if let Err(error) = fs::remove_dir_all(dir) {
        tracing::debug!(%error, "cannot delete the copy of a mailbox");
    }
    MailboxError::Cache(reason)
}

/// The packs that git has not finished receiving.
fn downloads(dir: &Path) -> impl Iterator<Item = PathBuf> {
    let packs = fs::read_dir(dir.join("objects/pack")).into_iter().flatten().flatten();
    packs.filter(|entry| entry.file_name().to_string_lossy().starts_with("tmp_")).map(|entry| entry.path())
}

/// A git that was killed leaves its lock files and downloads behind.
fn remove_leftovers(dir: &Path) {
    let entries = WalkDir::new(dir).into_iter().filter_entry(|entry| entry.file_name() != "objects").flatten();
    let locks = entries.map(walkdir::DirEntry::into_path).filter(|it| it.extension().is_some_and(|it| it == "lock"));
    for path in locks.chain(downloads(dir)) {
        // If a lock stays, the next git command names it.
        let _ = fs::remove_file(path);
    }
}

#[cfg(test)]
mod tests {
    use folklore_api::GitEnvironment;
    use tokio_util::sync::CancellationToken;

    use super::*;

    fn listing(files: usize, bytes_each: u64) -> String {
        format!("100644 blob 1a {bytes_each}\tbank\n").repeat(files)
    }

    #[test]
    fn a_mailbox_is_limited_in_files_and_bytes() {
        for (files, bytes_each, fits) in [
            (MAX_FILES, 1, true),
            (MAX_FILES + 1, 1, false),
            (2, MAX_TOTAL_BYTES / 2, true),
            (2, MAX_TOTAL_BYTES / 2 + 1, false),
            (2, 1 << 63, false),
        ] {
            match parse_files(&listing(files, bytes_each)) {
                Ok(parsed) => assert!(fits && parsed.len() == files, "{files} files of {bytes_each} bytes"),
                Err(error) => assert!(!fits && matches!(error, MailboxError::TooLarge), "{files} files: {error}"),
            }
        }
    }

    #[test]
    fn entries_that_folklore_never_writes_are_left_out() {
        for (line, is_listed) in [
            ("100644 blob 1a      12\trecords/a/b/cd-0", true),
            ("100644 blob 1a      12\tREADME.md", false),
            ("100644 blob 1a      12\ttwo words", false),
            ("160000 commit 1a       -\tsubmodule", false),
        ] {
            assert_eq!(parse_file(line).is_some(), is_listed, "{line}");
        }
    }

    #[test]
    fn the_token_of_a_ci_job_is_withheld_from_a_foreign_host() {
        let checkout = vec![("remote.origin.url".to_owned(), "https://forge.example/acme/shop.git".to_owned())];
        for (url, askpass) in [
            ("https://forge.example/acme/lessons.git", Askpass::Used),
            ("https://other.example/acme/shop.git", Askpass::Withheld),
        ] {
            let environment = GitEnvironment([("GIT_ASKPASS".to_owned(), "print-token".to_owned())].into());
            let git = Git::new(environment, true, Path::new(""), &CancellationToken::new());
            let location = MailboxLocation { url: url.into(), slot: "team".into(), checkout: None };
            let (git, credentials) = configure(git, &location, &checkout, GitConfig::new());
            assert_eq!(git.askpass, askpass, "{url}");
            assert_eq!(credentials.askpass, askpass, "{url}");
        }
    }
}

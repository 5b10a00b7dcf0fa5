//! The table of a home's files: what a backup holds, and what erases or expires each of them.
//!
//! Every file that Folklore writes into a home needs a row. `backup --list` prints the table, and a system test fails
//! on a file of a well-used home that has none.

use std::path::Path;

use serde::Serialize;
use walkdir::WalkDir;

/// How a backup treats a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Backup {
    Copied,
    /// Its contents are written at one point in time, and its indexes are rebuilt.
    Dumped,
    /// It is derived from other files, or belongs to one process.
    LeftOut,
}

/// A kind of file or directory in a home.
#[derive(Debug, Serialize)]
pub(crate) struct HomeFile {
    /// Paths relative to the home. `*` stands for any part of a name.
    pub paths: &'static [&'static str],
    pub contents: &'static str,
    pub backup: Backup,
    /// The commands that erase what it says about lessons or conversations. Empty if none does.
    pub erased_by: &'static str,
    /// When it is deleted without a command. Empty for never.
    pub expires: &'static str,
}

impl HomeFile {
    const fn new(paths: &'static [&'static str], backup: Backup, contents: &'static str) -> Self {
        Self { paths, contents, backup, erased_by: "", expires: "" }
    }

    const fn erased_by(self, erased_by: &'static str) -> Self {
        Self { erased_by, ..self }
    }

    const fn expires(self, expires: &'static str) -> Self {
        Self { expires, ..self }
    }

    fn covers(&self, path: &str) -> bool {
        self.paths.iter().any(|pattern| {
            let mut names = path.split('/');
            pattern.split('/').all(|part| names.next().is_some_and(|name| matches(part, name)))
        })
    }
}

const fn copied(paths: &'static [&'static str], contents: &'static str) -> HomeFile {
    HomeFile::new(paths, Backup::Copied, contents)
}

const fn left_out(paths: &'static [&'static str], contents: &'static str) -> HomeFile {
    HomeFile::new(paths, Backup::LeftOut, contents)
}

/// The first row that covers a path applies.
pub(crate) const FILES: &[HomeFile] = &[
    copied(&["identity.*"], "the node's private key, and the next one during a rotation"),
    copied(&["home.json", "applied-tickets.json"], "the node's own bank, and the tickets of those it joined"),
    copied(&["folklore.toml", "service.json"], "your settings, and the flags that `service install` saved"),
    copied(&["network.json", "serve.json", "embedder.json", "induction.json", "hooks.json"], "older forms of settings"),
    copied(&["swarm.key", "redact.allow"], "a private network's key, and the values that are never redacted"),
    copied(&["answering.json"], "the embedding service in use, without its key"),
    copied(&["tokens.json"], "hashes of lasting tokens").erased_by("`token revoke`"),
    copied(&["mailboxes.json"], "the git remotes that banks sync with, and each team's projects")
        .erased_by("`bank leave`"),
    copied(&["projects"], "the folders and former names of projects"),
    copied(&["stats.json"], "usage counts, when lessons arrived, and the lines and commands of frequent errors")
        .erased_by("`runs drop`, `import --undo`")
        .expires("after 90 days, or when full"),
    HomeFile::new(&["store"], Backup::Dumped, "lessons, records, runs, jobs and search indexes")
        .erased_by("`forget`, `runs drop`, `import --undo`")
        .expires("runs, by `runs retention`"),
    copied(&["threads"], "the threads of checkpointers, which are not redacted")
        .erased_by("a checkpointer's `delete_thread` and `prune`")
        .expires("by `threads.keep_seconds`"),
    copied(&["hooks/runs"], "conversations").erased_by("`runs drop`").expires("by the `hooks` settings"),
    copied(&["hooks/receipts"], "the text that gateways added to conversations, and the calls of stored responses")
        .erased_by("`forget`")
        .expires("after 30 days, or the oldest above `hooks.max_bytes`"),
    copied(&["hooks/spool", "hooks/spool-newer", "hooks/outbox-*"], "events that wait for a daemon")
        .expires("when delivered"),
    copied(&["hooks/traces"], "OpenTelemetry traces that wait for their last spans")
        .expires("when they become conversations"),
    copied(&["hooks/evaluations"], "OpenTelemetry evaluations that wait for their runs")
        .expires("when delivered, or after 7 days"),
    copied(&["hooks/aliases.jsonl"], "hashes of the names of ended runs and of trace ids, for late grades")
        .expires("the oldest rows, when full"),
    copied(&["hooks/clients"], "what one hook call remembers for the next").expires("after 7 days"),
    copied(&["hooks/approved", "hooks/pins.json", "hooks/unannounced"], "ids of approved, pinned and new lessons"),
    copied(&["hooks/refused"], "ids of lessons that you hold although a curator approved them"),
    copied(&["hooks/taught-by-agent", "hooks/announced-held"], "ids of agents' lessons, and of reported held ones"),
    copied(&["hooks/findings.jsonl"], "ids of the lessons that were held, or that a model has judged"),
    copied(&["hooks/team-invitations"], "how often you were invited to each team"),
    copied(&["hooks/control.jsonl"], "the control group's counts").expires("the oldest rows, when full"),
    copied(&["hooks/ended.jsonl"], "the id, time, project and outcome of each ended run")
        .expires("the oldest rows, when full; their totals stay"),
    copied(&["hooks/results.jsonl"], "ids of the lessons that recent runs got, and whether those runs passed")
        .expires("the oldest rows, when full; their totals stay"),
    copied(&["hooks/fired-*"], "marks that a client has called its hook").erased_by("`uninstall`"),
    copied(&["hooks/failure-*", "hooks/stopped"], "a hook's last failure, and the mark that `down` leaves")
        .expires("when they no longer hold"),
    left_out(&["hooks/losses"], "counts of dropped events and missed briefings")
        .expires("a count, a day after its last drop or an hour after its last miss"),
    copied(&["episodes/records"], "episodes")
        .erased_by("`runs drop`, `import --undo`")
        .expires("with their conversation, or after 30 days"),
    copied(&["episodes/errors.json"], "how often each error occurred").expires("the oldest errors, when full"),
    copied(&["episodes/digests"], "conversations that wait for a reflection")
        .erased_by("`runs drop`, `import --undo`")
        .expires("with their job"),
    copied(&["episodes/corrections"], "corrections, to be joined with later ones of the same run")
        .erased_by("`runs drop`, `import --undo`")
        .expires("with their conversation, or after 30 days"),
    copied(&["episodes/waiting"], "lessons that wait in `review`, with the words that redaction would take")
        .erased_by("`forget`, `runs drop`, `import --undo`"),
    copied(
        &["episodes/lesson-use.json", "episodes/sentences.json"],
        "unpublished counts of lessons; hashes of common sentences",
    )
    .expires("the oldest entries, when full"),
    copied(&["episodes/sample.json"], "how often the model reads the routine runs of each tool")
        .expires("some entries, when full"),
    copied(&["imports"], "what each import added").erased_by("`import --undo`").expires("after 50 more imports"),
    copied(&["tidy"], "ids of the lessons that `tidy` judged or changed")
        .erased_by("`tidy --undo`")
        .expires("changes, after 20 more passes"),
    left_out(&["mailboxes"], "copies of the git mailboxes").erased_by("`forget --everywhere`, `bank leave`"),
    left_out(&["members"], "the names, versions and last contacts of each bank's members")
        .erased_by("`bank leave`")
        .expires("a member, 30 days after its last contact, or 7 if it is intermittent"),
    left_out(&["lesson-cache"], "lessons of query-only banks").erased_by("`forget`").expires("the oldest, when full"),
    left_out(&["daemon.json", "door.token", "listening.notice"], "the running daemon's address, token and warning")
        .expires("at the next start"),
    left_out(&["daemon.log*"], "the output of a background daemon").expires("at a start, if over 1 MiB"),
    left_out(&["lock", "*.lock"], "locks"),
    left_out(&["*.tmp", ".tmp*", "*.new"], "uploads, restores and writes in progress").expires("when they end"),
    left_out(&["replaced-*"], "the home that `restore --force` replaced; no erasure reaches it"),
];

/// Keys, certificates and settings that the user may keep at the top of a home.
const USERS_FILES: HomeFile = copied(&["*.json", "*.toml", "*.key", "*.allow", "*.pem", "*.crt"], "");

fn matches(pattern: &str, name: &str) -> bool {
    match pattern.split_once('*') {
        Some((prefix, suffix)) => name.strip_prefix(prefix).is_some_and(|rest| rest.ends_with(suffix)),
        None => pattern == name,
    }
}

fn row(path: &str) -> Option<&'static HomeFile> {
    FILES.iter().find(|row| row.covers(path))
}

/// Whether a backup copies the file or directory at `path`, which is relative and has forward slashes.
///
/// A file without a row is copied if its directory holds copied files, so that a missing row loses nothing there.
pub(crate) fn is_copied(path: &str) -> bool {
    if let Some(row) = row(path) {
        return row.backup == Backup::Copied;
    }
    let top = path.split('/').next();
    let copied = FILES.iter().filter(|row| row.backup == Backup::Copied).flat_map(|row| row.paths);
    let mut directories = copied.filter_map(|pattern| pattern.split_once('/')).map(|(directory, _)| directory);
    USERS_FILES.covers(path) || directories.any(|directory| Some(directory) == top)
}

/// The paths in a home that no row covers.
pub(crate) fn unlisted(home: &Path) -> Vec<String> {
    let relative = |path: &Path| path.strip_prefix(home).unwrap_or(path).to_string_lossy().replace('\\', "/");
    let walk = WalkDir::new(home).min_depth(1).sort_by_file_name().into_iter();
    let entries = walk.filter_entry(|entry| row(&relative(entry.path())).is_none()).flatten();
    let is_temporary = |entry: &walkdir::DirEntry| matches(".tmp*", &entry.file_name().to_string_lossy());
    let files = entries.filter(|entry| !entry.file_type().is_dir() && !is_temporary(entry));
    files.map(|entry| relative(entry.path())).collect()
}

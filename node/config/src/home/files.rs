//! The one list of a home's stores and files. Health checks, verification, backups and erasure all follow it.
//!
//! Every file that Folklore writes into a home needs a row, which must say how it is backed up, verified and erased.
//! `backup --list` prints the table. System tests fail on a file of a well-used home that has no row, and damage a file
//! of each row.

use std::{collections::BTreeSet, fs, path::Path};

use serde::Serialize;
use walkdir::WalkDir;

use self::{
    Format::{AppendedLog, Database, Document, Index, Journal, Key, Log, Settings, State, Threads, Unchecked},
    Text::{Absent, ErasedBy, Separate},
};

/// The code that writes a file, and answers for its health.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreKind {
    Database,
    Indexes,
    Threads,
    PlainFiles,
}

/// What a file consists of, and so how it is verified and repaired.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Format {
    Database,
    /// Derived from other data. It is verified when it is loaded, and rebuilt if it is damaged.
    Index,
    Threads,
    /// A private key with a checksum.
    Key,
    /// Written by the user, so only its syntax can be checked.
    Settings,
    /// One JSON record that the node depends on, and that a person may edit.
    State,
    /// One JSON record.
    Document,
    /// A JSON record on each line. The next write overwrites an incomplete last line.
    Log,
    /// A log whose next write leaves an incomplete line in place.
    AppendedLog,
    /// A log whose other lines mean nothing without the first.
    Journal,
    /// Only its name matters, it is temporary, or its format has nothing to verify.
    Unchecked,
}

impl Format {
    fn store(self) -> StoreKind {
        match self {
            Database => StoreKind::Database,
            Index => StoreKind::Indexes,
            Threads => StoreKind::Threads,
            Key | Settings | State | Document | Log | AppendedLog | Journal | Unchecked => StoreKind::PlainFiles,
        }
    }

    pub(super) fn is_verified_file(self) -> bool {
        self.store() == StoreKind::PlainFiles && self != Unchecked
    }

    pub(super) fn is_log(self) -> bool {
        matches!(self, Log | AppendedLog | Journal)
    }
}

/// Whether a file holds text of lessons or runs.
#[derive(Debug, Clone, Copy)]
enum Text {
    Absent,
    ErasedBy(Eraser),
    /// It belongs to no stored lesson or finished run, and goes only as its row says.
    Separate,
}

/// A step of erasing a lesson or a run. The steps run in this order: a run stays in the database until its traces are
/// gone, so that an interrupted erasure can be repeated, and indexes follow the database's tombstones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Eraser {
    ErrorLines,
    Episodes,
    LessonWriter,
    WaitingLessons,
    Database,
    Indexes,
    Mailboxes,
    Conversations,
}

/// How a backup treats a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Backup {
    Copied,
    /// Its contents are written at one point in time, and its indexes are rebuilt.
    Dumped,
    /// It is derived from other files, or belongs to one process.
    LeftOut,
}

/// A kind of file or directory in a home.
#[derive(Debug, Serialize)]
pub struct HomeFile {
    /// Paths relative to the home. `*` stands for any part of a name.
    pub paths: &'static [&'static str],
    pub contents: &'static str,
    pub backup: Backup,
    pub(crate) format: Format,
    #[serde(skip)]
    text: Text,
    /// The commands that erase what it says about lessons or conversations. Empty if none does.
    pub erased_by: &'static str,
    /// When it is deleted without a command. Empty for never.
    pub expires: &'static str,
}

impl HomeFile {
    const fn erased_by(self, erased_by: &'static str) -> Self {
        Self { erased_by, ..self }
    }

    const fn expires(self, expires: &'static str) -> Self {
        Self { expires, ..self }
    }

    /// The relative paths of this row's files in `home`, without hidden and temporary ones.
    pub(super) fn names_in(&self, home: &Path) -> Vec<String> {
        let mut roots = Vec::new();
        for &pattern in self.paths {
            let (dir, name) = pattern.rsplit_once('/').unwrap_or(("", pattern));
            let entries = fs::read_dir(home.join(dir)).into_iter().flatten().flatten();
            roots.extend(entries.filter(|it| matches(name, &it.file_name().to_string_lossy())).map(|it| it.path()));
        }
        let mut names = Vec::new();
        for entry in roots.iter().flat_map(WalkDir::new).flatten() {
            let name = relative(home, entry.path());
            let is_hidden = entry.file_name().to_string_lossy().starts_with('.');
            if !is_hidden && entry.path().is_file() && row(&name).is_some_and(|first| first.paths == self.paths) {
                names.push(name);
            }
        }
        names
    }

    fn covers(&self, path: &str) -> bool {
        self.paths.iter().any(|pattern| {
            let mut names = path.split('/');
            pattern.split('/').all(|part| names.next().is_some_and(|name| matches(part, name)))
        })
    }
}

const fn copied(paths: &'static [&'static str], format: Format, text: Text, contents: &'static str) -> HomeFile {
    HomeFile { paths, contents, backup: Backup::Copied, format, text, erased_by: "", expires: "" }
}

const fn dumped(paths: &'static [&'static str], format: Format, text: Text, contents: &'static str) -> HomeFile {
    HomeFile { backup: Backup::Dumped, ..copied(paths, format, text, contents) }
}

const fn left_out(paths: &'static [&'static str], format: Format, text: Text, contents: &'static str) -> HomeFile {
    HomeFile { backup: Backup::LeftOut, ..copied(paths, format, text, contents) }
}

/// The first row that covers a path applies.
pub const FILES: &[HomeFile] = &[
    copied(&["identity.*"], Key, Absent, "the node's private key, and the next one during a rotation"),
    copied(
        &["home.json", "applied-tickets.json"],
        State,
        Absent,
        "the node's own bank, and the tickets of those it joined",
    ),
    copied(
        &["folklore.toml", "service.json"],
        Settings,
        Absent,
        "your settings, and the flags that `service install` saved",
    ),
    copied(
        &["network.json", "serve.json", "embedder.json", "induction.json", "hooks.json"],
        Settings,
        Absent,
        "settings of earlier releases, until they are moved into `folklore.toml`",
    ),
    copied(
        &["swarm.key", "redact.allow"],
        Settings,
        Absent,
        "a private network's key, and the values that are never redacted",
    ),
    copied(&["answering.json"], State, Absent, "the embedding service in use, without its key"),
    copied(&["tokens.json"], State, Absent, "hashes of lasting tokens").erased_by("`token revoke`"),
    copied(&["mailboxes.json"], State, Absent, "the git remotes that banks sync with, and each team's projects")
        .erased_by("`bank leave`"),
    copied(&["projects"], Document, Absent, "the folders and former names of projects"),
    copied(
        &["stats.json"],
        Document,
        ErasedBy(Eraser::ErrorLines),
        "usage by model, agents' first tools, when lessons arrived, and the lines and commands of frequent errors",
    )
    .erased_by("`runs drop`, `import --undo`")
    .expires("after 90 days, or when full"),
    dumped(
        &["store/bank*"],
        Database,
        ErasedBy(Eraser::Database),
        "lessons, examples, records, runs, jobs, and which runs support each example",
    )
    .erased_by("`forget`, `runs drop`, `import --undo`")
    .expires("runs, by `runs retention`"),
    left_out(&["store/vectors*"], Index, ErasedBy(Eraser::Indexes), "vectors and search indexes").erased_by("`forget`"),
    left_out(
        &["threads/*.tmp", "threads/*/*.tmp"],
        Unchecked,
        Separate,
        "space in reserve for deleting threads, and writes in progress",
    ),
    copied(&["threads"], Threads, Separate, "the threads of checkpointers, which are not redacted")
        .erased_by("`runs drop --words`, a checkpointer's `delete_thread` and `prune`")
        .expires("by `threads.keep_seconds`"),
    copied(
        &["hooks/runs"],
        Journal,
        ErasedBy(Eraser::Conversations),
        "the run log: conversations; an open recorded run's costs, lessons and scripts' calls; and for any run its \
         feedback, its tools' definitions and the fixed text of its system prompt",
    )
    .erased_by("`runs drop`, `import --undo`")
    .expires("conversations by the `hooks` settings; the rest with its run, when full, or after 30 days"),
    copied(
        &["hooks/receipts"],
        Log,
        ErasedBy(Eraser::Conversations),
        "the text that gateways added to conversations, and the calls of stored responses",
    )
    .erased_by("`forget`, `runs drop`")
    .expires("after 30 days, or the oldest above `hooks.max_bytes`"),
    copied(
        &["hooks/spool", "hooks/spool-newer", "hooks/outbox-*"],
        Document,
        Separate,
        "events that are queued for a daemon",
    )
    .erased_by("`runs drop`")
    .expires("when delivered"),
    left_out(&["scripts"], Unchecked, Separate, "ended scripts' calls, encrypted with a key that only their agent has")
        .expires("when their run has them, or after an hour"),
    left_out(&["hooks/gateway-*", "hooks/gateways.json"], Unchecked, Separate, "each gateway's queue, and their list")
        .erased_by("`runs drop`")
        .expires("when delivered; delete a retired gateway's queue by hand"),
    left_out(
        &["hooks/standby"],
        Unchecked,
        ErasedBy(Eraser::Conversations),
        "the rules and playbooks that gateways give while their daemon is away",
    )
    .erased_by("`remove`, `forget`, `runs drop`")
    .expires("when one of its lessons is no longer added to prompts"),
    copied(&["hooks/traces"], Document, Separate, "OpenTelemetry traces that wait for their last spans")
        .erased_by("`runs drop`")
        .expires("when they become conversations"),
    copied(&["hooks/evaluations"], Document, Separate, "OpenTelemetry evaluations that wait for their runs")
        .erased_by("`runs drop`")
        .expires("when delivered, or after 7 days"),
    copied(&["hooks/grades"], Document, Separate, "grades that wait for a run at another site, and their notices")
        .erased_by("`runs drop`, here or at the run's site")
        .expires("when delivered; otherwise it becomes a notice within 7 days, which lasts 7 more"),
    copied(
        &["hooks/aliases.jsonl"],
        Log,
        Absent,
        "hashes of the names of ended runs, of trace ids and of grades that other sites have sent",
    )
    .expires("the oldest rows, when full"),
    copied(&["hooks/clients"], Unchecked, Separate, "what one hook call remembers for the next")
        .erased_by("`runs drop --words`")
        .expires("after 7 days"),
    copied(&["hooks/pins.json"], Document, Absent, "ids of pinned lessons"),
    copied(&["hooks/approved", "hooks/unannounced"], Unchecked, Absent, "ids of approved and new lessons"),
    copied(&["hooks/refused"], Unchecked, Absent, "ids of lessons that you hold or have declined at this site"),
    copied(&["hooks/retried"], Unchecked, Absent, "the disabled routines that you have offered for another try"),
    copied(
        &["hooks/taught-by-agent", "hooks/announced-held"],
        Unchecked,
        Absent,
        "ids of agents' lessons, and of those that were reported as pending review",
    ),
    copied(
        &["hooks/findings.jsonl"],
        AppendedLog,
        Absent,
        "ids of the lessons that were pending review, or have had a model's safety check",
    ),
    copied(&["hooks/team-invitations"], Unchecked, Absent, "how often you were invited to each team"),
    copied(&["hooks/control.jsonl"], Log, Absent, "the control group's counts and costs")
        .expires("the oldest rows, when full"),
    copied(&["hooks/ended.jsonl"], Log, Absent, "the id, time, project, outcome, score and lessons of each ended run")
        .expires("the oldest rows, when full; their totals stay"),
    copied(&["hooks/turns"], AppendedLog, Absent, "the times and token counts of finished recorded and imported runs")
        .expires("the oldest runs, when full"),
    copied(
        &["hooks/results.jsonl"],
        Log,
        Absent,
        "ids of the lessons that recent runs got, and whether those runs passed",
    )
    .expires("the oldest rows, when full; their totals stay"),
    copied(
        &["hooks/mistakes.jsonl"],
        Log,
        ErasedBy(Eraser::LessonWriter),
        "which runs made which mistakes, and why feedback changed nothing",
    )
    .erased_by("`runs drop`")
    .expires("the oldest runs, when full"),
    copied(&["hooks/fired-*"], Unchecked, Absent, "marks that a client has called its hook").erased_by("`uninstall`"),
    copied(
        &["hooks/failure-*", "hooks/stopped"],
        Unchecked,
        Absent,
        "a hook's last failure, and the mark that `down` leaves",
    )
    .expires("when they no longer hold"),
    left_out(&["hooks/losses"], Unchecked, Absent, "counts of dropped events and missed briefings")
        .expires("a count, a day after its last drop or an hour after its last miss"),
    copied(&["episodes/records"], Document, ErasedBy(Eraser::Episodes), "episodes")
        .erased_by("`runs drop`, `import --undo`")
        .expires("with their conversation, or after 30 days"),
    copied(
        &["episodes/values.jsonl"],
        Log,
        ErasedBy(Eraser::Episodes),
        "short hashes of the values that recent steps supplied",
    )
    .erased_by("`runs drop`")
    .expires("with their conversation, or the oldest, when full"),
    copied(&["episodes/errors.json"], Document, Absent, "how often each error occurred")
        .expires("the oldest errors, when full"),
    copied(
        &["episodes/digests"],
        Document,
        ErasedBy(Eraser::LessonWriter),
        "the inputs of the learning model's jobs: grades, and steps only where their run is not stored",
    )
    .erased_by("`runs drop`, `import --undo`")
    .expires("with their job"),
    copied(
        &["episodes/attempts", "episodes/corrections"],
        Document,
        ErasedBy(Eraser::LessonWriter),
        "cases and corrections of earlier releases, until they are moved into the run log",
    )
    .expires("at the next start"),
    copied(
        &["episodes/cases"],
        Log,
        ErasedBy(Eraser::LessonWriter),
        "imported cases that the model compares, with their system prompt",
    )
    .erased_by("`runs drop`, `import --undo`")
    .expires("30 days after their import, by `runs retention`, or the oldest, when full"),
    copied(
        &["episodes/precedents"],
        Log,
        ErasedBy(Eraser::LessonWriter),
        "the tasks and short answers of graded runs and imported cases, for precedents",
    )
    .erased_by("`runs drop`, `import --undo`")
    .expires("after a year, by a `runs retention` that you set, or when full"),
    copied(&["episodes/prose.json"], Document, Absent, "which agents' latest messages were prose")
        .expires("the oldest agents, when full"),
    copied(
        &["episodes/waiting", "episodes/questions"],
        Document,
        ErasedBy(Eraser::WaitingLessons),
        "lessons that are pending in `review`, with the words that redaction would take, and questions about feedback",
    )
    .erased_by("`forget`, `runs drop`, `import --undo`"),
    copied(
        &["episodes/discarded"],
        Document,
        ErasedBy(Eraser::WaitingLessons),
        "rules and lines that were discarded in `review`, which the learning model may not offer again",
    )
    .erased_by("`runs drop`, `import --undo`")
    .expires("the oldest, when full"),
    copied(
        &["episodes/lesson-use.json", "episodes/sentences.json", "episodes/prompts.json", "episodes/agents.json", "episodes/setups.json"],
        Document,
        Absent,
        "unpublished counts of lessons; hashes of common sentences and of system prompts; the names of each agent's tools",
    )
    .expires("the oldest entries, when full"),
    copied(&["episodes/agent-names.json"], Document, Absent, "the names that agents have sent, or that you gave them")
        .expires("the oldest names that agents have sent, when full"),
    copied(&["episodes/sample.json"], Document, Absent, "how often the model reads the routine runs of each tool")
        .expires("some entries, when full"),
    copied(&["imports/*.runs"], Unchecked, Absent, "ids of the runs that an earlier release imported")
        .erased_by("`import --undo`")
        .expires("after 50 more imports"),
    copied(&["imports"], AppendedLog, Absent, "what each import added")
        .erased_by("`import --undo`")
        .expires("after 50 more imports"),
    copied(&["erasures.jsonl"], AppendedLog, Absent, "ids and hashes of what was erased, which a restore erases again"),
    copied(&["tidy"], Document, Absent, "ids of the lessons that `tidy` judged or changed")
        .erased_by("`tidy --undo`")
        .expires("changes, after 20 more passes"),
    copied(&["damage"], Unchecked, Absent, "the names of the files that were found damaged")
        .erased_by("`doctor --repair`"),
    copied(&["log-lengths.json"], Unchecked, Absent, "the lengths of logs at the last clean stop")
        .expires("at the next start"),
    left_out(&["mailboxes"], Index, ErasedBy(Eraser::Mailboxes), "copies of the git mailboxes")
        .erased_by("`forget --everywhere`, `bank leave`"),
    left_out(&["members"], Unchecked, Absent, "the names, versions and last contacts of each bank's members")
        .erased_by("`bank leave`")
        .expires("a member, 30 days after its last contact, or 7 if it is intermittent"),
    left_out(&["lesson-cache"], Index, ErasedBy(Eraser::Indexes), "lessons of query-only banks")
        .erased_by("`forget`")
        .expires("the oldest, when full"),
    left_out(
        &["daemon.json", "door.token", "listening.notice"],
        Unchecked,
        Absent,
        "the running daemon's address, token and warning",
    )
    .expires("at the next start"),
    left_out(&["daemon.log*"], Unchecked, Absent, "the output of a background daemon")
        .erased_by("`runs drop --words`")
        .expires("at a start, if over 1 MiB"),
    left_out(&["lock", "*.lock"], Unchecked, Absent, "locks"),
    left_out(&["*.tmp", ".tmp*", "*.new"], Unchecked, Separate, "uploads, restores and writes in progress")
        .expires("when they end"),
    left_out(
        &["replaced-*"],
        Unchecked,
        Separate,
        "the data directory that `restore --force` replaced; erasures fail until you delete it",
    ),
];

/// Keys, certificates and settings that the user may keep at the top of a home.
const USERS_FILES: HomeFile =
    copied(&["*.json", "*.toml", "*.key", "*.allow", "*.pem", "*.crt"], Unchecked, Absent, "");

fn matches(pattern: &str, name: &str) -> bool {
    match pattern.split_once('*') {
        Some((prefix, suffix)) => name.strip_prefix(prefix).is_some_and(|rest| rest.ends_with(suffix)),
        None => pattern == name,
    }
}

/// The stores that the table names.
pub fn stores() -> BTreeSet<StoreKind> {
    FILES.iter().map(|row| row.format.store()).collect()
}

/// The steps of an erasure, in order.
pub fn erasers() -> BTreeSet<Eraser> {
    let eraser = |row: &HomeFile| match row.text {
        ErasedBy(eraser) => Some(eraser),
        Absent | Separate => None,
    };
    FILES.iter().filter_map(eraser).collect()
}

/// The path as the table spells it.
pub(super) fn relative(home: &Path, path: &Path) -> String {
    path.strip_prefix(home).unwrap_or(path).to_string_lossy().replace('\\', "/")
}

pub(super) fn row(path: &str) -> Option<&'static HomeFile> {
    FILES.iter().find(|row| row.covers(path))
}

/// Whether a backup copies the file or directory at `path`, which is relative and has forward slashes.
///
/// A file without a row is copied if its directory holds copied files, so that a missing row loses nothing there.
pub fn is_copied(path: &str) -> bool {
    if let Some(row) = row(path) {
        return row.backup == Backup::Copied;
    }
    let top = path.split('/').next();
    let copied = FILES.iter().filter(|row| row.backup == Backup::Copied).flat_map(|row| row.paths);
    let mut directories = copied.filter_map(|pattern| pattern.split_once('/')).map(|(directory, _)| directory);
    USERS_FILES.covers(path) || directories.any(|directory| Some(directory) == top)
}

/// Whether a row says that backups leave out the file at `path`.
pub fn is_left_out(path: &str) -> bool {
    row(path).is_some_and(|row| row.backup == Backup::LeftOut)
}

/// The paths in a home that no row covers.
pub fn unlisted(home: &Path) -> Vec<String> {
    let walk = WalkDir::new(home).min_depth(1).sort_by_file_name().into_iter();
    let entries = walk.filter_entry(|entry| row(&relative(home, entry.path())).is_none()).flatten();
    let is_temporary = |entry: &walkdir::DirEntry| matches(".tmp*", &entry.file_name().to_string_lossy());
    let files = entries.filter(|entry| !entry.file_type().is_dir() && !is_temporary(entry));
    files.map(|entry| relative(home, entry.path())).collect()
}

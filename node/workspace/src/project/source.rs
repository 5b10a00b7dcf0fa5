//! Runs git to search and list the files of a checkout, and to read its history.

use std::{
    collections::BTreeSet,
    io::{self, Read, Seek, Write},
    path::Path,
    process::{Command, ExitStatus, Stdio},
    time::{Duration, Instant},
};

const TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(2);
const MAX_OUTPUT_BYTES: u64 = 4 * 1024 * 1024;
const MAX_LISTING_BYTES: u64 = 32 * 1024 * 1024;

/// The lines of the files at `HEAD` that have one of `values`. Some or all are missing if git is absent or slow.
pub fn tracked_lines(checkout: &Path, values: &BTreeSet<&str>) -> String {
    search(checkout, values).unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot search the project's source with git, so a lesson may lose one of its words");
        String::new()
    })
}

fn search(checkout: &Path, values: &BTreeSet<&str>) -> io::Result<String> {
    let mut patterns = tempfile::tempfile()?;
    values.iter().try_for_each(|value| writeln!(patterns, "{value}"))?;
    patterns.rewind()?;
    let mut git = git(checkout);
    git.args(["grep", "-FIh", "--no-color", "--no-line-number", "--no-column", "-f", "-", "HEAD", "--"]);
    let output = run(git.stdin(patterns), Instant::now() + TIMEOUT, MAX_OUTPUT_BYTES)?;
    if output.status.is_none() {
        tracing::warn!("stopped searching the project's source, so a lesson may lose one of its words");
    }
    Ok(output.text)
}

/// A file that git tracks, or a new one that it does not ignore. It may have been deleted.
pub(super) struct ListedFile {
    pub path: String,
    /// Whether a sparse checkout may leave it out.
    pub is_sparse: bool,
}

/// Lists all files of a working tree, or fails.
pub(super) fn list_files(checkout: &Path, deadline: Instant) -> io::Result<Vec<ListedFile>> {
    let mut git = git(checkout);
    git.args(["ls-files", "-zt", "--cached", "--others", "--exclude-standard"]);
    // With a damaged `.git`, git would answer for a repository further up.
    git.env("GIT_CEILING_DIRECTORIES", checkout.parent().unwrap_or(checkout));
    let output = run(git.stdin(Stdio::null()), deadline, MAX_LISTING_BYTES)?;
    let status = output.status.ok_or_else(|| io::Error::other("git ls-files is too slow, or lists too many files"))?;
    if !status.success() {
        return Err(io::Error::other(format!("git ls-files failed with {status}")));
    }
    let entries = output.text.split('\0').filter_map(|entry| entry.split_once(' '));
    Ok(entries.map(|(state, path)| ListedFile { path: path.to_owned(), is_sparse: state == "S" }).collect())
}

/// The output of a git command that reads a checkout's history. `None` if it fails or exceeds a limit.
pub(super) fn query(checkout: &Path, args: &[&str], deadline: Instant) -> Option<String> {
    let output = query_with(checkout, args, "", deadline).ok()?;
    output.status?.success().then_some(output.text)
}

/// Like [`query`], with an input, and with the output up to a limit or a failure.
pub(super) fn query_with(checkout: &Path, args: &[&str], input: &str, deadline: Instant) -> io::Result<Output> {
    if Instant::now() >= deadline {
        return Err(io::ErrorKind::TimedOut.into());
    }
    let mut git = git(checkout);
    git.args(["-c", "log.showSignature=false", "-c", "log.follow=false", "-c", "core.quotePath=false"]).args(args);
    git.env("GIT_CEILING_DIRECTORIES", checkout.parent().unwrap_or(checkout)).env("GIT_FLUSH", "1");
    let mut stdin = tempfile::tempfile()?;
    stdin.write_all(input.as_bytes())?;
    stdin.rewind()?;
    run(git.stdin(stdin), deadline.min(Instant::now() + TIMEOUT), MAX_OUTPUT_BYTES)
}

fn git(checkout: &Path) -> Command {
    let mut git = Command::new("git");
    git.args(["-c", "core.fsmonitor=false", "-c", "submodule.recurse=false"]);
    git.current_dir(checkout).env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");
    // A partial clone must not download its files for this.
    git.env("GIT_NO_LAZY_FETCH", "1").env("GIT_ALLOW_PROTOCOL", "");
    git
}

pub(super) struct Output {
    pub text: String,
    /// `None` if a limit cut the text short.
    pub status: Option<ExitStatus>,
}

fn run(git: &mut Command, deadline: Instant, max_bytes: u64) -> io::Result<Output> {
    let mut output = tempfile::tempfile()?;
    let mut child = git.stdout(output.try_clone()?).stderr(Stdio::null()).spawn()?;
    let status = loop {
        let status = child.try_wait()?;
        if Instant::now() > deadline || output.metadata()?.len() > max_bytes {
            child.kill()?;
            child.wait()?;
            break None;
        }
        if status.is_some() {
            break status;
        }
        std::thread::sleep(POLL_INTERVAL);
    };
    let mut bytes = Vec::new();
    output.rewind()?;
    output.take(max_bytes).read_to_end(&mut bytes)?;
    Ok(Output { text: String::from_utf8_lossy(&bytes).into_owned(), status })
}

/// The output of a git command that only reads. `None` if it fails or exceeds a limit. A search may find nothing.
pub fn read_git(checkout: &Path, args: &[&str]) -> Option<String> {
    let output = run(git(checkout).args(args).stdin(Stdio::null()), Instant::now() + TIMEOUT, MAX_OUTPUT_BYTES).ok()?;
    matches!(output.status?.code(), Some(0 | 1)).then_some(output.text)
}

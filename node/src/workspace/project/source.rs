//! Searches the committed files of a checkout, which everyone who works on the project has.

use std::{
    collections::BTreeSet,
    io::{self, Read, Seek, Write},
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

const TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(2);
const MAX_OUTPUT_BYTES: u64 = 4 * 1024 * 1024;

/// The lines of the files at `HEAD` that have one of `values`. Some or all are missing if git is absent or slow.
pub(crate) fn tracked_lines(checkout: &Path, values: &BTreeSet<&str>) -> String {
    search(checkout, values).unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot search the project's source with git, so a lesson may lose one of its words");
        String::new()
    })
}

fn search(checkout: &Path, values: &BTreeSet<&str>) -> io::Result<String> {
    let mut patterns = tempfile::tempfile()?;
    values.iter().try_for_each(|value| writeln!(patterns, "{value}"))?;
    patterns.rewind()?;
    let mut output = tempfile::tempfile()?;
    let mut git = Command::new("git");
    git.args(["-c", "core.fsmonitor=false", "-c", "submodule.recurse=false"]);
    git.args(["grep", "-FIh", "--no-color", "--no-line-number", "--no-column", "-f", "-", "HEAD", "--"]);
    // A partial clone must not download its files for this.
    git.current_dir(checkout).env_remove("GIT_DIR").env("GIT_NO_LAZY_FETCH", "1").env("GIT_ALLOW_PROTOCOL", "");
    let mut child = git.stdin(patterns).stdout(output.try_clone()?).stderr(Stdio::null()).spawn()?;
    let deadline = Instant::now() + TIMEOUT;
    while child.try_wait()?.is_none() {
        if Instant::now() > deadline || output.metadata()?.len() > MAX_OUTPUT_BYTES {
            tracing::warn!("stopped searching the project's source, so a lesson may lose one of its words");
            child.kill()?;
            child.wait()?;
            break;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    let mut bytes = Vec::new();
    output.rewind()?;
    output.take(MAX_OUTPUT_BYTES).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

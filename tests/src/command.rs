//! One call of the `folklore` command.

use std::{
    ffi::{OsStr, OsString},
    io::{Read, Write},
    path::Path,
    process::{Child, Command, Stdio},
    thread,
    time::Duration,
};

use serde_json::Value;

use crate::{PATIENCE, program::program, until};

/// How a call ended and what it said.
#[derive(Debug, Clone)]
pub struct Ran {
    /// The exit code; none when a signal ended it.
    pub code: Option<i32>,
    /// All of stdout.
    pub stdout: String,
    /// All of stderr.
    pub stderr: String,
}

impl Ran {
    /// Itself, if the call succeeded.
    #[track_caller]
    pub fn ok(self) -> Self {
        self.code(0)
    }

    /// Itself, if the exit code is this one.
    #[track_caller]
    pub fn code(self, code: i32) -> Self {
        assert_eq!(self.code, Some(code), "stdout: {}\nstderr: {}", self.stdout, self.stderr);
        self
    }

    /// Stdout as the one JSON value that `--json` promises.
    #[track_caller]
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| {
            panic!("stdout is not one JSON value ({error}): {}\nstderr: {}", self.stdout, self.stderr)
        })
    }

    /// Stderr as the one line that an error is.
    #[track_caller]
    pub fn one_line(&self) -> &str {
        let line = self.stderr.trim_end();
        assert!(!line.is_empty() && !line.contains('\n'), "stderr is not one line: {:?}", self.stderr);
        line
    }
}

/// Divides the pauses between a debug build's background jobs. `node/pacing/src/timing.rs` reads these variables.
pub const SPEEDUP: &str = "FOLKLORE_TEST_SPEEDUP";
/// Multiplies a debug build's short waits, such as a hook's for the daemon. Remove it where that wait must expire.
pub const WAIT_FACTOR: &str = "FOLKLORE_TEST_WAIT_FACTOR";
/// Multiplies the time after which a hook or the demo of a debug build gives up.
pub const LIMIT_FACTOR: &str = "FOLKLORE_TEST_LIMIT_FACTOR";
/// Divides the size limits of a debug build that a test would need long to reach.
pub const SIZE_DIVISOR: &str = "FOLKLORE_TEST_SIZE_DIVISOR";
/// Long enough for a busy machine, and short enough that a hook ends within [`PATIENCE`].
const DEADLINE_FACTOR: &str = "25";

/// The command with these arguments and a [`bare`] environment.
pub fn folklore<S: AsRef<OsStr>>(args: impl IntoIterator<Item = S>) -> Command {
    let mut command = Command::new(program());
    command.args(args).stdin(Stdio::null());
    bare(&mut command);
    command
}

/// The command for the home in `data`, on a pseudo-terminal. All that it prints arrives on stdout.
#[cfg(unix)]
pub fn on_terminal(data: &Path) -> Command {
    let mut python = Command::new("python3");
    python.args(["-c", "import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) >> 8)"]);
    python.arg(program()).arg("--data").arg(data);
    bare(&mut python);
    python.env("PATH", std::env::var_os("PATH").unwrap_or_default());
    python
}

/// Clears a command's environment, except for what the dynamic loader and Windows need, and extends the program's
/// deadlines. A reply that a busy machine delays would otherwise look like no reply.
pub fn bare(command: &mut Command) {
    command.env_clear();
    let kept: &[&str] = if cfg!(windows) { &["SYSTEMROOT", "TEMP", "TMP"] } else { &["LD_LIBRARY_PATH"] };
    command.envs(kept.iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
    command.envs([(WAIT_FACTOR, DEADLINE_FACTOR), (LIMIT_FACTOR, DEADLINE_FACTOR)]);
    // Only the tests of real models download them.
    command.env("HF_HUB_OFFLINE", "1");
}

/// Calls a verb on the home in `data` with `--json`.
pub fn call<S: Into<OsString>>(data: &Path, args: impl IntoIterator<Item = S>, stdin: Option<&str>) -> Ran {
    let mut all: Vec<OsString> = vec!["--data".into(), data.into(), "--json".into()];
    all.extend(args.into_iter().map(Into::into));
    finish(folklore(all), stdin)
}

/// Runs a command to its end. On Windows, a `HOME` that the test has set is also passed as `USERPROFILE`.
///
/// # Panics
/// When it takes three times [`PATIENCE`]; it is killed then. Three tests share a core, and a large import needs
/// nearly a minute of one.
pub fn finish(command: Command, stdin: Option<&str>) -> Ran {
    finish_within(3 * PATIENCE, command, stdin)
}

/// [`finish`] with another time limit.
pub(crate) fn finish_within(limit: Duration, mut command: Command, stdin: Option<&str>) -> Ran {
    let home = command.get_envs().find(|(name, _)| *name == "HOME").and_then(|(_, home)| home.map(OsStr::to_owned));
    if let Some(home) = home.filter(|_| cfg!(windows)) {
        command.env("USERPROFILE", home);
    }
    let shown = format!("{command:?}");
    let input = if stdin.is_some() { Stdio::piped() } else { Stdio::null() };
    let child = command.stdin(input).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let mut child = KilledOnDrop(child.unwrap_or_else(|error| panic!("cannot start {shown}: {error}")));
    let (stdout, stderr) = (reader(child.0.stdout.take()), reader(child.0.stderr.take()));
    if let (Some(text), Some(mut pipe)) = (stdin, child.0.stdin.take()) {
        // It may have refused already and gone.
        let _ = pipe.write_all(text.as_bytes());
    }
    let status =
        until(&format!("the end of {shown}"), limit, || child.0.try_wait().expect("a child can be waited for"));
    let text = |handle: thread::JoinHandle<Vec<u8>>| {
        String::from_utf8(handle.join().expect("the reader ends")).expect("output is UTF-8")
    };
    Ran { code: status.code(), stdout: text(stdout), stderr: text(stderr) }
}

fn reader(pipe: Option<impl Read + Send + 'static>) -> thread::JoinHandle<Vec<u8>> {
    thread::spawn(move || {
        let mut bytes = Vec::new();
        if let Some(mut pipe) = pipe {
            let _ = pipe.read_to_end(&mut bytes);
        }
        bytes
    })
}

/// A child that does not outlive the test.
pub struct KilledOnDrop(pub Child);

impl Drop for KilledOnDrop {
    fn drop(&mut self) {
        if let Ok(None) = self.0.try_wait() {
            let _ = self.0.kill();
            let _ = self.0.wait();
        }
    }
}

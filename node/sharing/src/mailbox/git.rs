//! Runs the user's `git` so that it never prompts, never hangs and touches only the repository that it is given.

use std::{
    fs::File,
    io::{self, Read, Seek, Write},
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use folklore_api::GitEnvironment;
use folklore_config::GitConfig;
use folklore_os::process::{self, ProcessTree};
use folklore_privacy::redacted;
use tokio_util::sync::CancellationToken;

use super::{
    cause::Askpass,
    error::{MailboxError, Result},
};

/// Transfers report their progress, so this much silence means a dead link.
const STALL: Duration = Duration::from_secs(60);
const MAX_RUN_TIME: Duration = Duration::from_secs(1800);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(25);
const MAX_OUTPUT_BYTES: u64 = 64 * 1024 * 1024;
/// Older versions ignore settings in the environment.
const MIN_VERSION: [u32; 2] = [2, 31];
const MAX_REASON_BYTES: usize = 400;

/// Set inside git's own hooks, where they would redirect a command to the user's repository.
const REPOSITORY_VARIABLES: [&str; 11] = [
    "GIT_DIR",
    "GIT_COMMON_DIR",
    "GIT_WORK_TREE",
    "GIT_INDEX_FILE",
    "GIT_OBJECT_DIRECTORY",
    "GIT_ALTERNATE_OBJECT_DIRECTORIES",
    "GIT_QUARANTINE_PATH",
    "GIT_NAMESPACE",
    "GIT_SHALLOW_FILE",
    "GIT_GRAFT_FILE",
    "GIT_CONFIG",
];

/// The value of `key` that is in force, which is the last one.
pub(super) fn config_value<'a>(config: &'a GitConfig, key: &str) -> Option<&'a str> {
    config.iter().rfind(|(other, _)| other == key).map(|(_, value)| value.as_str())
}

#[derive(Clone)]
pub(super) struct Git {
    environment: GitEnvironment,
    pub askpass: Askpass,
    /// Where the streams of a command are kept while it runs.
    scratch: PathBuf,
    stop: CancellationToken,
}

pub(super) struct Output {
    /// `None` if git was killed.
    pub code: Option<i32>,
    /// Whether this node killed git, because it stalled or exceeded a limit.
    pub was_stopped: bool,
    pub stdout: Vec<u8>,
    pub stderr: String,
}

impl Git {
    /// `GIT_ASKPASS` opens a dialog, unless the caller knows it to be a script with a token, as in a CI job.
    pub fn new(mut environment: GitEnvironment, keeps_askpass: bool, scratch: &Path, stop: &CancellationToken) -> Self {
        let variables = &mut environment.0;
        variables.retain(|name, _| !REPOSITORY_VARIABLES.contains(&name.as_str()) && !name.starts_with("GIT_TRACE"));
        let quiet = [("GIT_TERMINAL_PROMPT", "0"), ("GCM_INTERACTIVE", "never"), ("SSH_ASKPASS_REQUIRE", "never")];
        let fixed = quiet.into_iter().chain([("LC_ALL", "C")]);
        variables.extend(fixed.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let askpass = match variables.get("GIT_ASKPASS").filter(|program| !program.is_empty()) {
            None => Askpass::Unset,
            Some(_) if keeps_askpass => Askpass::Used,
            Some(_) => Askpass::Ignored,
        };
        if askpass != Askpass::Used {
            // An empty value also keeps git from trying `core.askPass` and `SSH_ASKPASS`.
            variables.insert("GIT_ASKPASS".into(), String::new());
        }
        Self { environment, askpass, scratch: scratch.to_owned(), stop: stop.clone() }
    }

    fn config_count(&self) -> usize {
        self.environment.0.get("GIT_CONFIG_COUNT").and_then(|count| count.parse().ok()).unwrap_or(0)
    }

    /// Adds settings through the environment, where other users cannot read a token.
    pub fn configured(mut self, config: GitConfig) -> Self {
        let mut count = self.config_count();
        let variables = &mut self.environment.0;
        for (key, value) in config {
            variables.extend([(format!("GIT_CONFIG_KEY_{count}"), key), (format!("GIT_CONFIG_VALUE_{count}"), value)]);
            count += 1;
        }
        variables.insert("GIT_CONFIG_COUNT".into(), count.to_string());
        self
    }

    /// Git erases a credential that a host rejects, and cannot ask for a new one here. So the user's helpers are
    /// replaced by one that passes all but `erase` on to them. Call this after all other settings have been added.
    pub fn keeping_credentials(self) -> Self {
        let git = format!("GIT_CONFIG_COUNT={} git credential", self.config_count());
        let helper = format!("!f() {{ case $1 in get) {git} fill 2>/dev/null;; store) {git} approve;; esac; }}; f");
        self.configured(vec![("credential.helper".into(), String::new()), ("credential.helper".into(), helper)])
    }

    pub fn without_askpass(mut self) -> Self {
        self.environment.0.insert("GIT_ASKPASS".into(), String::new());
        if self.askpass != Askpass::Unset {
            self.askpass = Askpass::Withheld;
        }
        self
    }

    /// Windows finds its agent without a variable.
    pub fn lacks_ssh_agent(&self) -> bool {
        cfg!(unix) && !self.environment.0.get("SSH_AUTH_SOCK").is_some_and(|socket| Path::new(socket).exists())
    }

    pub fn check_version(&self) -> Result<()> {
        let printed = self.run(&["version"], &[])?.stdout;
        if is_supported_version(&String::from_utf8_lossy(&printed)) { Ok(()) } else { Err(MailboxError::NoGit) }
    }

    /// Makes OpenSSH fail where it would ask. `configured` is the value of `core.sshCommand`.
    pub fn with_batch_ssh(mut self, configured: Option<&str>) -> Self {
        let variables = &mut self.environment.0;
        let default = (!variables.contains_key("GIT_SSH")).then_some("ssh");
        let command = variables.get("GIT_SSH_COMMAND").map(String::as_str).or(configured).or(default);
        let is_openssh = |command: &&str| {
            let program = shlex::Shlex::new(command).next().unwrap_or_default();
            Path::new(&program).file_stem().is_some_and(|name| name == "ssh")
        };
        if let Some(command) = command.filter(is_openssh).map(|command| format!("{command} -o BatchMode=yes")) {
            variables.insert("GIT_SSH_COMMAND".into(), command);
        }
        self
    }

    /// The settings that apply in `dir`; none if it is gone.
    pub fn config(&self, dir: &Path) -> Result<GitConfig> {
        let listed = self.run(&["-C", &dir.to_string_lossy(), "config", "--list", "-z"], &[])?.stdout;
        let entry = |text: &str| {
            let (key, value) = text.split_once('\n').unwrap_or((text, "true"));
            (key.to_owned(), value.to_owned())
        };
        Ok(String::from_utf8_lossy(&listed).split_terminator('\0').map(entry).collect())
    }

    pub fn run(&self, args: &[&str], input: &[u8]) -> Result<Output> {
        self.run_while(args, input, || true)
    }

    /// Runs git, calls `proceed` whenever git prints something, and kills git if that returns false.
    ///
    /// The streams are files, because a helper that outlives git, such as an SSH master, would keep a pipe open.
    pub fn run_while(&self, args: &[&str], input: &[u8], proceed: impl Fn() -> bool) -> Result<Output> {
        let file = || tempfile::tempfile_in(&self.scratch);
        let mut stdin = file()?;
        stdin.write_all(input)?;
        stdin.rewind()?;
        let stdout = file()?;
        let stderr = file()?;
        let mut command = Command::new("git");
        command.args(args).current_dir(&self.scratch).env_clear().envs(&self.environment.0);
        command.stdin(stdin).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);
        let mut child = process::own_group(&mut command).spawn().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => MailboxError::NoGit,
            _ => error.into(),
        })?;
        let tree = ProcessTree::adopt(child.id())?;
        let began = Instant::now();
        let mut last_output = began;
        let mut written = 0;
        let status = loop {
            if let Some(status) = child.try_wait()? {
                break Some(status);
            }
            let length = stdout.metadata()?.len() + stderr.metadata()?.len();
            if length != written {
                if !proceed() {
                    break None;
                }
                written = length;
                last_output = Instant::now();
            }
            let is_stuck = last_output.elapsed() > STALL || began.elapsed() > MAX_RUN_TIME || length > MAX_OUTPUT_BYTES;
            if is_stuck || self.stop.is_cancelled() {
                break None;
            }
            std::thread::sleep((began.elapsed() / 8).clamp(Duration::from_millis(1), MAX_POLL_INTERVAL));
        };
        drop(tree);
        child.wait()?;
        if self.stop.is_cancelled() {
            return Err(MailboxError::Stopped);
        }
        let stderr = match status {
            Some(_) => String::from_utf8_lossy(&contents(stderr)?).into_owned(),
            None => format!("git was stopped after {} s without finishing", began.elapsed().as_secs()),
        };
        let code = status.and_then(|status| status.code());
        Ok(Output { code, was_stopped: status.is_none(), stdout: contents(stdout)?, stderr })
    }
}

/// `printed` is the output of `git version`.
fn is_supported_version(printed: &str) -> bool {
    let numbers: Vec<u32> = printed.split([' ', '.']).filter_map(|part| part.parse().ok()).take(2).collect();
    numbers[..] >= MIN_VERSION[..]
}

fn contents(mut file: File) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

impl Output {
    pub fn succeeded(&self) -> bool {
        self.code == Some(0)
    }

    /// What git and the host said, on one line, without progress reports, hints and credentials.
    pub fn reason(&self) -> String {
        let noise = ["hint:", "To ", "From ", "error: failed to push", "Delta compression", "Total ", "Enumerating"];
        let lines = self.stderr.split(['\r', '\n']).map(|line| line.trim_start_matches("remote:").trim());
        let said = lines.filter(|line| !line.contains("% (") && !noise.iter().any(|start| line.starts_with(start)));
        let words: Vec<&str> = said.flat_map(|line| line.trim_start_matches("fatal:").split_whitespace()).collect();
        if words.is_empty() {
            return "git ended without a message".into();
        }
        folklore_store::run::shorten(&redacted(&words.join(" ")), MAX_REASON_BYTES)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn git(variables: &[(&str, &str)], keeps_askpass: bool) -> Git {
        let variables = variables.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
        Git::new(GitEnvironment(variables), keeps_askpass, Path::new(""), &CancellationToken::new())
    }

    #[test]
    fn git_must_have_version_2_31() {
        for (printed, is_supported) in [
            ("git version 2.31.0\n", true),
            ("git version 2.39.5 (Apple Git-154)\n", true),
            ("git version 2.47.1.windows.2\n", true),
            ("git version 3.0.0\n", true),
            ("git version 2.30.9\n", false),
            ("git version 2.4.11\n", false),
            ("git version 1.99.0\n", false),
            ("", false),
        ] {
            assert_eq!(is_supported_version(printed), is_supported, "{printed}");
        }
    }

    #[test]
    fn askpass_reaches_git_only_if_it_is_kept_and_not_withheld() {
        let script = [("GIT_ASKPASS", "print-token")];
        for (git, askpass, variable) in [
            (git(&script, true), Askpass::Used, "print-token"),
            (git(&script, false), Askpass::Ignored, ""),
            (git(&script, true).without_askpass(), Askpass::Withheld, ""),
            (git(&[], true).without_askpass(), Askpass::Unset, ""),
        ] {
            assert_eq!(git.askpass, askpass);
            assert_eq!(git.environment.0["GIT_ASKPASS"], variable, "{askpass:?}");
        }
    }
}

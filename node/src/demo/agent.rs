//! A scripted coding agent. It runs real commands and reports them to `folklore hook` as Claude Code would.

use std::{
    fs, io,
    path::{Path, PathBuf},
    process::{Output, Stdio},
};

use serde_json::{Value, json};
use tokio::{io::AsyncWriteExt, process::Command};

use super::{DemoError, Step, site::Site};

/// A command that fails in a fresh copy of the project, and how to get past the error.
pub(super) struct Task {
    prompt: &'static str,
    pub command: &'static str,
    /// The commands that then reach the goal.
    pub solution: &'static [&'static str],
    /// What a useful lesson must mention.
    pub fix: &'static str,
}

/// The extractor cannot explain this error, so the agent is asked for the lesson.
pub(super) const UNUSUAL_TASK: Task = Task {
    prompt: "Publish the shop",
    command: "sh publish.sh",
    solution: &["sh tools/pull.sh", "sh publish.sh"],
    fix: "tools/pull.sh",
};
/// What the scripted agent answers.
pub(super) const LESSON: &str =
    "Before publishing, run `sh tools/pull.sh`: the catalogue is generated, and a fresh clone has none.";

/// The extractor learns these, even if the agent ignores the request. They need only a POSIX shell and the standard tools.
pub(super) const TASKS: &[Task] = &[
    Task {
        prompt: "Migrate the database",
        command: "sh migrate.sh",
        solution: &["DATABASE_URL=sqlite:dev.db sh migrate.sh"],
        fix: "DATABASE_URL=sqlite:dev.db",
    },
    // Windows has no permission to execute.
    #[cfg(unix)]
    Task {
        prompt: "Build the site",
        command: "./build.sh",
        solution: &["chmod +x build.sh", "./build.sh"],
        fix: "chmod +x",
    },
    Task {
        prompt: "Package a release",
        command: "tar -cf dist/site.tar assets",
        solution: &["mkdir -p dist", "tar -cf dist/site.tar assets"],
        fix: "mkdir -p",
    },
    Task { prompt: "Stage the assets", command: "cp assets public", solution: &["cp -R assets public"], fix: "-R" },
];

const PROJECT_FILES: [(&str, &str); 5] = [
    ("publish.sh", "test -f catalogue.txt || { echo 'The shop would open with empty shelves.' >&2; exit 1; }\n"),
    ("tools/pull.sh", "echo 'tea 3.50' > catalogue.txt\n"),
    ("migrate.sh", "set -u\necho \"migrated $DATABASE_URL\"\n"),
    ("build.sh", "#!/bin/sh\necho built\n"),
    ("assets/index.html", "<h1>Shop</h1>\n"),
];

/// A failed command's first line of output, and the context that the hook gave the agent for it.
pub(super) struct Failure {
    pub error: String,
    pub advice: String,
}

/// One conversation about one task, in a fresh copy of the project.
pub(super) struct Session<'a> {
    site: &'a Site,
    bank: &'a str,
    task: &'a Task,
    id: String,
    project: PathBuf,
    calls: u32,
    /// All the context that the hook has added.
    pub given: String,
    /// Whether a hook call gave up waiting for the daemon, as it does on a busy machine.
    pub missed_reply: bool,
}

impl<'a> Session<'a> {
    /// Creates the project in a new folder below `base`, and submits the task's prompt.
    pub(super) async fn start(site: &'a Site, bank: &'a str, task: &'a Task, base: &Path) -> Step<Self> {
        let project = create_project(base, task.command == UNUSUAL_TASK.command)
            .map_err(|error| DemoError::new(format!("cannot create a project: {error}")))?;
        let id = project.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let mut session = Self { site, bank, task, id, project, calls: 0, given: String::new(), missed_reply: false };
        session.hook("UserPromptSubmit", json!({"prompt": task.prompt})).await?;
        Ok(session)
    }

    /// Runs the task's command, which must fail.
    pub(super) async fn attempt(&mut self) -> Step<Failure> {
        let command = self.task.command;
        self.execute(command).await?.ok_or_else(|| DemoError::new(format!("`{command}` was expected to fail")))
    }

    /// Runs the task's solution, which must succeed, and ends the turn.
    pub(super) async fn solve(mut self) -> Step<()> {
        self.run_all(self.task.solution).await?;
        self.hook("Stop", json!({"last_assistant_message": "Done."})).await.map(drop)
    }

    /// Runs the task's solution, and returns the episode that the hook then asks about.
    pub(super) async fn solve_until_asked(&mut self) -> Step<String> {
        self.run_all(self.task.solution).await?;
        // A request whose reply came too late comes with one of the next.
        for _ in 0..3 {
            if self.given.contains("episode=") {
                break;
            }
            self.run_all(&["true"]).await?;
        }
        let (_, rest) = self.given.split_once("episode=").ok_or_else(|| DemoError::new("the agent was not asked"))?;
        Ok(rest.chars().take_while(char::is_ascii_alphanumeric).collect())
    }

    /// Whether a new subagent, and then the compacted conversation, are told the task's fix.
    pub(super) async fn stays_briefed(&mut self) -> Step<bool> {
        let subagent = self.hook("SubagentStart", json!({"agent_id": "helper"})).await?;
        let compacted = self.hook("SessionStart", json!({"source": "compact"})).await?;
        Ok(subagent.contains(self.task.fix) && compacted.contains(self.task.fix))
    }

    async fn run_all(&mut self, commands: &[&str]) -> Step<()> {
        for command in commands {
            if let Some(failure) = self.execute(command).await? {
                return Err(DemoError::new(format!("`{command}` failed: {}", failure.error)));
            }
        }
        Ok(())
    }

    async fn execute(&mut self, command: &str) -> Step<Option<Failure>> {
        let missing = || DemoError::new("the demo needs a POSIX shell: install Git for Windows");
        let mut shell = Command::new(folklore_os::process::posix_shell().ok_or_else(missing)?);
        // The user's variables and locale must not change what fails, or how.
        shell
            .env_clear()
            .envs(["PATH", "SystemRoot"].into_iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
        let output = shell.args(["-c", command]).current_dir(&self.project).stdin(Stdio::null()).output().await;
        let output = output.map_err(|error| DemoError::new(format!("cannot run `{command}`: {error}")))?;
        let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        self.calls += 1;
        let mut event =
            json!({"tool_name": "Bash", "tool_input": {"command": command}, "tool_use_id": self.calls.to_string()});
        if output.status.success() {
            event["tool_response"] = json!({"stdout": stdout, "stderr": stderr});
            return self.hook("PostToolUse", event).await.map(|_| None);
        }
        event["error"] = format!("Exit code {}\n{stdout}{stderr}", output.status.code().unwrap_or(1)).into();
        let advice = self.hook("PostToolUseFailure", event).await?;
        Ok(Some(Failure { error: stderr.lines().next().unwrap_or_default().to_owned(), advice }))
    }

    /// Sends one event to the hook, and returns the context that it adds to the conversation.
    async fn hook(&mut self, name: &str, mut event: Value) -> Step<String> {
        event["hook_event_name"] = name.into();
        event["session_id"] = self.id.as_str().into();
        event["cwd"] = self.project.to_string_lossy().into();
        let output =
            self.run_hook(&event).await.map_err(|error| DemoError::new(format!("cannot run the hook: {error}")))?;
        self.missed_reply |= !output.stderr.is_empty();
        let reply: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let context = reply["hookSpecificOutput"]["additionalContext"].as_str().unwrap_or_default();
        self.given.extend([context, "\n"]);
        Ok(context.to_owned())
    }

    async fn run_hook(&self, event: &Value) -> io::Result<Output> {
        let mut hook = Command::new(std::env::current_exe()?)
            .args(["hook", "claude-code", "--bank", self.bank, "--data"])
            .arg(&self.site.dir)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        if let Some(mut stdin) = hook.stdin.take() {
            stdin.write_all(event.to_string().as_bytes()).await?;
        }
        hook.wait_with_output().await
    }
}

/// A clone has the shop's git remote, which makes it one project with the other clones.
fn create_project(base: &Path, is_clone: bool) -> io::Result<PathBuf> {
    let project = tempfile::Builder::new().prefix("shop-").tempdir_in(base)?.keep();
    ["assets", "tools", ".git"].iter().try_for_each(|name| fs::create_dir(project.join(name)))?;
    if is_clone {
        fs::write(project.join(".git/config"), "[remote \"origin\"]\nurl = https://example.com/acme/shop\n")?;
    }
    for (name, text) in PROJECT_FILES {
        fs::write(project.join(name), text)?;
    }
    Ok(project)
}

//! A user's machine: a home folder, checkouts of several projects, and bare repositories as their remotes.

use std::{
    cell::Cell,
    env,
    ffi::OsString,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use folklore_tests::{Node, PATIENCE, Ran, command::finish, files::symlink, folklore, until};
use serde_json::{Value, json};

/// Git redirects these to folders of the test.
const HOST: &str = "https://git.invalid";
pub const COMMUNITY: &str = "https://git.invalid/community.git";
/// The length of the checksum that ends a bundle.
const CHECKSUM_BYTES: usize = 32;

/// A command, and the error with which it failed.
pub type Call = (String, Option<String>);

pub struct Machine {
    pub node: Node,
    /// The team's project.
    pub shop: PathBuf,
    /// An unrelated checkout.
    pub sideline: PathBuf,
    /// A private fork of the shop.
    pub fork: PathBuf,
    /// A folder of the shop with a `.folklore-ignore`.
    pub excluded: PathBuf,
    next_id: Cell<u32>,
}

impl Machine {
    /// `settings` is the daemon's `folklore.toml`.
    pub fn new(settings: &str) -> Self {
        let node = Node::new("node");
        let home = node.scratch().join("user");
        let mut machine = Self {
            shop: home.join("shop"),
            sideline: home.join("sideline"),
            fork: home.join("fork"),
            excluded: home.join("shop/drafts"),
            node,
            next_id: Cell::new(0),
        };
        machine.install_git();
        for (folder, remote) in
            [(&machine.shop, "acme/shop"), (&machine.sideline, "vexmoor/sideline"), (&machine.fork, "zantrel/shop")]
        {
            machine.git(&home, &["init", "-q", folder.to_str().unwrap()]);
            machine.git(folder, &["remote", "add", "origin", &format!("{HOST}/{remote}.git")]);
        }
        machine.git(&machine.fork, &["remote", "add", "upstream", &format!("{HOST}/acme/shop.git")]);
        write(&machine.excluded.join(".folklore-ignore"), "");
        write(&machine.node.data().join("folklore.toml"), settings);
        machine.node.env = machine.environment();
        machine.node.up();
        machine
    }

    /// Makes git the only program on `PATH`, and creates the remotes.
    fn install_git(&self) {
        let mut found = env::split_paths(&env::var_os("PATH").unwrap()).map(|dir| dir.join("git")).collect::<Vec<_>>();
        found.retain(|git| git.is_file());
        fs::create_dir_all(self.home().join("bin")).unwrap();
        symlink(found.first().expect("git is installed"), self.home().join("bin/git")).unwrap();
        let remotes = self.remotes().display().to_string();
        let config = format!("[user]\nname = Ann\n[url \"{remotes}/\"]\ninsteadOf = {HOST}/\n");
        write(&self.home().join(".gitconfig"), &config);
        for name in ["acme/shop", "zantrel/shop", "community"] {
            self.git(&self.home(), &["init", "-q", "--bare", &format!("{remotes}/{name}.git")]);
        }
    }

    pub fn home(&self) -> PathBuf {
        self.node.scratch().join("user")
    }

    fn remotes(&self) -> PathBuf {
        self.node.scratch().join("remotes")
    }

    fn environment(&self) -> Vec<(OsString, OsString)> {
        let variables: [(&str, OsString); 5] = [
            ("HOME", self.home().into()),
            ("HF_HUB_OFFLINE", "1".into()),
            ("PATH", self.home().join("bin").into()),
            ("GIT_ALLOW_PROTOCOL", "file".into()),
            ("GIT_CONFIG_NOSYSTEM", "1".into()),
        ];
        variables.into_iter().map(|(name, value)| (name.into(), value)).collect()
    }

    pub fn git(&self, folder: &Path, args: &[&str]) -> Vec<u8> {
        let mut git = Command::new(self.home().join("bin/git"));
        let output = git.args(args).current_dir(folder).env_clear().envs(self.environment()).output().unwrap();
        assert!(output.status.success(), "git {args:?}: {output:?}");
        output.stdout
    }

    pub fn command(&self, folder: &Path, args: &[&str]) -> Command {
        let mut command = folklore(["--data".as_ref(), self.node.data().as_os_str()]);
        command.args(args).current_dir(folder).envs(self.environment());
        command
    }

    pub fn run(&self, folder: &Path, args: &[&str]) -> Ran {
        finish(self.command(folder, args), None)
    }

    /// Runs a command in a coding agent's shell.
    pub fn run_as_agent(&self, folder: &Path, args: &[&str]) -> Ran {
        let mut command = self.command(folder, args);
        command.env("AI_AGENT", "1");
        finish(command, None)
    }

    /// Runs a command that must succeed, in the shop.
    #[track_caller]
    pub fn ok(&self, args: &[&str]) -> Ran {
        self.run(&self.shop, args).ok()
    }

    /// Starts the shop's team, or repeats that.
    pub fn start_team(&self, flags: &[&str]) -> Ran {
        self.ok(&[&["team", "init", "--yes", "--no-install"], flags].concat())
    }

    pub fn unique(&self) -> String {
        format!("id{}", self.next_id.replace(self.next_id.get() + 1))
    }

    /// Sends a Claude Code event. One that the hook has queued is recorded before the next.
    pub fn hook(&self, session: &str, folder: &Path, mut event: Value) {
        event["session_id"] = json!(session);
        event["cwd"] = json!(folder);
        event["tool_use_id"] = json!(self.unique());
        finish(self.command(&self.shop, &["hook", "claude-code"]), Some(&event.to_string())).ok();
    }

    pub fn prompt(&self, session: &str, folder: &Path, text: &str) {
        self.hook(session, folder, json!({"hook_event_name": "UserPromptSubmit", "prompt": text}));
    }

    pub fn calls(&self, session: &str, folder: &Path, calls: &[Call]) {
        for (command, error) in calls {
            let mut event = match error {
                Some(error) => {
                    json!({"hook_event_name": "PostToolUseFailure", "error": format!("Exit code 1\n{error}")})
                }
                None => json!({"hook_event_name": "PostToolUse", "tool_response": {"stdout": "done"}}),
            };
            event["tool_name"] = json!("Bash");
            event["tool_input"] = json!({"command": command});
            self.hook(session, folder, event);
        }
    }

    /// Ends the turn with the assistant's `words`.
    pub fn stop(&self, session: &str, folder: &Path, words: &str) {
        self.hook(session, folder, json!({"hook_event_name": "Stop", "last_assistant_message": words}));
    }

    pub fn end(&self, session: &str, folder: &Path) {
        self.hook(session, folder, json!({"hook_event_name": "SessionEnd"}));
    }

    /// Writes the Claude Code transcript of a session in `folder`.
    pub fn transcript(&self, folder: &Path, calls: &[Call]) -> PathBuf {
        let session = self.unique();
        let mut messages = vec![("user", json!(format!("Run report {session}")))];
        for (command, error) in calls {
            let id = format!("toolu_{:_>20}", self.unique());
            messages.push((
                "assistant",
                json!([{"type": "tool_use", "id": id, "name": "Bash", "input": {"command": command}}]),
            ));
            let output = error.as_ref().map_or("done".into(), |error| format!("Exit code 1\n{error}"));
            let result =
                json!({"type": "tool_result", "tool_use_id": id, "is_error": error.is_some(), "content": output});
            messages.push(("user", json!([result])));
        }
        let line = |(role, content): (&str, Value)| {
            let line = json!({"type": role, "sessionId": session, "cwd": folder, "message": {"role": role, "content": content}});
            format!("{line}\n")
        };
        let path = self.home().join(format!(".claude/projects/p/{session}.jsonl"));
        write(&path, &messages.into_iter().map(line).collect::<String>());
        path
    }

    /// Waits until the queued hook events and the model's jobs are done.
    pub fn settle(&self) {
        until("the queues to empty", PATIENCE * 3, || {
            let spools = ["hooks/spool", "hooks/spool-newer"].map(|name| fs::read_dir(self.node.data().join(name)));
            let is_queued = spools.into_iter().flatten().flatten().next().is_some();
            (!is_queued && self.node.status()["jobs"]["waiting"] == 0).then_some(())
        });
    }

    /// Syncs, and returns all that the objects of a remote such as `acme/shop` hold, in any commit.
    pub fn pushed_to(&self, name: &str) -> String {
        self.ok(&["team", "sync"]);
        let remote = self.remotes().join(format!("{name}.git"));
        let ids = self.git(&remote, &["cat-file", "--batch-all-objects", "--batch-check=%(objectname)"]);
        let object = |id: &str| unpacked(&self.git(&remote, &["cat-file", "-p", id]));
        String::from_utf8(ids).unwrap().lines().map(object).collect()
    }

    /// The lessons of all banks.
    pub fn stored(&self) -> String {
        self.ok(&["export"]).stdout
    }
}

/// The text of a file, which may be a compressed bundle, in lower case.
pub fn unpacked(bytes: &[u8]) -> String {
    let plain = match bytes.strip_prefix(b"folklore bundle 1\n") {
        Some(rest) => zstd::decode_all(&rest[..rest.len() - CHECKSUM_BYTES]).unwrap(),
        None => bytes.to_owned(),
    };
    String::from_utf8_lossy(&plain).to_lowercase()
}

/// A missing module and its installation. `prefix` precedes each command.
pub fn fix(prefix: &str, module: &str) -> Vec<Call> {
    let report = format!("{prefix}python3 {module}_report.py");
    vec![
        (report.clone(), Some(format!("ModuleNotFoundError: No module named '{module}'"))),
        (format!("{prefix}pip install {module}"), None),
        (report, None),
    ]
}

pub fn write(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

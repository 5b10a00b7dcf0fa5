//! Folklore's entries under the `hooks` key of a client's settings.
//!
//! Each event has a list. Cursor and Copilot CLI list handlers directly; the other clients list groups, each with
//! its own `hooks`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::{Path, PathBuf},
};

use folklore_client::Remote;
use folklore_workspace::{Agent, Platform};
use jsonc_parser::{
    cst::{CstArray, CstInputValue, CstNode, CstObject},
    json,
};

use super::{CheckoutSetup, InstallError, InstallScope, SettingsFile, checkout, hooks_file, own_file, shell};

/// Gemini CLI blocks the agent on any exit code above 1, including the shell's 127 once the binary has been moved.
/// PowerShell gives no such code for a missing program, and its version 5 has no `||`.
const IGNORE_FAILURE: &str = " || true";
/// Hides the shell's complaint on a machine without Folklore.
const SILENCE: &str = " 2>/dev/null";

/// The shell command that a client runs for each event.
pub struct HookCommand {
    agent: Agent,
    line: String,
}

impl HookCommand {
    /// `program` and `data` must be absolute: a client has its own `PATH` and working directory.
    pub fn new(
        agent: Agent,
        program: &Path,
        data: &Path,
        remote: Option<&Remote>,
        bank: Option<&str>,
    ) -> Result<Self, InstallError> {
        Self::on(Platform::CURRENT, agent, [program, data], remote, bank)
    }

    /// For a file that other machines may read.
    pub fn portable(agent: Agent) -> Self {
        let mut line = format!("folklore hook {} {}", agent.name(), checkout::FLAG);
        // OpenCode's plugin uses no shell, and ignores failures itself.
        if Platform::CURRENT == Platform::Unix && agent != Agent::OpenCode {
            line.extend([SILENCE, IGNORE_FAILURE]);
        }
        Self { agent, line }
    }

    fn on(
        platform: Platform,
        agent: Agent,
        [program, data]: [&Path; 2],
        remote: Option<&Remote>,
        bank: Option<&str>,
    ) -> Result<Self, InstallError> {
        let quote = |word: &Path| shell::quote(platform, word);
        let mut line = format!("{} hook {} --data {}", quote(program)?, agent.name(), quote(data)?);
        for word in remote.into_iter().flat_map(Remote::flags) {
            line += &format!(" {}", quote(word.as_ref())?);
        }
        if let Some(bank) = bank {
            let separator = if bank.starts_with('-') { '=' } else { ' ' };
            line += &format!(" --bank{separator}{}", quote(bank.as_ref())?);
        }
        if agent == Agent::Gemini && platform == Platform::Unix {
            line += IGNORE_FAILURE;
        }
        Ok(Self { agent, line })
    }

    pub(super) fn words(&self) -> Vec<String> {
        shlex::split(&self.line).unwrap_or_default()
    }

    /// Registers the command for every event. An existing Folklore handler keeps its position and its other fields.
    pub(super) fn add_to(&self, settings: &SettingsFile) -> Result<(), InstallError> {
        let root = settings.root()?;
        if matches!(self.agent, Agent::Cursor | Agent::Copilot) && root.get("version").is_none() {
            root.append("version", json!(1));
        }
        self.agent.events().iter().try_for_each(|event| self.add_event(settings, event, self.agent.matcher(event)))
    }

    pub(super) fn add_event(
        &self,
        settings: &SettingsFile,
        event: &str,
        matcher: Option<&str>,
    ) -> Result<(), InstallError> {
        let list = settings.array(&settings.object(&settings.root()?, "hooks")?, event)?;
        if !self.update(&list) {
            let entry = list.append(self.entry(event)).as_object();
            if let Some((entry, matcher)) = entry.zip(matcher) {
                entry.insert(0, "matcher", matcher.into());
            }
        }
        Ok(())
    }

    /// Points the Folklore handlers in a list at this command, and returns whether there were any.
    fn update(&self, list: &CstArray) -> bool {
        let mut found = false;
        for entry in objects(list) {
            if let Some(group) = entry.array_value("hooks") {
                found |= self.update(&group);
            } else if let Some(line) = folklore_command(&entry, self.agent) {
                found = true;
                if let Some(command) = entry.get("command").filter(|_| line != self.line) {
                    command.set_value(self.line.as_str().into());
                }
            }
        }
        found
    }

    fn entry(&self, event: &str) -> CstInputValue {
        let command = self.line.as_str();
        let timeout: u32 = match (self.agent, event) {
            // Gemini CLI counts milliseconds, and the others seconds.
            (Agent::Gemini, _) => 5000,
            // The most that Codex accepts for this event.
            (Agent::Codex, "SessionEnd") => 3,
            _ => 5,
        };
        match self.agent {
            Agent::Cursor => json!({"command": command, "timeout": timeout}),
            Agent::Copilot => json!({"type": "command", "command": command, "timeoutSec": timeout}),
            _ => json!({"hooks": [{"type": "command", "command": command, "timeout": timeout}]}),
        }
    }
}

impl fmt::Display for HookCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.line)
    }
}

/// A Folklore command in a client's settings.
pub struct InstalledHook {
    pub settings: PathBuf,
    pub words: Vec<String>,
    /// The events that run it.
    pub events: BTreeSet<String>,
    /// The options of a portable command.
    setup: Option<CheckoutSetup>,
}

impl InstalledHook {
    pub fn is_portable(&self) -> bool {
        self.setup.is_some()
    }

    pub fn option(&self, flag: &str) -> Option<&str> {
        if let Some(CheckoutSetup { data, url, bank, .. }) = &self.setup {
            let options = [("--data", data.to_str()), ("--url", url.as_deref()), ("--bank", bank.as_deref())];
            return options.into_iter().find(|(name, _)| *name == flag)?.1;
        }
        let separate = self.words.iter().skip_while(|word| *word != flag).nth(1).map(String::as_str);
        separate.or_else(|| self.words.iter().find_map(|word| word.strip_prefix(flag)?.strip_prefix('=')))
    }
}

/// The distinct commands in the readable settings of the user, the current directory and its repository.
/// A portable command counts only if this checkout is set up.
pub fn installed_hooks(agent: Agent) -> Vec<InstalledHook> {
    let mut found = BTreeMap::<_, BTreeSet<_>>::new();
    let dir = std::env::current_dir().unwrap_or_default();
    let root = folklore_workspace::Project::of(&dir).root;
    let in_project =
        |dir| [Some(InstallScope::Folder(dir)), (agent == Agent::ClaudeCode).then_some(InstallScope::Local(dir))];
    let scopes = [dir.as_path(), &root].into_iter().flat_map(in_project).flatten();
    for path in [InstallScope::User].into_iter().chain(scopes).flat_map(|scope| hooks_file(agent, scope)) {
        for (event, words) in handlers(&path, agent).unwrap_or_default() {
            found.entry((path.clone(), words)).or_default().insert(event);
        }
    }
    let hook = |((settings, words), events): ((_, Vec<String>), _)| {
        let is_portable = words.iter().any(|word| word == checkout::FLAG);
        let setup = if is_portable { Some(CheckoutSetup::find(agent, &dir)?) } else { None };
        Some(InstalledHook { settings, words, events, setup })
    };
    found.into_iter().filter_map(hook).collect()
}

/// Whether a project's own files have a portable command, enabled or not.
pub fn has_portable_hooks(agent: Agent, project: &Path) -> bool {
    let Ok(path) = hooks_file(agent, InstallScope::Shared(project)) else { return false };
    handlers(&path, agent).unwrap_or_default().iter().any(|(_, words)| words.iter().any(|word| word == checkout::FLAG))
}

/// The event and the command of each Folklore handler in a file.
fn handlers(path: &Path, agent: Agent) -> Option<Vec<(String, Vec<String>)>> {
    if agent == Agent::OpenCode {
        let words = own_file::plugin_command(path)?;
        return Some(agent.events().iter().map(|event| ((*event).to_owned(), words.clone())).collect());
    }
    let settings = SettingsFile::open(path).ok()?;
    let events = settings.existing_root()?.object_value("hooks")?.properties();
    let mut lists: Vec<_> = events.iter().filter_map(|event| event.decoded_name().zip(event.array_value())).collect();
    let mut found = Vec::new();
    while let Some((event, list)) = lists.pop() {
        for entry in objects(&list) {
            lists.extend(entry.array_value("hooks").map(|group| (event.clone(), group)));
            let words = folklore_command(&entry, agent).and_then(|line| shlex::split(&line));
            found.extend(words.map(|words| (event.clone(), words)));
        }
    }
    Some(found)
}

/// Removes Folklore's handlers from every event, along with the containers that held nothing else.
pub(super) fn remove_hooks(settings: &SettingsFile, agent: Agent) {
    let Some(property) = settings.existing_root().and_then(|root| root.get("hooks")) else { return };
    let Some(hooks) = property.object_value() else { return };
    let mut removed = false;
    for event in hooks.properties() {
        if event.array_value().is_some_and(|list| remove_from(&list, agent)) {
            event.remove();
            removed = true;
        }
    }
    // Copilot CLI requires the key.
    if removed && agent != Agent::Copilot && is_blank(&hooks.children()) {
        property.remove();
    }
}

/// Removes Folklore's handlers from a list, and returns whether that emptied it.
fn remove_from(list: &CstArray, agent: Agent) -> bool {
    let mut removed = false;
    for entry in objects(list) {
        let emptied = entry.array_value("hooks").is_some_and(|group| remove_from(&group, agent));
        if emptied || folklore_command(&entry, agent).is_some() {
            entry.remove();
            removed = true;
        }
    }
    removed && is_blank(&list.children())
}

/// Whether a container holds neither values nor comments.
pub(super) fn is_blank(children: &[CstNode]) -> bool {
    children.iter().all(|node| node.is_token() || node.is_whitespace() || node.is_newline())
}

fn objects(list: &CstArray) -> impl Iterator<Item = CstObject> {
    list.elements().into_iter().filter_map(|element| element.as_object())
}

/// A handler's command, if it runs `folklore hook` for this client and nothing else.
fn folklore_command(handler: &CstObject, agent: Agent) -> Option<String> {
    let line = handler.get("command")?.value()?.as_string_lit()?.decoded_value().ok()?;
    let mut words = shlex::split(line.trim_end_matches(IGNORE_FAILURE).trim_end_matches(SILENCE))?.into_iter();
    let program = words.next()?;
    let mut operands = Vec::new();
    while let Some(word) = words.next() {
        if ["--data", "--bank", "--url", "--ca-file"].contains(&word.as_str()) {
            words.next();
        } else if !word.starts_with('-') {
            operands.push(word);
        }
    }
    (operands == ["hook", agent.name()] && is_folklore(Path::new(&program))).then_some(line)
}

pub(super) fn is_folklore(program: &Path) -> bool {
    program.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"folklore"))
        || std::env::current_exe().is_ok_and(|own| own == program)
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum;

    use super::*;

    #[test]
    fn a_windows_command_is_recognised_and_starts_with_a_plain_word() {
        let paths = [r"\\?\C:\Program Files (x86)\folklore.exe", r"C:\Users\O'Brien $5\folklore"].map(Path::new);
        let dir = tempfile::tempdir().unwrap();
        for &agent in Agent::value_variants().iter().filter(|agent| **agent != Agent::OpenCode) {
            let (command, name) = (HookCommand::on(Platform::Windows, agent, paths, None, None).unwrap(), agent.name());
            assert_eq!(
                command.line,
                format!(r#"C:/Program' Files (x86)/folklore.exe' hook {name} --data C:/Users/O"'"'Brien $5/folklore'"#)
            );
            let file = dir.path().join(name);
            SettingsFile::edit(&file, false, |settings| command.add_to(settings)).unwrap();
            let installed = handlers(&file, agent).unwrap();
            assert_eq!(installed.len(), agent.events().len());
            let words = ["C:/Program Files (x86)/folklore.exe", "hook", name, "--data", "C:/Users/O'Brien $5/folklore"];
            assert_eq!(installed[0].1, words);
        }
    }

    #[test]
    fn plain_windows_paths_and_unix_commands_keep_their_form() {
        let line = |platform, paths: [&str; 2]| {
            HookCommand::on(platform, Agent::Gemini, paths.map(Path::new), None, Some("12ab")).unwrap().line
        };
        assert_eq!(
            line(Platform::Windows, [r"C:\bin\folklore.exe", r"D:\data"]),
            "C:/bin/folklore.exe hook gemini --data D:/data --bank 12ab"
        );
        assert_eq!(
            line(Platform::Unix, ["/Users/a b/folklore", "/d/data"]),
            "'/Users/a b/folklore' hook gemini --data /d/data --bank 12ab || true"
        );
    }
}

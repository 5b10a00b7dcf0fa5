//! Reads the paths in a tool call, and follows the directories that its commands enter and leave.
//!
//! Nothing is executed. A directory that only the running shell could know leaves the reader where it is.

pub(crate) mod syntax;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    path::{Component, Path, PathBuf},
};

use folklore_os::dirs;
use serde_json::{Map, Value};

use self::syntax::{Command, Part};
use super::{Platform, native};
use crate::tool_call;

/// A longer word is not taken for a path.
pub const MAX_PATH_BYTES: usize = 512;
/// The mentions that are read of one call, unless its fragments are wanted too.
const MAX_MENTIONS: usize = 256;
/// Scripts that are arguments of a shell are read to this depth.
const MAX_NESTING: usize = 3;
/// How clients' file tools call the argument that names their file.
pub(crate) const PATH_ARGUMENTS: [&str; 8] =
    ["file_path", "filePath", "path", "paths", "absolute_path", "notebook_path", "target_file", "file"];
/// How tools call the argument that sets their working directory.
pub(super) const DIRECTORY_ARGUMENTS: [&str; 5] = ["cwd", "workdir", "working_directory", "directory", "dir_path"];
pub(crate) const PATCH_HEADERS: [&str; 3] = ["*** Update File: ", "*** Add File: ", "*** Move to: "];
/// The options that set the working directory of one command.
const DIRECTORY_OPTIONS: [&str; 6] = ["-C", "--cwd", "--dir", "--directory", "--chdir", "--prefix"];
const CHANGING: [&str; 3] = ["cd", "chdir", "Set-Location"];
const PUSHING: [&str; 2] = ["pushd", "Push-Location"];
const POPPING: [&str; 2] = ["popd", "Pop-Location"];
/// The words that may precede a command of the shell itself.
const KEYWORDS: [&str; 12] =
    ["{", "!", "if", "then", "elif", "else", "while", "do", "time", "builtin", "command", "export"];
const SHELLS: [&str; 6] = ["sh", "bash", "zsh", "dash", "pwsh", "powershell"];
const CURRENT_DIRECTORY: [&str; 4] = ["$PWD", "${PWD}", "$(pwd)", "`pwd`"];
const TOP_OF_CHECKOUT: [&str; 2] = ["$(git rev-parse --show-toplevel)", "`git rev-parse --show-toplevel`"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// The argument of a file tool, or a file in a patch.
    File,
    /// A working directory.
    Directory,
    /// Any other word, which may or may not be a path.
    Word,
}

/// A possible path in a tool call.
#[derive(Debug)]
pub(crate) struct Mention {
    pub role: Role,
    /// As it is written, apart from quotes and a leading variable.
    pub name: PathBuf,
    /// Where the name leads from the directory in which its command runs.
    pub path: PathBuf,
}

/// What a subshell inherits, and cannot change for its parent.
#[derive(Clone, Default)]
struct Shell {
    folder: PathBuf,
    /// The target of `cd -`.
    previous: Option<PathBuf>,
    /// The targets of `popd`.
    pushed: Vec<PathBuf>,
    variables: BTreeMap<String, PathBuf>,
}

pub(crate) struct Reader {
    /// The folder that the client reports. `None` if the call ran on another machine.
    start: Option<PathBuf>,
    wants_fragments: bool,
    nesting: usize,
    shell: Shell,
    mentions: Vec<Mention>,
}

impl Reader {
    /// For a call that ran in `folder`.
    pub fn new(folder: &Path) -> Self {
        let shell = Shell { folder: folder.to_owned(), ..Shell::default() };
        Self { start: Some(folder.to_owned()), shell, ..Self::without_disk() }
    }

    /// For a call on another machine. Every directory is taken to exist, and paths are relative to the first.
    pub fn without_disk() -> Self {
        Self { start: None, wants_fragments: false, nesting: 0, shell: Shell::default(), mentions: Vec::new() }
    }

    /// Also reads into quoted text, here-documents and all arguments of a tool, for a check that must miss no path.
    /// The caller bounds the length of the call.
    pub fn with_fragments(self) -> Self {
        Self { wants_fragments: true, ..self }
    }

    /// The mentions in a script, or in a tool's name followed by its arguments in JSON.
    pub fn read(mut self, action: &str) -> Vec<Mention> {
        match tool_call::parse(action) {
            Some((_, arguments)) => self.arguments(&arguments),
            None => {
                self.patch(action);
                self.script(&Platform::CURRENT.posix(action));
            }
        }
        self.mentions
    }

    fn is_full(&self) -> bool {
        !self.wants_fragments && self.mentions.len() >= MAX_MENTIONS
    }

    fn add(&mut self, role: Role, name: PathBuf, folder: &Path) {
        if !self.is_full() && (1..=MAX_PATH_BYTES).contains(&name.as_os_str().len()) {
            self.mentions.push(Mention { role, path: self.join(folder, &name), name });
        }
    }

    fn arguments(&mut self, arguments: &Map<String, Value>) {
        let folder = self.shell.folder.clone();
        for (key, value) in arguments {
            for text in strings(value) {
                if PATH_ARGUMENTS.contains(&key.as_str()) {
                    self.add(Role::File, self.expand(text), &folder);
                }
                self.patch(text);
                if self.wants_fragments {
                    let outer = self.shell.clone();
                    self.script(&Platform::CURRENT.posix(text));
                    self.shell = outer;
                }
            }
            if self.wants_fragments {
                // The caller has entered the directory of the call itself. These are those of nested calls.
                for name in nested_directories(value) {
                    self.enter(name, &folder);
                }
            }
        }
    }

    fn patch(&mut self, text: &str) {
        let folder = self.shell.folder.clone();
        for name in text.lines().filter_map(|line| PATCH_HEADERS.iter().find_map(|it| line.strip_prefix(it))) {
            self.add(Role::File, native(name.trim()), &folder);
        }
    }

    fn script(&mut self, script: &str) {
        self.parts(&syntax::parse(script));
    }

    fn parts(&mut self, parts: &[Part<'_>]) {
        for part in parts {
            if self.is_full() {
                return;
            }
            match part {
                Part::Text(text) => self.fragments(text),
                Part::Command(command) if command.is_forked => self.in_subshell(|it| it.command(command)),
                Part::Command(command) => self.command(command),
                Part::Subshell(inner) => self.in_subshell(|it| it.parts(inner)),
            }
        }
    }

    fn in_subshell(&mut self, read: impl FnOnce(&mut Self)) {
        let outer = self.shell.clone();
        read(self);
        self.shell = outer;
    }

    fn command(&mut self, command: &Command<'_>) {
        self.fragments(command.text);
        let folder = self.shell.folder.clone();
        for file in &command.redirected {
            self.add_word(file, &folder);
        }
        let is_prefix = |word: &&String| KEYWORDS.contains(&word.as_str()) || assignment(word).is_some();
        let (prefix, words) = command.words.split_at(command.words.iter().take_while(is_prefix).count());
        for (variable, value) in prefix.iter().filter_map(|word| assignment(word)) {
            let value = self.expand(value);
            self.add(Role::Word, value.clone(), &folder);
            if words.is_empty() && value.as_os_str().len() <= MAX_PATH_BYTES {
                self.shell.variables.insert(variable.to_owned(), value);
            }
        }
        let Some((program, arguments)) = words.split_first() else { return };
        let is_among = |names: &[&str]| names.iter().any(|name| name.eq_ignore_ascii_case(program));
        if is_among(&CHANGING) || is_among(&PUSHING) {
            if is_among(&PUSHING) {
                self.shell.pushed.push(folder);
            }
            self.change_directory(arguments);
        } else if is_among(&POPPING) {
            self.shell.folder = self.shell.pushed.pop().unwrap_or(folder);
        } else {
            self.program(words);
        }
    }

    fn change_directory(&mut self, arguments: &[String]) {
        let folder = self.shell.folder.clone();
        // `/d` is an option of cmd.
        let is_option = |word: &&String| (word.starts_with('-') && word.len() > 1) || *word == "/d";
        let target = match arguments.iter().find(|word| !is_option(word)).map(String::as_str) {
            Some("-") => self.shell.previous.clone(),
            name => self.enter(name.unwrap_or("~"), &folder),
        };
        if let Some(target) = target {
            self.shell.folder = target;
            self.shell.previous = Some(folder);
        }
    }

    /// A directory that an option sets holds only for the rest of this command.
    fn program(&mut self, words: &[String]) {
        let mut folder = self.shell.folder.clone();
        let mut has_shell = false;
        let mut words = words.iter().map(String::as_str);
        while let Some(word) = words.next() {
            if let Some(attached) = directory_option(word) {
                let Some(name) = attached.or_else(|| words.next()) else { break };
                match self.enter(name, &folder) {
                    Some(entered) => folder = entered,
                    None => self.add_word(name, &folder),
                }
            } else if has_shell && is_script_option(word) && self.nesting < MAX_NESTING {
                let Some(script) = words.next() else { break };
                self.nesting += 1;
                self.in_subshell(|it| {
                    it.shell.folder.clone_from(&folder);
                    it.script(script);
                });
                self.nesting -= 1;
            } else {
                has_shell |= word.rsplit('/').next().is_some_and(|name| SHELLS.contains(&name));
                let value = word.split_once('=').filter(|_| word.starts_with("--")).map_or(word, |(_, value)| value);
                self.add_word(value, &folder);
            }
        }
    }

    /// Adds a word of a command that runs in `folder`.
    fn add_word(&mut self, word: &str, folder: &Path) {
        if self.is_full() {
            return;
        }
        let name = self.expand(word);
        // Some programs read their arguments before they change the directory.
        let mut others = vec![self.shell.folder.clone()];
        // Some clients report the folder in which a script ended, so its `cd ..` has led too far up.
        others.extend(self.start.clone().filter(|start| start.starts_with(folder)));
        others.retain(|other| other != folder);
        if self.start.is_none() {
            for other in &others {
                self.add(Role::Word, name.clone(), other);
            }
        } else if let Some(other) = others.iter().find(|it| it.join(&name).exists() && !folder.join(&name).exists()) {
            return self.add(Role::Word, name, other);
        }
        self.add(Role::Word, name, folder);
    }

    /// Adds a working directory, and returns it. A relative name that leads nowhere was meant for another folder.
    fn enter(&mut self, word: &str, folder: &Path) -> Option<PathBuf> {
        let name = self.expand(word);
        let path = self.join(folder, &name);
        let is_known = !name.as_os_str().is_empty() && !name.to_string_lossy().starts_with(['$', '`', '~']);
        let exists = self.start.is_none() || name.is_absolute() || path.is_dir();
        if !is_known || !exists || name.as_os_str().len() > MAX_PATH_BYTES {
            return None;
        }
        self.add(Role::Directory, name, folder);
        Some(path)
    }

    /// Reads a text that may be in any language. A directory that it seems to enter holds until its end.
    fn fragments(&mut self, text: &str) {
        if !self.wants_fragments {
            return;
        }
        let mut folder = self.shell.folder.clone();
        let mut is_entered = false;
        for word in fragments(text) {
            let entered = if is_entered { self.enter(word, &folder) } else { None };
            match entered {
                Some(entered) => folder = entered,
                // An option's letter may precede a path, as in `-Ivendor/include`.
                None => {
                    let name = word.strip_prefix('-').and_then(|option| option.get(1..)).unwrap_or(word);
                    self.add(Role::Word, self.expand(name), &folder);
                }
            }
            is_entered = word == "-C" || [&CHANGING[..], &PUSHING, &DIRECTORY_ARGUMENTS].concat().contains(&word);
        }
    }

    /// Resolves what a path begins with: `~`, a variable, or a command that prints a well-known folder.
    fn expand(&self, word: &str) -> PathBuf {
        let (first, rest) = word.split_once('/').unwrap_or((word, ""));
        let variable = first.strip_prefix('$').map(|name| name.trim_matches(['{', '}']));
        let start = if let Some(value) = variable.and_then(|name| self.shell.variables.get(name)) {
            Some(value.clone())
        } else if self.start.is_none() {
            None
        } else if CURRENT_DIRECTORY.contains(&first) {
            Some(self.shell.folder.clone())
        } else if TOP_OF_CHECKOUT.contains(&first) {
            self.shell.folder.ancestors().find(|dir| dir.join(".git").exists()).map(Path::to_owned)
        } else {
            return expand_environment(word);
        };
        start.map_or_else(|| native(word), |start| start.join(rest))
    }

    /// Like a shell, takes `..` for the folder above in the path as it is written, if that leads anywhere.
    fn join(&self, folder: &Path, name: &Path) -> PathBuf {
        let joined = folder.join(name);
        let mut logical = PathBuf::new();
        let mut goes_up = false;
        for component in joined.components() {
            match component {
                Component::CurDir => {}
                Component::ParentDir if logical.file_name().is_some() => goes_up |= logical.pop(),
                _ => logical.push(component),
            }
        }
        if goes_up && self.start.is_some() && !logical.exists() && joined.exists() { joined } else { logical }
    }
}

/// Resolves a leading `~` or environment variable.
pub(super) fn expand_environment(word: &str) -> PathBuf {
    let (first, rest) = word.split_once('/').unwrap_or((word, ""));
    let start = match first.strip_prefix('$').map(|name| name.trim_matches(['{', '}'])) {
        Some("HOME") => dirs::home(),
        Some(name) if is_variable(name) => std::env::var_os(name).map(PathBuf::from),
        None if first == "~" => dirs::home(),
        _ => None,
    };
    start.map_or_else(|| native(word), |start| start.join(rest))
}

/// The pieces of a text between spaces, quotes and punctuation.
pub(super) fn fragments(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c.is_whitespace() || "\"'`;&|<>()=:,@\\".contains(c)).filter(|word| !word.is_empty())
}

/// All strings in a JSON value.
pub(super) fn strings(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(elements) => elements.iter().flat_map(strings).collect(),
        Value::Object(fields) => fields.values().flat_map(strings).collect(),
        _ => Vec::new(),
    }
}

fn nested_directories(value: &Value) -> Vec<&str> {
    match value {
        Value::Array(elements) => elements.iter().flat_map(nested_directories).collect(),
        Value::Object(fields) => {
            let own = DIRECTORY_ARGUMENTS.iter().filter_map(|key| fields.get(*key)?.as_str());
            own.chain(fields.values().flat_map(nested_directories)).collect()
        }
        _ => Vec::new(),
    }
}

fn is_variable(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

fn assignment(word: &str) -> Option<(&str, &str)> {
    word.split_once('=').filter(|(name, _)| is_variable(name))
}

/// If the word is an option that sets a directory, the value that is attached to it.
fn directory_option(word: &str) -> Option<Option<&str>> {
    DIRECTORY_OPTIONS.iter().find_map(|option| match word.strip_prefix(option)? {
        "" => Some(None),
        value if *option == "-C" => Some(Some(value)),
        value => value.strip_prefix('=').map(Some),
    })
}

/// `-c`, also among other letters, or PowerShell's `-Command`.
fn is_script_option(word: &str) -> bool {
    word == "-Command" || (word.starts_with('-') && !word.starts_with("--") && word.ends_with('c'))
}

//! The commands that a hook repeats for a sandbox. The CLI and the hook share this code, so they agree on which
//! commands qualify.

use std::path::Path;

use folklore_events::digest;
use folklore_os::dirs::canonicalize;

use crate::remote::Remote;

pub(super) const MARK_START: &str = "[folklore:deferred:";
const MARK_CHARS: usize = 12;
const SUBCOMMANDS: [&str; 2] = ["teach", "rate"];
/// None of these chooses a bank, a project, a home or a host, which would lead out of the sandbox.
const OPTIONS: [&str; 16] = [
    "--",
    "--decision",
    "--episode",
    "--helped",
    "--irrelevant",
    "--json",
    "--os",
    "--path",
    "--personal",
    "--risky",
    "--same-as",
    "--supersedes",
    "--team",
    "--temporary",
    "--when",
    "--wrong",
];

/// The daemon that a command or a hook uses.
#[derive(Clone, Copy)]
pub struct Daemon<'a> {
    pub home: &'a Path,
    pub remote: Option<&'a Remote>,
}

/// A subcommand and its arguments.
pub struct DeferredCommand(Vec<String>);

impl DeferredCommand {
    /// The value of `AI_AGENT` while a hook repeats a call.
    pub const REPEATING_AGENT: &str = "folklore-hook";

    /// The call in the program's arguments, if a hook may repeat it. Options before the subcommand are left out.
    pub fn of(arguments: &[String]) -> Option<Self> {
        let words = &arguments[arguments.iter().position(|word| SUBCOMMANDS.contains(&word.as_str()))?..];
        let mut rest = words.iter();
        while let Some(word) = rest.next() {
            let name = word.split_once('=').map_or(word.as_str(), |(name, _)| name);
            // A lesson in JSON can name a bank too.
            if (word.starts_with('-') && !OPTIONS.contains(&name)) || word.trim_start().starts_with("{\"") {
                return None;
            }
            if word == "--when" {
                // A phrase may look like an option or like JSON.
                rest.next();
            }
        }
        Some(Self(words.to_vec()))
    }

    /// Like [`Self::of`], for a command that may run any program.
    pub(super) fn typed(words: &[String]) -> Option<Self> {
        let (program, arguments) = words.split_first()?;
        if Path::new(program).file_stem()? == "folklore" { Self::of(arguments) } else { None }
    }

    pub(super) fn words(&self) -> &[String] {
        &self.0
    }

    pub(super) fn subcommand(&self) -> &str {
        &self.0[0]
    }

    /// What the command prints when it is run in `folder` and cannot reach `daemon`.
    pub fn mark(&self, daemon: Daemon<'_>, folder: &Path) -> String {
        let resolved = |path: &Path| canonicalize(path).unwrap_or_else(|_| path.to_owned()).display().to_string();
        let daemon = daemon.remote.map_or_else(|| resolved(daemon.home), Remote::to_string);
        let hash = digest(&[&daemon, &resolved(folder), &self.0.join("\0")]);
        format!("{MARK_START}{}]", &hash[..MARK_CHARS])
    }
}

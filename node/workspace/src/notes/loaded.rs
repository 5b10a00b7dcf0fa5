//! The notes that each client loads without Folklore. A hook reports them, because the daemon may be on another machine.

use std::{
    fs,
    io::Read,
    path::{Path, PathBuf},
};

use folklore_os::dirs::{self, canonicalize};

use super::{file_tag, nested_tag, slug};
use crate::{
    coding_agents::{Agent, user_dir},
    project::{Project, main_tree},
};

/// Tags that a hook reports. The lessons of further files are injected.
pub const MAX_LOADED: usize = 1_024;
/// Bytes of an instruction file that are searched for imports.
const MAX_SEARCHED_BYTES: u64 = 256 * 1024;
/// How far imports, and subfolders of rules, are followed.
const MAX_DEPTH: usize = 4;

struct Sources {
    /// In each folder from the project's root to the working directory, the first group of which a file exists.
    instructions: &'static [&'static [&'static str]],
    /// Rules and skills in those folders.
    folders: &'static [&'static str],
    /// Below the client's user folder, or with `~/` below the user's home.
    user: &'static [&'static str],
    /// An instruction file that is loaded from any subfolder once the agent works there.
    nested: Option<&'static str>,
    /// Whether `@PATH` in an instruction file loads that file too.
    imports: bool,
}

fn sources(agent: Agent) -> Sources {
    let none = Sources { instructions: &[], folders: &[], user: &[], nested: None, imports: false };
    match agent {
        Agent::ClaudeCode => Sources {
            instructions: &[&["CLAUDE.md", ".claude/CLAUDE.md", "CLAUDE.local.md"], &["AGENTS.md"]],
            folders: &[".claude/rules", ".claude/skills"],
            user: &["CLAUDE.md", "rules", "skills"],
            nested: Some("CLAUDE.md"),
            imports: true,
        },
        Agent::Codex => Sources {
            instructions: &[&["AGENTS.override.md"], &["AGENTS.md"]],
            folders: &[".agents/skills", ".codex/skills"],
            user: &["AGENTS.md", "skills", "memories", "memories/skills", "~/.agents/skills"],
            ..none
        },
        Agent::Gemini => Sources {
            instructions: &[&["GEMINI.md"]],
            folders: &[".gemini/skills", ".agents/skills"],
            user: &["GEMINI.md", "skills", "~/.agents/skills"],
            nested: Some("GEMINI.md"),
            imports: true,
        },
        Agent::Cursor => Sources {
            instructions: &[&["AGENTS.md", ".cursorrules"]],
            folders: &[".cursor/rules", ".cursor/skills", ".agents/skills"],
            user: &["skills", "~/.agents/skills"],
            nested: Some("AGENTS.md"),
            ..none
        },
        Agent::OpenCode => Sources {
            instructions: &[&["AGENTS.md"], &["CLAUDE.md"]],
            folders: &[".opencode/skills", ".claude/skills", ".agents/skills"],
            user: &["AGENTS.md", "skills", "~/.claude/skills", "~/.agents/skills"],
            ..none
        },
        Agent::Copilot => Sources {
            instructions: &[&["AGENTS.md", "CLAUDE.md", "GEMINI.md", ".github/copilot-instructions.md"]],
            folders: &[".github/instructions", ".claude/rules", ".github/skills", ".claude/skills", ".agents/skills"],
            user: &["copilot-instructions.md", "skills", "~/.agents/skills"],
            ..none
        },
    }
}

/// The tags of the notes that `agent` loads when it works in `folder` of `project`.
pub fn loaded_by(agent: Agent, project: &Project, folder: Option<&PathBuf>) -> Vec<String> {
    let (sources, root) = (sources(agent), project.root.as_path());
    let mut found = Found { tags: Vec::new(), imports: sources.imports };
    let folder = folder.and_then(|folder| canonicalize(folder).ok()).filter(|folder| folder.starts_with(root));
    for dir in folder.as_deref().unwrap_or(root).ancestors().take_while(|dir| dir.starts_with(root)) {
        let group = sources.instructions.iter().find(|group| group.iter().any(|name| dir.join(name).is_file()));
        for name in group.copied().unwrap_or_default().iter().chain(sources.folders) {
            found.add(&dir.join(name), Some(root), 0);
        }
    }
    // Finding these would take a walk of the checkout. One without any notes at its top is assumed to have none.
    found.tags.extend(sources.nested.filter(|_| !found.tags.is_empty()).map(nested_tag));
    let memory = (agent == Agent::ClaudeCode).then(|| format!("projects/{}/memory", slug(&main_tree(root))));
    for name in sources.user.iter().copied().chain(memory.as_deref()) {
        let (base, name) = name.strip_prefix("~/").map_or_else(|| (user_dir(agent), name), |name| (dirs::home(), name));
        base.inspect(|base| found.add(&base.join(name), None, 0));
    }
    found.tags
}

struct Found {
    tags: Vec<String>,
    imports: bool,
}

impl Found {
    /// Adds a file with its imports, or the notes in a folder.
    fn add(&mut self, path: &Path, root: Option<&Path>, depth: usize) {
        let Ok(metadata) = fs::metadata(path) else { return };
        let Some(real) = canonicalize(path).ok().filter(|_| depth <= MAX_DEPTH) else { return };
        if metadata.is_dir() {
            self.add_folder(&real, path.ends_with("skills"), root, depth);
        } else if metadata.is_file() && self.insert(&real, root) && self.imports {
            let mut bytes = Vec::new();
            // An unreadable file imports nothing for the client either.
            let _ = fs::File::open(&real).and_then(|file| file.take(MAX_SEARCHED_BYTES).read_to_end(&mut bytes));
            for word in folklore_os::text::decode(&bytes).as_str().split_whitespace() {
                let word = word.trim_end_matches(['.', ',', ';', ':', ')']);
                if let Some(name) = word.strip_prefix('@').filter(|name| name.ends_with(".md")) {
                    self.add(&path.with_file_name(name), root, depth + 1);
                }
            }
        }
    }

    /// Opens no file, so that hundreds of memories or skills cost a hook little.
    fn add_folder(&mut self, real: &Path, has_skills: bool, root: Option<&Path>, depth: usize) {
        for entry in fs::read_dir(real).into_iter().flatten().flatten().take(MAX_LOADED) {
            let Ok(kind) = entry.file_type() else { continue };
            let path = if kind.is_symlink() { canonicalize(entry.path()).unwrap_or_default() } else { entry.path() };
            if has_skills {
                self.insert(&path.join("SKILL.md"), root);
            } else if kind.is_file() || path.is_file() {
                self.insert(&path, root);
            } else if !real.ends_with("memories") {
                self.add(&path, root, depth + 1);
            }
        }
    }

    /// Returns whether the file is new.
    fn insert(&mut self, real: &Path, root: Option<&Path>) -> bool {
        let tag = file_tag(real, root);
        let is_new = self.tags.len() < MAX_LOADED && !self.tags.contains(&tag);
        self.tags.extend(is_new.then_some(tag));
        is_new
    }
}

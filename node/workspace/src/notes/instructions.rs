//! Reads the instruction files that a project's team shares, so that reflection does not repeat them.

use std::{fs::File, io::Read, path::Path};

use folklore_os::dirs::canonicalize;

use crate::project::Project;

/// In the project's root. Personal files, such as `CLAUDE.local.md`, are left out.
const FILES: [&str; 6] =
    ["AGENTS.md", "CLAUDE.md", ".claude/CLAUDE.md", "GEMINI.md", ".cursorrules", ".github/copilot-instructions.md"];
/// Of all files together.
const MAX_BYTES: usize = 8 * 1024;

/// The start of each file, in whole lines. Empty if the project has none.
pub fn instructions(project: &Project) -> String {
    let Ok(root) = canonicalize(&project.root) else { return String::new() };
    let mut texts: Vec<String> = Vec::new();
    for text in FILES.iter().filter_map(|name| read(&root, name)) {
        if !texts.contains(&text) {
            texts.push(text);
        }
    }
    // Short files leave their share of the room to long ones.
    texts.sort_by_key(String::len);
    let mut joined = String::new();
    for (at, text) in texts.iter().enumerate() {
        let end = joined.len() + (MAX_BYTES - joined.len()) / (texts.len() - at);
        for line in text.lines().filter(|line| !line.trim().is_empty()) {
            if joined.len() + line.len() >= end {
                break;
            }
            joined.extend([line, "\n"]);
        }
    }
    joined
}

fn read(root: &Path, name: &str) -> Option<String> {
    // A repository may link the name to any file of the user, or to a pipe.
    let path = canonicalize(root.join(name)).ok()?;
    if !FILES.iter().any(|name| path == root.join(name)) || !path.is_file() {
        return None;
    }
    let mut bytes = Vec::new();
    File::open(path).ok()?.take(2 * MAX_BYTES as u64).read_to_end(&mut bytes).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

//! A project's rules as a folder of Markdown files. See `docs/guides/managing.md`.
//!
//! ```text
//! folklore-playbook.toml      the bank, the project, and the version of each exported file
//! agents/NAME/agent.toml      the agent that new files in this folder are for
//! agents/NAME/TITLE.md        one rule
//! ```
//!
//! This module reads the folder, and [`update`] writes it. The daemon decides what the files mean for the bank.

mod rule;
mod update;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use folklore_api::{MAX_RULE_FOLDER_BYTES, RuleFile, RuleFolder};
use serde::{Deserialize, de::DeserializeOwned};

use super::bank_folder::{
    fields::Mistake, lesson::check_merged, markdown_files, parse_toml, read_text, read_text_within,
};

pub const MANIFEST_FILE: &str = "folklore-playbook.toml";
pub const AGENTS_DIR: &str = "agents";
const AGENT_FILE: &str = "agent.toml";
const MAX_FILES: usize = 20_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Manifest {
    bank: String,
    project: String,
    /// The exported version of each file. Only this tells a deleted file from a rule that the bank has gained since.
    #[serde(default)]
    files: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Agent {
    /// Absent for every agent.
    tag: Option<String>,
}

/// All names of files and folders are relative to the root, with forward slashes.
pub struct PlaybookFolder {
    root: PathBuf,
    /// Absent before the first export.
    manifest: Option<Manifest>,
    /// The agents by their folders.
    agents: BTreeMap<String, Agent>,
    files: BTreeMap<String, RuleFile>,
    /// Markdown files that are in no agent's folder, and were not exported.
    pub strays: Vec<String>,
}

impl PlaybookFolder {
    /// A folder that does not exist is empty. Fails with the first mistake of each faulty file, as
    /// `PATH:LINE: MESSAGE`.
    pub fn read(root: &Path) -> Result<Self, Vec<String>> {
        let mut folder = Self {
            root: root.to_owned(),
            manifest: None,
            agents: BTreeMap::new(),
            files: BTreeMap::new(),
            strays: Vec::new(),
        };
        if !root.exists() {
            return Ok(folder);
        }
        if !root.is_dir() {
            return Err(vec![format!("{} is not a folder", root.display())]);
        }
        folder.manifest = read_toml(&root.join(MANIFEST_FILE)).map_err(|mistake| vec![mistake])?;
        folder.read_agents().map_err(|mistake| vec![mistake])?;
        let mut mistakes = Vec::new();
        for path in markdown_files(root, MAX_FILES).map_err(|reason| vec![reason])? {
            mistakes.extend(folder.read_file(&path).err().map(|mistake| mistake.in_file(&path)));
        }
        if mistakes.is_empty() { Ok(folder) } else { Err(mistakes) }
    }

    fn read_agents(&mut self) -> Result<(), String> {
        let parent = self.root.join(AGENTS_DIR);
        let unreadable = |error| format!("{} cannot be read: {error}", parent.display());
        let mut paths = vec![parent.clone()];
        if parent.is_dir() {
            for entry in fs::read_dir(&parent).map_err(unreadable)? {
                paths.push(entry.map_err(unreadable)?.path());
            }
        }
        for path in paths.iter().filter(|path| path.is_dir()) {
            // Its files would count as deleted, and an export would write outside the folder.
            if path.is_symlink() {
                return Err(format!("{} is a link: put the folder itself there", path.display()));
            }
            if let Some(agent) = read_toml(&path.join(AGENT_FILE))? {
                self.agents.insert(self.name_of(path), agent);
            }
        }
        Ok(())
    }

    fn read_file(&mut self, path: &Path) -> Result<(), Mistake> {
        let name = self.name_of(path);
        let agent = self.agents.iter().find(|(dir, _)| Path::new(&name).starts_with(dir)).map(|(_, agent)| agent);
        let text = read_text(path);
        let was_exported = self.manifest.as_ref().is_some_and(|it| it.files.contains_key(&name));
        if agent.is_none() && !was_exported && !text.as_ref().is_ok_and(|text| rule::names_version(text)) {
            self.strays.push(name);
            return Ok(());
        }
        let file = RuleFile { agent: agent.and_then(|it| it.tag.clone()), ..rule::parse(&name, &text?)? };
        self.files.insert(name, file);
        Ok(())
    }

    fn name_of(&self, path: &Path) -> String {
        let below = path.strip_prefix(&self.root).unwrap_or(path);
        Vec::from_iter(below.iter().map(|part| part.to_string_lossy())).join("/")
    }

    /// The folder as the daemon takes it. `bank` overrides the manifest's.
    pub fn request(&self, bank: Option<String>) -> RuleFolder {
        let manifest = self.manifest.as_ref();
        RuleFolder {
            bank: bank.or_else(|| manifest.map(|it| it.bank.clone())),
            project: manifest.map(|it| it.project.clone()),
            files: self.files.values().cloned().collect(),
            exported: manifest.map(|it| it.files.clone()).unwrap_or_default(),
            confirm: None,
        }
    }
}

/// `None` if there is no such file.
fn read_toml<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, String> {
    if fs::symlink_metadata(path).is_err() {
        return Ok(None);
    }
    let parsed = read_text_within(path, MAX_RULE_FOLDER_BYTES as u64).and_then(|text| {
        check_merged(&Vec::from_iter((1..).zip(text.lines())))?;
        parse_toml(&text)
    });
    parsed.map(Some).map_err(|mistake| mistake.in_file(path))
}

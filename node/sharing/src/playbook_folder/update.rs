//! Writes a folder's files. A rule keeps its file, whatever a person has renamed it to.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io, slice,
};

use folklore_api::{ExportedRule, FileAction, FileChange, FolderExport};
use folklore_os::Replacement;
use folklore_store::example::agent::may_be_same;
use serde_json::json;

use super::{AGENT_FILE, AGENTS_DIR, Agent, MANIFEST_FILE, Manifest, PlaybookFolder, rule};
use crate::bank_folder::read_text;

const MANIFEST_HEADER: &str =
    "# Written by 'folklore export'. Edit, add and delete the Markdown files, and leave this one as it is.";
const AGENT_HEADER: &str =
    "# The agent that gets new files in this folder. Without a tag, every agent does. You may rename the folder.";
const ALL_AGENTS: &str = "all";
const MAX_NAME_BYTES: usize = 60;

impl PlaybookFolder {
    pub fn apply_export(&mut self, export: &FolderExport) -> io::Result<()> {
        let mut files = BTreeMap::new();
        for name in &export.unimported {
            let listed = self.manifest.as_ref().and_then(|it| it.files.get(name));
            let named = self.files.get(name).and_then(|file| file.version.as_ref());
            files.extend(named.or(listed).map(|version| (name.clone(), version.clone())));
        }
        for name in export.obsolete.iter().filter(|name| self.is_as_read(name)) {
            fs::remove_file(self.root.join(name))?;
        }
        if self.agents.is_empty() && export.rules.is_empty() {
            self.folder_of(None, ALL_AGENTS)?;
        }
        for rule in &export.rules {
            let name = match &rule.file {
                Some(name) => {
                    self.rewrite(name, rule)?;
                    name.clone()
                }
                None => self.create(rule, &files)?,
            };
            files.insert(name, rule.version.clone());
        }
        // It comes last, because a listed file that is missing would remove its rule.
        let bank = export.bank.bank_name.clone();
        self.write_manifest(&Manifest { bank, project: export.project.clone(), files })
    }

    /// Has the imported files name their new versions, so that they can be edited again.
    pub fn record_import(&mut self, changes: &[FileChange]) -> io::Result<()> {
        let Some(mut manifest) = self.manifest.take() else { return Ok(()) };
        let is_waiting = |change: &FileChange| change.action == FileAction::Replace && change.stored.is_none();
        let ended = BTreeSet::from_iter(changes.iter().filter(|it| !is_waiting(it)).filter_map(|it| it.ended.as_ref()));
        manifest.files.retain(|_, version| !ended.contains(&*version));
        for FileChange { file, stored, .. } in changes {
            if let Some(rule) = stored {
                self.rewrite(file, rule)?;
                manifest.files.insert(file.clone(), rule.version.clone());
            }
        }
        self.write_manifest(&manifest)
    }

    /// Whether a file was read, and has not been edited since, as it may be while a question waits for its answer.
    fn is_as_read(&self, name: &str) -> bool {
        let Some(known) = self.files.get(name) else { return false };
        let now = read_text(&self.root.join(name)).and_then(|text| rule::parse(name, &text));
        now.is_ok_and(|now| now.text == known.text)
    }

    /// A file that is up to date keeps its bytes, with the line endings that git has given it.
    fn rewrite(&self, name: &str, rule: &ExportedRule) -> io::Result<()> {
        let is_outdated = self.files.get(name).is_some_and(|file| {
            file.version.as_ref() != Some(&rule.version) || file.checksum.as_ref() != Some(&rule.checksum)
        });
        if is_outdated && self.is_as_read(name) {
            self.write(name, &rule::render(rule))?;
        }
        Ok(())
    }

    /// Returns the new file's name, which is none of those `listed`.
    fn create(&mut self, rule: &ExportedRule, listed: &BTreeMap<String, String>) -> io::Result<String> {
        let folder = self.folder_of(rule.agent.as_ref(), rule.agent_name.as_deref().unwrap_or(ALL_AGENTS))?;
        let start = format!("{folder}/{}", file_stem(&rule.text.title));
        let name = self.free_name(&start, ".md", listed);
        self.write(&name, &rule::render(rule))?;
        Ok(name)
    }

    /// Creates the agent's folder if there is none.
    fn folder_of(&mut self, tag: Option<&String>, agent_name: &str) -> io::Result<String> {
        let is_same = |agent: &Agent| match (&agent.tag, tag) {
            (Some(one), Some(other)) => may_be_same(slice::from_ref(one), slice::from_ref(other)),
            (one, other) => one.is_none() && other.is_none(),
        };
        if let Some((name, _)) = self.agents.iter().find(|(_, agent)| is_same(agent)) {
            return Ok(name.clone());
        }
        let name = self.free_name(&format!("{AGENTS_DIR}/{}", file_stem(agent_name)), "", &BTreeMap::new());
        fs::create_dir_all(self.root.join(&name))?;
        let line = tag.map(|tag| format!("tag = {}\n", json!(tag))).unwrap_or_default();
        self.write(&format!("{name}/{AGENT_FILE}"), &format!("{AGENT_HEADER}\n{line}"))?;
        self.agents.insert(name.clone(), Agent { tag: tag.cloned() });
        Ok(name)
    }

    fn free_name(&self, start: &str, extension: &str, listed: &BTreeMap<String, String>) -> String {
        let mut name = format!("{start}{extension}");
        let mut number = 1;
        while listed.contains_key(&name) || fs::symlink_metadata(self.root.join(&name)).is_ok() {
            number += 1;
            name = format!("{start}-{number}{extension}");
        }
        name
    }

    /// Has a line for each file, so that git can merge it. A JSON string is a TOML string too.
    fn write_manifest(&self, Manifest { bank, project, files }: &Manifest) -> io::Result<()> {
        let mut text = format!("{MANIFEST_HEADER}\nbank = {}\nproject = {}\n\n[files]\n", json!(bank), json!(project));
        for (name, version) in files {
            text += &format!("{} = {}\n", json!(name), json!(version));
        }
        if read_text(&self.root.join(MANIFEST_FILE)).is_ok_and(|known| known == text) {
            return Ok(());
        }
        self.write(MANIFEST_FILE, &text)
    }

    fn write(&self, name: &str, text: &str) -> io::Result<()> {
        Replacement::shared(&self.root.join(name))?.with(text.as_bytes())?.commit_unsynced().map(drop)
    }
}

/// The first words of a title, in lower case.
fn file_stem(title: &str) -> String {
    let title = title.to_lowercase();
    let words = Vec::from_iter(title.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty())).join("-");
    let end = (0..=MAX_NAME_BYTES).rfind(|at| words.is_char_boundary(*at)).unwrap_or(0);
    let stem = words[..end].trim_end_matches('-');
    // An import passes over a README, coding agents obey the next four, and Windows takes the rest for devices.
    let reserved = regex::regex!(r"^(readme|agents|claude|gemini|skill|con|prn|aux|nul|com\d|lpt\d)$");
    if stem.is_empty() || reserved.is_match(stem) {
        return format!("{stem}-rule").trim_start_matches('-').to_owned();
    }
    stem.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_title_gives_a_name_that_every_system_can_store() {
        let titles = ["Using `read_query`", "../Größe/表", "README", "NUL", "?!"];
        assert_eq!(titles.map(file_stem), ["using-read-query", "größe-表", "readme-rule", "nul-rule", "rule"]);
        assert_eq!(file_stem(&"表".repeat(60)), "表".repeat(20));
    }
}

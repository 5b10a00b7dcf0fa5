//! Writes lessons as Agent Skills: one `NAME/SKILL.md` each.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

use folklore_api::LessonLine;
use folklore_os::Replacement;
use folklore_protocol::canonical::shorten;
use folklore_recall::triggers;
use folklore_sharing::markdown::{self, CAUTION};
use folklore_store::run::one_line;
use serde_json::json;

pub(super) const FILE: &str = "SKILL.md";
const MARKER: &str = "<!-- The next folklore export replaces or removes this skill, unless you delete this line. -->";
/// Limits of the Agent Skills specification.
pub(super) const MAX_NAME_BYTES: usize = 64;
const MAX_DESCRIPTION_BYTES: usize = 1024;
/// Characters of the lesson's id that make a name unique.
const ID_CHARS: usize = 12;

pub(super) struct Directory<'a> {
    path: &'a Path,
    /// Folders of an earlier export that this one has not written yet.
    stale: BTreeSet<PathBuf>,
}

impl<'a> Directory<'a> {
    pub fn open(path: &'a Path) -> io::Result<Self> {
        fs::create_dir_all(path)?;
        let mut stale = BTreeSet::new();
        for entry in fs::read_dir(path)? {
            let folder = entry?.path();
            let is_generated = |text: String| text.lines().any(|line| line == MARKER);
            if !folder.is_symlink() && fs::read_to_string(folder.join(FILE)).is_ok_and(is_generated) {
                stale.insert(folder);
            }
        }
        Ok(Self { path, stale })
    }

    /// Leaves a skill alone if the user has adopted it by deleting the marker.
    pub fn write(&mut self, lesson: &LessonLine) -> io::Result<()> {
        let name = name(lesson);
        let folder = self.path.join(&name);
        if self.stale.remove(&folder) || !folder.join(FILE).exists() {
            fs::create_dir_all(&folder)?;
            Replacement::shared(&folder.join(FILE))?.with(render(&name, lesson).as_bytes())?.commit_unsynced()?;
        }
        Ok(())
    }

    /// Removes the skills that were not written again, so that agents stop reading withdrawn lessons.
    pub fn remove_stale(self) -> io::Result<u64> {
        for folder in &self.stale {
            fs::remove_file(folder.join(FILE))?;
            // Fails if the user added files, which are kept.
            fs::remove_dir(folder).ok();
        }
        Ok(self.stale.len() as u64)
    }
}

fn name(lesson: &LessonLine) -> String {
    let mut name = String::new();
    for word in lesson.fields.title.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty()) {
        if name.len() + word.len() + ID_CHARS >= MAX_NAME_BYTES {
            break;
        }
        name.extend([word, "-"]);
    }
    if name.is_empty() {
        name.push_str("lesson-");
    }
    // All ids begin with the same seven characters.
    let id = lesson.id.as_deref().unwrap_or_default().chars().filter(char::is_ascii_alphanumeric);
    name.extend(id.skip(7).take(ID_CHARS));
    name.to_ascii_lowercase()
}

fn render(name: &str, line: &LessonLine) -> String {
    let description = match (&line.fields.title, triggers::condition(&line.fields).as_str()) {
        (title, "") => title.clone(),
        (title, when) => format!("{}. Use when: {}", title.trim_end_matches('.'), one_line(when)),
    };
    format!("{}{MARKER}\n\n{CAUTION}\n\n{}", front_matter(name, &description), markdown::lesson(line, "#"))
}

pub(super) fn front_matter(name: &str, description: &str) -> String {
    // Clients put descriptions between XML tags, and some end the front matter at any `---`.
    let description = markdown::without_commands(description).replace('<', "‹").replace('>', "›").replace("---", "—");
    // A JSON string is a YAML scalar.
    let description = json!(shorten(&description, MAX_DESCRIPTION_BYTES));
    format!("---\nname: {name}\ndescription: {description}\n---\n")
}

//! The pins that hold on this node only.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use folklore_config::private_files::{self as files, FileError};
use folklore_protocol::LessonId;
use folklore_store::integrity;
use parking_lot::Mutex;

/// Lesson ids in the order of pinning, by project tag.
type Projects = BTreeMap<String, Vec<String>>;

/// This node's own pins: a JSON file, read at each use.
#[derive(Clone)]
pub struct Pins {
    path: PathBuf,
    writing: Arc<Mutex<()>>,
}

impl Pins {
    /// Only one handle of a home may write.
    pub(crate) fn of_home(home: &Path) -> Self {
        Self { path: home.join(files::HOOKS_DIR).join("pins.json"), writing: Arc::default() }
    }

    /// The tags of the projects that have pins.
    pub fn projects(&self) -> Result<Vec<String>, FileError> {
        Ok(self.read()?.into_keys().collect())
    }

    /// The pins of a project under all of its `tags`.
    pub fn of(&self, tags: &[String]) -> Result<Vec<LessonId>, FileError> {
        let all = self.read()?;
        Ok(tags.iter().filter_map(|tag| all.get(tag)).flatten().filter_map(|id| id.parse().ok()).collect())
    }

    /// The pins of all projects.
    pub(crate) fn all(&self) -> Result<Vec<LessonId>, FileError> {
        Ok(self.read()?.values().flatten().filter_map(|id| id.parse().ok()).collect())
    }

    /// Changes a project's pins durably, and keeps them under the first of its `tags`.
    pub fn update<E: From<FileError>>(
        &self,
        tags: &[String],
        change: impl FnOnce(Vec<LessonId>) -> Result<Vec<LessonId>, E>,
    ) -> Result<(), E> {
        let _writing = self.writing.lock();
        let pins = change(self.of(tags)?)?;
        let mut all = self.read()?;
        all.retain(|tag, _| !tags.contains(tag));
        if let Some(main) = tags.first()
            && !pins.is_empty()
        {
            all.insert(main.clone(), pins.iter().map(ToString::to_string).collect());
        }
        Ok(files::replace_json(&self.path, &all)?)
    }

    fn read(&self) -> Result<Projects, FileError> {
        files::at(&self.path, || {
            let Some(bytes) = files::optional(fs::read(&self.path))? else { return Ok(Projects::new()) };
            let damaged = |error| std::io::Error::other(format!("{error}; delete the file, and pin the lessons again"));
            integrity::decode_required(&self.path, &bytes).map_err(damaged)
        })
    }
}

//! What selection keeps between conversations, besides the history of errors.

use std::path::Path;

use super::{boilerplate::Boilerplate, lesson_use::LessonUse, ranking::Rankings, tag_cache::TagCache};
use crate::config::private_files::FileError;

pub(crate) struct SelectionState {
    pub tagged: TagCache,
    pub rankings: Rankings,
    pub lesson_use: LessonUse,
    pub boilerplate: Boilerplate,
}

impl SelectionState {
    /// Reads the counts that are saved in `dir`.
    pub fn open(dir: &Path) -> Self {
        Self {
            tagged: TagCache::default(),
            rankings: Rankings::default(),
            lesson_use: LessonUse::open(dir.join("lesson-use.json")),
            boilerplate: Boilerplate::open(dir.join("sentences.json")),
        }
    }

    pub fn save(&self) -> Result<(), FileError> {
        self.lesson_use.save()?;
        self.boilerplate.save()
    }
}

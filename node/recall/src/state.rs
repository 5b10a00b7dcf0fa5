//! What selection keeps between conversations, besides the history of errors.

use std::path::Path;

use super::{lesson_use::LessonUse, ranking::Rankings, tag_cache::TagCache};

pub struct SelectionState {
    pub tagged: TagCache,
    pub(crate) rankings: Rankings,
    pub lesson_use: LessonUse,
}

impl SelectionState {
    /// Reads the counts that are saved in `dir`.
    pub fn open(dir: &Path) -> Self {
        Self {
            tagged: TagCache::default(),
            rankings: Rankings::default(),
            lesson_use: LessonUse::open(dir.join("lesson-use.json")),
        }
    }
}

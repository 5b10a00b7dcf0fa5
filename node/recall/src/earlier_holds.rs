//! Finds the lessons that were held before an upgrade from release 0.1.0 or earlier, which kept no record of them.

use std::path::Path;

use folklore_config::{LessonSet, private_files::HOOKS_DIR};
use folklore_protocol::{LessonDraft, LessonId};

use super::{danger, library::Library};

const BATCH: usize = 256;
/// Release 0.1.0 writes one of these as soon as a hook runs in a checkout, and no earlier release does.
const FILES_SINCE_0_1_0: [&str; 4] =
    ["projects", "hooks/announced-held", "episodes/lesson-use.json", "episodes/sentences.json"];

/// Applies the rules of the release that last served `home` to each lesson's `text`.
pub(crate) fn find(home: &Path, library: &Library, text: impl Fn(&LessonDraft) -> String) -> Vec<LessonId> {
    let is_of_0_1_0 = FILES_SINCE_0_1_0.iter().any(|name| home.join(name).exists());
    let was_held = |id: &LessonId| {
        let Ok(Some(lesson)) = library.catalogue.lesson(id) else { return false };
        let text = text(lesson.fields());
        danger::was_held_by_0_1_0(&text) || !is_of_0_1_0 && danger::was_held_by_0_0_3(&text)
    };
    // These include the lessons that seemed to contain a secret.
    let mut held = LessonSet(home.join(HOOKS_DIR).join("announced-held")).ids().unwrap_or_default();
    for skip in (0..).step_by(BATCH) {
        let ids = library.catalogue.ids_from(skip, BATCH);
        if ids.is_empty() {
            break;
        }
        held.extend(ids.into_iter().filter(was_held));
    }
    for bank in library.store.banks() {
        held.extend(library.catalogue.cached_ids(&bank.id).into_iter().filter(was_held));
    }
    held
}

//! Whether a lesson is worth giving: it has not expired, what it needs is there, no later one replaces it, and the
//! client has not loaded it already.

use folklore_fixes::{
    dependencies,
    tags::{EXPIRES_PREFIX, FIX_PREFIX, NEEDS_PREFIX, SUPERSEDES_PREFIX},
};
use folklore_protocol::{Lesson, LessonId};

use super::Selector;
use crate::{
    api::{SetAsideReason, TimeMs},
    notes,
};

/// Characters of a lesson id that fit into a tag.
const ID_CHARS: usize = 48;

/// The tag of a lesson that replaces `old`.
pub(crate) fn supersedes_tag(old: &LessonId) -> String {
    format!("{SUPERSEDES_PREFIX}{:.ID_CHARS$}", old.to_string())
}

/// The tag of a note that is last injected on the UTC day of `time`.
pub(crate) fn expiry_tag(time: TimeMs) -> String {
    format!("{EXPIRES_PREFIX}{:.10}", time.to_string())
}

/// The files and package scripts without which a lesson is set aside.
pub(crate) fn needs(lesson: &Lesson) -> Vec<String> {
    let values = |prefix| lesson.tags.iter().filter_map(move |tag| tag.strip_prefix(prefix));
    // The rules word a set-up step in this way.
    let set_up = values(FIX_PREFIX).next().and_then(|_| lesson.content.split_once("first run `")?.1.split_once('`'));
    let stated = set_up.map(|(script, _)| dependencies(script)).unwrap_or_default();
    values(NEEDS_PREFIX).map(str::to_owned).chain(stated).collect()
}

impl Selector<'_> {
    pub(super) fn holds_true(&self, lesson: &Lesson) -> bool {
        self.invalidity(lesson).is_none()
    }

    /// Why a lesson is not worth giving, with the day, file or lesson that says so.
    pub(super) fn invalidity(&self, lesson: &Lesson) -> Option<(SetAsideReason, String)> {
        let today = || expiry_tag(TimeMs(self.ingest.now_ms()));
        if let Some(expiry) = lesson.tags.iter().find(|tag| tag.starts_with(EXPIRES_PREFIX) && **tag < today()) {
            return Some((SetAsideReason::Expired, expiry[EXPIRES_PREFIX.len()..].to_owned()));
        }
        let missing = self.audience.missing;
        if !missing.is_empty()
            && let Some(need) = needs(lesson).into_iter().find(|need| missing.contains(need))
        {
            return Some((SetAsideReason::MissingFile, need));
        }
        let successors = self.tagged(&[&supersedes_tag(&lesson.id())], &[]);
        if let Some(successor) = successors.iter().find(|it| self.approvals.holds(&it.lesson).is_none()) {
            return Some((SetAsideReason::Replaced, successor.lesson.id().to_string()));
        }
        self.is_loaded(lesson).then(|| (SetAsideReason::Loaded, String::new()))
    }

    /// Whether the client reads the same words in a note: the lesson's own file, or another one that has a copy.
    fn is_loaded(&self, lesson: &Lesson) -> bool {
        let loaded = self.audience.loaded;
        if loaded.is_empty() || !notes::is_note(&lesson.tags) {
            return false;
        }
        let is_read = |note: &Lesson| !self.is_foreign(note) && note.tags.iter().any(|tag| loaded.contains(tag));
        let wording = notes::wording_tag(&lesson.content);
        (lesson.tags.contains(&wording) && is_read(lesson))
            || self.tagged(&[&wording], &[]).iter().any(|copy| is_read(&copy.lesson))
    }
}

//! Whether a lesson is worth giving: it has not expired, what it needs is there, no later one replaces it, and the
//! client has not loaded it already.

use folklore_fixes::{
    dependencies, lesson_text,
    tags::{EXPIRES_PREFIX, SUPERSEDES_PREFIX, Tags},
};
use folklore_protocol::{AuthorId, BankId, Claim, Lesson, LessonId};
use folklore_store::sameness::wording_tag;

use super::selector::Selector;
use crate::{
    api::{SetAsideReason, TimeMs},
    workspace::notes,
};

/// Characters of a lesson id that fit into a tag.
const ID_CHARS: usize = 48;
/// The longest chain of corrections that is followed.
const MAX_CORRECTIONS: usize = 16;
/// Claims of a withdrawn lesson that are searched for its successor.
const MAX_CLAIMS: usize = 256;

/// The tag of a lesson that replaces `old`.
pub(crate) fn supersedes_tag(old: &LessonId) -> String {
    format!("{SUPERSEDES_PREFIX}{:.ID_CHARS$}", old.to_string())
}

/// The tag of a note that is last injected on the UTC day of `time`.
pub(crate) fn expiry_tag(time: TimeMs) -> String {
    format!("{EXPIRES_PREFIX}{}", day(time))
}

/// The UTC day, as `YYYY-MM-DD`.
fn day(time: TimeMs) -> String {
    format!("{:.10}", time.to_string())
}

/// The files and package scripts without which a lesson is set aside.
pub(crate) fn needs(lesson: &Lesson) -> Vec<String> {
    let mut needs: Vec<String> = lesson.tags.needs().map(str::to_owned).collect();
    if lesson.tags.fix().is_some()
        && let Some(script) = lesson_text::set_up_script(&lesson.content)
    {
        needs.extend(dependencies(script));
    }
    needs
}

impl Selector<'_> {
    pub(super) fn is_valid(&self, lesson: &Lesson) -> bool {
        self.invalidity(lesson).is_none()
    }

    /// Why a lesson is not worth giving, with the day, file or lesson that says so.
    pub(super) fn invalidity(&self, lesson: &Lesson) -> Option<(SetAsideReason, String)> {
        let today = || day(TimeMs(self.library.engine.clock.now().0));
        if let Some(last_day) = lesson.tags.last_days().find(|last_day| *last_day < today().as_str()) {
            return Some((SetAsideReason::Expired, last_day.to_owned()));
        }
        let missing = self.audience.missing;
        if !missing.is_empty()
            && let Some(need) = needs(lesson).into_iter().find(|need| missing.contains(need))
        {
            return Some((SetAsideReason::MissingFile, need));
        }
        if let Some(successor) = self.tagged_successor(&lesson.id()) {
            return Some((SetAsideReason::Replaced, successor.to_string()));
        }
        self.is_loaded(lesson).then(|| (SetAsideReason::Loaded, String::new()))
    }

    /// The latest correction of a lesson, which inherits its pin, or else the lesson itself.
    pub fn latest_version(&self, id: LessonId) -> LessonId {
        let correction = |id: &LessonId| {
            self.tagged_successor(id).or_else(|| self.banks.iter().find_map(|bank| self.named_successor(bank, id)))
        };
        std::iter::successors(Some(id), correction).take(MAX_CORRECTIONS).last().unwrap_or(id)
    }

    /// The trusted lesson whose tag says that it replaces `id`, unless it is held.
    fn tagged_successor(&self, id: &LessonId) -> Option<LessonId> {
        let successors = self.tagged(&[&supersedes_tag(id)], &[]);
        successors.iter().find(|it| !self.is_held(&it.lesson)).map(|it| it.lesson.id())
    }

    /// The lesson that an author or a curator named as the replacement when withdrawing `id` from `bank`.
    fn named_successor(&self, bank: &BankId, id: &LessonId) -> Option<LessonId> {
        let catalogue = &self.library.catalogue;
        let (_, _, standing) = catalogue.standing(id, Some(bank))?;
        if !standing.withdrawn {
            return None;
        }
        let (records, _) = catalogue.claims_page(bank, id, 0, MAX_CLAIMS).ok()?;
        let has_taught =
            |author| records.iter().any(|it| it.author() == author && matches!(it.claim(), Claim::Taught { .. }));
        records.iter().rev().find_map(|record| match record.claim() {
            Claim::Withdrawn { reason, .. } if has_taught(record.author()) || self.curates(bank, &record.author()) => {
                lesson_text::successor_in(reason)
            }
            _ => None,
        })
    }

    fn curates(&self, bank: &BankId, author: &AuthorId) -> bool {
        match self.library.catalogue.roster(bank) {
            Some(roster) => roster.role(author).curator,
            None => self.library.store.banks().iter().any(|it| it.id == *bank && it.owner == *author),
        }
    }

    /// Whether the client reads the same words in a note: the lesson's own file, or another one that has a copy.
    fn is_loaded(&self, lesson: &Lesson) -> bool {
        let loaded = self.audience.loaded;
        if loaded.is_empty() || !notes::is_note(&lesson.tags) {
            return false;
        }
        let is_read = |note: &Lesson| !self.is_foreign(note) && note.tags.iter().any(|tag| loaded.contains(tag));
        let wording = wording_tag(&lesson.content);
        (lesson.tags.has(&wording) && is_read(lesson))
            || self.tagged(&[&wording], &[]).iter().any(|copy| is_read(&copy.lesson))
    }
}

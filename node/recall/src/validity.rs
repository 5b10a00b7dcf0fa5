//! Whether a lesson is worth giving: it has not expired, what it needs is there, no later one replaces it, and the
//! client has not loaded it already.

use folklore_api::{SetAsideReason, TimeMs};
use folklore_fixes::{
    dependencies, lesson_text,
    tags::{EXPIRES_PREFIX, Tags},
};
use folklore_protocol::{History, Lesson, LessonId};
use folklore_scope::environment::FALSE_EXPIRY_PREFIX;
use folklore_store::sameness::wording_tag;
use folklore_workspace::notes;

use super::{eligibility::Eligibility, extracted_fix::mistaken_error};

/// The tag of a note that is last injected on the UTC day of `time`.
pub fn expiry_tag(time: TimeMs) -> String {
    format!("{EXPIRES_PREFIX}{}", day(time))
}

/// The UTC day, as `YYYY-MM-DD`.
fn day(time: TimeMs) -> String {
    format!("{:.10}", time.to_string())
}

/// The files and package scripts without which a lesson is set aside.
pub fn needs(lesson: &Lesson) -> Vec<String> {
    let mut needs: Vec<String> = lesson.tags.needs().map(str::to_owned).collect();
    if lesson.tags.fix().is_some()
        && let Some(script) = lesson_text::set_up_script(&lesson.content)
    {
        needs.extend(dependencies(script));
    }
    needs
}

impl Eligibility<'_> {
    pub(crate) fn is_valid(&self, lesson: &Lesson) -> bool {
        self.invalidity(lesson).is_none()
    }

    /// Why a lesson is not worth giving, with the day, file or lesson that says so.
    pub(crate) fn invalidity(&self, lesson: &Lesson) -> Option<(SetAsideReason, String)> {
        let defect = self.defect(lesson);
        if defect.is_some() || self.audience.is_explicit {
            return defect;
        }
        self.folded_under(lesson).map(|other| (SetAsideReason::Folded, other.to_string()))
    }

    /// Like [`Self::invalidity`], for an agent that asks for lessons, and so gets the folded ones too.
    pub(crate) fn defect(&self, lesson: &Lesson) -> Option<(SetAsideReason, String)> {
        if let Some(last_day) = self.expired_on(lesson) {
            return Some((SetAsideReason::Expired, last_day.to_owned()));
        }
        if let Some(needed) = self.routine_obstacle(lesson) {
            return Some((SetAsideReason::OutOfScope, needed));
        }
        if let Some(line) = mistaken_error(lesson) {
            return Some((SetAsideReason::OutOfScope, format!("a result that is no error: {line}")));
        }
        let missing = self.audience.missing;
        if !missing.is_empty()
            && let Some(need) = needs(lesson).into_iter().find(|need| missing.contains(need))
        {
            return Some((SetAsideReason::MissingFile, need));
        }
        if let Some(successor) = self.overriding(&lesson.id()) {
            return Some((SetAsideReason::Replaced, successor.to_string()));
        }
        if let Some(obstacle) = self.scope_obstacle(lesson) {
            return Some(obstacle);
        }
        self.is_loaded(lesson).then(|| (SetAsideReason::Loaded, String::new()))
    }

    /// The last day of a temporary note, if that is over.
    pub(crate) fn expired_on<'l>(&self, lesson: &'l Lesson) -> Option<&'l str> {
        let today = || day(TimeMs(self.library.engine.clock.now().0));
        let last_days = lesson.tags.iter().filter(|tag| !tag.starts_with(FALSE_EXPIRY_PREFIX));
        last_days.filter_map(|tag| tag.strip_prefix(EXPIRES_PREFIX)).find(|last_day| *last_day < today().as_str())
    }

    /// The current correction of a lesson, which inherits its pin, or else the lesson itself. Of rivals, the first.
    pub fn latest_version(&self, id: LessonId) -> LessonId {
        let catalogue = &self.library.catalogue;
        let current = self.readable_banks().find_map(|bank| {
            let versions = catalogue.current_versions_among(bank, &id, &self.remote);
            versions.iter().find(|version| self.trusts(*bank, version)).or(versions.first()).copied()
        });
        let current = current.unwrap_or(id);
        self.overriding(&current).unwrap_or(current)
    }

    /// The trusted lesson that takes the place of `id` on this node alone. A bank's history does not have corrections
    /// that are in another bank or on a holder, or that wait for a curator.
    pub(crate) fn overriding(&self, id: &LessonId) -> Option<LessonId> {
        if let Some(exception) = self.site_exception_to(id) {
            return Some(exception.lesson.id());
        }
        let successors = self.tagged(&[&History::tag(id)]);
        let is_given = |lesson: &Lesson| !self.is_held(lesson) && self.other_environment(lesson).is_none();
        successors.iter().find(|it| is_given(&it.lesson)).map(|it| it.lesson.id())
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
            || self.tagged(&[&wording]).iter().any(|copy| is_read(&copy.lesson))
    }
}

//! Applies lessons' [scopes](crate::scope) to an audience: its system, its team, and the files that it works on.

use std::{cmp::Reverse, collections::BTreeSet};

use folklore_fixes::tags::Tags;
use folklore_protocol::Lesson;

use super::{Candidate, Selection, Selector, compact};
use crate::{
    api::SetAsideReason,
    scope::{Scope, TEAM_TAG, exception_tag, exception_tags, os_of},
};

/// The size in characters of the lessons that one call's files bring. Further ones come with the next such call.
const PATH_LESSON_CHARS: usize = 1_500;
/// The lessons that are ranked for one call, those with the most specific pattern first.
const MAX_RANKED: usize = 64;
/// The hits among which those are looked for. The index also has replaced lessons, and those of other projects.
const MAX_EXAMINED: usize = 1_024;
/// The exceptions that come with one lesson.
const MAX_EXCEPTIONS: usize = 4;

impl Selector<'_> {
    /// The lessons for the audience's files that the conversation has not had.
    pub fn for_files(mut self) -> Selection {
        let mut hits = Vec::from_iter(self.library.lessons_for_files(self.audience.files));
        hits.sort_by_key(|(_, specificity)| Reverse(*specificity));
        let unseen = hits.iter().take(MAX_EXAMINED).filter(|(id, _)| !self.audience.seen.contains_key(&id.to_string()));
        let trusted = unseen.filter_map(|(id, _)| self.load(id));
        // A public bank cannot set rules for every project, and a wide pattern would amount to that.
        let trusted = trusted.filter(|it| !self.public.contains(&it.bank) || !it.lesson.tags.is_users_word());
        // A user's rule holds for its files even if most changes do not touch it.
        let matters = |it: &Candidate| it.lesson.tags.is_users_word() || !self.is_mostly_irrelevant(it);
        let mut candidates: Vec<Candidate> =
            trusted.filter(|it| self.applies(&it.lesson) && matters(it)).take(MAX_RANKED).collect();
        candidates.sort_by_cached_key(|it| Reverse((it.lesson.tags.is_users_word(), self.relevance(it))));
        let mut used = 0;
        for candidate in candidates {
            let size = compact::size(candidate.lesson.fields());
            let fits = used == 0 || used + size <= PATH_LESSON_CHARS;
            if fits && self.take(vec![candidate], 1) == 1 {
                used += size;
            }
        }
        self.annotate();
        self.selection
    }

    /// Why a lesson does not hold for the audience: it is for another system or team, or an exception replaces it here.
    pub(super) fn scope_obstacle(&self, lesson: &Lesson) -> Option<(SetAsideReason, String)> {
        if let Some(detail) = self.other_scope(lesson) {
            return Some((SetAsideReason::OutOfScope, detail));
        }
        // An exception to an earlier version must not hide the correction, which its author never saw.
        let exception = self
            .exceptions_tagged(&exception_tag(&lesson.id()))
            .into_iter()
            .find(|it| self.is_within(&Scope::of(&it.lesson)))?;
        Some((SetAsideReason::Replaced, exception.lesson.id().to_string()))
    }

    /// The lessons that replace `lesson`, or an earlier version, within their own scopes. They always come with it.
    pub(super) fn exceptions(&self, lesson: &Lesson) -> Vec<Candidate> {
        let mut ids = BTreeSet::new();
        let found = exception_tags(lesson).into_iter().flat_map(|tag| self.exceptions_tagged(&tag));
        found.filter(|it| ids.insert(it.lesson.id())).take(MAX_EXCEPTIONS).collect()
    }

    fn exceptions_tagged(&self, tag: &str) -> Vec<Candidate> {
        let mut found = self.tagged(&[tag]);
        found.retain(|Candidate { lesson, .. }| {
            let is_in_scope = !self.is_foreign(lesson) && self.other_scope(lesson).is_none();
            let is_current = self.expired_on(lesson).is_none() && self.overriding(&lesson.id()).is_none();
            is_in_scope && is_current && !self.is_held(lesson)
        });
        found
    }

    /// The system or team that a lesson is for, if that is known not to be the audience's.
    fn other_scope(&self, lesson: &Lesson) -> Option<String> {
        if let (Some(os), Some(own)) = (os_of(lesson), self.audience.os)
            && os != own
        {
            return Some(os.to_string());
        }
        (lesson.tags.has(TEAM_TAG) && self.is_foreign(lesson)).then(|| "another team's repositories".to_owned())
    }

    /// Whether the audience is known to work on the system and the paths of `scope`, and on no others.
    fn is_within(&self, scope: &Scope) -> bool {
        let files = self.audience.files;
        let is_inside = |file: &String| scope.paths.iter().any(|path| path.matches(&Vec::from_iter(file.split('/'))));
        let is_in_paths = scope.paths.is_empty() || (!files.is_empty() && files.iter().all(is_inside));
        is_in_paths && (scope.os.is_none() || scope.os == self.audience.os)
    }
}

//! What an author has said about a lesson's scope. A correction inherits whatever its author has left unsaid.

use std::collections::BTreeSet;

use folklore_fixes::tags::Tags;
use folklore_protocol::{Lesson, LessonDraft};

use super::{Os, PATHS_TAG, Reach, Scope, TEAM_TAG, is_exception_tag, os_of, set_os, set_paths};
use crate::{
    api::{Answer, ApiError},
    privacy::sanitize::brief,
};

/// The exceptions that a correction takes over, so that tags remain for its history.
const MAX_INHERITED_EXCEPTIONS: usize = 2;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct StatedScope {
    /// Glob patterns. `**` stands for every path.
    pub paths: Vec<String>,
    /// The name of a system, or `any`.
    pub os: Option<String>,
    pub team: bool,
}

impl StatedScope {
    /// Records the scope in a lesson.
    pub fn apply(&self, lesson: &mut LessonDraft) -> Answer<()> {
        if self.names_paths() {
            set_paths(lesson, &self.paths)?;
        }
        if let Some(name) = self.os_name() {
            let os = Os::named(name);
            if os.is_none() && !["any", "all"].contains(&name.to_lowercase().as_str()) {
                let known = "give linux, macos, windows or any";
                return Err(ApiError::bad_request(format!("unknown operating system '{}': {known}", brief(name))));
            }
            set_os(lesson, os)?;
        }
        if self.team && !lesson.tags.has(TEAM_TAG) {
            lesson.tags.push(TEAM_TAG.into());
        }
        Ok(())
    }

    /// Completes the scope of `lesson`, so that it applies wherever one of the `replaced` lessons did.
    pub fn inherit(&self, lesson: &mut LessonDraft, replaced: &[Lesson]) -> Answer<()> {
        let scopes: Vec<Scope> = replaced.iter().map(|old| Scope::of(old)).collect();
        let Some(first) = scopes.first() else { return Ok(()) };
        let has_paths = self.names_paths() || lesson.tags.has(PATHS_TAG);
        if !has_paths && scopes.iter().all(|old| !old.paths.is_empty()) {
            let paths: BTreeSet<_> = scopes.iter().flat_map(|old| &old.paths).map(|it| it.as_str().into()).collect();
            set_paths(lesson, &Vec::from_iter(paths))?;
        }
        let has_os = self.os_name().is_some() || os_of(lesson).is_some();
        if !has_os && first.os.is_some() && scopes.iter().all(|old| old.os == first.os) {
            set_os(lesson, first.os)?;
        }
        if scopes.iter().any(|old| old.reach == Reach::Team) && !lesson.tags.has(TEAM_TAG) {
            lesson.tags.push(TEAM_TAG.into());
        }
        let scope = Scope::of(lesson);
        let covered = replaced.iter().zip(&scopes).filter(|(_, old)| scope.covers_places_of(old));
        let exceptions = covered.flat_map(|(old, _)| &old.tags).filter(|tag| is_exception_tag(tag));
        lesson.tags.extend(exceptions.take(MAX_INHERITED_EXCEPTIONS).cloned());
        Ok(())
    }

    /// Models fill a field that they do not need with an empty string.
    fn names_paths(&self) -> bool {
        self.paths.iter().any(|path| !path.trim().is_empty())
    }

    fn os_name(&self) -> Option<&str> {
        self.os.as_deref().map(str::trim).filter(|name| !name.is_empty())
    }
}

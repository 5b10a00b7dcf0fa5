//! What an author has said about a lesson's scope.

use folklore_api::{ApiError, ApiResult};
use folklore_fixes::tags::Tags;
use folklore_formats::brief;
use folklore_protocol::LessonDraft;
use serde::{Deserialize, Serialize};

use super::{Os, TEAM_TAG, set_os, set_package, set_paths};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatedScope {
    /// Glob patterns. `**` stands for every path.
    pub paths: Vec<String>,
    /// The name of a system, or `any`.
    pub os: Option<String>,
    pub team: bool,
    /// A package with its versions, or `any`. No model states one, so stored jobs do not have this field.
    #[serde(skip)]
    pub package: Option<String>,
}

impl StatedScope {
    /// Records the scope in a lesson.
    pub fn apply(&self, lesson: &mut LessonDraft) -> ApiResult<()> {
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
        match self.package_name() {
            Some("any") => set_package(lesson, None)?,
            Some(text) => set_package(lesson, Some(&text.parse().map_err(ApiError::bad_request)?))?,
            None => {}
        }
        if self.team && !lesson.tags.has(TEAM_TAG) {
            lesson.tags.push(TEAM_TAG.into());
        }
        Ok(())
    }

    /// Models fill a field that they do not need with an empty string.
    pub fn names_paths(&self) -> bool {
        self.paths.iter().any(|path| !path.trim().is_empty())
    }

    pub fn package_name(&self) -> Option<&str> {
        self.package.as_deref().map(str::trim).filter(|name| !name.is_empty())
    }

    pub fn os_name(&self) -> Option<&str> {
        self.os.as_deref().map(str::trim).filter(|name| !name.is_empty())
    }
}

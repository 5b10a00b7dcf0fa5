//! Keeps a package's lesson from the steps that have its words, but do not use the package.

use folklore_protocol::Lesson;
use folklore_scope::{PACKAGE_TAG, is_exception_tag, package_of};
use folklore_workspace::UsedCode;

use super::{TextOrigin, source};
use crate::{Selector, triggers};

impl Selector<'_> {
    /// Notes a step's code and what its programs have printed. Returns the code, unless no lesson is for a package.
    pub(super) fn note_used_text(&mut self, action: &str, output: &str, place: TextOrigin) -> Option<UsedCode> {
        if !self.library.catalogue.has_tagged(&[PACKAGE_TAG]) {
            return None;
        }
        let code = UsedCode::of(action);
        let mut text = code.text();
        let only_edits = !code.written.is_empty() && code.commands.trim().is_empty();
        let is_document = place == TextOrigin::Output && code.shows_documents && !source::names_log(action);
        if !only_edits && !is_document && !source::shows_source(action) {
            let has_diff = output.contains("@@ -");
            for line in output.lines().filter(|line| !(has_diff && line.starts_with('-'))) {
                text.extend(["\n", line]);
            }
        }
        self.used_text = Some(text);
        Some(code)
    }

    /// Whether a lesson is for a package that the client has seen no sign of. A lesson without phrases is advice for
    /// the whole project, and an exception comes wherever the lesson that it replaces would.
    pub(super) fn is_uninvolved(&self, lesson: &Lesson) -> bool {
        let Some(package) = package_of(lesson) else { return false };
        let uses_nothing = self.used_text.as_ref().is_some_and(|text| text.trim().is_empty());
        (uses_nothing || self.eligibility.audience.uninvolved.iter().any(|it| it == package))
            && triggers::phrases(lesson).next().is_some()
            && !lesson.tags.iter().any(|tag| is_exception_tag(tag))
    }

    /// Whether a package's lesson has its phrase only in other code, a search, a document or a removed line.
    pub(crate) fn is_only_mentioned(&self, lesson: &Lesson) -> bool {
        let is_unused = || self.used_text.as_ref().is_some_and(|text| !triggers::has_phrase_in(lesson, text));
        package_of(lesson).is_some() && (self.is_uninvolved(lesson) || is_unused())
    }
}

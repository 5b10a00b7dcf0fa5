//! The same fix: lessons that give one fix for one error, however two nodes worded it during a partition.

use folklore_fixes::tags::Tags;
use folklore_protocol::{Lesson, LessonDraft};

/// The tags that identify a fix which the rules found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct FixKey<'a> {
    /// The tag of the error.
    pub error: &'a str,
    /// The tag of the fix.
    pub fix: &'a str,
}

impl<'a> FixKey<'a> {
    /// `None` for any other lesson.
    pub fn of(lesson: &'a LessonDraft) -> Option<Self> {
        Some(Self { error: lesson.tags.errors().next()?, fix: lesson.tags.fix()? })
    }

    /// Both tags, the error's first.
    pub fn tags(self) -> [&'a str; 2] {
        [self.error, self.fix]
    }
}

/// The [`FixKey`] of a lesson as text, or else its id. The journals of conversations store it.
pub fn identity(lesson: &Lesson) -> String {
    FixKey::of(lesson).map_or_else(|| lesson.id().to_string(), |key| key.tags().join(" "))
}

/// Whether the rules have found `known` again: the same fix, or a user's rule with the same content and tags.
pub fn is_same_finding(found: &LessonDraft, known: &LessonDraft) -> bool {
    match FixKey::of(found) {
        Some(key) => FixKey::of(known) == Some(key),
        None => found.tags == known.tags && found.content == known.content,
    }
}

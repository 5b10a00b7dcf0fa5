//! The errors in a text, and whether a lesson is about one of them.

use folklore_fixes::{Cause, ErrorSignature, causes, causes_in, failure, lookup_tags, tags::ERROR_PREFIX};
use folklore_protocol::LessonDraft;

/// The errors in a text.
pub(crate) struct Errors {
    /// Absent if only a cause was recognised, such as a lint rule behind a pipe.
    pub main: Option<ErrorSignature>,
    pub causes: Vec<Cause>,
    /// The tags under which a lesson about one of them may be stored.
    pub tags: Vec<String>,
}

impl Errors {
    pub fn in_prompt(text: &str) -> Option<Self> {
        ErrorSignature::of(text).map(|main| Self::new(Some(main), causes_in(text), text))
    }

    /// The errors of a command that is known to have failed.
    pub fn in_output(output: &str) -> Self {
        Self::new(ErrorSignature::of(output), causes_in(output), output)
    }

    /// `None` if the step did not fail.
    pub fn of_step(action: &str, observation: &str) -> Option<Self> {
        let (main, causes) = (failure(action, observation), causes(action, observation));
        (main.is_some() || !causes.is_empty()).then(|| Self::new(main, causes, observation))
    }

    fn new(main: Option<ErrorSignature>, causes: Vec<Cause>, text: &str) -> Self {
        let tags = causes.iter().flat_map(Cause::tags).map(str::to_owned).chain(lookup_tags(text)).collect();
        Self { main, causes, tags }
    }

    /// Only `cause`. A lesson for another of several causes does not answer it.
    pub fn about(self, cause: &Cause) -> Self {
        if self.causes.len() <= 1 {
            return self;
        }
        let main = self.main.filter(|main| main.tag() == cause.exact_tag);
        let tags = cause.tags().map(str::to_owned).chain(main.iter().flat_map(ErrorSignature::tags)).collect();
        Self { main, causes: vec![cause.clone()], tags }
    }

    /// The tag of the error that the lesson is about, if that is one of these very errors and not a similar one.
    pub fn covered_by(&self, lesson: &LessonDraft) -> Option<String> {
        let is_quoted =
            |main: &&ErrorSignature| [&lesson.applies_when, &lesson.task].iter().any(|it| main.occurs_in(it));
        let tagged = self.tags.iter().find(|tag| lesson.tags.contains(tag)).cloned();
        tagged.or_else(|| self.main.as_ref().filter(is_quoted).map(ErrorSignature::tag))
    }
}

pub(crate) fn error_tags(lesson: &LessonDraft) -> impl Iterator<Item = &String> {
    lesson.tags.iter().filter(|tag| tag.starts_with(ERROR_PREFIX))
}

//! The errors in a text, and whether a lesson is about one of them.

use folklore_fixes::{Analysis, Cause, ErrorSignature, causes_in, lookup_tags, tags::ERROR_PREFIX};
use folklore_protocol::LessonDraft;
use folklore_store::catalogue::Query;

/// The errors in a text.
#[derive(Clone)]
pub(crate) struct Errors {
    /// Absent if only a cause was recognised, such as a lint rule behind a pipe.
    pub main: Option<ErrorSignature>,
    pub causes: Vec<Cause>,
    /// The tags under which a lesson about one of them may be stored.
    pub tags: Vec<String>,
    /// The command that failed. Empty if it is not known.
    command: String,
    /// [`ErrorSignature::all`] of the text.
    stated: Vec<ErrorSignature>,
}

impl Errors {
    pub fn in_prompt(text: &str) -> Option<Self> {
        ErrorSignature::of(text).map(|_| Self::in_output(text))
    }

    /// The errors of a command that is known to have failed.
    pub fn in_output(output: &str) -> Self {
        let stated = ErrorSignature::all(output);
        Self::new(stated.first().cloned(), causes_in(output), &lookup_tags(output), stated)
    }

    /// `None` if the step did not fail.
    pub fn of_step(action: &str, observation: &str) -> Option<Self> {
        Self::of(&Analysis::of(action, observation))
    }

    /// Like [`Self::of_step`], without parsing the step again.
    pub fn of(Analysis { error, causes, lookup_tags, stated, .. }: &Analysis) -> Option<Self> {
        let has_failed = error.is_some() || !causes.is_empty();
        has_failed.then(|| Self::new(error.clone(), causes.clone(), lookup_tags, stated.clone()))
    }

    fn new(main: Option<ErrorSignature>, causes: Vec<Cause>, lookup: &[String], stated: Vec<ErrorSignature>) -> Self {
        let tags = causes.iter().flat_map(Cause::tags).map(str::to_owned).chain(lookup.iter().cloned()).collect();
        Self { main, causes, tags, command: String::new(), stated }
    }

    pub fn of_command(self, command: &str) -> Self {
        Self { command: command.to_owned(), ..self }
    }

    pub fn command(&self) -> &str {
        &self.command
    }

    /// The catalogue's query for the `output` that has these errors.
    pub fn query(&self, output: &str) -> Query {
        Query::from_parsed(output, &self.stated, &self.causes).with_command(&self.command)
    }

    /// Only `cause`. A lesson for another of several causes does not answer it.
    pub fn about(self, cause: &Cause) -> Self {
        if self.causes.len() <= 1 {
            return self;
        }
        let main = self.main.clone().filter(|main| main.tag() == cause.exact_tag);
        let tags = cause.tags().map(str::to_owned).chain(main.iter().flat_map(ErrorSignature::tags)).collect();
        Self { main, causes: vec![cause.clone()], tags, ..self }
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

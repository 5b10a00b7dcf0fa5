//! Tells from a lesson's evidence what wrote it.

use folklore_api::{MCP_AGENT, SHELL_AGENT, WriterKind};
use folklore_fixes::tags::{CONTRIBUTION_TAG, Tags};
use folklore_formats::{EXPORTED, IMPORTED};
use folklore_protocol::{Claim, Evidence, Record};
use folklore_store::{
    evidence_labels::{RESTORED, SHARED},
    example, learn,
};

use super::{Library, results::TIDY_AUTHOR};

/// The evidence of a lesson from a published folder has this before the hash of its path, in place of an agent.
pub const FILE_PREFIX: &str = "file:";
const PERSON: &str = "person";
const AGENT: &str = "agent";
/// A public copy does not reveal which model a site uses.
pub const UNNAMED_MODEL: &str = "unnamed";

/// The kind of author that wrote a lesson, according to one piece of its evidence.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum LessonAuthor<'a> {
    Unknown,
    Grade,
    Extractor,
    Person,
    Agent,
    Import,
    Tidy,
    Model(&'a str),
}

impl<'a> LessonAuthor<'a> {
    /// `tags` are the lesson's.
    pub fn of(evidence: &'a Evidence, tags: &[String]) -> Self {
        Self::named(induced_by(evidence, tags))
    }

    /// The writer that a value of [`induced_by`] stands for.
    pub fn named(induced_by: &'a str) -> Self {
        match induced_by {
            "" | RESTORED => Self::Unknown,
            example::INDUCED_BY => Self::Grade,
            learn::INDUCED_BY => Self::Extractor,
            PERSON => Self::Person,
            IMPORTED | EXPORTED => Self::Import,
            TIDY_AUTHOR => Self::Tidy,
            name if name.split(':').next() == Some(AGENT) => Self::Agent,
            model => Self::Model(model),
        }
    }

    pub fn kind(self) -> WriterKind {
        match self {
            Self::Unknown => WriterKind::Unknown,
            Self::Person => WriterKind::Person,
            Self::Tidy | Self::Model(_) => WriterKind::Model,
            Self::Agent => WriterKind::Agent,
            Self::Import => WriterKind::Import,
            Self::Grade => WriterKind::Grade,
            Self::Extractor => WriterKind::Folklore,
        }
    }
}

/// The evidence's `induced_by`, unless that says `person` only because a lesson was handed in as finished text.
pub fn induced_by<'a>(evidence: &'a Evidence, tags: &[String]) -> &'a str {
    if evidence.induced_by != PERSON {
        return &evidence.induced_by;
    }
    match evidence.agent.as_str() {
        MCP_AGENT | SHELL_AGENT => AGENT,
        agent if agent.starts_with(FILE_PREFIX) => IMPORTED,
        SHARED => PERSON,
        // Up to release 0.1.7, every public copy was signed as a person's.
        _ if tags.has(CONTRIBUTION_TAG) => "",
        // Without a run, the caller can only have named an agent as the source.
        agent if !agent.is_empty() && evidence.attempts == 0 => AGENT,
        _ => PERSON,
    }
}

/// The evidence for a lesson's public copy. It tells only what kind of writer the original had.
pub fn shared_evidence(original: &[Evidence], tags: &[String]) -> Evidence {
    // A person who teaches a model's text again has not written it.
    let writer = original.iter().map(|it| LessonAuthor::of(it, tags)).min_by_key(|it| *it == LessonAuthor::Person);
    let name = match writer {
        None | Some(LessonAuthor::Unknown | LessonAuthor::Grade) => "",
        Some(LessonAuthor::Extractor) => learn::INDUCED_BY,
        Some(LessonAuthor::Person) => PERSON,
        Some(LessonAuthor::Agent) => AGENT,
        Some(LessonAuthor::Import) => IMPORTED,
        Some(LessonAuthor::Tidy) => TIDY_AUTHOR,
        Some(LessonAuthor::Model(_)) => UNNAMED_MODEL,
    };
    Evidence { agent: SHARED.into(), ..Evidence::told(name) }
}

/// Whether a piece of evidence is that of a public copy.
pub fn is_shared_copy(evidence: &Evidence) -> bool {
    evidence.agent == SHARED
}

impl Library {
    /// What wrote the lesson that a record teaches. `None` for any other claim.
    pub fn writer<'a>(&self, record: &'a Record) -> Option<LessonAuthor<'a>> {
        let Claim::Taught { lesson_id, evidence } = record.claim() else { return None };
        let lesson = self.catalogue.lesson(lesson_id).ok().flatten();
        Some(LessonAuthor::of(evidence, lesson.as_ref().map(|it| it.tags.as_slice()).unwrap_or_default()))
    }
}

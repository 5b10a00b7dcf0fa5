//! Reflection: one prompt about a finished conversation, and the checks of its answer. See
//! `docs/concepts/induction.md`.
//!
//! Nothing here reads or writes anything. [`crate::learning::reflections`] queues the digests and commits the operations.

mod check;
mod comparison;
mod digest;
mod prompt;

use std::collections::BTreeMap;

use folklore_protocol::LessonId;
use serde::Deserialize;

pub(crate) use self::digest::{Correction, Digest, Inquiry, OtherAttempt, Remark, Source, TaskWording, Transcript};
use crate::{api::ReportVerdict, privacy::sanitize::WordJudgement, scope::StatedScope};

/// The most operations that one reflection may ask for.
const MAX_OPERATIONS: usize = 3;
/// The length of a lesson that a model is told. It has room for a rule with several parts.
const MAX_TEXT_WORDS: usize = 120;

/// What a lesson has where its model copied a placeholder of the conversation.
pub(crate) const MASK: &str = "<redacted>";

/// The lists of an answer that report on lessons. For a lesson in several, the last one counts.
const REPORT_LISTS: [(&str, ReportVerdict); 3] =
    [("irrelevant", ReportVerdict::Irrelevant), ("helped", ReportVerdict::Helped), ("wrong", ReportVerdict::Wrong)];

/// What a model reflects on.
#[derive(Debug, Clone)]
pub(crate) struct Reflection {
    pub digest: Digest,
    /// The most relevant first.
    pub known: Vec<KnownLesson>,
}

impl Reflection {
    /// Confirming a corrected run's earlier lessons must leave room for new ones, and so must each further correction.
    fn max_operations(&self) -> usize {
        let source = &self.digest.source;
        let further = source.correction.as_ref().map_or(0, |correction| correction.earlier.len());
        MAX_OPERATIONS + source.earlier_lessons().len() + further
    }
}

/// An existing lesson that the model may confirm or replace.
#[derive(Debug, Clone)]
pub(crate) struct KnownLesson {
    pub id: LessonId,
    pub content: String,
    pub replaceable: Replaceable,
    /// The agent was given it, and the model is asked whether it mattered.
    pub awaits_report: bool,
    /// Its results, if they bear on the question.
    pub record: Option<String>,
}

/// Whether a conversation may replace a lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Replaceable {
    Yes,
    /// Only on the user's word.
    ByUser,
    /// The lesson is more recent than the conversation.
    Newer,
    No,
}

/// A validated part of a model's answer.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Operation {
    Add(Note),
    Confirm(LessonId),
    Replace(LessonId, Note),
    Report(BTreeMap<LessonId, ReportVerdict>),
    /// A lesson that the checks refused, as the model wrote it. It is only counted.
    Invalid(String),
}

impl Operation {
    /// The existing lesson that it confirms or replaces.
    pub fn subject(&self) -> Option<LessonId> {
        match self {
            Self::Add(_) | Self::Report(_) | Self::Invalid(_) => None,
            Self::Confirm(id) | Self::Replace(id, _) => Some(*id),
        }
    }
}

/// A lesson as the model wrote it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Note {
    pub kind: NoteKind,
    pub text: String,
    pub when: Vec<String>,
    /// The conversation's task in general words. Empty unless the model was asked for it.
    pub task: String,
    pub always: bool,
    pub temporary: bool,
    pub risky: bool,
    /// It warns against something that does harm.
    pub safety: bool,
    pub personal: bool,
    pub scope: StatedScope,
    /// What the model says about its words, and about those of the run's correction.
    pub judgement: WordJudgement,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum NoteKind {
    Strategy,
    #[serde(alias = "dead end", alias = "dead-end", alias = "dead_end")]
    Pitfall,
    Convention,
    Decision,
}

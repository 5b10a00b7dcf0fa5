//! Tells from a lesson's evidence what wrote it.

use folklore_formats::{EXPORTED, IMPORTED};
use folklore_store::example;

use super::results::TIDY_AUTHOR;
use crate::api::{EvidenceView, MCP_AGENT, SHELL_AGENT, WriterKind};

/// What wrote the lesson that a piece of evidence teaches.
pub(crate) enum Writer<'a> {
    Unknown,
    /// It comes from runs, but the evidence does not say how.
    UnnamedLearner,
    Grade,
    Extractor,
    Person,
    Agent,
    Import,
    Tidy,
    Model(&'a str),
}

impl<'a> Writer<'a> {
    pub fn of(evidence: &'a EvidenceView) -> Self {
        match evidence.induced_by.as_str() {
            "" if evidence.attempts == 0 => Self::Unknown,
            "" => Self::UnnamedLearner,
            example::INDUCED_BY => Self::Grade,
            "extractive" => Self::Extractor,
            "person" if ![MCP_AGENT, SHELL_AGENT].contains(&evidence.agent.as_str()) => Self::Person,
            "person" | "agent" => Self::Agent,
            IMPORTED | EXPORTED => Self::Import,
            TIDY_AUTHOR => Self::Tidy,
            model => Self::Model(model),
        }
    }

    pub fn kind(&self) -> WriterKind {
        match self {
            Self::Unknown | Self::Person => WriterKind::Person,
            Self::Tidy | Self::Model(_) => WriterKind::Model,
            Self::Agent => WriterKind::Agent,
            Self::Import => WriterKind::Import,
            Self::UnnamedLearner | Self::Grade | Self::Extractor => WriterKind::Folklore,
        }
    }
}

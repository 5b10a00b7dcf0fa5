//! JSON Schemas for types of the protocol and store crates, which do not depend on `schemars`.
//!
//! Each mirror is also a serde remote definition, so it stops compiling when its original gains a variant or field.

#![allow(dead_code, reason = "the mirrors are never constructed")]

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `strategy`: what to do. `pitfall`: what to avoid. `contrast`: what separated success from failure. `procedure`: a
/// subquestion and the steps that answer it.
#[derive(Serialize, JsonSchema)]
#[serde(remote = "folklore_protocol::LessonKind", rename_all = "lowercase")]
pub(crate) enum LessonKind {
    Strategy,
    Pitfall,
    Contrast,
    Procedure,
}

/// A lesson's trust level on this node. Withdrawn and quarantined lessons are not recalled.
#[derive(Serialize, JsonSchema)]
#[serde(remote = "super::LessonState", rename_all = "lowercase")]
pub(crate) enum LessonState {
    Trusted,
    Unproven,
    Disputed,
    Withdrawn,
    Quarantined,
}

/// How a run ended.
#[derive(Serialize, JsonSchema)]
#[serde(remote = "folklore_protocol::Outcome", rename_all = "lowercase")]
pub enum Outcome {
    Success,
    Failure,
    Partial,
    Unknown,
}

/// A lesson's effect on a run that used it.
#[derive(Serialize, JsonSchema)]
#[serde(remote = "folklore_protocol::Verdict", rename_all = "lowercase")]
pub(crate) enum Verdict {
    Helped,
    Hurt,
}

/// Why a recall returned no lessons.
#[derive(Serialize, JsonSchema)]
#[serde(remote = "super::EmptyReason", rename_all = "kebab-case")]
pub(crate) enum EmptyReason {
    BankEmpty,
    BelowThreshold,
    Filtered,
    EmbedderUnavailable,
}

/// The fields of a lesson.
#[derive(Deserialize, JsonSchema)]
#[serde(remote = "folklore_protocol::LessonDraft")]
pub(crate) struct LessonDraft {
    /// The kind of lesson.
    #[schemars(with = "LessonKind")]
    kind: folklore_protocol::LessonKind,
    /// One-line summary.
    title: String,
    /// When the lesson applies.
    applies_when: String,
    /// When the lesson does not apply.
    not_when: String,
    /// The advice itself.
    content: String,
    /// The task in general terms, or the subquestion that a procedure solves.
    task: String,
    /// Subject area. May be empty.
    domain: String,
    /// Free-form tags, sorted.
    tags: Vec<String>,
}

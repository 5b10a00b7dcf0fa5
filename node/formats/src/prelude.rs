//! What every format's module needs.

pub(super) use folklore_fixes::step::call_action;
pub(super) use folklore_protocol::LessonKind;
pub(super) use folklore_store::run::{Run, RunOutcome, RunStatus, Step};
pub(super) use serde::Deserialize;
pub(super) use serde_json::Value;

pub(super) use super::{
    Detect, Format, Gives, Read,
    chat::Chat,
    decode,
    error::{ItemError, Parsed},
    parts::{Assembler, Parts, RawLesson, new_run},
    usage::RunUsage,
    value::{Fields, field, id, integer, join, list, string, text_of, unwrapped},
    verdict::{judged, rewarded, unlabelled},
};

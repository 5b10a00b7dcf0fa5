//! Prepares text for storage and display: normalisation, redaction, and removal of blocks that Folklore injected.
//!
//! The patterns of [`folklore_store::redact`] apply to all text. Automatically made lessons, notes and conversations on
//! disk also lose every value that is not plainly harmless. [`mod@scan`] finds those values as [spans](span::Span), and
//! [`render`] replaces them: by markers in a [`conversation`], and by placeholders in a lesson ([`Supplied`]).
//! A lesson keeps what its readers have anyway: the words of the project's source, those of an [`operator`], and the
//! operator's [`labels`]. A bank's [`Strictness`] can add the words of a [`correction`], or limit all this to secrets.
//! A new fleet's lessons skip those steps, and lose only secrets and the [`identifiers`] of their case.
//!
//! The rules share their vocabulary. [`names`] has the words for credentials, [`shape`] says what a value looks like,
//! [`words`] lists the ordinary words, [`terms`] knows others by their form, and [`text`] reads quotations and escapes.

pub(crate) mod altered;
mod amounts;
mod audit;
mod caller;
mod caller_details;
mod calls;
mod codes;
mod conversation;
mod correction;
mod documentation;
mod fields;
mod identifiers;
mod injected;
mod judgement;
mod labels;
mod lexicon;
mod lists;
mod marker;
mod names;
mod numbered_labels;
mod operator;
mod passages;
mod passwords;
mod personal_details;
mod persons;
pub(crate) mod placeholder;
mod redactions;
mod reference;
mod render;
pub(crate) mod routine;
mod scan;
mod script;
mod sentence;
mod shape;
mod sources;
mod span;
mod steps;
mod strictness;
mod supplied;
mod terms;
#[cfg(test)]
mod tests;
mod text;
mod tool_form;
mod tool_names;
mod usage;
mod vocabulary;
mod word_ranges;
pub(crate) mod words;

pub(crate) use folklore_formats::brief;

pub(crate) use self::{
    audit::{is_automatic, private_values_of},
    caller::{Caller, GATEWAY_AGENT},
    caller_details::{about_shared_caller, personal_values},
    calls::{is_local_work, is_shell_command},
    conversation::{mask_message, mask_prompt, mask_step, redact_name, redact_prompt, redact_step, restore_proposed},
    identifiers::{RunMemo, ids_in_code},
    injected::{BLOCK_START, INVITATION_START, REQUEST_START, RETRACTION_START, strip_injected},
    judgement::WordJudgement,
    marker::{find as find_markers, id_markers, markers_of},
    operator::{Operator, PromptAndTools},
    passages::redacted_passages,
    passwords::{TypedPassword, is_masked_form, mark_passwords, mask_pending_script, typed_by_script},
    redactions::{Redactions, SUPPLIED_VALUE, redact_run, redacted},
    reference::{count_holes, resolve_references},
    render::{replace_value, without_markers},
    span::PrivacyReason,
    strictness::Strictness,
    supplied::{AnsweredCase, Answers, NoteSubject, RecentValue, RecentValues, Supplied},
    tool_names::{documented_names, is_lookup},
};

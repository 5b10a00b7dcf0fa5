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

pub mod altered;
mod amounts;
pub(crate) mod audit;
pub(crate) mod caller;
pub(crate) mod caller_details;
pub(crate) mod calls;
mod codes;
pub(crate) mod conversation;
mod correction;
mod documentation;
mod fields;
pub(crate) mod identifiers;
pub(crate) mod injected;
pub(crate) mod judgement;
mod labels;
mod lexicon;
mod lists;
pub(crate) mod marker;
mod names;
mod numbered_labels;
pub(crate) mod operator;
pub(crate) mod passages;
pub(crate) mod passwords;
mod personal_details;
mod persons;
pub mod placeholder;
pub(crate) mod redactions;
pub(crate) mod reference;
pub(crate) mod render;
pub mod routine;
mod scan;
mod script;
mod sentence;
mod shape;
mod sources;
pub(crate) mod span;
mod steps;
pub(crate) mod strictness;
pub(crate) mod supplied;
mod terms;
#[cfg(test)]
mod tests;
mod text;
mod tool_form;
pub(crate) mod tool_names;
mod usage;
mod vocabulary;
mod word_ranges;
pub(crate) mod words;

pub(crate) use self::{
    audit::is_automatic,
    caller::{Caller, GATEWAY_AGENT},
    calls::{is_local_work, is_shell_command},
    strictness::Strictness,
};

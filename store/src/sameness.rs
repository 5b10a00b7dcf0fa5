//! When two lessons count as the same. Every such comparison is defined here.
//!
//! There are five levels, from the strictest to the loosest. The less a mistake costs, the looser the level may be.
//!
//! | level | what may differ | test | used to |
//! | --- | --- | --- | --- |
//! | same text | spacing, an initial capital, a final stop | `is_same_text`, [`text_hash`] | merge a taught or imported lesson, and fold search hits |
//! | | white space, and all fields but the content | [`wording_tag`] | skip a note that the client loads by itself |
//! | same fix | all text, if the error and fix tags are equal | [`FixKey`], [`identity`], [`is_same_finding`] | merge what the rules find, and give it once in a conversation |
//! | same advice | filler words, the title, the error that a remedy answers | [`Advice`] | list, inject, edit and remove lessons as one |
//! | near copy | a moved clause, an added sentence | [`Gist`], [`adds_nothing`] | merge lessons that were extracted from labelled runs |
//! | | the order of clauses, an occasional synonym | [`Wording::is_near_copy_of`] | count an agent's fact as a confirmation |
//! | | a fifth of the words | `shares_most_words` | drop a lesson that its run had been given |
//! | same fact | the wording, but no number, negation or exchanged word | [`Wording::is_same_fact`] | give only the latest of several stored facts |
//!
//! Near copies have three tests, because each is tuned to one kind of text. [`Profile`] combines the last three levels
//! for the lessons of a conversation. The functions are pure: the catalogue and the node's `ingest` look for candidates
//! and decide whose lesson may stand in for whose.

mod advice;
mod fix;
mod gist;
mod profile;
mod text;
mod wording;

pub use self::{
    advice::Advice,
    fix::{FixKey, identity, is_same_finding},
    gist::{Gist, adds_nothing},
    profile::Profile,
    text::{text_hash, wording_tag},
    wording::Wording,
};
pub(crate) use self::{text::is_same_text, wording::shares_most_words};

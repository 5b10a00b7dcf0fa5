//! Runs a second embedder beside the built-in one: a service or a [`local`] model.
//!
//! Lessons are embedded in the background and queries on demand. Until nearly all lessons are embedded, or while the
//! service is unreachable, recall falls back to the built-in embedder and reports that it did.
//!
//! When one service replaces another, the previous service and its stored vectors serve queries during the migration.
//! Unused vectors are deleted afterwards.
//!
//! The work queue is implicit: it is the set of lessons with no vector in the [catalogue](folklore_store::catalogue).
//! It therefore survives a crash and cannot diverge from the store.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod backend;
mod hub;
pub mod local;
mod options;
pub mod reranker;
mod runner;
mod settings;
mod texts;

pub use self::{
    backend::EmbedderBackend,
    options::{DEFAULT_REVISION, DEFAULT_TEXTS_AN_HOUR, EmbedderError, EmbedderOptions},
    reranker::{Choice, Reranker},
    runner::Embedding,
    settings::EmbedderSettings,
};

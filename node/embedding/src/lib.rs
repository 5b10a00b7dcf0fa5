//! Runs a second embedder beside the built-in one: a service or a [`local`] model.
//!
//! Lessons are embedded in the background and queries on demand. Until nearly all lessons are embedded, or while the
//! service is unreachable, recall falls back to the built-in embedder and reports that it did.
//!
//! [`Embedding`] does that work through an [`EmbedderBackend`], and [`reranker`] provides the model that re-ranks the
//! best hits. The HTTP clients of services are in `models`, and local inference is in `transformer`.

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

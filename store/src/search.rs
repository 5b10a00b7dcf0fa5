//! Embedding, indexing and ranking of texts addressed by slot. Independent of storage, redaction and extraction.

pub mod embed;
pub mod eval;
pub mod index;
pub mod recall;
pub(crate) mod sections;

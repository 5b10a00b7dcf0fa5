//! Lesson extraction by a language model: the prompts and checks of ReasoningBank's induction.
//!
//! They serve the `openai`, `gemini` and `anthropic` backends, and `agent`, in which the caller's own model answers the
//! prompt. The rule-based `extractive` backend is [`folklore_store::learn`].
//!
//! ```text
//! runs ─ render ─ prompt ─→ model ─→ answer ─ check ─→ lessons that quote their steps
//!                             ↑                  │
//!                             └── objection ←────┘  once
//! ```
//!
//! Ingest never waits for a model. Each request is a job in a durable queue ([`folklore_store::storage::jobs`]) that
//! [`worker`](crate::worker) processes. Replies are untrusted: they are size-limited, and a lesson must quote its run
//! verbatim. Prompts are redacted before they are sent ([`folklore_models::chat`]).

pub mod answer;
pub mod check;
mod placeholder;
pub mod prompt;
pub(crate) mod quotation;
pub mod schema;
pub mod trace;

/// The backend without a model.
pub const EXTRACTIVE: &str = "extractive";
/// The backend whose model is the caller's own.
pub const AGENT: &str = "agent";

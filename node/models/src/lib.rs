//! HTTP clients for external chat and embedding models.
//!
//! [`call`] sends one JSON request with retries. [`chat`] builds completions on it, and [`embed`] embeds texts through
//! a [`Provider`]. `headless` runs the user's coding agent in place of a chat service.
//! Services are untrusted: responses are size-limited and validated, and every request has a timeout.

mod auth;
pub mod call;
pub mod chat;
mod chat_provider;
mod diagnosis;
pub mod embed;
mod endpoint;
pub mod error;
pub mod headless;
pub mod hour;

pub use auth::Secret;
pub use {diagnosis::Cause, endpoint::Endpoint};

/// The interface that a service speaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Provider {
    /// `POST /v1/embeddings` as OpenAI published it: OpenAI, vLLM, Ollama, TEI, llama.cpp and others.
    #[value(name = "openai")]
    OpenAi,
    /// `models/…:batchEmbedContents` of the Gemini API.
    Gemini,
}

impl Provider {
    /// Its name in flags and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OpenAi => "openai",
            Self::Gemini => "gemini",
        }
    }

    /// Where the service of the interface's author answers.
    pub fn default_url(self) -> &'static str {
        match self {
            Self::OpenAi => "https://api.openai.com",
            Self::Gemini => "https://generativelanguage.googleapis.com",
        }
    }

    /// The environment variables that may hold its key, the first one set counts.
    pub fn key_variables(self) -> [&'static str; 2] {
        match self {
            Self::OpenAi => ["FOLKLORE_EMBEDDER_KEY", "OPENAI_API_KEY"],
            Self::Gemini => ["FOLKLORE_EMBEDDER_KEY", "GEMINI_API_KEY"],
        }
    }
}

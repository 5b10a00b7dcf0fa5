//! HTTP clients for external chat and embedding models.
//!
//! [`call`] sends one JSON request with retries. [`chat`] builds completions on it, and [`embed`] embeds texts through
//! a [`Provider`]. `headless` runs the user's coding agent in place of a chat service.
//! Services are untrusted: responses are size-limited and validated, and every request has a timeout.
//!
//! Items that are hidden from this documentation serve `folklore-node` alone, and may change in any release.

pub mod call;
pub mod chat;
mod diagnosis;
pub mod embed;
mod endpoint;
#[doc(hidden)]
pub mod headless;
#[doc(hidden)]
pub mod hour;

use std::{
    fmt,
    io::Read,
    path::{Path, PathBuf},
};

pub use call::{CallError, Patience, Service};
pub use chat::{ChatConfig, ChatModel, ChatProvider};
pub use embed::{EmbedConfig, Purpose, RemoteEmbedder};
#[doc(hidden)]
pub use {diagnosis::Cause, endpoint::Endpoint};

/// Longest key read from a file, in bytes.
const MAX_KEY_BYTES: u64 = 4096;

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

/// A key for a service. Its text is in no log, no error and no answer.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(Source);

#[derive(Clone, PartialEq, Eq)]
enum Source {
    Text(String),
    File(PathBuf),
}

impl Secret {
    /// A key as given.
    pub fn new(text: impl Into<String>) -> Self {
        Self(Source::Text(text.into()))
    }

    /// A key that is read again for each request, because access tokens expire.
    #[doc(hidden)]
    pub fn from_file(file: &Path) -> Result<Self, String> {
        read_key(file).map(|_| Self(Source::File(file.to_owned())))
    }

    pub(crate) fn reveal(&self) -> Result<String, String> {
        match &self.0 {
            Source::Text(text) => Ok(text.clone()),
            Source::File(file) => read_key(file),
        }
    }
}

fn read_key(file: &Path) -> Result<String, String> {
    let failed = |what: &dyn fmt::Display| format!("the key file {}: {what}", file.display());
    let mut text = String::new();
    let opened = std::fs::File::open(file).map_err(|error| failed(&error))?;
    opened.take(MAX_KEY_BYTES + 1).read_to_string(&mut text).map_err(|error| failed(&error))?;
    let key = text.trim();
    if key.is_empty() || text.len() as u64 > MAX_KEY_BYTES || key.chars().any(|c| !c.is_ascii_graphic()) {
        return Err(failed(&"expected only the key, on one line"));
    }
    Ok(key.to_owned())
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

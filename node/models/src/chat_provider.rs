//! The chat APIs, with their default URLs and the variables that hold their keys.

use serde::{Deserialize, Serialize};

/// The API of a chat model's service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ChatProvider {
    /// `POST /v1/chat/completions`: OpenAI, vLLM, Ollama, llama.cpp and others.
    #[value(name = "openai")]
    OpenAi,
    /// `models/…:generateContent` of the Gemini API.
    Gemini,
    /// `POST /v1/messages` of the Anthropic API.
    Anthropic,
}

impl ChatProvider {
    /// All providers.
    pub const ALL: [Self; 3] = [Self::OpenAi, Self::Gemini, Self::Anthropic];

    /// Its name in flags and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OpenAi => "openai",
            Self::Gemini => "gemini",
            Self::Anthropic => "anthropic",
        }
    }

    /// The provider of this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|provider| provider.as_str() == name)
    }

    /// The base URL of the vendor's own service.
    pub fn default_url(self) -> &'static str {
        match self {
            Self::OpenAi => "https://api.openai.com",
            Self::Gemini => "https://generativelanguage.googleapis.com",
            Self::Anthropic => "https://api.anthropic.com",
        }
    }

    /// The environment variables that may hold its key; the first one set counts.
    pub fn key_variables(self) -> [&'static str; 2] {
        match self {
            Self::OpenAi => ["FOLKLORE_LLM_KEY", "OPENAI_API_KEY"],
            Self::Gemini => ["FOLKLORE_LLM_KEY", "GEMINI_API_KEY"],
            Self::Anthropic => ["FOLKLORE_LLM_KEY", "ANTHROPIC_API_KEY"],
        }
    }
}

//! How each API writes a cache mark.

use memchr::memmem;

use super::api::Api;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MarkKind {
    /// Anthropic's, which routers also take in Chat Completions.
    CacheControl,
    /// Bedrock's. It is a block of its own.
    CachePoint,
    /// OpenAI's.
    Breakpoint,
}

impl MarkKind {
    pub fn of(api: Api) -> &'static [Self] {
        match api {
            Api::Messages => &[Self::CacheControl],
            Api::Chat => &[Self::CacheControl, Self::Breakpoint],
            Api::Responses => &[Self::Breakpoint],
            Api::Converse => &[Self::CachePoint],
            Api::Gemini | Api::Interactions | Api::Ollama => &[],
        }
    }

    pub fn field(self) -> &'static str {
        match self {
            Self::CacheControl => "cache_control",
            Self::CachePoint => "cachePoint",
            Self::Breakpoint => "prompt_cache_breakpoint",
        }
    }

    /// The JSON of the `ttl` that keeps a cache for longer than the default.
    pub fn long_lifetime(self) -> &'static str {
        match self {
            Self::CacheControl | Self::CachePoint => r#""1h""#,
            Self::Breakpoint => r#""12h""#,
        }
    }

    pub fn may_be_in(self, json: &[u8]) -> bool {
        memmem::find(json, self.field().as_bytes()).is_some()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CacheMark {
    pub kind: MarkKind,
    pub is_long: bool,
    /// Whether the client sets no marks, so that the server may not know them.
    pub is_untried: bool,
}

impl CacheMark {
    /// The JSON that ends a text part and marks it.
    pub fn closing(self) -> &'static str {
        match (self.kind, self.is_long) {
            (MarkKind::CacheControl, false) => r#","cache_control":{"type":"ephemeral"}}"#,
            (MarkKind::CacheControl, true) => r#","cache_control":{"type":"ephemeral","ttl":"1h"}}"#,
            (MarkKind::CachePoint, false) => r#"},{"cachePoint":{"type":"default"}}"#,
            (MarkKind::CachePoint, true) => r#"},{"cachePoint":{"type":"default","ttl":"1h"}}"#,
            (MarkKind::Breakpoint, false) => r#","prompt_cache_breakpoint":{"mode":"explicit"}}"#,
            (MarkKind::Breakpoint, true) => r#","prompt_cache_breakpoint":{"mode":"explicit","ttl":"12h"}}"#,
        }
    }
}

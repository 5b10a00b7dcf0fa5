//! The model APIs that the gateway reads, and what a request's path asks of them.

use axum::http::Method;

/// Parts of the paths of calls that generate no text.
const OTHER_WORK: [&str; 14] = [
    "embed",
    "files",
    "upload",
    "audio",
    "images",
    "moderations",
    "token",
    "rerank",
    "cancel",
    "conversations",
    "vector_stores",
    "cachedcontents",
    "api/show",
    "api/pull",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Api {
    /// OpenAI's Chat Completions.
    Chat,
    /// OpenAI's Responses.
    Responses,
    /// Anthropic's Messages.
    Messages,
    /// Google's `generateContent`.
    Gemini,
    /// Google's Interactions.
    Interactions,
    /// Amazon Bedrock's Converse.
    Converse,
    /// Ollama's `/api/chat`.
    Ollama,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation<'a> {
    Generate(Api),
    /// Counts the tokens of a request that the client may send next.
    Count(Api),
    /// Fetches a response that was started in the background.
    Poll(Api),
    /// Creates one of Gemini's context caches.
    CreateCache,
    /// Has OpenAI replace a history with a summary.
    Compact,
    /// Probably a model call, in an API that the gateway does not read. It has the end of the path.
    Unknown(&'a str),
    Other,
}

impl Api {
    /// The field of a request that has its messages.
    pub fn messages_field(self) -> &'static str {
        match self {
            Self::Responses | Self::Interactions => "input",
            Self::Gemini => "contents",
            Self::Chat | Self::Messages | Self::Converse | Self::Ollama => "messages",
        }
    }

    /// The field in which a message can list further tools.
    pub fn tools_field(self) -> Option<&'static str> {
        match self {
            Self::Responses => Some("tools"),
            Self::Interactions => Some("added_tools"),
            Self::Chat | Self::Messages | Self::Gemini | Self::Converse | Self::Ollama => None,
        }
    }

    /// The name under which the daemon reaches a model of this API.
    pub fn provider(self) -> &'static str {
        match self {
            Self::Chat | Self::Responses | Self::Converse | Self::Ollama => "openai",
            Self::Messages => "anthropic",
            Self::Gemini | Self::Interactions => "gemini",
        }
    }
}

impl<'a> Operation<'a> {
    pub fn of(method: &Method, path: &'a str) -> Self {
        let path = path.trim_end_matches('/');
        let (parent, last) = path.rsplit_once(['/', ':']).unwrap_or(("", path));
        if method == Method::GET && parent.ends_with("/responses") {
            return Self::Poll(Api::Responses);
        }
        if method == Method::GET && parent.ends_with("/interactions") {
            return Self::Poll(Api::Interactions);
        }
        if method != Method::POST {
            return Self::Other;
        }
        let is_anthropic = path.contains("/publishers/anthropic/");
        match last {
            "completions" if parent.ends_with("/chat") => Self::Generate(Api::Chat),
            "responses" => Self::Generate(Api::Responses),
            "compact" if parent.ends_with("/responses") => Self::Compact,
            "input_tokens" if parent.ends_with("/responses") => Self::Count(Api::Responses),
            "messages" if parent.is_empty() || parent.ends_with("/v1") => Self::Generate(Api::Messages),
            "count_tokens" => Self::Count(Api::Messages),
            "rawPredict" if is_anthropic && parent.ends_with("/count-tokens") => Self::Count(Api::Messages),
            "rawPredict" | "streamRawPredict" if is_anthropic => Self::Generate(Api::Messages),
            "generateContent" | "streamGenerateContent" => Self::Generate(Api::Gemini),
            "countTokens" => Self::Count(Api::Gemini),
            "interactions" => Self::Generate(Api::Interactions),
            "cachedContents" => Self::CreateCache,
            "converse" | "converse-stream" => Self::Generate(Api::Converse),
            "invoke" | "invoke-with-response-stream" if may_be_claude(path) => Self::Generate(Api::Messages),
            "chat" if parent.ends_with("/api") => Self::Generate(Api::Ollama),
            _ if OTHER_WORK.iter().any(|part| path.to_ascii_lowercase().contains(part)) => Self::Other,
            _ => Self::Unknown(last),
        }
    }
}

/// On Bedrock, each model's `invoke` has a body of its own. An application's profile does not show its model.
fn may_be_claude(path: &str) -> bool {
    model_in(path).is_some_and(|model| model.contains("anthropic.") || model.contains("application-inference-profile"))
}

/// The model in a path such as Bedrock's `/model/NAME/invoke` or Gemini's `/v1beta/models/NAME:generateContent`.
pub(crate) fn model_in(path: &str) -> Option<&str> {
    if let Some((_, rest)) = path.split_once("/model/") {
        return Some(rest.rsplit_once('/')?.0);
    }
    Some(path.rsplit_once("/models/")?.1.rsplit_once(':')?.0)
}

#[cfg(test)]
mod tests {
    use super::{Api::*, Operation::*, *};

    #[test]
    fn a_path_tells_the_operation() {
        let vertex = "/v1/projects/p/locations/l/publishers/anthropic/models";
        for (path, expected) in [
            ("/openai/deployments/d/chat/completions", Generate(Chat)),
            ("/v1/responses/", Generate(Responses)),
            ("/v1/messages", Generate(Messages)),
            ("/v1/messages/count_tokens", Count(Messages)),
            (&format!("{vertex}/claude:streamRawPredict"), Generate(Messages)),
            (&format!("{vertex}/count-tokens:rawPredict"), Count(Messages)),
            ("/v1beta/models/m:streamGenerateContent", Generate(Gemini)),
            ("/v1beta/models/m:countTokens", Count(Gemini)),
            ("/api/chat", Generate(Ollama)),
            ("/v1/threads/t/messages", Unknown("messages")),
            ("/v1beta/interactions", Generate(Interactions)),
            ("/v1beta/interactions/i/cancel", Other),
            ("/model/m/converse", Generate(Converse)),
            ("/model/us.anthropic.claude-v1:0/invoke", Generate(Messages)),
            ("/model/meta.llama/invoke", Unknown("invoke")),
            ("/model/amazon.titan-embed-text/invoke", Other),
            ("/v1/completions", Unknown("completions")),
            ("/v1beta/models/m:batchEmbedContents", Other),
        ] {
            assert_eq!(Operation::of(&Method::POST, path), expected, "{path}");
        }
        assert_eq!(Operation::of(&Method::GET, "/v1/responses/resp_1"), Poll(Responses));
        assert_eq!(Operation::of(&Method::GET, "/v1/responses/resp_1/input_items"), Other);
    }
}

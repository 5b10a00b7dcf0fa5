//! Base URLs as providers document them, and the authentication that each implies.

use std::net::IpAddr;

use reqwest::Url;

use super::{
    auth::{Auth, Secret},
    error::ConfigError,
};
use crate::chat::ChatProvider;

/// Operations that users paste along with the base URL.
const OPERATIONS: [&str; 3] = ["/chat/completions", "/embeddings", "/messages"];
/// The domains of Azure's model resources, without the top-level domain of their cloud.
const AZURE_DOMAINS: [&str; 4] =
    [".openai.azure", ".cognitiveservices.azure", ".services.ai.azure", ".api.cognitive.microsoft"];

/// A service's validated base URL.
#[derive(Debug, Clone)]
pub struct Endpoint {
    pub(crate) url: Url,
    /// Without the query, an operation and a final `/v1` or `/v1beta`.
    pub(crate) base: String,
    /// Whether operations follow the base directly, without an API version.
    versioned: bool,
}

impl Endpoint {
    /// Accepts an HTTP URL that holds no credentials.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        let url = Url::parse(text).map_err(|error| ConfigError::InvalidUrl(text.to_owned(), error))?;
        if !matches!(url.scheme(), "http" | "https") || !url.has_host() {
            return Err(ConfigError::NotHttp(text.to_owned()));
        }
        if !url.username().is_empty()
            || url.password().is_some()
            || url.query_pairs().any(|(name, _)| name.to_lowercase().ends_with("key") || name.ends_with("token"))
        {
            return Err(ConfigError::CredentialsInUrl);
        }
        let path = url.path().trim_end_matches('/');
        let without_operation = OPERATIONS.iter().find_map(|operation| path.strip_suffix(operation));
        let path = without_operation.unwrap_or(path);
        let without_version = path.strip_suffix("/v1").or_else(|| path.strip_suffix("/v1beta"));
        let versioned = without_version.is_none() && (without_operation.is_some() || is_versioned(path));
        let base = url.origin().ascii_serialization() + without_version.unwrap_or(path);
        Ok(Self { url, base, versioned })
    }

    /// The URL, without the query, of a `path` such as `/v1/embeddings`.
    pub fn join(&self, path: &str) -> String {
        let (origin, base_path) = self.base.split_at(self.url.origin().ascii_serialization().len());
        // Azure serves OpenAI's API below `/openai`. That segment may come from the base, the path, both or neither.
        if path.starts_with("/openai/")
            && let Some((prefix, _)) = format!("{base_path}/").rsplit_once("/openai/")
        {
            return format!("{origin}{prefix}{path}");
        }
        if base_path.is_empty() && path.starts_with("/v1/") && self.has_azure_host() {
            return format!("{origin}/openai{path}");
        }
        match path.trim_start_matches('/').split_once('/') {
            Some((version, rest)) if self.versioned && is_version(version) => format!("{}/{rest}", self.base),
            _ => format!("{}{path}", self.base),
        }
    }

    fn has_azure_host(&self) -> bool {
        let Some((name, cloud)) = self.url.host_str().and_then(|host| host.rsplit_once('.')) else { return false };
        matches!(cloud, "com" | "us" | "cn") && AZURE_DOMAINS.iter().any(|domain| name.ends_with(domain))
    }

    /// Whether this is Azure OpenAI, or a proxy with its paths. Other hosted services use `/openai/v1` too.
    pub fn may_be_azure(&self) -> bool {
        self.has_azure_host() || is_azure(self.url.path()) || (self.is_self_hosted() && self.base.ends_with("/openai"))
    }

    /// Whether this is the service of OpenAI, Google or Anthropic itself.
    pub fn is_vendors(&self) -> bool {
        let origin = self.url.origin().ascii_serialization();
        ChatProvider::ALL.iter().any(|provider| provider.default_url() == origin)
    }

    /// The variables that may hold the key of a chat model here, in order of precedence. Folklore's own is the first.
    pub fn key_variables(&self, provider: ChatProvider) -> Vec<&'static str> {
        let [own, vendors] = provider.key_variables();
        match provider {
            ChatProvider::OpenAi if self.has_azure_host() => vec![own, "AZURE_OPENAI_API_KEY", vendors],
            ChatProvider::OpenAi if self.may_be_azure() => vec![own, vendors, "AZURE_OPENAI_API_KEY"],
            ChatProvider::Gemini => vec![own, vendors, "GOOGLE_API_KEY"],
            ChatProvider::OpenAi | ChatProvider::Anthropic => vec![own, vendors],
        }
    }

    pub(crate) fn is_vertex(&self) -> bool {
        is_vertex(self.url.path())
    }

    /// The path of a model in the Gemini API or on Vertex AI.
    pub(crate) fn model_path(&self, publisher: &str, model: &str) -> String {
        let model = model.trim_start_matches("models/");
        match (self.is_vertex(), self.base.contains("/publishers/")) {
            (true, false) => format!("/publishers/{publisher}/models/{model}"),
            (true, true) => format!("/models/{model}"),
            (false, _) => format!("/v1beta/models/{model}"),
        }
    }

    /// Azure and Vertex AI take either an API key or an access token, in different headers.
    pub(crate) fn auth(&self, provider: ChatProvider, key: Option<Secret>) -> Auth {
        let Some(key) = key else { return Auth::None };
        let text = key.reveal().unwrap_or_default();
        let (is_jwt, is_google_key) = (text.starts_with("eyJ"), text.starts_with("AIza") || text.starts_with("AQ."));
        match provider {
            _ if self.is_vertex() && !is_google_key => Auth::Bearer(key),
            ChatProvider::OpenAi if is_azure(self.url.path()) && !is_jwt => Auth::Header("api-key", key),
            ChatProvider::OpenAi => Auth::Bearer(key),
            ChatProvider::Gemini => Auth::Header("x-goog-api-key", key),
            ChatProvider::Anthropic => Auth::Header("x-api-key", key),
        }
    }

    /// Whether the user probably runs the server: it is on this machine or has no TLS.
    pub fn is_self_hosted(&self) -> bool {
        self.url.scheme() == "http" || is_loopback(&self.url)
    }
}

pub(super) fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_own = |ip: IpAddr| ip.to_canonical().is_loopback() || ip.is_unspecified();
    host.rsplit('.').next() == Some("localhost") || host.parse().is_ok_and(is_own)
}

fn is_versioned(path: &str) -> bool {
    is_azure(path) || is_vertex(path) || path.trim_end_matches("/openai").rsplit('/').next().is_some_and(is_version)
}

fn is_version(segment: &str) -> bool {
    segment.strip_prefix('v').is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
}

fn is_azure(path: &str) -> bool {
    path.contains("/openai/deployments/")
}

fn is_vertex(path: &str) -> bool {
    path.contains("/projects/") && path.contains("/locations/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_base_url_of_an_azure_resource_serves_both_kinds_of_client() {
        let resource = "https://shop.openai.azure.com";
        for base in ["", "/", "/openai", "/openai/v1/"] {
            let endpoint = Endpoint::parse(&format!("{resource}{base}")).unwrap();
            assert_eq!(endpoint.join("/v1/responses"), format!("{resource}/openai/v1/responses"));
            for path in ["/openai/deployments/d/chat/completions", "/openai/responses", "/openai/v1/responses"] {
                assert_eq!(endpoint.join(path), format!("{resource}{path}"));
            }
        }
    }

    #[test]
    fn an_azure_key_goes_to_no_other_hosted_service() {
        let variables = |url: &str| Endpoint::parse(url).unwrap().key_variables(ChatProvider::OpenAi);
        assert_eq!(variables("https://shop.cognitiveservices.azure.com")[1], "AZURE_OPENAI_API_KEY");
        for url in ["https://api.openai.com", "https://example.com/openai/v1", "https://a.openai.azure.example"] {
            assert_eq!(variables(url), ChatProvider::OpenAi.key_variables());
        }
    }
}

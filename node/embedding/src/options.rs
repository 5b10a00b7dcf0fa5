//! The options of an embedding service.

use folklore_models::{
    Provider, Secret,
    embed::{DEFAULT_BATCH, EmbedConfig, RemoteEmbedder},
};
use serde::{Deserialize, Serialize};

/// Texts sent in an hour when the configuration does not say: a stranger who floods the bank costs no more than this.
pub const DEFAULT_TEXTS_AN_HOUR: u32 = 50_000;
pub const DEFAULT_REVISION: &str = "1";
/// Holds the key of the service that answered before the one configured, where that is at another address.
const FORMER_KEY: &str = "FOLKLORE_FORMER_EMBEDDER_KEY";

/// Why settings select no usable embedder.
#[derive(Debug, thiserror::Error)]
pub enum EmbedderError {
    #[error(transparent)]
    Field(#[from] serde_path_to_error::Error<serde_json::Error>),
    #[error("it names no provider: local, openai or gemini")]
    NoProvider,
    #[error("an embedding model or URL needs a provider: --embedder local, openai or gemini")]
    NeedsProvider,
    #[error("the local embedder takes no URL or dimension; for a mirror, set HF_ENDPOINT")]
    LocalAsService,
}

/// A second embedder as the settings or the command line name it.
///
/// The key is taken from the environment, never from a file that is copied about: `FOLKLORE_EMBEDDER_KEY`, else
/// `OPENAI_API_KEY` or `GEMINI_API_KEY`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct EmbedderOptions {
    /// The interface; none: no second embedder.
    pub provider: Option<Provider>,
    /// Base address of the service; none: that of the interface's author.
    pub url: Option<String>,
    /// The model's name there.
    pub model: Option<String>,
    /// Components asked for; none: what the model gives.
    pub dim: Option<usize>,
    /// Tells apart what goes by one name.
    pub revision: Option<String>,
    /// Texts of one request.
    pub batch: Option<usize>,
    /// Most texts sent in an hour, queries apart.
    pub texts_an_hour: Option<u32>,
    /// What a model wants to stand before what is looked for, if it does.
    pub query_prefix: Option<String>,
    /// What it wants to stand before what is found. Other vectors come of another prefix, and are kept apart.
    pub document_prefix: Option<String>,
}

impl EmbedderOptions {
    /// These, where they say something, on top of `file`. What `file` says of another provider's service is no default for this
    /// one: texts and a key would go to its address.
    pub fn over(self, file: Self) -> Self {
        let provider = self.provider.or(file.provider);
        let same = provider == file.provider;
        Self {
            provider,
            url: self.url.or(file.url.filter(|_| same)),
            model: self.model.or(file.model.filter(|_| same)),
            dim: self.dim.or(file.dim.filter(|_| same)),
            revision: self.revision.or(file.revision.filter(|_| same)),
            batch: self.batch.or(file.batch.filter(|_| same)),
            texts_an_hour: self.texts_an_hour.or(file.texts_an_hour),
            query_prefix: self.query_prefix.or(file.query_prefix.filter(|_| same)),
            document_prefix: self.document_prefix.or(file.document_prefix.filter(|_| same)),
        }
    }

    /// The embedder they name and how many texts it is sent in an hour, if they name one. `variable` reads the environment.
    ///
    /// # Errors
    /// When they are not valid, in words for the user.
    pub fn embedder(self, variable: impl Fn(&str) -> Option<String>) -> Result<Option<(RemoteEmbedder, u32)>, String> {
        let Some(provider) = self.provider else {
            return if self == Self::default() { Ok(None) } else { Err(EmbedderError::NeedsProvider.to_string()) };
        };
        let key = match variable("FOLKLORE_EMBEDDER_KEY_FILE").filter(|file| !file.is_empty()) {
            Some(file) => Some(Secret::from_file(file.as_ref())?),
            None => key_in(&provider.key_variables(), variable),
        };
        let a_lesson = u32::try_from(KEYS).unwrap_or(u32::MAX);
        let texts_an_hour = self.texts_an_hour.unwrap_or(DEFAULT_TEXTS_AN_HOUR).max(a_lesson);
        Ok(Some((self.service(provider, key)?, texts_an_hour)))
    }

    fn service(self, provider: Provider, key: Option<Secret>) -> Result<RemoteEmbedder, String> {
        let model = self.model.ok_or("an embedding service needs a model: --embedder-model NAME")?;
        let query_prefix = self.query_prefix.unwrap_or_else(|| default_query_prefix(&model).into());
        RemoteEmbedder::new(EmbedConfig {
            provider,
            url: self.url.unwrap_or_else(|| provider.default_url().into()),
            model,
            revision: self.revision.unwrap_or_else(|| DEFAULT_REVISION.into()),
            dim: self.dim,
            key,
            batch: self.batch.unwrap_or(DEFAULT_BATCH),
            query_prefix,
            document_prefix: self.document_prefix.unwrap_or_default(),
        })
    }

    /// The embedder that `before` names, if its vectors are not of the space that these name: the one to answer until
    /// that is filled. A key that may be meant for the new service is not sent to another address.
    pub(crate) fn former(&self, before: Self, variable: impl Fn(&str) -> Option<String>) -> Option<RemoteEmbedder> {
        let provider = before.provider?;
        let space =
            |of: &Self| (of.provider, of.model.clone(), of.revision.clone(), of.dim, of.document_prefix.clone());
        if space(self) == space(&before) {
            return None;
        }
        let address = |of: &Self| of.url.clone().or_else(|| Some(of.provider?.default_url().to_owned()));
        let mut names = vec![FORMER_KEY];
        if address(self) == address(&before) {
            names.extend(provider.key_variables());
        } else if self.provider != before.provider {
            names.extend(provider.key_variables().last());
        }
        let service = before.service(provider, key_in(&names, variable));
        service.inspect_err(|error| tracing::warn!(error, "the previous embedder is unavailable")).ok()
    }
}

/// `gemini-embedding-2` ignores the task in a request's fields, and reads it from the text. Documents get no prefix by
/// default, because stored vectors would have to be computed and paid for again.
fn default_query_prefix(model: &str) -> &'static str {
    if model.contains("gemini-embedding-2") { "task: search result | query: " } else { "" }
}

/// The first key that there is in these variables.
fn key_in(names: &[&str], variable: impl Fn(&str) -> Option<String>) -> Option<Secret> {
    names.iter().find_map(|name| variable(name).filter(|key| !key.is_empty())).map(Secret::new)
}

/// Texts that are embedded of a lesson: its task and its text.
pub(crate) const KEYS: usize = 2;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_former_embedder_gets_no_key_that_is_meant_for_another_address() {
        let of = |provider, url: Option<&str>, model: &str| EmbedderOptions {
            provider: Some(provider),
            url: url.map(str::to_owned),
            model: Some(model.into()),
            ..EmbedderOptions::default()
        };
        let keys = |now: &EmbedderOptions, before: EmbedderOptions| {
            let asked = std::cell::RefCell::new(Vec::new());
            let former = now.former(before, |name| {
                asked.borrow_mut().push(name.to_owned());
                None
            });
            former.map(|_| asked.into_inner())
        };
        use Provider::{Gemini, OpenAi};
        let now = of(OpenAi, Some("http://127.0.0.1:1"), "new");
        assert_eq!(keys(&now, EmbedderOptions::default()), None);
        assert_eq!(keys(&now, of(OpenAi, Some("http://127.0.0.1:2"), "new")), None, "the same vectors from elsewhere");
        let elsewhere = keys(&now, of(OpenAi, Some("http://127.0.0.1:2"), "old"));
        assert_eq!(elsewhere, Some(vec![FORMER_KEY.to_owned()]));
        let there = keys(&now, of(OpenAi, Some("http://127.0.0.1:1"), "old")).unwrap();
        assert_eq!(there, [FORMER_KEY, "FOLKLORE_EMBEDDER_KEY", "OPENAI_API_KEY"]);
        assert_eq!(keys(&now, of(Gemini, None, "old")).unwrap(), [FORMER_KEY, "GEMINI_API_KEY"]);
    }

    #[test]
    fn only_a_model_that_reads_its_task_from_the_text_gets_a_default_prefix() {
        let tells_apart = |model: &str, query_prefix: Option<&str>| {
            let options = EmbedderOptions {
                model: Some(model.into()),
                query_prefix: query_prefix.map(str::to_owned),
                ..EmbedderOptions::default()
            };
            options.service(Provider::OpenAi, None).unwrap().tells_apart()
        };
        assert!(tells_apart("google/gemini-embedding-2-preview", None));
        assert!(!tells_apart("gemini-embedding-2", Some("")));
        assert!(!tells_apart("gemini-embedding-001", None));
    }

    #[test]
    fn what_the_file_says_of_one_service_is_not_taken_for_another() {
        let json =
            r#"{"provider":"openai","url":"http://127.0.0.1:1","model":"m","dim":8,"revision":"2","texts_an_hour":9}"#;
        let file: EmbedderOptions = serde_json::from_str(json).unwrap();
        let named = |provider| EmbedderOptions { provider, ..EmbedderOptions::default() };
        let other = named(Some(Provider::Gemini)).over(file.clone());
        assert_eq!(other, EmbedderOptions { texts_an_hour: Some(9), ..named(Some(Provider::Gemini)) });
        for same in [named(None), named(Some(Provider::OpenAi))] {
            assert_eq!(same.over(file.clone()), file);
        }
    }
}

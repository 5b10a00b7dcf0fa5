//! The keys of the `embedder` section.
//!
//! The provider decides which type holds their values: see `EmbedderSettings`.

#![allow(dead_code, reason = "the fields only declare keys")]

use folklore_embedding::{DEFAULT_REVISION, DEFAULT_TEXTS_AN_HOUR};
use folklore_models::embed::DEFAULT_BATCH;

use crate::{declare::section, kind::Kind};

pub const EMBEDDERS: [&str; 4] = ["builtin", "local", "openai", "gemini"];

section! {
    /// The [embedder](../guides/models.md#embedders) turns texts into vectors for search.
    pub(crate) struct EmbedderKeys {
        /// The built-in embedder, a local transformer or a service. `openai` means any server with `/v1/embeddings`.
        #[setting(kind = Kind::Choice(&EMBEDDERS), needs = &["model"], when = &["openai", "gemini"])]
        provider: String = "builtin".into(),
        /// The base URL of the service. The default is the provider's.
        #[setting(kind = Kind::Url, tied_to = &["provider"])]
        url: Option<String>,
        /// The model's name, which a service needs. For `local` it is a Hugging Face name or a folder, by default
        /// `all-MiniLM-L6-v2`.
        #[setting(tied_to = &["provider"])]
        model: Option<String>,
        /// The vector dimension to request from a service. The default is the model's.
        #[setting(tied_to = &["provider"])]
        dim: Option<usize>,
        /// Tells apart weights that share a model name. Change it to embed all lessons again.
        #[setting(tied_to = &["provider"])]
        revision: String = DEFAULT_REVISION.into(),
        /// The number of texts in one request.
        #[setting(tied_to = &["provider"])]
        batch: usize = DEFAULT_BATCH,
        /// The hourly budget of texts to embed. Queries do not count.
        texts_an_hour: u32 = DEFAULT_TEXTS_AN_HOUR,
        /// Text that the model expects before a query. The default is a local model's own prompt, or the search task
        /// for `gemini-embedding-2`.
        #[setting(tied_to = &["provider"])]
        query_prefix: Option<String>,
        /// Text that the model expects before a lesson. The default is a local model's own prompt.
        #[setting(tied_to = &["provider"])]
        document_prefix: Option<String>,
    }
}

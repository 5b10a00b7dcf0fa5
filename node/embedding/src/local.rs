//! The local transformer embedder. Without the `local-embedder` feature, loading one fails with advice.

mod model;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use folklore_store::search::embed::Embedder;
use serde::{Deserialize, Serialize};

pub(crate) use self::model::load_pinned;

const DEFAULT_MODEL: &str = "all-MiniLM-L6-v2";
const NOT_BUILT: &str = "this build has no local embedder: reinstall with 'cargo install --features local-embedder', \
                         or use the Python package or the container image";

/// Loads a model from a folder or by its Hugging Face name, downloading it once. `None` is all-MiniLM-L6-v2.
///
/// Blocks, so it must not be called from an asynchronous task.
///
/// # Errors
/// A message for the user, if the model cannot be downloaded or loaded.
pub fn open(name_or_folder: Option<&str>, show_progress: bool) -> Result<Arc<dyn Embedder>, String> {
    let options = LocalOptions { model: name_or_folder.map(str::to_owned), ..LocalOptions::default() };
    let options = options.relative_to(Path::new("."));
    options.load(&options.fetch_blocking(show_progress)?)
}

/// The `embedder` section with `provider = "local"`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LocalOptions {
    /// A Hugging Face repository, or a folder if it is an absolute path.
    pub(crate) model: Option<String>,
    pub(crate) query_prefix: String,
    pub(crate) document_prefix: String,
}

impl LocalOptions {
    /// Makes the model an absolute path if it names a folder under `base`.
    pub(crate) fn relative_to(mut self, base: &Path) -> Self {
        if let Some(model) = &mut self.model
            && let Ok(folder) = std::path::absolute(base.join(&*model))
            && (model.starts_with('.') || folder.is_dir())
        {
            *model = folder.display().to_string();
        }
        self
    }

    pub(crate) fn model(&self) -> &str {
        self.model.as_deref().unwrap_or(DEFAULT_MODEL)
    }

    /// The name in the embedder's identity. A model keeps its vectors when its folder moves.
    pub(crate) fn name(&self) -> String {
        format!("local:{}", self.model().trim_end_matches('/').rsplit('/').next().unwrap_or_default())
    }

    pub(crate) fn check_built() -> Result<(), String> {
        if cfg!(feature = "local-embedder") { Ok(()) } else { Err(NOT_BUILT.into()) }
    }

    pub fn fetch_blocking(&self, show_progress: bool) -> Result<PathBuf, String> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.map_err(|error| format!("cannot start the download: {error}"))?.block_on(self.fetch(show_progress))
    }
}

//! Text embedding.
//!
//! Vectors are stored per [`EmbedderIdentity`], never mixed and never sent to peers. The built-in embedder needs no
//! network, file or API key.

mod builtin;
mod wordpiece;

pub use builtin::{BUILTIN_DIM, BUILTIN_NAME, BUILTIN_REVISION, BuiltinEmbedder, WEIGHTS_SHA256};

/// Identifies an embedding model. Vectors are comparable only if all three fields match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct EmbedderIdentity {
    /// The model's name, such as `folklore-static`.
    pub name: String,
    /// The model's version: for the built-in one the first 12 hex digits of its weights' SHA-256.
    pub revision: String,
    /// Components of each vector.
    pub dim: usize,
}

/// Why texts could not be embedded. The embedder's state is unchanged by every one of these.
#[derive(Debug, Clone, thiserror::Error)]
pub enum EmbedError {
    /// The compiled-in or configured weights do not have the layout their header promises.
    #[error("the embedder's weights are malformed ({0}); rebuild or reinstall folklore")]
    Weights(&'static str),
    /// The embedder is a service and did not answer in time or at all.
    #[error("the embedder cannot be reached ({0}); check its address, or use the built-in embedder")]
    Unavailable(String),
    /// The embedder answered with something that is not one vector a text of the right size.
    #[error("the embedder gave an unusable answer ({0}); check that the configured model matches")]
    BadAnswer(String),
}

/// Turns texts into unit vectors.
pub trait Embedder: Send + Sync {
    /// The identity that its vectors are stored under.
    fn identity(&self) -> &EmbedderIdentity;

    /// Embeds queries, in order. Each result is a unit vector of `identity().dim` components, or `None` if the model
    /// does not know the text's tokens. `None` is similar to nothing, not even another `None`.
    ///
    /// # Errors
    ///
    /// If the model fails. Nothing is embedded.
    fn embed(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError>;

    /// Like [`Embedder::embed`], for documents instead of queries. Some services distinguish the two.
    ///
    /// # Errors
    ///
    /// As [`Embedder::embed`].
    fn embed_documents(&self, texts: &[&str]) -> Result<Vec<Option<Vec<f32>>>, EmbedError> {
        self.embed(texts)
    }

    /// The vector of one text; see [`Embedder::embed`].
    ///
    /// # Errors
    /// As [`Embedder::embed`].
    fn embed_one(&self, text: &str) -> Result<Option<Vec<f32>>, EmbedError> {
        let mut vectors = self.embed(&[text])?;
        match (vectors.pop(), vectors.is_empty()) {
            (Some(vector), true) => Ok(vector),
            _ => Err(EmbedError::BadAnswer("expected one vector per text".into())),
        }
    }
}

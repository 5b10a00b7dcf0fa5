//! Sentence embeddings from a BERT or RoBERTa model in the sentence-transformers layout, computed on the CPU.

mod bpe;
mod config;
mod encoder;
mod kernels;
mod model;
mod tokenizer;
mod weights;

pub use config::ModelConfig;
pub use model::SentenceModel;

/// Why a model cannot be loaded or run.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A file of the model is missing or malformed.
    #[error("cannot read {name}: {reason}")]
    File {
        /// The path within the model's folder.
        name: &'static str,
        /// What is wrong with it.
        reason: String,
    },
    /// The model needs something that is not implemented.
    #[error("{0} is not supported: choose a BERT model with mean or CLS pooling, such as all-MiniLM-L6-v2")]
    Unsupported(String),
    /// Tokenization or the forward pass failed.
    #[error("inference failed: {0}")]
    Inference(String),
}

impl Error {
    fn file(name: &'static str, reason: impl ToString) -> Self {
        Self::File { name, reason: reason.to_string() }
    }
}

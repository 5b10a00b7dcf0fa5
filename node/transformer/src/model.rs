//! Batching and pooling.

use std::{ops::Range, path::Path};

use ndarray::{Axis, s};
use rayon::prelude::*;

use crate::{
    Error, ModelConfig,
    config::Pooling,
    encoder::{Encoder, Tokens},
    tokenizer::{TOKENIZER, Tokenizer},
    weights::{WEIGHTS, Weights},
};

/// Tokens in one forward pass. Larger batches are no faster.
const BATCH_TOKENS: usize = 512;
/// Bounds the cost of tokenizing a text of which only the beginning is used.
const MAX_CHARS_PER_TOKEN: usize = 32;

/// A loaded model.
pub struct SentenceModel {
    config: ModelConfig,
    tokenizer: Tokenizer,
    encoder: Encoder,
}

impl SentenceModel {
    /// The files needed besides those of [`ModelConfig`].
    pub const FILES: &[&str] = &[TOKENIZER, WEIGHTS];

    /// Loads the model in `folder`.
    ///
    /// # Errors
    /// If a file is missing or malformed, or the model is unsupported.
    pub fn load(folder: &Path) -> Result<Self, Error> {
        let config = ModelConfig::read(folder)?;
        let tokenizer = Tokenizer::load(folder, config.network.model_type)?;
        let encoder = Encoder::load(&Weights::open(folder)?, &config.network)?;
        Ok(Self { config, tokenizer, encoder })
    }

    /// The configuration that it was loaded with.
    pub fn config(&self) -> &ModelConfig {
        &self.config
    }

    /// The length of its vectors.
    pub fn dim(&self) -> usize {
        self.config.network.hidden_size
    }

    /// Reads at most `max_tokens` of a text, even if the model could read more.
    #[must_use]
    pub fn truncating(mut self, max_tokens: usize) -> Self {
        self.config.limit_tokens(max_tokens);
        self
    }

    /// One unit vector per text, in order. Texts are truncated to the model's sequence length.
    ///
    /// # Errors
    /// If the tokenizer and the weights do not match, or the weights are corrupt.
    pub fn embed(&self, texts: &[impl AsRef<str>]) -> Result<Vec<Vec<f32>>, Error> {
        self.embed_tokens(texts.iter().map(|text| self.tokenize(text.as_ref())).collect::<Result<_, _>>()?)
    }

    fn tokenize(&self, text: &str) -> Result<Vec<u32>, Error> {
        let text: String = text.trim().chars().take(self.config.max_tokens * MAX_CHARS_PER_TOKEN).collect();
        let text = if self.config.lowercase { text.to_lowercase() } else { text };
        self.tokenizer.encode(&text, self.config.max_tokens)
    }

    fn embed_tokens(&self, texts: Vec<Vec<u32>>) -> Result<Vec<Vec<f32>>, Error> {
        let mut batches: Vec<Vec<Vec<u32>>> = Vec::new();
        for tokens in texts {
            match batches.last_mut() {
                Some(batch) if batch.iter().map(Vec::len).sum::<usize>() + tokens.len() <= BATCH_TOKENS => {
                    batch.push(tokens);
                }
                _ => batches.push(vec![tokens]),
            }
        }
        if let [batch] = batches.as_slice() {
            // The kernels would spread over the global pool, which costs more CPU time and ignores the caller's priority.
            let one_thread = rayon::ThreadPoolBuilder::new().num_threads(1).build();
            return one_thread
                .map_err(|error| Error::Inference(error.to_string()))?
                .install(|| self.embed_batch(batch));
        }
        let vectors: Result<Vec<_>, _> = batches.par_iter().map(|batch| self.embed_batch(batch)).collect();
        Ok(vectors?.concat())
    }

    fn embed_batch(&self, texts: &[Vec<u32>]) -> Result<Vec<Vec<f32>>, Error> {
        let Tokens { hidden, spans } = self.encoder.forward(texts, &self.config.pooling)?;
        let pool = |span: Range<usize>| {
            let pooled = match self.config.pooling {
                // After normalisation, the sum equals the mean.
                Pooling::Mean => hidden.slice(s![span, ..]).sum_axis(Axis(0)),
                Pooling::Cls => hidden.row(span.start).to_owned(),
            };
            let length = pooled.dot(&pooled).sqrt();
            if !length.is_normal() {
                return Err(Error::Inference("a vector is not finite".into()));
            }
            Ok((pooled / length).to_vec())
        };
        spans.into_iter().map(pool).collect()
    }
}

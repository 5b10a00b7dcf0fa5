//! Chooses a model's tokenizer.

use std::path::Path;

use crate::{Error, bpe::BytePairEncoder, config::Architecture};

pub(crate) const TOKENIZER: &str = "tokenizer.json";

pub(crate) enum Tokenizer {
    BytePairs(BytePairEncoder),
    #[cfg(feature = "tokenizers")]
    Library(Box<tokenizers::Tokenizer>),
}

impl Tokenizer {
    pub fn load(folder: &Path, architecture: Architecture) -> Result<Self, Error> {
        let path = folder.join(TOKENIZER);
        match architecture {
            Architecture::Roberta => {
                BytePairEncoder::load(&path).map(Self::BytePairs).map_err(|error| Error::file(TOKENIZER, error))
            }
            #[cfg(feature = "tokenizers")]
            Architecture::Bert => {
                let tokenizer = tokenizers::from_file(path).map_err(|error| Error::file(TOKENIZER, error))?;
                Ok(Self::Library(Box::new(tokenizer)))
            }
            #[cfg(not(feature = "tokenizers"))]
            Architecture::Bert => Err(Error::file(TOKENIZER, "this build lacks the feature `tokenizers`")),
        }
    }

    /// At most `max_tokens` tokens. A longer text keeps its beginning, and the token that marks the end.
    pub fn encode(&self, text: &str, max_tokens: usize) -> Result<Vec<u32>, Error> {
        match self {
            Self::BytePairs(encoder) => Ok(encoder.encode(text, max_tokens)),
            #[cfg(feature = "tokenizers")]
            Self::Library(tokenizer) => {
                use tokenizers::{EncodeOptions, Override};

                let options = EncodeOptions::default().with_padding(Override::Off).with_truncation(Override::Off);
                let encodings =
                    tokenizer.encode(text, &options).wait().map_err(|error| Error::Inference(error.to_string()))?;
                let (end, tokens) = encodings
                    .first()
                    .and_then(|encoding| encoding.ids().split_last())
                    .ok_or_else(|| Error::Inference("a text has no tokens".into()))?;
                Ok(tokens.iter().take(max_tokens - 1).chain([end]).copied().collect())
            }
        }
    }
}

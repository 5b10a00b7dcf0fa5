//! The configuration files of a model folder.

use std::{fs, io, path::Path};

use serde::Deserialize;
use serde_json::Value;

use crate::Error;

const NETWORK: &str = "config.json";
const MODULES: &str = "modules.json";
const POOLING: &str = "1_Pooling/config.json";
const SENTENCE: &str = "sentence_bert_config.json";
const TOKENIZER_LIMITS: &str = "tokenizer_config.json";
const PROMPTS: &str = "config_sentence_transformers.json";
/// Leaves room for the tokenizer's special tokens.
const MIN_TOKENS: usize = 8;

/// How token vectors become a sentence vector.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Pooling {
    Mean,
    Cls,
}

#[derive(Debug, Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Architecture {
    Bert,
    Roberta,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Activation {
    /// The approximations differ from the exact function by less than 0.001.
    #[serde(alias = "geluapproximate", alias = "gelu_new")]
    Gelu,
    Relu,
}

/// The contents of `config.json`.
#[derive(Debug, Deserialize)]
pub(crate) struct Network {
    pub model_type: Architecture,
    pub hidden_size: usize,
    pub intermediate_size: usize,
    pub num_hidden_layers: usize,
    pub num_attention_heads: usize,
    pub hidden_act: Activation,
    pub layer_norm_eps: f32,
    max_position_embeddings: usize,
    pad_token_id: usize,
}

impl Network {
    /// The position of a text's first token. RoBERTa counts from after its padding token.
    pub fn first_position(&self) -> usize {
        match self.model_type {
            Architecture::Bert => 0,
            Architecture::Roberta => self.pad_token_id.saturating_add(1),
        }
    }
}

/// The validated configuration of a supported model.
#[derive(Debug)]
pub struct ModelConfig {
    pub(crate) network: Network,
    pub(crate) pooling: Pooling,
    pub(crate) max_tokens: usize,
    pub(crate) lowercase: bool,
    prompts: Value,
}

impl ModelConfig {
    /// The file that every model has.
    pub const REQUIRED_FILE: &str = NETWORK;
    /// The files that sentence-transformers adds. A model without them gets mean pooling.
    pub const OPTIONAL_FILES: &[&str] = &[MODULES, POOLING, SENTENCE];
    /// Further optional files, with the prompts and the tokenizer's limit on a text.
    pub const INPUT_FILES: &[&str] = &[PROMPTS, TOKENIZER_LIMITS];

    /// Reads the configuration in `folder`. The weights need not be there yet.
    ///
    /// # Errors
    /// If a file is malformed or the model is unsupported.
    pub fn read(folder: &Path) -> Result<Self, Error> {
        let network = read_json(folder, NETWORK)?;
        if Architecture::deserialize(&network["model_type"]).is_err() {
            return Err(Error::Unsupported(format!("the architecture {}", network["model_type"])));
        }
        let network = Network::deserialize(network).map_err(|error| Error::file(NETWORK, error))?;
        let positions = network.max_position_embeddings.saturating_sub(network.first_position());
        if !(1..=network.hidden_size).contains(&network.num_attention_heads) || positions < MIN_TOKENS {
            return Err(Error::file(NETWORK, "too few attention heads or positions"));
        }
        for module in read_json(folder, MODULES)?.as_array().into_iter().flatten() {
            let class = module["type"].as_str().and_then(|path| path.rsplit('.').next());
            if !matches!(class, Some("Transformer" | "Pooling" | "Normalize")) {
                return Err(Error::Unsupported(format!("the module {}", module["type"])));
            }
        }
        let sentence = read_json(folder, SENTENCE)?;
        let limits = read_json(folder, TOKENIZER_LIMITS)?;
        let max_tokens = usize::deserialize(&sentence["max_seq_length"])
            .or_else(|_| usize::deserialize(&limits["model_max_length"]))
            .unwrap_or(positions);
        Ok(Self {
            pooling: pooling(&read_json(folder, POOLING)?)?,
            max_tokens: max_tokens.clamp(MIN_TOKENS, positions),
            lowercase: sentence["do_lower_case"] == true,
            prompts: read_json(folder, PROMPTS)?["prompts"].clone(),
            network,
        })
    }

    pub(crate) fn limit_tokens(&mut self, max_tokens: usize) {
        self.max_tokens = max_tokens.clamp(MIN_TOKENS, self.max_tokens);
    }

    /// The text that the model expects before a query. Empty if there is none.
    pub fn query_prompt(&self) -> &str {
        self.prompts["query"].as_str().unwrap_or_default()
    }

    /// The text that the model expects before a document. Empty if there is none.
    pub fn document_prompt(&self) -> &str {
        let mut prompts = ["document", "passage", "corpus"].into_iter().filter_map(|name| self.prompts[name].as_str());
        prompts.find(|prompt| !prompt.is_empty()).unwrap_or_default()
    }
}

fn pooling(config: &Value) -> Result<Pooling, Error> {
    let enabled = config.as_object().into_iter().flatten().filter(|(_, value)| **value == true);
    let flags = enabled.filter_map(|(key, _)| key.strip_prefix("pooling_mode_"));
    match flags.chain(config["pooling_mode"].as_str()).collect::<Vec<_>>().as_slice() {
        [] | ["mean" | "mean_tokens"] => Ok(Pooling::Mean),
        ["cls" | "cls_token"] => Ok(Pooling::Cls),
        modes => Err(Error::Unsupported(format!("pooling by {modes:?}"))),
    }
}

/// A missing optional file reads as `null`.
fn read_json(folder: &Path, name: &'static str) -> Result<Value, Error> {
    match fs::read(folder.join(name)) {
        Ok(bytes) => serde_json::from_slice(&bytes).map_err(|error| Error::file(name, error)),
        Err(error) if error.kind() == io::ErrorKind::NotFound && name != NETWORK => Ok(Value::Null),
        Err(error) => Err(Error::file(name, error)),
    }
}

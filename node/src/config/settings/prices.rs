//! The `prices` section, and the price that applies to a model.

use std::{collections::BTreeMap, sync::LazyLock};

use regex::Regex;
use serde::Deserialize;

use crate::config::{declare::section, kind::Kind};

section! {
    /// [What a model costs](../guides/control-group.md#money), in US dollars for a million tokens. `NAME` is the
    /// model's name as `folklore stats` lists it, in quotes, and may leave out a date at its end.
    #[derive(Deserialize)]
    #[serde(default)]
    pub(crate) struct PriceSettings {
        /// Input that no cache has served or stored. It is required.
        #[setting(kind = Kind::Price)]
        input: Option<f64>,
        /// Output, with reasoning. It is required.
        #[setting(kind = Kind::Price)]
        output: Option<f64>,
        /// Input from the provider's cache. The default is a tenth of `input`.
        #[setting(kind = Kind::Price)]
        cache_read: Option<f64>,
        /// Input that is written to that cache. The default is 1.25 times `input`.
        #[setting(kind = Kind::Price)]
        cache_write: Option<f64>,
        /// Input that is written to it for an hour or longer. The default is twice `input`.
        #[setting(kind = Kind::Price)]
        cache_write_long: Option<f64>,
    }
}

/// What each kind of token costs.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Price {
    pub input: f64,
    pub cache_read: f64,
    pub cache_write: f64,
    pub cache_write_long: f64,
    pub output: f64,
}

impl Price {
    /// In relation to plain input, as Anthropic and OpenAI bill their main models.
    pub const USUAL_RATIOS: Self =
        Self { input: 1.0, cache_read: 0.1, cache_write: 1.25, cache_write_long: 2.0, output: 5.0 };
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum PriceError {
    #[error("a model needs a price for both `input` and `output`")]
    Incomplete,
    #[error("this model has prices under another spelling of its name too")]
    Repeated,
}

/// Dollars for a million tokens, by model.
#[derive(Debug, Clone, Default)]
pub(crate) struct Prices(BTreeMap<String, Price>);

impl Prices {
    pub fn checked(settings: BTreeMap<String, PriceSettings>) -> Result<Self, PriceError> {
        let mut prices = BTreeMap::new();
        for (model, given) in settings {
            let (input, output) = given.input.zip(given.output).ok_or(PriceError::Incomplete)?;
            let usual = Price::USUAL_RATIOS;
            let price = Price {
                input,
                cache_read: given.cache_read.unwrap_or(usual.cache_read * input),
                cache_write: given.cache_write.unwrap_or(usual.cache_write * input),
                cache_write_long: given.cache_write_long.unwrap_or(usual.cache_write_long * input),
                output,
            };
            if prices.insert(key_of(&model), price).is_some() {
                return Err(PriceError::Repeated);
            }
        }
        Ok(Self(prices))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A snapshot has the price of its model. Any other ending, such as `-mini`, is another model.
    pub fn of(&self, model: &str) -> Option<Price> {
        static DATE: LazyLock<Regex> =
            LazyLock::new(|| Regex::new("_20[0-9]{2}_?[0-9]{2}_?[0-9]{2}$").expect("the pattern is valid"));
        if self.is_empty() {
            return None;
        }
        let key = key_of(model);
        self.0.get(&key).or_else(|| self.0.get(&key[..DATE.find(&key)?.start()])).copied()
    }
}

/// A variable's name has neither small letters nor punctuation, so names are compared without those.
fn key_of(model: &str) -> String {
    model.chars().map(|it| if it.is_ascii_alphanumeric() { it.to_ascii_lowercase() } else { '_' }).collect()
}

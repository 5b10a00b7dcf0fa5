//! The `prices` section, and the price that applies to a model.

use std::{collections::BTreeMap, sync::LazyLock};

use regex::Regex;
use serde::Deserialize;

use crate::{declare::section, kind::Kind};

section! {
    /// [What a model costs](../guides/control-group.md#money), in US dollars for a million tokens. `NAME` is the
    /// model's name as `folklore stats` lists it, in quotes, and may leave out the model's date. A tier has its own prices, as
    /// in `"gpt-6 (flex)"`. No price is derived from another, except that a cache is free if `input` is.
    #[derive(Deserialize)]
    #[serde(default)]
    pub(crate) struct PriceSettings {
        /// Input that no cache has served or stored. It is required.
        #[setting(kind = Kind::Price)]
        input: Option<f64>,
        /// Output, with reasoning. It is required.
        #[setting(kind = Kind::Price)]
        output: Option<f64>,
        /// Input from the provider's cache.
        #[setting(kind = Kind::Price)]
        cache_read: Option<f64>,
        /// Input that is written to that cache.
        #[setting(kind = Kind::Price)]
        cache_write: Option<f64>,
        /// Input that is written to it for an hour or longer.
        #[setting(kind = Kind::Price)]
        cache_write_long: Option<f64>,
    }
}

/// The keys of a model's prices, which are the kinds of token that are billed apart.
pub const TOKEN_KINDS: [&str; 5] = ["input", "cache_read", "cache_write", "cache_write_long", "output"];

/// The prices under one name in the settings.
#[derive(Debug, Clone, PartialEq)]
pub struct PriceTable {
    /// As the settings spell it.
    pub name: String,
    /// For each of [`TOKEN_KINDS`].
    pub prices: [Option<f64>; TOKEN_KINDS.len()],
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum PriceError {
    #[error("a model needs a price for both `input` and `output`")]
    Incomplete,
    #[error("this model has prices under another spelling of its name too")]
    Repeated,
}

/// Dollars for a million tokens, by model and tier.
#[derive(Debug, Clone, Default)]
pub struct Prices(BTreeMap<String, PriceTable>);

impl Prices {
    pub(crate) fn checked(settings: BTreeMap<String, PriceSettings>) -> Result<Self, PriceError> {
        let mut tables = BTreeMap::new();
        for (name, PriceSettings { input, output, cache_read, cache_write, cache_write_long }) in settings {
            if input.is_none() || output.is_none() {
                return Err(PriceError::Incomplete);
            }
            // A local model reports cached tokens too.
            let free = input.filter(|price| *price == 0.0);
            let prices = [input, cache_read.or(free), cache_write.or(free), cache_write_long.or(free), output];
            if tables.insert(key_of(&name), PriceTable { name, prices }).is_some() {
                return Err(PriceError::Repeated);
            }
        }
        Ok(Self(tables))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A snapshot has the prices of its model. Any other ending, such as `-mini`, is another model.
    pub fn of(&self, model: &str, tier: Option<&str>) -> Option<&PriceTable> {
        static DATE: LazyLock<Regex> =
            LazyLock::new(|| Regex::new("_20[0-9]{2}_?[0-9]{2}_?[0-9]{2}$").expect("the pattern is valid"));
        if self.is_empty() {
            return None;
        }
        let table_of = |model: &str| self.0.get(&key_of(&priced_name(model, tier)));
        let key = key_of(model);
        table_of(&key).or_else(|| table_of(&key[..DATE.find(&key)?.start()]))
    }
}

/// The name under which the settings have the prices of a model in a tier, and under which reports list it.
pub fn priced_name(model: &str, tier: Option<&str>) -> String {
    match tier {
        Some(tier) => format!("{model} ({tier})"),
        None => model.to_owned(),
    }
}

/// A variable's name has neither small letters nor punctuation, so names are compared without those.
fn key_of(model: &str) -> String {
    model.chars().map(|it| if it.is_ascii_alphanumeric() { it.to_ascii_lowercase() } else { '_' }).collect()
}

//! The choice between a service and a local model: the `embedder` section, and `answering.json`.

use std::path::Path;

use serde_json::{Map, Value, json};
use serde_path_to_error::deserialize;

use super::{
    backend::EmbedderBackend,
    local::LocalOptions,
    options::{EmbedderError, EmbedderOptions},
    texts::UNLIMITED,
};

const LOCAL: &str = "local";

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EmbedderSettings {
    /// Options without a provider select the built-in embedder.
    Service(EmbedderOptions),
    Local(LocalOptions),
}

impl Default for EmbedderSettings {
    fn default() -> Self {
        Self::Service(EmbedderOptions::default())
    }
}

impl EmbedderSettings {
    /// The folder of a local model is relative to `base`.
    pub fn from_fields(mut fields: Map<String, Value>, base: &Path) -> Result<Self, EmbedderError> {
        match fields.get("provider").and_then(Value::as_str) {
            None => Err(EmbedderError::NoProvider),
            Some("builtin") => Ok(Self::default()),
            Some(LOCAL) if fields.contains_key("url") || fields.contains_key("dim") => {
                Err(EmbedderError::LocalAsService)
            }
            Some(LOCAL) => {
                // A spending limit stays configured when the provider changes, but means nothing to a local model.
                fields.retain(|key, _| key != "provider" && key != "texts_an_hour");
                Ok(Self::Local(deserialize::<_, LocalOptions>(Value::from(fields))?.relative_to(base)))
            }
            Some(_) => Ok(Self::Service(deserialize(Value::from(fields))?)),
        }
    }

    pub fn to_json(&self) -> Value {
        match self {
            Self::Service(options) => json!(options),
            Self::Local(options) => {
                let mut fields = json!(options);
                fields["provider"] = LOCAL.into();
                fields
            }
        }
    }

    /// Empty for a local model.
    pub fn into_service(self) -> EmbedderOptions {
        match self {
            Self::Service(options) => options,
            Self::Local(_) => EmbedderOptions::default(),
        }
    }

    /// Applies the options of a program that runs the daemon as a library.
    pub fn under(self, options: EmbedderOptions) -> Result<Self, EmbedderError> {
        match self {
            Self::Service(lower) => Ok(Self::Service(options.over(lower))),
            Self::Local(_) if options.provider.is_some() => Ok(Self::Service(options)),
            Self::Local(_) if options.url.is_some() || options.dim.is_some() => Err(EmbedderError::LocalAsService),
            Self::Local(lower) => Ok(Self::Local(LocalOptions { model: options.model.or(lower.model), ..lower })),
        }
    }

    /// The backend and its hourly limit of texts; `None` for the built-in embedder.
    pub fn backend(&self) -> Result<Option<(EmbedderBackend, u32)>, String> {
        match self.clone() {
            Self::Service(options) => Ok(options.embedder(variable)?.map(|(service, limit)| (service.into(), limit))),
            Self::Local(options) => LocalOptions::check_built().map(|()| Some((options.into(), UNLIMITED))),
        }
    }

    /// The backend of `previous`, if it has other vectors and can serve queries during the migration.
    pub fn former(&self, previous: Self) -> Option<EmbedderBackend> {
        match (self, previous) {
            (Self::Service(now), Self::Service(previous)) => now.former(previous, variable).map(EmbedderBackend::from),
            (Self::Local(_), previous @ Self::Service(_)) => Self::default().former(previous),
            (Self::Local(now), Self::Local(previous)) if now.name() == previous.name() => None,
            (_, Self::Local(previous)) => Some(previous.into()),
        }
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

//! The choice between a service and a local model, in `embedder.json`, `answering.json` and flags.

use std::path::Path;

use serde_json::{Map, Value, json};

use super::{backend::Backend, local::LocalOptions, options::EmbedderOptions, texts::UNLIMITED};

const LOCAL: &str = "local";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum EmbedderSettings {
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
    /// Parses a file of `home`, to which a model folder is relative.
    pub fn parse(text: &[u8], home: &Path) -> Result<Self, String> {
        let mut fields: Map<String, Value> = crate::api::json::read(text).unwrap_or_default();
        match fields.remove("provider").as_ref().and_then(Value::as_str) {
            Some("builtin") => return Ok(Self::default()),
            // A spending limit stays configured when the provider changes, but means nothing to a local model.
            Some(LOCAL) => fields.remove("texts_an_hour"),
            _ => return EmbedderOptions::parse(text).map(Self::Service),
        };
        let options: LocalOptions = serde_json::from_value(fields.into()).map_err(|error| error.to_string())?;
        Ok(Self::Local(options.relative_to(home)))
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

    /// Applies `--embedder local`.
    pub fn into_local(self) -> Self {
        match self {
            Self::Service(_) => Self::Local(LocalOptions::default()),
            local @ Self::Local(_) => local,
        }
    }

    /// Applies the other flags.
    pub fn with_flags(self, flags: EmbedderOptions) -> Result<Self, String> {
        match self {
            Self::Service(file) => Ok(Self::Service(flags.over(file))),
            Self::Local(_) if flags.provider.is_some() => Ok(Self::Service(flags)),
            Self::Local(_) if flags.url.is_some() || flags.dim.is_some() => {
                Err("the local embedder takes no URL or dimension; for a mirror, set HF_ENDPOINT".into())
            }
            Self::Local(file) => Ok(Self::Local(LocalOptions { model: flags.model.or(file.model), ..file })),
        }
    }

    /// The backend and its hourly limit of texts; `None` for the built-in embedder.
    pub fn backend(&self) -> Result<Option<(Backend, u32)>, String> {
        match self.clone() {
            Self::Service(options) => Ok(options.embedder(variable)?.map(|(service, limit)| (service.into(), limit))),
            Self::Local(options) => LocalOptions::check_built().map(|()| Some((options.into(), UNLIMITED))),
        }
    }

    /// The backend of `previous`, if it has other vectors and can serve queries during the migration.
    pub fn former(&self, previous: Self) -> Option<Backend> {
        match (self, previous) {
            (Self::Service(now), Self::Service(previous)) => now.former(previous, variable).map(Backend::from),
            (Self::Local(_), previous @ Self::Service(_)) => Self::default().former(previous),
            (Self::Local(now), Self::Local(previous)) if now.name() == previous.name() => None,
            (_, Self::Local(previous)) => Some(previous.into()),
        }
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

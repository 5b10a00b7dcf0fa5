//! Why a model's configuration is rejected.

use std::{io, path::PathBuf};

/// An invalid URL, model name or key file.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    #[error("{0} is not a valid URL: {1}")]
    InvalidUrl(String, url::ParseError),
    #[error("{0} is not a service URL: expected http:// or https:// and a host")]
    NotHttp(String),
    #[error("a password or key in the URL would appear in messages: supply the key separately")]
    CredentialsInUrl,
    #[error("the model needs a name of letters, digits and -_.:/@~: --model NAME")]
    ModelName,
    #[error("the key file {}: {}", .0.display(), .1)]
    KeyUnreadable(PathBuf, io::Error),
    #[error("the key file {}: expected only the key, on one line", .0.display())]
    KeyMalformed(PathBuf),
}

/// The public constructors return their errors as text.
impl From<ConfigError> for String {
    fn from(error: ConfigError) -> Self {
        error.to_string()
    }
}

//! Why a model's configuration is rejected.

use std::{io, path::PathBuf};

/// An invalid URL, model name or key file.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The text is no URL.
    #[error("{0} is not a valid URL: {1}")]
    InvalidUrl(String, url::ParseError),
    /// The URL has another scheme than HTTP, or no host.
    #[error("{0} is not a service URL: expected http:// or https:// and a host")]
    NotHttp(String),
    /// The URL contains a password or key.
    #[error("a password or key in the URL would appear in messages: supply the key separately")]
    CredentialsInUrl,
    /// The model's name is missing or malformed.
    #[error("the model needs a name of letters, digits and -_.:/@~: --model NAME")]
    ModelName,
    /// The key file cannot be read.
    #[error("the key file {}: {}", .0.display(), .1)]
    KeyUnreadable(PathBuf, io::Error),
    /// The key file holds more or less than one key.
    #[error("the key file {}: expected only the key, on one line", .0.display())]
    KeyMalformed(PathBuf),
}

/// The public constructors return their errors as text.
impl From<ConfigError> for String {
    fn from(error: ConfigError) -> Self {
        error.to_string()
    }
}

//! API keys and how they are sent.

use std::{
    fmt,
    io::Read,
    path::{Path, PathBuf},
};

use super::error::ConfigError;

/// Longest key read from a file, in bytes.
const MAX_KEY_BYTES: u64 = 4096;

/// How a key is handed over.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Auth {
    /// None is needed, as with a service of one's own.
    None,
    /// `Authorization: Bearer …`.
    Bearer(Secret),
    /// In a header of this name.
    Header(&'static str, Secret),
}

/// A key for a service. Its text is in no log, no error and no answer.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(Source);

#[derive(Clone, PartialEq, Eq)]
enum Source {
    Text(String),
    File(PathBuf),
}

impl Secret {
    /// A key as given.
    pub fn new(text: impl Into<String>) -> Self {
        Self(Source::Text(text.into()))
    }

    /// A key that is read again for each request, because access tokens expire.
    pub fn from_file(file: &Path) -> Result<Self, ConfigError> {
        read_key(file).map(|_| Self(Source::File(file.to_owned())))
    }

    pub(crate) fn reveal(&self) -> Result<String, ConfigError> {
        match &self.0 {
            Source::Text(text) => Ok(text.clone()),
            Source::File(file) => read_key(file),
        }
    }
}

fn read_key(file: &Path) -> Result<String, ConfigError> {
    let mut text = String::new();
    let read = std::fs::File::open(file).and_then(|open| open.take(MAX_KEY_BYTES + 1).read_to_string(&mut text));
    read.map_err(|error| ConfigError::KeyUnreadable(file.to_owned(), error))?;
    let key = text.trim();
    if key.is_empty() || text.len() as u64 > MAX_KEY_BYTES || key.chars().any(|c| !c.is_ascii_graphic()) {
        return Err(ConfigError::KeyMalformed(file.to_owned()));
    }
    Ok(key.to_owned())
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

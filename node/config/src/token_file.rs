//! A file with the secrets of one token, one on each line. During a rotation it holds both the old and the new one.

use std::{
    io,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
};

use parking_lot::RwLock;

use super::read_text;

/// Tokens are looked up by a fast hash and attempts are not limited, so they must be too long to guess.
const MIN_SECRET_BYTES: usize = 32;
const MAX_SECRETS: usize = 8;

#[derive(Debug, thiserror::Error)]
pub enum TokenFileError {
    #[error("cannot read the file: {0}")]
    Read(#[from] io::Error),
    #[error("expected one word of {MIN_SECRET_BYTES} or more characters on each line: try 'openssl rand -hex 32'")]
    Secret,
    #[error("the file has more than {MAX_SECRETS} secrets: remove the old ones")]
    TooMany,
}

pub struct TokenFile {
    path: PathBuf,
    /// A pipe can be read only once.
    is_regular: bool,
    secrets: RwLock<Vec<String>>,
    has_warned: AtomicBool,
}

impl TokenFile {
    pub fn open(path: &Path) -> Result<Self, TokenFileError> {
        Ok(Self {
            path: std::path::absolute(path)?,
            is_regular: path.is_file(),
            secrets: RwLock::new(read_secrets(path)?),
            has_warned: AtomicBool::new(false),
        })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// In the file's order, and never empty.
    pub fn secrets(&self) -> Vec<String> {
        self.secrets.read().clone()
    }

    /// Returns whether the secrets have changed. An invalid file may be half written, so it changes nothing. Blocks.
    pub fn reload(&self) -> bool {
        if !self.is_regular {
            return false;
        }
        match read_secrets(&self.path) {
            Ok(secrets) => {
                self.has_warned.store(false, Ordering::Relaxed);
                let mut current = self.secrets.write();
                let has_changed = *current != secrets;
                *current = secrets;
                has_changed
            }
            Err(error) => {
                if !self.has_warned.swap(true, Ordering::Relaxed) {
                    tracing::warn!("keeping the earlier secrets of {}: {error}", self.path.display());
                }
                false
            }
        }
    }
}

fn read_secrets(path: &Path) -> Result<Vec<String>, TokenFileError> {
    let text = read_text(path)?;
    let secrets: Vec<String> = text.lines().map(str::trim).filter(|line| !line.is_empty()).map(String::from).collect();
    let is_valid = |it: &String| it.len() >= MIN_SECRET_BYTES && it.bytes().all(|byte| byte.is_ascii_graphic());
    if secrets.is_empty() || !secrets.iter().all(is_valid) {
        return Err(TokenFileError::Secret);
    }
    if secrets.len() > MAX_SECRETS {
        return Err(TokenFileError::TooMany);
    }
    Ok(secrets)
}
